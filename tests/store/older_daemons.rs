//! The migration to schema 47, which daemons of earlier releases cannot follow, and the check of `min_reader` after it.

use std::assert_matches;
use std::time::Instant;

use chrono::TimeDelta;
use cronlatch::store::{JobRegistration, Migrated, ProgressQuery, SCHEMA_VERSION, SchemaError, StoreError};
use cronlatch::trigger::Target;
use tokio::time::sleep;

use super::database::{TestDb, text};
use super::fixtures::*;
use super::postgres_functions::read_files;

on_both_databases!(
    a_daemon_that_looks_dead_but_sends_a_heartbeat_prevents_the_migration,
    a_silent_daemon_is_watched_for_three_heartbeats,
    a_daemon_that_has_migrated_first_is_not_taken_for_an_older_one,
    a_stopped_daemon_delays_nothing,
    hosts_that_stopped_for_the_upgrade_are_expected_back,
    local_times_get_their_new_form_without_ending_catch_up,
    a_heartbeat_reports_a_schema_that_is_too_new,
);

async fn schema_46(db: &TestDb) -> TestDb {
    let old = db.of_version(1).await;
    let directory = if matches!(old, TestDb::Postgres(_)) { "migrations/postgres" } else { "migrations/sqlite" };
    let migrations = Vec::from_iter(read_files(directory, "sql").into_values());
    let script = migrations[1..46].join("\n;");
    old.sql(format!("BEGIN; {script}\n; UPDATE cronlatch_schema SET version = 46, min_reader = 2; COMMIT")).await;
    old
}

/// Its last heartbeat is years old, as it would seem after a long outage.
async fn add_daemon(old: &TestDb, host: &str, stale_after_ms: u32) {
    let at = text(noon() - TimeDelta::days(4_000));
    old.sql(format!(
        "INSERT INTO hosts (instance, name, version, schedule_digest, stale_after_ms, started_at, seen_at) \
         VALUES ('{}', '{host}', '0.5.0', '', {stale_after_ms}, '{at}', '{at}')",
        uuid::Uuid::now_v7()
    ))
    .await;
}

async fn a_daemon_that_looks_dead_but_sends_a_heartbeat_prevents_the_migration(db: &TestDb) {
    let old = schema_46(db).await;
    add_daemon(&old, "web-1", 600_000).await;
    let store = old.store();
    let heartbeats = async {
        for second in 0..3_600 {
            old.sql(format!("UPDATE hosts SET seen_at = '{}'", text(noon() + second * SECOND))).await;
            sleep(100 * MILLISECOND).await;
        }
    };
    let error = tokio::select! {
        result = store.migrate() => result.unwrap_err(),
        () = heartbeats => unreachable!(),
    };
    let expected = SchemaError::OlderDaemons { found: 46, hosts: vec!["web-1".to_owned()] };
    assert_matches!(&error, StoreError::Schema(error) if *error == expected);
    assert_matches!(store.check_schema().await, Err(StoreError::Schema(error)) if error == expected);
    assert_eq!(old.sql("SELECT version FROM cronlatch_schema").await, ["46"]);
    old.remove().await;
}

async fn a_silent_daemon_is_watched_for_three_heartbeats(db: &TestDb) {
    let old = schema_46(db).await;
    add_daemon(&old, "web-1", 500).await;
    add_daemon(&old, "web-2", 3_000).await;
    let began = Instant::now();
    assert_eq!(old.store().migrate().await.unwrap(), Migrated { from: 46, to: SCHEMA_VERSION });
    assert!(began.elapsed() >= 3 * SECOND);
    assert_eq!(old.count("hosts", "true").await, 2, "they are still reported as dead");
    old.remove().await;
}

