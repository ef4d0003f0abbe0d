//! The statement for host heartbeats.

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
                       highest_token, tzdata_version, started_at, seen_at)
    SELECT $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, c.now, c.now FROM cronlatch_now() AS c (now)
    ON CONFLICT (instance) DO UPDATE
    SET version = excluded.version, labels = excluded.labels, schedule_digest = excluded.schedule_digest,
        clock_offset_ms = excluded.clock_offset_ms, draining = excluded.draining,
        stale_after_ms = excluded.stale_after_ms, highest_token = excluded.highest_token, seen_at = excluded.seen_at,
        tzdata_version = excluded.tzdata_version
    RETURNING ",
    host_columns!(),
    "
), live AS (
    SELECT * FROM beat
    UNION ALL
    SELECT ",
    host_columns!(),
    " FROM hosts
    WHERE ",
    host_is_live!(postgres, "hosts"),
    " AND instance <> $1
)
SELECT live.*, counter.*, s.version AS schema_version, s.min_reader, cronlatch_now() AS now,
       (extract(epoch FROM cronlatch_now() - transaction_timestamp()) * 1000000)::bigint AS took_us
FROM swift CROSS JOIN cronlatch_schema s CROSS JOIN live CROSS JOIN (",
    counter!(),
    ") AS counter
ORDER BY live.instance"
);
