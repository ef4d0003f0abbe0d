//! Queries that list the run history, one for each index.
//!
//! Each is planned for its actual parameters, so the planner drops unused filters. Avoid two bounds on one column where
//! one is unknown at planning time: the planner would expect almost no rows, and read all runs of a job in order to
//! sort them.

macro_rules! history_columns {
    () => {
        "
SELECT id, job, scheduled_at, target, origin, attempt, trigger, state, host, resource, token, claimed_at, started_at,
       finished_at, wait_until, not_before, exit_code, signal, reason, blocked_by, output_tail,
       cpu_ms, memory_peak_kib
FROM runs
"
    };
}

pub const RUNS_BY_ID: &str = concat!(history_columns!(), "WHERE id = ANY($1::uuid[])");

/// The newest runs of each given job, using the trigger index. Omits their output because there are many rows.
pub const NEWEST_OF_EACH: &str = "
SELECT r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.trigger, r.state, r.host, r.resource, r.token,
       r.claimed_at, r.started_at, r.finished_at, r.wait_until, r.not_before, r.exit_code, r.signal, r.reason,
       r.blocked_by, NULL::text AS output_tail, r.cpu_ms, r.memory_peak_kib
FROM unnest($1::text[]) AS wanted (name) CROSS JOIN LATERAL (
    SELECT n.* FROM runs n WHERE n.job = wanted.name ORDER BY n.scheduled_at DESC LIMIT $2) r
ORDER BY r.job, r.scheduled_at DESC, r.id DESC";

/// The newest runs by ID, for filters that match often enough among recent rows.
pub const HISTORY: &str = concat!(
    history_columns!(),
    "WHERE ($1::text IS NULL OR job = $1) AND ($2::text IS NULL OR state = $2)
  AND ($3::timestamptz IS NULL OR scheduled_at >= $3) AND id < coalesce($4::uuid, 'ffffffff-ffff-ffff-ffff-ffffffffffff')
ORDER BY id DESC LIMIT $5"
);

/// Runs since a given time, by creation time. A trigger is claimed at most one second early.
pub const HISTORY_SINCE: &str = concat!(
    history_columns!(),
    "WHERE created_at >= $3::timestamptz - interval '1 second'
  AND ($1::text IS NULL OR job = $1) AND ($2::text IS NULL OR state = $2) AND scheduled_at >= $3
  AND ($4::uuid IS NULL OR (created_at, id) < (SELECT b.created_at, b.id FROM runs b WHERE b.id = $4))
ORDER BY created_at DESC, id DESC LIMIT $5"
);

/// The runs of one job, using the trigger index.
pub const HISTORY_OF_JOB: &str = concat!(
    history_columns!(),
    "WHERE job = $1 AND ($2::text IS NULL OR state = $2) AND ($3::timestamptz IS NULL OR scheduled_at >= $3)
  AND ($4::uuid IS NULL OR (scheduled_at, id) < (SELECT b.scheduled_at, b.id FROM runs b WHERE b.id = $4))
ORDER BY scheduled_at DESC, id DESC LIMIT $5"
);

/// Runs that ended other than in success. These are rare and have their own index.
pub const HISTORY_UNSUCCESSFUL: &str = concat!(
    history_columns!(),
    "WHERE state IN ('failed', 'cancelled', 'lost', 'skipped', 'missed') AND state = $2
  AND ($3::timestamptz IS NULL OR created_at >= $3 - interval '1 second')
  AND ($1::text IS NULL OR job = $1) AND ($3::timestamptz IS NULL OR scheduled_at >= $3)
  AND ($4::uuid IS NULL OR (created_at, id) < (SELECT b.created_at, b.id FROM runs b WHERE b.id = $4))
ORDER BY created_at DESC, id DESC LIMIT $5"
);

/// Open runs, which are few. They are materialized before sorting, or the planner may scan the whole primary key for
/// its order.
pub const HISTORY_OPEN: &str = concat!(
    "WITH found AS MATERIALIZED (
    SELECT r.id AS found_id FROM runs r WHERE r.state IN ('waiting', 'claimed', 'running') AND r.state = $2
)",
    history_columns!(),
    "JOIN found ON found_id = id
