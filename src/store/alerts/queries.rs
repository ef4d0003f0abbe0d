//! The queries on what has been alerted, for both databases.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::series::{Entry, Outcomes, Place};
use super::{FailureSeries, FailureStreak, Standing, streak};
use crate::job::JobName;
use crate::store::backend::{Backend, Dialect, Sql};
use crate::store::outcomes::{ended_as, is_original, latest_time, repeats};
use crate::store::rows::{self, RUN_COLUMNS, Row, column};
use crate::store::{NotifiedState, OutcomeSubject, Silence, Store, StoreError, TriggerOutcome, silences};
use crate::trigger::outcome::{Verdict, latest_outcome};
use crate::trigger::{RunId, RunState, Target};

/// Every method is safe to repeat.
impl Store {
    /// Returns the outcome of a trigger or range. Returns `None` if it has none: another attempt is pending, it was
    /// cancelled or skipped, or it was missed for a reason that is not a
    /// [failure](crate::trigger::MissedReason::is_failure). A run that a shutdown cancelled counts as a failure.
    ///
    /// The last attempt determines a trigger's outcome, ignoring attempts that were cancelled, skipped or missed
    /// without a failure. Outcomes are ordered by scheduled time, and a manual rerun counts for the time that it
    /// repeats. Only the job's newest 10,000 runs, in any state, are examined. A notification time in the database's
    /// future came from a wrong clock and is ignored.
    pub async fn standing_of(&self, subject: &OutcomeSubject) -> Result<Option<Standing>, StoreError> {
        let (at, origin, from) = match subject {
            OutcomeSubject::Trigger(trigger) => (trigger.scheduled_at, Some(trigger.origin.as_str()), None),
            OutcomeSubject::Range { from, to, .. } => (*to, None, Some(*from)),
        };
        let (job, target) = (subject.job(), subject.target());
        let query = self.read("read a job's notification state", SUBJECT).bind(job).bind(target);
        let attempts = query.bind(at).bind(origin).bind(from).map(attempt).await?;
        let attempts: Vec<_> = attempts.iter().collect();
        let Some((own, outcome, stored, told_state)) = latest_outcome(&attempts, |(entry, ..)| entry.record()) else {
            return Ok(None);
        };
        // Most successes follow no alert, and need no history.
        let Place { series, last_success, is_outdated } = if own.has_failed() || outcome.told.recovery_due {
            let ended_before = outcome.told.through.filter(|_| !own.has_failed()).unwrap_or(own.ended_at);
            outcomes(self, job, target, own.counts_for, ended_before).await?.place(own, *stored, outcome.told)
        } else {
            Place::default()
        };
        Ok(Some(Standing {
            outcome: TriggerOutcome { failures: series.map_or(0, |it| it.failures), last_success, ..outcome.clone() },
            is_outdated,
            rerun_at: Some(own.counts_for).filter(|at| *at != own.scheduled_at),
            told_state: *told_state,
            series: series.filter(|_| own.has_failed()),
        }))
    }

    /// Stores a job's series, unless it has a later one, so that its failures still count when they have been pruned.
    pub async fn keep_series(&self, job: &JobName, target: &Target, series: FailureSeries) -> Result<(), StoreError> {
        let query = self.write("count a failure", KEEP_SERIES).bind(job).bind(target).bind(series.from);
        query.bind(series.through).bind(i64::try_from(series.failures).unwrap_or(i64::MAX)).execute().await
    }

    /// Sets [`Standing::told_state`]. The caller holds the notification lease.
    pub(crate) async fn keep_told_state(
        &self,
        job: &JobName,
        target: &Target,
        state: RunState,
    ) -> Result<(), StoreError> {
        self.write("record a notification", KEEP_TOLD_STATE).bind(job).bind(target).bind(state.as_str()).execute().await
    }

    /// Dates the state that was stored under a clock that was ahead to the present, so that open alerts can recover.
    pub(crate) async fn redate_future(&self) -> Result<(), StoreError> {
        for sql in [REDATE_NOTICES, REDATE_SILENCES] {
            self.write("record a notification", sql).unprepared().execute().await?;
        }
        Ok(())
    }

