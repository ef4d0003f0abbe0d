//! The records from which the health of jobs and hosts is judged.

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::backend::{Backend, Dialect, Sql};
use super::rows::{self, ATTEMPT_COLUMNS, RUN_COLUMNS};
use super::{Attempt, MissedRow, StoreError};
use crate::fleet::HostName;
use crate::job::outline::{HostJobs, JobOutlines};

/// The records from which health is judged. The queries about runs and ranges cover each job and target that has a
/// watermark, except targets whose host has no daemon, live or dead.
#[async_trait]
pub trait HealthRecords: Send + Sync {
    /// Replaces the jobs that are recorded for a host. Idempotent.
    async fn set_host_jobs(&self, host: &HostName, digest: &str, jobs: &JobOutlines) -> Result<(), StoreError>;

    /// Returns the recorded jobs of each host, and the database's time. A host without a daemon is kept for a week.
    async fn host_jobs(&self) -> Result<(Vec<HostJobs>, DateTime<Utc>), StoreError>;

    /// Returns the latest outcome and, of the runs scheduled since, the newest `streak` that were skipped or replaced,
    /// in no particular order and without output.
    ///
    /// An outcome is a run that succeeded, failed, was lost, was stopped by a shutdown or was missed outside a pause or
    /// blackout, unless another attempt at its trigger is pending. Runs scheduled in the future are ignored.
    async fn latest_runs(&self, streak: u32) -> Result<Vec<Attempt>, StoreError>;

    /// Returns the latest range of triggers that were missed outside a pause or blackout.
    async fn latest_missed_ranges(&self) -> Result<Vec<MissedRow>, StoreError>;

    /// Deletes a host's dead daemons, ends its drain and marks its jobs as forgotten. Its runs and watermarks stay, so
    /// it catches up if it returns. Returns `false` and changes nothing if the host has a live daemon. Idempotent.
    async fn forget_host(&self, host: &HostName) -> Result<bool, StoreError>;
}

#[async_trait]
impl<B: Backend> HealthRecords for B {
    async fn set_host_jobs(&self, host: &HostName, digest: &str, jobs: &JobOutlines) -> Result<(), StoreError> {
        let jobs = serde_json::to_string(jobs).expect("outlines serialize to JSON");
        self.write("record this host's jobs", SET_HOST_JOBS).bind(host).bind(digest).bind(jobs).execute().await
    }

    async fn host_jobs(&self) -> Result<(Vec<HostJobs>, DateTime<Utc>), StoreError> {
        rows::host_jobs(&self.read("read the hosts' jobs", HOST_JOBS).rows().await?)
    }

    async fn latest_runs(&self, streak: u32) -> Result<Vec<Attempt>, StoreError> {
        self.read("read the latest job results", LATEST_RUNS).unprepared().bind(streak).stream(rows::attempt).await
    }

    async fn latest_missed_ranges(&self) -> Result<Vec<MissedRow>, StoreError> {
        self.read("read the latest missed triggers", LATEST_MISSED_RANGES).unprepared().map(rows::missed_row).await
    }

    async fn forget_host(&self, host: &HostName) -> Result<bool, StoreError> {
        self.write("forget a host", FORGET_HOST).bind(host).has_row().await
    }
}

const SET_HOST_JOBS: Sql = Sql::Same(
    "INSERT INTO host_jobs (host, schedule_digest, jobs, seen_at) VALUES ($1, $2, $3, cronlatch_now_v1())
ON CONFLICT (host) DO UPDATE
SET schedule_digest = excluded.schedule_digest, jobs = excluded.jobs, seen_at = excluded.seen_at, forgotten = false",
);

/// Returns the jobs once for each digest, because most hosts have the same. There is always a row with the time.
const HOST_JOBS: Sql = Sql::Composed(|dialect| {
    let clock = dialect.clock();
    format!(
        "SELECT c.now, j.host, j.schedule_digest, j.seen_at, j.forgotten,
       CASE WHEN j.host IN (SELECT min(host) FROM host_jobs GROUP BY schedule_digest) THEN j.jobs END AS jobs
FROM {clock} LEFT JOIN host_jobs j ON true"
    )
});

