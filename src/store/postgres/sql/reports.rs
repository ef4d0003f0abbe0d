//! Statements for reports, health and outage records.

/// Runs created or finished since `$2`, and older ones that are still open. `$1` bounds the creation time of long runs.
pub const LOCK_USES: &str = concat!(
    lock_use_columns!(),
    "
WHERE r.created_at >= $1 AND (r.created_at >= $2 OR r.finished_at >= $2)
  AND ($3::text IS NULL OR $3 IN (r.resource, r.held_lock, b.resource))
UNION ALL ",
    lock_use_columns!(),
    "
WHERE r.created_at < $2 AND r.state IN ('waiting', 'claimed', 'running')
  AND ($3::text IS NULL OR $3 IN (r.resource, r.held_lock, b.resource))"
);

/// Open holds are included however old they are.
pub const LOCK_HOLDS: &str = concat!(
    hold_columns!(),
    "
WHERE h.acquired_at >= $1 AND h.ended_at >= $2 AND ($3::text IS NULL OR h.resource = $3)
UNION ALL ",
    hold_columns!(),
    "
WHERE h.ended_at IS NULL AND (e.ended_at IS NULL OR e.ended_at >= $2) AND ($3::text IS NULL OR h.resource = $3)"
);

/// Selects the run `r`, the run `b` that blocked it and the hold `h` that did.
macro_rules! attempt_columns {
    () => {
        "
SELECT r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.trigger, r.state, r.host, r.resource, r.token,
       r.claimed_at, r.started_at, r.finished_at, r.wait_until, r.not_before, r.exit_code, r.signal, r.reason,
       r.blocked_by, NULL::text AS output_tail, r.cpu_ms, r.memory_peak_kib, r.instance, r.created_at,
       b.job AS held_job, b.host AS held_host, coalesce(r.held_lock, b.resource) AS held_lock,
       r.held_by, coalesce(r.held_since, b.claimed_at) AS held_since, r.held_left_ms,
       h.host AS hold_host, h.made_by AS hold_user, h.command AS hold_command, h.pid AS hold_pid"
    };
}

pub const ATTEMPTS: &str = concat!(
    attempt_columns!(),
    "
FROM runs r LEFT JOIN runs b ON b.id = r.blocked_by
LEFT JOIN holds h ON r.blocked_by IS NULL AND h.resource = r.held_lock AND h.acquired_at = r.held_since
WHERE r.job = $1 AND r.scheduled_at >= $2 AND r.scheduled_at < $3
ORDER BY r.scheduled_at, r.target, r.origin, r.attempt LIMIT 1000"
);

pub const RANGES_AT: &str = "
SELECT job, target, kind, range_from, range_to, count, reason, recorded_at, paused_by, paused_reason
FROM trigger_ranges WHERE job = $1 AND range_to >= $2 AND range_from <= $2
ORDER BY id LIMIT 1000";

pub const JOB_STATUS: &str = "
SELECT j.paused AND (j.paused_until IS NULL OR j.paused_until > c.now) AS paused, j.paused_by, j.paused_reason,
       j.paused_at, j.paused_until, j.pruned_through, p.target, p.caught_up_through, c.now
FROM (SELECT cronlatch_now_v1() AS now) c JOIN jobs j ON j.name = $1 LEFT JOIN job_progress p ON p.job = j.name
ORDER BY p.target";

/// The latest outcome of each job and target, using the trigger index.
pub const LAST_OUTCOMES: &str = "
SELECT r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.trigger, r.state, r.host, r.resource, r.token,
       r.claimed_at, r.started_at, r.finished_at, r.wait_until, r.not_before, r.exit_code, r.signal, r.reason,
       r.blocked_by, NULL::text AS output_tail, r.cpu_ms, r.memory_peak_kib
FROM job_progress p JOIN runs r ON r.id = (
    SELECT q.id FROM runs q
    WHERE q.job = p.job AND q.target = p.target
      AND (q.state IN ('succeeded', 'failed', 'lost') OR q.state = 'missed' AND q.reason = ANY($1))
      AND NOT EXISTS (
          SELECT 1 FROM runs o
          WHERE o.job = q.job AND o.scheduled_at = q.scheduled_at AND o.target = q.target AND o.origin = q.origin
            AND o.attempt > q.attempt AND o.state IN ('waiting', 'claimed', 'running'))
    ORDER BY q.scheduled_at DESC, q.attempt DESC LIMIT 1)
WHERE p.digest <> '' ORDER BY r.job, r.target";

/// The job's `last_success_at` bounds the search, because no later run succeeded. A job that changed from running on
/// every host to running on one has two targets.
pub const LAST_SUCCESSES: &str = "
SELECT job, max(succeeded_at) AS succeeded_at FROM (
    SELECT p.job, coalesce((
        SELECT r.finished_at FROM runs r
        WHERE r.job = p.job AND r.target = p.target AND r.state = 'succeeded' AND r.scheduled_at <= j.last_success_at
        ORDER BY r.scheduled_at DESC LIMIT 1), CASE WHEN p.target = '' THEN j.last_success_at END) AS succeeded_at
    FROM job_progress p JOIN jobs j ON j.name = p.job
    WHERE p.digest <> '' AND p.target IN ('', $1) AND j.last_success_at IS NOT NULL
) found
WHERE succeeded_at IS NOT NULL GROUP BY job ORDER BY job";

