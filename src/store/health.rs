//! The records from which the health of jobs and hosts is judged.

use chrono::{DateTime, Utc};

use super::backend::{Backend, Dialect, Sql};
use super::outcomes::{is_continued, is_decisive, is_original, is_unexcused, latest_time};
use super::rows::{self, ATTEMPT_COLUMNS, RUN_COLUMNS};
use super::{Attempt, Database, MissedRow, Store, StoreError};
use crate::fleet::HostName;
use crate::job::outline::{HostJobs, JobOutlines};
use crate::store::activity::{Action, Attribution, NewEntry, Object};

/// The records from which health is judged. The queries about runs and ranges cover each job and target that has a
/// watermark, except targets whose host has no daemon, live or dead.
impl Store {
    /// Replaces the jobs that are recorded for a host. Idempotent.
    pub async fn set_host_jobs(&self, host: &HostName, digest: &str, jobs: &JobOutlines) -> Result<(), StoreError> {
        let jobs = serde_json::to_string(jobs).expect("outlines serialize to JSON");
        self.write("record this host's jobs", SET_HOST_JOBS).bind(host).bind(digest).bind(jobs).execute().await
    }

    /// Returns the recorded jobs of each host, and the database's time. A forgotten host is kept for a week.
    pub async fn host_jobs(&self) -> Result<(Vec<HostJobs>, DateTime<Utc>), StoreError> {
        rows::host_jobs(&self.read("read the hosts' jobs", HOST_JOBS).rows().await?)
    }

    /// Returns the runs from which the latest outcome is chosen, the misses of earlier times that were recorded after it,
    /// and, of the runs scheduled since, the newest `streak` that were skipped or replaced. They are in no particular
    /// order and have no output. Attempts that are being retried and runs scheduled in the future are left out.
    pub async fn latest_runs(&self, streak: u32) -> Result<Vec<Attempt>, StoreError> {
        self.read("read the latest job results", LATEST_RUNS).unprepared().bind(streak).stream(rows::attempt).await
    }

    /// Returns the latest range of triggers whose miss is a problem.
    pub async fn latest_missed_ranges(&self) -> Result<Vec<MissedRow>, StoreError> {
        self.read("read the latest missed triggers", LATEST_MISSED_RANGES).unprepared().map(rows::missed_row).await
    }

    /// Returns the jobs that have lost a run in the last day, each with the time of its latest loss.
    pub async fn latest_losses(&self) -> Result<Vec<(String, DateTime<Utc>)>, StoreError> {
        self.read("read the latest lost runs", LATEST_LOSSES).map(rows::latest_loss).await
    }

    /// Deletes a host's dead daemons, ends its drain and marks its jobs as forgotten. Its runs and watermarks stay, so
    /// it catches up if it returns. Returns `false` and changes nothing if the host has a live daemon. Idempotent.
    ///
    /// `by` is the operator, and is `None` if the host leaves by itself.
    pub async fn forget_host(&self, host: &HostName, by: Option<&Attribution>) -> Result<bool, StoreError> {
        let entry = by.map(|by| NewEntry::new(Action::Forget, Object::Host(host), by.clone()));
        self.write("forget a host", FORGET_HOST).bind(host).recorded_as(entry).has_row().await
    }

    /// Returns a phrase that names the database's disk, if this host can see that it is full.
    pub(crate) fn full_disk(&self) -> Option<String> {
        match &self.0 {
            Database::Postgres(_) => None,
            Database::Sqlite(db) => db.describe_full_disk(),
        }
    }
}

const SET_HOST_JOBS: Sql = Sql::Same(
    "INSERT INTO host_jobs (host, schedule_digest, jobs, seen_at) VALUES ($1, $2, $3, cronlatch_now())
ON CONFLICT (host) DO UPDATE
SET schedule_digest = excluded.schedule_digest, jobs = excluded.jobs, seen_at = excluded.seen_at, forgotten = false",
);

/// Returns the jobs once for each digest, because most hosts have the same. There is always a row with the time.
/// A later release records more about the same jobs, so the longest text is chosen.
const HOST_JOBS: Sql = Sql::Composed(|dialect| {
    let clock = dialect.clock();
    format!(
        "WITH ranked AS (
    SELECT host, row_number() OVER (PARTITION BY schedule_digest ORDER BY octet_length(jobs) DESC) AS place FROM host_jobs
)
SELECT c.now, j.host, j.schedule_digest, coalesce(j.stopped_at, j.seen_at) AS seen_at, j.forgotten,
       CASE WHEN j.host IN (SELECT host FROM ranked WHERE place = 1) THEN j.jobs END AS jobs
FROM {clock} LEFT JOIN host_jobs j ON true"
    )
});

