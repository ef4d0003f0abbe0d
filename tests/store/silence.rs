//! Jobs that have not succeeded for too long, and who tells it.

use std::time::Duration;

use chrono::{DateTime, Utc};
use cronlatch::store::{NotificationLease, Resumed, Silence, SilenceAlert, WatchedJob};
use cronlatch::trigger::{RunState, Target};
use uuid::Uuid;

use super::catching_up::minute;
use super::database::{TestDb, text};
use super::fixtures::*;
use super::telling::{tell, telling};

on_both_databases!(
    a_job_that_never_ran_is_silent_since_it_was_first_seen,
    a_success_ends_a_silence_and_nothing_else_does,
    a_success_by_a_host_of_the_version_before_counts_too,
    the_time_of_a_pause_does_not_count,
    a_silence_is_told_once_and_its_end_once,
    of_many_that_would_tell_one_may,
    whoever_could_not_tell_leaves_it_to_the_next_one,
    a_recovery_that_was_told_says_that_the_silence_is_over,
    a_job_is_forgotten_with_the_last_host_that_has_it,
    a_job_that_is_watched_no_more_begins_anew,
    each_host_of_a_job_for_all_is_silent_by_itself,
    a_clock_that_was_ahead_makes_no_success_and_no_end,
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

/// How many seconds it has been silent at a minute.
async fn quiet_at(db: &TestDb, host: &Host, at: i64) -> u64 {
    db.freeze_clock(minute(at)).await;
    silence(host).await.quiet.as_secs()
}

/// Runs the backup at a minute.
async fn ends(db: &TestDb, host: &Host, at: i64, state: RunState) {
    db.freeze_clock(minute(at)).await;
    let run = host.run(&host.claim("backup", minute(at))).await;
    let ending = cronlatch::store::RunResult { finished_at: minute(at) + SECOND, ..ending(state) };
    db.freeze_clock(minute(at) + SECOND).await;
    host.store.finish(&run, &ending, &[]).await.unwrap();
}

async fn starts(host: &Host, telling: &NotificationLease, seen: &Silence) -> bool {
    host.store.start_alert(telling, seen, TTL).await.unwrap()
}

/// Tells what there is to tell, as a host does.
async fn tell_of(host: &Host) -> Option<SilenceAlert> {
    let seen = silence(host).await;
    let due = seen.due()?;
    let telling = telling();
    assert!(starts(host, &telling, &seen).await);
    let told_for = (due == SilenceAlert::Alert).then_some(seen.since);
    assert!(host.store.stop_alert(&telling, told_for).await.unwrap());
    Some(due)
}

async fn a_job_that_never_ran_is_silent_since_it_was_first_seen(db: &TestDb) {
    let host = host(db).await;
    db.freeze_clock(minute(10) - MILLISECOND).await;
    let seen = silence(&host).await;
    assert_eq!((seen.since, seen.last_success, seen.alert_after), (minute(0), None, ALLOWED));
    assert!(!seen.is_overdue() && seen.due().is_none(), "{seen:?}");
    // What another host, or a restart, registers begins nothing anew.
    let other = Host::new(db, "web-2");
    other.register("backup", "digest").await;
    other.store.watch(&[watched(Target::fleet())]).await.unwrap();
    db.freeze_clock(minute(10)).await;
    let seen = silence(&host).await;
    assert!(seen.is_overdue() && seen.due() == Some(SilenceAlert::Alert), "{seen:?}");
    // A longer time is heeded at once.
    let longer = WatchedJob { alert_after: Some(ALLOWED * 2), ..watched(Target::fleet()) };
    host.store.watch(&[longer]).await.unwrap();
    assert!(!silence(&host).await.is_overdue());
}

async fn a_success_ends_a_silence_and_nothing_else_does(db: &TestDb) {
    let host = host(db).await;
    ends(db, &host, 3, RunState::Failed).await;
    ends(db, &host, 4, RunState::Cancelled).await;
    assert_eq!(quiet_at(db, &host, 6).await, 6 * 60);
    ends(db, &host, 6, RunState::Succeeded).await;
    let seen = silence(&host).await;
    assert_eq!((seen.since, seen.last_success), (minute(6) + SECOND, Some(minute(6) + SECOND)));
    ends(db, &host, 8, RunState::Failed).await;
    assert_eq!(quiet_at(db, &host, 9).await, 3 * 60 - 1);
}

async fn a_success_by_a_host_of_the_version_before_counts_too(db: &TestDb) {
    let host = host(db).await;
    db.sql(format!("UPDATE jobs SET last_success_at = '{}'", text(minute(5)))).await;
    assert_eq!(quiet_at(db, &host, 9).await, 4 * 60);
}

async fn the_time_of_a_pause_does_not_count(db: &TestDb) {
    let host = host(db).await;
    db.freeze_clock(minute(4)).await;
    host.store.pause(&job("backup"), &pausing()).await.unwrap();
    db.freeze_clock(minute(30)).await;
    let seen = silence(&host).await;
    assert!(seen.is_paused && seen.quiet.as_secs() == 4 * 60 && seen.due().is_none(), "{seen:?}");
    assert!(matches!(host.store.resume(&job("backup")).await.unwrap(), Resumed::Resumed { .. }));
    assert_eq!(quiet_at(db, &host, 35).await, 9 * 60);
    // One pause more: that of every night.
    host.store
        .pause(&job("backup"), &cronlatch::store::PauseRequest { until: Some(minute(40)), ..pausing() })
        .await
        .unwrap();
    assert_eq!(quiet_at(db, &host, 41).await, 10 * 60);
    assert!(silence(&host).await.is_overdue());
    // One that is too long already is expected by nobody while it is paused.
    host.store.pause(&job("backup"), &pausing()).await.unwrap();
    assert!(!silence(&host).await.is_overdue());
}

async fn a_silence_is_told_once_and_its_end_once(db: &TestDb) {
    let host = host(db).await;
    db.freeze_clock(minute(11)).await;
    assert_eq!(tell_of(&host).await, Some(SilenceAlert::Alert));
    db.freeze_clock(minute(60)).await;
    assert_eq!(tell_of(&host).await, None, "however long it lasts");
    ends(db, &host, 61, RunState::Succeeded).await;
    assert_eq!(tell_of(&host).await, Some(SilenceAlert::End));
    assert_eq!(tell_of(&host).await, None);
    db.freeze_clock(minute(72)).await;
    assert_eq!(tell_of(&host).await, Some(SilenceAlert::Alert), "another silence");
    // A success after which it is too long again: first the end of the one, then the other.
    ends(db, &host, 73, RunState::Succeeded).await;
    db.freeze_clock(minute(90)).await;
    assert_eq!(tell_of(&host).await, Some(SilenceAlert::End));
    assert_eq!(tell_of(&host).await, Some(SilenceAlert::Alert));
}

async fn of_many_that_would_tell_one_may(db: &TestDb) {
    let host = host(db).await;
    db.freeze_clock(minute(11)).await;
    let seen = silence(&host).await;
    let ask = |store: cronlatch::store::SharedStore| {
        let seen = seen.clone();
        async move { store.start_alert(&telling(), &seen, TTL).await.unwrap() }
    };
    let answers = at_once(warm_stores(db, 4).await.into_iter().map(ask)).await;
    assert_eq!(answers.into_iter().filter(|may| *may).count(), 1);
    assert!(silence(&host).await.is_being_told);
}

async fn whoever_could_not_tell_leaves_it_to_the_next_one(db: &TestDb) {
    let host = host(db).await;
    db.freeze_clock(minute(11)).await;
    let (failed, seen) = (telling(), silence(&host).await);
    for _ in 0..2 {
        assert!(starts(&host, &failed, &seen).await);
    }
    db.freeze_clock(minute(11) + TTL - MILLISECOND).await;
    assert!(!starts(&host, &telling(), &seen).await && silence(&host).await.is_being_told);
    db.freeze_clock(minute(11) + TTL).await;
    assert!(!silence(&host).await.is_being_told);
    let next = telling();
    assert!(starts(&host, &next, &seen).await);
    // It was not dead after all, and notes nothing over the other's head.
    assert!(!host.store.stop_alert(&failed, Some(seen.since)).await.unwrap());
    assert!(host.store.stop_alert(&next, Some(seen.since)).await.unwrap());
    assert!(!starts(&host, &telling(), &seen).await, "it was told since that look");
    // A right that a clock which was wrong has left counts for nothing.
    let seen = silence(&host).await;
    let far = text(minute(500));
    db.sql(format!("UPDATE silences SET teller = '{}', telling_until = '{far}'", Uuid::now_v7())).await;
    assert!(!silence(&host).await.is_being_told && starts(&host, &telling(), &seen).await);
}

async fn a_recovery_that_was_told_says_that_the_silence_is_over(db: &TestDb) {
    let host = host(db).await;
    ends(db, &host, 1, RunState::Failed).await;
    tell(&host, minute(1) + SECOND, true).await;
    db.freeze_clock(minute(11)).await;
    assert_eq!(tell_of(&host).await, Some(SilenceAlert::Alert));
    ends(db, &host, 12, RunState::Succeeded).await;
    assert!(!silence(&host).await.recovery_was_told, "not yet");
    tell(&host, minute(12) + SECOND, false).await;
    assert!(silence(&host).await.recovery_was_told);
    ends(db, &host, 13, RunState::Succeeded).await;
    assert!(!silence(&host).await.recovery_was_told, "that was the one before");
}

async fn a_job_is_forgotten_with_the_last_host_that_has_it(db: &TestDb) {
    let (host, other) = (host(db).await, Host::new(db, "web-2"));
    other.register("backup", "digest").await;
    other.beat().await;
    host.store.register(host.instance, &[], Duration::ZERO).await.unwrap();
    assert_eq!(quiet_at(db, &other, 5).await, 5 * 60);
    other.store.register(other.instance, &[], Duration::ZERO).await.unwrap();
    assert!(other.store.silences().await.unwrap().is_empty());
    host.register("backup", "digest").await;
    host.store.watch(&[watched(Target::fleet())]).await.unwrap();
    assert_eq!(silence(&host).await.since, minute(5), "it is new");
}

async fn a_job_that_is_watched_no_more_begins_anew(db: &TestDb) {
    let host = host(db).await;
    db.freeze_clock(minute(5)).await;
    host.store.watch(&[WatchedJob { alert_after: None, ..watched(Target::fleet()) }]).await.unwrap();
    assert!(host.store.silences().await.unwrap().is_empty());
    host.store.watch(&[watched(Target::fleet())]).await.unwrap();
    assert_eq!(silence(&host).await.since, minute(5));
}

async fn each_host_of_a_job_for_all_is_silent_by_itself(db: &TestDb) {
    db.freeze_clock(minute(0)).await;
    let hosts = [Host::new(db, "web-1"), Host::new(db, "web-2")];
    for host in &hosts {
        let target = Target::of_host(&host.name);
        let seen = cronlatch::store::JobRegistration { target: target.clone(), ..seen("backup", "digest") };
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
    // A host that is gone for good is expected to do nothing.
    db.sql("DELETE FROM hosts WHERE name = 'web-2'").await;
    assert_eq!(hosts[0].store.silences().await.unwrap().len(), 1);
}

fn success_at(at: DateTime<Utc>) -> cronlatch::store::RunResult {
    cronlatch::store::RunResult { finished_at: at, ..success() }
}

async fn a_clock_that_was_ahead_makes_no_success_and_no_end(db: &TestDb) {
    let host = host(db).await;
    db.freeze_clock(minute(11)).await;
    assert_eq!(tell_of(&host).await, Some(SilenceAlert::Alert));
    let ahead = text(minute(500));
    db.sql(format!("UPDATE silences SET succeeded_at = '{ahead}'; UPDATE jobs SET last_success_at = '{ahead}'")).await;
    let seen = silence(&host).await;
    assert!(seen.is_overdue() && seen.last_success.is_none() && seen.due().is_none(), "{seen:?}");
    // Nor does one that is set back.
    db.freeze_clock(minute(0) - SECOND).await;
    assert_eq!(silence(&host).await.due(), None);
}
