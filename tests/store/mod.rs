//! Conformance tests for the store: the guarantees that hold on both databases.
//!
//! Each case is written once against the store interface and runs on PostgreSQL and SQLite. For example,
//! `store::renewing::CASE` becomes the tests `store::renewing::postgres::CASE` and `store::renewing::sqlite::CASE`.
//! Failures specific to one database (isolation levels, a locked file) have their own files.
//!
//! Each test has its own database. The database reads the time through a single function or view, which tests replace
//! to freeze the clock where exact times matter.

/// Generates a test for each case on each database. An unlisted case is reported as dead code.
///
/// Such a case reuses one connection for its own SQL. A case for one database does not, because it may examine sessions,
/// statistics or files.
macro_rules! on_both_databases {
    ($($case:ident),+ $(,)?) => {
        on_postgres!(@prepare crate::store::database::TestDb::keeping_its_session; $($case),+);
        on_sqlite!(@prepare crate::store::database::TestDb::keeping_its_session; $($case),+);
    };
}

macro_rules! on_postgres {
    ($($case:ident),+ $(,)?) => {
        on_postgres!(@prepare std::convert::identity; $($case),+);
    };
    (@prepare $prepare:path; $($case:ident),+) => {
        mod postgres {
            $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            #[ignore = "needs PostgreSQL"]
            async fn $case() {
                let db = $prepare(crate::store::database::TestDb::postgres().await);
                super::$case(&db).await;
                db.remove().await;
            })+
        }
    };
}

macro_rules! on_sqlite {
    ($($case:ident),+ $(,)?) => {
        on_sqlite!(@prepare std::convert::identity; $($case),+);
    };
    (@prepare $prepare:path; $($case:ident),+) => {
        mod sqlite {
            $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $case() {
                let db = $prepare(crate::store::database::TestDb::sqlite().await);
                super::$case(&db).await;
                db.remove().await;
            })+
        }
    };
}

mod database;
mod fixtures;

mod acquiring;
mod blocked_calls;
mod caller_timeouts;
mod clocks;
mod fencing;
mod forced_release;
mod holder_reports;
mod holding;
mod lock_model;
mod names;
mod postgres_forced_release;
mod racing;
mod reading;
mod refusals;
mod releasing;
mod renewer;
mod renewing;

mod activity;
mod adopting;
mod alert_state;
mod backfills;
mod batch_equivalence;
mod batches;
mod blockers;
mod cancelling;
mod cancelling_requests;
mod catching_up;
mod chain_repair;
mod claim_race;
mod claiming;
mod downstream;
mod draining;
mod failure_streaks;
mod finishing;
mod health;
mod history;
mod job_api;
mod listening;
mod lock_queues;
mod lock_slots;
mod long_history;
mod manual_details;
mod manual_triggers;
mod notification_leases;
mod outbox;
mod outcomes;
mod owed_cleanups;
mod pause_windows;
mod pausing;
mod pruning;
mod pruning_targets;
mod recovering;
mod replacing;
mod reporting;
mod requeuing;
mod restoring;
mod retry_pauses;
mod retrying;
mod running_late;
mod silence;
mod starting;
mod stored_output;
mod superseding;
mod taking;
mod targets;
mod timeline;
mod waiting_policy;
mod waiting_retries;

mod crash_loops;
mod disagreeing;
mod fleet;
mod former_copies;
mod former_daemons;
mod older_daemons;
mod registering;
mod schema;
mod upgrading;

mod postgres_functions;
mod postgres_lock_order;
mod postgres_locking;
mod postgres_migrating;
mod postgres_planning;
mod postgres_specific;
mod postgres_standby;
mod sqlite_specific;
mod sqlite_wakeups;
