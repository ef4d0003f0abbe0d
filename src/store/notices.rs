//! The shared state with which hosts deduplicate and order failure and recovery notifications.

use std::time::Duration;

use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::backend::{Backend, Dialect, Query, Sql};
use super::{RunRow, Store, StoreError};
use crate::job::JobName;
use crate::trigger::{RunState, Target, Trigger};

/// The trigger or range of triggers whose outcome is looked up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OutcomeSubject {
    /// One trigger, with all of its attempts.
    Trigger(Trigger),
    /// A recorded range of missed triggers.
    Range {
        /// The job's name.
        job: JobName,
        /// The triggers' target.
        target: Target,
        /// The first scheduled time.
        from: DateTime<Utc>,
        /// The last scheduled time.
        to: DateTime<Utc>,
    },
}

impl OutcomeSubject {
    /// Returns the job's name.
    pub fn job(&self) -> &JobName {
        match self {
            Self::Trigger(trigger) => &trigger.job,
            Self::Range { job, .. } => job,
        }
    }

    /// Returns the target.
    pub fn target(&self) -> &Target {
        match self {
            Self::Trigger(trigger) => &trigger.target,
            Self::Range { target, .. } => target,
        }
    }
}

/// The outcome of a trigger, with the history of its job and target that a notification needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TriggerOutcome {
    /// The attempt that determined the outcome. `None` for a range.
    pub run: Option<RunRow>,
    /// The outcome: succeeded, failed, lost, missed, or cancelled by a shutdown.
    pub state: RunState,
    /// When the trigger ended.
    pub ended_at: DateTime<Utc>,
    /// For a failure, the number of failures since the last success, including this one. For a success, the number
    /// since the success that preceded the most recently notified failure.
    pub failures: u64,
    /// When the success from which `failures` counts ended, if the history contains it.
    pub last_success: Option<DateTime<Utc>>,
    /// What has been notified so far.
    pub told: NotifiedState,
    /// Whether a host currently holds the notification lease, or that of the job's overdue alert.
    pub is_being_told: bool,
}

/// The notifications already sent for one job and target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NotifiedState {
    /// The end time of the most recently notified failure or recovery.
    pub through: Option<DateTime<Utc>>,
    /// Whether a failure was notified and no recovery has been since.
    pub recovery_due: bool,
}

/// Identifies a lease that gives one host the exclusive right to send a notification for a job and target.
#[derive(Clone, Debug)]
pub struct NotificationLease {
    /// The job's name.
    pub job: JobName,
    /// The target that the notification concerns.
    pub target: Target,
    /// The lease's ID, generated for each notification.
    pub teller: Uuid,
}

/// Coordination of failure and recovery notifications between hosts.
impl Store {
    /// Acquires the notification lease for `ttl`, which must not exceed five minutes. Idempotent for the same lease
    /// ID.
    ///
    /// Returns `false` if another host holds the lease or the stored state no longer matches `expected`. The caller
    /// should then read [`Self::standing_of`] again. A lease that is not released expires.
    pub async fn start_reporting(
        &self,
        lease: &NotificationLease,
        expected: NotifiedState,
        ttl: Duration,
    ) -> Result<bool, StoreError> {
        lease.bind(self.write("claim a notification", CLAIM)).bind(ttl).bind(expected.through).has_row().await
    }

    /// Releases the notification lease and stores the new state. Pass `None` if the notification was not sent. Returns
    /// `false` if the lease expired and another host has acquired it. Safe to repeat.
    pub async fn stop_reporting(
        &self,
        lease: &NotificationLease,
        notified: Option<NotifiedState>,
    ) -> Result<bool, StoreError> {
        let query = lease.bind(self.write("record a notification", RELEASE));
        query.bind(notified.and_then(|it| it.through)).bind(notified.map(|it| it.recovery_due)).has_row().await
    }
}

impl NotificationLease {
    /// Binds `$1` to `$3`.
    pub(super) fn bind<'a>(&'a self, query: Query<'a, Store>) -> Query<'a, Store> {
        query.bind(&self.job).bind(&self.target).bind(self.teller)
    }
}

/// Whether the lease in a row of `table` is available to `$3`. One that has more than five minutes left was written
/// while the clock was wrong, and is overridden.
pub(super) fn is_available(dialect: Dialect, table: &str) -> String {
    let limit = dialect.plus("cronlatch_now()", "5 minutes");
    format!(
        "({table}.teller IS NULL OR {table}.teller = $3
    OR {table}.telling_until <= cronlatch_now() OR {table}.telling_until > {limit})"
    )
}

const CLAIM: Sql = Sql::Composed(|dialect| {
    let (until, is_available) = (dialect.plus_millis("cronlatch_now()", "$4"), is_available(dialect, "notices"));
    format!(
        "INSERT INTO notices (job, target, teller, telling_until) VALUES ($1, $2, $3, {until})
ON CONFLICT (job, target) DO UPDATE SET teller = excluded.teller, telling_until = excluded.telling_until
WHERE {is_available}
  AND CASE WHEN notices.told_through <= cronlatch_now() THEN notices.told_through END IS NOT DISTINCT FROM $5
RETURNING teller"
    )
});

const RELEASE: Sql = Sql::Composed(|dialect| {
    let least = dialect.least();
    format!(
        "UPDATE notices
SET teller = NULL, telling_until = NULL, recovery_due = coalesce($5, recovery_due),
    told_through = CASE WHEN $4 IS NULL THEN told_through ELSE {least}($4, cronlatch_now()) END
WHERE job = $1 AND target = $2 AND teller = $3
RETURNING job"
    )
});
