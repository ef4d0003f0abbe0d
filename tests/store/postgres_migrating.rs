//! Table locks on PostgreSQL. A migration waits for them in short attempts, so that hosts of the previous version are
//! not blocked for long. No session keeps waiting after its client has given up.

use std::assert_matches;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use cronlatch::store::{DatabaseFacts, Location, Migrated, RunFilter, SCHEMA_VERSION, StoreError};
use cronlatch::trigger::RunIdSuffix;
use regex::Regex;
use sqlx::{AssertSqlSafe, Executor};
use tokio::task::JoinSet;

use super::database::{Blocker, TestDb, text};
use super::fixtures::*;
use super::postgres_functions::read_files;
use crate::support::wait::{WAIT_TIMEOUT, eventually_async};

on_postgres!(
    a_migration_waiting_for_a_long_reader_does_not_block_claims,
    a_migration_does_not_deadlock_with_sessions_that_lock_in_either_order,
    the_migrator_knows_every_table_that_a_migration_changes,
    hosts_can_claim_while_the_history_is_indexed,
    an_invalid_index_is_rebuilt,
    a_migration_extends_existing_privileges_to_new_tables,
    a_call_on_a_locked_table_returns_busy_before_the_client_times_out,
);

/// The longest that a claim may take during a migration: one lock attempt plus a margin for a loaded machine.
const BOUND: Duration = Duration::from_secs(10);

/// How many sessions wait for a lock on a table of the database.
async fn waiting(db: &TestDb) -> u64 {
    db.count("pg_locks JOIN pg_database d ON d.oid = database", "NOT granted AND datname = current_database()").await
}

/// Claims as a version 2 host does on a new connection, and returns the time taken.
async fn claim(db: &TestDb, number: u32) -> Duration {
    let at = text(noon() + number * SECOND);
    let began = Instant::now();
    let claimed = db
        .sql(format!(
            "SELECT (c).outcome FROM cronlatch_claim_v2(gen_random_uuid(), 'job-{number}', '{at}', '', 'schedule', 1, \
             'schedule', 'web-1', gen_random_uuid(), 'owner', 'owner', 'job:{number}', 60000, NULL, NULL, NULL, 60000, \
             0) AS c"
        ))
        .await;
    assert_eq!(claimed, ["granted"]);
    began.elapsed()
}

async fn a_migration_waiting_for_a_long_reader_does_not_block_claims(db: &TestDb) {
    let old = db.of_version(2).await;
    old.freeze_clock(noon() + TTL).await;
    let reading = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM runs";
    let reader = Blocker::begin(old.as_postgres().connect().await, reading).await;
    let store = old.store();
    let mut migrating = JoinSet::new();
    migrating.spawn(async move { store.migrate().await.unwrap() });
    // While it holds another table, the migration only tries `runs` for a moment. The long wait comes after that.
    let locks = "pg_locks l JOIN pg_database d ON d.oid = database";
    let holds_nothing = "NOT granted AND datname = current_database() AND NOT EXISTS (\
                         SELECT FROM pg_locks o WHERE o.pid = l.pid AND o.granted AND o.mode = 'AccessExclusiveLock' \
                         AND o.locktype = 'relation')";
    for number in 0..2 {
        let waits = async || old.count(locks, holds_nothing).await > 0;
        eventually_async("the migration waits for the table", WAIT_TIMEOUT, waits).await;
        let took = claim(&old, number).await;
        assert!(took < BOUND, "it took {took:?}");
    }
    assert!(migrating.try_join_next().is_none());
    reader.end().await;
    assert_eq!(migrating.join_next().await.unwrap().unwrap(), Migrated { from: 2, to: SCHEMA_VERSION });
    assert_eq!(old.count("runs", "retries = 0").await, 2);
    old.remove().await;
}

