//! Silence alerts for jobs that have not succeeded for too long, and which host sends them.

use std::assert_matches;
use std::time::Duration;

use chrono::{DateTime, Utc};
use cronlatch::store::{NotificationLease, Resumed, Silence, SilenceAlert, WatchedJob};
use cronlatch::trigger::{RunState, Target};
use uuid::Uuid;

use super::catching_up::minute;
use super::database::{TestDb, text};
use super::fixtures::*;
use super::notification_leases::{notification_lease, record_notification};

on_both_databases!(
    a_job_that_never_ran_is_silent_since_it_was_first_seen,
    only_a_success_ends_a_silence,
    a_success_recorded_by_the_previous_version_counts,
    paused_time_does_not_count,
    a_silence_and_its_end_are_each_notified_once,
    only_one_concurrent_host_gets_the_alert_lease,
    an_expired_alert_lease_passes_to_the_next_host,
    a_recovery_notification_covers_the_end_of_the_silence,
    a_job_is_not_watched_while_no_host_has_it,
    a_dead_daemons_job_is_watched_until_its_host_restarts_without_it,
    a_daemon_from_the_future_does_not_replace_a_live_one,
    watching_a_job_again_restarts_its_silence,
    a_per_host_job_has_a_separate_silence_on_each_host,
    a_success_in_the_future_does_not_end_a_silence,
);

/// How long the backup may be silent.
const ALLOWED: std::time::Duration = std::time::Duration::from_secs(10 * 60);

fn watched(target: Target) -> WatchedJob {
    WatchedJob { job: job("backup"), target, alert_after: Some(ALLOWED) }
}

/// A live host that watches the backup from the first minute on.
async fn host(db: &TestDb) -> Host {
    db.freeze_clock(minute(0)).await;
    let host = Host::new(db, "web-1");
    host.register("backup", "digest").await;
    host.beat().await;
    host.store.watch(&[watched(Target::fleet())]).await.unwrap();
    host
}

async fn silence(host: &Host) -> Silence {
    let mut found = host.store.silences().await.unwrap();
    assert_eq!(found.len(), 1, "{found:?}");
    found.remove(0)
}

/// How many seconds the job has been silent at minute `at`.
async fn silent_seconds_at(db: &TestDb, host: &Host, at: i64) -> u64 {
    db.freeze_clock(minute(at)).await;
    silence(host).await.quiet.as_secs()
}

/// Runs the backup at minute `at` and finishes it in `state`.
async fn run_backup(db: &TestDb, host: &Host, at: i64, state: RunState) {
    db.freeze_clock(minute(at)).await;
    let run = host.run(&host.claim("backup", minute(at))).await;
    let ending = cronlatch::store::RunResult { finished_at: minute(at) + SECOND, ..run_result(state) };
    db.freeze_clock(minute(at) + SECOND).await;
    host.store.finish(&run, &ending, &[]).await.unwrap();
}

async fn start_alert(host: &Host, lease: &NotificationLease, seen: &Silence) -> bool {
    host.store.start_alert(lease, seen, TTL).await.unwrap()
}

/// Records the notification that is due, if any, as a daemon does.
async fn notify_if_due(host: &Host) -> Option<SilenceAlert> {
    let seen = silence(host).await;
    let due = seen.due()?;
    let lease = notification_lease();
    assert!(start_alert(host, &lease, &seen).await);
    let notified_for = (due == SilenceAlert::Alert).then_some(seen.since);
    assert!(host.store.stop_alert(&lease, notified_for).await.unwrap());
    Some(due)
}

