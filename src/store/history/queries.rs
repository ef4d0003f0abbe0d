//! Lists the history, with one statement for each index.
//!
//! PostgreSQL plans those for their actual parameters, so it drops unused filters. Avoid two bounds on one column where
//! one is unknown at planning time: it would expect almost no rows, and read all runs of a job in order to sort them.
//! SQLite plans without the parameters, so it needs bounds that are valid for a null.

use super::{HistoryIndex, MissedRow, RunFilter, RunRow};
use crate::job::JobName;
use crate::store::backend::{Backend, Dialect, Sql};
use crate::store::outcomes::ended_as;
use crate::store::outcomes::latest_time;
use crate::store::pages::{all_ranges, ranges_of_job};
use crate::store::rows::{self, RUN_COLUMNS, SELECT_RUNS};
use crate::store::{Store, StoreError};
use crate::trigger::{RunId, RunState};

impl Store {
    /// Returns the ranges of triggers that did not run, newest first. Uses the filter's `job`, `state`, `since`,
    /// `before` and `limit`. The state `missed` excludes ranges caused by a pause or blackout; other states match
    /// nothing.
    pub async fn missed(&self, filter: &RunFilter) -> Result<Vec<MissedRow>, StoreError> {
        if filter.state.is_some_and(|state| state != RunState::Missed) {
            return Ok(Vec::new());
        }
        let sql = if filter.job.is_some() { MISSED_OF_JOB } else { MISSED };
        let query = self.read("list missed triggers", sql).unprepared().bind(filter.job.as_ref()).bind(filter.since);
        query.bind(filter.state).bind(filter.limit).bind(filter.before).map(rows::missed_row).await
    }

    /// Returns those of `runs` that exist, in no particular order.
    pub async fn rows_of(&self, runs: &[RunId]) -> Result<Vec<RunRow>, StoreError> {
        self.read("read runs", RUNS_BY_ID).bind(runs).map(rows::run_row).await
    }

    /// Returns up to `limit` runs of each job, without output, ordered by job and then by descending scheduled time.
    /// Runs whose time has not come, such as those recorded under a wrong clock, are left out.
    pub async fn newest_of_each(&self, jobs: &[JobName], limit: u32) -> Result<Vec<RunRow>, StoreError> {
        let names: Vec<_> = jobs.iter().map(JobName::as_str).collect();
        self.read("list the latest runs", NEWEST_OF_EACH).bind(names).bind(limit).stream(rows::run_row).await
    }

    /// Returns the newest `limit` waiting, claimed and running runs each, of one job or all, in no order. They are read
    /// at one moment, so a run that starts, is requeued or is retried meanwhile is there exactly once.
    pub async fn open_runs(&self, job: Option<&JobName>, limit: u32) -> Result<Vec<RunRow>, StoreError> {
        self.read("list open runs", OPEN_RUNS).unprepared().bind(job).bind(limit).map(rows::run_row).await
    }

    /// Returns the runs that match the filter, newest first.
    pub async fn history(&self, filter: &RunFilter) -> Result<Vec<RunRow>, StoreError> {
        let sql = match filter.index() {
            HistoryIndex::Newest => HISTORY,
            HistoryIndex::Since => HISTORY_SINCE,
            HistoryIndex::OfJob => HISTORY_OF_JOB,
            HistoryIndex::OfJobInState => HISTORY_OF_JOB_IN_STATE,
            HistoryIndex::EndedOtherwise => HISTORY_UNSUCCESSFUL,
            HistoryIndex::Open => HISTORY_OPEN,
            HistoryIndex::IdEnd => HISTORY_BY_ID_SUFFIX,
        };
        let query = self.read("list runs", sql).unprepared().bind(filter.job.as_ref()).bind(filter.state);
        let mut query = query.bind(filter.since).bind(filter.before).bind(filter.limit);
        if let Some(end) = &filter.id_end {
            query = query.bind(end.as_str()).bind(end.reversed());
        }
        query.map(rows::run_row).await
    }
}

