//! The `after` dependencies between jobs, and the queries that show where a chain of jobs has stopped.
//!
//! A trigger that an upstream failure blocks has no row. Readers derive it from the upstream runs, so it disappears as
//! soon as a retry or rerun is pending.

use std::collections::HashMap;
use std::ops::Range;

use chrono::{DateTime, Utc};

use super::returned;
use crate::job::JobName;
use crate::job::schedule::Schedule;
use crate::store::backend::{Backend, Dialect, List, Sql};
use crate::store::health::IS_COVERED;
use crate::store::outcomes::{ended_as, is_original, latest_time, repeats};
use crate::store::rows::{self, RUN_COLUMNS, Row, column};
use crate::store::watches::Subject;
use crate::store::{MissedRow, RunRow, Store, StoreError, schedules};
use crate::trigger::{Origin, Target};

/// One entry in the `after` setting of a job.
#[derive(Clone, Debug)]
pub struct Dependency {
    pub job: String,
    pub upstream: String,
    /// When a daemon first registered the entry.
    pub since: DateTime<Utc>,
    /// The time up to which the history of `job` has been pruned.
    pub pruned_through: Option<DateTime<Utc>>,
}

/// Operations on chains of jobs.
impl Store {
    /// Replaces the upstream jobs of each given job, which must be registered. Idempotent.
    pub async fn register_upstreams(&self, jobs: &[(&JobName, &[JobName])]) -> Result<(), StoreError> {
        let names: Vec<_> = jobs.iter().map(|(job, _)| job.as_str()).collect();
        let pairs = jobs.iter().flat_map(|(job, after)| after.iter().map(|upstream| (job.as_str(), upstream.as_str())));
        let (downstream, upstream) = pairs.unzip();
        let query = self.write("register job dependencies", REGISTER_UPSTREAMS).unprepared();
        query.bind(names).bind([("job", List::Texts(downstream)), ("upstream", List::Texts(upstream))]).execute().await
    }

    /// Returns since when each of these downstream jobs may have been missing, if it was enabled until then. That is at
    /// most a week ago.
    pub(crate) async fn recent_removals(&self, jobs: &[&str]) -> Result<Vec<(Subject, DateTime<Utc>)>, StoreError> {
        returned::removals(self, jobs).await
    }

    /// Records the run that this upstream success would have queued as missed. Returns whether this call did, and no pause
    /// excuses it.
    pub(crate) async fn record_unqueued(
        &self,
        job: &str,
        at: DateTime<Utc>,
        upstream: &RunRow,
    ) -> Result<bool, StoreError> {
        returned::record(self, job, at, upstream).await
    }

    /// Returns the dependencies of all registered jobs.
    pub(crate) async fn dependencies(&self) -> Result<Vec<Dependency>, StoreError> {
        self.read("list job dependencies", DEPENDENCIES).unprepared().map(dependency).await
    }

    /// Returns the job and scheduled time of the latest `limit` triggers of `jobs` that have an attempt that ended
    /// without success, and none that succeeded. Each job comes with the earliest time to search. A trigger is included
    /// even if a rerun has repaired it.
    pub(crate) async fn failed_triggers(
        &self,
        jobs: &[(&str, DateTime<Utc>)],
        before: DateTime<Utc>,
        limit: u32,
    ) -> Result<Vec<(String, DateTime<Utc>)>, StoreError> {
        let (jobs, since) = jobs.iter().copied().unzip();
        let query = self.read("list failed triggers", FAILED_TRIGGERS).unprepared();
        let query = query.bind(before).bind(limit).bind([("job", List::Texts(jobs)), ("since", List::Times(since))]);
        query.map(|row| Ok((column(row, "job")?, column(row, "scheduled_at")?))).await
    }

