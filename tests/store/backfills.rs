//! Backfills: their order, that nothing is queued twice, and the triggers that they hold up.

use std::time::Duration;

use cronlatch::store::{BackfillRun, Claim, RunKey, WhenHeld};
use cronlatch::trigger::{RerunOf, RunId, Target};

use super::database::TestDb;
use super::fixtures::*;
use super::waiting_policy::{ago, claim_for_own_host, host_with, request, rerun_request, states, succeed};

on_both_databases!(
    a_backfill_runs_oldest_first_through_a_chain,
    a_time_that_is_open_or_has_succeeded_is_not_queued,
    concurrent_backfills_queue_each_time_once,
    on_time_triggers_queue_behind_a_backfill_until_an_hour_after_it,
    a_job_that_shares_the_lock_is_not_skipped,
    a_trigger_that_its_own_job_blocks_is_skipped_beside_a_backfill,
    a_trigger_is_not_skipped_after_run_on_changes,
    an_on_time_downstream_run_outlasts_the_backfills_downstream_runs,
    cancelling_leaves_started_runs_and_held_up_triggers,
    cancelling_reaches_the_downstream_runs_of_a_backfill_only,
    a_backfill_run_keeps_its_host_and_its_crash_reruns,
);

const MINUTE: Duration = Duration::from_secs(60);
const UP: (&str, &str) = ("up", "schedule = '* * * * *'");
const DOWN: (&str, &str) = ("down", "after = ['up']");

fn rerun(age: u32, target: Target) -> BackfillRun {
    let of = RerunOf { run: RunId::from_uuid(uuid::Uuid::nil()), scheduled_at: ago(age) };
    BackfillRun { of, host: cronlatch::fleet::HostName::new(target.as_str()).ok(), target }
}

/// Queues the times of `up` that are this many minutes old, and returns the ages of those that were queued.
async fn backfill(host: &Host, ages: &[u32], repeats_successes: bool) -> Vec<i64> {
    let reruns = Vec::from_iter(ages.iter().map(|age| rerun(*age, Target::fleet())));
    let queued = host.store.queue_backfill(&request(), &reruns, repeats_successes).await.unwrap();
    let mut ages = Vec::from_iter(queued.iter().map(|(at, _)| (noon() - *at).num_minutes()));
    ages.sort_by(|a, b| b.cmp(a));
    ages
}

/// Takes the job's next run, which must be the only one listed. Returns the age of the time that it counts for.
async fn take_next(host: &Host, job: &str, lock: &str) -> Option<(RunKey, i64)> {
    let mut waiting = host.store.waiting(&host.name).await.unwrap();
    waiting.retain(|run| run.trigger.job.as_str() == job);
    let next = waiting.pop()?;
    assert_eq!(waiting, []);
    let at = next.manual.rerun_of.map_or(next.trigger.scheduled_at, |of| of.scheduled_at);
    Some((host.take(next.run, lock).await, (noon() - at).num_minutes()))
}

async fn run_all(host: &Host, job: &str) -> Vec<i64> {
    let mut ages = Vec::new();
    while let Some((run, age)) = take_next(host, job, &format!("job:{job}")).await {
        succeed(host, &run).await;
        ages.push(age);
    }
    ages
}

async fn a_backfill_runs_oldest_first_through_a_chain(db: &TestDb) {
    let host = host_with(db, &[UP, DOWN]).await;
    assert_eq!(backfill(&host, &[30, 20, 10], false).await, [30, 20, 10]);
    assert_eq!(host.store.open_starts().await.unwrap(), []);
    for job in ["up", "down"] {
        db.freeze_clock(db.now().await + 600 * MINUTE).await;
        assert_eq!(host.store.recover(None).await.unwrap().overdue, []);
        assert_eq!(run_all(&host, job).await, [30, 20, 10], "{job}");
    }
}

