//! Notification leases: which host may send a job's notifications, and the state that it records.

use chrono::{DateTime, Utc};
use cronlatch::store::{NotificationLease, NotifiedState, OutcomeSubject, Retention, TriggerOutcome};
use cronlatch::trigger::{RunState, Target, Trigger};
use uuid::Uuid;

use super::catching_up::minute;
use super::database::{TestDb, text};
use super::fixtures::*;

on_both_databases!(
    each_job_and_target_has_one_notification_lease,
    only_one_concurrent_host_gets_the_notification_lease,
    only_sent_notifications_are_recorded_and_all_hosts_see_them,
    a_lease_request_based_on_stale_state_is_refused,
    a_dead_holders_notification_lease_expires,
    a_short_lease_does_not_displace_a_long_one,
    acquiring_or_releasing_the_lease_twice_does_no_harm,
    state_written_while_the_clock_was_ahead_is_ignored,
    per_host_notification_state_is_pruned_when_the_host_lacks_the_job,
);

pub fn notification_lease() -> NotificationLease {
    NotificationLease { job: job("backup"), target: Target::fleet(), teller: Uuid::now_v7() }
}

fn notified(through: DateTime<Utc>, recovery_due: bool) -> NotifiedState {
    NotifiedState { through: Some(through), recovery_due }
}

/// The outcome of the failed run of minute 1.
async fn outcome(host: &Host) -> TriggerOutcome {
    let trigger = Trigger::scheduled(job("backup"), minute(1));
    host.store.standing(&OutcomeSubject::Trigger(trigger)).await.unwrap().unwrap()
}

async fn notified_state(host: &Host) -> NotifiedState {
    outcome(host).await.told
}

async fn is_leased(host: &Host) -> bool {
    outcome(host).await.is_being_told
}

/// Takes the lease with the current state and records a notification.
pub async fn record_notification(host: &Host, through: DateTime<Utc>, recovery_due: bool) {
    let lease = notification_lease();
    assert!(host.store.start_reporting(&lease, notified_state(host).await, TTL).await.unwrap());
    assert!(host.store.stop_reporting(&lease, Some(notified(through, recovery_due))).await.unwrap());
}

/// A host on which the backup of minute 1 failed. The clock is at minute 60.
async fn host(db: &TestDb) -> Host {
    db.freeze_clock(minute(60)).await;
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("backup", minute(1))).await;
    host.store.finish(&run, &run_result(RunState::Failed), &[]).await.unwrap();
    host
}

async fn acquire_lease(host: &Host, lease: &NotificationLease, state: NotifiedState) -> bool {
    host.store.start_reporting(lease, state, TTL).await.unwrap()
}

async fn each_job_and_target_has_one_notification_lease(db: &TestDb) {
    let host = host(db).await;
    let first = notification_lease();
    assert!(acquire_lease(&host, &first, NotifiedState::default()).await);
    assert!(!acquire_lease(&host, &notification_lease(), NotifiedState::default()).await);
    assert!(is_leased(&host).await);
    let of_host = NotificationLease { target: Target::of_host(&host.name), ..notification_lease() };
    assert!(acquire_lease(&host, &of_host, NotifiedState::default()).await);
    assert!(
        acquire_lease(
            &host,
            &NotificationLease { job: job("restore"), ..notification_lease() },
            NotifiedState::default()
        )
        .await
    );
    assert!(host.store.stop_reporting(&first, None).await.unwrap());
    assert!(!is_leased(&host).await);
    assert!(acquire_lease(&host, &notification_lease(), NotifiedState::default()).await);
}

async fn only_one_concurrent_host_gets_the_notification_lease(db: &TestDb) {
    let host = host(db).await;
    let contenders = warm_stores(db, 4).await.into_iter().map(|store| async move {
        store.start_reporting(&notification_lease(), NotifiedState::default(), TTL).await.unwrap()
    });
    assert_eq!(run_concurrently(contenders).await.into_iter().filter(|granted| *granted).count(), 1);
    drop(host);
}