WHERE ($1::text IS NULL OR job = $1) AND ($3::timestamptz IS NULL OR scheduled_at >= $3)
  AND id < coalesce($4::uuid, 'ffffffff-ffff-ffff-ffff-ffffffffffff')
ORDER BY id DESC LIMIT $5"
);

/// The key of `runs_by_id_end`: the ID's first digits, which stay the same for hours, then its last digits reversed.
macro_rules! id_end {
    () => {
        "(left(r.id::text, 6) || reverse(right(r.id::text, 12))) COLLATE \"C\""
    };
}

/// Runs whose ID has a given suffix. Probes `runs_by_id_end` for every time prefix between the first and the last run.
/// If a wrong clock has put those more than ten years apart, it first finds the prefixes that have runs. Falls back to
/// a scan while the index is missing after an upgrade. The matches are passed as an array, for which the planner
/// expects few rows. Otherwise it would scan the whole primary key for its order.
pub const HISTORY_BY_ID_SUFFIX: &str = concat!(
    "WITH RECURSIVE indexed AS MATERIALIZED (
    SELECT EXISTS (SELECT FROM pg_index WHERE indexrelid = to_regclass('runs_by_id_end') AND indisvalid) AS is_there
), span AS MATERIALIZED (
    SELECT ('x' || left((SELECT id FROM runs ORDER BY id LIMIT 1)::text, 6))::bit(24)::integer AS first,
           ('x' || left((SELECT id FROM runs ORDER BY id DESC LIMIT 1)::text, 6))::bit(24)::integer AS last
), stretches (past) AS (
    SELECT '' FROM indexed, span WHERE is_there AND last - first >= 20000
    UNION ALL
    SELECT (SELECT left(r.id::text, 6) || 'g' FROM runs r WHERE ",
    id_end!(),
    " > past ORDER BY ",
    id_end!(),
    " LIMIT 1)
    FROM stretches WHERE past IS NOT NULL
), begun (past) AS (
    SELECT left(past, 6) FROM stretches WHERE past <> ''
    UNION ALL
    SELECT lpad(to_hex(n), 6, '0')
    FROM indexed, span, generate_series(first, CASE WHEN last - first < 20000 THEN last END) n WHERE is_there
), found AS MATERIALIZED (
    SELECT found_id FROM begun CROSS JOIN LATERAL (
        SELECT r.id AS found_id FROM runs r
        WHERE ",
    id_end!(),
    " >= past || $7::text AND ",
    id_end!(),
    " < past || $7::text || 'g'
        OFFSET 0) r
    WHERE replace(found_id::text, '-', '') LIKE '%' || $6::text
    UNION ALL
    SELECT found_id FROM indexed CROSS JOIN LATERAL (
        SELECT r.id AS found_id FROM runs r
        WHERE NOT is_there AND replace(r.id::text, '-', '') LIKE '%' || $6::text
        OFFSET 0) r
)",
    history_columns!(),
    "WHERE id = ANY (ARRAY(SELECT found_id FROM found)) AND ($1::text IS NULL OR job = $1) AND ($2::text IS NULL OR state = $2)
  AND ($3::timestamptz IS NULL OR scheduled_at >= $3) AND ($4::uuid IS NULL OR id < $4)
ORDER BY id DESC LIMIT $5"
);

/// Ranges of triggers without runs. Filtering by a state other than `missed` matches none. `$5` is the last run of the
/// previous page, which showed the ranges that end later.
pub const MISSED: &str = "
SELECT job, target, kind, range_from, range_to, count, reason, recorded_at FROM trigger_ranges
WHERE ($1::text IS NULL OR job = $1) AND ($2::timestamptz IS NULL OR range_to >= $2)
  AND ($3::text IS NULL OR kind = $3)
  AND ($5::uuid IS NULL OR range_to <= (SELECT b.scheduled_at FROM runs b WHERE b.id = $5))
ORDER BY id DESC LIMIT $4";

