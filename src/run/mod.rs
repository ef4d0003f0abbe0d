//! Executes a run, from the grant of its lock to the release.
//!
//! The daemon claims a run and passes the resulting [`Assignment`] to [`Runner::supervise`]. The run then goes through
//! these files in `supervisor/`:
//!
//! 1. `lifecycle.rs` starts renewing the lease and drives all following steps.
//! 2. `start.rs` waits for the scheduled time and spawns the job with the variables from `../environment.rs`.
//! 3. `monitor.rs` waits until the job's last process has exited, and stops the job on a timeout, cancellation or
//!    shutdown. Meanwhile `leased_tree.rs` enforces the lease deadline and `../output/` reads the output.
//! 4. `result.rs` derives the run state from the exit status and the stop cause.
//! 5. `retry.rs` claims the next attempt after a failure, which continues at step 2 under the same lease. If this
//!    host cannot run that attempt, it is queued for any host.
//! 6. `lifecycle.rs` stops renewing the lease. `record.rs` then records the result and releases the lock in one
//!    transaction.
//! 7. The [`Notifier`] sends pings, and wakes the task that delivers the notifications queued with the result.
//!
//! Mutual exclusion depends on this order: the lock is released only after all processes have exited and renewal has
//! stopped. If it is unknown whether processes remain, the lock is left to expire instead.
//!
//! A job with `on_stop` has its cleanup recorded before step 2 and settled after step 3; see `cleanup.rs`.
//!
//! Three modules vary this path:
//!
//! - `handover/` detaches a run during step 3, so that the next daemon version can resume it ([`Handover`]).
//! - `offline/` runs steps 2 to 4 while the database is unreachable and records the run later ([`OfflineRuns`]).
//! - `adhoc/` runs commands that have no row in the run history ([`LockedCommand`]).

mod adhoc;
mod alert_command;
mod assignment;
mod cleanup;
mod environment;
mod handover;
mod offline;
mod output;
mod precise_timer;
mod supervisor;

pub use crate::alert::{NotificationEvent, Notifier};
pub(crate) use adhoc::{
    CommandEvent, CommandOutcome, CommandProgram, CommandSpec, LockRelease, LockedCommand, run_unlocked,
    wait_for_success,
};
pub(crate) use assignment::Assignment;
pub(crate) use cleanup::{retry_delay_after, run_owed_cleanup};
pub(crate) use environment::unpassed_variables;
pub(crate) use environment::{RunIdentity, spawn_request};
pub(crate) use handover::{DetachedRun, Handover, HandoverPhase, RunSnapshot};
pub(crate) use offline::{HostLockGuard, OfflineRuns, OfflineStart};
pub use offline::{HostLockOutcome, HostLocks};
pub(crate) use output::LiveOutputs;
pub(crate) use output::{
    RecordingsSnapshot, STDOUT_OMITTED, Style, StyledText, Styler, TAIL_SIZE, Transcript, is_whole_tail,
    missing_output, take_plain_text, unescape_tail,
};
pub(crate) use precise_timer::PreciseTimer;
pub(crate) use supervisor::{Cancellations, NO_FREE_SLOT, Runner, SpawnBackoff, StopLevel, SupervisionOutcome};
pub(crate) use supervisor::{GrantedTo, RESULT_GRACE, RunHost, result_without_process};