/// Ranges of triggers without runs. `$5` is the last run of the previous page, which showed the ranges that end later.
fn ranges(selection: &str) -> String {
    format!(
        "SELECT job, target, kind, range_from, range_to, count, reason, recorded_at FROM trigger_ranges {selection}
  AND range_to >= coalesce($2, '0001-01-01T00:00:00.000Z') AND ($3 IS NULL OR kind = $3)
  AND range_to <= CASE WHEN $5 IS NULL THEN '9999-12-31T23:59:59.999Z'
                       ELSE (SELECT b.scheduled_at FROM runs b WHERE b.id = $5) END
ORDER BY range_to DESC, id DESC LIMIT $4"
    )
}

const MISSED: Sql = Sql::Composed(|dialect| ranges(&all_ranges(dialect)));

const MISSED_OF_JOB: Sql = Sql::Composed(|dialect| ranges(&ranges_of_job(dialect, "$1")));

const RUNS_BY_ID: Sql = Sql::Composed(|dialect| format!("{SELECT_RUNS} WHERE id {}", dialect.in_list("$1")));

/// The newest runs of each given job, using the trigger index. Omits their output because there are many rows.
const NEWEST_OF_EACH: Sql = Sql::Composed(|dialect| {
    let newest = format!(
        "FROM runs n WHERE n.job = wanted.value AND n.scheduled_at <= {} ORDER BY n.scheduled_at DESC LIMIT $2",
        latest_time(dialect)
    );
    let runs = match dialect {
        Dialect::Postgres => format!("unnest($1) AS wanted (value) CROSS JOIN LATERAL (SELECT n.* {newest}) r"),
        Dialect::Sqlite => format!("json_each($1) AS wanted CROSS JOIN runs r ON r.rowid IN (SELECT n.rowid {newest})"),
    };
    format!("SELECT {RUN_COLUMNS}, NULL AS output_tail FROM {runs} ORDER BY r.job, r.scheduled_at DESC, r.id DESC")
});

/// The optional job `$1`, state `$2` and earliest scheduled time `$3`.
const MATCHES_FILTER: &str =
    "($1 IS NULL OR job = $1) AND ($2 IS NULL OR state = $2) AND ($3 IS NULL OR scheduled_at >= $3)";

/// The ID `$4`, or else a value above all IDs.
fn id_bound(dialect: Dialect) -> &'static str {
    dialect.pick("coalesce($4, 'ffffffff-ffff-ffff-ffff-ffffffffffff')", "coalesce($4, 'g')")
}

/// The last condition and the order of a listing by the time `column` that continues after the optional run `$4`.
fn continued_by(dialect: Dialect, column: &str) -> String {
    let bound = format!(
        "{column} <= coalesce((SELECT b.{column} FROM runs b WHERE b.id = $4), '9999-12-31T23:59:59.999Z') AND "
    );
    format!(
        "{}($4 IS NULL OR ({column}, id) < (SELECT b.{column}, b.id FROM runs b WHERE b.id = $4))
ORDER BY {column} DESC, id DESC LIMIT $5",
        dialect.pick("", &bound)
    )
}

/// The optional state `$2`, which is a common one. Without statistics, PostgreSQL expects a plain comparison to match
/// almost nothing, and would read all runs in order to sort them.
const HAS_COMMON_STATE: &str = "($2 IS NULL OR CASE WHEN state = $2 THEN true END)";

/// The newest runs by ID.
const HISTORY: Sql = Sql::Composed(|dialect| {
    format!("{SELECT_RUNS} WHERE {HAS_COMMON_STATE} AND id < {} ORDER BY id DESC LIMIT $5", id_bound(dialect))
});

