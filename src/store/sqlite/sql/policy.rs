//! Statements that apply the waiting policy. They mirror `functions/policy.sql` on PostgreSQL.

/// A column of the policy of a job's most recently registered definition. It is null if the job has the default policy.
#[rustfmt::skip]
macro_rules! policy {
    ($column:literal, $job:expr) => {
        concat!("(SELECT y.", $column, " FROM jobs d JOIN job_policies y ON y.job = d.name AND y.digest = d.digest
     WHERE d.name = ", $job, ")")
    };
}

/// A time plus a number of milliseconds.
#[rustfmt::skip]
macro_rules! plus_millis {
    ($time:expr, $millis:expr) => {
        concat!("strftime('%Y-%m-%dT%H:%M:%fZ', ", $time, ", (", $millis, " / 1000.0) || ' seconds')")
    };
}

/// Whether a pause stops a run that has been due since `$due`. It needs the clock as `c`.
#[rustfmt::skip]
macro_rules! is_paused {
    ($job:literal, $origin:literal, $trigger:literal, $due:expr) => {
        concat!("(", $trigger, " <> 'retry'
    AND (EXISTS (SELECT 1 FROM jobs d WHERE d.name = ", $job, " AND ", paused_now!("d", "c.now"), ")
         OR EXISTS (SELECT 1 FROM pauses u WHERE u.job = ", $job, " AND u.paused_until > ", $due, "
                    AND u.paused_until <= c.now)
         OR EXISTS (SELECT 1 FROM pause_windows u WHERE u.job = ", $job, " AND NOT u.is_applied
                    AND u.starts_at <= max(c.now, ", $due, ") AND (u.ends_at IS NULL OR u.ends_at > ", $due, ")))
    AND NOT EXISTS (SELECT 1 FROM requests e WHERE e.id = ", $origin, " AND e.kind = 'start' AND e.even_if_paused))")
    };
}

/// Whether a pause closes work that has been due since `$due`. It needs the clock as `c`.
#[rustfmt::skip]
macro_rules! is_closed {
    ($job:literal, $due:literal) => {
        concat!("EXISTS (
    SELECT 1 FROM pauses u JOIN jobs d ON d.name = u.job
    WHERE u.job = ", $job, " AND coalesce(u.holds_from > max(u.paused_from, ", $due, "), true)
      AND (u.paused_until > ", $due, " AND u.paused_until <= c.now
           OR u.paused_from = d.paused_at AND ", paused_now!("d", "c.now"), "))")
    };
}

/// The only host that may take a run, or null: the one that was requested or, with `same_host`, that of its upstream run.
#[rustfmt::skip]
macro_rules! required_host {
    ($run:literal) => {
        concat!("CASE WHEN ", $run, ".origin <> 'schedule' THEN coalesce(
    (SELECT e.host FROM requests e WHERE e.id = ", $run, ".origin),
    (SELECT e.host FROM runs e WHERE e.id = ", $run, ".origin AND ", policy!("same_host", concat!($run, ".job")), ")) END")
    };
}

macro_rules! is_for_host {
    ($run:literal, $host:literal) => {
        concat!("coalesce(", required_host!($run), " = ", $host, ", true)")
    };
}

/// See `cronlatch_owes_older` in `postgres/functions`. It needs the clock as `c`.
#[rustfmt::skip]
macro_rules! owes_older {
    ($job:literal, $target:literal, $scheduled_at:literal, $trigger:literal, $host:literal) => {
        concat!("EXISTS (
    SELECT 1 FROM runs o INDEXED BY runs_open_by_job
    WHERE o.job = ", $job, " AND o.target = ", $target, " AND o.state IN ('waiting', 'claimed', 'running')
      AND o.state = 'waiting' AND o.owed = true AND o.is_held IN (false, ", $trigger, " NOT IN ('manual', 'retry'))
      AND o.scheduled_at < ", $scheduled_at, " AND o.wait_until > c.now AND ", is_for_host!("o", $host), ")")
    };
}

