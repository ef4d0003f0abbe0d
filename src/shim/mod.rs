//! Floor 4: the processes between daemon and job. No SQL; the only place that starts processes, and the
//! only one with `unsafe`: for that alone `memory` is here.
//!
//! ```text
//! daemon ----- fork server            one thread, executed once at the daemon's start, reaper of shims
//!    |              |
//!    +-- channel -- shim              one a run at a time, one thread, reaper of the job's tree
//!                   |
//!                   job's process     prepares itself (user, limits, directory, ..), then executes the program
//!                   +-- its tree
//! ```
//!
//! [`Spawner::spawn`] takes a [`SpawnRequest`] with an absolute deadline and gives a [`Child`]: what happens to
//! it, its output, [`Child::move_deadline`], [`Child::terminate`], [`Child::kill`].
//!
//! It guarantees that
//! - a run has ended only when no process of its tree is left, sessions of their own and double forks
//!   included ([`ChildEvent::Ended`]);
//! - the tree is gone before its deadline, TERM `kill_grace` earlier, also when the daemon is killed or stopped, the
//!   machine sleeps, or the fork server dies: the shim acts by itself. When its channel closes it ends the tree;
//! - a script that is stopped does not run its next command: the tree is suspended while it is signalled;
//! - processes that outlive the main process get the job's `linger` time to finish, unless the run is stopped first;
//! - a shim that was killed leaves its tree to the fork server, which kills it, or, if that was killed too, to the daemon;
//! - what was not executed is said so, with the cause; user names, directories, files of the job's user are touched
//!   in its own process, which may hang there without harm.
//!
//! A program that is executed [as called](Program::AsCalled) has the streams, the environment and, within the caller's
//! session, the terminal of whoever asked for it; all else holds for it as for a job.
//!
//! It does *not* cover: processes in uninterruptible sleep (their tree has not ended until they have), a machine that
//! is frozen, set-user-id children of an unprivileged daemon, work that a job hands to another daemon (docker, at,
//! systemd-run), and a daemon, its fork server and its shims that are all killed at once, but where a cgroup holds their jobs.

mod cgroup;
mod child;
mod connections;
mod descriptors;
mod executable;
mod fork;
mod fork_server;
mod guard;
mod heeded;
mod kernel;
mod killing;
mod launch;
mod link;
mod memory;
mod passwd;
mod pool;
mod procfs;
mod reader;
mod reaper;
mod server;
mod service;
mod share;
mod shims;
mod signals;
mod socket;
mod spawner;
mod start;
mod successor;
mod suspended;
mod tree;
mod wire;
mod writer;

pub use child::{CarriedChild, Child, ChildEvent, Output};
pub use connections::CallersStreams;
pub use descriptors::{Descriptors, Number};
pub use executable::{Executable, enter};
pub use heeded::Signals;
pub use kernel::{is_cgroup_delegated, is_clock_synchronised};
pub use launch::{Variable, VariableFrom, environment_of};
pub(crate) use link::register;
pub use memory::give_memory_back;
pub use passwd::{User, current_user};
pub use reader::Reader;
pub use service::{Part, Service};
pub use spawner::{CarriedSpawner, SpawnError, Spawner};
pub use successor::{Legacy, Successor, inherited};
pub(crate) use wire::STOP_REQUESTED;
pub use wire::{Called, Ended, Exit, OwnStop, Program, SpawnRequest, Survivors, VERSION as WIRE_VERSION, read_again};
