//! Statements for runs that were lost, were stopped by a shutdown or waited too long, and for their reruns.

/// Counts active runs without a live lock, and waiting runs past their deadline. A tombstone counts as live, which
/// gives a force-released run time to stop. Read-only, because there are almost never any.
pub const RECOVERABLE: &str = "
SELECT c.now,
       (SELECT count(*) FROM runs r
        WHERE r.state IN ('waiting', 'claimed', 'running') AND r.state <> 'waiting' AND NOT EXISTS (
            SELECT 1 FROM distributed_locks l
            WHERE l.resource = r.resource AND l.released_at IS NULL AND l.expires_at > c.now
              AND (l.token = r.token OR EXISTS (
                  SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = r.token)))) AS lost,
       (SELECT count(*) FROM runs
        WHERE state IN ('waiting', 'claimed', 'running') AND state = 'waiting' AND wait_until <= c.now) AS overdue
FROM cronlatch_now_v1 c";

pub const MARK_LOST: &str = "
UPDATE runs SET state = 'lost', finished_at = (SELECT now FROM cronlatch_now_v1), expired_at = (
    SELECT l.expires_at FROM distributed_locks l
    WHERE l.resource = runs.resource AND l.released_at IS NULL AND l.token = coalesce(
        (SELECT f.token FROM forced_releases f WHERE f.resource = runs.resource AND f.from_token = runs.token), runs.token)
), reason = coalesce(
    (SELECT f.words FROM cronlatch_forced_in_words_v1 f WHERE f.resource = runs.resource AND f.token = runs.token),
    (SELECT 'lease_expired; cancelled by ' || coalesce(q.made_by, '') || coalesce(': ' || q.reason, '') FROM requests q
     WHERE q.run = runs.id AND q.kind = 'cancel' AND q.replaced_by IS NULL),
    'lease_expired')
WHERE id IN (
    SELECT r.id FROM runs r CROSS JOIN cronlatch_now_v1 c
    WHERE r.state IN ('waiting', 'claimed', 'running') AND r.state <> 'waiting' AND NOT EXISTS (
        SELECT 1 FROM distributed_locks l
        WHERE l.resource = r.resource AND l.released_at IS NULL AND l.expires_at > c.now
          AND (l.token = r.token OR EXISTS (
              SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = r.token)))
    ORDER BY r.claimed_at, r.id LIMIT 100)
RETURNING id, job, scheduled_at, target, origin, attempt, host, resource, token, claimed_at, finished_at, reason,
          EXISTS (SELECT 1 FROM forced_releases f
                  WHERE f.resource = runs.resource AND f.from_token = runs.token) AS forced";

/// Queues the next attempt of a lost run if it has reruns left and no cancellation request. A run that was lost during
/// its retry delay keeps the rest of that delay.
pub const RERUN: &str = "
INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, reason, created_at, not_before,
                  wait_until, resource, start_deadline_ms, start_by, reruns_left, retries)
SELECT $2, l.job, l.scheduled_at, l.target, l.origin, l.attempt + 1, 'rerun', 'waiting', 'rerun', l.now, l.rest_of_pause,
       l.until, l.resource, l.start_deadline_ms, l.until, l.reruns_left - 1, l.retries
FROM (
    SELECT p.*, strftime('%Y-%m-%dT%H:%M:%fZ', coalesce(p.rest_of_pause, p.now),
                         '+' || (p.start_deadline_ms / 1000.0) || ' seconds') AS until
    FROM (
        SELECT r.*, c.now, CASE WHEN r.started_at IS NULL AND r.not_before > c.now THEN r.not_before END AS rest_of_pause
        FROM runs r CROSS JOIN cronlatch_now_v1 c WHERE r.id = $1
    ) p
) l
WHERE l.reruns_left > 0 AND NOT EXISTS (SELECT 1 FROM requests q WHERE q.run = l.id AND q.kind = 'cancel')
ON CONFLICT DO NOTHING
RETURNING id";

/// Whether the job of the run `r` has `on_crash = "rerun"`. Without reruns left, an earlier rerun shows it.
macro_rules! is_at_least_once {
    () => {
        "(r.reruns_left > 0 OR EXISTS (
    SELECT 1 FROM runs o
    WHERE o.job = r.job AND o.scheduled_at = r.scheduled_at AND o.target = r.target AND o.origin = r.origin
      AND o.trigger = 'rerun'))"
    };
}

/// See `cronlatch_give_back_v3` in `postgres/functions`.
pub const EXTEND_FOR_RESTART: &str = concat!(
    "
UPDATE runs AS r SET wait_until = max(r.start_by, c.until), start_by = max(r.start_by, c.until)
FROM (SELECT strftime('%Y-%m-%dT%H:%M:%fZ', now, '+7 days') AS until FROM cronlatch_now_v1) c
WHERE r.id = $1 AND r.state = 'waiting' AND r.reason = 'draining' AND r.attempt > 1 AND ",
    is_at_least_once!()
);

/// See `cronlatch_rerun_drained_v1` in `postgres/functions`.
pub const RERUN_DRAINED: &str = concat!("
INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, reason, created_at,
                  wait_until, resource, start_deadline_ms, start_by, reruns_left, retries)
SELECT $2, r.job, r.scheduled_at, r.target, r.origin, r.attempt + 1, 'rerun', 'waiting', 'rerun', c.now,
       c.until, r.resource, r.start_deadline_ms, c.until, r.reruns_left, r.retries
FROM runs r CROSS JOIN (SELECT now, strftime('%Y-%m-%dT%H:%M:%fZ', now, '+7 days') AS until FROM cronlatch_now_v1) c
WHERE r.id = $1 AND r.reason = 'drained' AND NOT EXISTS (SELECT 1 FROM requests q WHERE q.run = r.id AND q.kind = 'cancel')
  AND ", is_at_least_once!(), "
ON CONFLICT DO NOTHING");

pub const OVERDUE: &str = "
UPDATE runs
SET state = CASE WHEN reason IN ('lock_held', 'replacing') THEN 'skipped' ELSE 'missed' END,
    reason = CASE WHEN reason IN ('lock_held', 'replacing') THEN 'wait_timed_out' ELSE 'start_deadline' END,
    finished_at = (SELECT now FROM cronlatch_now_v1)
WHERE id IN (
    SELECT r.id FROM runs r CROSS JOIN cronlatch_now_v1 c
    WHERE r.state IN ('waiting', 'claimed', 'running') AND r.state = 'waiting' AND r.wait_until <= c.now
    ORDER BY r.wait_until, r.id LIMIT 100)
RETURNING id, job, scheduled_at, target, origin, attempt, resource, state, reason";