async fn a_daemon_that_has_migrated_first_is_not_taken_for_an_older_one(db: &TestDb) {
    let old = schema_46(db).await;
    add_daemon(&old, "web-1", 2_000).await;
    let (first, second) = (old.store(), old.store());
    let start = async {
        first.migrate().await.unwrap();
        add_daemon(&old, "new", 600_000).await;
    };
    let migrate_later = async {
        sleep(1_500 * MILLISECOND).await;
        second.migrate().await
    };
    let ((), migrated) = tokio::join!(start, migrate_later);
    assert_eq!(migrated.unwrap().to, SCHEMA_VERSION);
    old.remove().await;
}

async fn a_stopped_daemon_delays_nothing(db: &TestDb) {
    let old = schema_46(db).await;
    add_daemon(&old, "web-1", 600_000).await;
    let store = old.store();
    let stop = async {
        sleep(SECOND).await;
        old.sql("DELETE FROM hosts").await;
    };
    let (migrated, ()) = tokio::join!(store.migrate(), stop);
    assert_eq!(migrated.unwrap(), Migrated { from: 46, to: SCHEMA_VERSION });
    old.remove().await;
}

async fn hosts_that_stopped_for_the_upgrade_are_expected_back(db: &TestDb) {
    let old = schema_46(db).await;
    for (host, hours_ago, is_ephemeral) in
        [("last", 0, false), ("first", 5, false), ("retired", 50, false), ("spot", 0, true)]
    {
        let at = text(noon() - TimeDelta::hours(hours_ago));
        old.sql(format!(
            "INSERT INTO host_jobs (host, schedule_digest, seen_at, jobs, stopped_at, is_ephemeral) \
             VALUES ('{host}', '', '{at}', '{{}}', '{at}', {is_ephemeral})"
        ))
        .await;
    }
    old.store().migrate().await.unwrap();
    assert_eq!(old.sql("SELECT host FROM host_jobs WHERE has_died ORDER BY host").await, ["first", "last"]);
    old.remove().await;
}

async fn local_times_get_their_new_form_without_ending_catch_up(db: &TestDb) {
    const JOB: &str = "[jobs.backup]\nshell = 'true'\nschedule = '0 * * * *'\ntimezone = 'Europe/Berlin'\n\
                       active_from = 2027-01-01T09:00:00";
    let schedule = cronlatch::config::load_jobs("a.toml".as_ref(), JOB.to_owned()).jobs[0].schedule.to_stored();
    let as_released = schedule.replace("T09:00:00Z", "T08:00:00Z");
    assert_ne!(as_released, schedule);
    let old = schema_46(db).await;
    let at = text(noon());
    old.sql(format!(
        "INSERT INTO jobs (name, digest) VALUES ('backup', 'old'); \
         INSERT INTO job_progress (job, digest, caught_up_through, seen_at, schedule, schedule_of) \
         VALUES ('backup', 'old', '{at}', '{at}', '{as_released}', 'old')"
    ))
    .await;
    let host = Host::new(&old, "web-1");
    host.store.migrate().await.unwrap();
    old.freeze_clock(noon() + TimeDelta::hours(5)).await;

    let registration = JobRegistration { schedule: Some(schedule), ..job_registration("backup", "new") };
    host.store.register(host.instance, &[registration], SECOND).await.unwrap();
    let query = ProgressQuery { job: job("backup"), target: Target::fleet() };
    let progress = host.store.progress(&[query]).await.unwrap().remove(0);
    assert_eq!((progress.caught_up_through, progress.edited_at), (noon(), None));
    old.remove().await;
}

async fn a_heartbeat_reports_a_schema_that_is_too_new(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.sql("UPDATE cronlatch_schema SET version = 99").await;
    host.beat().await;
    let is_too_new = |error| matches!(error, StoreError::Schema(SchemaError::Newer { min_reader: 99, .. }));
    db.sql("UPDATE cronlatch_schema SET min_reader = 99").await;
    assert!(is_too_new(host.store.beat(&beat(&host)).await.unwrap_err()));
    db.sql("ALTER TABLE hosts RENAME TO daemons").await;
    assert!(is_too_new(host.store.beat(&beat(&host)).await.unwrap_err()));
}
