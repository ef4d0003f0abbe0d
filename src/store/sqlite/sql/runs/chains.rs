//! Statements for chains of jobs.

/// Selects `$columns` of each run `r` of `$job` that counts for the scheduled time `$at` and meets `$condition`.
/// `$tables` precedes the other tables. See `cronlatch_runs_for_v1` in `postgres/functions`.
#[rustfmt::skip]
macro_rules! runs_for {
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

/// Whether `$job` has a run for the time and target of `f` that meets `$condition`.
#[rustfmt::skip]
macro_rules! has_run {
    ($job:literal, $condition:literal) => {
        concat!("EXISTS (", runs_for!("1", "", $job, "f.at", concat!("r.target = f.target AND ", $condition)), ")")
    };
}

/// See `cronlatch_follow_v1` in `postgres/functions`.
#[rustfmt::skip]
pub const QUEUE_DOWNSTREAM: &str = concat!("
WITH finished AS MATERIALIZED (
    SELECT r.id, coalesce(q.rerun_at, r.scheduled_at) AS at, r.target, c.now,
           EXISTS (SELECT 1 FROM requests p WHERE p.rerun_at = coalesce(q.rerun_at, r.scheduled_at)) AS is_repair
    FROM cronlatch_now_v1 c JOIN runs r ON r.id = $1 LEFT JOIN requests q ON q.id = r.origin
), lacking AS MATERIALIZED (
    SELECT EXISTS (SELECT 1 FROM jobs j WHERE j.name = u.value AND j.pruned_through >= f.at)
           AND NOT ", has_run!("u.value", "true"), " AS is_pruned
    FROM finished f CROSS JOIN json_each($4) u WHERE NOT ", has_run!("u.value", "r.state = 'succeeded'"), "
), due AS MATERIALIZED (
    SELECT f.*,
           CASE WHEN j.pruned_through >= f.at OR EXISTS (SELECT 1 FROM lacking) THEN 'history_pruned'
                WHEN j.paused AND (j.paused_until IS NULL OR j.paused_until > f.now) THEN 'paused'
                WHEN f.is_repair THEN 'repair'
                WHEN EXISTS (SELECT 1 FROM runs w WHERE w.job = $3 AND w.target = f.target
                             AND w.state IN ('waiting', 'claimed', 'running') AND w.state = 'waiting'
                             AND w.reason = 'after' AND w.wait_until > f.now) THEN 'already_waiting'
                ELSE 'after' END AS reason,
           strftime('%Y-%m-%dT%H:%M:%fZ', f.now, '+' || (max($6, f.is_repair * 604800000) / 1000.0) || ' seconds') AS until
    FROM finished f LEFT JOIN jobs j ON j.name = $3
    WHERE NOT EXISTS (SELECT 1 FROM lacking WHERE NOT is_pruned)
      AND NOT ", has_run!("$3", "(r.trigger = 'after' OR r.scheduled_at <> f.at)"), "
)
INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, wait_until, finished_at,
                  resource, start_deadline_ms, start_by, reruns_left)
SELECT $2, $3, at, target, id, 'after',
       CASE WHEN reason IN ('after', 'repair') THEN 'waiting' WHEN reason = 'already_waiting' THEN 'skipped'
            ELSE 'missed' END,
       reason, now, CASE WHEN reason IN ('after', 'repair') THEN until END,
       CASE WHEN reason NOT IN ('after', 'repair') THEN now END, $5, $6, until, $7
FROM due WHERE is_repair OR reason <> 'history_pruned'
ON CONFLICT DO NOTHING");

/// Finds the downstream run that this success queued.
pub const DOWNSTREAM_RUN: &str = "
SELECT a.id FROM runs r LEFT JOIN requests q ON q.id = r.origin CROSS JOIN runs a
WHERE r.id = $1 AND a.job = $2 AND a.scheduled_at = coalesce(q.rerun_at, r.scheduled_at) AND a.target = r.target
  AND a.origin = r.id AND a.trigger = 'after' AND NOT (a.state = 'missed' AND a.reason IN ('paused', 'history_pruned'))
  AND NOT (a.state = 'skipped' AND a.reason = 'already_waiting')";

/// Also removes the dependencies of jobs that no host has any more.
pub const REMOVE_UPSTREAMS: &str = "
DELETE FROM job_upstreams AS u
WHERE (u.job IN (SELECT value FROM json_each($1))
       OR NOT EXISTS (SELECT 1 FROM job_progress p WHERE p.job = u.job AND p.digest <> ''))
  AND (u.job, u.upstream) NOT IN (SELECT value ->> 0, value ->> 1 FROM json_each($2))";

pub const REGISTER_UPSTREAMS: &str = "
INSERT INTO job_upstreams (job, upstream, since)
SELECT i.value ->> 0, i.value ->> 1, c.now FROM cronlatch_now_v1 c CROSS JOIN json_each($1) i WHERE true
ON CONFLICT DO NOTHING";

pub const DEPENDENCIES: &str = "
SELECT u.job, u.upstream, u.since, j.pruned_through FROM job_upstreams u JOIN jobs j ON j.name = u.job
WHERE EXISTS (SELECT 1 FROM job_progress p WHERE p.job = u.job AND p.digest <> '')";

pub const FAILED_TRIGGERS: &str = "
SELECT DISTINCT r.job, r.scheduled_at FROM runs r
WHERE r.job IN (SELECT value FROM json_each($1)) AND r.scheduled_at >= $2 AND r.scheduled_at < $3
  AND r.state IN ('failed', 'cancelled', 'lost', 'skipped', 'missed') AND NOT EXISTS (
      SELECT 1 FROM runs o
      WHERE o.job = r.job AND o.scheduled_at = r.scheduled_at AND o.target = r.target AND o.state = 'succeeded')
ORDER BY r.scheduled_at DESC LIMIT $4";

pub const UNRUN_RANGES: &str = "
SELECT g.job, g.target, g.kind, g.range_from, g.range_to, g.count, g.reason, g.recorded_at, p.schedule
FROM trigger_ranges g LEFT JOIN job_progress p ON p.job = g.job AND p.target = g.target
WHERE g.job IN (SELECT value FROM json_each($1)) AND g.range_to >= $2 AND g.range_from < $3
  AND g.kind IN ('missed', 'paused')
ORDER BY g.range_to DESC LIMIT 1000";

pub const RUNS_FOR: &str = runs_for!(
    "i.value ->> 1 AS counts_for, r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.trigger, r.state, r.host,
       r.resource, r.token, r.claimed_at, r.started_at, r.finished_at, r.wait_until, r.not_before, r.exit_code, r.signal,
       r.reason, r.blocked_by, NULL AS output_tail, r.cpu_ms, r.memory_peak_kib",
    "json_each($1) i CROSS JOIN",
    "i.value ->> 0",
    "i.value ->> 1",
    "true"
);
