//! Statements for runs that were lost or were stopped by a shutdown, and for their reruns.

/// Counts active runs without a live lock, and finds a waiting run past its deadline. A tombstone counts as live, which
/// gives a force-released run time to stop. Read-only, because there are almost never any.
pub const RECOVERABLE: &str = "
SELECT c.now,
       (SELECT count(*) FROM runs r
        WHERE r.state IN ('waiting', 'claimed', 'running') AND r.state <> 'waiting' AND NOT EXISTS (
            SELECT 1 FROM distributed_locks l
            WHERE l.resource = r.resource AND l.released_at IS NULL AND l.expires_at > c.now
              AND (l.token = r.token OR EXISTS (
                  SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = r.token)))) AS lost,
       EXISTS (SELECT 1 FROM runs WHERE state = 'waiting' AND wait_until <= c.now) AS overdue,
       EXISTS (SELECT 1 FROM cronlatch_owed_cleanups) AS has_cleanups
FROM cronlatch_now c";

pub const MARK_LOST: &str = "
UPDATE runs SET state = 'lost', finished_at = (SELECT now FROM cronlatch_now), expired_at = (
    SELECT l.expires_at FROM distributed_locks l
    WHERE l.resource = runs.resource AND l.released_at IS NULL AND l.token = coalesce(
        (SELECT f.token FROM forced_releases f WHERE f.resource = runs.resource AND f.from_token = runs.token), runs.token)
), reason = coalesce(
    (SELECT f.words FROM cronlatch_forced_in_words f WHERE f.resource = runs.resource AND f.token = runs.token),
    (SELECT 'lease_expired; cancelled by ' || coalesce(q.made_by, '') || coalesce(': ' || q.reason, '') FROM requests q
     WHERE q.run = runs.id AND q.kind = 'cancel' AND q.replaced_by IS NULL),
    'lease_expired')
WHERE id IN (
    SELECT r.id FROM runs r CROSS JOIN cronlatch_now c
    WHERE r.state IN ('waiting', 'claimed', 'running') AND r.state <> 'waiting' AND NOT EXISTS (
        SELECT 1 FROM distributed_locks l
        WHERE l.resource = r.resource AND l.released_at IS NULL AND l.expires_at > c.now
          AND (l.token = r.token OR EXISTS (
              SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = r.token)))
    ORDER BY r.claimed_at, r.id LIMIT 100)
RETURNING id, job, scheduled_at, target, origin, attempt, host, resource, token, claimed_at, finished_at, reason,
          EXISTS (SELECT 1 FROM forced_releases f
                  WHERE f.resource = runs.resource AND f.from_token = runs.token) AS forced";

/// Queues the next attempt of a run that was lost or that a shutdown stopped. See `cronlatch_rerun` and
/// `cronlatch_rerun_drained` in `postgres/functions`.
pub const RERUN: &str = "
INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, reason, created_at, not_before,
                  wait_until, resource, start_deadline_ms, start_by, reruns_left, retries, backlog)
SELECT $2, r.job, r.scheduled_at, r.target, r.origin,
       (SELECT 1 + coalesce(max(n.attempt), r.attempt) FROM runs n
        WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target AND n.origin = r.origin
          AND n.attempt > r.attempt AND n.reason = 'late_success'),
       'rerun', 'waiting', 'rerun', c.now,
       CASE WHEN r.started_at IS NULL AND r.not_before > c.now THEN r.not_before END,
       c.now, r.resource, r.start_deadline_ms, c.now, r.reruns_left - (r.state = 'lost'), r.retries, r.backlog
FROM runs r CROSS JOIN cronlatch_now c
WHERE r.id = $1 AND NOT EXISTS (SELECT 1 FROM requests q WHERE q.run = r.id AND q.kind = 'cancel')
  AND (r.state = 'lost' AND r.reruns_left > 0
       OR r.state = 'cancelled' AND r.reason = 'drained' AND (r.reruns_left > 0 OR EXISTS (
           SELECT 1 FROM runs o
           WHERE o.job = r.job AND o.scheduled_at = r.scheduled_at AND o.target = r.target AND o.origin = r.origin
             AND o.trigger = 'rerun')))
ON CONFLICT DO NOTHING
RETURNING id";
