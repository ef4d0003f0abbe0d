//! The records from which health is judged, and forgetting hosts.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::TimeDelta;
use cronlatch::store::{DrainRequest, JobRegistration, Retention};
use cronlatch::trigger::Target;

use super::catching_up::minute;
use super::database::{TestDb, text};
use super::fixtures::*;

on_both_databases!(
    the_latest_runs_are_the_outcome_and_the_displaced_runs_since,
    per_host_records_count_only_while_the_host_has_a_daemon,
    the_latest_loss_is_the_last_one_recorded_within_a_day,
    a_host_is_forgotten_only_if_it_is_not_alive,
    the_jobs_of_a_host_are_kept_for_a_week_after_its_last_daemon,
);

async fn insert_run(db: &TestDb, target: &str, at: i64, attempt: u32, state: &str, reason: &str) {
    db.sql(format!(
        "INSERT INTO runs (id, job, scheduled_at, target, attempt, trigger, state, reason, created_at, resource, \
         start_deadline_ms, start_by) \
         VALUES ('{}', 'backup', '{at}', '{target}', {attempt}, 'schedule', '{state}', '{reason}', '{at}', 'l', 1, '{at}')",
        uuid::Uuid::now_v7(),
        at = text(minute(at)),
    ))
    .await;
}

async fn insert_range(db: &TestDb, target: &str, at: i64, kind: &str, reason: &str) {
    db.sql(format!(
        "INSERT INTO trigger_ranges (job, target, kind, reason, range_from, range_to, count, recorded_at) \
         VALUES ('backup', '{target}', '{kind}', '{reason}', '{at}', '{at}', 1, '{at}')",
        at = text(minute(at)),
    ))
    .await;
}

/// The scheduled minutes of the latest runs, with a streak of two, and of the latest missed ranges.
async fn latest(host: &Host) -> (Vec<i64>, Vec<i64>) {
    let (runs, ranges) = (host.store.latest_runs(2).await.unwrap(), host.store.latest_missed_ranges().await.unwrap());
    let mut runs: Vec<_> = runs.iter().map(|run| (run.row.scheduled_at - minute(0)).num_minutes()).collect();
    runs.sort_unstable();
    (runs, ranges.iter().map(|range| (range.to - minute(0)).num_minutes()).collect())
}

async fn the_latest_runs_are_the_outcome_and_the_displaced_runs_since(db: &TestDb) {
    db.freeze_clock(minute(60)).await;
    let host = Host::new(db, "web-1");
    host.register("backup", "digest").await;
    for (at, attempt, state, reason, expected) in [
        (1, 1, "skipped", "lock_held", &[1][..]),
        (2, 1, "succeeded", "", &[2]),
        (3, 1, "cancelled", "cancelled", &[2]),
        (4, 1, "missed", "paused", &[2]),
        (5, 1, "cancelled", "replaced", &[2, 5]),
        (6, 1, "skipped", "superseded", &[2, 5, 6]),
        (7, 1, "skipped", "wait_timed_out", &[2, 6, 7]),
        (8, 1, "cancelled", "drained", &[8]),
        (8, 2, "waiting", "rerun", &[2, 6, 7]),
        (9, 1, "missed", "drained", &[9]),
        (10, 1, "failed", "", &[10]),
        (600, 1, "cancelled", "cancelled", &[10]),
        (601, 1, "succeeded", "", &[10]),
    ] {
        insert_run(db, "", at, attempt, state, reason).await;
        assert_eq!(latest(&host).await.0, expected, "after {state}, {reason}");
    }
    for (at, kind, reason, expected) in [
        (11, "missed", "no_host", 11),
        (12, "missed", "edited", 12),
        (13, "missed", "paused", 12),
        (14, "paused", "paused", 12),
        (15, "blackout", "blackout", 12),
    ] {
        insert_range(db, "", at, kind, reason).await;
        assert_eq!(latest(&host).await.1, [expected], "after {kind}, {reason}");
    }
}

