//! Statements that prune the history in bounded steps. The macros mirror functions in `postgres/functions`.

/// `cronlatch_open_chains`, as the table `open_chains`.
macro_rules! with_open_chains {
    () => {
        "
WITH RECURSIVE edges (job, other) AS MATERIALIZED (
    SELECT job, upstream FROM job_upstreams UNION ALL SELECT upstream, job FROM job_upstreams
), open (job, since) AS (
    SELECT r.job, coalesce((SELECT q.rerun_at FROM requests q WHERE q.id = r.origin), r.scheduled_at)
    FROM runs r INDEXED BY runs_open_by_job WHERE r.state IN ('waiting', 'claimed', 'running')
    UNION ALL
    SELECT job, rerun_at FROM requests WHERE done_at IS NULL AND +rerun_at IS NOT NULL
), chains (job, since) AS (
    SELECT job, min(since) FROM open WHERE job IN (SELECT job FROM edges) GROUP BY job
    UNION
    SELECT e.other, c.since FROM chains c JOIN edges e ON e.job = c.job
), open_chains (job, since) AS MATERIALIZED (
    SELECT job, min(since) FROM chains GROUP BY job
)"
    };
}

/// `cronlatch_is_outdated` for the run or range `r`, given the clock `c`.
#[rustfmt::skip]
macro_rules! is_outdated {
    ($at:literal, $ended:literal, $min_rank:expr, $max_rank:expr) => {
        concat!("(NOT EXISTS (
        SELECT 1 FROM job_progress p WHERE p.job = r.job AND p.target = r.target AND ", watermark_is_active!("p"), ")
    OR NOT (", $min_rank, " = 2 AND EXISTS (SELECT 1 FROM jobs s WHERE s.name = r.job AND s.last_success_at <= ", $at, "))
    AND EXISTS (
        SELECT 1 FROM runs n
        WHERE n.job = r.job AND n.target = r.target AND n.scheduled_at > ", $at, "
          AND n.scheduled_at <= strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '1 minute') AND n.finished_at >= ", $ended, "
          AND ", sqlite_rank!("n.state", "n.reason"), " BETWEEN ", $min_rank, " AND ", $max_rank, "
          AND (n.state <> 'cancelled' OR n.finished_at >= n.scheduled_at)
          AND (n.state <> 'lost' OR n.finished_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-24 hours'))
          AND NOT EXISTS (SELECT 1 FROM requests e WHERE e.id = n.origin AND e.rerun_at <= ", $at, ")
          AND NOT EXISTS (
              SELECT 1 FROM runs o
              WHERE o.job = n.job AND o.scheduled_at = n.scheduled_at AND +o.state IN ('waiting', 'claimed', 'running'))))")
    };
}

