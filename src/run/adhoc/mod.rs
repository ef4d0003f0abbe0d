//! Runs commands that have no row in the run history: under a lock, without one, or as a helper of the daemon.

mod helper_process;
mod locked;
mod unlocked;

use std::time::Duration;

use crate::shim::{Exit, ScriptFailure, SpawnError, Survivors};
pub use helper_process::wait_for_success;
pub(super) use helper_process::wait_with_output;
pub use locked::{CommandProgram, CommandSpec, LockRelease, LockedCommand};
pub use unlocked::run_unlocked;

/// An event that is reported to the caller while a command runs.
#[derive(Debug)]
pub enum CommandEvent {
    /// The command is being stopped because its lock cannot be kept. Contains the reason, as in the run history.
    LeaseOver(String),
    /// The command is being stopped because it exceeded this timeout.
    TimedOut(Duration),
    /// The main process has exited, and these leftover processes are being stopped.
    LeftBehind(Survivors),
    /// These processes survived SIGKILL. The lock is kept until they exit.
    Unkillable(Survivors),
    /// The job's script has ended, and this command in it had failed.
    ScriptFailed(ScriptFailure),
}

/// How a command ended.
#[derive(Debug)]
pub enum CommandOutcome {
    /// The command exited by itself.
    Ended(Exit),
    /// The command was stopped because its lock could not be kept.
    Stopped,
    /// The command was stopped because it exceeded its timeout.
    TimedOut,
    /// Nothing was executed.
    NotStarted(SpawnError),
    /// The shim exited without reporting a result. The lock is left to expire.
    Vanished,
}
