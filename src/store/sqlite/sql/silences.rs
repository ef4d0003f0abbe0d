//! Statements for overdue-job alerts.

/// `$1` is a JSON array of `[job, target, alert delay in ms]`.
pub(in crate::store::sqlite) const WATCH: &str = "
INSERT INTO silences AS s (job, target, alert_after_ms, watched_since)
SELECT i.value ->> 0, i.value ->> 1, i.value ->> 2, c.now FROM cronlatch_now_v1 c CROSS JOIN json_each($1) i
WHERE i.value ->> 2 IS NOT NULL
ON CONFLICT (job, target) DO UPDATE SET alert_after_ms = excluded.alert_after_ms
WHERE s.alert_after_ms <> excluded.alert_after_ms";

pub(in crate::store::sqlite) const WATCH_NO_MORE: &str = "
DELETE FROM silences WHERE (job, target) IN (
    SELECT i.value ->> 0, i.value ->> 1 FROM json_each($1) i WHERE i.value ->> 2 IS NULL)";

pub(in crate::store::sqlite) const SILENCES: &str = "
SELECT job, target, alert_after_ms, since, last_success, max(quiet_ms, 0) AS quiet_ms, is_paused, told_for,
       is_being_told OR recovery_is_told AS is_being_told, recovery_was_told
FROM cronlatch_silences_v1 ORDER BY job, target";

/// Takes the notification lease. An existing lease that would outlast a new one by more than its duration was written
/// while the clock was wrong, and is overridden.
pub(in crate::store::sqlite) const START_ALERT: &str = "
UPDATE silences AS s
SET teller = $3, telling_until = strftime('%Y-%m-%dT%H:%M:%fZ', c.now, ($4 / 1000.0) || ' seconds')
FROM cronlatch_silences_v1 v, cronlatch_now_v1 c
WHERE s.job = $1 AND s.target = $2 AND v.job = s.job AND v.target = s.target AND v.since = $5
  AND s.told_for IS $6
  AND (s.teller IS NULL OR s.teller = $3 OR s.telling_until <= c.now
       OR s.telling_until > strftime('%Y-%m-%dT%H:%M:%fZ', c.now, (2 * $4 / 1000.0) || ' seconds'))
RETURNING teller";

pub(in crate::store::sqlite) const STOP_ALERT: &str = "
UPDATE silences SET teller = NULL, telling_until = NULL, told_for = $4
WHERE job = $1 AND target = $2 AND teller = $3
RETURNING job";

/// Records a success, which ends the job's overdue period.
pub(in crate::store::sqlite) const FINISH_SILENCE: &str = "
UPDATE silences SET succeeded_at = max(coalesce(succeeded_at, ''), min($3, (SELECT now FROM cronlatch_now_v1)))
WHERE job = $1 AND target = $2";