    /// Returns the latest 1,000 missed or paused ranges of `jobs` that overlap `within`, newest first, each with its
    /// schedule if that is known.
    pub(crate) async fn unrun_ranges(
        &self,
        jobs: &[&str],
        within: &Range<DateTime<Utc>>,
    ) -> Result<Vec<(MissedRow, Option<Schedule>)>, StoreError> {
        let query = self.read("list missed triggers", UNRUN_RANGES).unprepared();
        let ranges = query.bind(jobs).bind(within.start).bind(within.end).map(rows::missed_row).await?;
        let registered = if ranges.is_empty() { Vec::new() } else { schedules::read(self, jobs, false).await? };
        let schedule_of = |range: &MissedRow| {
            let row = registered.iter().find(|row| row.job.as_str() == range.job && row.target == range.target)?;
            row.history.of_range(range.from, range.to, range.count).cloned()
        };
        let with_schedule = |range| {
            let schedule = schedule_of(&range);
            (range, schedule)
        };
        Ok(ranges.into_iter().map(with_schedule).collect())
    }

    /// Returns the runs for each job and scheduled time, with that time and without output. A manual rerun counts for
    /// the time that it repeats, not for the time in its own row.
    pub(crate) async fn runs_for(
        &self,
        triggers: &[(&str, DateTime<Utc>)],
    ) -> Result<Vec<(DateTime<Utc>, RunRow)>, StoreError> {
        let (jobs, times) = triggers.iter().copied().unzip();
        let query = self.read("read runs", RUNS_FOR).bind([("job", List::Texts(jobs)), ("at", List::Times(times))]);
        query.map(|row| Ok((column(row, "counts_for")?, rows::run_row(row)?))).await
    }

    /// Returns, by origin, the scheduled time that each manual rerun among `runs` repeats.
    pub(crate) async fn repeated_times(&self, runs: &[&RunRow]) -> Result<HashMap<String, DateTime<Utc>>, StoreError> {
        let schedule = Origin::schedule();
        let origins = Vec::from_iter(runs.iter().filter(|run| run.origin != schedule).map(|run| run.origin.as_str()));
        if origins.is_empty() {
            return Ok(HashMap::new());
        }
        let query = self.read("read which times were rerun", REPEATED_TIMES).bind(origins);
        Ok(query.map(|row| Ok((column(row, "origin")?, column(row, "rerun_at")?))).await?.into_iter().collect())
    }

    /// Returns each job, target and scheduled time within `ranges` that had no run and for which a rerun succeeded.
    pub(crate) async fn made_up_times(
        &self,
        ranges: &[&MissedRow],
    ) -> Result<Vec<(String, Target, DateTime<Utc>)>, StoreError> {
        let Some(from) = ranges.iter().map(|range| range.from).min() else { return Ok(Vec::new()) };
        let query = self.read("read which times were rerun", MADE_UP_TIMES).unprepared();
        let query = query.bind(Vec::from_iter(ranges.iter().map(|range| range.job.as_str()))).bind(from);
        let query = query.bind(ranges.iter().map(|range| range.to).max());
        query.map(|row| Ok((column(row, "job")?, column(row, "target")?, column(row, "rerun_at")?))).await
    }

    /// Returns each job and target that is part of a chain, with the latest scheduled time for which it succeeded.
    pub(crate) async fn latest_successes(&self) -> Result<Vec<(String, String, Option<DateTime<Utc>>)>, StoreError> {
        let query = self.read("read the latest successes", LATEST_SUCCESSES).unprepared();
        query.map(|row| Ok((column(row, "job")?, column(row, "target")?, column(row, "counts_for")?))).await
    }
}

fn dependency(row: &impl Row) -> Result<Dependency, StoreError> {
    Ok(Dependency {
        job: column(row, "job")?,
        upstream: column(row, "upstream")?,
        since: column(row, "since")?,
        pruned_through: column(row, "pruned_through")?,
    })
}