/// Runs since a given time, by creation time. A trigger is claimed at most one second early.
const HISTORY_SINCE: Sql = Sql::Composed(|dialect| {
    let (earliest, continued) = (dialect.plus("$3", "-1 second"), continued_by(dialect, "created_at"));
    format!(
        "{SELECT_RUNS} WHERE created_at >= {earliest} AND {HAS_COMMON_STATE} AND scheduled_at >= $3 AND {continued}"
    )
});

/// The runs of one job, of which `selection` picks an index in the order of their scheduled times.
fn history_of_job(dialect: Dialect, selection: &str) -> String {
    let is_since = dialect.pick("($3 IS NULL OR scheduled_at >= $3)", "scheduled_at >= coalesce($3, '')");
    format!("{SELECT_RUNS} {selection} AND {is_since} AND {}", continued_by(dialect, "scheduled_at"))
}

const HISTORY_OF_JOB: Sql = Sql::Composed(|dialect| history_of_job(dialect, "WHERE job = $1"));

const HISTORY_OF_JOB_IN_STATE: Sql =
    Sql::Composed(|dialect| history_of_job(dialect, &ended_as(dialect, "runs", "$2", "$1")));

/// Runs that ended other than in success. These are rare and have their own index.
const HISTORY_UNSUCCESSFUL: Sql = Sql::Composed(|dialect| {
    let (earliest, continued) = (dialect.plus("$3", "-1 second"), continued_by(dialect, "created_at"));
    let is_recent = match dialect {
        Dialect::Postgres => format!("($3 IS NULL OR created_at >= {earliest})"),
        Dialect::Sqlite => format!("created_at >= coalesce({earliest}, '')"),
    };
    format!(
        "{SELECT_RUNS} WHERE state IN ('failed', 'cancelled', 'lost', 'skipped', 'missed') AND state = $2 AND {is_recent}
  AND ($3 IS NULL OR scheduled_at >= $3) AND {continued}"
    )
});

/// Open runs, which are few. Either planner would scan the whole primary key for its order, so PostgreSQL materializes
/// them first.
pub const HISTORY_OPEN: Sql = Sql::Composed(|dialect| {
    let is_open = "state IN ('waiting', 'claimed', 'running') AND state = $2";
    let open = match dialect {
        Dialect::Postgres => format!(
            "WITH found AS MATERIALIZED (SELECT id AS found_id FROM runs WHERE {is_open})
{SELECT_RUNS} JOIN found ON found_id = id WHERE"
        ),
        Dialect::Sqlite => format!("{SELECT_RUNS} WHERE {is_open} AND"),
    };
    let (id, bound) = (dialect.unindexed("id"), id_bound(dialect));
    format!(
        "{open} ($1 IS NULL OR job = $1) AND ($3 IS NULL OR scheduled_at >= $3) AND {id} < {bound}
ORDER BY {id} DESC LIMIT $5"
    )
});

/// The newest `$2` runs in each open state, of the optional job `$1`. The array keeps PostgreSQL from joining them with a
/// scan of all runs.
pub const OPEN_RUNS: Sql = Sql::Composed(|dialect| {
    let ids = "SELECT id FROM (
    SELECT id, row_number() OVER (PARTITION BY state ORDER BY id DESC) AS place FROM runs
    WHERE state IN ('waiting', 'claimed', 'running') AND ($1 IS NULL OR job = $1)
) AS placed WHERE place <= $2";
    match dialect {
        Dialect::Postgres => format!("{SELECT_RUNS} WHERE id = ANY (ARRAY({ids}))"),
        Dialect::Sqlite => format!("{SELECT_RUNS} WHERE id IN ({ids})"),
    }
});

/// Runs whose ID ends with `$6`. `$7` is that suffix reversed.
///
/// The key of `runs_by_id_end` is the ID's first digits, which stay the same for hours, then its last digits reversed.
/// The statement probes it once for each time prefix.
const HISTORY_BY_ID_SUFFIX: Sql = Sql::Composed(|dialect| {
    let found = match dialect {
        Dialect::Postgres => postgres_by_id_suffix(),
        Dialect::Sqlite => sqlite_by_id_suffix(),
    };
    format!("{found} AND {MATCHES_FILTER} AND ($4 IS NULL OR id < $4) ORDER BY id DESC LIMIT $5")
});

