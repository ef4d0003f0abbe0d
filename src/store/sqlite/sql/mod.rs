//! The SQL statements for SQLite. `../../postgres/sql/` has the same files, names and order, except that one stored
//! function there is several statements of one transaction here.
//!
//! Open runs are a small fraction of the history and have partial indexes. SQLite uses those only if the statement
//! contains their condition verbatim, so `state IN ('waiting', 'claimed', 'running')` appears even next to a narrower
//! condition.

/// The drained hosts. Shared by `DRAINS` and `PENDING_REQUESTS`.
macro_rules! drains {
    () => {
        "
SELECT host AS name, made_by, reason, drained_from, drained_to FROM host_drains WHERE drained_to IS NULL ORDER BY host"
    };
}

/// Selects the lock-related columns of runs.
macro_rules! lock_use_columns {
    () => {
        "SELECT r.id AS id, r.job, r.scheduled_at, r.resource, r.token, r.host, r.state, r.created_at, r.claimed_at,
       r.finished_at, r.expired_at, r.reason, r.taken_from, r.blocked_by, b.job AS held_job, b.host AS held_host,
       coalesce(r.held_lock, b.resource) AS held_lock, r.held_by, r.held_since, r.held_left_ms
FROM runs r LEFT JOIN runs b ON b.id = r.blocked_by"
    };
}

/// Packs the rows into one JSON array. Passing each value from the driver's thread takes three times as long as the
/// query.
macro_rules! packed_lock_uses {
    ($($uses:expr),+ $(,)?) => {
        concat!(
            "SELECT json_group_array(json_array(
    u.id, u.job, u.scheduled_at, u.resource, u.token, u.host, u.state, u.created_at, u.claimed_at, u.finished_at,
    u.expired_at, u.reason, u.taken_from, u.blocked_by, u.held_job, u.held_host, u.held_lock, u.held_by, u.held_since,
    u.held_left_ms)) AS uses
FROM (",
            $($uses,)+
            ") u"
        )
    };
}

/// Selects holds, including an end that is not recorded yet and, after a forced release, who requested it.
macro_rules! hold_columns {
    () => {
        "SELECT h.resource, h.owner, h.token, h.acquired_at, coalesce(h.ended_at, e.ended_at) AS ended_at,
       coalesce(h.ending, e.ending) AS ending, f.words AS forced, h.host AS hold_host, h.made_by AS hold_user,
       h.command AS hold_command, h.pid AS hold_pid
FROM holds h
LEFT JOIN cronlatch_hold_ends_v1 e
    ON h.ended_at IS NULL AND e.token = h.token AND e.ended_at <= (SELECT now FROM cronlatch_now_v1)
LEFT JOIN cronlatch_forced_in_words_v1 f ON f.resource = h.resource AND f.token = h.token"
    };
}

mod batches;
mod checkup;
mod history;
mod holds;
mod hosts;
mod jobs;
mod locks;
mod notifications;
pub mod outbox;
pub mod output;
mod pruning;
mod queues;
mod recovery;
mod reports;
mod requests;
mod restores;
mod runs;
mod schema;
mod timeline;

pub(super) use batches::*;
pub(super) use checkup::*;
pub(super) use history::*;
pub(super) use holds::*;
pub(super) use hosts::*;
pub(super) use jobs::*;
pub(super) use locks::*;
pub(super) use notifications::*;
pub(super) use pruning::*;
pub(super) use queues::*;
pub(super) use recovery::*;
pub(super) use reports::*;
pub(super) use requests::*;
pub(super) use restores::*;
pub(super) use runs::*;
pub(super) use schema::*;
pub(super) use timeline::*;

/// Takes the write lock before reading anything.
pub(super) const BEGIN: &str = "BEGIN IMMEDIATE";

pub(super) const COMMIT: &str = "COMMIT";

#[cfg(test)]
mod tests {
    use sqlx::{AssertSqlSafe, Connection, Executor, Row, SqliteConnection};

    use super::super::schema::MIGRATIONS;
    use super::*;

    /// Statements that run frequently or under the write lock.
    const OPEN_RUN_STATEMENTS: [&str; 28] = [
        AHEAD,
        SLOT_HOLDERS,
        LOCK_STATE,
        ANY_WAITING,
        PENDING_REQUESTS,
        CLOSE_WAITING,
        QUEUE_DOWNSTREAM,
        LOCK_TO_FORCE,
        HISTORY_OPEN,
        JOB_ACTIVE_RUNS,
        LATE_SUCCESS,
        LOCK,
        LOCKS,
        LOCK_USES,
        MARK_LOST,
        OTHER_RUN,
        OVERDUE,
        RECOVERABLE,
        REPLACE_STATE,
        SHIFT_CATCH_UP_RUNS,
        STOPPING_RUN,
        SUPERSEDE,
        TAKE_STATE,
        TIMELINE_BRIEF,
        TIMELINE_LOCKS,
        TIMELINE_USES,
        ACTIVE_RUNS,
        WAITING,
    ];

    /// The names and aliases of `runs` in those statements.
    const RUNS: [&str; 4] = ["runs", "r", "o", "w"];

    /// Whether a step of a query plan reads all runs, or all runs of a job.
    fn reads_the_history(step: &str) -> bool {
        let mut words = step.split(' ');
        let (how, what) = (words.next(), words.next());
        let all = how == Some("SCAN") || step.contains("AUTOMATIC") || step.ends_with("(job=?)");
        all && what.is_some_and(|what| RUNS.contains(&what)) && !step.contains("INDEX runs_open_by_")
    }

    async fn migrated_database() -> SqliteConnection {
        let mut connection = SqliteConnection::connect("sqlite::memory:").await.expect("it needs no file");
        for migration in MIGRATIONS {
            connection.execute(sqlx::raw_sql(migration.sql)).await.expect("the tables can be made");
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
        for statement in OPEN_RUN_STATEMENTS {
            let steps = plan(&mut connection, statement).await;
            assert!(!steps.iter().any(|step| reads_the_history(step)), "{steps:#?}{statement}");
        }
    }

    #[tokio::test]
    async fn batches_scan_no_table_that_grows() {
        // The requests, results derived from them, the clock and the table of restores.
        const SMALL: [&str; 7] = ["i", "f", "g", "c", "cronlatch_now_v1", "CONSTANT", "restores"];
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