/// A poll of release 0.2.0 locks `requests` and then `runs`, and a claim does the opposite.
async fn a_migration_does_not_deadlock_with_sessions_that_lock_in_either_order(db: &TestDb) {
    for (first, second) in [("requests", "runs"), ("runs", "requests"), ("job_progress", "cronlatch_queue_v1")] {
        let old = db.of_version(1).await;
        let migrations = Vec::from_iter(read_files("migrations/postgres", "sql").into_values());
        old.sql(format!("{}; UPDATE cronlatch_schema SET version = 16", migrations[1..16].join(";"))).await;
        let mut session = old.as_postgres().connect().await;
        // This session would be the victim, because it looks for a deadlock sooner than the migration.
        let begin = format!("SET deadlock_timeout = '700ms'; BEGIN; SELECT count(*) FROM {first}");
        session.execute(AssertSqlSafe(begin)).await.unwrap();
        let store = old.store();
        let mut migrating = JoinSet::new();
        migrating.spawn(async move { store.migrate().await.unwrap() });
        eventually_async("the migration waits for the table", WAIT_TIMEOUT, async || waiting(&old).await > 0).await;
        session.execute(AssertSqlSafe(format!("SELECT count(*) FROM {second}; COMMIT"))).await.unwrap();
        assert_eq!(migrating.join_next().await.unwrap().unwrap(), Migrated { from: 16, to: SCHEMA_VERSION });
        drop(session);
        old.remove().await;
    }
}

