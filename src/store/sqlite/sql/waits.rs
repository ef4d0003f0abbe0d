//! Statements that read the facts about waiting runs. They mirror `functions/waits.sql` on PostgreSQL.

/// Selects the facts about the waiting runs among `$ids`, a query for a column `id`.
#[rustfmt::skip]
macro_rules! waits {
    ($ids:expr) => {
        concat!("
SELECT c.now, r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.trigger, r.created_at, r.wait_until,
       r.not_before, r.resource, r.retries, r.owed, r.is_held, r.is_queued, r.start_deadline_ms,
       ", policy!("lock_wait_ms", "r.job"), " AS lock_wait_ms, ", policy!("owed_wait_ms", "r.job"), " AS owed_wait_ms,
       q.parameters, q.rerun_of, q.rerun_at, coalesce(q.even_if_paused, false) AS overrides_pause,
       ", required_host!("r"), " AS required_host, (SELECT u.finished_at FROM runs u WHERE u.id = r.origin) AS upstream_ended_at,
       CASE WHEN r.trigger = 'after' THEN (", chain!(), " SELECT max(scheduled_at) FROM chain) END AS chain_began_at,
       r.trigger = 'after' AND r.owed AND EXISTS (", chain!(), "
           SELECT 1 FROM chain h CROSS JOIN runs f
           WHERE h.origin = 'schedule' AND f.job = h.job AND f.scheduled_at = h.scheduled_at AND f.target = r.target
             AND f.origin = h.origin AND f.attempt = 1 AND f.trigger = 'schedule'
             AND h.backfill_until IS NULL) AS follows_on_time_run,
       CASE WHEN NOT r.owed AND ", policy!("max_backlog", "r.job"), " > 0 THEN (
           SELECT count(*) FROM runs o INDEXED BY runs_open_by_job
           WHERE o.job = r.job AND o.state IN ('waiting', 'claimed', 'running') AND o.state = 'waiting'
             AND o.target = r.target AND o.owed = true AND o.trigger IN ('schedule', 'catch_up')
       ) >= ", policy!("max_backlog", "r.job"), " ELSE false END AS is_backlog_full,
       CASE WHEN NOT r.owed AND (r.is_held OR r.wait_until <= c.now) THEN max(
           coalesce((SELECT p.edited_at FROM job_progress p WHERE p.job = r.job AND p.target = r.target), r.scheduled_at),
           coalesce((SELECT max(o.scheduled_at) FROM runs o
                     WHERE o.job = r.job AND o.scheduled_at > r.scheduled_at AND o.target = r.target
                       AND o.origin = 'schedule' AND o.reason = 'already_waiting'), r.scheduled_at)
       ) ELSE r.scheduled_at END AS stands_for,
       r.owed AND ", owes_older!("r.job", "r.target", "r.scheduled_at", "r.trigger", "$1"), " AS is_behind,
       EXISTS (SELECT 1 FROM pauses s WHERE s.job = r.job AND coalesce(s.paused_until > r.scheduled_at, true))
       OR EXISTS (SELECT 1 FROM pause_windows s WHERE s.job = r.job AND NOT s.is_applied AND s.starts_at <= c.now)
           AS has_pauses,
       w.lock, w.slots, w.since AS queued_at,
       (SELECT v.is_ready FROM cronlatch_queue v WHERE v.waiter = w.waiter AND v.lock = w.lock) AS is_ready
FROM cronlatch_now c CROSS JOIN runs r
LEFT JOIN requests q ON q.id = r.origin AND q.kind = 'start'
LEFT JOIN lock_waiters w ON w.waiter = r.id
WHERE r.id IN (", $ids, ") AND +r.state = 'waiting'")
    };
}

/// The run `r` and the runs upstream of it. The first of them has the latest time, because a manual rerun has the time of
/// its request. It also has the `backfill_until` of any of them.
macro_rules! chain {
    () => {
        "WITH RECURSIVE chain (job, scheduled_at, origin, backfill_until) AS (
               SELECT r.job, r.scheduled_at, r.origin, r.backfill_until
               UNION ALL
               SELECT u.job, u.scheduled_at, u.origin, coalesce(u.backfill_until, h.backfill_until)
               FROM chain h CROSS JOIN runs u WHERE u.id = h.origin)"
    };
}

