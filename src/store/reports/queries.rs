//! The queries on reports, for both databases.

use std::ops::Range;

use chrono::{DateTime, Utc};

use super::{Attempt, HoldRow, LastSuccess, LockUse, Outage, RangeAt, StoredJobState, scan_start};
use crate::fleet::{HostName, HostRow};
use crate::job::JobName;
use crate::lock::Resource;
use crate::store::backend::{Backend, Sql};
use crate::store::outcomes::latest_time;
use crate::store::rows::{self, ATTEMPT_COLUMNS, HOST_COLUMNS, RUN_COLUMNS, column, select_holds, select_lock_uses};
use crate::store::{Store, StoreError};

/// Queries for reports. Only [`note_outage`](Self::note_outage) writes.
impl Store {
    /// Returns the runs that are unfinished or were created, claimed or ended since `since`, in no particular order.
    /// With `resource`, returns only runs that use that lock or were blocked by it.
    pub async fn lock_uses(
        &self,
        since: DateTime<Utc>,
        resource: Option<&Resource>,
    ) -> Result<Vec<LockUse>, StoreError> {
        let query = self.read("read the lock history of runs", LOCK_USES).unprepared();
        query.bind(scan_start(since)).bind(since).bind(resource).stream_lock_uses().await
    }

    /// Like [`Self::lock_uses`], for holders that are not runs.
    pub async fn lock_holds(
        &self,
        since: DateTime<Utc>,
        resource: Option<&Resource>,
    ) -> Result<Vec<HoldRow>, StoreError> {
        let query = self.read("read the lock history of commands and API clients", LOCK_HOLDS);
        query.bind(scan_start(since)).bind(since).bind(resource).stream(rows::hold).await
    }

    /// Returns `wanted` if that lock has a row, and up to 1,000 other lock names from which to suggest corrections.
    pub async fn lock_names(&self, wanted: &Resource) -> Result<Vec<String>, StoreError> {
        self.read("list lock names", LOCK_NAMES).bind(wanted).map(|row| column(row, "resource")).await
    }

    /// Returns up to 1,000 runs of a job scheduled in `within`, in order, for all targets and origins.
    pub async fn attempts(&self, job: &JobName, within: &Range<DateTime<Utc>>) -> Result<Vec<Attempt>, StoreError> {
        let query = self.read("read a trigger's attempts", ATTEMPTS);
        query.bind(job).bind(within.start).bind(within.end).map(rows::attempt).await
    }

    /// Returns the job's recorded ranges that contain `at`.
    pub async fn ranges_at(&self, job: &JobName, at: DateTime<Utc>) -> Result<Vec<RangeAt>, StoreError> {
        self.read("read why a trigger has no run", RANGES_AT).bind(job).bind(at).map(rows::range_at).await
    }

    /// Returns a job's stored state, or `None` if no host has ever registered it.
    pub async fn job_standing(&self, job: &JobName) -> Result<Option<StoredJobState>, StoreError> {
        rows::job_status(&self.read("read a job's status", JOB_STATUS).bind(job).rows().await?)
    }

    /// Returns the last success of each registered job that has one, ordered by name. For a job with `run_on =
    /// "every"`, only runs on `host` count.
    pub async fn last_successes(&self, host: &HostName) -> Result<Vec<LastSuccess>, StoreError> {
        self.read("read the last successful run times", LAST_SUCCESSES).bind(host).map(rows::last_success).await
    }

    /// Returns all known daemons, including dead ones, which are kept for at least a day.
    pub async fn known_hosts(&self) -> Result<Vec<HostRow>, StoreError> {
        self.read("list all hosts", KNOWN_HOSTS).map(rows::host).await
    }

    /// Returns the outages that contain `at`.
    pub async fn outages_at(&self, at: DateTime<Utc>) -> Result<Vec<Outage>, StoreError> {
        self.read("read outages", OUTAGES_AT).bind(at).map(rows::outage).await
    }

    /// Records an outage and deletes those that ended over 90 days ago. Runs that wait for a host, rather than for a
    /// lock, have their start deadline extended by the time lost to the outage. Idempotent.
    pub async fn note_outage(&self, outage: &Outage) -> Result<(), StoreError> {
        let query = self.write("record an outage", RECORD_OUTAGE);
        query.bind(&outage.host).bind(outage.instance).bind(outage.from).bind(outage.to).execute().await
    }
}

/// Runs created or finished since `$2`, and older ones that are still open. `$1` bounds the creation time of long runs.
pub const LOCK_USES: Sql = Sql::Composed(|dialect| {
    let (select, created_at) = (select_lock_uses(dialect), dialect.unindexed("r.created_at"));
    format!(
        "{select}
WHERE r.created_at >= $1 AND (r.created_at >= $2 OR r.finished_at >= $2)
  AND ($3 IS NULL OR $3 IN (r.resource, r.held_lock, b.resource))
UNION ALL {select}
WHERE {created_at} < $2 AND r.state IN ('waiting', 'claimed', 'running')
  AND ($3 IS NULL OR $3 IN (r.resource, r.held_lock, b.resource))"
    )
});

/// Open holds are included however old they are.
const LOCK_HOLDS: Sql = Sql::Composed(|dialect| {
    let select = select_holds(dialect);
    format!(
        "{select}
WHERE h.acquired_at >= $1 AND h.ended_at >= $2 AND ($3 IS NULL OR h.resource = $3)
UNION ALL {select}
WHERE h.ended_at IS NULL AND (e.ended_at IS NULL OR e.ended_at >= $2) AND ($3 IS NULL OR h.resource = $3)"
    )
});