async fn per_host_records_count_only_while_the_host_has_a_daemon(db: &TestDb) {
    db.freeze_clock(minute(10)).await;
    let (crashed, restarted) = (Host::new(db, "web-1"), Host::new(db, "web-1"));
    let job = JobRegistration { target: Target::of_host(&crashed.name), ..job_registration("backup", "digest") };
    crashed.store.register(crashed.instance, &[job], Duration::ZERO).await.unwrap();
    crashed.beat().await;
    insert_run(db, "web-1", 1, 1, "failed", "").await;
    insert_range(db, "web-1", 2, "missed", "too_old").await;
    db.freeze_clock(minute(20)).await;
    assert_eq!(latest(&crashed).await, (vec![1], vec![2]), "a dead host still counts");

    restarted.beat().await;
    restarted.store.leave(restarted.instance).await.unwrap();
    assert_eq!(restarted.store.known_hosts().await.unwrap(), [], "the crashed daemon does not reappear");
    assert_eq!(latest(&restarted).await, (vec![], vec![]));
    restarted.beat().await;
    assert_eq!(latest(&restarted).await, (vec![1], vec![2]));
}

async fn the_latest_loss_is_the_last_one_recorded_within_a_day(db: &TestDb) {
    db.freeze_clock(minute(60)).await;
    let host = Host::new(db, "web-1");
    for (at, state, ended) in [(1, "lost", 30), (2, "lost", 20), (3, "failed", 40)] {
        insert_run(db, "", at, 1, state, "").await;
        db.sql(format!("UPDATE runs SET finished_at = '{}' WHERE finished_at IS NULL", text(minute(ended)))).await;
    }
    assert_eq!(host.store.latest_losses().await.unwrap(), [("backup".to_owned(), minute(30))]);
    db.freeze_clock(minute(30) + TimeDelta::days(1)).await;
    assert_eq!(host.store.latest_losses().await.unwrap(), []);
}

async fn a_host_is_forgotten_only_if_it_is_not_alive(db: &TestDb) {
    db.freeze_clock(minute(10)).await;
    let (host, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    host.register("backup", "digest").await;
    for host in [&host, &other] {
        host.beat().await;
        host.store.set_host_jobs(&host.name, "digest", &BTreeMap::new()).await.unwrap();
        host.store.drain(&DrainRequest { host: host.name.clone(), by: "anna".to_owned(), reason: None }).await.unwrap();
    }
    insert_run(db, "web-1", 1, 1, "failed", "").await;
    let counts = async || {
        [
            db.count("hosts", "true").await,
            db.count("host_drains", "drained_to IS NULL").await,
            db.count("host_jobs", "NOT forgotten").await,
            db.count("runs", "true").await,
            db.count("job_progress", "digest <> ''").await,
        ]
    };
    assert!(!host.store.forget_host(&host.name, None).await.unwrap());
    assert_eq!(counts().await, [2, 2, 2, 1, 1]);
    db.freeze_clock(minute(20)).await;
    for _ in 0..2 {
        assert!(host.store.forget_host(&host.name, None).await.unwrap());
        assert_eq!(counts().await, [1, 1, 1, 1, 1]);
    }
    host.store.set_host_jobs(&host.name, "digest", &BTreeMap::new()).await.unwrap();
    assert_eq!(db.count("host_jobs", "forgotten").await, 0);
}

async fn the_jobs_of_a_host_are_kept_for_a_week_after_its_last_daemon(db: &TestDb) {
    db.freeze_clock(minute(0)).await;
    let (live, stopped) = (Host::new(db, "live"), Host::new(db, "stopped"));
    for host in [&live, &stopped] {
        live.store.set_host_jobs(&host.name, "digest", &BTreeMap::new()).await.unwrap();
    }
    for (days, expected) in [(6, &["live", "stopped"][..]), (8, &["live"]), (30, &["live"])] {
        db.freeze_clock(minute(0) + TimeDelta::days(days)).await;
        live.beat().await;
        live.store.prune_all(&Retention { keep: TTL, keep_runs: 1, horizon: TTL, after: None }).await.unwrap();
        assert_eq!(db.sql("SELECT host FROM host_jobs ORDER BY host").await, expected);
        assert_eq!(live.store.host_jobs().await.unwrap().0.len(), expected.len());
    }
}
