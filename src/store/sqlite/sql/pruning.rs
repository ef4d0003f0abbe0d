//! Statements that prune the history in bounded steps.

/// Finished runs older than the retention period, oldest first. Run IDs sort by time (RFC 9562, version 7).
pub const PRUNABLE_BY_AGE: &str = "
SELECT r.id FROM runs r CROSS JOIN cronlatch_now_v1 c
WHERE r.id < $1 AND r.finished_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-' || ($2 / 1000.0) || ' seconds')
  AND r.scheduled_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-' || ($3 / 1000.0) || ' seconds')
ORDER BY r.id LIMIT 1000";

/// Nothing else modifies finished runs, so the IDs selected before the transaction are still valid.
pub const PRUNE_RUNS: &str = "
DELETE FROM runs WHERE id IN (SELECT value FROM json_each($1)) RETURNING job, scheduled_at";

/// Records the time through which a job's history is deleted.
pub const SET_PRUNED_THROUGH: &str = "
UPDATE jobs SET pruned_through = max(coalesce(pruned_through, $2), $2) WHERE name = $1";

/// The next page of jobs to prune by count.
pub const PRUNE_JOBS: &str = "SELECT name FROM jobs WHERE $1 IS NULL OR name > $1 ORDER BY name LIMIT 50";

/// The runs of one job beyond the retention count. Failed and lost runs and the last success are kept. A failed attempt
/// is deleted only with, and before, a later attempt that decides its trigger. An attempt that was cancelled, skipped
/// or missed for a reason that is not a failure does not decide it.
pub const PRUNABLE_BY_COUNT: &str = "
SELECT r.id FROM runs r CROSS JOIN cronlatch_now_v1 c LEFT JOIN jobs j ON j.name = r.job
WHERE r.job = $1
  AND r.scheduled_at <= (SELECT scheduled_at FROM runs WHERE job = $1 ORDER BY scheduled_at DESC LIMIT 1 OFFSET $2)
  AND r.scheduled_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-' || ($3 / 1000.0) || ' seconds')
  AND (r.state IN ('succeeded', 'cancelled', 'skipped', 'missed')
       OR r.state IN ('failed', 'lost') AND EXISTS (
           SELECT 1 FROM runs n
           WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target AND n.origin = r.origin
             AND n.attempt > r.attempt
             AND (n.state = 'succeeded' OR n.state = 'missed' AND n.reason IN (SELECT value FROM json_each($4)))))
  AND NOT (r.state = 'succeeded' AND r.scheduled_at IS j.last_success_at)
ORDER BY r.scheduled_at, r.attempt LIMIT 1000";

/// Closes cancellation requests whose run ended before a daemon saw them.
pub const CLOSE_REQUESTS: &str = "
UPDATE requests SET done_at = (SELECT now FROM cronlatch_now_v1), outcome = 'over'
WHERE done_at IS NULL AND kind = 'cancel' AND NOT EXISTS (
    SELECT 1 FROM runs r WHERE r.id = requests.run AND r.state IN ('waiting', 'claimed', 'running'))";

pub const PRUNE_REQUESTS: &str = "
DELETE FROM requests WHERE id IN (
    SELECT id FROM requests
    WHERE done_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), '-' || ($1 / 1000.0) || ' seconds')
    LIMIT 1000)";

/// All tokens come from one counter, so a lock that is created again still gets a higher token.
pub const PRUNE_LOCKS: &str = "
DELETE FROM distributed_locks WHERE id IN (
    SELECT id FROM distributed_locks
    WHERE released_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), '-' || (max($1, 86400000) / 1000.0) || ' seconds')
    LIMIT 1000)";

pub const PRUNE_RANGES: &str = "
DELETE FROM trigger_ranges WHERE id IN (
    SELECT id FROM trigger_ranges
    WHERE recorded_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), '-' || ($1 / 1000.0) || ' seconds')
    LIMIT 1000)";

/// Pauses are kept for at least seven days, because a host that was down may still need them for catch-up.
pub const PRUNE_PAUSES: &str = "
DELETE FROM pauses WHERE rowid IN (
    SELECT rowid FROM pauses
    WHERE paused_until < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1),
                                  '-' || (max($1, 604800000) / 1000.0) || ' seconds')
    LIMIT 1000)";

/// Every host leaves a watermark for each job that ran there. This refreshes, once a day, those whose job a known
/// daemon still defines.
pub const TARGETS_SEEN: &str = "
UPDATE job_progress SET seen_at = (SELECT now FROM cronlatch_now_v1)
WHERE rowid IN (
    SELECT p.rowid FROM job_progress p
    WHERE p.target <> '' AND p.seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), '-1 day')
      AND EXISTS (
        SELECT 1 FROM job_definitions d JOIN hosts h ON h.instance = d.instance
        WHERE d.job = p.job AND h.name = p.target)
    ORDER BY p.seen_at LIMIT 1000)";

/// Deletes per-host watermarks that were not refreshed. The minimum of seven days lets a host be off over a holiday.
pub const PRUNE_TARGETS: &str = "
DELETE FROM job_progress WHERE rowid IN (
    SELECT rowid FROM job_progress
    WHERE target <> ''
      AND seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), '-' || (max($1, 604800000) / 1000.0) || ' seconds')
    ORDER BY seen_at LIMIT 1000)";

/// Deletes the definitions of daemons that are gone. The delay is needed because a daemon registers its jobs before its
/// first heartbeat.
pub const PRUNE_DEFINITIONS: &str = "
DELETE FROM job_definitions
WHERE seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), '-1 hour')
  AND NOT EXISTS (SELECT 1 FROM hosts h WHERE h.instance = job_definitions.instance)";

/// Refreshes, once a day, the jobs of hosts that have a daemon.
pub const HOST_JOBS_SEEN: &str = "
UPDATE host_jobs SET seen_at = (SELECT now FROM cronlatch_now_v1)
WHERE seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), '-1 day')
  AND host IN (SELECT name FROM hosts)";

pub const PRUNE_HOST_JOBS: &str = "
DELETE FROM host_jobs WHERE seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), '-7 days')";

/// Deletes the notification state of jobs that no longer have a watermark.
pub const PRUNE_NOTICES: &str = "
DELETE FROM notices WHERE NOT EXISTS (
    SELECT 1 FROM job_progress p WHERE p.job = notices.job AND p.target = notices.target)";
