//! Statements for host heartbeats and time zone rules.

pub(in crate::store::sqlite) const BEAT: &str = "
INSERT INTO hosts (instance, name, version, labels, schedule_digest, clock_offset_ms, draining, stale_after_ms,
                   highest_token, tzdata_version, started_at, seen_at, tzdata_seen_at)
SELECT $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, c.now, c.now, c.now FROM cronlatch_now_v1 c WHERE true
ON CONFLICT (instance) DO UPDATE
SET version = excluded.version, labels = excluded.labels, schedule_digest = excluded.schedule_digest,
    clock_offset_ms = excluded.clock_offset_ms, draining = excluded.draining, stale_after_ms = excluded.stale_after_ms, highest_token = excluded.highest_token,
    seen_at = excluded.seen_at, tzdata_version = excluded.tzdata_version, tzdata_seen_at = excluded.seen_at";

pub(in crate::store::sqlite) const FORGET_DEAD: &str = "
DELETE FROM hosts
WHERE seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1),
                         '-' || max(86400, stale_after_ms * 2 / 1000.0) || ' seconds')";

pub(in crate::store::sqlite) const LEAVE: &str = "DELETE FROM hosts WHERE instance = $1";

pub(in crate::store::sqlite) const HOSTS: &str = "
SELECT instance, name, version, labels, schedule_digest, clock_offset_ms, draining, started_at, seen_at, stale_after_ms
FROM hosts
WHERE seen_at > strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1),
                         '-' || (stale_after_ms / 1000.0) || ' seconds')
ORDER BY instance";

pub(in crate::store::sqlite) const NOW: &str = "SELECT now FROM cronlatch_now_v1";

pub(in crate::store::sqlite) const HOST_TZDATA: &str = "
SELECT instance, name, stale_after_ms, CASE WHEN tzdata_seen_at = seen_at THEN tzdata_version END AS tzdata_version
FROM hosts h
WHERE seen_at > strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1),
                         '-' || (stale_after_ms / 1000.0) || ' seconds')
   OR tzdata_seen_at IS NOT seen_at AND NOT EXISTS (SELECT 1 FROM hosts n WHERE n.name = h.name AND n.seen_at > h.seen_at)
ORDER BY name, instance";

pub(in crate::store::sqlite) const RULES_STAMP: &str = "
SELECT count(*) AS total, max(effective_from) AS latest, (SELECT now FROM cronlatch_now_v1) AS now FROM time_zone_rules";

pub(in crate::store::sqlite) const RULES: &str = "
SELECT zone, revision, version, offsets, schedules, effective_from, switch_from FROM time_zone_rules ORDER BY zone, revision";

pub(in crate::store::sqlite) const ADD_RULES: &str = "
INSERT INTO time_zone_rules (zone, revision, version, offsets, schedules, effective_from, switch_from)
SELECT $1, $2, $3, $4, $5, strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+' || ($6 / 1000.0) || ' seconds'),
       strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+' || ($7 / 1000.0) || ' seconds')
FROM cronlatch_now_v1 c WHERE true
ON CONFLICT DO NOTHING";

pub(in crate::store::sqlite) const REGISTERED_SCHEDULES: &str =
    "SELECT DISTINCT schedule FROM job_progress WHERE schedule IS NOT NULL AND digest <> ''";