async fn a_time_that_is_open_or_has_succeeded_is_not_queued(db: &TestDb) {
    let host = host_with(db, &[UP]).await;
    succeed(&host, &host.run(&host.claim("up", ago(5))).await).await;
    host.store.finish(&host.run(&host.claim("up", ago(4))).await, &failure(), &[]).await.unwrap();
    host.store.request_start(&rerun_request(ago(3))).await.unwrap();
    assert_eq!(backfill(&host, &[5, 4, 3, 2], false).await, [4, 2]);
    assert!(backfill(&host, &[5, 4, 3, 2], false).await.is_empty());
    assert_eq!(run_all(&host, "up").await, [4, 2]);
    assert!(backfill(&host, &[5, 4, 3, 2], false).await.is_empty());
    assert_eq!(backfill(&host, &[5, 4, 3, 2], true).await, [5, 4, 2]);
    assert!(backfill(&host, &[5, 4, 3, 2], true).await.is_empty());
}

async fn concurrent_backfills_queue_each_time_once(db: &TestDb) {
    host_with(db, &[UP]).await;
    let hosts = warm_stores(db, 4).await.into_iter().map(|store| Host::with_store(store, "web-1"));
    let ages = Vec::from_iter((1..=1000).rev());
    let queue = |host: Host| {
        let ages = ages.clone();
        async move { backfill(&host, &ages, false).await.len() }
    };
    assert_eq!(run_concurrently(hosts.map(queue)).await.iter().sum::<usize>(), 1000);
    assert_eq!(db.count("runs", "state = 'waiting'").await, 1000);
}

async fn on_time_triggers_queue_behind_a_backfill_until_an_hour_after_it(db: &TestDb) {
    let host = host_with(db, &[UP]).await;
    let claim_now = async |when_held| {
        let now = db.now().await + Duration::from_millis(1);
        db.freeze_clock(now).await;
        host.store.claim_single(&Claim { when_held, ..host.claim("up", now) }).await.unwrap();
        states(db, "up").await.pop().unwrap()
    };
    backfill(&host, &[30, 20], false).await;
    let (first, _) = take_next(&host, "up", "job:up").await.unwrap();
    let (retry, failed) = (next_attempt(&first), first);
    host.store.retry(&failed, &failure(), retry.run, PAUSE).await.unwrap();
    for when_held in [WhenHeld::Skip, WhenHeld::Wait(MINUTE), WhenHeld::Replace(MINUTE)] {
        assert_eq!(claim_now(when_held).await, "waiting|backfill");
    }
    assert_eq!(db.count("requests", "kind = 'cancel'").await, 0);
    succeed(&host, &retry).await;
    let (second, age) = take_next(&host, "up", "job:up").await.unwrap();
    assert_eq!(age, 20);
    db.freeze_clock(noon() + MINUTE).await;
    succeed(&host, &second).await;

    take_next(&host, "up", "job:up").await.unwrap();
    db.sql("UPDATE distributed_locks SET expires_at = '2032-01-01T00:00:00.000Z'").await;
    db.freeze_clock(noon() + 59 * MINUTE).await;
    assert_eq!(claim_now(WhenHeld::Skip).await, "waiting|backfill");
    db.freeze_clock(noon() + 61 * MINUTE).await;
    assert_eq!(claim_now(WhenHeld::Skip).await, "skipped|lock_held");
}

async fn a_trigger_that_its_own_job_blocks_is_skipped_beside_a_backfill(db: &TestDb) {
    let shares = "schedule = '* * * * *'\nlock = 'db'";
    let host = host_with(db, &[("up", shares), ("slow", shares)]).await;
    let trigger = |at| Claim { claimant: host.claimant("db"), ..host.claim("slow", at) };
    host.run(&trigger(ago(1))).await;
    backfill(&host, &[30], false).await;
    host.store.claim_single(&trigger(noon())).await.unwrap();
    assert_eq!(states(db, "slow").await, ["claimed|", "skipped|lock_held"]);
}

