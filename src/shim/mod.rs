//! Starts, supervises and kills job processes. No other layer starts processes, and all unsafe code is in `sys`.
//!
//! ```text
//! daemon ----- fork server        single-threaded; executed when the daemon starts; forks and reaps shims
//!    |              |
//!    +-- channel -- shim          single-threaded; supervises one run at a time; reaps the job's process tree
//!                   |
//!                   main process  sets its user, limits and directory, then executes the job's program
//!                   +-- descendants
//! ```
//!
//! [`Spawner::spawn`] takes a [`SpawnRequest`] with an absolute deadline and returns a [`Child`], which provides the
//! job's output and events, [`Child::move_deadline`], [`Child::terminate`] and [`Child::kill`].
//!
//! # Guarantees
//! - A run ends ([`ChildEvent::Ended`]) only when no process of its tree is left, even one that double-forked or
//!   created a session.
//! - The tree gets TERM `kill_grace` before its deadline and KILL at the deadline. The shim does this by itself, even
//!   if the daemon is killed or stopped, the machine is suspended or the fork server dies. It also stops the tree when
//!   its channel closes.
//! - A script that is stopped does not run its next command, because the tree is suspended while it is signalled.
//! - Processes that outlive the main process get the job's `linger` time to finish, unless the run is stopped first.
//! - After a stop, the shim runs the job's `on_stop`. That ends no later than `on_stop_timeout` after the deadline.
//! - If a shim is killed, the fork server kills its tree. If the fork server was killed too, the daemon does.
//! - A failure to execute the program is reported with its cause. Only the job's own process waits for user lookups
//!   and the user's files, so a hang blocks nothing else.
//!
//! The same holds for [`Program::AsCalled`], which has its caller's streams, environment and, if it runs in the
//! caller's session, terminal.
//!
//! # Not covered
//! - Processes in uninterruptible sleep. The run does not end until they do.
//! - A frozen machine, or set-user-ID children of an unprivileged daemon.
//! - Work that a job passes to another daemon, such as Docker, `at` or `systemd-run`, unless its `on_stop` ends that.
//! - Killing the daemon, its fork server and its shims all at once, unless the jobs are in a cgroup.

// One module per process: `spawner` runs in the daemon, `supervisor` in a shim, `launch` in a job before `execve`.
mod fork_server;
mod launch;
mod spawner;
mod supervisor;
mod writer;

// Shared by those processes.
mod cgroup;
mod executable;
mod options;
mod passwd;
mod record;
mod script;
mod socket;
mod sys;
mod tree;
mod variables;
mod wire;

// Process handling that does not involve a shim.
mod command_reader;
mod daemon_process;
mod handover;
pub(crate) mod kernel;
mod signals;

pub use cgroup::is_cgroup_delegated;
pub(crate) use cgroup::{delegated_cgroup, unenforced_limits};
pub(crate) use command_reader::CommandReader;
pub(crate) use daemon_process::{DaemonProcess, ProcessRole};
pub use executable::Executable;
pub(crate) use fork_server::run_fork_server_if_requested;
pub(crate) use handover::{DescriptorNumber, Descriptors, InheritedState, Successor, take_inherited_state};
pub(crate) use launch::inspect_environment;
pub(crate) use launch::{Variable, VariableSource};
pub use options::RunOptions;
pub(crate) use options::{OnStopFailure, Remarks, StopReason};
pub(crate) use passwd::User;
pub use passwd::current_user;
pub(crate) use record::{DaemonRecord, Predecessor, Proof};
pub(crate) use script::ScriptFailure;
pub(crate) use signals::Signals;
pub(crate) use spawner::PreparedStart;
#[cfg(test)]
pub(crate) use spawner::test_support;
pub(crate) use spawner::{CallersStreams, ChildSnapshot, Output, SpawnerSnapshot};
pub use spawner::{Child, ChildEvent, SpawnError, Spawner};
pub(crate) use sys::{is_clock_synchronised, trim_heap};
pub(crate) use sys::{limit_spare_heap, register};
pub(crate) use variables::ChildVariables;
pub(crate) use wire::STOP_REQUESTED;
pub use wire::{Ended, Exit, Program, ShimStopCause, SpawnRequest, Survivors, VerbatimCommand};
pub use wire::{VERSION as WIRE_VERSION, reencode_message};
pub(crate) use writer::{Span, WRITER_RUN_VARIABLE, spans_of};