    /// Whether the job's latest outcome is a failure that had ended by `at`.
    pub async fn was_failing(&self, job: &JobName, target: &Target, at: DateTime<Utc>) -> Result<bool, StoreError> {
        Ok(outcomes(self, job, target, at, at).await?.was_failing(at))
    }

    /// Returns the streak if the latest outcomes are two or more failures. It reads a bounded part of the history.
    pub async fn failure_streak(
        &self,
        job: &JobName,
        target: &Target,
        now: DateTime<Utc>,
    ) -> Result<Option<FailureStreak>, StoreError> {
        streak::read(self, job, target, now).await
    }

    /// Returns up to `limit` of the job's targets, beginning with those that have gone longest without a success.
    pub(crate) async fn least_successful_targets(&self, job: &JobName, limit: u32) -> Result<Vec<Target>, StoreError> {
        streak::least_successful_targets(self, job, limit).await
    }

    /// Returns one of [`Store::silences`].
    pub(crate) async fn silence_of(&self, job: &JobName, target: &Target) -> Result<Option<Silence>, StoreError> {
        Ok(silences::read(self, Some(job)).await?.into_iter().find(|silence| silence.target == *target))
    }

    /// Records an `at` time as missed if it has no record and was due before the job was added or edited, because
    /// catch-up does not cover it. This daemon loaded the job `known_for` ago. Returns whether this call recorded it.
    pub async fn record_passed(
        &self,
        job: &JobName,
        target: &Target,
        scheduled_at: DateTime<Utc>,
        start_delay: Duration,
        known_for: Duration,
    ) -> Result<bool, StoreError> {
        let query = self.write("record a time that has passed", RECORD_PASSED).bind(job).bind(target);
        query.bind(scheduled_at).bind(start_delay).bind(known_for).has_row().await
    }
}

/// Reads the outcomes back to the last success that precedes both times.
async fn outcomes(
    store: &Store,
    job: &JobName,
    target: &Target,
    scheduled_before: DateTime<Utc>,
    ended_before: DateTime<Utc>,
) -> Result<Outcomes, StoreError> {
    let query = store.read("read a job's outcomes", RECENT).unprepared().bind(job).bind(target);
    query.bind(scheduled_before).bind(ended_before).bind(DateTime::UNIX_EPOCH).map(entry).await.map(Outcomes::of)
}

pub(super) fn entry(row: &impl Row) -> Result<Entry, StoreError> {
    Ok(Entry {
        counts_for: column(row, "counts_for")?,
        scheduled_at: column(row, "entry_at")?,
        origin: column(row, "origin")?,
        attempt: column::<Option<i32>>(row, "attempt")?.map_or(0, i32::unsigned_abs),
        verdict: Verdict::of(column(row, "entry_state")?, column(row, "entry_reason")?),
        ended_at: column::<Option<_>>(row, "ended_at")?.unwrap_or_default(),
        // A restore records 0 if the number is unknown.
        count: column::<u64>(row, "count")?.max(1),
    })
}

/// Decodes a row of [`SUBJECT`]. The outcome lacks the fields that depend on the job's other runs.
fn attempt(row: &impl Row) -> Result<(Entry, TriggerOutcome, Option<FailureSeries>, Option<RunState>), StoreError> {
    let entry = entry(row)?;
    let outcome = TriggerOutcome {
        run: column::<Option<RunId>>(row, "id")?.map(|_| rows::run_row(row)).transpose()?,
        state: column(row, "entry_state")?,
        ended_at: entry.ended_at,
        failures: 0,
        last_success: None,
        told: NotifiedState { through: column(row, "through")?, recovery_due: column(row, "recovery_due")? },
        is_being_told: column(row, "is_being_told")?,
    };
    let series = match column(row, "failed_through")? {
        Some(through) => {
            Some(FailureSeries { from: column(row, "failed_from")?, through, failures: column(row, "failures")? })
        }
        None => None,
    };
    Ok((entry, outcome, series, column::<Option<&str>>(row, "told_state")?.and_then(RunState::from_column)))
}

