//! A daemon that crashes again and again leaves a row and its jobs' definitions behind each time. They are kept for a day.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::TimeDelta;
use cronlatch::store::{Retention, WatchedJob};
use cronlatch::trigger::Target;

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(calls_succeed_after_a_day_of_crashes, calls_succeed_if_the_crashes_are_stored_newest_first,);

const CRASHES: usize = 8_000;
const JOBS: usize = 20;

/// The order in which the rows of `hosts` are stored. New rows fill the gaps that pruning has left, so any is possible.
#[derive(PartialEq)]
enum Order {
    OldestFirst,
    NewestFirst,
}

/// Copies a daemon once for each crash, each ten seconds after the last.
async fn add_crashed_daemons(db: &TestDb, original: &Host, direction: &str) {
    let original = original.instance;
    let (instance, at, definitions) = match db {
        TestDb::Postgres(_) => (
            "(lpad(to_hex(n), 8, '0') || '-0000-7000-8000-000000000000')::uuid",
            "started_at + n * interval '10 seconds'",
            "INSERT INTO schedules_read SELECT h.instance, d.schedule, h.seen_at FROM hosts h, schedules_read d",
        ),
        TestDb::Sqlite(_) => (
            "printf('%08x-0000-7000-8000-000000000000', n)",
            "strftime('%Y-%m-%dT%H:%M:%fZ', started_at, (10 * n) || ' seconds')",
            "INSERT INTO job_definitions SELECT d.job, h.instance, d.digest, h.seen_at FROM job_definitions d, hosts h",
        ),
    };
    db.sql(format!(
        "WITH RECURSIVE crash (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM crash WHERE n < {CRASHES})
         INSERT INTO hosts (instance, name, version, schedule_digest, stale_after_ms, started_at, seen_at)
         SELECT {instance}, name, version, schedule_digest, 1000, {at}, {at}
         FROM crash, hosts WHERE instance = '{original}' ORDER BY n {direction}"
    ))
    .await;
    db.sql(format!("{definitions} WHERE d.instance = '{original}' ON CONFLICT DO NOTHING")).await;
}

async fn calls_succeed_after_a_day_of_crashes(db: &TestDb) {
    work_after_crashes(db, Order::OldestFirst).await;
}

async fn calls_succeed_if_the_crashes_are_stored_newest_first(db: &TestDb) {
    work_after_crashes(db, Order::NewestFirst).await;
}

/// A statement that compares all daemons with each other for every job exceeds the store's timeout.
async fn work_after_crashes(db: &TestDb, order: Order) {
    let jobs = Vec::from_iter((0..JOBS).map(|number| job_registration(&format!("job-{number}"), "digest")));
    let alert_after = Some(Duration::from_secs(60));
    let watched =
        Vec::from_iter(jobs.iter().map(|it| WatchedJob { job: it.job.clone(), target: Target::fleet(), alert_after }));
    let start = async || {
        let host = Host::new(db, "web-1");
        host.store.register(host.instance, &jobs, Duration::ZERO).await.unwrap();
        host.store.watch(&watched).await.unwrap();
        host.store.set_host_jobs(&host.name, "digest", &BTreeMap::new()).await.unwrap();
        host.beat().await;
        host
    };
    let first = start().await;
    // PostgreSQL would plan differently with a frozen clock.
    db.set_clock(TimeDelta::hours(23)).await;
    if order == Order::OldestFirst {
        add_crashed_daemons(db, &first, "ASC").await;
    }
    let Host { store, instance, .. } = start().await;
    if order == Order::NewestFirst {
        add_crashed_daemons(db, &first, "DESC").await;
    }
    if matches!(db, TestDb::Postgres(_)) {
        db.sql("ANALYZE").await;
    }
    let overdue = async || store.silences().await.unwrap().iter().filter(|it| it.is_overdue()).count();
    assert_eq!(overdue().await, JOBS);

    store.register(instance, &jobs[..1], Duration::ZERO).await.unwrap();
    assert_eq!(overdue().await, 1);
    assert_eq!(db.sql("SELECT job FROM job_progress WHERE digest <> ''").await, ["job-0"]);
    assert_eq!(store.former_jobs().await.unwrap(), []);

    store.prune_all(&Retention { keep: TTL, keep_runs: 100, horizon: TTL, after: None }).await.unwrap();
    assert_eq!(db.sql("SELECT host FROM host_jobs WHERE NOT has_died").await, ["web-1"]);
    assert_eq!(store.host_tzdata().await.unwrap().len(), 1);
}