/// Selects the newest `$limit` ended runs with one key of a `runs_ended_by_*` index.
///
/// The key is an expression that only one index has, which leaves the planner no choice of index. The subqueries hide
/// the bounds and the limit from it: if it expected fewer rows than the limit, it would read and sort all matches.
macro_rules! ended {
    ($key:literal, $limit:literal) => {
        concat!(
            "(SELECT scheduled_at, id FROM runs WHERE state || '' NOT IN ('waiting', 'claimed', 'running') AND ",
            $key,
            " AND scheduled_at >= (SELECT $4::timestamptz) AND (scheduled_at, id) < ((SELECT $5::timestamptz), $6::uuid)
            ORDER BY scheduled_at DESC, id DESC LIMIT (SELECT ",
            $limit,
            "::bigint))"
        )
    };
}

/// A page of runs in the states `$1`, of job `$2` and host `$3`, scheduled since `$4` and ordered before (`$5`, `$6`).
/// Merges the newest `$7` runs of each final state with the open runs, which are few.
macro_rules! page {
    ($($ended:tt)+) => {
        concat!(
            "WITH open AS MATERIALIZED (
    SELECT scheduled_at, id, job, host, state FROM runs WHERE state IN ('waiting', 'claimed', 'running')
), found AS MATERIALIZED (
    SELECT e.* FROM unnest($1::text[]) AS wanted (name) CROSS JOIN LATERAL ",
            $($ended)+,
            " e
    UNION ALL
    SELECT scheduled_at, id FROM open
    WHERE state = ANY($1) AND ($2::text IS NULL OR job = $2) AND ($3::text IS NULL OR host = $3)
      AND scheduled_at >= $4 AND (scheduled_at, id) < ($5, $6)
    ORDER BY scheduled_at DESC, id DESC LIMIT $7
)",
            history_columns!(),
            "WHERE id = ANY (ARRAY(SELECT id FROM found)) ORDER BY scheduled_at DESC, id DESC"
        )
    };
}

pub const PAGE: &str = page!(ended!("state COLLATE \"C\" = name", "$7"));

pub const PAGE_OF_HOST: &str = page!(ended!("(state || ' ' || host) COLLATE \"C\" = name || ' ' || $3", "$7"));

pub const PAGE_OF_JOB: &str = page!(ended!("(state || ' ' || job) COLLATE \"C\" = name || ' ' || $2", "$7"));

/// Searches the job's index entries, starting at the host's newest run, so a retired or unknown host costs nothing.
pub const PAGE_OF_JOB_AND_HOST: &str = page!(concat!(
    "(SELECT r.* FROM ",
    ended!("(state || ' ' || host) COLLATE \"C\" = name || ' ' || $3", "1"),
    " newest CROSS JOIN LATERAL (
        SELECT scheduled_at, id FROM runs WHERE state || '' NOT IN ('waiting', 'claimed', 'running')
          AND (state || ' ' || job) COLLATE \"C\" = name || ' ' || $2 AND host = (SELECT $3::text)
          AND scheduled_at >= (SELECT $4::timestamptz) AND (scheduled_at, id) <= (newest.scheduled_at, newest.id)
        ORDER BY scheduled_at DESC, id DESC LIMIT (SELECT $7::bigint)) r)"
));

/// A page of ranges of the kinds `$1`. The parameters are those of `page!`, and `$8` is the latest start.
macro_rules! range_page {
    ($index_condition:literal) => {
        concat!(
            "SELECT id, job, target, kind, range_from, range_to, count, reason, recorded_at FROM trigger_ranges WHERE ",
            $index_condition,
            " AND kind = ANY($1::text[]) AND ($3::text IS NULL OR target = $3)
  AND range_to >= $4 AND (range_to, id) < ($5, $6) AND range_from <= $8
ORDER BY range_to DESC, id DESC LIMIT $7"
        )
    };
}

pub const RANGE_PAGE: &str = range_page!("count >= 0");

pub const RANGE_PAGE_OF_JOB: &str = range_page!("job = $2");
