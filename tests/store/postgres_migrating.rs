//! Tables that somebody has locked, on PostgreSQL: a migration waits for them in short tries, so that no
//! host of the version before waits for long, and no session waits on for nobody.

use std::time::{Duration, Instant};

use cronlatch::store::{Location, Migrated, RunFilter, SCHEMA_VERSION, StoreError};
use cronlatch::trigger::RunIdSuffix;

use tokio::task::JoinSet;

use super::database::{Blocker, TestDb, text};
use super::fixtures::*;
use crate::support::wait::{PATIENCE, eventually_async};

on_postgres!(
    a_migration_that_waits_for_a_long_reader_lets_others_claim,
    hosts_claim_while_a_history_is_indexed,
    an_index_that_was_broken_off_is_built_anew,
    no_call_waits_for_a_locked_table_until_its_host_gives_up,
);

/// What a claim may take while a migration wants the tables: a try of that, and time enough for a loaded machine.
const BOUND: Duration = Duration::from_secs(10);

/// How many sessions wait for a lock on a table of the database.
async fn waiting(db: &TestDb) -> u64 {
    db.count("pg_locks JOIN pg_database d ON d.oid = database", "NOT granted AND datname = current_database()").await
}

/// As a host of the second version does on a new connection.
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

async fn a_migration_that_waits_for_a_long_reader_lets_others_claim(db: &TestDb) {
    let old = db.of_version(2).await;
    old.freeze_clock(noon() + TTL).await;
    let reading = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM runs";
    let reader = Blocker::begin(old.as_postgres().connect().await, reading).await;
    let store = old.store();
    let mut migrating = JoinSet::new();
    migrating.spawn(async move { store.migrate().await.unwrap() });
    for number in 0..2 {
        eventually_async("the table is waited for", PATIENCE, async || waiting(&old).await > 0).await;
        let took = claim(&old, number).await;
        assert!(took < BOUND, "it took {took:?}");
    }
    assert!(migrating.try_join_next().is_none());
    reader.end().await;
    assert_eq!(migrating.join_next().await.unwrap().unwrap(), Migrated { from: 2, to: SCHEMA_VERSION });
    assert_eq!(old.count("runs", "retries = 0").await, 2);
    old.remove().await;
}

/// Whole ones.
async fn indexes(db: &TestDb) -> Vec<String> {
    let names = "('runs_by_creation', 'runs_by_id_end', 'runs_ended_otherwise', 'runs_ended_otherwise_by_job')";
    db.sql(format!(
        "SELECT c.relname FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid WHERE c.relname IN {names} \
         AND i.indisvalid ORDER BY c.relname"
    ))
    .await
}

/// A dump is under way, which holds a build up as a large history would.
async fn hosts_claim_while_a_history_is_indexed(db: &TestDb) {
    assert_eq!(indexes(db).await.len(), 4, "new tables have them");
    let old = db.of_version(3).await;
    old.freeze_clock(noon() + TTL).await;
    let (store, other) = (old.store(), old.store());
    store.migrate().await.unwrap();
    assert_eq!(indexes(&old).await, [""; 0]);
    let reading = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM hosts";
    let dump = Blocker::begin(old.as_postgres().connect().await, reading).await;
    let mut indexing = JoinSet::new();
    indexing.spawn(async move { store.index_history().await.unwrap() });
    let waits = async || {
        old.count("pg_stat_progress_create_index", "phase LIKE 'waiting%' AND datname = current_database()").await > 0
    };
    eventually_async("the dump is waited for", PATIENCE, waits).await;
    let took = claim(&old, 0).await;
    assert!(took < BOUND, "it took {took:?}");
    let claimed = other.history(&everything()).await.unwrap()[0].run;
    let id_end = RunIdSuffix::new(&claimed.short());
    assert_eq!(other.history(&RunFilter { id_end, ..everything() }).await.unwrap().len(), 1, "found all the same");
    assert!(!other.index_history().await.unwrap(), "one host is enough");
    dump.end().await;
    assert!(indexing.join_next().await.unwrap().unwrap());
    assert_eq!(
        indexes(&old).await,
        ["runs_by_creation", "runs_by_id_end", "runs_ended_otherwise", "runs_ended_otherwise_by_job"]
    );
    assert!(other.index_history().await.unwrap());
    old.remove().await;
}

async fn an_index_that_was_broken_off_is_built_anew(db: &TestDb) {
    db.sql("UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'runs_by_creation'::regclass").await;
    assert_eq!(indexes(db).await.len(), 3);
    assert!(db.store().index_history().await.unwrap());
    assert_eq!(indexes(db).await.len(), 4);
}

/// Calls have twenty seconds here. Behind a pooler the time is the transaction's, else the session's.
async fn no_call_waits_for_a_locked_table_until_its_host_gives_up(db: &TestDb) {
    let blocker = Blocker::begin(db.as_postgres().connect().await, "BEGIN; LOCK TABLE runs").await;
    for pooled in [false, true] {
        let store = db.store_with(|options| {
            let Location::Postgres { pooler, .. } = &mut options.location else { panic!("it is PostgreSQL") };
            *pooler = pooled;
        });
        let host = Host::with_store(store, "web-1");
        let began = Instant::now();
        let answer = host.store.claim(&host.claim("backup", db.now().await)).await;
        assert!(matches!(answer, Err(StoreError::Busy { .. })), "{answer:?}");
        assert!(began.elapsed() < BOUND, "after {:?}", began.elapsed());
    }
    assert_eq!(waiting(db).await, 0, "no session waits on");
    blocker.end().await;
}