/// Up to 1,000 lock names, plus `$1` if that lock exists.
const LOCK_NAMES: Sql = Sql::Same(
    "SELECT resource FROM distributed_locks WHERE resource = $1
UNION SELECT resource FROM (SELECT resource FROM distributed_locks ORDER BY resource LIMIT 1000) AS others",
);

const ATTEMPTS: Sql = Sql::Composed(|_| {
    format!(
        "SELECT {RUN_COLUMNS}, {ATTEMPT_COLUMNS}
FROM runs r LEFT JOIN runs b ON b.id = r.blocked_by
LEFT JOIN holds h ON r.blocked_by IS NULL AND h.resource = r.held_lock AND h.acquired_at = r.held_since
WHERE r.job = $1 AND r.scheduled_at >= $2 AND r.scheduled_at < $3
ORDER BY r.scheduled_at, r.target, r.origin, r.attempt LIMIT 1000"
    )
});

const RANGES_AT: Sql = Sql::Same(
    "SELECT job, target, kind, range_from, range_to, count, reason, recorded_at, paused_by, paused_reason
FROM trigger_ranges WHERE job = $1 AND range_to >= $2 AND range_from <= $2
ORDER BY id LIMIT 1000",
);

const JOB_STATUS: Sql = Sql::Composed(|dialect| {
    let (clock, is_paused) = (dialect.clock(), paused_now!("j", "c.now"));
    format!(
        "SELECT coalesce({is_paused}, false) AS paused,
       j.paused_by, j.paused_reason, j.paused_at, j.paused_until, j.pruned_through, p.target, p.caught_up_through, c.now
FROM {clock} JOIN cronlatch_job_pauses j ON j.name = $1 LEFT JOIN job_progress p ON p.job = j.name
ORDER BY p.target"
    )
});

/// The job's `last_success_at` bounds the search, because no later run succeeded. A job that changed from running on
/// every host to running on one has two targets.
const LAST_SUCCESSES: Sql = Sql::Composed(|dialect| {
    let latest = latest_time(dialect);
    format!(
        "SELECT job, max(succeeded_at) AS succeeded_at FROM (
    SELECT p.job, coalesce((
        SELECT r.finished_at FROM runs r
        WHERE r.job = p.job AND r.target = p.target AND r.state = 'succeeded'
          AND r.scheduled_at <= {}(j.last_success_at, {latest})
        ORDER BY r.scheduled_at DESC LIMIT 1
    ), CASE WHEN p.target = '' AND j.last_success_at <= {latest} THEN j.last_success_at END) AS succeeded_at
    FROM job_progress p JOIN jobs j ON j.name = p.job
    WHERE {} AND p.target IN ('', $1) AND j.last_success_at IS NOT NULL
) found
WHERE succeeded_at IS NOT NULL GROUP BY job ORDER BY job",
        dialect.pick("least", "min"),
        watermark_is_active!("p")
    )
});

const KNOWN_HOSTS: Sql = Sql::Composed(|_| format!("SELECT {HOST_COLUMNS} FROM hosts ORDER BY name, started_at"));

const OUTAGES_AT: Sql = Sql::Same(
    "SELECT host AS name, instance, outage_from, outage_to FROM outages
WHERE outage_to >= $1 AND outage_from <= $1 ORDER BY host, outage_from LIMIT 1000",
);

/// A waiting run that follows another has no time of its own and cannot catch up, so it gets back the time that the outage
/// took. Repeating this, even from another host, changes nothing.
const RECORD_OUTAGE: Sql = Sql::Separate {
    postgres: "
WITH old AS (DELETE FROM outages WHERE outage_to < cronlatch_now() - interval '90 days'),
waited AS MATERIALIZED (
    SELECT id, since + start_deadline_ms * interval '1 millisecond' + ($4 - greatest($3, since)) AS until
    FROM (SELECT id, start_deadline_ms, coalesce(not_before, created_at) AS since FROM runs
          WHERE state = 'waiting' AND wait_until > $3 AND trigger NOT IN ('schedule', 'manual', 'catch_up')
            AND reason IS DISTINCT FROM 'lock_held' AND reason IS DISTINCT FROM 'replacing'
          ORDER BY id FOR UPDATE SKIP LOCKED) AS r
    WHERE since < $4
), given AS (
    UPDATE runs SET wait_until = greatest(wait_until, w.until), start_by = greatest(start_by, w.until)
    FROM waited w WHERE runs.id = w.id AND runs.state = 'waiting'
)
INSERT INTO outages (host, instance, outage_from, outage_to) VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING",
    sqlite: "
DELETE FROM outages WHERE outage_to < strftime('%Y-%m-%dT%H:%M:%fZ', cronlatch_now(), '-90 days');
UPDATE runs SET wait_until = max(wait_until, w.until), start_by = max(start_by, w.until)
FROM (
    SELECT id, strftime('%Y-%m-%dT%H:%M:%fZ', since, '+' || (start_deadline_ms / 1000.0) || ' seconds',
                        '+' || round((julianday($4) - julianday(max($3, since))) * 86400, 3) || ' seconds') AS until
    FROM (SELECT id, start_deadline_ms, coalesce(not_before, created_at) AS since FROM runs
          WHERE state IN ('waiting', 'claimed', 'running') AND state = 'waiting' AND wait_until > $3
            AND trigger NOT IN ('schedule', 'manual', 'catch_up')
            AND reason IS NOT 'lock_held' AND reason IS NOT 'replacing')
    WHERE since < $4
) w
WHERE runs.id = w.id;
INSERT INTO outages (host, instance, outage_from, outage_to) VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING",
};
