//! Reads the current failures of a job from its history, so that it needs no alerts to have them counted.

use chrono::{DateTime, Utc};

use super::FailureStreak;
use super::queries::{MAX_RECENT, RECENT, entry};
use super::series::{Entry, Outcomes};
use crate::job::JobName;
use crate::store::backend::{Backend, Dialect, Sql};
use crate::store::health::IS_COVERED;
use crate::store::outcomes::{ended_as, latest_time};
use crate::store::rows::{Row, column};
use crate::store::{Store, StoreError};
use crate::trigger::{RunState, Target};

/// How many of a job's newest successes are searched for those of one target.
const MAX_SUCCESSES: u32 = 2_000;

pub(super) async fn read(
    store: &Store,
    job: &JobName,
    target: &Target,
    now: DateTime<Utc>,
) -> Result<Option<FailureStreak>, StoreError> {
    let query = store.read("count a job's failures", RECENT).unprepared().bind(job).bind(target);
    let rows = query.bind(now).bind(now).bind(DateTime::UNIX_EPOCH).map(entry_and_state).await?;
    let misses = rows.iter().filter(|(entry, state)| entry.has_failed() && *state == RunState::Missed);
    let last_miss = misses.map(|(entry, _)| entry.counts_for).max();
    let is_full = rows.len() >= MAX_RECENT;
    let outcomes = Outcomes::of(rows.into_iter().map(|(entry, _)| entry).collect());
    let (success, failed) = outcomes.split_at_last_success();
    let failures: u64 = failed.iter().map(|entry| entry.count).sum();
    let Some(first) = failed.first().filter(|_| failures > 1) else { return Ok(None) };

    let mut since = first.counts_for;
    if first.count > 1 {
        let query = store.read("read a missed range", RANGE_START).bind(job).bind(target);
        since = query.bind(since).optional(time).await?.unwrap_or(since);
    }
    let last_success = match success {
        Some(success) => Some(success.ended_at),
        None => {
            let query = store.read("find a job's last success", LAST_SUCCESS).unprepared();
            query.bind(job).bind(target).optional(time).await?
        }
    };
    Ok(Some(FailureStreak {
        target: target.clone(),
        failures,
        since,
        is_partial: success.is_none() && (is_full || last_success.is_some()),
        has_misses: last_miss >= Some(since),
        last_success,
    }))
}

pub(super) async fn least_successful_targets(
    store: &Store,
    job: &JobName,
    limit: u32,
) -> Result<Vec<Target>, StoreError> {
    store
        .read("list a job's targets", TARGETS)
        .unprepared()
        .bind(job)
        .bind(limit)
        .map(|row| column(row, "target"))
        .await
}

fn entry_and_state(row: &impl Row) -> Result<(Entry, RunState), StoreError> {
    Ok((entry(row)?, column(row, "entry_state")?))
}

fn time(row: &impl Row) -> Result<DateTime<Utc>, StoreError> {
    column(row, "at")
}

/// The table `s`, with the last success of each target among the newest `limit` successes of job `$1`.
fn last_successes(dialect: Dialect, limit: &str) -> String {
    let successes = ended_as(dialect, "runs", "'succeeded'", "$1");
    format!(
        "(SELECT target, max(coalesce(finished_at, scheduled_at)) AS at FROM (
    SELECT target, scheduled_at, finished_at FROM runs {successes} AND scheduled_at <= {}
    ORDER BY scheduled_at DESC LIMIT {limit}
) r GROUP BY target) s",
        latest_time(dialect)
    )
}

const LAST_SUCCESS: Sql = Sql::Composed(|dialect| {
    format!("SELECT s.at FROM {} WHERE s.target = $2", last_successes(dialect, &MAX_SUCCESSES.to_string()))
});

/// A single target needs no order.
const TARGETS: Sql = Sql::Composed(|dialect| {
    let limit =
        format!("(SELECT CASE WHEN count(*) > 1 THEN {MAX_SUCCESSES} ELSE 0 END FROM job_progress WHERE job = $1)");
    format!(
        "SELECT p.target FROM job_progress p LEFT JOIN {} ON s.target = p.target
WHERE p.job = $1 AND {IS_COVERED} ORDER BY s.at NULLS FIRST, p.target LIMIT $2",
        last_successes(dialect, &limit)
    )
});

const RANGE_START: Sql = Sql::Same(
    "SELECT range_from AS at FROM trigger_ranges WHERE job = $1 AND target = $2 AND range_to = $3 AND kind = 'missed'",
);
