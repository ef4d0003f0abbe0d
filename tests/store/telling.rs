//! Who may tell of a job, and what is noted of it.

use chrono::{DateTime, Utc};
use cronlatch::store::{NotificationLease, NotifiedState, OutcomeSubject, Retention, TriggerOutcome};
use cronlatch::trigger::{RunState, Target, Trigger};
use uuid::Uuid;

use super::catching_up::minute;
use super::database::{TestDb, text};
use super::fixtures::*;

on_both_databases!(
    one_tells_at_a_time_of_a_job_and_target,
    of_many_that_ask_at_once_one_may_tell,
    what_was_told_is_seen_by_all_and_what_could_not_be_told_is_not,
    whoever_looked_before_something_was_told_looks_again,
    the_right_of_one_who_died_lapses,
    asking_twice_and_noting_twice_does_no_harm,
    what_a_clock_that_was_wrong_left_behind_counts_for_nothing,
    what_was_told_is_forgotten_with_the_job_of_a_host,
);

pub fn telling() -> NotificationLease {
    NotificationLease { job: job("backup"), target: Target::fleet(), teller: Uuid::now_v7() }
}

fn told(through: DateTime<Utc>, recovery_due: bool) -> NotifiedState {
    NotifiedState { through: Some(through), recovery_due }
}

/// As the failed run of the first minute has it.
async fn standing(host: &Host) -> TriggerOutcome {
    let trigger = Trigger::scheduled(job("backup"), minute(1));
    host.store.standing(&OutcomeSubject::Trigger(trigger)).await.unwrap().unwrap()
}

async fn told_so_far(host: &Host) -> NotifiedState {
    standing(host).await.told
}

async fn is_being_told(host: &Host) -> bool {
    standing(host).await.is_being_told
}

/// Tells, after what was told so far.
pub async fn tell(host: &Host, through: DateTime<Utc>, recovery_due: bool) {
    let telling = telling();
    assert!(host.store.start_telling(&telling, told_so_far(host).await, TTL).await.unwrap());
    assert!(host.store.stop_telling(&telling, Some(told(through, recovery_due))).await.unwrap());
}

/// A host on which the backup of the first minute failed; it is an hour later.
async fn host(db: &TestDb) -> Host {
    db.freeze_clock(minute(60)).await;
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("backup", minute(1))).await;
    host.store.finish(&run, &ending(RunState::Failed), &[]).await.unwrap();
    host
}

async fn starts(host: &Host, telling: &NotificationLease, told: NotifiedState) -> bool {
    host.store.start_telling(telling, told, TTL).await.unwrap()
}

async fn one_tells_at_a_time_of_a_job_and_target(db: &TestDb) {
    let host = host(db).await;
    let first = telling();
    assert!(starts(&host, &first, NotifiedState::default()).await);
    assert!(!starts(&host, &telling(), NotifiedState::default()).await);
    assert!(is_being_told(&host).await);
    let of_host = NotificationLease { target: Target::of_host(&host.name), ..telling() };
    assert!(starts(&host, &of_host, NotifiedState::default()).await);
    assert!(starts(&host, &NotificationLease { job: job("restore"), ..telling() }, NotifiedState::default()).await);
    assert!(host.store.stop_telling(&first, None).await.unwrap());
    assert!(!is_being_told(&host).await);
    assert!(starts(&host, &telling(), NotifiedState::default()).await);
}

async fn of_many_that_ask_at_once_one_may_tell(db: &TestDb) {
    let host = host(db).await;
    let contenders = warm_stores(db, 4)
        .await
        .into_iter()
        .map(|store| async move { store.start_telling(&telling(), NotifiedState::default(), TTL).await.unwrap() });
    assert_eq!(at_once(contenders).await.into_iter().filter(|may| *may).count(), 1);
    drop(host);
}

