//! The shared state with which hosts deduplicate and order failure and recovery notifications.

use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::backend::{Backend, Dialect, Query, Sql};
use super::outbox::Outbox;
use super::rows::{self, RUN_COLUMNS};
use super::{RunRow, StoreError};
use crate::job::JobName;
use crate::trigger::{MissedReason, RunState, Target, Trigger};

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
    /// Whether a host currently holds the notification lease.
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
#[async_trait]
pub trait Notices: Send + Sync {
    /// Returns the outcome of a trigger or range. Returns `None` if it has none: another attempt is pending, it was
    /// cancelled or skipped, or it was missed for a reason that is not a
    /// [failure](crate::trigger::MissedReason::is_failure). A run that a shutdown cancelled counts as a failure.
    ///
    /// The last attempt determines a trigger's outcome, ignoring attempts that were cancelled, skipped or missed
    /// without a failure. Outcomes are ordered by end time, not by scheduled time. Only the job's newest 10,000 runs,
    /// in any state, are examined. A notification time in the database's future came from a wrong clock and is ignored.
    async fn standing(&self, subject: &OutcomeSubject) -> Result<Option<TriggerOutcome>, StoreError>;

    /// Acquires the notification lease for `ttl`, which must not exceed five minutes. Idempotent for the same lease
    /// ID.
    ///
    /// Returns `false` if another host holds the lease or the stored state no longer matches `expected`. The caller
    /// should then read [`Self::standing`] again. A lease that is not released expires.
    async fn start_telling(
        &self,
        lease: &NotificationLease,
        expected: NotifiedState,
        ttl: Duration,
    ) -> Result<bool, StoreError>;

    /// Releases the notification lease and stores the new state. Pass `None` if the notification was not sent. Returns
    /// `false` if the lease expired and another host has acquired it. Safe to repeat.
    async fn stop_telling(
        &self,
        lease: &NotificationLease,
        notified: Option<NotifiedState>,
    ) -> Result<bool, StoreError>;

    /// The durable queues. Without them, each notification command is tried once and webhooks are not used.
    #[doc(hidden)]
    fn outbox(&self) -> Option<&dyn Outbox> {
        None
    }
}

#[doc(hidden)]
#[async_trait]
impl<B: Backend> Notices for B {
    async fn standing(&self, subject: &OutcomeSubject) -> Result<Option<TriggerOutcome>, StoreError> {
        let (at, origin, from) = match subject {
            OutcomeSubject::Trigger(trigger) => (trigger.scheduled_at, Some(trigger.origin.as_str()), None),
            OutcomeSubject::Range { from, to, .. } => (*to, None, Some(*from)),
        };
        let query = self.read("read a job's notification state", STATE).bind(subject.job()).bind(subject.target());
        query.bind(at).bind(origin).bind(from).bind(MissedReason::failures()).optional(rows::notification_state).await
    }

    async fn start_telling(
        &self,
        lease: &NotificationLease,
        expected: NotifiedState,
        ttl: Duration,
    ) -> Result<bool, StoreError> {
        lease.bind(self.write("claim a notification", CLAIM)).bind(ttl).bind(expected.through).has_row().await
    }

    async fn stop_telling(
        &self,
        lease: &NotificationLease,
        notified: Option<NotifiedState>,
    ) -> Result<bool, StoreError> {
        let query = lease.bind(self.write("record a notification", RELEASE));
        query.bind(notified.and_then(|it| it.through)).bind(notified.map(|it| it.recovery_due)).has_row().await
    }

    fn outbox(&self) -> Option<&dyn Outbox> {
        Some(self)
    }
}

impl NotificationLease {
    /// Binds `$1` to `$3`.
    pub(super) fn bind<'a, B: Backend>(&'a self, query: Query<'a, B>) -> Query<'a, B> {
        query.bind(&self.job).bind(&self.target).bind(self.teller)
    }
}

/// Whether the lease in a row of `table` is available to `$3`. One that has more than five minutes left was written
/// while the clock was wrong, and is overridden.
pub(super) fn is_available(dialect: Dialect, table: &str) -> String {
    let limit = dialect.plus("cronlatch_now_v1()", "5 minutes");
    format!(
        "({table}.teller IS NULL OR {table}.teller = $3
    OR {table}.telling_until <= cronlatch_now_v1() OR {table}.telling_until > {limit})"
    )
}

