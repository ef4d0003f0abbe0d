//! Queries that list the run history, one for each index.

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

pub const RUNS_BY_ID: &str = concat!(history_columns!(), "WHERE id IN (SELECT value FROM json_each($1))");

/// The newest runs of each given job, using the trigger index. Omits their output because there are many rows.
pub const NEWEST_OF_EACH: &str = "
SELECT r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.trigger, r.state, r.host, r.resource, r.token,
       r.claimed_at, r.started_at, r.finished_at, r.wait_until, r.not_before, r.exit_code, r.signal, r.reason,
       r.blocked_by, NULL AS output_tail, r.cpu_ms, r.memory_peak_kib
FROM json_each($1) AS wanted JOIN runs r ON r.id IN (
    SELECT n.id FROM runs n WHERE n.job = wanted.value ORDER BY n.scheduled_at DESC LIMIT $2)
ORDER BY r.job, r.scheduled_at DESC, r.id DESC";

/// The newest runs by ID, for filters that match often enough among recent rows.
pub const HISTORY: &str = concat!(
    history_columns!(),
    "WHERE ($1 IS NULL OR job = $1) AND ($2 IS NULL OR state = $2)
  AND ($3 IS NULL OR scheduled_at >= $3) AND id < coalesce($4, 'g')
ORDER BY id DESC LIMIT $5"
);

/// Runs since a given time, by creation time. A trigger is claimed at most one second early.
pub const HISTORY_SINCE: &str = concat!(
    history_columns!(),
    "WHERE created_at >= strftime('%Y-%m-%dT%H:%M:%fZ', $3, '-1 second')
  AND ($1 IS NULL OR job = $1) AND ($2 IS NULL OR state = $2) AND scheduled_at >= $3
  AND created_at <= coalesce((SELECT b.created_at FROM runs b WHERE b.id = $4), '9999-12-31T23:59:59.999Z')
  AND ($4 IS NULL OR (created_at, id) < (SELECT b.created_at, b.id FROM runs b WHERE b.id = $4))
ORDER BY created_at DESC, id DESC LIMIT $5"
);

/// The runs of one job, using the trigger index.
pub const HISTORY_OF_JOB: &str = concat!(
    history_columns!(),
    "WHERE job = $1 AND ($2 IS NULL OR state = $2) AND scheduled_at >= coalesce($3, '')
  AND scheduled_at <= coalesce((SELECT b.scheduled_at FROM runs b WHERE b.id = $4), '9999-12-31T23:59:59.999Z')
  AND ($4 IS NULL OR (scheduled_at, id) < (SELECT b.scheduled_at, b.id FROM runs b WHERE b.id = $4))
ORDER BY scheduled_at DESC, id DESC LIMIT $5"
);

/// Runs that ended other than in success. These are rare and have their own index.
pub const HISTORY_UNSUCCESSFUL: &str = concat!(
    history_columns!(),
    "WHERE state IN ('failed', 'cancelled', 'lost', 'skipped', 'missed') AND state = $2
  AND created_at >= coalesce(strftime('%Y-%m-%dT%H:%M:%fZ', $3, '-1 second'), '')
  AND ($1 IS NULL OR job = $1) AND ($3 IS NULL OR scheduled_at >= $3)
  AND created_at <= coalesce((SELECT b.created_at FROM runs b WHERE b.id = $4), '9999-12-31T23:59:59.999Z')
  AND ($4 IS NULL OR (created_at, id) < (SELECT b.created_at, b.id FROM runs b WHERE b.id = $4))
ORDER BY created_at DESC, id DESC LIMIT $5"
);

/// Open runs, which are few. The unary `+` keeps the planner from scanning the whole primary key.
pub const HISTORY_OPEN: &str = concat!(
    history_columns!(),
    "WHERE state IN ('waiting', 'claimed', 'running') AND state = $2
  AND ($1 IS NULL OR job = $1) AND ($3 IS NULL OR scheduled_at >= $3) AND +id < coalesce($4, 'g')
ORDER BY +id DESC LIMIT $5"
);

/// The key of `runs_by_id_end`, which must match the index verbatim: the ID's first digits, which stay the same for
/// hours, then its last digits reversed. SQLite has no `reverse()`.
macro_rules! id_end {
    () => {
        "(substr(id, 1, 6) || substr(id, 36, 1) || substr(id, 35, 1) || substr(id, 34, 1) || substr(id, 33, 1) || substr(id, 32, 1) || substr(id, 31, 1)
 || substr(id, 30, 1) || substr(id, 29, 1) || substr(id, 28, 1) || substr(id, 27, 1) || substr(id, 26, 1) || substr(id, 25, 1))"
    };
}