async fn only_sent_notifications_are_recorded_and_all_hosts_see_them(db: &TestDb) {
    let host = host(db).await;
    assert_eq!(notified_state(&host).await, NotifiedState::default());
    let failed = notification_lease();
    assert!(acquire_lease(&host, &failed, NotifiedState::default()).await);
    assert!(host.store.stop_reporting(&failed, None).await.unwrap());
    assert_eq!(notified_state(&host).await, NotifiedState::default());
    record_notification(&host, minute(1), true).await;
    assert_eq!(notified_state(&Host::new(db, "web-2")).await, notified(minute(1), true));
    let failed = notification_lease();
    assert!(acquire_lease(&host, &failed, notified(minute(1), true)).await);
    assert!(host.store.stop_reporting(&failed, None).await.unwrap());
    assert_eq!(notified_state(&host).await, notified(minute(1), true));
    record_notification(&host, minute(2), false).await;
    assert_eq!(notified_state(&host).await, notified(minute(2), false));
}

async fn a_lease_request_based_on_stale_state_is_refused(db: &TestDb) {
    let host = host(db).await;
    let stale = notified_state(&host).await;
    record_notification(&host, minute(1), true).await;
    assert!(!acquire_lease(&host, &notification_lease(), stale).await);
    assert!(acquire_lease(&host, &notification_lease(), notified_state(&host).await).await);
}

async fn a_dead_holders_notification_lease_expires(db: &TestDb) {
    let host = host(db).await;
    let expired = notification_lease();
    assert!(acquire_lease(&host, &expired, NotifiedState::default()).await);
    db.freeze_clock(minute(60) + TTL - MILLISECOND).await;
    assert!(!acquire_lease(&host, &notification_lease(), NotifiedState::default()).await);
    db.freeze_clock(minute(60) + TTL).await;
    assert!(!is_leased(&host).await);
    let next = notification_lease();
    assert!(acquire_lease(&host, &next, NotifiedState::default()).await);
    // The first holder is still alive, but cannot record anything after losing the lease.
    assert!(!host.store.stop_reporting(&expired, Some(notified(minute(1), true))).await.unwrap());
    assert_eq!(notified_state(&host).await, NotifiedState::default());
    assert!(host.store.stop_reporting(&next, Some(notified(minute(1), true))).await.unwrap());
}

async fn acquiring_or_releasing_the_lease_twice_does_no_harm(db: &TestDb) {
    let host = host(db).await;
    let lease = notification_lease();
    for _ in 0..2 {
        assert!(acquire_lease(&host, &lease, NotifiedState::default()).await);
    }
    assert!(host.store.stop_reporting(&lease, Some(notified(minute(1), true))).await.unwrap());
    assert!(!host.store.stop_reporting(&lease, Some(notified(minute(1), true))).await.unwrap());
    assert_eq!(notified_state(&host).await, notified(minute(1), true));
}

async fn state_written_while_the_clock_was_ahead_is_ignored(db: &TestDb) {
    let host = host(db).await;
    // The recorded time is capped at the database's clock.
    record_notification(&host, minute(90), true).await;
    assert_eq!(notified_state(&host).await, notified(minute(60), true));
    db.freeze_clock(minute(30)).await;
    assert_eq!(notified_state(&host).await, NotifiedState::default());
    record_notification(&host, minute(1), true).await;
    assert_eq!(notified_state(&host).await, notified(minute(1), true));
    db.sql(format!("UPDATE notices SET teller = '{}', telling_until = '{}'", Uuid::now_v7(), text(minute(500)))).await;
    assert!(!is_leased(&host).await);
    record_notification(&host, minute(2), true).await;
}

async fn per_host_notification_state_is_pruned_when_the_host_lacks_the_job(db: &TestDb) {
    let host = host(db).await;
    host.register("backup", "digest").await;
    record_notification(&host, minute(1), true).await;
    let of_host = NotificationLease { target: Target::of_host(&host.name), ..notification_lease() };
    assert!(acquire_lease(&host, &of_host, NotifiedState::default()).await);
    let retention = Retention { keep: TTL, keep_runs: 100, horizon: 100 * TTL, after: None };
    host.store.prune_all(&retention).await.unwrap();
    assert_eq!(notified_state(&host).await, notified(minute(1), true), "the fleet job's state is kept");
    let left = NotificationLease { teller: Uuid::now_v7(), ..of_host };
    assert!(acquire_lease(&host, &left, NotifiedState::default()).await, "the per-host state is pruned");
}

async fn a_short_lease_does_not_displace_a_long_one(db: &TestDb) {
    let host = host(db).await;
    for (ttl, is_granted) in [(2 * TTL, true), (SECOND, false)] {
        let granted = host.store.start_reporting(&notification_lease(), NotifiedState::default(), ttl).await;
        assert_eq!(granted.unwrap(), is_granted);
    }
}