/// Selects the jobs and targets `p` that health covers.
const IS_COVERED: &str = "p.digest <> '' AND (p.target = '' OR p.target IN (SELECT name FROM hosts))";

/// Each job's latest outcome, and up to `$1` skipped or replaced runs since then. `CASE` keeps the planner on the trigger
/// index, which it reads from the newest run to the outcome. A run can be recorded just before its scheduled time.
/// A rerun has the time of its request, so it is left out if it would hide the failure of a later trigger.
const LATEST_RUNS: Sql = Sql::Composed(|dialect| {
    let until = dialect.plus("cronlatch_now_v1()", "1 minute");
    let request = dialect.pick("cronlatch_request_of_v1(q.origin)", "q.origin");
    let latest_outcome = format!(
        "FROM runs q
        WHERE q.job = p.job AND q.target = p.target AND q.scheduled_at <= (SELECT until FROM clock)
          AND CASE q.state WHEN 'missed' THEN coalesce(q.reason, '') NOT IN ('paused', 'blackout')
                           WHEN 'cancelled' THEN q.reason LIKE 'drained%'
                           ELSE q.state IN ('succeeded', 'failed', 'lost') END
          AND NOT EXISTS (
              SELECT 1 FROM runs o
              WHERE o.job = q.job AND o.scheduled_at = q.scheduled_at AND o.target = q.target AND o.origin = q.origin
                AND o.attempt > q.attempt AND o.state IN ('waiting', 'claimed', 'running'))
          AND NOT coalesce((
              SELECT EXISTS (
                  SELECT 1 FROM runs o
                  WHERE o.job = q.job AND o.target = q.target AND o.scheduled_at > e.rerun_at
                    AND CASE WHEN o.trigger NOT IN ('schedule', 'catch_up', 'after') THEN false
                             WHEN o.state = 'missed' THEN coalesce(o.reason, '') NOT IN ('paused', 'blackout')
                             WHEN o.state = 'cancelled' THEN o.reason LIKE 'drained%'
                             ELSE o.state IN ('failed', 'lost') END
              ) OR EXISTS (
                  SELECT 1 FROM trigger_ranges t
                  WHERE t.job = q.job AND t.target = q.target AND t.range_to > e.rerun_at AND t.kind = 'missed'
                    AND t.reason NOT IN ('paused', 'blackout'))
              FROM requests e WHERE e.id = {request} AND e.rerun_at IS NOT NULL), false)
        ORDER BY q.scheduled_at DESC, q.created_at DESC, q.attempt DESC LIMIT 1"
    );
    let since = dialect.pick("l.since", "coalesce((SELECT scheduled_at FROM runs WHERE id = l.id), '')");
    let displaced = format!(
        "FROM runs q
        WHERE q.job = l.job AND q.target = l.target AND q.scheduled_at >= {since}
          AND q.scheduled_at <= (SELECT until FROM clock)
          AND CASE q.state WHEN 'skipped' THEN true WHEN 'cancelled' THEN q.reason LIKE 'replaced%' END
        ORDER BY q.scheduled_at DESC LIMIT $1"
    );
    match dialect {
        Dialect::Postgres => format!(
            "WITH clock AS MATERIALIZED (SELECT {until} AS until), latest AS MATERIALIZED (
    SELECT p.job, p.target, l.id, coalesce(l.scheduled_at, '-infinity') AS since
    FROM job_progress p LEFT JOIN LATERAL (SELECT q.id, q.scheduled_at {latest_outcome}) l ON true WHERE {IS_COVERED}
), wanted AS (
    SELECT id FROM latest WHERE id IS NOT NULL
    UNION ALL SELECT s.id FROM latest l CROSS JOIN LATERAL (SELECT q.id {displaced}) s
)
SELECT {RUN_COLUMNS}, {ATTEMPT_COLUMNS}
FROM wanted w CROSS JOIN LATERAL (SELECT * FROM runs WHERE id = w.id OFFSET 0) r
LEFT JOIN LATERAL (SELECT * FROM runs WHERE id = r.blocked_by OFFSET 0) b ON true
LEFT JOIN LATERAL (
    SELECT * FROM holds WHERE r.blocked_by IS NULL AND resource = r.held_lock AND acquired_at = r.held_since LIMIT 1
) h ON true"
        ),
        Dialect::Sqlite => format!(
            "WITH clock AS MATERIALIZED (SELECT {until} AS until), latest AS MATERIALIZED (
    SELECT p.job, p.target, (SELECT q.id {latest_outcome}) AS id FROM job_progress p WHERE {IS_COVERED}
), wanted AS MATERIALIZED (
    SELECT id FROM latest WHERE id IS NOT NULL
    UNION ALL SELECT s.id FROM latest l CROSS JOIN runs s WHERE s.rowid IN (SELECT q.rowid {displaced})
)
SELECT {RUN_COLUMNS}, {ATTEMPT_COLUMNS}
FROM wanted w CROSS JOIN runs r ON r.id = w.id LEFT JOIN runs b ON b.id = r.blocked_by
LEFT JOIN holds h ON h.id = (
    SELECT id FROM holds WHERE r.blocked_by IS NULL AND resource = r.held_lock AND acquired_at = r.held_since)"
        ),
    }
});

