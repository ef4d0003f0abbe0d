//! The records from which alerts are decided. `series.rs` interprets them, and `alert::detect` decides.
//!
//! The types are `pub` only because [`Notices::alerts`](super::Notices::alerts) mentions them. They are not exported.

mod queries;
mod series;
mod streak;

use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::{OutcomeSubject, Silence, StoreError, TriggerOutcome};
use crate::job::JobName;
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
    /// For a failure, the series to [keep](AlertRecords::keep_series).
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

/// Every method is safe to repeat.
#[async_trait]
pub trait AlertRecords: Send + Sync {
    /// Like [`Notices::standing`](super::Notices::standing).
    async fn standing_of(&self, subject: &OutcomeSubject) -> Result<Option<Standing>, StoreError>;

    /// Stores a job's series, unless it has a later one, so that its failures still count when they have been pruned.
    async fn keep_series(&self, job: &JobName, target: &Target, series: FailureSeries) -> Result<(), StoreError>;

    /// Sets [`Standing::told_state`]. The caller holds the notification lease.
    async fn keep_told_state(&self, job: &JobName, target: &Target, state: RunState) -> Result<(), StoreError>;

    /// Dates the state that was stored under a clock that was ahead to the present, so that open alerts can recover.
    async fn redate_future(&self) -> Result<(), StoreError> {
        Ok(())
    }

    /// Whether the job's latest outcome is a failure that had ended by `at`.
    async fn was_failing(&self, job: &JobName, target: &Target, at: DateTime<Utc>) -> Result<bool, StoreError>;

    /// Returns the streak if the latest outcomes are two or more failures. It reads a bounded part of the history.
    async fn failure_streak(
        &self,
        _: &JobName,
        _: &Target,
        _now: DateTime<Utc>,
    ) -> Result<Option<FailureStreak>, StoreError> {
        Ok(None)
    }

    /// Returns up to `limit` of the job's targets, beginning with those that have gone longest without a success.
    async fn least_successful_targets(&self, _: &JobName, _limit: u32) -> Result<Vec<Target>, StoreError> {
        Ok(Vec::new())
    }

    /// Returns one of [`Silences::silences`](super::Silences::silences).
    async fn silence_of(&self, job: &JobName, target: &Target) -> Result<Option<Silence>, StoreError>;

    /// Records an `at` time as missed if it has no record and was due before the job was added or edited, because
    /// catch-up does not cover it. This daemon loaded the job `known_for` ago. Returns whether this call recorded it.
    async fn record_passed(
        &self,
        job: &JobName,
        target: &Target,
        scheduled_at: DateTime<Utc>,
        start_delay: Duration,
        known_for: Duration,
    ) -> Result<bool, StoreError>;
}