async fn the_migrator_knows_every_table_that_a_migration_changes(db: &TestDb) {
    const TABLES: &str = "CREATE TEMPORARY TABLE earlier ON COMMIT DROP AS SELECT oid, relname FROM pg_class \
                          WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'v')";
    const CHANGED: &str = "SELECT relname::text FROM pg_locks JOIN earlier ON oid = relation \
                           WHERE pid = pg_backend_pid() AND mode <> 'AccessShareLock'";
    let old = db.of_version(1).await;
    // Every migration ends by installing these, and by writing to the tables that have schedules.
    let functions = String::from_iter(read_files("src/store/postgres/functions", "sql").into_values())
        + "LOCK TABLE job_progress, start_watches, time_zone_rules";
    let (mut session, mut changed_until) = (old.as_postgres().connect().await, BTreeMap::new());
    for (migration, version) in read_files("migrations/postgres", "sql").into_values().zip(1..).skip(1) {
        if version == 47 {
            // Release 0.5.0 built this index after its migrations.
            session.execute("CREATE INDEX runs_ended_otherwise_by_job ON runs (job)").await.unwrap();
        }
        let ending = if version == SCHEMA_VERSION { functions.as_str() } else { "" };
        session.execute(AssertSqlSafe(format!("BEGIN; {TABLES}; {migration}; {ending}"))).await.unwrap();
        let changed: Vec<String> = sqlx::query_scalar(CHANGED).persistent(false).fetch_all(&mut session).await.unwrap();
        changed_until.extend(changed.into_iter().map(|table| (table, version)));
        session.execute("COMMIT").await.unwrap();
    }
    let entry = Regex::new(r#"\("(\w+)", (\d+)\)"#).unwrap();
    let listed = entry.captures_iter(include_str!("../../src/store/postgres/table_locks.rs"));
    let listed: BTreeMap<String, i64> = listed.map(|it| (it[1].to_owned(), it[2].parse().unwrap())).collect();
    assert_eq!(listed, changed_until, "update CHANGED_UNTIL in src/store/postgres/table_locks.rs");
    drop(session);
    old.remove().await;
}

async fn valid_indexes(db: &TestDb) -> Vec<String> {
    let names = "('runs_by_creation', 'runs_by_id_end', 'runs_ended_otherwise')";
    db.sql(format!(
        "SELECT c.relname FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid WHERE c.relname IN {names} \
         AND i.indisvalid ORDER BY c.relname"
    ))
    .await
}

/// A running dump delays the index build, as a large history would.
async fn hosts_can_claim_while_the_history_is_indexed(db: &TestDb) {
    assert_eq!(valid_indexes(db).await.len(), 3, "a new database has all the indexes");
    let old = db.of_version(3).await;
    let store = old.store();
    let other = old.store();
    store.migrate().await.unwrap();
    old.freeze_clock(noon() + TTL).await;
    assert_eq!(valid_indexes(&old).await, [""; 0]);
    let reading = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM hosts";
    let dump = Blocker::begin(old.as_postgres().connect().await, reading).await;
    let mut indexing = JoinSet::new();
    indexing.spawn(async move { store.index_history().await.unwrap() });
    let waits = async || {
        old.count("pg_stat_progress_create_index", "phase LIKE 'waiting%' AND datname = current_database()").await > 0
    };
    eventually_async("the index build waits for the dump", WAIT_TIMEOUT, waits).await;
    let began = Instant::now();
    let host = Host::with_store(other.clone(), "web-1");
    host.run(&host.claim("backup", noon())).await;
    let took = began.elapsed();
    assert!(took < BOUND, "it took {took:?}");
    let claimed = other.history(&everything()).await.unwrap()[0].run;
    let id_end = RunIdSuffix::new(&claimed.short());
    assert_eq!(
        other.history(&RunFilter { id_end, ..everything() }).await.unwrap().len(),
        1,
        "the run is found without the index"
    );
    assert!(!other.index_history().await.unwrap(), "only one host builds the indexes");
    dump.end().await;
    assert!(indexing.join_next().await.unwrap().unwrap());
    assert_eq!(valid_indexes(&old).await, ["runs_by_creation", "runs_by_id_end", "runs_ended_otherwise"]);
    assert!(other.index_history().await.unwrap());
    old.remove().await;
}

async fn an_invalid_index_is_rebuilt(db: &TestDb) {
    db.sql("UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'runs_by_creation'::regclass").await;
    assert_eq!(valid_indexes(db).await.len(), 2);
    assert!(db.store().index_history().await.unwrap());
    assert_eq!(valid_indexes(db).await.len(), 3);
}

/// The call timeout is 20 seconds here. The lock timeout is set per transaction behind a pooler, otherwise per session.
async fn a_call_on_a_locked_table_returns_busy_before_the_client_times_out(db: &TestDb) {
    let blocker = Blocker::begin(db.as_postgres().connect().await, "BEGIN; LOCK TABLE runs").await;
    for pooled in [false, true] {
        let store = db.store_with(|options| {
            let Location::Postgres { pooler, .. } = &mut options.location else { panic!("expected PostgreSQL") };
            *pooler = pooled;
        });
        let host = Host::with_store(store, "web-1");
        let began = Instant::now();
        let answer = host.store.claim_single(&host.claim("backup", db.now().await)).await;
        assert_matches!(answer, Err(StoreError::Busy { .. }));
        assert!(began.elapsed() < BOUND, "after {:?}", began.elapsed());
    }
    assert_eq!(waiting(db).await, 0, "no session is still waiting");
    blocker.end().await;
}

/// A different role owns the tables and runs the migration.
async fn a_migration_extends_existing_privileges_to_new_tables(db: &TestDb) {
    let old = db.of_version(3).await;
    let role = format!("{}_user", old.as_postgres().name());
    old.sql(format!(
        "CREATE ROLE {role} LOGIN; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO {role}; \
         GRANT USAGE ON SEQUENCE fencing_tokens TO {role}"
    ))
    .await;
    old.store().migrate().await.unwrap();
    let url = old.as_postgres().url_as(&role);
    let location = || Location::Postgres { url: url.clone(), password: None, pooler: false, direct_url: None };
    let host = Host::with_store(old.store_with(|options| options.location = location()), "web-1");
    let DatabaseFacts::Postgres(facts) = host.store.examine().await.unwrap() else { panic!("expected PostgreSQL") };
    assert_eq!(facts.missing_rights, [""; 0]);
    host.beat().await;
    register_long_ago(&old, &host, "backup", "digest").await;
    host.register("another", "digest").await;
    host.store.pause(&job("another"), &pause_request()).await.unwrap();
    host.run(&host.claim("backup", old.now().await)).await;
    drop(host);
    old.sql(format!("DROP OWNED BY {role}; DROP ROLE {role}")).await;
    old.remove().await;
}