const LATEST_MISSED_RANGES: Sql = Sql::Composed(|dialect| {
    let now = dialect.pick("(SELECT cronlatch_now_v1())", "cronlatch_now_v1()");
    let latest = format!(
        "FROM trigger_ranges
    WHERE job = p.job AND target = p.target AND kind = 'missed' AND reason NOT IN ('paused', 'blackout')
      AND range_to <= {now}
    ORDER BY range_to DESC LIMIT 1"
    );
    let range = match dialect {
        Dialect::Postgres => format!("LATERAL (SELECT * {latest}) t"),
        Dialect::Sqlite => format!("trigger_ranges t ON t.id = (SELECT id {latest})"),
    };
    format!(
        "SELECT t.job, t.target, t.kind, t.range_from, t.range_to, t.count, t.reason, t.recorded_at
FROM job_progress p CROSS JOIN {range} WHERE {IS_COVERED}"
    )
});

/// Returns a row unless the host is alive. PostgreSQL's deletion checks the heartbeat again, in case one arrives
/// meanwhile. On SQLite only the first statement reads the clock, so that the others cannot decide differently.
const FORGET_HOST: Sql = Sql::Separate {
    postgres: "
WITH host AS MATERIALIZED (
    SELECT $1::text AS name WHERE NOT EXISTS (
        SELECT FROM hosts WHERE name = $1 AND seen_at > cronlatch_now_v1() - stale_after_ms * interval '1 millisecond')
), daemons AS (
    DELETE FROM hosts
    WHERE name = (SELECT name FROM host) AND seen_at <= cronlatch_now_v1() - stale_after_ms * interval '1 millisecond'
), jobs AS (
    UPDATE host_jobs SET forgotten = true WHERE host = (SELECT name FROM host)
), drain AS (
    UPDATE host_drains SET drained_to = greatest(drained_from, cronlatch_now_v1())
    WHERE host = (SELECT name FROM host) AND drained_to IS NULL
)
SELECT name FROM host",
    sqlite: "
DELETE FROM hosts WHERE name = $1 AND NOT EXISTS (
    SELECT 1 FROM hosts h WHERE h.name = $1
    AND h.seen_at > strftime('%Y-%m-%dT%H:%M:%fZ', cronlatch_now_v1(), (-h.stale_after_ms / 1000.0) || ' seconds'));
UPDATE host_jobs SET forgotten = true WHERE host = $1 AND $1 NOT IN (SELECT name FROM hosts);
UPDATE host_drains SET drained_to = max(drained_from, cronlatch_now_v1())
WHERE host = $1 AND drained_to IS NULL AND $1 NOT IN (SELECT name FROM hosts);
SELECT $1 AS name WHERE $1 NOT IN (SELECT name FROM hosts)",
};
