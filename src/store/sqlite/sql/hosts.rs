//! Statements for host heartbeats, shared time zone rules, drains and sign-outs.

pub const HEARTBEAT: &str = "
INSERT INTO hosts (instance, name, version, labels, schedule_digest, clock_offset_ms, draining, stale_after_ms,
                   highest_token, tzdata_version, started_at, seen_at, tzdata_seen_at)
SELECT $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, c.now, c.now, c.now FROM cronlatch_now_v1 c WHERE true
ON CONFLICT (instance) DO UPDATE
SET version = excluded.version, labels = excluded.labels, schedule_digest = excluded.schedule_digest,
    clock_offset_ms = excluded.clock_offset_ms, draining = excluded.draining, stale_after_ms = excluded.stale_after_ms, highest_token = excluded.highest_token,
    seen_at = excluded.seen_at, tzdata_version = excluded.tzdata_version, tzdata_seen_at = excluded.seen_at";

pub const PRUNE_HOSTS: &str = "
DELETE FROM hosts
WHERE seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1),
                         '-' || max(86400, stale_after_ms * 2 / 1000.0) || ' seconds')";

/// Also deletes the crashed daemons that this one replaced, which would otherwise count as dead again.
pub const DELETE_HOST: &str = "
DELETE FROM hosts
WHERE instance = $1 OR seen_at < (SELECT own.started_at FROM hosts own WHERE own.instance = $1 AND own.name = hosts.name)";

pub const HOSTS: &str = "
SELECT instance, name, version, labels, schedule_digest, clock_offset_ms, draining, started_at, seen_at, stale_after_ms
FROM hosts
WHERE seen_at > strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1),
                         '-' || (stale_after_ms / 1000.0) || ' seconds')
ORDER BY instance";

pub const NOW: &str = "SELECT now FROM cronlatch_now_v1";

pub const HOST_TZDATA: &str = "
SELECT instance, name, stale_after_ms, CASE WHEN tzdata_seen_at = seen_at THEN tzdata_version END AS tzdata_version
FROM hosts h
WHERE seen_at > strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1),
                         '-' || (stale_after_ms / 1000.0) || ' seconds')
   OR tzdata_seen_at IS NOT seen_at AND NOT EXISTS (SELECT 1 FROM hosts n WHERE n.name = h.name AND n.seen_at > h.seen_at)
ORDER BY name, instance";

pub const RULES_STAMP: &str = "
SELECT count(*) AS total, max(effective_from) AS latest, (SELECT now FROM cronlatch_now_v1) AS now FROM time_zone_rules";

pub const RULES: &str = "
SELECT zone, revision, version, offsets, schedules, effective_from, switch_from FROM time_zone_rules ORDER BY zone, revision";

pub const ADD_RULES: &str = "
INSERT INTO time_zone_rules (zone, revision, version, offsets, schedules, effective_from, switch_from)
SELECT $1, $2, $3, $4, $5, strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+' || ($6 / 1000.0) || ' seconds'),
       strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+' || ($7 / 1000.0) || ' seconds')
FROM cronlatch_now_v1 c WHERE true
ON CONFLICT DO NOTHING";

pub const REGISTERED_SCHEDULES: &str =
    "SELECT DISTINCT schedule FROM job_progress WHERE schedule IS NOT NULL AND digest <> ''";

/// Updates an existing drain and keeps its start time.
pub const UPDATE_DRAIN: &str = "
UPDATE host_drains SET made_by = $2, reason = coalesce($3, reason) WHERE host = $1 AND drained_to IS NULL
RETURNING drained_from";

pub const DRAIN: &str = "
INSERT INTO host_drains (host, made_by, reason, drained_from) SELECT $1, $2, $3, now FROM cronlatch_now_v1
RETURNING drained_from";

pub const PRUNE_DRAINS: &str = "
DELETE FROM host_drains
WHERE drained_to < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), '-90 days')";

pub const IS_DRAINED: &str =
    "SELECT EXISTS (SELECT 1 FROM host_drains WHERE host = $1 AND drained_to IS NULL) AS is_drained";

pub const UNDRAIN: &str = "
UPDATE host_drains SET drained_to = max(drained_from, (SELECT now FROM cronlatch_now_v1))
WHERE host = $1 AND drained_to IS NULL
RETURNING host AS name, made_by, reason, drained_from, drained_to";

pub const DRAINS: &str = drains!();

pub const DRAINS_AT: &str = "
SELECT host AS name, made_by, reason, drained_from, drained_to FROM host_drains
WHERE drained_from <= $1 AND (drained_to IS NULL OR drained_to > $1) ORDER BY host, drained_from";

/// Counts active runs per host, using the index of open runs.
pub const ACTIVE_RUNS: &str = "
SELECT host AS name, count(*) AS running FROM runs
WHERE state IN ('waiting', 'claimed', 'running') AND state <> 'waiting' AND host IS NOT NULL GROUP BY host";

pub const SET_HOST_JOBS: &str = "
INSERT INTO host_jobs (host, schedule_digest, jobs, seen_at) VALUES ($1, $2, $3, (SELECT now FROM cronlatch_now_v1))
ON CONFLICT (host) DO UPDATE
SET schedule_digest = excluded.schedule_digest, jobs = excluded.jobs, seen_at = excluded.seen_at, forgotten = false";

/// Returns the jobs once for each digest, because most hosts have the same. There is always a row with the time.
pub const HOST_JOBS: &str = "
SELECT c.now, j.host, j.schedule_digest, j.seen_at, j.forgotten,
       CASE WHEN j.host IN (SELECT min(host) FROM host_jobs GROUP BY schedule_digest) THEN j.jobs END AS jobs
FROM cronlatch_now_v1 c LEFT JOIN host_jobs j ON true";

pub const FORGET_DAEMONS: &str = "DELETE FROM hosts WHERE name = $1";

pub const FORGET_HOST_JOBS: &str = "UPDATE host_jobs SET forgotten = true WHERE host = $1";

/// A row is kept for an extra day, because each host judges the expiry of a session by its own clock.
pub const PRUNE_SIGN_OUTS: &str = "
DELETE FROM sign_outs WHERE expires_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), '-1 day')";

pub const SIGN_OUT: &str = "INSERT INTO sign_outs (session, expires_at) VALUES ($1, $2) ON CONFLICT DO NOTHING";

pub const SIGN_OUTS: &str = "SELECT d.identity, s.session FROM database_identity d LEFT JOIN sign_outs s ON true";
