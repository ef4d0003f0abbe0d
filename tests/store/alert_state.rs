//! What alerts are decided from: the order of scheduled times, the stored series, and times that leave no run.

use std::time::Duration;

use chrono::TimeDelta;
use cronlatch::job::Tz;
use cronlatch::job::schedule::{Blackout, Schedule};
use cronlatch::store::{
    JobRegistration, OutcomeSubject, PauseRequest, ProgressQuery, Retention, RunResult, WatchedJob,
};
use cronlatch::trigger::RunState::{Failed, Succeeded};
use cronlatch::trigger::{Origin, RunState, Target, Trigger};
use uuid::Uuid;

use super::catching_up::minute;
use super::database::{TestDb, text};
use super::fixtures::*;
use super::notification_leases::{notification_lease, record_notification};

on_both_databases!(
    a_rerun_counts_for_the_time_that_it_repeats,
    a_slow_host_leaves_no_timer_for_the_former_run_on,
    failures_still_count_when_their_runs_are_pruned,
    the_end_of_an_overdue_alert_is_queued_whichever_commits_second,
    blackouts_inactive_time_and_upstream_pauses_do_not_count,
    a_pause_outlasts_pruning_while_it_excuses_a_job,
    a_job_that_returns_within_a_week_counts_as_edited,
    a_time_that_passed_before_its_job_was_loaded_is_recorded_once,
    a_host_that_joins_after_a_time_has_run_elsewhere_records_no_miss,
);

const MINUTE: Duration = Duration::from_secs(60);

/// Ends a run now and handles it as a daemon does. Returns its count of failures and whether it is outdated.
async fn end(db: &TestDb, host: &Host, at: i64, repeats: Option<i64>, state: RunState) -> (u64, bool) {
    db.freeze_clock(minute(at)).await;
    let mut claim = host.claim("backup", minute(at));
    if let Some(repeats) = repeats {
        let (id, at, repeats) = (Uuid::now_v7(), text(minute(at)), text(minute(repeats)));
        let columns = "id, kind, job, made_at, done_at, rerun_at";
        db.sql(format!(
            "INSERT INTO requests ({columns}) VALUES ('{id}', 'start', 'backup', '{at}', '{at}', '{repeats}')"
        ))
        .await;
        claim.trigger = Trigger { origin: Origin::from_column(id.to_string()), ..claim.trigger };
    }
    let run = host.run(&claim).await;
    host.store.finish(&run, &RunResult { finished_at: minute(at), ..run_result(state) }, &[]).await.unwrap();
    let standing = host.store.standing_of(&OutcomeSubject::Trigger(claim.trigger)).await.unwrap().unwrap();
    assert_eq!(standing.rerun_at, repeats.map(minute));
    if let Some(series) = standing.series {
        host.store.keep_series(&job("backup"), &Target::fleet(), series).await.unwrap();
    }
    (standing.outcome.failures, standing.is_outdated)
}

async fn a_rerun_counts_for_the_time_that_it_repeats(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let was_failing = async |at| host.store.was_failing(&job("backup"), &Target::fleet(), minute(at)).await.unwrap();
    assert_eq!(end(db, &host, 1, None, Failed).await, (1, false));
    record_notification(&host, minute(1), true).await;
    assert_eq!(end(db, &host, 2, None, Failed).await, (2, false));
    assert_eq!(end(db, &host, 3, Some(2), Failed).await, (2, false), "a time counts once");
    assert!(end(db, &host, 4, Some(1), Succeeded).await.1, "the later time is still failing");
    assert!(was_failing(4).await);
    assert_eq!(end(db, &host, 5, Some(2), Succeeded).await, (2, false));
    assert!(!was_failing(5).await);
    assert!(end(db, &host, 6, Some(1), Failed).await.1, "the later time has succeeded");
    assert_eq!(end(db, &host, 7, None, Failed).await, (1, false));
}

async fn failures_still_count_when_their_runs_are_pruned(db: &TestDb) {
    let host = Host::new(db, "web-1");
    for (at, state, failures) in [(1, Failed, 1), (2, Failed, 2), (3, Failed, 3), (4, Succeeded, 0), (5, Failed, 1)] {
        assert_eq!(end(db, &host, at, None, state).await.0, failures, "minute {at}");
        db.sql("DELETE FROM runs WHERE state = 'failed'").await;
    }
}

fn hourly() -> Schedule {
    Schedule::parse("0 * * * *", Tz::UTC).unwrap()
}

fn scheduled(name: &str, schedule: &Schedule) -> JobRegistration {
    JobRegistration { schedule: Some(schedule.to_stored()), ..job_registration(name, &schedule.to_stored()) }
}

