//! The SQL statements for SQLite. `../../postgres/sql/` has the same files, names and order, except that one stored
//! function there is several statements of one transaction here.
//!
//! Open runs are a small fraction of the history and have partial indexes. SQLite uses those only if the statement
//! contains their condition verbatim, so `state IN ('waiting', 'claimed', 'running')` appears even next to a narrower
//! condition.

#[macro_use]
mod policy;

mod batches;
mod checkup;
mod holds;
mod hosts;
mod jobs;
mod locks;
pub mod output;
mod pruning;
mod queues;
mod recovery;
mod requests;
mod restores;
mod runs;
mod schema;
pub mod waits;

pub(super) use batches::*;
pub(super) use checkup::*;
pub(super) use holds::*;
pub(super) use hosts::*;
pub(super) use jobs::*;
pub(super) use locks::*;
pub(super) use policy::*;
pub(super) use pruning::*;
pub(super) use queues::*;
pub(super) use recovery::*;
pub(super) use requests::*;
pub(super) use restores::*;
pub(super) use runs::*;
pub(super) use schema::*;

/// Takes the write lock before reading anything.
pub(super) const BEGIN: &str = "BEGIN IMMEDIATE";

pub(super) const COMMIT: &str = "COMMIT";

#[cfg(test)]
mod tests {
    use sqlx::{AssertSqlSafe, Connection, Executor, Row, SqliteConnection};

    use super::super::decode::pack_lock_uses;
    use super::super::schema::MIGRATIONS;
    use super::*;
    use crate::store::backend::Dialect;
    use crate::store::drains;
    use crate::store::history::queries as history;
    use crate::store::reports::queries as reports;
    use crate::store::timeline::queries as timeline;

    /// Statements that run frequently or under the write lock.
    const OPEN_RUN_STATEMENTS: [&str; 28] = [
        AHEAD,
        SLOT_HOLDERS,
        LOCK_STATE,
        CLAIM_JOB,
        OTHER_WAITS,
        WAIT_STATE,
        PENDING_REQUESTS,
        CLOSE_PAUSED_REQUESTS,
        QUEUE_DOWNSTREAM,
        LOCK_TO_FORCE,
        JOB_ACTIVE_RUNS,
        LATE_SUCCESS,
        LOCK,
        LOCKS,
        MARK_LOST,
        OTHER_RUN,
        RECOVERABLE,
        REPLACE_STATE,
        SHIFT_CATCH_UP_RUNS,
        STOPPING_RUN,
        SUPERSEDE,
        TAKE_STATE,
        WAITING_RETRY,
        BEHIND_BACKFILL,
        waits::HEADS,
        waits::FOR_HOST,
        waits::OF_JOBS,
        waits::EXPIRED,
    ];

    /// The names and aliases of `runs` in those statements.
    const RUNS: [&str; 5] = ["runs", "r", "o", "w", "x"];

    /// Whether a step of a query plan reads all runs, or all runs of a job.
    fn reads_the_history(step: &str) -> bool {
        let mut words = step.split(' ');
        let (how, what) = (words.next(), words.next());
        let all = how == Some("SCAN") || step.contains("AUTOMATIC") || step.ends_with("(job=?)");
        let is_of_open_runs = ["runs_open_by_", "runs_waiting_by_", "runs_unqueued"].iter().any(|it| step.contains(it));
        all && what.is_some_and(|what| RUNS.contains(&what)) && !is_of_open_runs
    }

    async fn migrated_database() -> SqliteConnection {
        let mut connection = SqliteConnection::connect("sqlite::memory:").await.expect("it needs no file");
        for migration in MIGRATIONS {
            connection.execute(sqlx::raw_sql(migration)).await.expect("the tables can be made");
        }
        connection
    }

    async fn plan(connection: &mut SqliteConnection, statement: &str) -> Vec<String> {
        let explain = AssertSqlSafe(format!("EXPLAIN QUERY PLAN {statement}"));
        let steps = connection.fetch_all(sqlx::raw_sql(explain)).await.expect("it is a statement");
        steps.iter().map(|step| step.get("detail")).collect()
    }

    #[tokio::test]
    async fn open_run_statements_do_not_scan_the_history() {
        let mut connection = migrated_database().await;
        let shared = [history::HISTORY_OPEN, history::OPEN_RUNS, timeline::BRIEF, timeline::LOCKS, drains::ACTIVE_RUNS];
        let packed = [reports::LOCK_USES, timeline::USES].map(|sql| pack_lock_uses(&sql.text(Dialect::Sqlite)));
        let shared = shared.iter().map(|sql| sql.text(Dialect::Sqlite)).chain(packed);
        for statement in shared.chain(OPEN_RUN_STATEMENTS.map(String::from)) {
            let steps = plan(&mut connection, &statement).await;
            assert!(!steps.iter().any(|step| reads_the_history(step)), "{steps:#?}{statement}");
        }
    }

    #[tokio::test]
    async fn batches_scan_no_table_that_grows() {
        // The requests, results derived from them, the clock, the table of restores and the two rows that
        // `excludes!` compares.
        const SMALL: [&str; 8] = ["i", "f", "g", "c", "cronlatch_now", "CONSTANT", "restores", "copy"];
        let mut connection = migrated_database().await;
        for statement in [CLAIM_BATCH, FINISH_BATCH, HOLD_BATCH, RELEASE_HOLD_BATCH].iter().flat_map(|it| it.split(';'))
        {
            let steps = plan(&mut connection, statement).await;
            let mut scanned = steps.iter().filter_map(|step| step.strip_prefix("SCAN ")?.split(' ').next());
            assert!(
                scanned.all(|name| SMALL.contains(&name) || name.starts_with("(subquery")),
                "{steps:#?}{statement}"
            );
        }
    }
}