/// Also removes the dependencies of jobs that no host has any more. The advisory lock keeps hosts that disagree about
/// the dependencies from deadlocking. A cluster without dependencies does not wait for it.
#[rustfmt::skip]
const REGISTER_UPSTREAMS: Sql = Sql::Separate {
    postgres: concat!("
WITH turn AS MATERIALIZED (
    SELECT pg_advisory_xact_lock(1668246384, 1) WHERE cardinality($2::text[]) > 0 OR EXISTS (SELECT FROM job_upstreams)
), wanted AS MATERIALIZED (
    SELECT w.* FROM turn CROSS JOIN unnest($2::text[], $3::text[]) AS w (job, upstream)
), gone AS (
    DELETE FROM job_upstreams u USING turn
    WHERE (u.job IN (SELECT unnest($1::text[]))
           OR NOT ", job_is_active!("u.job"), ")
      AND (u.job, u.upstream) NOT IN (SELECT job, upstream FROM wanted)
)
INSERT INTO job_upstreams (job, upstream, since) SELECT job, upstream, cronlatch_now() FROM wanted
ON CONFLICT DO NOTHING"),
    sqlite: concat!("
DELETE FROM job_upstreams AS u
WHERE (u.job IN (SELECT value FROM json_each($1))
       OR NOT ", job_is_active!("u.job"), ")
  AND (u.job, u.upstream) NOT IN (SELECT i.job, i.upstream FROM ", json_table!("$2", [job, upstream]), ");
INSERT INTO job_upstreams (job, upstream, since)
SELECT i.job, i.upstream, c.now FROM cronlatch_now c CROSS JOIN ", json_table!("$2", [job, upstream]), " WHERE true
ON CONFLICT DO NOTHING"),
};

#[rustfmt::skip]
const DEPENDENCIES: Sql = Sql::Same(concat!("
SELECT u.job, u.upstream, u.since, j.pruned_through FROM job_upstreams u JOIN jobs j ON j.name = u.job
WHERE ", job_is_active!("u.job")));

/// Merges the latest triggers of each job and state. `OFFSET 0` makes PostgreSQL probe the trigger index for each
/// failure, instead of joining all successes.
const FAILED_TRIGGERS: Sql = Sql::Composed(|dialect| {
    const STATES: &str = "'failed', 'cancelled', 'lost', 'skipped', 'missed'";
    let (ended, fence) = (ended_as(dialect, "r", "wanted.value", "i.job"), dialect.pick("OFFSET 0", ""));
    let latest = format!(
        "FROM runs r {ended} AND r.scheduled_at >= i.since AND r.scheduled_at < $1 AND NOT EXISTS (
        SELECT 1 FROM runs o
        WHERE o.job = r.job AND o.scheduled_at = r.scheduled_at AND o.target = r.target AND o.state = 'succeeded' {fence})
    GROUP BY r.scheduled_at ORDER BY r.scheduled_at DESC LIMIT $2"
    );
    let failures = match dialect {
        Dialect::Postgres => format!(
            "unnest($3::text[], $4::timestamptz[]) AS i (job, since) CROSS JOIN unnest(ARRAY[{STATES}]) AS wanted (value)
CROSS JOIN LATERAL (SELECT r.scheduled_at {latest}) f"
        ),
        Dialect::Sqlite => format!(
            "{} CROSS JOIN json_each(json_array({STATES})) wanted
CROSS JOIN runs f ON f.rowid IN (SELECT r.rowid {latest})",
            json_table!("$3", [job, since])
        ),
    };
    format!("SELECT DISTINCT i.job, f.scheduled_at FROM {failures} ORDER BY f.scheduled_at DESC LIMIT $2")
});

const REPEATED_TIMES: Sql = Sql::Composed(|dialect| {
    let origins = dialect.pick("unnest($1::text[]) AS r (origin)", "(SELECT value AS origin FROM json_each($1)) r");
    format!(
        "SELECT * FROM (SELECT r.origin, {} AS rerun_at FROM {origins}) r WHERE rerun_at IS NOT NULL",
        repeats(dialect, "r")
    )
});

/// A range can span times that have a run of their own.
const MADE_UP_TIMES: Sql = Sql::Composed(|dialect| {
    let in_jobs = dialect.in_list("$1");
    format!(
        "SELECT DISTINCT r.job, r.target, q.rerun_at FROM requests q CROSS JOIN runs r
WHERE q.rerun_at >= $2 AND q.rerun_at <= $3 AND q.job {in_jobs} AND r.job = q.job
  AND r.scheduled_at = coalesce(q.start_at, q.made_at) AND r.origin = CAST(q.id AS text) AND r.state = 'succeeded'
  AND NOT EXISTS (SELECT 1 FROM runs o WHERE o.job = r.job AND o.scheduled_at = q.rerun_at AND o.target = r.target)"
    )
});

/// Only the reruns since the newest other success can count for a later time than it does.
const LATEST_SUCCESSES: Sql = Sql::Composed(|dialect| {
    let (repeats, until) = (repeats(dialect, "r"), latest_time(dialect));
    let is_original = is_original(dialect, "r");
    let of_job = ended_as(dialect, "r", "'succeeded'", "p.job");
    let successes = format!("FROM runs r {of_job} AND r.target = p.target AND r.scheduled_at <= {until}");
    format!(
        "SELECT p.job, p.target, (
    SELECT max(coalesce({repeats}, r.scheduled_at)) {successes} AND r.scheduled_at >= coalesce(
        (SELECT r.scheduled_at {successes} AND {is_original} ORDER BY r.scheduled_at DESC LIMIT 1),
        '1970-01-01T00:00:00.000Z')) AS counts_for
FROM job_progress p
WHERE {IS_COVERED} AND p.job IN (SELECT job FROM job_upstreams UNION SELECT upstream FROM job_upstreams)"
    )
});

const UNRUN_RANGES: Sql = Sql::Composed(|dialect| {
    let (in_jobs, by_job) = (dialect.in_list("$1"), dialect.indexed_by("trigger_ranges_by_job"));
    format!(
        "SELECT g.job, g.target, g.kind, g.range_from, g.range_to, g.count, g.reason, g.recorded_at
FROM trigger_ranges g {by_job}
WHERE g.job {in_jobs} AND g.range_to >= $2 AND g.range_from < $3 AND g.kind IN ('missed', 'paused')
ORDER BY g.range_to DESC LIMIT 1000"
    )
});

/// Selects `$columns` of each run `r` of `$job` that counts for the scheduled time `$at` and meets `$condition`.
/// `$tables` precedes the other tables. It is SQLite's equivalent of `cronlatch_runs_for`.
#[rustfmt::skip]
macro_rules! sqlite_runs_for {
    ($columns:expr, $tables:expr, $job:expr, $at:expr, $condition:expr) => {
        concat!("
SELECT ", $columns, " FROM ", $tables, " runs r
WHERE r.job = ", $job, " AND r.scheduled_at = ", $at, " AND ", $condition, "
  AND NOT EXISTS (SELECT 1 FROM requests q WHERE q.id = r.origin AND q.rerun_at IS NOT NULL)
UNION ALL
SELECT ", $columns, " FROM ", $tables, " requests q CROSS JOIN runs r
WHERE q.rerun_at = ", $at, " AND q.job = ", $job, " AND r.job = q.job
  AND r.scheduled_at = coalesce(q.start_at, q.made_at) AND r.origin = q.id AND ", $condition)
    };
}

const RUNS_FOR: Sql = Sql::Composed(|dialect| match dialect {
    Dialect::Postgres => format!(
        "SELECT i.at AS counts_for, {RUN_COLUMNS}, NULL AS output_tail
FROM unnest($1::text[], $2::timestamptz[]) AS i (job, at) CROSS JOIN LATERAL cronlatch_runs_for(i.job, i.at) AS r"
    ),
    Dialect::Sqlite => format!(
        sqlite_runs_for!(
            "i.at AS counts_for, {0}, NULL AS output_tail",
            concat!(json_table!("$1", [job, at]), " CROSS JOIN"),
            "i.job",
            "i.at",
            "true"
        ),
        RUN_COLUMNS
    ),
});
