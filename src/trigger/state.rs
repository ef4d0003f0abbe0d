//! Run states and the other enumerations that the database stores as text.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Defines an enum with conversions to and from its database value.
macro_rules! column_enum {
    ($(#[$meta:meta])* $name:ident { $($(#[$doc:meta])* $variant:ident = $value:literal,)+ }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
        pub enum $name { $($(#[$doc])* $variant,)+ }

        impl $name {
            /// All variants, in declaration order.
            pub const ALL: &'static [Self] = &[$(Self::$variant),+];

            /// Returns the value used in the database, logs and JSON.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $value),+ }
            }

            /// Parses a database value. Returns `None` if this version does not know it.
            pub fn from_column(value: &str) -> Option<Self> {
                match value { $($value => Some(Self::$variant),)+ _ => None }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }
    };
}

column_enum! {
    /// The state of a run.
    RunState {
        /// Queued until an eligible host claims it and acquires its lock.
        Waiting = "waiting",
        /// A host owns the run and holds its lock. The job may already have started.
        Claimed = "claimed",
        /// The job's start has been recorded.
        Running = "running",
        /// The job exited with a success code.
        Succeeded = "succeeded",
        /// The job failed, timed out or could not be started.
        Failed = "failed",
        /// The run was stopped deliberately, for example by a cancellation request.
        Cancelled = "cancelled",
        /// The host died or the lease ended. How far the job got is unknown.
        Lost = "lost",
        /// The job did not run because of another run. See [`SkipReason`].
        Skipped = "skipped",
        /// No host ran the job. See [`MissedReason`].
        Missed = "missed",
    }
}

impl RunState {
    /// Returns whether the run has ended.
    pub fn is_final(self) -> bool {
        !matches!(self, Self::Waiting | Self::Claimed | Self::Running)
    }
}

column_enum! {
    /// What caused a run.
    TriggerKind {
        /// The job's schedule.
        Schedule = "schedule",
        /// A manual request.
        Manual = "manual",
        /// Catch-up of a scheduled time that was missed.
        CatchUp = "catch_up",
        /// The previous attempt failed.
        Retry = "retry",
        /// The previous attempt was lost.
        Rerun = "rerun",
        /// An upstream job succeeded.
        After = "after",
    }
}

column_enum! {
    /// Why a run was skipped.
    SkipReason {
        /// The lock was held by another run.
        LockHeld = "lock_held",
        /// The wait for the lock timed out.
        WaitTimedOut = "wait_timed_out",
        /// An earlier trigger of the job was already waiting.
        AlreadyWaiting = "already_waiting",
        /// A later trigger of the job replaced it.
        Superseded = "superseded",
    }
}

column_enum! {
    /// How a request was closed.
    RequestOutcome {
        /// The cancellation was delivered to the run.
        Told = "told",
        /// The run ended before the cancellation was delivered.
        Over = "over",
        /// A host claimed the manual trigger.
        Claimed = "claimed",
        /// The manual trigger was recorded as missed.
        Missed = "missed",
        /// The manual trigger was cancelled before a host claimed it.
        Cancelled = "cancelled",
        /// The database was restored from a backup, so the outcome is unknown.
        Restored = "restored",
    }
}

column_enum! {
    /// Why a trigger was missed.
    MissedReason {
        /// A later trigger of the job was caught up instead.
        Superseded = "superseded",
        /// It could not be started within `start_deadline`.
        StartDeadline = "start_deadline",
        /// It is older than `catch_up_max_age`.
        TooOld = "too_old",
        /// Catch-up is disabled for the job.
        NoCatchUp = "no_catch_up",
        /// The job was paused.
        Paused = "paused",
        /// The job was edited before catch-up accounted for the trigger.
        Edited = "edited",
        /// It fell within a blackout.
        Blackout = "blackout",
        /// Newer triggers used up the job's limit on catch-up runs.
        TooMany = "too_many",
        /// No live host is eligible to run the job.
        NoHost = "no_host",
        /// It belonged to a specific host, which was drained.
        Drained = "drained",
        /// No live host has a definition of the job that accepts the requested parameters.
        Parameters = "parameters",
        /// The database was restored from a backup, so the outcome is unknown.
        Restored = "restored",
    }
}

impl MissedReason {
    /// Returns whether the miss counts as a failure. It does unless the user's own setting caused it.
    pub(crate) fn is_failure(self) -> bool {
        !matches!(self, Self::Superseded | Self::Paused | Self::Blackout)
    }

    /// Returns the database values of the reasons that count as failures.
    pub fn failures() -> Vec<&'static str> {
        Self::ALL.iter().filter(|reason| reason.is_failure()).map(|reason| reason.as_str()).collect()
    }
}

column_enum! {
    /// Why a range of triggers did not run.
    RangeKind {
        /// No host ran them.
        Missed = "missed",
        /// The job was paused.
        Paused = "paused",
        /// They fell within a blackout.
        Blackout = "blackout",
    }
}