async fn a_job_that_never_ran_is_silent_since_it_was_first_seen(db: &TestDb) {
    let host = host(db).await;
    db.freeze_clock(minute(10) - MILLISECOND).await;
    let seen = silence(&host).await;
    assert_eq!((seen.since, seen.last_success, seen.alert_after), (minute(0), None, ALLOWED));
    assert!(!seen.is_overdue() && seen.due().is_none(), "{seen:?}");
    // Registration by another host, or after a restart, does not reset the silence.
    let other = Host::new(db, "web-2");
    other.register("backup", "digest").await;
    other.store.watch(&[watched(Target::fleet())]).await.unwrap();
    db.freeze_clock(minute(10)).await;
    let seen = silence(&host).await;
    assert!(seen.is_overdue() && seen.due() == Some(SilenceAlert::Alert), "{seen:?}");
    // A longer threshold takes effect immediately.
    let longer = WatchedJob { alert_after: Some(ALLOWED * 2), ..watched(Target::fleet()) };
    host.store.watch(&[longer]).await.unwrap();
    assert!(!silence(&host).await.is_overdue());
}

async fn only_a_success_ends_a_silence(db: &TestDb) {
    let host = host(db).await;
    run_backup(db, &host, 3, RunState::Failed).await;
    run_backup(db, &host, 4, RunState::Cancelled).await;
    assert_eq!(silent_seconds_at(db, &host, 6).await, 6 * 60);
    run_backup(db, &host, 6, RunState::Succeeded).await;
    let seen = silence(&host).await;
    assert_eq!((seen.since, seen.last_success), (minute(6) + SECOND, Some(minute(6) + SECOND)));
    run_backup(db, &host, 8, RunState::Failed).await;
    assert_eq!(silent_seconds_at(db, &host, 9).await, 3 * 60 - 1);
}

async fn a_success_recorded_by_the_previous_version_counts(db: &TestDb) {
    let host = host(db).await;
    db.sql(format!("UPDATE jobs SET last_success_at = '{}'", text(minute(5)))).await;
    assert_eq!(silent_seconds_at(db, &host, 9).await, 4 * 60);
}

async fn paused_time_does_not_count(db: &TestDb) {
    let host = host(db).await;
    db.freeze_clock(minute(4)).await;
    host.store.pause(&job("backup"), &pause_request()).await.unwrap();
    db.freeze_clock(minute(30)).await;
    let seen = silence(&host).await;
    assert!(seen.is_paused && seen.quiet.as_secs() == 4 * 60 && seen.due().is_none(), "{seen:?}");
    assert_matches!(host.store.resume(&job("backup"), &by_anna()).await.unwrap(), Resumed::Resumed { .. });
    assert_eq!(silent_seconds_at(db, &host, 35).await, 9 * 60);
    // A second pause with an end time, such as a nightly one.
    host.store
        .pause(&job("backup"), &cronlatch::store::PauseRequest { until: Some(minute(40)), ..pause_request() })
        .await
        .unwrap();
    assert_eq!(silent_seconds_at(db, &host, 41).await, 10 * 60);
    assert!(silence(&host).await.is_overdue());
    // A job that was already overdue is not overdue while it is paused.
    host.store.pause(&job("backup"), &pause_request()).await.unwrap();
    assert!(!silence(&host).await.is_overdue());
}

async fn a_silence_and_its_end_are_each_notified_once(db: &TestDb) {
    let host = host(db).await;
    db.freeze_clock(minute(11)).await;
    assert_eq!(notify_if_due(&host).await, Some(SilenceAlert::Alert));
    db.freeze_clock(minute(60)).await;
    assert_eq!(notify_if_due(&host).await, None, "a continuing silence is not notified again");
    run_backup(db, &host, 61, RunState::Succeeded).await;
    assert_eq!(notify_if_due(&host).await, Some(SilenceAlert::End));
    assert_eq!(notify_if_due(&host).await, None);
    db.freeze_clock(minute(72)).await;
    assert_eq!(notify_if_due(&host).await, Some(SilenceAlert::Alert), "another silence");
    // After a success and another long silence, the end of the first silence is notified before the new alert.
    run_backup(db, &host, 73, RunState::Succeeded).await;
    db.freeze_clock(minute(90)).await;
    assert_eq!(notify_if_due(&host).await, Some(SilenceAlert::End));
    assert_eq!(notify_if_due(&host).await, Some(SilenceAlert::Alert));
}

