//! Statements for deciding which host sends a failure, recovery or overdue-job alert.

/// Reads a job's notification state as of one trigger or missed range.
///
/// A trigger's outcome is that of its newest attempt that is, or may become, an outcome. Other attempts are compared
/// within the `recent` window, so that no plan reads the whole table. The window bounds the work for a job that is
/// skipped repeatedly, and is not read for a success with no recovery notification due. A notification lease that was
/// written while the clock was wrong is ignored.
pub const NOTIFICATION_STATE: &str = "
WITH told AS (
    SELECT told_through AS through, recovery_due FROM notices
    WHERE job = $1 AND target = $2 AND told_through <= (SELECT now FROM cronlatch_now_v1)
), own AS (
    SELECT id, state, finished_at AS ended, scheduled_at AS at, 1 AS count FROM (
        SELECT id, state, finished_at, scheduled_at FROM runs r
        WHERE job = $1 AND target = $2 AND scheduled_at = $3 AND origin = $4
          AND state <> 'skipped' AND (state <> 'cancelled' OR reason = 'drained')
          AND (state <> 'missed' OR reason IN (SELECT value FROM json_each($6)))
        ORDER BY attempt DESC LIMIT 1
    ) decides
    WHERE state IN ('succeeded', 'failed', 'lost', 'missed', 'cancelled')
    UNION ALL
    SELECT NULL, 'missed', recorded_at, range_to, count FROM (
        SELECT recorded_at, range_to, count FROM trigger_ranges
        WHERE job = $1 AND target = $2 AND range_to = $3 AND range_from = $5 AND kind = 'missed'
          AND reason IN (SELECT value FROM json_each($6))
        ORDER BY id DESC LIMIT 1
    ) decides
), recent AS (
    SELECT scheduled_at, target, origin, attempt, state, reason, finished_at FROM runs
    WHERE job = $1 AND EXISTS (SELECT 1 FROM own WHERE state <> 'succeeded' OR (SELECT recovery_due FROM told))
    ORDER BY scheduled_at DESC LIMIT 10000
), decisive AS (
    SELECT state, finished_at, scheduled_at,
           row_number() OVER (PARTITION BY scheduled_at, origin ORDER BY attempt DESC) AS place
    FROM recent
    WHERE target = $2 AND state <> 'skipped' AND (state <> 'cancelled' OR reason = 'drained')
      AND (state <> 'missed' OR reason IN (SELECT value FROM json_each($6)))
), outcomes AS (
    SELECT state, finished_at AS ended, scheduled_at AS at, 1 AS count FROM decisive
    WHERE place = 1 AND state IN ('succeeded', 'failed', 'lost', 'missed', 'cancelled')
    UNION ALL
    SELECT 'missed', recorded_at, range_to, count FROM trigger_ranges
    WHERE job = $1 AND target = $2 AND kind = 'missed' AND reason IN (SELECT value FROM json_each($6))
), success AS (
    SELECT s.ended, s.at FROM outcomes s CROSS JOIN own LEFT JOIN told ON 1
    WHERE s.state = 'succeeded' AND (s.ended, s.at) < (own.ended, own.at)
      AND (own.state <> 'succeeded' OR s.ended < told.through)
    ORDER BY s.ended DESC, s.at DESC LIMIT 1
)
SELECT own.state AS own_state, own.ended AS own_ended, success.ended AS last_success,
       told.through, coalesce(told.recovery_due, 0) AS recovery_due,
       EXISTS (
           SELECT 1 FROM notices
           WHERE job = $1 AND target = $2 AND telling_until > (SELECT now FROM cronlatch_now_v1)
             AND telling_until <= strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), '5 minutes')) AS is_being_told,
       CASE WHEN own.state = 'succeeded' THEN 0 ELSE own.count END + (
           SELECT coalesce(sum(f.count), 0) FROM outcomes f
           WHERE f.state <> 'succeeded' AND (f.ended, f.at) < (own.ended, own.at)
             AND (success.ended IS NULL OR (f.ended, f.at) > (success.ended, success.at))) AS failures,
       r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.trigger, r.state, r.host, r.resource, r.token,
       r.claimed_at, r.started_at, r.finished_at, r.wait_until, r.not_before, r.exit_code, r.signal, r.reason,
       r.blocked_by, r.output_tail, r.cpu_ms, r.memory_peak_kib