/// The columns of a range for [`entry`], except `origin` and `attempt`.
const RANGE_COLUMNS: &str = "range_to, range_to, 'missed', reason, recorded_at, count";

fn run_columns(dialect: Dialect) -> String {
    format!(
        "coalesce({}, r.scheduled_at) AS counts_for, r.scheduled_at AS entry_at, r.state AS entry_state,
    r.reason AS entry_reason, r.finished_at AS ended_at, CAST(1 AS bigint) AS count",
        repeats(dialect, "r")
    )
}

/// The attempts at one trigger, or one missed range, each with the job's notification state. State that was written
/// while the clock was wrong is ignored.
const SUBJECT: Sql = Sql::Composed(|dialect| {
    let (run_columns, latest_time) = (run_columns(dialect), latest_time(dialect));
    let is_leased = format!(
        "job = $1 AND target = $2 AND telling_until > cronlatch_now() AND telling_until <= {}",
        dialect.plus("cronlatch_now()", "5 minutes")
    );
    format!(
        "WITH own AS (
    SELECT r.id AS run, {run_columns} FROM runs r
    WHERE r.job = $1 AND r.target = $2 AND r.scheduled_at = $3 AND r.origin = $4
    UNION ALL
    SELECT NULL, {RANGE_COLUMNS} FROM trigger_ranges
    WHERE job = $1 AND target = $2 AND range_to = $3 AND range_from = $5 AND kind = 'missed'
)
SELECT own.*, told.told_through AS through, coalesce(told.recovery_due, false) AS recovery_due,
       told.told_state, series.failed_from, series.failed_through, series.failures,
       EXISTS (SELECT 1 FROM notices WHERE {is_leased}) OR EXISTS (SELECT 1 FROM silences WHERE {is_leased})
           AS is_being_told,
       {RUN_COLUMNS}, r.output_tail
FROM own LEFT JOIN runs r ON r.id = own.run
LEFT JOIN notices told ON told.job = $1 AND told.target = $2 AND told.told_through <= cronlatch_now()
LEFT JOIN notices series ON series.job = $1 AND series.target = $2 AND series.failed_through <= {latest_time}"
    )
});

/// The most attempts, and the most ranges, that [`RECENT`] returns.
/// Repeated failures are counted only that far back.
pub(super) const MAX_RECENT: usize = 1_000;

/// The inner limit bounds the work for a job that is skipped repeatedly, and the outer ones for a job that keeps
/// failing. A rerun's row is later than the time that it counts for, so no rerun of a selected time is left out.
pub(super) const RECENT: Sql = Sql::Composed(|dialect| {
    let (run_columns, is_original, latest_time) =
        (run_columns(dialect), is_original(dialect, "r"), latest_time(dialect));
    let successes = ended_as(dialect, "r", "'succeeded'", "$1");
    let since_start = format!("BETWEEN (SELECT at FROM start) AND {latest_time}");
    let recent = format!(
        "(SELECT scheduled_at, target, origin, attempt, state, reason, finished_at FROM runs
        WHERE job = $1 AND scheduled_at {since_start} ORDER BY scheduled_at DESC LIMIT 10000) r"
    );
    let by_job = dialect.indexed_by("trigger_ranges_by_job");
    format!(
        "WITH start AS MATERIALIZED (
    SELECT coalesce((
        SELECT r.scheduled_at FROM runs r {successes} AND r.scheduled_at < $3
          AND CASE WHEN r.target = $2 AND r.finished_at < $4 THEN {is_original} END
        ORDER BY r.scheduled_at DESC LIMIT 1), $5) AS at
), attempts AS (
    SELECT r.origin, r.attempt, {run_columns} FROM {recent}
    WHERE r.target = $2 AND r.state <> 'skipped' ORDER BY r.scheduled_at DESC LIMIT {MAX_RECENT}
), ranges AS (
    SELECT * FROM trigger_ranges {by_job} WHERE job = $1 AND target = $2 AND kind = 'missed' AND range_to {since_start}
    ORDER BY range_to DESC LIMIT {MAX_RECENT}
)
SELECT * FROM attempts UNION ALL SELECT NULL, NULL, {RANGE_COLUMNS} FROM ranges"
    )
});

