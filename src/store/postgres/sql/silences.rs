//! Statements for overdue-job alerts.

/// Checks whether any job has an overdue-job alert.
pub(in crate::store::postgres) const ANY_SILENCE: &str = "SELECT job FROM silences LIMIT 1";

/// The advisory lock excludes a registration that retires watermarks, which also deletes their `silences` rows.
pub(in crate::store::postgres) const WATCH: &str = "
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

pub(in crate::store::postgres) const SILENCES: &str = "
SELECT job, target, alert_after_ms, since, last_success, greatest(quiet_ms, 0) AS quiet_ms, is_paused, told_for,
       is_being_told OR recovery_is_told AS is_being_told, recovery_was_told
FROM cronlatch_silences_v1 ORDER BY job, target";

/// Takes the notification lease. `told_for` is checked under the row lock, so only one concurrent caller succeeds. An
/// existing lease that would outlast a new one by more than its duration was written while the clock was wrong, and is
/// overridden.
pub(in crate::store::postgres) const START_ALERT: &str = "
UPDATE silences s
SET teller = $3, telling_until = cronlatch_now_v1() + $4 * interval '1 millisecond'
FROM cronlatch_silences_v1 v
WHERE s.job = $1 AND s.target = $2 AND v.job = s.job AND v.target = s.target AND v.since = $5
  AND s.told_for IS NOT DISTINCT FROM $6
  AND (s.teller IS NULL OR s.teller = $3 OR s.telling_until <= cronlatch_now_v1()
       OR s.telling_until > cronlatch_now_v1() + 2 * $4 * interval '1 millisecond')
RETURNING s.teller";

pub(in crate::store::postgres) const STOP_ALERT: &str = "
UPDATE silences SET teller = NULL, telling_until = NULL, told_for = $4
WHERE job = $1 AND target = $2 AND teller = $3
RETURNING job";