FROM own LEFT JOIN told ON 1 LEFT JOIN success ON 1 LEFT JOIN runs r ON r.id = own.id";

/// Takes the notification lease. An existing lease that has more than five minutes left was written
/// while the clock was wrong, and is overridden.
pub const CLAIM_NOTIFICATION: &str = "
INSERT INTO notices (job, target, teller, telling_until)
SELECT $1, $2, $3, strftime('%Y-%m-%dT%H:%M:%fZ', c.now, ($4 / 1000.0) || ' seconds') FROM cronlatch_now_v1 c WHERE 1
ON CONFLICT (job, target) DO UPDATE SET teller = excluded.teller, telling_until = excluded.telling_until
WHERE (notices.teller IS NULL OR notices.teller = excluded.teller
       OR notices.telling_until <= (SELECT now FROM cronlatch_now_v1)
       OR notices.telling_until > strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), '5 minutes'))
  AND CASE WHEN notices.told_through <= (SELECT now FROM cronlatch_now_v1) THEN notices.told_through END IS $5
RETURNING teller";

pub const RELEASE_NOTIFICATION: &str = "
UPDATE notices
SET teller = NULL, telling_until = NULL,
    told_through = CASE WHEN $4 IS NULL THEN told_through ELSE min($4, (SELECT now FROM cronlatch_now_v1)) END,
    recovery_due = coalesce($5, recovery_due)
WHERE job = $1 AND target = $2 AND teller = $3
RETURNING job";

/// Deletes the notification state of jobs that no longer have a watermark.
pub const PRUNE_NOTICES: &str = "
DELETE FROM notices WHERE NOT EXISTS (
    SELECT 1 FROM job_progress p WHERE p.job = notices.job AND p.target = notices.target)";

/// `$1` is a JSON array of `[job, target, alert delay in ms]`.
pub const WATCH: &str = "
INSERT INTO silences AS s (job, target, alert_after_ms, watched_since)
SELECT i.value ->> 0, i.value ->> 1, i.value ->> 2, c.now FROM cronlatch_now_v1 c CROSS JOIN json_each($1) i
WHERE i.value ->> 2 IS NOT NULL
ON CONFLICT (job, target) DO UPDATE SET alert_after_ms = excluded.alert_after_ms
WHERE s.alert_after_ms <> excluded.alert_after_ms";

pub const UNWATCH: &str = "
DELETE FROM silences WHERE (job, target) IN (
    SELECT i.value ->> 0, i.value ->> 1 FROM json_each($1) i WHERE i.value ->> 2 IS NULL)";

pub const ALERT_STATES: &str = "
SELECT job, target, alert_after_ms, since, last_success, max(quiet_ms, 0) AS quiet_ms, is_paused, told_for,
       is_being_told OR recovery_is_told AS is_being_told, recovery_was_told
FROM cronlatch_silences_v1 ORDER BY job, target";

/// Takes the notification lease. An existing lease that has more than five minutes left was written
/// while the clock was wrong, and is overridden.
pub const CLAIM_ALERT: &str = "
UPDATE silences AS s
SET teller = $3, telling_until = strftime('%Y-%m-%dT%H:%M:%fZ', c.now, ($4 / 1000.0) || ' seconds')
FROM cronlatch_silences_v1 v, cronlatch_now_v1 c
WHERE s.job = $1 AND s.target = $2 AND v.job = s.job AND v.target = s.target AND v.since = $5
  AND s.told_for IS $6
  AND (s.teller IS NULL OR s.teller = $3 OR s.telling_until <= c.now
       OR s.telling_until > strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '5 minutes'))
RETURNING teller";

pub const RELEASE_ALERT: &str = "
UPDATE silences SET teller = NULL, telling_until = NULL, told_for = $4
WHERE job = $1 AND target = $2 AND teller = $3
RETURNING job";

/// Records a success, which ends the job's overdue period.
pub const RECORD_SUCCESS: &str = "
UPDATE silences SET succeeded_at = max(coalesce(succeeded_at, ''), min($3, (SELECT now FROM cronlatch_now_v1)))
WHERE job = $1 AND target = $2";