/// See `cronlatch_waiting_retry` in `postgres/functions`.
#[rustfmt::skip]
pub const WAITING_RETRY: &str = concat!("
SELECT c.now, o.resource, 'the waiting retry of job ' || o.job AS owner, 0 AS token, o.created_at AS acquired_at,
       c.now AS expires_at, o.id AS lock_run
FROM cronlatch_now c CROSS JOIN runs o INDEXED BY runs_open_by_job
WHERE o.job = $1 AND o.target = $2 AND o.state IN ('waiting', 'claimed', 'running') AND o.state = 'waiting'
  AND NOT o.is_held AND o.owed = true AND o.trigger = 'retry' AND o.wait_until > c.now AND ", is_for_host!("o", "$3"), "
ORDER BY o.created_at LIMIT 1");

/// Reads a run that has just begun to wait, and has been due since `$2` or else now.
#[rustfmt::skip]
pub const WAIT_STATE: &str = concat!("
SELECT c.now, r.job, r.scheduled_at, r.target, r.origin, r.owed OR r.attempt > 1 AS owed, r.start_by,
       r.trigger, r.resource, r.wait_until <= c.now AS has_expired,
       coalesce(r.not_before, r.created_at) AS since, ", policy!("owed_wait_ms", "r.job"), " AS owed_wait_ms,
       coalesce(", policy!("replaces", "r.job"), ", false) AS replaces,
       ", is_paused!("r.job", "r.origin", "r.trigger", "coalesce($2, c.now)"), "
       AND ", is_closed!("r.job", "coalesce($2, c.now)"), " AS is_closed
FROM cronlatch_now c JOIN runs r ON r.id = $1 AND r.state = 'waiting'");

/// See `cronlatch_behind_backfill` in `postgres/functions`. It returns no row unless only a backfill is in the way.
pub const BEHIND_BACKFILL: &str = "
WITH rivals AS MATERIALIZED (
    SELECT o.job, o.state, o.trigger, o.token, o.backfill_until,
           o.job = $1 AND (o.target = $2 OR o.state <> 'waiting' AND '' IN (o.target, $2)) AS is_own,
           CASE WHEN NOT o.backlog THEN NULL
                WHEN o.backfill_until > c.now
                THEN iif(o.claimed_at <= strftime('%Y-%m-%dT%H:%M:%fZ', o.created_at, '2 seconds'), NULL, o.backfill_until)
                WHEN EXISTS (SELECT 1 FROM requests q WHERE q.id = o.origin AND q.is_backfill)
                     OR o.origin <> 'schedule'
                        AND EXISTS (SELECT 1 FROM requests q WHERE q.rerun_at = o.scheduled_at AND q.is_backfill)
                THEN coalesce(o.backfill_until, strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '1 hour')) END AS until,
           o.backfill_until > c.now
           AND coalesce(o.claimed_at > strftime('%Y-%m-%dT%H:%M:%fZ', o.created_at, '2 seconds'), true)
           AND NOT EXISTS (SELECT 1 FROM requests q WHERE q.rerun_at = o.scheduled_at AND q.is_backfill)
           AND EXISTS (
               SELECT 1 FROM jobs j JOIN runs e ON e.job = j.name AND e.scheduled_at = j.last_run_at
               WHERE j.name = o.job
                 AND julianday(e.finished_at) - julianday(e.started_at) > julianday(c.now) - julianday(o.created_at)
           ) AS would_run
    FROM cronlatch_now c CROSS JOIN runs o INDEXED BY runs_open_by_job
    WHERE o.state IN ('waiting', 'claimed', 'running')
      AND (o.job = $1 AND (o.target = $2 OR o.state <> 'waiting' AND '' IN (o.target, $2))
           OR o.resource = $3 OR instr(o.resource, $3 || '#slot') = 1)
), holders AS (
    SELECT count(*) AS count, min(s.slots) AS slots
    FROM cronlatch_now c CROSS JOIN distributed_locks l
    LEFT JOIN lock_slots s ON s.resource = l.resource AND s.token = l.token
    WHERE l.resource IN (SELECT $3 UNION SELECT resource FROM lock_slots WHERE lock = $3) AND l.released_at IS NULL
      AND l.expires_at > c.now AND NOT EXISTS (SELECT 1 FROM rivals v WHERE v.token = l.token AND v.until IS NOT NULL)
)
SELECT max(until) AS until FROM rivals
HAVING max(until) IS NOT NULL AND count(backfill_until) FILTER (WHERE is_own) < 1000
   AND count(*) FILTER (WHERE is_own AND (would_run OR until IS NULL AND (state <> 'waiting' OR trigger = 'retry'))) = 0
   AND NOT EXISTS (SELECT 1 FROM cronlatch_owed_cleanups WHERE job = $1 AND target = $2)
   AND count(DISTINCT job) FILTER (WHERE would_run) < (
       SELECT min(coalesce(slots, most), most) - count
       FROM holders, (SELECT coalesce($4, min(slots), 1) AS most FROM lock_limits WHERE lock = $3))";

pub const JOIN_BACKFILL: &str = "UPDATE runs SET backlog = true, backfill_until = $2 WHERE id = $1";

pub const MAKE_OWED: &str = "UPDATE runs SET owed = true, wait_until = $2, start_by = $2 WHERE id = $1";

pub const END_WAIT: &str = "UPDATE runs SET state = $2, reason = $3, finished_at = $4, wait_until = NULL WHERE id = $1";

/// See `cronlatch_other_waits` in `postgres/functions`.
#[rustfmt::skip]
pub const OTHER_WAITS: &str = concat!("
SELECT o.id FROM runs o INDEXED BY runs_open_by_job
LEFT JOIN runs u ON u.id = (SELECT origin FROM runs WHERE id = $1) AND ", policy!("same_host", "$2"), "
WHERE o.job = $2 AND o.target = $3 AND o.state IN ('waiting', 'claimed', 'running') AND o.state = 'waiting'
  AND o.id <> $1 AND o.owed = false AND ", is_for_host!("o", "u.host"), "
  AND (o.wait_until > (SELECT now FROM cronlatch_now) AND NOT o.is_held OR o.reason IN ('lock_held', 'replacing'))
LIMIT 1");

/// Gives a perishable run that joins the queue of its lock the job's `wait_for`, if it has one.
#[rustfmt::skip]
pub const WAIT_FOR_LOCK: &str = concat!("
UPDATE runs SET wait_until = coalesce(", plus_millis!("$2", policy!("lock_wait_ms", "runs.job")), ", wait_until)
WHERE id = $1 AND NOT owed");

pub const RECORD_HOLDER: &str =
    "UPDATE runs SET blocked_by = $2, held_by = $3, held_lock = $4, held_since = $5, held_left_ms = $6 WHERE id = $1";

pub const MARK_QUEUED: &str = "UPDATE runs SET is_queued = true WHERE id = $1";