/// Reads a job's notification state as of one trigger or missed range.
///
/// A trigger's outcome is that of its newest attempt that is, or may become, an outcome. Other attempts are compared
/// within the `recent` window, so that no plan reads the whole table. The window bounds the work for a job that is
/// skipped repeatedly, and is not read for a success with no recovery notification due. A notification lease that was
/// written while the clock was wrong is ignored.
const STATE: Sql = Sql::Composed(|dialect| {
    let (in_failures, lease_limit) = (dialect.in_list("$6"), dialect.plus("cronlatch_now_v1()", "5 minutes"));
    format!(
        "WITH told AS (
    SELECT told_through AS through, recovery_due FROM notices
    WHERE job = $1 AND target = $2 AND told_through <= cronlatch_now_v1()
), own AS (
    SELECT id, state, finished_at AS ended, scheduled_at AS at, CAST(1 AS bigint) AS count FROM (
        SELECT id, state, finished_at, scheduled_at FROM runs r
        WHERE job = $1 AND target = $2 AND scheduled_at = $3 AND origin = $4
          AND state <> 'skipped' AND (state <> 'cancelled' OR reason = 'drained')
          AND (state <> 'missed' OR reason {in_failures})
        ORDER BY attempt DESC LIMIT 1
    ) decides
    WHERE state IN ('succeeded', 'failed', 'lost', 'missed', 'cancelled')
    UNION ALL
    SELECT NULL, 'missed', recorded_at, range_to, count FROM (
        SELECT recorded_at, range_to, count FROM trigger_ranges
        WHERE job = $1 AND target = $2 AND range_to = $3 AND range_from = $5 AND kind = 'missed' AND reason {in_failures}
        ORDER BY id DESC LIMIT 1
    ) decides
), recent AS (
    SELECT scheduled_at, target, origin, attempt, state, reason, finished_at FROM runs
    WHERE job = $1 AND EXISTS (SELECT 1 FROM own WHERE state <> 'succeeded' OR (SELECT recovery_due FROM told))
    ORDER BY scheduled_at DESC LIMIT 10000
), decisive AS (
    SELECT state, finished_at, scheduled_at,
           row_number() OVER (PARTITION BY scheduled_at, origin ORDER BY attempt DESC) AS place
    FROM recent
    WHERE target = $2 AND state <> 'skipped' AND (state <> 'cancelled' OR reason = 'drained')
      AND (state <> 'missed' OR reason {in_failures})
), outcomes AS (
    SELECT state, finished_at AS ended, scheduled_at AS at, CAST(1 AS bigint) AS count FROM decisive
    WHERE place = 1 AND state IN ('succeeded', 'failed', 'lost', 'missed', 'cancelled')
    UNION ALL
    SELECT 'missed', recorded_at, range_to, count FROM trigger_ranges
    WHERE job = $1 AND target = $2 AND kind = 'missed' AND reason {in_failures}
), success AS (
    SELECT s.ended, s.at FROM outcomes s CROSS JOIN own LEFT JOIN told ON true
    WHERE s.state = 'succeeded' AND (s.ended, s.at) < (own.ended, own.at)
      AND (own.state <> 'succeeded' OR s.ended < told.through)
    ORDER BY s.ended DESC, s.at DESC LIMIT 1
)
SELECT own.state AS own_state, own.ended AS own_ended, success.ended AS last_success,
       told.through, coalesce(told.recovery_due, false) AS recovery_due,
       EXISTS (
           SELECT 1 FROM notices
           WHERE job = $1 AND target = $2 AND telling_until > cronlatch_now_v1() AND telling_until <= {lease_limit}
       ) AS is_being_told,
       CASE WHEN own.state = 'succeeded' THEN 0 ELSE own.count END + (
           SELECT CAST(coalesce(sum(f.count), 0) AS bigint) FROM outcomes f
           WHERE f.state <> 'succeeded' AND (f.ended, f.at) < (own.ended, own.at)
             AND (success.ended IS NULL OR (f.ended, f.at) > (success.ended, success.at))) AS failures,
       {RUN_COLUMNS}, r.output_tail
FROM own LEFT JOIN told ON true LEFT JOIN success ON true LEFT JOIN runs r ON r.id = own.id"
    )
});

const CLAIM: Sql = Sql::Composed(|dialect| {
    let (until, is_available) = (dialect.plus_millis("cronlatch_now_v1()", "$4"), is_available(dialect, "notices"));
    format!(
        "INSERT INTO notices (job, target, teller, telling_until) VALUES ($1, $2, $3, {until})
ON CONFLICT (job, target) DO UPDATE SET teller = excluded.teller, telling_until = excluded.telling_until
WHERE {is_available}
  AND CASE WHEN notices.told_through <= cronlatch_now_v1() THEN notices.told_through END IS NOT DISTINCT FROM $5
RETURNING teller"
    )
});

const RELEASE: Sql = Sql::Composed(|dialect| {
    let least = dialect.least();
    format!(
        "UPDATE notices
SET teller = NULL, telling_until = NULL, recovery_due = coalesce($5, recovery_due),
    told_through = CASE WHEN $4 IS NULL THEN told_through ELSE {least}($4, cronlatch_now_v1()) END
WHERE job = $1 AND target = $2 AND teller = $3
RETURNING job"
    )
});
