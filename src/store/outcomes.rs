//! The terms of [`trigger::outcome`](crate::trigger::outcome) for rows, and in SQL for queries that fetch its input.
//!
//! Each function takes the alias of a row of `runs`, unless it says otherwise.

use chrono::{DateTime, Utc};

use super::backend::Dialect;
use super::{MissedRow, RunRow};
use crate::trigger::outcome::{EXCUSES, Record, Verdict};
use crate::trigger::{Reason, ReasonCode, RunState, TriggerKind};

impl RunRow {
    pub(crate) fn reason_code(&self) -> Option<ReasonCode> {
        Reason::parse(self.reason.as_deref()?).code()
    }

    /// Whether the job declined this attempt on its host, or had declined the trigger on every host.
    pub(crate) fn is_declined(&self) -> bool {
        matches!(self.reason_code(), Some(ReasonCode::Declined | ReasonCode::AllDeclined))
    }

    /// Whether this is the rerun of an attempt that turned out not to be lost.
    pub(crate) fn is_needless_rerun(&self) -> bool {
        self.reason_code() == Some(ReasonCode::LateSuccess)
    }

    pub(crate) fn verdict(&self) -> Verdict {
        Verdict::of(self.state, self.reason.as_deref())
    }

    /// `repeats` is the scheduled time that a manual rerun repeats.
    pub(crate) fn record(&self, repeats: Option<DateTime<Utc>>) -> Record<'_> {
        Record {
            counts_for: repeats.unwrap_or(self.scheduled_at),
            scheduled_at: self.scheduled_at,
            origin: Some(&self.origin),
            attempt: self.attempt,
            verdict: self.verdict(),
        }
    }

    /// Whether the row stands for a request that was cancelled before its time, which is not a trigger of the job.
    pub(crate) fn is_withdrawn(&self) -> bool {
        (self.kind, self.state, self.claimed_at) == (TriggerKind::Manual, RunState::Cancelled, None)
            && self.finished_at.is_some_and(|at| at < self.scheduled_at)
    }
}

impl MissedRow {
    pub(crate) fn record(&self) -> Record<'static> {
        let verdict = Verdict::of_range(self.kind, &self.reason);
        Record { counts_for: self.to, scheduled_at: self.to, origin: None, attempt: 0, verdict }
    }
}

/// The latest scheduled time that counts. A request can be recorded as missed three seconds early, and a claim one second
/// early. A later run was recorded under a wrong clock.
pub(super) fn latest_time(dialect: Dialect) -> String {
    format!("(SELECT {})", dialect.plus("cronlatch_now()", "5 seconds"))
}

/// Whether a missed run or range has a reason that makes it a [`Verdict::Problem`].
pub(super) fn is_unexcused(row: &str) -> String {
    let excused = EXCUSES.map(|reason| format!("'{reason}'"));
    format!("coalesce({row}.reason, '') NOT IN ({})", excused.join(", "))
}

/// See [`Verdict::is_decisive`]. `CASE` keeps the planner from choosing an index by the state.
pub(super) fn is_decisive(run: &str) -> String {
    format!(
        "CASE {run}.state WHEN 'missed' THEN {} WHEN 'cancelled' THEN coalesce({run}.reason, '') LIKE 'drained%'
     ELSE {run}.state IN ('succeeded', 'failed', 'lost') END",
        is_unexcused(run)
    )
}

/// Ranks a run for pruning: 2 for a success, 1 for a problem and otherwise 0. PostgreSQL has `cronlatch_rank`.
#[rustfmt::skip]
macro_rules! sqlite_rank {
    ($state:literal, $reason:literal) => {
        concat!("CASE ", $state, " WHEN 'succeeded' THEN 2 WHEN 'cancelled' THEN coalesce(", $reason, ", '') LIKE 'drained%'
    WHEN 'missed' THEN coalesce(", $reason, ", '') NOT IN ('superseded', 'paused', 'blackout', 'disabled')
    ELSE ", $state, " IN ('failed', 'lost') END")
    };
}

/// The clauses after `FROM runs` that select one job's runs in one final state, through the index `runs_ended_by_job`.
/// They can be ordered by scheduled time, and runs in other states cost nothing.
pub(super) fn ended_as(dialect: Dialect, run: &str, state: &str, job: &str) -> String {
    let is_final = "NOT IN ('waiting', 'claimed', 'running')";
    match dialect {
        Dialect::Postgres => format!(
            "WHERE {run}.state || '' {is_final} AND ({run}.state || ' ' || {run}.job) COLLATE \"C\" = {state} || ' ' || {job}"
        ),
        Dialect::Sqlite => format!(
            "INDEXED BY runs_ended_by_job WHERE {run}.state {is_final} AND {run}.state = {state} AND {run}.job = {job}"
        ),
    }
}

/// Whether a later attempt at the same trigger is open.
pub(super) fn is_continued(run: &str) -> String {
    format!(
        "EXISTS (
    SELECT 1 FROM runs later
    WHERE later.job = {run}.job AND later.scheduled_at = {run}.scheduled_at AND later.target = {run}.target
      AND later.origin = {run}.origin AND later.attempt > {run}.attempt
      AND later.state IN ('waiting', 'claimed', 'running'))"
    )
}

/// The scheduled time that a manual rerun repeats, or null for any other run.
pub(super) fn repeats(dialect: Dialect, run: &str) -> String {
    of_request(dialect, run, "rerun_at")
}

/// A column of the request for a manual run, or null for any other run.
pub(super) fn of_request(dialect: Dialect, run: &str, column: &str) -> String {
    let request = match dialect {
        Dialect::Postgres => format!("cronlatch_request_of({run}.origin)"),
        Dialect::Sqlite => format!("{run}.origin"),
    };
    format!("(SELECT request.{column} FROM requests request WHERE request.id = {request})")
}

/// Whether the run is not a manual rerun. PostgreSQL expects a bare `IS NULL` to match almost nothing, and would sort a
/// job's whole history instead of stopping at the first match.
pub(super) fn is_original(dialect: Dialect, run: &str) -> String {
    format!("CASE WHEN {} IS NULL THEN true ELSE false END", repeats(dialect, run))
}

#[cfg(test)]
mod tests;