/// Selects the jobs and targets `p` that health covers.
pub(super) const IS_COVERED: &str =
    concat!(watermark_is_active!("p"), " AND (p.target = '' OR p.target IN (SELECT name FROM hosts))");

/// How many of the cluster's newest misses are searched for those that were recorded late.
const RECENT_MISSES: u32 = 2_000;

/// Selects [`Store::latest_runs`] for the jobs and targets `p` that meet `is_covered`, with a streak of `$1`.
///
/// It reads the trigger index from the newest run back to the first decisive one that is not a manual rerun. Every rerun
/// of that time or a later one was requested since.
pub(super) fn latest_runs(dialect: Dialect, is_covered: &str) -> String {
    let until = latest_time(dialect);
    let of = |job: &str| {
        format!(
            "FROM runs q WHERE q.job = {job}.job AND q.target = {job}.target AND q.scheduled_at <= (SELECT until FROM clock)"
        )
    };
    let (of_progress, of_latest) = (of("p"), of("l"));
    let is_outcome = format!("{} AND NOT {}", is_decisive("q"), is_continued("q"));
    // This is the index's own order. For any other, PostgreSQL without statistics sorts all runs of the job.
    let newest = format!(
        "{of_progress} AND CASE WHEN {} THEN {is_outcome} END
    ORDER BY q.scheduled_at DESC, q.target DESC, q.origin DESC, q.attempt DESC LIMIT 1",
        is_original(dialect, "q")
    );
    let is_displaced = "CASE q.state WHEN 'skipped' THEN coalesce(q.reason, '') NOT IN ('declined', 'all_declined')
    WHEN 'cancelled' THEN q.reason LIKE 'replaced%' END";
    let since = format!("{of_latest} AND q.scheduled_at >= l.since");
    let displaced = format!("{since} AND {is_displaced} ORDER BY q.scheduled_at DESC LIMIT $1");
    // Few jobs have displaced runs, and the search for the outcomes shows which.
    let with_displaced = "(SELECT DISTINCT job, target, since FROM recent WHERE is_displaced) l";
    let late_misses = format!(
        "SELECT m.address FROM (
        SELECT {} AS address, job, target, scheduled_at, finished_at, reason FROM runs
        WHERE state IN ('failed', 'cancelled', 'lost', 'skipped', 'missed') AND state = 'missed'
        ORDER BY created_at DESC LIMIT {RECENT_MISSES}
    ) m JOIN latest l ON l.job = m.job AND l.target = m.target
    WHERE m.scheduled_at < l.since AND m.finished_at > l.finished_at AND {}",
        dialect.pick("ctid", "rowid"),
        is_unexcused("m")
    );
    match dialect {
        Dialect::Postgres => format!(
            "WITH clock AS MATERIALIZED (SELECT {until} AS until), latest AS MATERIALIZED (
    SELECT p.job, p.target, coalesce(l.scheduled_at, '-infinity') AS since, l.finished_at
    FROM job_progress p LEFT JOIN LATERAL (SELECT q.scheduled_at, q.finished_at {newest}) l ON true WHERE {is_covered}
), recent AS MATERIALIZED (
    SELECT l.job, l.target, l.since, s.* FROM latest l CROSS JOIN LATERAL (
        SELECT q.ctid AS address, {is_outcome} AS is_outcome, {is_displaced} AS is_displaced {since} OFFSET 0) s
), wanted AS (
    SELECT address FROM recent WHERE is_outcome
    UNION ALL SELECT s.address FROM {with_displaced} CROSS JOIN LATERAL (SELECT q.ctid AS address {displaced}) s
    UNION ALL {late_misses}
)
SELECT {RUN_COLUMNS}, {ATTEMPT_COLUMNS}
FROM wanted w CROSS JOIN LATERAL (SELECT * FROM runs WHERE ctid = w.address OFFSET 0) r
LEFT JOIN LATERAL (SELECT * FROM runs WHERE r.blocked_by IS NOT NULL AND id = r.blocked_by OFFSET 0) b ON true
LEFT JOIN LATERAL (
    SELECT * FROM holds
    WHERE r.blocked_by IS NULL AND r.held_lock IS NOT NULL AND resource = r.held_lock AND acquired_at = r.held_since LIMIT 1
) h ON true"
        ),
        Dialect::Sqlite => format!(
            "WITH clock AS MATERIALIZED (SELECT {until} AS until), latest AS MATERIALIZED (
    SELECT p.job, p.target, coalesce(l.scheduled_at, '') AS since, l.finished_at
    FROM job_progress p LEFT JOIN runs l ON l.rowid = (SELECT q.rowid {newest}) WHERE {is_covered}
), recent AS MATERIALIZED (
    SELECT l.job, l.target, l.since, q.rowid AS address, {is_outcome} AS is_outcome, {is_displaced} AS is_displaced
    FROM latest l CROSS JOIN runs q
    WHERE q.job = l.job AND q.target = l.target AND q.scheduled_at BETWEEN l.since AND (SELECT until FROM clock)
), wanted AS MATERIALIZED (
    SELECT address FROM recent WHERE is_outcome
    UNION ALL SELECT s.rowid FROM {with_displaced} CROSS JOIN runs s WHERE s.rowid IN (SELECT q.rowid {displaced})
    UNION ALL {late_misses}
)
SELECT {RUN_COLUMNS}, {ATTEMPT_COLUMNS}
FROM wanted w CROSS JOIN runs r ON r.rowid = w.address LEFT JOIN runs b ON b.id = r.blocked_by
LEFT JOIN holds h ON h.id = (
    SELECT id FROM holds WHERE r.blocked_by IS NULL AND resource = r.held_lock AND acquired_at = r.held_since)"
        ),
    }
}