async fn only_one_concurrent_host_gets_the_alert_lease(db: &TestDb) {
    let host = host(db).await;
    db.freeze_clock(minute(11)).await;
    let seen = silence(&host).await;
    let acquire_lease = |store: cronlatch::store::Store| {
        let seen = seen.clone();
        async move { store.start_alert(&notification_lease(), &seen, TTL).await.unwrap() }
    };
    let answers = run_concurrently(warm_stores(db, 4).await.into_iter().map(acquire_lease)).await;
    assert_eq!(answers.into_iter().filter(|granted| *granted).count(), 1);
    assert!(silence(&host).await.is_being_told);
}

async fn an_expired_alert_lease_passes_to_the_next_host(db: &TestDb) {
    let host = host(db).await;
    db.freeze_clock(minute(11)).await;
    let (failed, seen) = (notification_lease(), silence(&host).await);
    for _ in 0..2 {
        assert!(start_alert(&host, &failed, &seen).await);
    }
    db.freeze_clock(minute(11) + TTL - MILLISECOND).await;
    assert!(!start_alert(&host, &notification_lease(), &seen).await && silence(&host).await.is_being_told);
    db.freeze_clock(minute(11) + TTL).await;
    assert!(!silence(&host).await.is_being_told);
    let next = notification_lease();
    assert!(start_alert(&host, &next, &seen).await);
    // The first holder is still alive, but cannot record anything after losing the lease.
    assert!(!host.store.stop_alert(&failed, Some(seen.since)).await.unwrap());
    assert!(host.store.stop_alert(&next, Some(seen.since)).await.unwrap());
    assert!(!start_alert(&host, &notification_lease(), &seen).await, "the alert was sent after `seen` was read");
    // A lease that was written while the clock was ahead is ignored.
    let seen = silence(&host).await;
    let far = text(minute(500));
    db.sql(format!("UPDATE silences SET teller = '{}', telling_until = '{far}'", Uuid::now_v7())).await;
    assert!(!silence(&host).await.is_being_told && start_alert(&host, &notification_lease(), &seen).await);
}

async fn a_recovery_notification_covers_the_end_of_the_silence(db: &TestDb) {
    let host = host(db).await;
    run_backup(db, &host, 1, RunState::Failed).await;
    record_notification(&host, minute(1) + SECOND, true).await;
    db.freeze_clock(minute(11)).await;
    assert_eq!(notify_if_due(&host).await, Some(SilenceAlert::Alert));
    run_backup(db, &host, 12, RunState::Succeeded).await;
    assert!(silence(&host).await.recovery_was_told, "the recovery is about to be notified");
    record_notification(&host, minute(12) + SECOND, false).await;
    assert!(silence(&host).await.recovery_was_told);
    run_backup(db, &host, 13, RunState::Succeeded).await;
    assert!(silence(&host).await.recovery_was_told, "a second success needs no second recovery");
    assert_eq!(notify_if_due(&host).await, Some(SilenceAlert::End));
    db.freeze_clock(minute(30)).await;
    assert_eq!(notify_if_due(&host).await, Some(SilenceAlert::Alert));
    run_backup(db, &host, 31, RunState::Succeeded).await;
    assert!(!silence(&host).await.recovery_was_told, "the notification was for the previous silence");
}

async fn a_job_is_not_watched_while_no_host_has_it(db: &TestDb) {
    let (host, other) = (host(db).await, Host::new(db, "web-2"));
    other.register("backup", "digest").await;
    other.beat().await;
    host.store.register(host.instance, &[], Duration::ZERO).await.unwrap();
    assert_eq!(silent_seconds_at(db, &other, 5).await, 5 * 60);
    other.store.register(other.instance, &[], Duration::ZERO).await.unwrap();
    assert!(other.store.silences().await.unwrap().is_empty());
    host.register("backup", "digest").await;
    host.store.watch(&[watched(Target::fleet())]).await.unwrap();
    assert_eq!(silence(&host).await.since, minute(0), "a short absence does not restart the timer");
}

