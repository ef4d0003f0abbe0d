//! Statements for host heartbeats, shared time zone rules, drains and sign-outs.

macro_rules! host_columns {
    () => {
        "instance, name, version, labels, schedule_digest, clock_offset_ms, draining, started_at, seen_at, stale_after_ms"
    };
}

/// Records a heartbeat. Returns the live hosts, the token counter, the database time and the processing time since the
/// request arrived (`transaction_timestamp()`). The commit is asynchronous: the next heartbeat replaces a lost one, and
/// waiting for a flush or a standby would make the clock reading stale.
pub const HEARTBEAT: &str = concat!(
    "
WITH swift AS MATERIALIZED (
    SELECT set_config('synchronous_commit', 'off', true)
), beat AS (
    INSERT INTO hosts (instance, name, version, labels, schedule_digest, clock_offset_ms, draining, stale_after_ms,
                       highest_token, tzdata_version, started_at, seen_at, tzdata_seen_at)
    SELECT $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, c.now, c.now, c.now FROM cronlatch_now_v1() AS c (now)
    ON CONFLICT (instance) DO UPDATE
    SET version = excluded.version, labels = excluded.labels, schedule_digest = excluded.schedule_digest,
        clock_offset_ms = excluded.clock_offset_ms, draining = excluded.draining,
        stale_after_ms = excluded.stale_after_ms, highest_token = excluded.highest_token, seen_at = excluded.seen_at,
        tzdata_version = excluded.tzdata_version, tzdata_seen_at = excluded.seen_at
    RETURNING ",
    host_columns!(),
    "
), live AS (
    SELECT * FROM beat
    UNION ALL
    SELECT ",
    host_columns!(),
    " FROM hosts
    WHERE seen_at > cronlatch_now_v1() - stale_after_ms * interval '1 millisecond' AND instance <> $1
)
SELECT live.*, counter.*, cronlatch_now_v1() AS now,
       (extract(epoch FROM cronlatch_now_v1() - transaction_timestamp()) * 1000000)::bigint AS took_us
FROM swift CROSS JOIN live CROSS JOIN (",
    counter!(),
    ") AS counter
ORDER BY live.instance"
);

/// Also deletes the crashed daemons that this one replaced, which would otherwise count as dead again.
pub const DELETE_HOST: &str = "
DELETE FROM hosts
WHERE instance = $1 OR seen_at < (SELECT own.started_at FROM hosts own WHERE own.instance = $1 AND own.name = hosts.name)";

pub const HOSTS: &str = concat!(
    "SELECT ",
    host_columns!(),
    " FROM hosts WHERE seen_at > cronlatch_now_v1() - stale_after_ms * interval '1 millisecond' ORDER BY instance"
);

pub const HOST_TZDATA: &str = "
SELECT instance, name, stale_after_ms, CASE WHEN tzdata_seen_at = seen_at THEN tzdata_version END AS tzdata_version
FROM hosts h
WHERE seen_at > cronlatch_now_v1() - stale_after_ms * interval '1 millisecond'
   OR tzdata_seen_at IS DISTINCT FROM seen_at AND NOT EXISTS (SELECT FROM hosts n WHERE n.name = h.name AND n.seen_at > h.seen_at)
ORDER BY name COLLATE \"C\", instance";

pub const RULES_STAMP: &str = "SELECT total, latest, now FROM cronlatch_zone_rules_stamp_v1()";

pub const RULES: &str = "
SELECT zone, revision, version, offsets, schedules, effective_from, switch_from FROM time_zone_rules ORDER BY zone, revision";

pub const ADD_RULES: &str = "SELECT cronlatch_add_zone_rules_v1($1, $2, $3, $4, $5, $6, $7)";

pub const REGISTERED_SCHEDULES: &str =
    "SELECT DISTINCT schedule FROM job_progress WHERE schedule IS NOT NULL AND digest <> ''";

pub const DRAIN: &str = "SELECT * FROM cronlatch_drain_v1($1, $2, $3)";

pub const UNDRAIN: &str = "
UPDATE host_drains SET drained_to = greatest(drained_from, cronlatch_now_v1()) WHERE host = $1 AND drained_to IS NULL
RETURNING host AS name, made_by, reason, drained_from, drained_to";

pub const DRAINS: &str = drains!();

pub const DRAINS_AT: &str = "
SELECT host AS name, made_by, reason, drained_from, drained_to FROM host_drains
WHERE drained_from <= $1 AND (drained_to IS NULL OR drained_to > $1) ORDER BY host, drained_from";

/// Counts active runs per host, using the index of open runs.
pub const ACTIVE_RUNS: &str = "
SELECT host AS name, count(*) AS running FROM runs
WHERE state IN ('claimed', 'running') AND host IS NOT NULL GROUP BY host";

pub const SET_HOST_JOBS: &str = "
INSERT INTO host_jobs (host, schedule_digest, jobs, seen_at) VALUES ($1, $2, $3, cronlatch_now_v1())
ON CONFLICT (host) DO UPDATE
SET schedule_digest = excluded.schedule_digest, jobs = excluded.jobs, seen_at = excluded.seen_at, forgotten = false";

/// Returns the jobs once for each digest, because most hosts have the same. There is always a row with the time.
pub const HOST_JOBS: &str = "
SELECT c.now, j.host, j.schedule_digest, j.seen_at, j.forgotten,
       CASE WHEN j.host IN (SELECT min(host) FROM host_jobs GROUP BY schedule_digest) THEN j.jobs END AS jobs
FROM (SELECT cronlatch_now_v1() AS now) c LEFT JOIN host_jobs j ON true";

/// The deletion checks the heartbeat again, in case one arrives meanwhile.
pub const FORGET_HOST: &str = "
WITH host AS MATERIALIZED (
    SELECT $1::text AS name WHERE NOT EXISTS (
        SELECT FROM hosts WHERE name = $1 AND seen_at > cronlatch_now_v1() - stale_after_ms * interval '1 millisecond')
), daemons AS (
    DELETE FROM hosts
    WHERE name = (SELECT name FROM host) AND seen_at <= cronlatch_now_v1() - stale_after_ms * interval '1 millisecond'
), jobs AS (
    UPDATE host_jobs SET forgotten = true WHERE host = (SELECT name FROM host)
), drain AS (
    UPDATE host_drains SET drained_to = greatest(drained_from, cronlatch_now_v1())
    WHERE host = (SELECT name FROM host) AND drained_to IS NULL
)
SELECT name FROM host";

/// A row is kept for an extra day, because each host judges the expiry of a session by its own clock.
pub const SIGN_OUT: &str = "
WITH pruned AS (
    DELETE FROM sign_outs WHERE expires_at < (SELECT cronlatch_now_v1()) - interval '1 day'
)
INSERT INTO sign_outs (session, expires_at) VALUES ($1, $2) ON CONFLICT DO NOTHING";

pub const SIGN_OUTS: &str =
    "SELECT d.identity, s.session::text AS session FROM database_identity d LEFT JOIN sign_outs s ON true";