const LATEST_RUNS: Sql = Sql::Composed(|dialect| latest_runs(dialect, IS_COVERED));

const LATEST_MISSED_RANGES: Sql = Sql::Composed(|dialect| {
    let now = dialect.pick("(SELECT cronlatch_now())", "cronlatch_now()");
    let latest = format!(
        "FROM trigger_ranges g WHERE job = p.job AND target = p.target AND kind = 'missed' AND {} AND range_to <= {now}
    ORDER BY range_to DESC LIMIT 1",
        is_unexcused("g")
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

/// The first condition selects the index of unsuccessful runs, and the limit bounds the cost of a long history.
const LATEST_LOSSES: Sql = Sql::Composed(|dialect| {
    let since = dialect.plus("cronlatch_now()", "-1 day");
    format!(
        "SELECT job, max(finished_at) AS lost_at FROM (
    SELECT job, finished_at FROM runs
    WHERE state IN ('failed', 'cancelled', 'lost', 'skipped', 'missed') AND state = 'lost'
    ORDER BY created_at DESC LIMIT 2000
) l WHERE finished_at > (SELECT {since}) GROUP BY job ORDER BY job"
    )
});

/// Returns a row unless the host is alive. PostgreSQL's deletion checks the heartbeat again, in case one arrives
/// meanwhile. On SQLite only the first statement reads the clock, so that the others cannot decide differently.
#[rustfmt::skip]
const FORGET_HOST: Sql = Sql::Separate {
    postgres: concat!("
WITH host AS MATERIALIZED (
    SELECT $1::text AS name WHERE NOT EXISTS (
        SELECT FROM hosts WHERE name = $1 AND ", host_is_live!(postgres, "hosts"), ")
), daemons AS (
    DELETE FROM hosts
    WHERE name = (SELECT name FROM host) AND NOT ", host_is_live!(postgres, "hosts"), "
), jobs AS (
    UPDATE host_jobs SET forgotten = true, stopped_at = NULL WHERE host = (SELECT name FROM host)
), dismissed AS (
    UPDATE incidents SET is_dismissed = true WHERE name IN ('host/' || $1, 'config/' || $1) AND EXISTS (SELECT FROM host)
), cleanups AS (
    DELETE FROM cleanups WHERE host = (SELECT name FROM host) AND (is_for_own_host OR target <> '')
), drain AS (
    UPDATE host_drains SET drained_to = greatest(drained_from, cronlatch_now())
    WHERE host = (SELECT name FROM host) AND drained_to IS NULL
)
SELECT name FROM host"),
    sqlite: concat!("
DELETE FROM hosts WHERE name = $1 AND NOT EXISTS (
    SELECT 1 FROM hosts h WHERE h.name = $1
    AND ", host_is_live!(sqlite, "h"), ");
UPDATE host_jobs SET forgotten = true, stopped_at = NULL WHERE host = $1 AND $1 NOT IN (SELECT name FROM hosts);
UPDATE incidents SET is_dismissed = true WHERE name IN ('host/' || $1, 'config/' || $1) AND $1 NOT IN (SELECT name FROM hosts);
DELETE FROM cleanups WHERE host = $1 AND (is_for_own_host OR target <> '') AND $1 NOT IN (SELECT name FROM hosts);
UPDATE host_drains SET drained_to = max(drained_from, cronlatch_now())
WHERE host = $1 AND drained_to IS NULL AND $1 NOT IN (SELECT name FROM hosts);
SELECT $1 AS name WHERE $1 NOT IN (SELECT name FROM hosts)"),
};