/// Runs whose ID has a given suffix. Probes `runs_by_id_end` for every time prefix that has runs. The index is named,
/// or the planner may scan the whole primary key for its order.
pub const HISTORY_BY_ID_SUFFIX: &str = concat!(
    "WITH RECURSIVE stretches (past) AS (
    SELECT ''
    UNION ALL
    SELECT (SELECT substr(id, 1, 6) || 'g' FROM runs INDEXED BY runs_by_id_end WHERE ",
    id_end!(),
    " > past ORDER BY ",
    id_end!(),
    " LIMIT 1)
    FROM stretches WHERE past IS NOT NULL
)",
    history_columns!(),
    "WHERE id IN (
    SELECT id FROM stretches CROSS JOIN runs INDEXED BY runs_by_id_end
    WHERE past <> '' AND ",
    id_end!(),
    " >= substr(past, 1, 6) || $7 AND ",
    id_end!(),
    " < substr(past, 1, 6) || $7 || 'g' AND replace(id, '-', '') LIKE '%' || $6)
  AND ($1 IS NULL OR job = $1) AND ($2 IS NULL OR state = $2)
  AND ($3 IS NULL OR scheduled_at >= $3) AND ($4 IS NULL OR id < $4)
ORDER BY id DESC LIMIT $5"
);

/// Ranges of triggers without runs. Filtering by a state other than `missed` matches none. `$5` is the last run of the
/// previous page, which showed the ranges that end later.
pub const MISSED: &str = "
SELECT job, target, kind, range_from, range_to, count, reason, recorded_at FROM trigger_ranges
WHERE ($1 IS NULL OR job = $1) AND ($2 IS NULL OR range_to >= $2)
  AND ($3 IS NULL OR kind = $3)
  AND ($5 IS NULL OR range_to <= (SELECT b.scheduled_at FROM runs b WHERE b.id = $5))
ORDER BY id DESC LIMIT $4";

/// Selects `$columns` of the newest ended runs in the wanted state from a `runs_ended_by_*` index.
macro_rules! ended {
    ($columns:literal, $index:literal, $condition:expr, $limit:literal) => {
        concat!(
            "(SELECT ",
            $columns,
            " FROM runs INDEXED BY ",
            $index,
            " WHERE state NOT IN ('waiting', 'claimed', 'running') AND state = wanted.value AND scheduled_at >= $4 AND ",
            $condition,
            " ORDER BY scheduled_at DESC, id DESC LIMIT ",
            $limit,
            ")"
        )
    };
}

/// A page of runs in the states `$1`, of job `$2` and host `$3`, scheduled since `$4` and ordered before (`$5`, `$6`).
/// Merges the newest `$7` runs of each final state with the open runs, which are few.
macro_rules! page {
    ($index:literal, $condition:expr) => {
        concat!(
            history_columns!(),
            "WHERE rowid IN (
    SELECT r.rowid FROM json_each($1) wanted CROSS JOIN runs r WHERE r.rowid IN ",
            ended!("rowid", $index, $condition, "$7"),
            "
    UNION ALL
    SELECT rowid FROM runs INDEXED BY runs_open_by_job
    WHERE state IN ('waiting', 'claimed', 'running') AND state IN (SELECT value FROM json_each($1))
      AND ($2 IS NULL OR job = $2) AND ($3 IS NULL OR host = $3) AND scheduled_at >= $4 AND (scheduled_at, id) < ($5, $6))
ORDER BY scheduled_at DESC, id DESC LIMIT $7"
        )
    };
}

pub const PAGE: &str = page!("runs_ended_by_time", "(scheduled_at, id) < ($5, $6)");

pub const PAGE_OF_HOST: &str = page!("runs_ended_by_host", "host = $3 AND (scheduled_at, id) < ($5, $6)");

pub const PAGE_OF_JOB: &str = page!("runs_ended_by_job", "job = $2 AND (scheduled_at, id) < ($5, $6)");

/// Searches the job's index entries, starting at the host's newest run, so a retired or unknown host costs nothing.
pub const PAGE_OF_JOB_AND_HOST: &str = page!(
    "runs_ended_by_job",
    concat!(
        "job = $2 AND host = $3 AND (scheduled_at, id) <= ",
        ended!("scheduled_at, id", "runs_ended_by_host", "host = $3 AND (scheduled_at, id) < ($5, $6)", "1")
    )
);

/// A page of ranges of the kinds `$1`. The parameters are those of `page!`, and `$8` is the latest start.
macro_rules! range_page {
    ($index_condition:literal) => {
        concat!(
            "SELECT id, job, target, kind, range_from, range_to, count, reason, recorded_at FROM trigger_ranges WHERE ",
            $index_condition,
            " AND range_from <= $8 AND ($3 IS NULL OR target = $3) AND kind IN (SELECT value FROM json_each($1))
  AND range_to >= $4 AND (range_to, id) < ($5, $6)
ORDER BY range_to DESC, id DESC LIMIT $7"
        )
    };
}

pub const RANGE_PAGE: &str = range_page!("count >= 0");

pub const RANGE_PAGE_OF_JOB: &str = range_page!("job = $2");
