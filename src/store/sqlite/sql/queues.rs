//! Statements for the queues and slots of locks.

macro_rules! live_limits {
    () => {
        concat!("lock_limits m JOIN hosts h ON h.instance = m.instance WHERE ", host_is_live!(sqlite, "h"))
    };
}

/// The unreleased slots of a lock, oldest first, or one row without a slot. `$2` lists the names of the caller's slots.
pub const SLOT_HOLDERS: &str = concat!(
    "
SELECT c.now, l.resource, l.owner, l.token, l.acquired_at, l.expires_at, r.id AS lock_run, s.slots,
       EXISTS (SELECT 1 FROM lock_waiters WHERE lock = $1) AS has_waiters,
       EXISTS (SELECT 1 FROM cleanups WHERE lock = $1) AS has_cleanups,
       (SELECT min(m.slots) FROM ",
    live_limits!(),
    " AND m.lock = $1) AS daemon_slots
FROM cronlatch_now c
LEFT JOIN distributed_locks l ON l.released_at IS NULL AND l.resource IN (
    SELECT value FROM json_each($2) UNION SELECT resource FROM lock_slots WHERE lock = $1)
LEFT JOIN lock_slots s ON s.resource = l.resource
    AND s.token = coalesce((SELECT f.from_token FROM forced_releases f WHERE f.token = l.token), l.token)
LEFT JOIN runs r ON r.resource = l.resource AND r.token = l.token AND r.state IN ('waiting', 'claimed', 'running')
                AND r.state IN ('claimed', 'running')
ORDER BY l.acquired_at"
);

/// The owed cleanups of a lock, in the form of its holders. They include those that are left to the daemon of owner `$2`,
/// whose claim may arrive before its heartbeat when it returns.
pub const OWED_CLEANUPS: &str = "
SELECT c.now, o.resource, o.owner, o.token, o.created_at AS acquired_at, c.now AS expires_at, NULL AS lock_run, o.is_alone
FROM cronlatch_owed_cleanups o CROSS JOIN cronlatch_now c WHERE o.lock = $1
UNION ALL
SELECT c.now, o.resource, 'the unfinished on_stop of job ' || o.job, o.token, o.created_at, c.now, NULL, o.is_alone
FROM cleanups o JOIN hosts d ON d.name = o.host CROSS JOIN cronlatch_now c
WHERE o.lock = $1 AND o.is_for_own_host AND instr($2, d.name || '/' || d.instance || '/') = 1";

/// Counts up to `$3` waiters that come before `$2`. A caller that is not in the queue comes last.
pub const AHEAD: &str = "
SELECT count(*) AS ahead, min(slots) AS slots FROM (
    SELECT q.slots FROM cronlatch_queue q
    WHERE q.lock = $1 AND q.is_present AND q.is_ready
      AND (q.since, q.waiter) < (coalesce((SELECT since FROM lock_waiters WHERE waiter = $2 AND lock = $1), 'z'), $2)
    LIMIT $3)";

/// The first waiter for all slots that comes before `$2`, in the form of a holder. `held_by` reads the owner's text.
pub const EXCLUSIVE_WAITER: &str = "
SELECT c.now, q.lock AS resource, 0 AS token, q.since AS acquired_at, c.now AS expires_at,
       'the exclusive waiter' || coalesce(' ' || q.host || ' ' || q.made_by || ': ' || q.command, '') AS owner,
       CASE WHEN q.job IS NOT NULL THEN q.waiter END AS lock_run
FROM cronlatch_queue q CROSS JOIN cronlatch_now c
WHERE q.lock = $1 AND q.slots = 1 AND q.is_present AND q.is_ready
  AND (q.since, q.waiter) < (coalesce((SELECT since FROM lock_waiters WHERE waiter = $2 AND lock = $1), 'z'), $2)
ORDER BY q.since, q.waiter LIMIT 1";

/// Returns a row if the run `$1` and the holder `$2` belong to the backlog of one job, such as a backfill. A trigger that
/// a backlog holds up joins it, but was due on its own, so that is contention.
pub const SAME_BACKLOG: &str = "
SELECT 1 FROM runs r CROSS JOIN runs h
WHERE r.id = $1 AND h.id = $2 AND r.backlog AND r.trigger <> 'schedule' AND h.backlog
  AND h.job = r.job AND h.target = r.target";

/// Returns a row if a waiter could take the slot `$1` of the lock `$2`.
pub const READY_WAITER: &str =
    "SELECT 1 FROM cronlatch_queue WHERE lock IN ($1, $2) AND is_present AND is_ready LIMIT 1";

/// A caller that asked for a slot by its own name leaves the record of that slot's lock alone.
pub const END_TURN: &str = "
DELETE FROM lock_waiters WHERE waiter = $4;
INSERT INTO lock_slots (resource, lock, slots, token)
SELECT $2, $1, $3, $5 WHERE $1 NOT GLOB 'job:*' AND NOT ($1 GLOB '*[0-9]' AND rtrim($1, '0123456789') GLOB '*#slot')
ON CONFLICT (resource) DO UPDATE SET token = excluded.token, slots = excluded.slots";

pub const MARK_EXCLUSIVE: &str = "
UPDATE runs SET exclusive = true WHERE id = $1;
UPDATE holds SET exclusive = true WHERE token = $3;
UPDATE lock_slots SET exclusive_token = $3 WHERE resource = $2";

/// Rewrites a confirmed place at most twice a second. The clock has only milliseconds, so a new place is put after the
/// last one explicitly.
macro_rules! join_queue {
    ($waiters:expr) => {
        concat!(
            "
INSERT INTO lock_waiters (waiter, lock, slots, host, made_by, command, pid, seen_at, since)
SELECT i.*, c.now, max(c.now, coalesce((
    SELECT strftime('%Y-%m-%dT%H:%M:%fZ', max(w.since), '+0.001 seconds') FROM lock_waiters w WHERE w.lock = i.lock), ''))
FROM (",
            $waiters,
            ") i CROSS JOIN cronlatch_now c WHERE true
ON CONFLICT (waiter, lock) DO UPDATE SET seen_at = excluded.seen_at, slots = excluded.slots
WHERE seen_at NOT BETWEEN strftime('%Y-%m-%dT%H:%M:%fZ', excluded.seen_at, '-0.5 seconds') AND excluded.seen_at"
        )
    };
}

pub const QUEUE_COMMAND: &str = join_queue!("SELECT $1, $2 AS lock, $3, $4, $5, $6, $7");

pub const KEEP_PLACES: &str = join_queue!(concat!(
    "SELECT run, lock, slots, NULL, NULL, NULL, NULL FROM ",
    json_table!("$1", [run, lock, slots])
));

pub const LEAVE_QUEUE: &str = "DELETE FROM lock_waiters WHERE waiter = $2 AND lock = $1";

pub const WAITERS: &str = "
SELECT lock, waiter, since, slots, job, scheduled_at, is_present,
       host AS hold_host, made_by AS hold_user, command AS hold_command, pid AS hold_pid
FROM cronlatch_queue ORDER BY lock, since, waiter";

/// A run that was granted a lock with one slot holds it alone. That ends when its daemon gives the lock more slots,
/// unless the run is exclusive.
pub const SET_LIMITS: &str = "
DELETE FROM lock_limits WHERE instance = $1;
UPDATE lock_slots AS s SET slots = NULL
FROM runs r, json_each($2) i
WHERE r.state IN ('waiting', 'claimed', 'running') AND r.instance = $1 AND s.resource = r.resource AND s.token = r.token
  AND s.slots = 1 AND i.value > 1 AND s.lock IN (i.key, i.key || '@' || r.target) AND s.exclusive_token IS NOT s.token;
INSERT INTO lock_limits (lock, instance, slots) SELECT key, $1, value FROM json_each($2)";

pub const LIMITS: &str = concat!(
    "
SELECT lock, coalesce(min(slots) FILTER (WHERE is_setting), max(slots)) AS slots, min(slots) AS in_force FROM (
    SELECT m.lock, m.slots, true AS is_setting FROM ",
    live_limits!(),
    "
    UNION ALL
    SELECT s.lock, s.slots, false FROM lock_slots s JOIN distributed_locks l ON l.resource = s.resource
    WHERE l.token = s.token AND l.expires_at > (SELECT now FROM cronlatch_now) AND s.slots IS NOT NULL
    UNION ALL
    SELECT lock, slots, false FROM cronlatch_queue WHERE is_present AND is_ready
) AS limits
GROUP BY lock"
);

pub const PRUNE_QUEUES: &str = "
DELETE FROM lock_waiters
WHERE abs(julianday(seen_at) - julianday((SELECT now FROM cronlatch_now))) > 10.0 / 1440
  AND NOT EXISTS (SELECT 1 FROM runs r WHERE r.id = waiter AND r.state = 'waiting');
DELETE FROM lock_slots WHERE resource NOT IN (SELECT resource FROM distributed_locks);
DELETE FROM lock_limits WHERE instance NOT IN (SELECT instance FROM hosts)";