async fn what_was_told_is_seen_by_all_and_what_could_not_be_told_is_not(db: &TestDb) {
    let host = host(db).await;
    assert_eq!(told_so_far(&host).await, NotifiedState::default());
    let failed = telling();
    assert!(starts(&host, &failed, NotifiedState::default()).await);
    assert!(host.store.stop_telling(&failed, None).await.unwrap());
    assert_eq!(told_so_far(&host).await, NotifiedState::default());
    tell(&host, minute(1), true).await;
    assert_eq!(told_so_far(&Host::new(db, "web-2")).await, told(minute(1), true));
    let failed = telling();
    assert!(starts(&host, &failed, told(minute(1), true)).await);
    assert!(host.store.stop_telling(&failed, None).await.unwrap());
    assert_eq!(told_so_far(&host).await, told(minute(1), true));
    tell(&host, minute(2), false).await;
    assert_eq!(told_so_far(&host).await, told(minute(2), false));
}

async fn whoever_looked_before_something_was_told_looks_again(db: &TestDb) {
    let host = host(db).await;
    let looked = told_so_far(&host).await;
    tell(&host, minute(1), true).await;
    assert!(!starts(&host, &telling(), looked).await);
    assert!(starts(&host, &telling(), told_so_far(&host).await).await);
}

async fn the_right_of_one_who_died_lapses(db: &TestDb) {
    let host = host(db).await;
    let died = telling();
    assert!(starts(&host, &died, NotifiedState::default()).await);
    db.freeze_clock(minute(60) + TTL - MILLISECOND).await;
    assert!(!starts(&host, &telling(), NotifiedState::default()).await);
    db.freeze_clock(minute(60) + TTL).await;
    assert!(!is_being_told(&host).await);
    let next = telling();
    assert!(starts(&host, &next, NotifiedState::default()).await);
    // It was not dead after all, and notes nothing over the other's head.
    assert!(!host.store.stop_telling(&died, Some(told(minute(1), true))).await.unwrap());
    assert_eq!(told_so_far(&host).await, NotifiedState::default());
    assert!(host.store.stop_telling(&next, Some(told(minute(1), true))).await.unwrap());
}

async fn asking_twice_and_noting_twice_does_no_harm(db: &TestDb) {
    let host = host(db).await;
    let telling = telling();
    for _ in 0..2 {
        assert!(starts(&host, &telling, NotifiedState::default()).await);
    }
    assert!(host.store.stop_telling(&telling, Some(told(minute(1), true))).await.unwrap());
    assert!(!host.store.stop_telling(&telling, Some(told(minute(1), true))).await.unwrap());
    assert_eq!(told_so_far(&host).await, told(minute(1), true));
}

async fn what_a_clock_that_was_wrong_left_behind_counts_for_nothing(db: &TestDb) {
    let host = host(db).await;
    // No host's clock is ahead of the database's.
    tell(&host, minute(90), true).await;
    assert_eq!(told_so_far(&host).await, told(minute(60), true));
    db.freeze_clock(minute(30)).await;
    assert_eq!(told_so_far(&host).await, NotifiedState::default());
    tell(&host, minute(1), true).await;
    assert_eq!(told_so_far(&host).await, told(minute(1), true));
    db.sql(format!("UPDATE notices SET teller = '{}', telling_until = '{}'", Uuid::now_v7(), text(minute(500)))).await;
    assert!(!is_being_told(&host).await);
    tell(&host, minute(2), true).await;
}

async fn what_was_told_is_forgotten_with_the_job_of_a_host(db: &TestDb) {
    let host = host(db).await;
    host.register("backup", "digest").await;
    tell(&host, minute(1), true).await;
    let of_host = NotificationLease { target: Target::of_host(&host.name), ..telling() };
    assert!(starts(&host, &of_host, NotifiedState::default()).await);
    let retention = Retention { keep: TTL, keep_runs: 100, horizon: 100 * TTL, after: None };
    host.store.prune(&retention).await.unwrap();
    assert_eq!(told_so_far(&host).await, told(minute(1), true), "the job is still there");
    let left = NotificationLease { teller: Uuid::now_v7(), ..of_host };
    assert!(starts(&host, &left, NotifiedState::default()).await, "that of the host is not");
}
