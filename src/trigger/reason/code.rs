//! The codes with which the reason of a run can begin.

use std::fmt;

macro_rules! reason_codes {
    ($($(#[$doc:meta])* $variant:ident = $value:literal,)+) => {
        /// Every code that a run's reason can have, whether Rust or SQL writes it. The values are stored and appear in
        /// logs and JSON, so they must not change.
        ///
        /// [`SkipReason`](crate::trigger::SkipReason) and [`MissedReason`](crate::trigger::MissedReason) are the subsets
        /// that a claim and a catch-up can give.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum ReasonCode { $($(#[$doc])* $variant,)+ }

        impl ReasonCode {
            #[cfg(test)]
            pub(crate) const ALL: &[Self] = &[$(Self::$variant),+];

            pub(crate) const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $value),+ }
            }

            /// Returns `None` unless the whole text is a code that this version knows.
            pub(crate) fn parse(text: &str) -> Option<Self> {
                match text { $($value => Some(Self::$variant),)+ _ => None }
            }
        }
    };
}

reason_codes! {
    // Why a run began to wait.

    /// Its upstream jobs have succeeded.
    After = "after",
    /// It is queued behind a backfill.
    Backfill = "backfill",
    /// It catches up on a missed time, or is queued behind runs that do.
    CatchUp = "catch_up",
    /// The database clock jumped, so the expiry of its lock cannot be trusted yet.
    ClockStepped = "clock_stepped",
    /// Its lock is held. Depending on `overlap`, the run is skipped instead.
    LockHeld = "lock_held",
    /// An upstream job was rerun. Only runs stored by release 0.2.0 have this code.
    Repair = "repair",
    /// The run that it replaces has not stopped yet.
    Replacing = "replacing",
    /// It repeats an interrupted run or an earlier scheduled time, or is queued behind an older owed run.
    Rerun = "rerun",

    // Why a host requeued a run that it had claimed.

    /// The database could not record that the job has `on_stop`.
    CleanupUnrecorded = "cleanup_unrecorded",
    /// The database that granted the lock has lost commits.
    DatabaseBehind = "database_behind",
    /// A check after the grant, such as that for lost commits, failed. The run is taken again when the database answers.
    DatabaseUnverified = "database_unverified",
    /// The daemon is shutting down.
    Draining = "draining",
    /// The lease would end before the job can start.
    LeaseTooShort = "too_little_time_left",
    /// All of the host's run slots are in use.
    NoFreeSlot = "no_room",
    /// Its host lock is held by a run that the database does not know to be active.
    OfflineRun = "offline_run",
    /// The `on_stop` of the previous attempt has to succeed first.
    OnStopFailed = "on_stop_failed",
    /// It is a retry with `retry_on = "other_host"`, or follows an attempt that its host declined.
    OtherHost = "other_host",
    /// Its inherited parameters could not be read.
    ParametersUnread = "parameters_unread",
    /// Its job was edited or removed during the claim.
    Reloaded = "reloaded",
    /// The daemon is being upgraded.
    Upgrading = "upgrading",

    // Why a run was skipped or missed. `SkipReason` and `MissedReason` describe the codes without a comment.

    /// It followed a declined attempt, and every eligible host had declined.
    AllDeclined = "all_declined",
    AlreadyWaiting = "already_waiting",
    Blackout = "blackout",
    /// It exited with one of the job's `decline_codes`.
    Declined = "declined",
    /// Its job was disabled or removed while it waited.
    Disabled = "disabled",
    Edited = "edited",
    /// An upstream job was rerun for a time whose history has been pruned.
    HistoryPruned = "history_pruned",
    NoCatchUp = "no_catch_up",
    NoHost = "no_host",
    Parameters = "parameters",
    Paused = "paused",
    StartDeadline = "start_deadline",
    Superseded = "superseded",
    TooMany = "too_many",
    TooOld = "too_old",
    /// An upstream job, which the detail names, has to be repaired. Listings show this code, but it is never stored.
    UpstreamFailed = "upstream_failed",
    WaitTimedOut = "wait_timed_out",

    // Why a run failed.

    /// Its main process succeeded, and other processes, which the detail names, were killed. Depending on
    /// `on_background_kill`, the run has still succeeded.
    BackgroundKilled = "background_killed",
    /// A command of its `shell` script failed, which the script's exit code did not show. The detail gives the line.
    CommandFailed = "command_failed",
    OutOfMemory = "out_of_memory",
    Timeout = "timeout",

    // Why a run was cancelled.

    /// Its cancellation had been requested when its host tried to requeue it.
    Cancelled = "cancelled",
    /// Its daemon was shut down. For a missed run, its host was drained.
    Drained = "drained",
    /// It is the rerun of a lost run that turned out to have succeeded, or was adopted.
    LateSuccess = "late_success",
    /// A newer trigger of a job with `overlap = "replace"` stopped it.
    Replaced = "replaced",

    // Why a run was lost.

    /// The next daemon on its host found its processes gone.
    DaemonRestarted = "daemon_restarted",
    /// Its daemon or shim was killed during an offline run.
    ExitNotObserved = "not_seen_out",
    LeaseExpired = "lease_expired",
    LeaseGone = "lease_gone",
    LeaseNotRenewed = "lease_not_renewed",
    LeaseTakenOver = "lease_taken_over",
    /// The database was restored from a backup. Triggers can also be missed for this reason.
    Restored = "restored",
}

impl fmt::Display for ReasonCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