async fn a_job_that_shares_the_lock_is_not_skipped(db: &TestDb) {
    let shares = "schedule = '* * * * *'\nlock = 'db'";
    let host = host_with(db, &[("up", shares), ("other", shares)]).await;
    backfill(&host, &[30], false).await;
    take_next(&host, "up", "db").await.unwrap();
    host.store.claim_single(&Claim { claimant: host.claimant("db"), ..host.claim("other", noon()) }).await.unwrap();
    assert_eq!(states(db, "other").await, ["waiting|backfill"]);

    host.run(&host.claim("unrelated", ago(1))).await;
    host.store.claim_single(&host.claim("unrelated", noon())).await.unwrap();
    assert_eq!(states(db, "unrelated").await[1], "skipped|lock_held");
}

async fn a_trigger_is_not_skipped_after_run_on_changes(db: &TestDb) {
    let host = host_with(db, &[UP]).await;
    backfill(&host, &[30], false).await;
    take_next(&host, "up", "job:up").await.unwrap();
    host.store.claim_single(&claim_for_own_host(&host, "up", ago(0))).await.unwrap();
    assert_eq!(db.count("runs", "target <> '' AND state = 'waiting' AND reason = 'backfill'").await, 1);
}

async fn an_on_time_downstream_run_outlasts_the_backfills_downstream_runs(db: &TestDb) {
    let host = host_with(db, &[UP, DOWN]).await;
    backfill(&host, &[30, 20], false).await;
    run_all(&host, "up").await;
    for age in [2, 1] {
        succeed(&host, &host.run(&host.claim("up", ago(age))).await).await;
    }
    db.freeze_clock(noon() + 600 * MINUTE).await;
    assert_eq!(host.store.recover(None).await.unwrap().overdue, []);
    assert_eq!(run_all(&host, "down").await, [30, 20, 2, 1]);
}

async fn cancelling_leaves_started_runs_and_held_up_triggers(db: &TestDb) {
    let host = host_with(db, &[UP]).await;
    backfill(&host, &[30, 20, 10], false).await;
    let (first, _) = take_next(&host, "up", "job:up").await.unwrap();
    host.store.claim_single(&host.claim("up", noon())).await.unwrap();
    assert_eq!(host.store.backfill_left(&job("up")).await.unwrap(), 2);
    assert_eq!(host.store.cancel_backfill(&job("up"), &[], &cancel()).await.unwrap(), 2);
    assert_eq!(host.store.cancel_backfill(&job("up"), &[], &cancel()).await.unwrap(), 0);
    succeed(&host, &first).await;
    assert_eq!(run_all(&host, "up").await, [0]);
    assert_eq!(backfill(&host, &[30, 20, 10], false).await, [20, 10]);
}

async fn cancelling_reaches_the_downstream_runs_of_a_backfill_only(db: &TestDb) {
    let host = host_with(db, &[UP, DOWN]).await;
    backfill(&host, &[30, 20], false).await;
    run_all(&host, "up").await;
    succeed(&host, &host.run(&host.claim("up", ago(1))).await).await;
    assert_eq!(host.store.cancel_backfill(&job("up"), &["down"], &cancel()).await.unwrap(), 2);
    assert_eq!(run_all(&host, "down").await, [1]);
}

async fn a_backfill_run_keeps_its_host_and_its_crash_reruns(db: &TestDb) {
    let host = host_with(db, &[("up", "schedule = '* * * * *'\nrun_on = 'every'\non_crash = 'rerun'")]).await;
    let reruns = ["web-1", "web-2"].map(|name| rerun(30, Target::from_column(name)));
    host.store.queue_backfill(&request(), &reruns, false).await.unwrap();
    take_next(&host, "up", "job:up@web-1").await.unwrap();
    assert_eq!(db.sql("SELECT resource FROM runs WHERE state = 'waiting'").await, ["job:up@web-2"]);
    db.freeze_clock(noon() + 60 * MINUTE).await;
    assert!(host.store.recover(None).await.unwrap().lost[0].rerun.is_some());
    assert_eq!(take_next(&host, "up", "job:up@web-1").await.unwrap().1, 30);
}
