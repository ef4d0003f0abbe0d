//! The last outcome and last success of each job.

use std::process::Command;
use std::time::Duration;

use cronlatch::store::{Claim, JobRegistration, RunResult};
use cronlatch::trigger::{RunState, Target};

use super::catching_up::minute;
use super::database::TestDb;
use super::fixtures::*;
use crate::simulation::unit_tests;
use crate::support::database::Database;
use crate::support::output::CommandOutput;

on_both_databases!(
    the_last_outcome_is_that_of_the_newest_trigger_with_an_outcome,
    a_trigger_being_retried_has_no_outcome_yet,
    outcomes_are_per_target_and_omit_removed_jobs,
    the_last_success_is_reported_despite_later_failures,
    a_per_host_job_has_a_last_success_on_each_host,
);

async fn run_and_finish(host: &Host, name: &str, at: i64, state: RunState) {
    let run = host.run(&host.claim(name, minute(at))).await;
    host.store.finish(&run, &run_result(state), &[]).await.unwrap();
}

/// The last outcomes as (job, target, scheduled minute, state).
async fn outcomes(host: &Host) -> Vec<(String, String, i64, RunState)> {
    let rows = host.store.last_outcomes().await.unwrap();
    let summarize = |row: cronlatch::store::RunRow| {
        (row.job, row.target.as_str().to_owned(), (row.scheduled_at - minute(0)).num_minutes(), row.state)
    };
    rows.into_iter().map(summarize).collect()
}

fn fleet_outcome(name: &str, at: i64, state: RunState) -> Vec<(String, String, i64, RunState)> {
    vec![(name.to_owned(), String::new(), at, state)]
}

