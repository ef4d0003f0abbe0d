//! Statements for the notification outbox.

/// `$1` is a JSON array of `[job, digest, successes]`.
pub const SUBSCRIBE: &str = "
INSERT OR IGNORE INTO subscriptions (job, digest, successes)
SELECT value ->> 0, value ->> 1, value ->> 2 FROM json_each($1)";

pub const ENQUEUE: &str = "
INSERT INTO notifications (id, job, target, destination, event, payload, host, created_at, due_at)
SELECT $1, $2, $3, $4, $5, $6, $7, c.now, c.now FROM cronlatch_now_v1 c WHERE 1
ON CONFLICT (id, destination) DO NOTHING";

/// Steps from one queue to the next in the index, so that a backlog costs nothing. With one row comparison, SQLite
/// would read through the rows of the current queue.
pub const QUEUE_HEADS: &str = "
WITH RECURSIVE heads (seq) AS (
    SELECT (SELECT seq FROM notifications WHERE ended_at IS NULL ORDER BY job, target, destination, seq LIMIT 1)
    UNION ALL
    SELECT coalesce(
        (SELECT seq FROM notifications WHERE ended_at IS NULL AND job = h.job AND target = h.target
         AND destination > h.destination ORDER BY destination, seq LIMIT 1),
        (SELECT seq FROM notifications WHERE ended_at IS NULL AND job = h.job AND target > h.target
         ORDER BY target, destination, seq LIMIT 1),
        (SELECT seq FROM notifications WHERE ended_at IS NULL AND job > h.job
         ORDER BY job, target, destination, seq LIMIT 1))
    FROM heads JOIN notifications h ON h.seq = heads.seq
)
SELECT seq, job, target, destination, event, host, tries, created_at, due_at,
       coalesce(tried_at, created_at) AS written_at, (SELECT now FROM cronlatch_now_v1) AS now
FROM notifications WHERE seq IN (SELECT seq FROM heads)";

pub const LEASE: &str = "
UPDATE notifications
SET tries = tries + 1, tried_at = (SELECT now FROM cronlatch_now_v1),
    due_at = strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), ($3 / 1000.0) || ' seconds')
WHERE seq = $1 AND tries = $2 AND ended_at IS NULL
RETURNING payload, EXISTS (
    SELECT 1 FROM notifications later
    WHERE later.job = notifications.job AND later.target = notifications.target
      AND later.destination = notifications.destination AND later.seq > $1 AND later.ended_at IS NULL) AS blocks_others";

pub const POSTPONE: &str = "
UPDATE notifications
SET error = $4, due_at = strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), ($3 / 1000.0) || ' seconds')
WHERE seq = $1 AND tries = $2 + 1 AND ended_at IS NULL";

pub const CLOSE: &str = "
UPDATE notifications SET ended_at = (SELECT now FROM cronlatch_now_v1), error = $2 WHERE seq = $1 AND ended_at IS NULL";

pub const DELETE: &str = "DELETE FROM notifications WHERE seq = $1";

/// Three minutes cover a command that times out, and the removal of outcomes that no host wants.
pub const UNDELIVERED: &str = "
SELECT job, target, destination, ended_at IS NOT NULL AS is_abandoned, count(*) AS count, min(created_at) AS since,
       max(error) AS error
FROM notifications CROSS JOIN cronlatch_now_v1 c
WHERE (ended_at IS NULL OR error IS NOT NULL AND ended_at > strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-1 day'))
  AND NOT (destination = '' AND event = 'succeeded')
GROUP BY job, target, destination, ended_at IS NOT NULL, c.now
HAVING max(error) IS NOT NULL OR min(created_at) < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-3 minutes')
ORDER BY 1, 2, 3, 4";

pub const DISCARD: &str = "
DELETE FROM notifications WHERE job = $1 AND destination = $2 AND (ended_at IS NULL OR error IS NOT NULL) RETURNING seq";

/// The notification that a run is taking too long stays until the run ends, so that it is not queued again.
pub const PRUNE_CLOSED: &str = "
DELETE FROM notifications WHERE seq IN (
    SELECT n.seq FROM notifications n CROSS JOIN cronlatch_now_v1 c
    WHERE n.ended_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-1 day')
      AND NOT (n.event = 'too_long' AND n.job IN (SELECT job FROM runs WHERE state IN ('waiting', 'claimed', 'running')))
    LIMIT 5000)";

/// A daemon registers a definition before it subscribes, so the old subscriptions of a job that was just registered
/// stay. So do those of a job that has an unfinished run.
pub const PRUNE_SUBSCRIPTIONS: &str = "
DELETE FROM subscriptions
WHERE job NOT IN (SELECT job FROM runs WHERE state IN ('waiting', 'claimed', 'running'))
  AND NOT EXISTS (
    SELECT 1 FROM job_definitions d CROSS JOIN cronlatch_now_v1 c
    WHERE d.job = subscriptions.job
      AND (d.digest = subscriptions.digest OR d.seen_at > strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-10 minutes')))";
