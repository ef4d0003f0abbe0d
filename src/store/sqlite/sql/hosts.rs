//! Statements for host heartbeats, the clock and the check for a drain.

pub const HEARTBEAT: &str = "
INSERT INTO hosts (instance, name, version, labels, schedule_digest, clock_offset_ms, draining, stale_after_ms,
                   highest_token, tzdata_version, started_at, seen_at)
SELECT $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, c.now, c.now FROM cronlatch_now c WHERE true
ON CONFLICT (instance) DO UPDATE
SET version = excluded.version, labels = excluded.labels, schedule_digest = excluded.schedule_digest,
    clock_offset_ms = excluded.clock_offset_ms, draining = excluded.draining, stale_after_ms = excluded.stale_after_ms, highest_token = excluded.highest_token,
    seen_at = excluded.seen_at, tzdata_version = excluded.tzdata_version";

pub const PRUNE_HOSTS: &str = "
DELETE FROM hosts
WHERE seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now),
                         '-' || max(86400, stale_after_ms * 2 / 1000.0) || ' seconds')";

pub const NOW: &str = "SELECT now FROM cronlatch_now";

pub const IS_DRAINED: &str =
    "SELECT EXISTS (SELECT 1 FROM host_drains WHERE host = $1 AND drained_to IS NULL) AS is_drained";