const REDATE_NOTICES: Sql =
    Sql::Composed(|dialect| redate(dialect, "notices", &["told_through", "failed_from", "failed_through"]));

const REDATE_SILENCES: Sql =
    Sql::Composed(|dialect| redate(dialect, "silences", &["watched_since", "succeeded_at", "told_for"]));

/// Replaces the times in these columns that are in the future with the present.
fn redate(dialect: Dialect, table: &str, columns: &[&str]) -> String {
    let changes = columns.iter().map(|time| format!("{time} = CASE WHEN {time} > c.now THEN c.now ELSE {time} END"));
    let is_future = columns.iter().map(|time| format!("{time} > {}", latest_time(dialect)));
    format!(
        "UPDATE {table} SET {} FROM {} WHERE (job, target) IN (SELECT job, target FROM {table} WHERE {} {})",
        Vec::from_iter(changes).join(", "),
        dialect.clock(),
        Vec::from_iter(is_future).join(" OR "),
        dialect.pick("FOR UPDATE SKIP LOCKED", "")
    )
}

const KEEP_TOLD_STATE: Sql = Sql::Same("UPDATE notices SET told_state = $3 WHERE job = $1 AND target = $2");

const KEEP_SERIES: Sql = Sql::Composed(|dialect| {
    format!(
        "INSERT INTO notices (job, target, failed_from, failed_through, failures) VALUES ($1, $2, $3, $4, $5)
ON CONFLICT (job, target) DO UPDATE
SET failed_from = excluded.failed_from, failed_through = excluded.failed_through, failures = excluded.failures
WHERE notices.failed_through IS NULL OR notices.failed_through <= $4 OR notices.failed_through > {}",
        latest_time(dialect)
    )
});

/// A new job's watermark starts when it was loaded, whereas `edited_at` is when an edit was registered. `passed_at`
/// lets only one host record the time. A run for any target shows that the job was loaded in time, so a host that joins
/// later has missed nothing. If the edit also brought back a retired target, `edited_at` is already the time of loading,
/// so a time that passed less than `known_for` before it is only found by the watermark.
const RECORD_PASSED: Sql = Sql::Composed(|dialect| {
    let due = dialect.plus_millis("$3", "$4");
    let due_at_registration = dialect.plus_millis(&due, "$5");
    let is_unrecorded = format!(
        "p.job = $1 AND p.target = $2 AND p.passed_at IS DISTINCT FROM $3
  AND (p.caught_up_through >= {due}
       OR p.edited_at >= {due_at_registration} AND p.former_schedule IS DISTINCT FROM p.schedule)
  AND NOT EXISTS (SELECT 1 FROM jobs WHERE name = $1 AND pruned_through >= $3)
  AND NOT EXISTS (SELECT 1 FROM runs WHERE job = $1 AND scheduled_at = $3)"
    );
    let insert = |source: &str| {
        format!(
            "INSERT INTO trigger_ranges (job, target, kind, reason, range_from, range_to, count, recorded_at)
SELECT $1, $2, CASE WHEN is_paused THEN 'paused' ELSE 'missed' END, CASE WHEN is_paused THEN 'paused' ELSE 'edited' END,
       $3, $3, 1, cronlatch_now()
FROM (SELECT EXISTS (
    SELECT 1 FROM pauses WHERE job = $1 AND paused_from <= $3 AND (paused_until IS NULL OR paused_until > $3)
) AS is_paused FROM {source}) i
WHERE NOT EXISTS (SELECT 1 FROM trigger_ranges WHERE job = $1 AND target = $2 AND range_to >= $3 AND range_from <= $3)
RETURNING kind"
        )
    };
    let mark = format!("UPDATE job_progress AS p SET passed_at = $3 WHERE {is_unrecorded}");
    match dialect {
        Dialect::Postgres => format!("WITH marked AS ({mark} RETURNING 1) {}", insert("marked")),
        Dialect::Sqlite => format!("{};\n{mark}", insert(&format!("job_progress p WHERE {is_unrecorded}"))),
    }
});
