//! Statements for runs that were lost or waited too long.

/// Active runs that appear to have no live lock. Read-only, because there are almost never any.
pub const RECOVERABLE: &str = "SELECT cronlatch_now_v1() AS now, cronlatch_without_lock_v1(100) AS lost";

pub const MARK_LOST: &str = "SELECT * FROM cronlatch_lose_v3($1, $2)";

pub const OVERDUE: &str = "
UPDATE runs
SET state = CASE WHEN reason IN ('lock_held', 'replacing') THEN 'skipped' ELSE 'missed' END,
    reason = CASE WHEN reason IN ('lock_held', 'replacing') THEN 'wait_timed_out' ELSE 'start_deadline' END,
    finished_at = cronlatch_now_v1()
WHERE id IN (
    SELECT id FROM runs WHERE state = 'waiting' AND wait_until <= cronlatch_now_v1()
    ORDER BY wait_until, id LIMIT 100 FOR UPDATE SKIP LOCKED)
RETURNING id, job, scheduled_at, target, origin, attempt, resource, state, reason";
