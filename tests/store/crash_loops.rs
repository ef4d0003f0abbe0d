//! A daemon that crashes again and again leaves a row and its jobs' definitions behind each time. They are kept for a day.

use std::time::Duration;

use chrono::TimeDelta;
use cronlatch::store::WatchedJob;
use cronlatch::trigger::Target;

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(overdue_jobs_are_found_after_a_day_of_crashes,);

const CRASHES: usize = 8_000;
const JOBS: usize = 20;

/// Copies the only daemon once for each crash, each ten seconds after the last.
async fn add_crashed_daemons(db: &TestDb) {
    let first = &db.sql("SELECT CAST(started_at AS text) FROM hosts").await[0];
    let (instance, at, definitions) = match db {
        TestDb::Postgres(_) => (
            "(lpad(to_hex(n), 8, '0') || '-0000-7000-8000-000000000000')::uuid",
            format!("timestamptz '{first}' + n * interval '10 seconds'"),
            "INSERT INTO schedules_read SELECT h.instance, r.schedule, h.seen_at
             FROM hosts h JOIN schedules_read r ON r.instance <> h.instance",
        ),
        TestDb::Sqlite(_) => (
            "printf('%08x-0000-7000-8000-000000000000', n)",
            format!("strftime('%Y-%m-%dT%H:%M:%fZ', '{first}', (10 * n) || ' seconds')"),
            "INSERT INTO job_definitions SELECT d.job, h.instance, d.digest, h.seen_at
             FROM job_definitions d JOIN hosts h ON h.instance <> d.instance",
        ),
    };
    db.sql(format!(
        "WITH RECURSIVE crash (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM crash WHERE n < {CRASHES})
         INSERT INTO hosts (instance, name, version, schedule_digest, stale_after_ms, started_at, seen_at)
         SELECT {instance}, name, version, schedule_digest, 1000, {at}, {at} FROM crash, hosts"
    ))
    .await;
    db.sql(definitions).await;
}

/// A statement that compares the daemons with each other for every job exceeds the store's timeout.
async fn overdue_jobs_are_found_after_a_day_of_crashes(db: &TestDb) {
    let jobs = Vec::from_iter((0..JOBS).map(|number| job_registration(&format!("job-{number}"), "digest")));
    let alert_after = Some(Duration::from_secs(60));
    let watched =
        Vec::from_iter(jobs.iter().map(|it| WatchedJob { job: it.job.clone(), target: Target::fleet(), alert_after }));
    let start = async || {
        let host = Host::new(db, "web-1");
        host.store.register(host.instance, &jobs, Duration::ZERO).await.unwrap();
        host.store.watch(&watched).await.unwrap();
        host.beat().await;
        host
    };
    start().await;
    add_crashed_daemons(db).await;
    // PostgreSQL would plan differently with a frozen clock.
    db.set_clock(TimeDelta::hours(23)).await;
    let survivor = start().await;
    if matches!(db, TestDb::Postgres(_)) {
        db.sql("ANALYZE").await;
    }
    let overdue = async || survivor.store.silences().await.unwrap().iter().filter(|it| it.is_overdue()).count();
    assert_eq!(overdue().await, JOBS);

    survivor.store.register(survivor.instance, &jobs[1..], Duration::ZERO).await.unwrap();
    assert_eq!(overdue().await, JOBS - 1);
    assert_eq!(db.sql("SELECT job FROM job_progress WHERE digest = ''").await, ["job-0"]);
    assert_eq!(survivor.store.former_jobs().await.unwrap(), []);
}