async fn load(db: &TestDb, host: &Host, at: i64, jobs: &[JobRegistration]) {
    db.freeze_clock(minute(at)).await;
    host.beat().await;
    host.store.register(host.instance, jobs, Duration::ZERO).await.unwrap();
    if let Some(backup) = jobs.iter().find(|it| it.job == job("backup")) {
        let watched = WatchedJob { job: job("backup"), target: backup.target.clone(), alert_after: Some(10 * MINUTE) };
        host.store.watch(&[watched]).await.unwrap();
    }
}

async fn quiet_minutes(db: &TestDb, host: &Host, at: i64) -> u64 {
    db.freeze_clock(minute(at)).await;
    host.store.silences().await.unwrap()[0].quiet.as_secs() / 60
}

async fn pause(db: &TestDb, host: &Host, name: &str, from: i64, until: i64) {
    db.freeze_clock(minute(from)).await;
    host.store.pause(&job(name), &PauseRequest { until: Some(minute(until)), ..pause_request() }).await.unwrap();
}

async fn the_end_of_an_overdue_alert_is_queued_whichever_commits_second(db: &TestDb) {
    let host = Host::new(db, "web-1");
    load(db, &host, 0, &[scheduled("backup", &hourly())]).await;
    host.store.subscribe(&[("backup", "digest", false)]).await.unwrap();
    let silence = async || host.store.silences().await.unwrap().remove(0);
    for (at, is_race) in [(20, false), (40, true)] {
        db.freeze_clock(minute(at)).await;
        let (lease, seen) = (notification_lease(), silence().await);
        assert!(host.store.start_alert(&lease, &seen, TTL).await.unwrap());
        if is_race {
            end(db, &host, at, None, Succeeded).await;
        }
        assert_eq!(db.count("notifications", "1 = 1").await, 0);
        host.store.stop_alert(&lease, Some(seen.since)).await.unwrap();
        if !is_race {
            end(db, &host, at, None, Succeeded).await;
        }
        assert_eq!(db.count("notifications", r#"payload = '{"ends_overdue":true}'"#).await, 1);
        let seen = silence().await;
        end(db, &host, at + 1, None, Succeeded).await;
        assert!(host.store.start_alert(&lease, &seen, TTL).await.unwrap(), "another success does not delay the end");
        host.store.stop_alert(&lease, None).await.unwrap();
        db.sql("DELETE FROM notifications").await;
    }
}

/// The backup follows `load`, which follows `extract`.
async fn chain(db: &TestDb, extract: &Schedule) -> Host {
    let (host, manual) = (Host::new(db, "web-1"), Schedule::manual(Tz::UTC));
    load(db, &host, 0, &[scheduled("backup", &manual), scheduled("load", &manual), scheduled("extract", extract)])
        .await;
    let upstreams = [(&job("backup"), &[job("load")][..]), (&job("load"), &[job("extract")][..])];
    host.store.register_upstreams(&upstreams).await.unwrap();
    host
}

async fn blackouts_inactive_time_and_upstream_pauses_do_not_count(db: &TestDb) {
    let active = hourly().with_active_period(Some(minute(5)), Some(minute(100)));
    let host = chain(db, &active.with_blackouts(vec![Blackout::between(minute(10), minute(20))]).unwrap()).await;
    assert_eq!(quiet_minutes(db, &host, 15).await, 5);
    pause(db, &host, "load", 15, 30).await;
    pause(db, &host, "backup", 25, 35).await;
    assert_eq!(quiet_minutes(db, &host, 39).await, 9, "overlapping periods are deducted once");
    assert_eq!(quiet_minutes(db, &host, 200).await, 70);
    let manual = Schedule::manual(Tz::UTC);
    load(db, &host, 200, &[scheduled("backup", &manual), scheduled("load", &manual), scheduled("extract", &hourly())])
        .await;
    assert_eq!(quiet_minutes(db, &host, 201).await, 71, "an edit does not change the past");
}

async fn a_pause_outlasts_pruning_while_it_excuses_a_job(db: &TestDb) {
    let host = chain(db, &hourly()).await;
    pause(db, &host, "extract", 0, 10).await;
    pause(db, &host, "backup", 10, 20).await;
    let retention = Retention { keep: TTL, keep_runs: 100, horizon: TTL, after: None };
    db.freeze_clock(minute(20_000)).await;
    host.beat().await;
    // Catch-up has accounted for both pauses, so only the overdue check needs them.
    db.sql(format!("UPDATE job_progress SET caught_up_through = '{}'", text(minute(20)))).await;
    host.store.prune_all(&retention).await.unwrap();
    assert_eq!(quiet_minutes(db, &host, 20_000).await, 19_980);
    end(db, &host, 20_000, None, Succeeded).await;
    host.store.prune_all(&retention).await.unwrap();
    assert_eq!(db.count("pauses", "1 = 1").await, 0);
}

async fn a_job_that_returns_within_a_week_counts_as_edited(db: &TestDb) {
    let (host, backup) = (Host::new(db, "web-1"), scheduled("backup", &hourly()));
    let query = [ProgressQuery { job: job("backup"), target: Target::fleet() }];
    let absent = async |from, until, meanwhile: &[JobRegistration]| {
        load(db, &host, from, &[]).await;
        load(db, &host, from, meanwhile).await;
        load(db, &host, until, std::slice::from_ref(&backup)).await;
        let progress = host.store.progress(&query).await.unwrap().remove(0);
        assert_eq!(progress.edited_at, Some(minute(until)));
        (progress.caught_up_through, progress.former.map(|it| it.since), quiet_minutes(db, &host, until).await)
    };
    load(db, &host, 0, std::slice::from_ref(&backup)).await;
    assert_eq!(absent(59, 61, &[]).await, (minute(0), Some(None), 61));
    assert_eq!(absent(62, 63, &[]).await, (minute(0), Some(None), 63), "the first absence is still to be recorded");
    let as_new = |at| (minute(at) - TimeDelta::seconds(10), None, 0);
    assert_eq!(absent(64, 20_000, &[]).await, as_new(20_000));
    let per_host = JobRegistration { target: Target::of_host(&host.name), ..backup.clone() };
    assert_eq!(absent(20_001, 20_100, &[per_host]).await, as_new(20_100), "it ran on every host meanwhile");
    load(db, &host, 20_101, &[]).await;
    for (at, timers) in [(20_102, 1), (40_000, 0)] {
        db.freeze_clock(minute(at)).await;
        host.store.prune_outbox().await.unwrap();
        assert_eq!(db.count("silences", "1 = 1").await, timers);
    }
}

async fn a_time_that_passed_before_its_job_was_loaded_is_recorded_once(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let load_once = async |now, at| {
        load(db, &host, now, &[scheduled("backup", &Schedule::at(minute(at), Tz::UTC))]).await;
        host.store.record_passed(&job("backup"), &Target::fleet(), minute(at), Duration::ZERO, SECOND).await.unwrap()
    };
    assert!(load_once(2, 1).await);
    assert!(!load_once(3, 1).await);
    assert!(load_once(10, 9).await, "an edit");
    assert!(!load_once(11, 20).await);
    assert!(!load_once(21, 20).await, "catch-up covers a job that was loaded in time");
    load(db, &host, 22, &[]).await;
    assert!(!load_once(23, 20).await, "and one that returns");
    assert_eq!(db.sql("SELECT kind, reason FROM trigger_ranges").await, ["missed|edited"; 2]);
}

async fn a_host_that_joins_after_a_time_has_run_elsewhere_records_no_miss(db: &TestDb) {
    let join = async |host: &Host, now| {
        let (target, once) = (Target::of_host(&host.name), Schedule::at(minute(1), Tz::UTC));
        load(db, host, now, &[JobRegistration { target: target.clone(), ..scheduled("backup", &once) }]).await;
        host.store.record_passed(&job("backup"), &target, minute(1), Duration::ZERO, SECOND).await.unwrap()
    };
    let first = Host::new(db, "web-1");
    assert!(!join(&first, 0).await);
    db.freeze_clock(minute(1)).await;
    let mut claim = first.claim("backup", minute(1));
    claim.trigger.target = Target::of_host(&first.name);
    first.store.finish(&first.run(&claim).await, &success(), &[]).await.unwrap();
    assert!(!join(&Host::new(db, "web-2"), 5).await);
    assert_eq!(db.count("trigger_ranges", "1 = 1").await, 0);
    db.sql("DELETE FROM runs").await;
    assert!(join(&Host::new(db, "web-3"), 6).await, "no host ran it");
}

async fn a_slow_host_leaves_no_timer_for_the_former_run_on(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let targets = [Target::fleet(), Target::from_column("web-1")];
    for target in targets.clone() {
        let digest = format!("for {}", target.as_str());
        let registration = JobRegistration {
            job: job("backup"),
            digest,
            target,
            serves: true,
            start_delay: Duration::ZERO,
            schedule: None,
        };
        host.store.register(host.instance, &[registration], Duration::ZERO).await.unwrap();
    }
    host.beat().await;
    let timers = targets.map(|target| WatchedJob { job: job("backup"), target, alert_after: Some(MINUTE) });
    host.store.watch(&timers).await.unwrap();
    let silences = host.store.silences().await.unwrap();
    assert_eq!(Vec::from_iter(silences.iter().map(|silence| silence.target.as_str())), ["web-1"]);
}