macro_rules! expired {
    ($most:literal) => {
        concat!(
            "SELECT id FROM runs INDEXED BY runs_waiting_by_deadline
    WHERE state = 'waiting' AND wait_until <= (SELECT now FROM cronlatch_now) ORDER BY wait_until LIMIT ",
            $most
        )
    };
}

/// The waiting runs `o` of job `u.job` in the group `k` that host `$1` may take.
#[rustfmt::skip]
macro_rules! group {
    () => {
        concat!("SELECT o.id FROM runs o INDEXED BY runs_open_by_job
        WHERE o.job = u.job AND o.state IN ('waiting', 'claimed', 'running') AND o.state = 'waiting'
          AND o.target = k.target AND o.is_held = k.is_held AND ", is_for_host!("o", "$1"))
    };
}

/// Without the `+ 0` in its limit, SQLite would compile this statement again each time that it runs.
#[rustfmt::skip]
pub const HEADS: &str = waits!(concat!("
    WITH RECURSIVE locks (lock) AS (
        SELECT min(lock) FROM lock_waiters
        UNION ALL
        SELECT (SELECT min(p.lock) FROM lock_waiters p WHERE p.lock > l.lock) FROM locks l WHERE l.lock IS NOT NULL
    ), unqueued (job) AS (
        SELECT min(job) FROM runs INDEXED BY runs_unqueued WHERE state = 'waiting' AND NOT is_queued
        UNION ALL
        SELECT (SELECT min(o.job) FROM runs o INDEXED BY runs_unqueued
                WHERE o.state = 'waiting' AND NOT o.is_queued AND o.job > u.job)
        FROM unqueued u WHERE u.job IS NOT NULL
    ), kinds (target, is_held) AS (VALUES ('', false), ('', true), ($1, false), ($1, true))
    SELECT x.id FROM locks l CROSS JOIN runs x WHERE x.id IN (
        SELECT p.waiter FROM lock_waiters p CROSS JOIN runs o
        WHERE p.lock = l.lock AND o.id = p.waiter AND +o.state = 'waiting' AND +o.target IN ('', $1)
          AND ", is_for_host!("o", "$1"), "
        ORDER BY p.since, p.waiter LIMIT $2 + 0)
    UNION ALL
    SELECT x.id FROM unqueued u CROSS JOIN kinds k CROSS JOIN runs x
    WHERE NOT x.is_queued AND x.id IN (", group!(), " AND o.owed = false)
    UNION ALL
    SELECT x.id FROM unqueued u CROSS JOIN kinds k CROSS JOIN runs x
    WHERE NOT x.is_queued AND x.id = (", group!(), " AND o.owed = true ORDER BY o.scheduled_at LIMIT 1)
    UNION ALL
    SELECT id FROM (", expired!("1"), ")"));

#[rustfmt::skip]
pub const FOR_HOST: &str = waits!(concat!("
    SELECT x.id FROM cronlatch_now c CROSS JOIN runs x INDEXED BY runs_waiting_by_deadline
    WHERE x.state = 'waiting' AND x.target IN ('', $1) AND ", is_for_host!("x", "$1"), "
      AND NOT (x.owed AND ", owes_older!("x.job", "x.target", "x.scheduled_at", "x.trigger", "$1"), ")"));

pub const OF_JOBS: &str = waits!(
    "SELECT id FROM runs INDEXED BY runs_open_by_job
    WHERE job IN (SELECT value FROM json_each($2)) AND state IN ('waiting', 'claimed', 'running') AND state = 'waiting'"
);

pub const EXPIRED: &str = waits!(expired!("$2"));
