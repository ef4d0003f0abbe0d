//! What each job came to last.

use std::time::Duration;

use cronlatch::store::{Claim, JobRegistration, RunResult};
use cronlatch::trigger::{RunState, Target};

use super::catching_up::minute;
use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    the_newest_trigger_with_an_outcome_is_what_a_job_came_to,
    a_trigger_that_is_tried_again_has_no_outcome_yet,
    each_target_has_an_outcome_and_a_job_that_nobody_has_none,
    the_last_success_of_a_job_is_told_whatever_came_after_it,
    a_job_that_runs_on_every_host_has_a_last_success_on_each,
);

async fn ends(host: &Host, name: &str, at: i64, state: RunState) {
    let run = host.run(&host.claim(name, minute(at))).await;
    host.store.finish(&run, &ending(state), &[]).await.unwrap();
}

/// Jobs, targets, minutes and states.
async fn outcomes(host: &Host) -> Vec<(String, String, i64, RunState)> {
    let rows = host.store.last_outcomes().await.unwrap();
    let told = |row: cronlatch::store::RunRow| {
        (row.job, row.target.as_str().to_owned(), (row.scheduled_at - minute(0)).num_minutes(), row.state)
    };
    rows.into_iter().map(told).collect()
}

fn of(name: &str, at: i64, state: RunState) -> Vec<(String, String, i64, RunState)> {
    vec![(name.to_owned(), String::new(), at, state)]
}

async fn the_newest_trigger_with_an_outcome_is_what_a_job_came_to(db: &TestDb) {
    db.freeze_clock(minute(60)).await;
    let host = Host::new(db, "web-1");
    register_long_ago(db, &host, "backup", "digest").await;
    assert!(outcomes(&host).await.is_empty(), "it has never run");
    ends(&host, "backup", 1, RunState::Failed).await;
    assert_eq!(outcomes(&host).await, of("backup", 1, RunState::Failed));
    ends(&host, "backup", 3, RunState::Succeeded).await;
    ends(&host, "backup", 2, RunState::Failed).await;
    assert_eq!(outcomes(&host).await, of("backup", 3, RunState::Succeeded));
    // What was stopped, or is under way, says nothing.
    ends(&host, "backup", 4, RunState::Cancelled).await;
    host.run(&host.claim("backup", minute(5))).await;
    assert_eq!(outcomes(&host).await, of("backup", 3, RunState::Succeeded));
    // Nor does what was missed as somebody wanted.
    for (at, reason, state) in [(6, "paused", RunState::Succeeded), (7, "start_deadline", RunState::Missed)] {
        let insert = format!(
            "INSERT INTO runs (id, job, scheduled_at, origin, trigger, state, reason, created_at, finished_at, resource, \
             start_deadline_ms, start_by) \
             VALUES ('{}', 'backup', '{at}', 'schedule', 'schedule', 'missed', '{reason}', '{at}', '{at}', 'job:backup', \
             60000, '{at}')",
            uuid::Uuid::now_v7(),
            at = super::database::text(minute(at)),
        );
        db.sql(insert).await;
        assert_eq!(outcomes(&host).await[0].3, state, "{reason}");
    }
}

async fn a_trigger_that_is_tried_again_has_no_outcome_yet(db: &TestDb) {
    db.freeze_clock(minute(60)).await;
    let host = Host::new(db, "web-1");
    register_long_ago(db, &host, "backup", "digest").await;
    ends(&host, "backup", 1, RunState::Succeeded).await;
    let run = host.run(&host.claim("backup", minute(2))).await;
    let next = next_attempt(&run);
    host.store.retry(&run, &failure(), next.run, PAUSE).await.unwrap();
    assert_eq!(outcomes(&host).await, of("backup", 1, RunState::Succeeded));
    host.store.finish(&next, &failure(), &[]).await.unwrap();
    assert_eq!(outcomes(&host).await, of("backup", 2, RunState::Failed));
}

