//! Statements for the lock timeline.
//!
//! Except in `TIMELINE_REACH`, `$1` is the creation time of the oldest row to read, and `$2` and `$3` are the start and
//! end of the time window.

/// If the window has more than `$3` runs or holds, the creation time at which reading must stop. Otherwise null.
pub const TIMELINE_REACH: &str = "
SELECT nullif(max(
    coalesce((SELECT created_at FROM runs WHERE created_at >= $1 AND created_at < $2
              ORDER BY created_at DESC LIMIT 1 OFFSET $3), ''),
    coalesce((SELECT acquired_at FROM holds WHERE acquired_at >= $1 AND acquired_at < $2
              ORDER BY acquired_at DESC LIMIT 1 OFFSET $3), '')), '') AS reach";

/// Runs created or finished in the window, and older ones that are still open. The unary `+` keeps the planner from
/// using the creation time index for open runs.
macro_rules! runs_in_window {
    ($columns:expr, $condition:expr) => {
        concat!(
            $columns,
            "
WHERE r.created_at >= $1 AND r.created_at < $3 AND (r.created_at >= $2 OR r.finished_at >= $2) AND ",
            $condition,
            " UNION ALL ",
            $columns,
            "
WHERE +r.created_at < $2 AND r.state IN ('waiting', 'claimed', 'running') AND ",
            $condition
        )
    };
}

/// The equivalent for holds by commands and API clients.
macro_rules! holds_in_window {
    () => {
        concat!(
            hold_columns!(),
            "
WHERE h.acquired_at >= $1 AND h.acquired_at < $3 AND h.ended_at >= $2
UNION ALL ",
            hold_columns!(),
            "
WHERE h.ended_at IS NULL AND h.acquired_at < $3 AND (e.ended_at IS NULL OR e.ended_at >= $2)"
        )
    };
}

/// Counts grants and blocked triggers per lock. A trigger counts toward the lock that blocked it, which is not always
/// its job's lock. The slots of a lock are selected, ranked and counted together; `family` must match `split_slot`.
pub const TIMELINE_LOCKS: &str = concat!(
    "WITH counted AS (
    SELECT lock, count(*) FILTER (WHERE was_held_off) AS held_off, count(*) FILTER (WHERE had_it) AS held,
           CASE WHEN lock GLOB '*[^ ]*#slot[2-9]' THEN substr(lock, 1, length(lock) - 6)
                WHEN lock GLOB '*[^ ]*#slot[1-9][0-9]' THEN substr(lock, 1, length(lock) - 7)
                WHEN lock GLOB '*[^ ]*#slot100' THEN substr(lock, 1, length(lock) - 8) ELSE lock END AS family
    FROM (",
    runs_in_window!(
        "SELECT coalesce(r.held_lock, r.resource) AS lock, r.token IS NOT NULL AND r.trigger <> 'retry' AS had_it,
       r.held_since IS NOT NULL AND coalesce(r.claimed_at, r.finished_at, $3) >= $2 AS was_held_off
FROM runs r",
        "true"
    ),
    " UNION ALL SELECT resource, true, false FROM (",
    holds_in_window!(),
    "))
    WHERE (had_it OR was_held_off) AND ($4 IS NULL OR substr(lock, 1, length($4)) = $4)
    GROUP BY lock
), totals AS (
    SELECT *, sum(held_off) OVER slots AS all_held_off, sum(held) OVER slots AS all_held
    FROM counted WHERE $4 IS NULL OR $4 IN (lock, family) WINDOW slots AS (PARTITION BY family)
), ranked AS (
    SELECT *, dense_rank() OVER (ORDER BY all_held_off DESC, all_held DESC, family) AS place FROM totals
)
SELECT lock, held_off, held, (SELECT max(place) FROM ranked) AS known FROM ranked WHERE place <= $5 ORDER BY place, lock"
);

/// Whether a run was short and uneventful, so that it appears only in an aggregate.
macro_rules! is_brief {
    () => {
        "(r.state = 'succeeded' AND r.retries = 0 AND r.taken_from IS NULL AND r.held_since IS NULL
    AND (julianday(r.finished_at) - julianday(r.claimed_at)) * 86400000 < $5)"
    };
}

/// The equivalent for holds by commands and API clients.
macro_rules! is_brief_hold {
    () => {
        "(coalesce(h.ending, '') = 'released' AND (julianday(h.ended_at) - julianday(h.acquired_at)) * 86400000 < $5)"
    };
}

/// Aggregates brief runs and holds. `$4` is the locks, `$5` the threshold for brief and `$6` the bucket width, both in
/// ms.
pub const TIMELINE_BRIEF: &str = concat!(
    "SELECT lock, count(*) AS count, min(begun) AS begun, max(ended) AS ended,
       CASE WHEN count(host) = count(*) AND min(host) = max(host) THEN min(host) END AS host,
       CASE WHEN min(what) = max(what) THEN min(what) END AS what, CASE WHEN count(*) = 1 THEN min(run) END AS run,
       CAST(round(sum(julianday(ended) - julianday(begun)) * 86400000) AS INTEGER) AS held_ms
FROM (
    SELECT r.resource AS lock, r.host, r.job AS what, r.id AS run, r.claimed_at AS begun, r.finished_at AS ended
    FROM runs r
    WHERE r.created_at >= $1 AND r.created_at < $3 AND r.finished_at >= $2
      AND r.resource IN (SELECT value FROM json_each($4)) AND ",
    is_brief!(),
    "
    UNION ALL
    SELECT h.resource, CASE WHEN h.owner LIKE h.host || '/%' THEN h.host END, h.made_by || ': ' || h.command, NULL,
           h.acquired_at, h.ended_at
    FROM holds h
    WHERE h.acquired_at >= $1 AND h.acquired_at < $3 AND h.ended_at >= $2
      AND h.resource IN (SELECT value FROM json_each($4)) AND ",
    is_brief_hold!(),
    "
)
GROUP BY lock, CAST((julianday(begun) - julianday($2)) * 86400000 / $6 AS INTEGER)"
);

/// The newest runs that are not brief. `$4` is the locks, `$5` the threshold for brief in ms and `$6` the row limit.
/// Without the unary `+`, SQLite scans the whole history in this order to find the open runs.
pub const TIMELINE_USES: &str = packed_lock_uses!(
    "SELECT * FROM (",
    runs_in_window!(
        lock_use_columns!(),
        concat!(
            "(r.resource IN (SELECT value FROM json_each($4)) OR r.held_lock IN (SELECT value FROM json_each($4)))
  AND NOT ",
            is_brief!()
        )
    ),
    ") told ORDER BY +created_at DESC LIMIT $6"
);

/// The equivalent for holds by commands and API clients.
pub const TIMELINE_HOLDS: &str = concat!(
    "SELECT * FROM (",
    holds_in_window!(),
    ") h
WHERE h.resource IN (SELECT value FROM json_each($4)) AND NOT ",
    is_brief_hold!(),
    "
ORDER BY +h.acquired_at DESC LIMIT $6"
);