/// Whether the run `r`, whose request is `q`, is neither in `open_chains` nor needed as in `cronlatch_is_needed`.
#[rustfmt::skip]
macro_rules! is_unneeded {
    () => {
        concat!("NOT EXISTS (SELECT 1 FROM open_chains w WHERE w.job = r.job AND w.since <= r.scheduled_at)
  AND NOT EXISTS (
      SELECT 1 FROM job_progress p
      WHERE p.job = r.job AND ", watermark_is_active!("p"), "
        AND p.schedule IS NOT NULL AND p.caught_up_through < r.scheduled_at)
  AND ", is_outdated!("coalesce(q.rerun_at, r.scheduled_at)", "r.finished_at",
                      sqlite_rank!("r.state", "r.reason"), concat!("
      2 - (", sqlite_rank!("r.state", "r.reason"), " = 1 AND EXISTS (
          SELECT 1 FROM job_upstreams u JOIN jobs d ON d.name = u.job
          WHERE u.upstream = r.job AND coalesce(d.last_success_at, '') < coalesce(q.rerun_at, r.scheduled_at)
      ) AND NOT EXISTS (
          SELECT 1 FROM runs o
          WHERE o.job = r.job AND o.scheduled_at = coalesce(q.rerun_at, r.scheduled_at) AND o.target = r.target
            AND o.state = 'succeeded'))")), "
  AND NOT EXISTS (
      SELECT 1 FROM runs o
      WHERE o.job = r.job AND o.scheduled_at = r.scheduled_at AND +o.state IN ('waiting', 'claimed', 'running'))
  AND NOT (r.state = 'succeeded' AND EXISTS (
      SELECT 1 FROM (
          SELECT r.job AS job, q.rerun_at AS at WHERE q.rerun_at IS NOT NULL
          UNION ALL
          SELECT other.upstream, coalesce(q.rerun_at, r.scheduled_at)
          FROM job_upstreams u JOIN job_upstreams other ON other.job = u.job AND other.upstream <> u.upstream
          JOIN jobs d ON d.name = u.job
          WHERE u.upstream = r.job AND coalesce(d.pruned_through, '') < coalesce(q.rerun_at, r.scheduled_at)
            AND NOT EXISTS (
                SELECT 1 FROM runs o
                WHERE o.job = u.job AND o.scheduled_at = coalesce(q.rerun_at, r.scheduled_at) AND o.target = r.target)
      ) related
      WHERE EXISTS (SELECT 1 FROM runs o WHERE o.job = related.job AND o.scheduled_at = related.at
                    AND o.target = r.target AND o.state <> 'succeeded')
         OR EXISTS (SELECT 1 FROM trigger_ranges g WHERE g.job = related.job AND g.target = r.target
                    AND g.range_to >= related.at AND g.range_from <= related.at)))")
    };
}

/// Finished runs older than the retention period, oldest first. Run IDs sort by time (RFC 9562, version 7).
#[rustfmt::skip]
pub const PRUNABLE_BY_AGE: &str = concat!(with_open_chains!(), "
SELECT r.id FROM runs r CROSS JOIN cronlatch_now c LEFT JOIN requests q ON q.id = r.origin
WHERE r.id < $1 AND r.finished_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-' || ($2 / 1000.0) || ' seconds')
  AND r.scheduled_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-' || ($3 / 1000.0) || ' seconds')
  AND ", is_unneeded!(), "
ORDER BY r.id LIMIT 1000");

/// Nothing else modifies finished runs, so the IDs selected before the transaction are still valid.
pub const PRUNE_RUNS: &str = "
DELETE FROM runs WHERE id IN (SELECT value FROM json_each($1)) RETURNING job, scheduled_at";

/// Records the time through which a job's history is deleted.
pub const SET_PRUNED_THROUGH: &str = "
UPDATE jobs SET pruned_through = max(coalesce(pruned_through, $2), $2) WHERE name = $1";

/// How many rows this connection has changed so far.
pub const CHANGES: &str = "SELECT total_changes() AS changes";

/// The tables and the first conditions of a search for the runs `r` of job `$1` beyond the retention count.
#[rustfmt::skip]
macro_rules! beyond_the_count {
    ($index:literal) => {
        concat!("FROM runs r ", $index, " CROSS JOIN cronlatch_now c LEFT JOIN jobs j ON j.name = r.job
LEFT JOIN requests q ON q.id = r.origin
WHERE r.job = $1 AND r.scheduled_at <= (SELECT scheduled_at FROM beyond)
  AND r.scheduled_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-' || ($3 / 1000.0) || ' seconds')
  AND NOT (r.state = 'succeeded' AND r.scheduled_at IS j.last_success_at)")
    };
}

/// The runs of one job beyond the retention count. Failed and lost runs and the last success are kept. A failed attempt
/// is deleted only with, and before, a later attempt that decides its trigger. An attempt that was cancelled, skipped
/// or missed for a reason that is not a failure does not decide it.
///
/// The failures that stay can be many, so the search starts at the oldest run in another state that can go.
#[rustfmt::skip]
pub const PRUNABLE_BY_COUNT: &str = concat!(with_open_chains!(), ", beyond AS MATERIALIZED (
    SELECT scheduled_at FROM runs WHERE job = $1 ORDER BY scheduled_at DESC LIMIT 1 OFFSET $2
), oldest (scheduled_at) AS MATERIALIZED (
    SELECT min((
        SELECT r.scheduled_at ", beyond_the_count!("INDEXED BY runs_ended_by_job"), "
          AND r.state NOT IN ('waiting', 'claimed', 'running') AND r.state = wanted.value AND ", is_unneeded!(), "
        ORDER BY r.scheduled_at LIMIT 1))
    FROM json_each(json_array('succeeded', 'cancelled', 'skipped', 'missed')) wanted
)
SELECT r.id ", beyond_the_count!(""), " AND r.scheduled_at >= (SELECT scheduled_at FROM oldest)
  AND (r.state IN ('succeeded', 'cancelled', 'skipped', 'missed')
       OR r.state IN ('failed', 'lost') AND EXISTS (
           SELECT 1 FROM runs n
           WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target AND n.origin = r.origin
             AND n.attempt > r.attempt
             AND (n.state = 'succeeded' OR n.state = 'missed' AND n.reason IN (SELECT value FROM json_each($4)))))
  AND ", is_unneeded!(), "
ORDER BY r.scheduled_at, r.target, r.origin, r.attempt LIMIT 1000");

/// Closes cancellation requests whose run ended before a daemon saw them.
pub const CLOSE_REQUESTS: &str = "
UPDATE requests SET done_at = (SELECT now FROM cronlatch_now), outcome = 'over'
WHERE done_at IS NULL AND kind = 'cancel' AND NOT EXISTS (
    SELECT 1 FROM runs r WHERE r.id = requests.run AND r.state IN ('waiting', 'claimed', 'running'))";

/// A request stays as long as its runs, and a cancellation until its run has ended.
pub const PRUNE_REQUESTS: &str = "
DELETE FROM requests WHERE id IN (
    SELECT id FROM requests q
    WHERE done_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now), '-' || ($1 / 1000.0) || ' seconds')
      AND NOT EXISTS (
          SELECT 1 FROM runs r WHERE r.job = q.job AND r.scheduled_at = coalesce(q.start_at, q.made_at) AND r.origin = q.id)
      AND NOT EXISTS (SELECT 1 FROM runs r WHERE r.id = q.run AND r.state IN ('waiting', 'claimed', 'running'))
    LIMIT 1000)";

/// All tokens come from one counter, so a lock that is created again still gets a higher token.
pub const PRUNE_LOCKS: &str = "
DELETE FROM distributed_locks WHERE id IN (
    SELECT id FROM distributed_locks
    WHERE released_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now), '-' || (max($1, 86400000) / 1000.0) || ' seconds')
    LIMIT 1000)";

