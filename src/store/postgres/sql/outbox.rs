//! Statements for the notification outbox.

/// Rows are inserted in key order, so that daemons that start together cannot deadlock.
pub const SUBSCRIBE: &str = "
INSERT INTO subscriptions (job, digest, successes)
SELECT * FROM unnest($1::text[], $2::text[], $3::boolean[]) EXCEPT SELECT job, digest, successes FROM subscriptions
ORDER BY 1, 2, 3
ON CONFLICT DO NOTHING";

pub const ENQUEUE: &str = "
INSERT INTO notifications (id, job, target, destination, event, payload, host, created_at, due_at)
SELECT $1, $2, $3, $4, $5, $6, $7, c.now, c.now FROM cronlatch_now_v1() AS c (now)
ON CONFLICT (id, destination) DO NOTHING";

/// Steps from one queue to the next in the index, so that a backlog costs nothing.
pub const QUEUE_HEADS: &str = "
WITH RECURSIVE heads AS (
    (SELECT job, target, destination, seq FROM notifications WHERE ended_at IS NULL ORDER BY 1, 2, 3, 4 LIMIT 1)
    UNION ALL
    SELECT n.* FROM heads h CROSS JOIN LATERAL (
        SELECT job, target, destination, seq FROM notifications
        WHERE ended_at IS NULL AND (job, target, destination) > (h.job, h.target, h.destination)
        ORDER BY 1, 2, 3, 4 LIMIT 1) n
)
SELECT seq, job, target, destination, event, host, tries, created_at, due_at,
       coalesce(tried_at, created_at) AS written_at, cronlatch_now_v1() AS now
FROM notifications WHERE seq = ANY (ARRAY(SELECT seq FROM heads))";

pub const LEASE: &str = "
UPDATE notifications
SET tries = tries + 1, tried_at = cronlatch_now_v1(),
    due_at = cronlatch_now_v1() + $3 * interval '1 millisecond'
WHERE seq = $1 AND tries = $2 AND ended_at IS NULL
RETURNING payload, EXISTS (
    SELECT FROM notifications later
    WHERE later.job = notifications.job AND later.target = notifications.target
      AND later.destination = notifications.destination AND later.seq > $1 AND later.ended_at IS NULL) AS blocks_others";

pub const POSTPONE: &str = "
UPDATE notifications
SET error = $4, due_at = cronlatch_now_v1() + $3 * interval '1 millisecond'
WHERE seq = $1 AND tries = $2 + 1 AND ended_at IS NULL";

pub const CLOSE: &str = "
UPDATE notifications SET ended_at = cronlatch_now_v1(), error = $2 WHERE seq = $1 AND ended_at IS NULL";

pub const DELETE: &str = "DELETE FROM notifications WHERE seq = $1";

/// Three minutes cover a command that times out, and the removal of outcomes that no host wants.
pub const UNDELIVERED: &str = "
SELECT job, target, destination, ended_at IS NOT NULL AS is_abandoned, count(*) AS count, min(created_at) AS since,
       max(error) AS error
FROM notifications CROSS JOIN cronlatch_now_v1() AS c (now)
WHERE (ended_at IS NULL OR error IS NOT NULL AND ended_at > c.now - interval '1 day')
  AND NOT (destination = '' AND event = 'succeeded')
GROUP BY job, target, destination, ended_at IS NOT NULL, c.now
HAVING max(error) IS NOT NULL OR min(created_at) < c.now - interval '3 minutes'
ORDER BY 1, 2, 3, 4";

pub const DISCARD: &str = "
DELETE FROM notifications WHERE job = $1 AND destination = $2 AND (ended_at IS NULL OR error IS NOT NULL) RETURNING seq";

/// The notification that a run is taking too long stays until the run ends, so that it is not queued again.
pub const PRUNE_CLOSED: &str = "
DELETE FROM notifications WHERE seq IN (
    SELECT n.seq FROM notifications n CROSS JOIN cronlatch_now_v1() AS c (now)
    WHERE n.ended_at < c.now - interval '1 day'
      AND NOT (n.event = 'too_long' AND n.job IN (SELECT job FROM runs WHERE state IN ('waiting', 'claimed', 'running')))
    LIMIT 5000)";

/// A daemon registers a definition before it subscribes, so the old subscriptions of a job that was just registered
/// stay. So do those of a job that has an unfinished run.
pub const PRUNE_SUBSCRIPTIONS: &str = "
DELETE FROM subscriptions
WHERE job NOT IN (SELECT job FROM runs WHERE state IN ('waiting', 'claimed', 'running'))
  AND NOT EXISTS (
    SELECT FROM job_definitions d CROSS JOIN cronlatch_now_v1() AS c (now)
    WHERE d.job = subscriptions.job
      AND (d.digest = subscriptions.digest OR d.seen_at > c.now - interval '10 minutes'))";