/// Probes every time prefix between the first and the last run. If a wrong clock has put those more than ten years
/// apart, it first finds the prefixes that have runs. Falls back to a scan while the index is missing after an upgrade.
/// The matches are passed as an array, for which the planner expects few rows. Otherwise it would scan the whole primary
/// key for its order.
fn postgres_by_id_suffix() -> String {
    let key = "(left(r.id::text, 6) || reverse(right(r.id::text, 12))) COLLATE \"C\"";
    format!(
        "WITH RECURSIVE indexed AS MATERIALIZED (
    SELECT EXISTS (SELECT FROM pg_index WHERE indexrelid = to_regclass('runs_by_id_end') AND indisvalid) AS is_there
), span AS MATERIALIZED (
    SELECT ('x' || left((SELECT id FROM runs ORDER BY id LIMIT 1)::text, 6))::bit(24)::integer AS first,
           ('x' || left((SELECT id FROM runs ORDER BY id DESC LIMIT 1)::text, 6))::bit(24)::integer AS last
), stretches (past) AS (
    SELECT '' FROM indexed, span WHERE is_there AND last - first >= 20000
    UNION ALL
    SELECT (SELECT left(r.id::text, 6) || 'g' FROM runs r WHERE {key} > past ORDER BY {key} LIMIT 1)
    FROM stretches WHERE past IS NOT NULL
), begun (past) AS (
    SELECT left(past, 6) FROM stretches WHERE past <> ''
    UNION ALL
    SELECT lpad(to_hex(n), 6, '0')
    FROM indexed, span, generate_series(first, CASE WHEN last - first < 20000 THEN last END) n WHERE is_there
), found AS MATERIALIZED (
    SELECT found_id FROM begun CROSS JOIN LATERAL (
        SELECT r.id AS found_id FROM runs r WHERE {key} >= past || $7 AND {key} < past || $7 || 'g' OFFSET 0) r
    WHERE replace(found_id::text, '-', '') LIKE '%' || $6
    UNION ALL
    SELECT found_id FROM indexed CROSS JOIN LATERAL (
        SELECT r.id AS found_id FROM runs r WHERE NOT is_there AND replace(r.id::text, '-', '') LIKE '%' || $6 OFFSET 0) r
)
{SELECT_RUNS} WHERE id = ANY (ARRAY(SELECT found_id FROM found))"
    )
}

/// Probes every time prefix that has runs. The index is named, or the planner may scan the whole primary key for its
/// order. The key must match the index verbatim; SQLite has no `reverse()`.
fn sqlite_by_id_suffix() -> String {
    let key = "(substr(id, 1, 6) || substr(id, 36, 1) || substr(id, 35, 1) || substr(id, 34, 1) || substr(id, 33, 1)
 || substr(id, 32, 1) || substr(id, 31, 1) || substr(id, 30, 1) || substr(id, 29, 1) || substr(id, 28, 1)
 || substr(id, 27, 1) || substr(id, 26, 1) || substr(id, 25, 1))";
    format!(
        "WITH RECURSIVE stretches (past) AS (
    SELECT ''
    UNION ALL
    SELECT (SELECT substr(id, 1, 6) || 'g' FROM runs INDEXED BY runs_by_id_end WHERE {key} > past ORDER BY {key} LIMIT 1)
    FROM stretches WHERE past IS NOT NULL
)
{SELECT_RUNS} WHERE id IN (
    SELECT id FROM stretches CROSS JOIN runs INDEXED BY runs_by_id_end
    WHERE past <> '' AND {key} >= substr(past, 1, 6) || $7 AND {key} < substr(past, 1, 6) || $7 || 'g'
      AND replace(id, '-', '') LIKE '%' || $6)"
    )
}
