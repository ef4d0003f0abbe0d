//! Migrating databases of released versions, with the data that daemons left in them.

use std::hash::Hasher;

use chrono::TimeDelta;
use cronlatch::lock::FencingToken;
use cronlatch::store::{
    Claimed, JobProgress, LockAtEnd, Migrated, MissedRow, ProgressQuery, RangeKind, Recorded, RunKey, SCHEMA_VERSION,
};
use cronlatch::trigger::{RunId, RunState, Target};
use siphasher::sip::SipHasher13;

use super::database::{RELEASED, TestDb, text};
use super::fixtures::*;
use crate::support::length::is_long;

on_both_databases!(
    watermarks_and_missed_ranges_are_carried_over,
    a_paused_job_stays_paused,
    open_runs_and_locks_are_carried_over,
    a_version_1_binary_is_refused_after_the_migration,
    every_released_version_migrates_to_the_current_one,
    a_slow_migration_does_not_time_out,
);

/// A version 1 database with one job, whose watermark is a minute after noon.
async fn first_version(db: &TestDb) -> TestDb {
    let old = db.of_version(1).await;
    let accounted = text(noon() + TTL);
    old.sql(format!("INSERT INTO jobs (name, digest, caught_up_through) VALUES ('backup', 'digest', '{accounted}')"))
        .await;
    old.freeze_clock(noon() + 5 * TTL).await;
    old
}

async fn migrate(old: &TestDb) -> Host {
    let host = Host::new(old, "web-1");
    assert_eq!(host.store.migrate().await.unwrap(), Migrated { from: 1, to: SCHEMA_VERSION });
    host.store.check_schema().await.unwrap();
    old.freeze_clock(noon() + 5 * TTL).await;
    host
}

/// Inserts an open run as version 1 stored it.
async fn insert_run(old: &TestDb, name: &str, state: &str, rest: &str) -> RunId {
    let run = RunId::generate();
    let (at, until) = (text(noon() + 4 * TTL), text(noon() + 9 * TTL));
    old.sql(format!(
        "INSERT INTO runs (id, job, scheduled_at, trigger, state, created_at, wait_until, resource, start_deadline_ms, \
         start_by) VALUES ('{run}', '{name}', '{at}', 'schedule', '{state}', '{at}', '{until}', 'job:{name}', 60000, \
         '{until}'); UPDATE runs SET {rest} WHERE id = '{run}'",
    ))
    .await;
    run
}

async fn watermarks_and_missed_ranges_are_carried_over(db: &TestDb) {
    let old = first_version(db).await;
    old.sql(format!(
        "INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at) \
         VALUES ('backup', 'missed', 'too_old', '{0}', '{0}', 3, '{0}')",
        text(noon())
    ))
    .await;
    let host = migrate(&old).await;
    let queries = [ProgressQuery { job: job("backup"), target: Target::fleet() }];
    let expected = JobProgress {
        job: job("backup"),
        target: Target::fleet(),
        caught_up_through: noon() + TTL,
        settled_through: noon() + TTL,
        with_row: vec![],
        pauses: vec![],
        edited_at: None,
        former: None,
    };
    assert_eq!(host.store.progress(&queries).await.unwrap(), std::slice::from_ref(&expected));
    // Registering the same definition again changes nothing.
    host.register("backup", "digest").await;
    assert_eq!(host.store.progress(&queries).await.unwrap(), [expected]);
    assert_eq!(host.store.claim_single(&host.claim("backup", noon() + TTL)).await.unwrap(), Claimed::Settled);
    host.run(&host.claim("backup", noon() + 2 * TTL)).await;
    let range = MissedRow {
        job: "backup".to_owned(),
        target: Target::fleet(),
        kind: RangeKind::Missed,
        from: noon(),
        to: noon(),
        count: 3,
        reason: "too_old".to_owned(),
        recorded_at: noon(),
    };
    assert_eq!(host.store.missed(&everything()).await.unwrap(), [range]);
    old.remove().await;
}

async fn a_paused_job_stays_paused(db: &TestDb) {
    let old = first_version(db).await;
    old.sql(format!("UPDATE jobs SET paused = true, paused_by = 'anna', paused_at = '{}'", text(noon()))).await;
    let host = migrate(&old).await;
    assert_eq!(host.store.claim_single(&host.claim("backup", noon() + 2 * TTL)).await.unwrap(), Claimed::Paused);
    assert_eq!(old.count("jobs", "paused_by = 'anna'").await, 1);
    old.remove().await;
}