pub const KNOWN_HOSTS: &str = "
SELECT instance, name, version, labels, schedule_digest, clock_offset_ms, draining, started_at, seen_at, stale_after_ms
FROM hosts ORDER BY name, started_at";

pub const OUTAGES_AT: &str = "
SELECT host AS name, instance, outage_from, outage_to FROM outages
WHERE outage_to >= $1 AND outage_from <= $1 ORDER BY host, outage_from LIMIT 1000";

/// Records an outage. A start deadline counts only time in which a host could claim the run, so waiting runs get back
/// the time that the outage took. Repeating this, even from another host, changes nothing.
pub const RECORD_OUTAGE: &str = "
WITH old AS (DELETE FROM outages WHERE outage_to < cronlatch_now_v1() - interval '90 days'),
waited AS MATERIALIZED (
    SELECT id, since + start_deadline_ms * interval '1 millisecond' + ($4 - greatest($3, since)) AS until
    FROM (SELECT id, start_deadline_ms, coalesce(not_before, created_at) AS since FROM runs
          WHERE state = 'waiting' AND wait_until > $3 AND trigger <> 'catch_up'
            AND reason IS DISTINCT FROM 'lock_held' AND reason IS DISTINCT FROM 'replacing'
          ORDER BY id FOR UPDATE SKIP LOCKED) AS r
    WHERE since < $4
), given AS (
    UPDATE runs SET wait_until = greatest(wait_until, w.until), start_by = greatest(start_by, w.until)
    FROM waited w WHERE runs.id = w.id AND runs.state = 'waiting'
)
INSERT INTO outages (host, instance, outage_from, outage_to) VALUES ($1, $2, $3, $4)
ON CONFLICT DO NOTHING";

/// Up to 1,000 lock names, plus `$1` if that lock exists.
pub const LOCK_NAMES: &str = "
SELECT resource FROM distributed_locks WHERE resource = $1
UNION SELECT resource FROM (SELECT resource FROM distributed_locks ORDER BY resource LIMIT 1000) AS others";

/// Each job's latest outcome, and up to `$1` skipped or replaced runs since then. `CASE` keeps the planner on the trigger
/// index, which it reads from the newest run to the outcome. A run can be recorded just before its scheduled time.
/// A rerun has the time of its request, so it is left out if it would hide the failure of a later trigger.
pub const LATEST_RUNS: &str = concat!(
    "
WITH clock AS MATERIALIZED (
    SELECT cronlatch_now_v1() + interval '1 minute' AS until
), latest AS MATERIALIZED (
    SELECT p.job, p.target, l.id, coalesce(l.scheduled_at, '-infinity') AS since FROM job_progress p LEFT JOIN LATERAL (
        SELECT q.id, q.scheduled_at FROM runs q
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
              FROM requests e WHERE e.id = cronlatch_request_of_v1(q.origin) AND e.rerun_at IS NOT NULL), false)
        ORDER BY q.scheduled_at DESC, q.created_at DESC, q.attempt DESC LIMIT 1) l ON true
    WHERE p.digest <> '' AND (p.target = '' OR p.target IN (SELECT name FROM hosts))
), wanted AS (
    SELECT id FROM latest WHERE id IS NOT NULL
    UNION ALL
    SELECT s.id FROM latest l CROSS JOIN LATERAL (
        SELECT q.id FROM runs q
        WHERE q.job = l.job AND q.target = l.target AND q.scheduled_at >= l.since
          AND q.scheduled_at <= (SELECT until FROM clock)
          AND CASE q.state WHEN 'skipped' THEN true WHEN 'cancelled' THEN q.reason LIKE 'replaced%' END
        ORDER BY q.scheduled_at DESC LIMIT $1) s
)",
    attempt_columns!(),
    "
FROM wanted w CROSS JOIN LATERAL (SELECT * FROM runs WHERE id = w.id OFFSET 0) r
LEFT JOIN LATERAL (SELECT * FROM runs WHERE id = r.blocked_by OFFSET 0) b ON true
LEFT JOIN LATERAL (
    SELECT * FROM holds WHERE r.blocked_by IS NULL AND resource = r.held_lock AND acquired_at = r.held_since LIMIT 1
) h ON true"
);

pub const LATEST_MISSED_RANGES: &str = "
SELECT t.job, t.target, t.kind, t.range_from, t.range_to, t.count, t.reason, t.recorded_at
FROM job_progress p CROSS JOIN LATERAL (
    SELECT * FROM trigger_ranges
    WHERE job = p.job AND target = p.target AND kind = 'missed' AND reason NOT IN ('paused', 'blackout')
      AND range_to <= (SELECT cronlatch_now_v1())
    ORDER BY range_to DESC LIMIT 1) t
WHERE p.digest <> '' AND (p.target = '' OR p.target IN (SELECT name FROM hosts))";
