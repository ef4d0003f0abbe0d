//! Statements that queue downstream jobs.

/// Whether `$job` has a run for the time and target of `f` that meets `$condition`.
#[rustfmt::skip]
macro_rules! has_run {
    ($job:literal, $condition:literal) => {
        concat!("EXISTS (", sqlite_runs_for!("1", "", $job, "f.at", concat!("r.target = f.target AND ", $condition)), ")")
    };
}

/// See `cronlatch_follow` in `postgres/functions`.
#[rustfmt::skip]
pub const QUEUE_DOWNSTREAM: &str = concat!("
WITH finished AS MATERIALIZED (
    SELECT r.id, r.job, coalesce(q.rerun_at, r.scheduled_at) AS at, r.target, c.now,
           EXISTS (SELECT 1 FROM requests p WHERE p.rerun_at = coalesce(q.rerun_at, r.scheduled_at)) AS is_repair
    FROM cronlatch_now c JOIN runs r ON r.id = $1 LEFT JOIN requests q ON q.id = r.origin
), lacking AS MATERIALIZED (
    SELECT EXISTS (SELECT 1 FROM jobs j WHERE j.name = u.value AND j.pruned_through >= f.at)
           AND NOT ", has_run!("u.value", "true"), " AS is_pruned
    FROM finished f CROSS JOIN json_each($4) u WHERE NOT ", has_run!("u.value", "r.state = 'succeeded'"), "
), due AS MATERIALIZED (
    SELECT f.*,
           coalesce(j.pruned_through >= f.at, false) OR EXISTS (SELECT 1 FROM lacking) AS is_pruned,
           EXISTS (SELECT 1 FROM json_each($4) u
                   WHERE ", has_run!("u.value", "r.state = 'succeeded' AND (r.backlog OR r.scheduled_at <> f.at)"), "
           ) AS is_backlog,
           ", plus_millis!("f.now", "$6"), " AS until
    FROM finished f LEFT JOIN jobs j ON j.name = $3
    WHERE NOT EXISTS (SELECT 1 FROM lacking WHERE NOT is_pruned)
      AND NOT ", has_run!("$3", "(r.trigger = 'after' OR r.scheduled_at <> f.at)"), "
)
INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, wait_until, finished_at,
                  resource, start_deadline_ms, start_by, reruns_left, owed, backlog)
SELECT $2, $3, at, target, id, 'after', iif(is_pruned AND is_repair, 'missed', 'waiting'),
       iif(is_pruned AND is_repair, 'history_pruned', 'after'), now, iif(is_pruned AND is_repair, NULL, until),
       iif(is_pruned AND is_repair, now, NULL), $5, $6, until, $7, is_backlog, is_backlog
FROM due f
WHERE is_repair OR NOT is_pruned
   OR NOT EXISTS (SELECT 1 FROM lacking) AND NOT ", has_run!("f.job", "r.state = 'succeeded' AND r.id <> f.id"), "
ON CONFLICT DO NOTHING");

/// Finds the downstream run that this success queued.
pub const DOWNSTREAM_RUN: &str = "
SELECT a.id FROM runs r LEFT JOIN requests q ON q.id = r.origin CROSS JOIN runs a
WHERE r.id = $1 AND a.job = $2 AND a.scheduled_at = coalesce(q.rerun_at, r.scheduled_at) AND a.target = r.target
  AND a.origin = r.id AND a.trigger = 'after' AND NOT (a.state = 'missed' AND a.reason IN ('paused', 'history_pruned'))
  AND NOT (a.state = 'skipped' AND a.reason = 'already_waiting')";
