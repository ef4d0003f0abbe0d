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
    WHERE job = $1 AND target = $2 AND told_through <= cronlatch_now_v1()
), own AS (
    SELECT id, state, finished_at AS ended, scheduled_at AS at, 1::bigint AS count FROM (
        SELECT id, state, finished_at, scheduled_at FROM runs r
        WHERE job = $1 AND target = $2 AND scheduled_at = $3::timestamptz AND origin = $4
          AND state <> 'skipped' AND (state <> 'cancelled' OR reason = 'drained')
          AND (state <> 'missed' OR reason = ANY($6::text[]))
        ORDER BY attempt DESC LIMIT 1
    ) decides
    WHERE state IN ('succeeded', 'failed', 'lost', 'missed', 'cancelled')
    UNION ALL
    SELECT NULL, 'missed', recorded_at, range_to, count FROM (
        SELECT recorded_at, range_to, count FROM trigger_ranges
        WHERE job = $1 AND target = $2 AND range_to = $3 AND range_from = $5::timestamptz AND kind = 'missed'
          AND reason = ANY($6::text[])
        ORDER BY id DESC LIMIT 1
    ) decides
), recent AS (
    SELECT scheduled_at, target, origin, attempt, state, reason, finished_at FROM runs
    WHERE job = $1 AND EXISTS (SELECT FROM own WHERE state <> 'succeeded' OR (SELECT recovery_due FROM told))
    ORDER BY scheduled_at DESC LIMIT 10000
), decisive AS (
    SELECT state, finished_at, scheduled_at,
           row_number() OVER (PARTITION BY scheduled_at, origin ORDER BY attempt DESC) AS place
    FROM recent
    WHERE target = $2 AND state <> 'skipped' AND (state <> 'cancelled' OR reason = 'drained')
      AND (state <> 'missed' OR reason = ANY($6::text[]))
), outcomes AS (
    SELECT state, finished_at AS ended, scheduled_at AS at, 1::bigint AS count FROM decisive
    WHERE place = 1 AND state IN ('succeeded', 'failed', 'lost', 'missed', 'cancelled')
    UNION ALL
    SELECT 'missed', recorded_at, range_to, count FROM trigger_ranges
    WHERE job = $1 AND target = $2 AND kind = 'missed' AND reason = ANY($6::text[])
), success AS (
    SELECT s.ended, s.at FROM outcomes s CROSS JOIN own LEFT JOIN told ON true
    WHERE s.state = 'succeeded' AND (s.ended, s.at) < (own.ended, own.at)
      AND (own.state <> 'succeeded' OR s.ended < told.through)
    ORDER BY s.ended DESC, s.at DESC LIMIT 1
)
SELECT own.state AS own_state, own.ended AS own_ended, success.ended AS last_success,
       told.through, coalesce(told.recovery_due, false) AS recovery_due,
       EXISTS (
           SELECT FROM notices
           WHERE job = $1 AND target = $2 AND telling_until > cronlatch_now_v1()
             AND telling_until <= cronlatch_now_v1() + interval '5 minutes') AS is_being_told,
       CASE WHEN own.state = 'succeeded' THEN 0 ELSE own.count END + (
           SELECT coalesce(sum(f.count), 0)::bigint FROM outcomes f
           WHERE f.state <> 'succeeded' AND (f.ended, f.at) < (own.ended, own.at)
             AND (success.ended IS NULL OR (f.ended, f.at) > (success.ended, success.at))) AS failures,
       r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.trigger, r.state, r.host, r.resource, r.token,
       r.claimed_at, r.started_at, r.finished_at, r.wait_until, r.not_before, r.exit_code, r.signal, r.reason,
       r.blocked_by, r.output_tail, r.cpu_ms, r.memory_peak_kib
FROM own LEFT JOIN told ON true LEFT JOIN success ON true LEFT JOIN runs r ON r.id = own.id";