async fn open_runs_and_locks_are_carried_over(db: &TestDb) {
    let old = first_version(db).await;
    let waiting = insert_run(&old, "backup", "waiting", "reason = 'drain'").await;
    let owner = Host::new(db, "web-2").claimant("job:restore").owner;
    let public = owner.public();
    let live = format!("owner = '{}', token = 7, host = 'web-2'", public.as_str());
    let running = insert_run(&old, "restore", "running", &live).await;
    old.sql(format!(
        "INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at) \
         VALUES ('job:restore', '{}', 7, '{1}', '{1}', '{2}')",
        owner.reveal(),
        text(noon()),
        text(noon() + TimeDelta::hours(1))
    ))
    .await;
    match old {
        TestDb::Postgres(_) => old.sql("SELECT setval('fencing_tokens', 7)").await,
        TestDb::Sqlite(_) => old.sql("UPDATE fencing_tokens SET last = 7").await,
    };
    let host = migrate(&old).await;
    let listed = host.store.waiting(&host.name).await.unwrap();
    assert_eq!(listed.iter().map(|run| run.run).collect::<Vec<_>>(), [waiting]);
    assert!(host.take(waiting, "job:backup").await.token > FencingToken::new(7));
    let key = RunKey { run: running, owner, resource: resource("job:restore"), token: FencingToken::new(7) };
    let ended = host.store.finish(&key, &success(), &[]).await.unwrap();
    assert_eq!((ended.recorded, ended.lock), (Recorded::Yes, LockAtEnd::Released));
    assert_eq!(row(&host.store, running).await.state, RunState::Succeeded);
    old.remove().await;
}

async fn a_version_1_binary_is_refused_after_the_migration(db: &TestDb) {
    let old = first_version(db).await;
    migrate(&old).await;
    assert_eq!(old.sql("SELECT version, min_reader FROM cronlatch_schema").await, [format!("{SCHEMA_VERSION}|47")]);
    old.remove().await;
}

/// Uses the main subjects of the store to check that the schema is complete.
async fn every_released_version_migrates_to_the_current_one(db: &TestDb) {
    for version in 1..=RELEASED.len() {
        let old = db.of_version(version).await;
        let host = Host::new(&old, "web-1");
        let from = i64::try_from(version).unwrap();
        assert_eq!(host.store.migrate().await.unwrap(), Migrated { from, to: SCHEMA_VERSION });
        host.beat().await;
        register_long_ago(&old, &host, "backup", "digest").await;
        host.store.requests(host.instance, false).await.unwrap();
        let now = old.now().await;
        let run = host.run(&host.claim("backup", now)).await;
        host.store.finish(&run, &success(), &[]).await.unwrap();
        assert_eq!(host.store.lock_uses(now - TTL, None).await.unwrap().len(), 1, "version {version}");
        assert_eq!(host.store.silences().await.unwrap(), []);
        old.remove().await;
    }
}

/// The migration outlasts the call timeout. On PostgreSQL with `CRONLATCH_TEST_LONG`, it also outlasts the timeout for
/// acquiring the migration lock.
async fn a_slow_migration_does_not_time_out(db: &TestDb) {
    let old = db.of_version(2).await;
    let slow_down = match old {
        TestDb::Postgres(_) => {
            let seconds = if is_long() { 62 } else { 1 };
            format!(
                "CREATE SEQUENCE views; \
                 CREATE FUNCTION slow() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN \
                     IF nextval('views') = 1 THEN PERFORM pg_sleep({seconds}); END IF; \
                 END $$; \
                 CREATE EVENT TRIGGER slow ON ddl_command_end WHEN TAG IN ('CREATE VIEW') EXECUTE FUNCTION slow()"
            )
        }
        // SQLite has no sleep function.
        TestDb::Sqlite(_) => "CREATE VIEW many (n) AS WITH RECURSIVE number (n) AS (
                SELECT 1 UNION ALL SELECT n + 1 FROM number WHERE n < 20000000) SELECT n FROM number;
             CREATE TRIGGER slow BEFORE UPDATE ON cronlatch_schema
             BEGIN SELECT count(*) FROM many; END"
            .to_owned(),
    };
    old.sql(slow_down).await;
    let store = old.store_with(|options| options.call_timeout = SECOND);
    assert_eq!(store.migrate().await.unwrap(), Migrated { from: 2, to: SCHEMA_VERSION });
    old.remove().await;
}

/// An edit would not reach databases that have already applied the migration. Add a new migration instead.
#[test]
fn a_released_migration_is_never_edited() {
    let digest = |text: &str| {
        let mut hasher = SipHasher13::new_with_keys(0, 0);
        hasher.write(text.as_bytes());
        format!("{:016x}", hasher.finish())
    };
    let found = RELEASED.map(|one| (digest(one.postgres), digest(one.sqlite)));
    let released = [
        ("f9dd26925362d1ab", "a838827f3a3d192d"),
        ("e2fa0d8b486b12cb", "e66ed878d3d040db"),
        ("7727deae49fce3cb", "59c4b08124e4b151"),
    ];
    assert_eq!(found, released.map(|(postgres, sqlite)| (postgres.to_owned(), sqlite.to_owned())));
}