async fn a_dead_daemons_job_is_watched_until_its_host_restarts_without_it(db: &TestDb) {
    host(db).await;
    db.freeze_clock(minute(20)).await;
    let other = Host::new(db, "web-2");
    other.beat().await;
    assert!(silence(&other).await.is_overdue(), "the host of the dead daemon has not restarted");
    let successor = Host::new(db, "web-1");
    successor.register("backup", "digest").await;
    successor.beat().await;
    assert!(silence(&other).await.is_overdue(), "the successor has the job");
    successor.store.register(successor.instance, &[], Duration::ZERO).await.unwrap();
    assert_eq!(other.store.silences().await.unwrap(), []);
}

async fn a_daemon_from_the_future_does_not_replace_a_live_one(db: &TestDb) {
    db.freeze_clock(minute(600)).await;
    let crashed = Host::new(db, "web-1");
    crashed.register("restore", "digest").await;
    crashed.beat().await;
    let host = host(db).await;
    assert_eq!(silent_seconds_at(db, &host, 5).await, 5 * 60);
    assert_eq!(host.store.former_jobs().await.unwrap(), []);
}

async fn watching_a_job_again_restarts_its_silence(db: &TestDb) {
    let host = host(db).await;
    db.freeze_clock(minute(5)).await;
    host.store.watch(&[WatchedJob { alert_after: None, ..watched(Target::fleet()) }]).await.unwrap();
    assert!(host.store.silences().await.unwrap().is_empty());
    host.store.watch(&[watched(Target::fleet())]).await.unwrap();
    assert_eq!(silence(&host).await.since, minute(5));
}

async fn a_per_host_job_has_a_separate_silence_on_each_host(db: &TestDb) {
    db.freeze_clock(minute(0)).await;
    let hosts = [Host::new(db, "web-1"), Host::new(db, "web-2")];
    for host in &hosts {
        let target = Target::of_host(&host.name);
        let seen = cronlatch::store::JobRegistration { target: target.clone(), ..job_registration("backup", "digest") };
        host.store.register(host.instance, &[seen], Duration::ZERO).await.unwrap();
        host.beat().await;
        host.store.watch(&[watched(target)]).await.unwrap();
    }
    db.freeze_clock(minute(5)).await;
    let mut claim = hosts[0].claim("backup", minute(5));
    claim.trigger.target = Target::of_host(&hosts[0].name);
    let run = hosts[0].run(&claim).await;
    hosts[0].store.finish(&run, &success_at(minute(5)), &[]).await.unwrap();
    let found = hosts[0].store.silences().await.unwrap();
    let quiet: Vec<_> = found.iter().map(|seen| (seen.target.as_str(), seen.quiet.as_secs())).collect();
    assert_eq!(quiet, [("web-1", 0), ("web-2", 5 * 60)]);
    // A host that was removed is not expected to run the job.
    db.sql("DELETE FROM hosts WHERE name = 'web-2'").await;
    assert_eq!(hosts[0].store.silences().await.unwrap().len(), 1);
}

fn success_at(at: DateTime<Utc>) -> cronlatch::store::RunResult {
    cronlatch::store::RunResult { finished_at: at, ..success() }
}

async fn a_success_in_the_future_does_not_end_a_silence(db: &TestDb) {
    let host = host(db).await;
    db.freeze_clock(minute(11)).await;
    assert_eq!(notify_if_due(&host).await, Some(SilenceAlert::Alert));
    let ahead = text(minute(500));
    db.sql(format!("UPDATE silences SET succeeded_at = '{ahead}'; UPDATE jobs SET last_success_at = '{ahead}'")).await;
    let seen = silence(&host).await;
    assert!(seen.is_overdue() && seen.last_success.is_none() && seen.due().is_none(), "{seen:?}");
    // A clock that is set back does not end the silence either.
    db.freeze_clock(minute(0) - SECOND).await;
    assert_eq!(silence(&host).await.due(), None);
}
