//! Reads the history in pages, by scheduled time.

use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::backend::{Backend, Dialect, Sql};
use super::rows::{self, SELECT_RUNS, column};
use super::{MissedRow, RunRow, Store, StoreError};
use crate::fleet::HostName;
use crate::job::JobName;

/// The conditions that a page of runs and a page of ranges share.
#[derive(Clone, Copy, Debug)]
pub struct PageQuery<'a> {
    pub(crate) job: Option<&'a JobName>,
    /// The host of a run, or the target of a range.
    pub(crate) host: Option<&'a HostName>,
    /// The earliest scheduled time.
    pub(crate) since: DateTime<Utc>,
    pub(crate) limit: u32,
}

/// Reads the history in descending order of scheduled time and ID. Neither ever changes, so a position stays valid
/// while rows are added or pruned.
impl Store {
    /// Returns the runs in one of `states` whose scheduled time and ID are less than `before`. `states` must have no
    /// duplicates.
    pub(crate) async fn run_page(
        &self,
        page: PageQuery<'_>,
        states: &[&str],
        before: (DateTime<Utc>, Uuid),
    ) -> Result<Vec<RunRow>, StoreError> {
        let sql = match (page.job, page.host) {
            (None, None) => PAGE,
            (None, Some(_)) => PAGE_OF_HOST,
            (Some(_), None) => PAGE_OF_JOB,
            (Some(_), Some(_)) => PAGE_OF_JOB_AND_HOST,
        };
        let query = self.read("list runs", sql).unprepared().bind(states).bind(page.job).bind(page.host);
        query.bind(page.since).bind(before.0).bind(before.1).bind(page.limit).map(rows::run_row).await
    }

    /// Returns, with their IDs, the ranges of one of `kinds` that start by `until` and whose last scheduled time and ID
    /// are less than `before`.
    pub(crate) async fn range_page(
        &self,
        page: PageQuery<'_>,
        kinds: &[&str],
        until: DateTime<Utc>,
        before: (DateTime<Utc>, i64),
    ) -> Result<Vec<(u64, MissedRow)>, StoreError> {
        let sql = match (page.job, page.host) {
            (None, None) => RANGE_PAGE,
            (Some(_), None) => RANGE_PAGE_OF_JOB,
            (None, Some(_)) => RANGE_PAGE_OF_HOST,
            (Some(_), Some(_)) => RANGE_PAGE_OF_JOB_AND_HOST,
        };
        let query = self.read("list missed triggers", sql).unprepared().bind(kinds).bind(page.job).bind(page.host);
        let query = query.bind(page.since).bind(before.0).bind(before.1).bind(page.limit).bind(until);
        query.map(|row| Ok((column(row, "id")?, rows::missed_row(row)?))).await
    }

    /// Returns every job that a daemon has ever registered, including those that have been removed.
    pub(crate) async fn recorded_jobs(&self) -> Result<Vec<JobName>, StoreError> {
        self.read("list recorded jobs", Sql::Same("SELECT name AS job FROM jobs")).map(|row| column(row, "job")).await
    }
}

/// A `runs_ended_by_*` index, with the condition that selects its entries for the state `wanted.value`.
///
/// On PostgreSQL the key is an expression that only this index has, which leaves the planner no choice of index.
struct Index {
    name: &'static str,
    postgres: &'static str,
    sqlite: &'static str,
}

const BY_TIME: Index = Index {
    name: "runs_ended_by_time",
    postgres: "state COLLATE \"C\" = wanted.value",
    sqlite: "state = wanted.value",
};

const BY_HOST: Index = Index {
    name: "runs_ended_by_host",
    postgres: "(state || ' ' || host) COLLATE \"C\" = wanted.value || ' ' || $3",
    sqlite: "state = wanted.value AND host = $3",
};

const BY_JOB: Index = Index {
    name: "runs_ended_by_job",
    postgres: "(state || ' ' || job) COLLATE \"C\" = wanted.value || ' ' || $2",
    sqlite: "state = wanted.value AND job = $2",
};

/// The clauses from `FROM` on that select the newest `limit` entries of `index` that meet `condition`.
///
/// The subqueries hide the bounds and the limit from PostgreSQL's planner: if it expected fewer rows than the limit, it
/// would read and sort all matches.
fn ended(dialect: Dialect, index: Index, condition: &str, limit: &str) -> String {
    let Index { name, postgres, sqlite } = index;
    match dialect {
        Dialect::Postgres => format!(
            "FROM runs WHERE state || '' NOT IN ('waiting', 'claimed', 'running') AND {postgres}
        AND scheduled_at >= (SELECT $4) AND {condition} ORDER BY scheduled_at DESC, id DESC LIMIT (SELECT {limit}::bigint)"
        ),
        Dialect::Sqlite => format!(
            "FROM runs INDEXED BY {name} WHERE state NOT IN ('waiting', 'claimed', 'running') AND {sqlite}
        AND scheduled_at >= $4 AND {condition} ORDER BY scheduled_at DESC, id DESC LIMIT {limit}"
        ),
    }
}

/// Like [`ended`], for the entries before the page's position.
fn ended_before(dialect: Dialect, index: Index, limit: &str) -> String {
    let position = dialect.pick("((SELECT $5), $6)", "($5, $6)");
    ended(dialect, index, &format!("(scheduled_at, id) < {position}"), limit)
}