/// Takes the notification lease. An existing lease that has more than five minutes left was written
/// while the clock was wrong, and is overridden.
pub const CLAIM_NOTIFICATION: &str = "
INSERT INTO notices (job, target, teller, telling_until)
VALUES ($1, $2, $3, cronlatch_now_v1() + $4 * interval '1 millisecond')
ON CONFLICT (job, target) DO UPDATE SET teller = EXCLUDED.teller, telling_until = EXCLUDED.telling_until
WHERE (notices.teller IS NULL OR notices.teller = EXCLUDED.teller OR notices.telling_until <= cronlatch_now_v1()
       OR notices.telling_until > cronlatch_now_v1() + interval '5 minutes')
  AND CASE WHEN notices.told_through <= cronlatch_now_v1() THEN notices.told_through END IS NOT DISTINCT FROM $5
RETURNING teller";

pub const RELEASE_NOTIFICATION: &str = "
UPDATE notices
SET teller = NULL, telling_until = NULL,
    told_through = CASE WHEN $4::timestamptz IS NULL THEN told_through ELSE least($4, cronlatch_now_v1()) END,
    recovery_due = coalesce($5, recovery_due)
WHERE job = $1 AND target = $2 AND teller = $3
RETURNING job";

/// Deletes the notification state of jobs that no longer have a watermark.
pub const PRUNE_NOTICES: &str = "
DELETE FROM notices WHERE NOT EXISTS (
    SELECT FROM job_progress p WHERE p.job = notices.job AND p.target = notices.target)";

/// Checks whether any job has an overdue-job alert.
pub const ANY_ALERT: &str = "SELECT job FROM silences LIMIT 1";

/// The advisory lock excludes a registration that retires watermarks, which also deletes their `silences` rows.
pub const WATCH: &str = "
WITH turn AS MATERIALIZED (
    SELECT pg_advisory_xact_lock_shared(1668246384, 0)
), i AS MATERIALIZED (
    SELECT i.* FROM turn CROSS JOIN unnest($1::text[], $2::text[], $3::bigint[]) AS i (job, target, after_ms)
), gone AS (
    DELETE FROM silences s USING i WHERE s.job = i.job AND s.target = i.target AND i.after_ms IS NULL
)
INSERT INTO silences AS s (job, target, alert_after_ms, watched_since)
SELECT i.job, i.target, i.after_ms, cronlatch_now_v1()
FROM i LEFT JOIN silences k ON k.job = i.job AND k.target = i.target
WHERE i.after_ms IS NOT NULL AND k.alert_after_ms IS DISTINCT FROM i.after_ms
ORDER BY i.job, i.target
ON CONFLICT (job, target) DO UPDATE SET alert_after_ms = excluded.alert_after_ms
WHERE s.alert_after_ms <> excluded.alert_after_ms";

pub const ALERT_STATES: &str = "
SELECT job, target, alert_after_ms, since, last_success, greatest(quiet_ms, 0) AS quiet_ms, is_paused, told_for,
       is_being_told OR recovery_is_told AS is_being_told, recovery_was_told
FROM cronlatch_silences_v1 ORDER BY job, target";

/// Takes the notification lease. `told_for` is checked under the row lock, so only one concurrent caller succeeds. An
/// existing lease that has more than five minutes left was written while the clock was wrong, and is
/// overridden.
pub const CLAIM_ALERT: &str = "
UPDATE silences s
SET teller = $3, telling_until = cronlatch_now_v1() + $4 * interval '1 millisecond'
FROM cronlatch_silences_v1 v
WHERE s.job = $1 AND s.target = $2 AND v.job = s.job AND v.target = s.target AND v.since = $5
  AND s.told_for IS NOT DISTINCT FROM $6
  AND (s.teller IS NULL OR s.teller = $3 OR s.telling_until <= cronlatch_now_v1()
       OR s.telling_until > cronlatch_now_v1() + interval '5 minutes')
RETURNING s.teller";

pub const RELEASE_ALERT: &str = "
UPDATE silences SET teller = NULL, telling_until = NULL, told_for = $4
WHERE job = $1 AND target = $2 AND teller = $3
RETURNING job";