/// A job's latest missed range stays while it is a problem.
#[rustfmt::skip]
pub const PRUNE_RANGES: &str = concat!("
DELETE FROM trigger_ranges WHERE id IN (
    SELECT r.id FROM cronlatch_now c CROSS JOIN trigger_ranges r INDEXED BY trigger_ranges_by_end
    WHERE r.count >= 0 AND r.range_to < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-' || ($1 / 1000.0) || ' seconds')
      AND r.recorded_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-' || ($1 / 1000.0) || ' seconds')
      AND (", sqlite_rank!("r.kind", "r.reason"), " = 0 OR EXISTS (
          SELECT 1 FROM trigger_ranges n
          WHERE n.job = r.job AND n.target = r.target AND n.range_to > r.range_to AND n.range_to <= c.now
            AND ", sqlite_rank!("n.kind", "n.reason"), " = 1
      ) OR ", is_outdated!("r.range_to", "r.recorded_at", "1", "2"), ")
    LIMIT 1000)");

/// Pauses are kept for at least seven days, and while catch-up or a check for overdue or late jobs still needs them.
#[rustfmt::skip]
pub const PRUNE_PAUSES: &str = concat!("
DELETE FROM pauses WHERE rowid IN (
    SELECT rowid FROM pauses u
    WHERE paused_until < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now),
                                  '-' || (max($1, 604800000) / 1000.0) || ' seconds')
      AND NOT EXISTS (
          SELECT 1 FROM job_progress p
          WHERE p.job = u.job AND ", watermark_is_active!("p"), " AND p.caught_up_through < u.paused_until)
      AND NOT EXISTS (SELECT 1 FROM start_watches w WHERE w.job = u.job AND w.settled_through < u.paused_until)
      AND paused_until <= coalesce((SELECT min(coalesce(succeeded_at, watched_since)) FROM silences), paused_until)
    LIMIT 1000)");

/// Every host leaves a watermark for each job that ran there. This refreshes, once a day, those whose job a known
/// daemon still defines.
pub const TARGETS_SEEN: &str = "
UPDATE job_progress SET seen_at = (SELECT now FROM cronlatch_now)
WHERE rowid IN (
    SELECT p.rowid FROM job_progress p
    WHERE p.target <> '' AND p.seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now), '-1 day')
      AND EXISTS (
        SELECT 1 FROM job_definitions d JOIN hosts h ON h.instance = d.instance
        WHERE d.job = p.job AND h.name = p.target)
    ORDER BY p.seen_at LIMIT 1000)";

/// Deletes per-host watermarks that were not refreshed. The minimum of seven days lets a host be off over a holiday.
pub const PRUNE_TARGETS: &str = "
DELETE FROM job_progress WHERE rowid IN (
    SELECT rowid FROM job_progress
    WHERE target <> ''
      AND seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now), '-' || (max($1, 604800000) / 1000.0) || ' seconds')
    ORDER BY seen_at LIMIT 1000)";

/// Deletes the definitions of daemons that are gone. The delay is needed because a daemon registers its jobs before its
/// first heartbeat.
pub const PRUNE_DEFINITIONS: &str = "
DELETE FROM job_definitions
WHERE seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now), '-1 hour')
  AND NOT EXISTS (SELECT 1 FROM hosts h WHERE h.instance = job_definitions.instance)";

/// Refreshes, once a day, the jobs of hosts that have a daemon.
pub const HOST_JOBS_SEEN: &str = "
UPDATE host_jobs SET seen_at = (SELECT now FROM cronlatch_now)
WHERE seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now), '-1 day')
  AND host IN (SELECT name FROM hosts)";

pub const PRUNE_HOST_JOBS: &str = "
DELETE FROM host_jobs WHERE seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now), '-7 days')";

/// Deletes the notification state of jobs that no longer have a watermark.
pub const PRUNE_NOTICES: &str = "
DELETE FROM notices WHERE NOT EXISTS (
    SELECT 1 FROM job_progress p WHERE p.job = notices.job AND p.target = notices.target)";
