//! Statements for runs that were lost or waited too long.

/// Active runs that appear to have no live lock. Read-only, because there are almost never any.
pub const RECOVERABLE: &str = "SELECT cronlatch_now_v1() AS now, cronlatch_without_lock_v1(100) AS lost";

pub const MARK_LOST: &str = "SELECT * FROM cronlatch_lose_v3($1, $2)";

/// A perishable run that ends in the queue of its lock is skipped, unless the lock is free and no host has confirmed the
/// run's place. Any other run is missed, and so is a downstream run whose job has no `wait_for`.
pub const OVERDUE: &str = "
UPDATE runs
SET state = CASE WHEN o.is_skipped THEN 'skipped' ELSE 'missed' END,
    reason = CASE WHEN o.is_skipped THEN 'wait_timed_out' ELSE 'start_deadline' END,
    finished_at = cronlatch_now_v1()
FROM (
    SELECT r.id AS run, NOT r.owed AND (r.reason IN ('lock_held', 'replacing') OR EXISTS (
        SELECT FROM lock_waiters w WHERE w.waiter = r.id AND (
            w.seen_at > r.wait_until - interval '3 seconds'
            OR EXISTS (SELECT FROM distributed_locks l WHERE l.resource = w.lock AND l.expires_at > r.wait_until))
    )) AND (r.trigger <> 'after' OR (cronlatch_policy_v1(r.job)).lock_wait_ms IS NOT NULL) AS is_skipped
    FROM runs r WHERE r.state = 'waiting' AND r.wait_until <= cronlatch_now_v1()
    ORDER BY r.wait_until, r.id LIMIT 100 FOR UPDATE SKIP LOCKED) AS o
WHERE id = o.run
RETURNING id, job, scheduled_at, target, origin, attempt, resource, state, reason";