async fn each_target_has_an_outcome_and_a_job_that_nobody_has_none(db: &TestDb) {
    db.freeze_clock(minute(60)).await;
    let hosts = [Host::new(db, "web-1"), Host::new(db, "web-2")];
    for (host, state) in hosts.iter().zip([RunState::Succeeded, RunState::Failed]) {
        db.freeze_clock(minute(60)).await;
        let target = Target::of_host(&host.name);
        let seen = JobRegistration { target: target.clone(), ..seen("backup", "digest") };
        host.store.register(host.instance, &[seen], Duration::ZERO).await.unwrap();
        db.freeze_clock(minute(61)).await;
        let mut claim = host.claim("backup", minute(61));
        claim.trigger.target = target;
        claim.claimant.resource = resource(&format!("job:backup@{}", host.name));
        let run = host.run(&claim).await;
        host.store.finish(&run, &ending(state), &[]).await.unwrap();
    }
    let told: Vec<_> = outcomes(&hosts[0]).await.into_iter().map(|(_, target, _, state)| (target, state)).collect();
    assert_eq!(told, [("web-1".to_owned(), RunState::Succeeded), ("web-2".to_owned(), RunState::Failed)]);
    for host in &hosts {
        host.beat().await;
        host.store.register(host.instance, &[], Duration::ZERO).await.unwrap();
    }
    assert!(outcomes(&hosts[0]).await.is_empty());
}

/// Jobs, and the minutes in which their last successes ended.
async fn successes(host: &Host) -> Vec<(String, i64)> {
    let found = host.store.last_successes(&host.name).await.unwrap();
    found.into_iter().map(|success| (success.job, (success.at - minute(0)).num_minutes())).collect()
}

async fn ends_later(host: &Host, claim: &Claim, state: RunState) {
    let run = host.run(claim).await;
    let finished_at = claim.trigger.scheduled_at + 10 * 60 * SECOND;
    host.store.finish(&run, &RunResult { finished_at, ..ending(state) }, &[]).await.unwrap();
}

async fn the_last_success_of_a_job_is_told_whatever_came_after_it(db: &TestDb) {
    db.freeze_clock(minute(60)).await;
    let host = Host::new(db, "web-1");
    register_long_ago(db, &host, "backup", "digest").await;
    ends_later(&host, &host.claim("backup", minute(1)), RunState::Failed).await;
    assert_eq!(successes(&host).await, []);
    let told = |at| vec![("backup".to_owned(), at)];
    for (at, state, last) in [(2, RunState::Succeeded, 12), (3, RunState::Succeeded, 13), (4, RunState::Failed, 13)] {
        ends_later(&host, &host.claim("backup", minute(at)), state).await;
        assert_eq!(successes(&host).await, told(last));
    }
    db.sql("DELETE FROM runs WHERE state = 'succeeded'").await;
    assert_eq!(successes(&host).await, told(3), "its instant is known longer than its run");
}

async fn a_job_that_runs_on_every_host_has_a_last_success_on_each(db: &TestDb) {
    db.freeze_clock(minute(60)).await;
    let hosts = [Host::new(db, "web-1"), Host::new(db, "web-2"), Host::new(db, "web-3")];
    for (host, at) in hosts.iter().zip([1, 2]) {
        let target = Target::of_host(&host.name);
        host.store
            .register(
                host.instance,
                &[JobRegistration { target: target.clone(), ..seen("rotate", "digest") }],
                Duration::ZERO,
            )
            .await
            .unwrap();
        db.sql("UPDATE job_progress SET caught_up_through = '2001-01-01T00:00:00.000Z'").await;
        let mut claim = host.claim("rotate", minute(at));
        claim.trigger.target = target;
        claim.claimant.resource = resource(&format!("job:rotate@{}", host.name));
        ends_later(host, &claim, RunState::Succeeded).await;
    }
    let told = |at| vec![("rotate".to_owned(), at)];
    assert_eq!((successes(&hosts[0]).await, successes(&hosts[1]).await), (told(11), told(12)));
    assert_eq!(successes(&hosts[2]).await, [], "it has never run there");
}
