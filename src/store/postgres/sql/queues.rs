//! Statements for the queues and slots of locks.

pub const HOLD_IN_TURN: &str = concat!(
    "SELECT ",
    grant_columns!("g"),
    ", (cronlatch_ahead($1, $11, $14)).ahead < $14 AS is_near
FROM cronlatch_hold_in_turn($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13) AS g"
);

pub const HOLD_UNLESS_RESERVED: &str = concat!(
    "SELECT ",
    grant_columns!("g"),
    " FROM cronlatch_hold_unless_reserved($1, $2, $3, $4, $5, $6, $7, $8, $9) AS g"
);

pub const LEAVE_QUEUE: &str = "
WITH gone AS (DELETE FROM lock_waiters WHERE waiter = $2 AND lock = $1 RETURNING 1)
SELECT EXISTS (SELECT FROM gone) AND cronlatch_has_waiters($1) AS has_waiters";

pub const KEEP_PLACES: &str = "SELECT FROM cronlatch_keep_places($1, $2, $3)";

pub const WAITERS: &str = "
SELECT lock, waiter, since, slots, job, scheduled_at, is_present,
       host AS hold_host, made_by AS hold_user, command AS hold_command, pid AS hold_pid
FROM cronlatch_queue ORDER BY lock, since, waiter";

/// A run that was granted a lock with one slot holds it alone. That ends when its daemon gives the lock more slots,
/// unless the run is exclusive.
pub const SET_LIMITS: &str = "
WITH removed AS (DELETE FROM lock_limits WHERE instance = $1 AND lock <> ALL ($2)),
raised AS (
    UPDATE lock_slots s SET slots = NULL
    FROM runs r, unnest($2::text[], $3::integer[]) AS i (lock, slots)
    WHERE r.state IN ('claimed', 'running') AND r.instance = $1 AND s.resource = r.resource AND s.token = r.token
      AND s.slots = 1 AND i.slots > 1 AND s.lock IN (i.lock, i.lock || '@' || r.target)
      AND s.exclusive_token IS DISTINCT FROM s.token
)
INSERT INTO lock_limits (lock, instance, slots)
SELECT i.lock, $1, i.slots FROM unnest($2::text[], $3::integer[]) AS i (lock, slots)
ON CONFLICT (lock, instance) DO UPDATE SET slots = excluded.slots";

#[rustfmt::skip]
pub const LIMITS: &str = concat!("
SELECT lock, coalesce(min(slots) FILTER (WHERE is_setting), max(slots)) AS slots, min(slots) AS in_force FROM (
    SELECT m.lock, m.slots, true AS is_setting FROM lock_limits m JOIN hosts h ON h.instance = m.instance
    WHERE ", host_is_live!(postgres, "h"), "
    UNION ALL
    SELECT s.lock, s.slots, false FROM lock_slots s JOIN distributed_locks l ON l.resource = s.resource
    WHERE l.token = s.token AND l.expires_at > cronlatch_now() AND s.slots IS NOT NULL
    UNION ALL
    SELECT lock, slots, false FROM cronlatch_queue WHERE is_present AND is_ready
) AS limits
GROUP BY lock");

pub const PRUNE_QUEUES: &str = "
WITH places AS (
    DELETE FROM lock_waiters w
    WHERE seen_at NOT BETWEEN cronlatch_now() - interval '10 minutes' AND cronlatch_now() + interval '10 minutes'
      AND NOT EXISTS (SELECT FROM runs r WHERE r.id = w.waiter AND r.state = 'waiting' OFFSET 0)
), slots AS (
    DELETE FROM lock_slots s WHERE NOT EXISTS (SELECT FROM distributed_locks l WHERE l.resource = s.resource)
)
DELETE FROM lock_limits m WHERE NOT EXISTS (SELECT FROM hosts h WHERE h.instance = m.instance)";