async fn the_last_outcome_is_that_of_the_newest_trigger_with_an_outcome(db: &TestDb) {
    db.freeze_clock(minute(60)).await;
    let host = Host::new(db, "web-1");
    register_long_ago(db, &host, "backup", "digest").await;
    assert!(outcomes(&host).await.is_empty(), "it has never run");
    run_and_finish(&host, "backup", 1, RunState::Failed).await;
    assert_eq!(outcomes(&host).await, fleet_outcome("backup", 1, RunState::Failed));
    run_and_finish(&host, "backup", 3, RunState::Succeeded).await;
    run_and_finish(&host, "backup", 2, RunState::Failed).await;
    assert_eq!(outcomes(&host).await, fleet_outcome("backup", 3, RunState::Succeeded));
    // Cancelled and active runs have no outcome.
    run_and_finish(&host, "backup", 4, RunState::Cancelled).await;
    host.run(&host.claim("backup", minute(5))).await;
    assert_eq!(outcomes(&host).await, fleet_outcome("backup", 3, RunState::Succeeded));
    // Neither does a trigger that was missed intentionally.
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

async fn a_trigger_being_retried_has_no_outcome_yet(db: &TestDb) {
    db.freeze_clock(minute(60)).await;
    let host = Host::new(db, "web-1");
    register_long_ago(db, &host, "backup", "digest").await;
    run_and_finish(&host, "backup", 1, RunState::Succeeded).await;
    let run = host.run(&host.claim("backup", minute(2))).await;
    let next = next_attempt(&run);
    host.store.retry(&run, &failure(), next.run, PAUSE).await.unwrap();
    assert_eq!(outcomes(&host).await, fleet_outcome("backup", 1, RunState::Succeeded));
    host.store.finish(&next, &failure(), &[]).await.unwrap();
    assert_eq!(outcomes(&host).await, fleet_outcome("backup", 2, RunState::Failed));
}

async fn outcomes_are_per_target_and_omit_removed_jobs(db: &TestDb) {
    db.freeze_clock(minute(60)).await;
    let hosts = [Host::new(db, "web-1"), Host::new(db, "web-2")];
    for (host, state) in hosts.iter().zip([RunState::Succeeded, RunState::Failed]) {
        db.freeze_clock(minute(60)).await;
        let target = Target::of_host(&host.name);
        let seen = JobRegistration { target: target.clone(), ..job_registration("backup", "digest") };
        host.store.register(host.instance, &[seen], Duration::ZERO).await.unwrap();
        db.freeze_clock(minute(61)).await;
        let mut claim = host.claim("backup", minute(61));
        claim.trigger.target = target;
        claim.claimant.resource = resource(&format!("job:backup@{}", host.name));
        let run = host.run(&claim).await;
        host.store.finish(&run, &run_result(state), &[]).await.unwrap();
        host.beat().await;
    }
    let reported: Vec<_> = outcomes(&hosts[0]).await.into_iter().map(|(_, target, _, state)| (target, state)).collect();
    assert_eq!(reported, [("web-1".to_owned(), RunState::Succeeded), ("web-2".to_owned(), RunState::Failed)]);
    for host in &hosts {
        host.beat().await;
        host.store.register(host.instance, &[], Duration::ZERO).await.unwrap();
    }
    assert!(outcomes(&hosts[0]).await.is_empty());
}

/// Each job with the minute in which its last successful run finished.
async fn successes(host: &Host) -> Vec<(String, i64)> {
    let found = host.store.last_successes(&host.name).await.unwrap();
    found.into_iter().map(|success| (success.job, (success.at - minute(0)).num_minutes())).collect()
}

async fn finish_ten_minutes_later(host: &Host, claim: &Claim, state: RunState) {
    let run = host.run(claim).await;
    let finished_at = claim.trigger.scheduled_at + 10 * 60 * SECOND;
    host.store.finish(&run, &RunResult { finished_at, ..run_result(state) }, &[]).await.unwrap();
}

async fn the_last_success_is_reported_despite_later_failures(db: &TestDb) {
    db.freeze_clock(minute(60)).await;
    let host = Host::new(db, "web-1");
    register_long_ago(db, &host, "backup", "digest").await;
    finish_ten_minutes_later(&host, &host.claim("backup", minute(1)), RunState::Failed).await;
    assert_eq!(successes(&host).await, []);
    let expected = |at| vec![("backup".to_owned(), at)];
    for (at, state, last) in [(2, RunState::Succeeded, 12), (3, RunState::Succeeded, 13), (4, RunState::Failed, 13)] {
        finish_ten_minutes_later(&host, &host.claim("backup", minute(at)), state).await;
        assert_eq!(successes(&host).await, expected(last));
    }
    db.sql("DELETE FROM runs WHERE state = 'succeeded'").await;
    assert_eq!(successes(&host).await, expected(3), "the scheduled time is kept after the run is deleted");
}

async fn a_per_host_job_has_a_last_success_on_each_host(db: &TestDb) {
    db.freeze_clock(minute(60)).await;
    let hosts = [Host::new(db, "web-1"), Host::new(db, "web-2"), Host::new(db, "web-3")];
    for (host, at) in hosts.iter().zip([1, 2]) {
        let target = Target::of_host(&host.name);
        host.store
            .register(
                host.instance,
                &[JobRegistration { target: target.clone(), ..job_registration("rotate", "digest") }],
                Duration::ZERO,
            )
            .await
            .unwrap();
        db.sql("UPDATE job_progress SET caught_up_through = '2001-01-01T00:00:00.000Z'").await;
        let mut claim = host.claim("rotate", minute(at));
        claim.trigger.target = target;
        claim.claimant.resource = resource(&format!("job:rotate@{}", host.name));
        finish_ten_minutes_later(host, &claim, RunState::Succeeded).await;
    }
    let expected = |at| vec![("rotate".to_owned(), at)];
    assert_eq!((successes(&hosts[0]).await, successes(&hosts[1]).await), (expected(11), expected(12)));
    assert_eq!(successes(&hosts[2]).await, [], "it has never run there");
}

/// The comparison uses private items, so it is in the binary of the unit tests and the simulator.
#[test]
#[ignore = "needs PostgreSQL and the simulator"]
fn the_copies_of_the_rule_for_problems_agree_on_postgres() {
    let (database, mut command) = (Database::postgres(), Command::new(unit_tests()));
    command.args(["--ignored", "--exact", "store::outcomes::tests::the_copies_of_the_rule_agree_on_postgres"]);
    command.env("CRONLATCH_TEST_OUTCOMES_URL", database.url());
    let CommandOutput { code, stdout, stderr } = command.output().unwrap().into();
    assert!(code == 0 && stdout.contains("1 passed"), "{stdout}\n{stderr}");
}
