//! The records from which alerts are decided. `series.rs` interprets them, and `alert::detect` decides.

mod queries;
mod series;
mod streak;

use chrono::{DateTime, Utc};

use super::TriggerOutcome;
use crate::trigger::{RunState, Target};

/// The outcome of a trigger, and its place among the job's other scheduled times.
#[derive(Clone, Debug)]
pub struct Standing {
    pub outcome: TriggerOutcome,
    /// Whether the opposite outcome takes precedence: a later time has failed if this is a success, or this or a later
    /// time has succeeded if it is a failure.
    pub is_outdated: bool,
    /// For a manual rerun, the scheduled time that it repeats.
    pub rerun_at: Option<DateTime<Utc>>,
    /// The state of the last failure that was reported, if that is known.
    pub told_state: Option<RunState>,
    /// For a failure, the series to keep.
    pub series: Option<FailureSeries>,
}

/// Failures without a success between their scheduled times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailureSeries {
    pub from: DateTime<Utc>,
    pub through: DateTime<Utc>,
    pub failures: u64,
}

/// The failures of a job and target since its last success, as far as the history has them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailureStreak {
    pub target: Target,
    /// Counted as for alerts: once for each scheduled time, after its retries.
    pub failures: u64,
    /// The scheduled time of the first failure that was counted.
    pub since: DateTime<Utc>,
    /// Whether the streak began before the part of the history that was read.
    pub is_partial: bool,
    /// Whether some of the failures are missed triggers.
    pub has_misses: bool,
    /// When the last successful run ended.
    pub last_success: Option<DateTime<Utc>>,
}