/// A page of runs in the states `$1`, of job `$2` and host `$3`, scheduled since `$4` and ordered before (`$5`, `$6`).
/// Merges the newest `$7` runs of each final state, which `ended` selects, with the open runs, which are few.
fn page(dialect: Dialect, ended: &str) -> String {
    let in_states = dialect.in_list("$1");
    let is_wanted = format!(
        "state {in_states} AND ($2 IS NULL OR job = $2) AND ($3 IS NULL OR host = $3)
      AND scheduled_at >= $4 AND (scheduled_at, id) < ($5, $6)"
    );
    match dialect {
        Dialect::Postgres => format!(
            "WITH open AS MATERIALIZED (
    SELECT scheduled_at, id, job, host, state FROM runs WHERE state IN ('waiting', 'claimed', 'running')
), found AS MATERIALIZED (
    SELECT e.* FROM unnest($1) AS wanted (value) CROSS JOIN LATERAL (SELECT scheduled_at, id {ended}) e
    UNION ALL
    SELECT scheduled_at, id FROM open WHERE {is_wanted}
    ORDER BY scheduled_at DESC, id DESC LIMIT $7
)
{SELECT_RUNS} WHERE id = ANY (ARRAY(SELECT id FROM found)) ORDER BY scheduled_at DESC, id DESC"
        ),
        Dialect::Sqlite => format!(
            "{SELECT_RUNS} WHERE rowid IN (
    SELECT r.rowid FROM json_each($1) wanted CROSS JOIN runs r WHERE r.rowid IN (SELECT rowid {ended})
    UNION ALL
    SELECT rowid FROM runs INDEXED BY runs_open_by_job WHERE state IN ('waiting', 'claimed', 'running') AND {is_wanted})
ORDER BY scheduled_at DESC, id DESC LIMIT $7"
        ),
    }
}

const PAGE: Sql = Sql::Composed(|dialect| page(dialect, &ended_before(dialect, BY_TIME, "$7")));

const PAGE_OF_HOST: Sql = Sql::Composed(|dialect| page(dialect, &ended_before(dialect, BY_HOST, "$7")));

const PAGE_OF_JOB: Sql = Sql::Composed(|dialect| page(dialect, &ended_before(dialect, BY_JOB, "$7")));

/// Searches the job's index entries, starting at the host's newest run, so a retired or unknown host costs nothing.
const PAGE_OF_JOB_AND_HOST: Sql = Sql::Composed(|dialect| {
    let newest = ended_before(dialect, BY_HOST, "1");
    let ended = match dialect {
        Dialect::Postgres => {
            let of_job = ended(dialect, BY_JOB, "host = (SELECT $3) AND (scheduled_at, id) <= (n.at, n.run)", "$7");
            format!(
                "FROM (SELECT scheduled_at, id {newest}) n (at, run) CROSS JOIN LATERAL (SELECT scheduled_at, id {of_job}) r"
            )
        }
        Dialect::Sqlite => {
            let condition = format!("host = $3 AND (scheduled_at, id) <= (SELECT scheduled_at, id {newest})");
            ended(dialect, BY_JOB, &condition, "$7")
        }
    };
    page(dialect, &ended)
});

/// The clauses after `FROM trigger_ranges` that select all ranges, in the order of their ends.
pub(super) fn all_ranges(dialect: Dialect) -> String {
    format!("{} WHERE count >= 0", dialect.indexed_by("trigger_ranges_by_end"))
}

/// Like [`all_ranges`], for one job.
pub(super) fn ranges_of_job(dialect: Dialect, job: &str) -> String {
    format!("{} WHERE job = {job}", dialect.indexed_by("trigger_ranges_by_job"))
}

/// A page of ranges of the kinds `$1`. The parameters are those of [`page`], and `$8` is the latest start.
fn range_page(dialect: Dialect, selection: &str) -> String {
    let in_kinds = dialect.in_list("$1");
    format!(
        "SELECT id, job, target, kind, range_from, range_to, count, reason, recorded_at FROM trigger_ranges {selection}
  AND range_from <= $8 AND kind {in_kinds} AND range_to >= $4 AND (range_to, id) < ($5, $6)
ORDER BY range_to DESC, id DESC LIMIT $7"
    )
}

const RANGE_PAGE: Sql = Sql::Composed(|dialect| range_page(dialect, &all_ranges(dialect)));

const RANGE_PAGE_OF_JOB: Sql = Sql::Composed(|dialect| range_page(dialect, &ranges_of_job(dialect, "$2")));

fn ranges_of_host(dialect: Dialect) -> String {
    format!("{} WHERE target || '' <> '' AND target = $3", dialect.indexed_by("trigger_ranges_by_target"))
}

const RANGE_PAGE_OF_HOST: Sql = Sql::Composed(|dialect| range_page(dialect, &ranges_of_host(dialect)));

/// Searches the job's ranges, unless the host has none at all. SQLite then finds no index entry for a NULL job.
/// PostgreSQL may plan to read the whole table, and needs the last condition to skip that.
const RANGE_PAGE_OF_JOB_AND_HOST: Sql = Sql::Composed(|dialect| {
    let job = format!("(SELECT $2 FROM trigger_ranges {} ORDER BY range_to LIMIT 1)", ranges_of_host(dialect));
    range_page(dialect, &format!("{} AND target = $3 AND {job} IS NOT NULL", ranges_of_job(dialect, &job)))
});
