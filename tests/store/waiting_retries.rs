//! A retry that waits for a host blocks the new triggers of its job, as a retry on the same host does.

use std::assert_matches;
use std::time::Duration;

use cronlatch::store::{Claim, Taken, WhenHeld};
use cronlatch::trigger::RunId;

use super::database::TestDb;
use super::fixtures::*;
use super::waiting_policy::{ago, host_with, rerun_request, states, submit, succeed};

on_both_databases!(
    new_triggers_are_skipped,
    one_trigger_waits_until_the_retry_has_run,
    a_replacing_trigger_cancels_the_retry,
    other_jobs_get_the_lock_and_an_owed_run_is_not_skipped,
);

/// Returns a host and the waiting retry of its job `up`, whose lock is free.
async fn waiting_retry(db: &TestDb, keys: &str) -> (Host, RunId) {
    let host = host_with(db, &[("up", &format!("schedule = '* * * * *'\n{keys}"))]).await;
    let (failed, retry) = (host.run(&host.claim("up", ago(9))).await, RunId::generate());
    host.store.queue_retry(&failed, &failure(), retry, Duration::ZERO, "other_host").await.unwrap();
    assert!(!is_held(&host.store, "job:up").await);
    (host, retry)
}

async fn new_triggers_are_skipped(db: &TestDb) {
    let (host, retry) = waiting_retry(db, "").await;
    let claim = host.claim("up", ago(8));
    host.store.claim_single(&claim).await.unwrap();
    assert_eq!(states(db, "up").await, ["failed|", "waiting|other_host", "skipped|lock_held"]);
    assert_eq!(row(&host.store, claim.run).await.blocked_by, Some(retry));
    succeed(&host, &host.take(retry, "job:up").await).await;
    host.run(&host.claim("up", ago(7))).await;
}

async fn one_trigger_waits_until_the_retry_has_run(db: &TestDb) {
    let (host, retry) = waiting_retry(db, "overlap = 'wait'").await;
    let claims = [8, 7].map(|age| Claim { when_held: WhenHeld::Wait(TTL), ..host.claim("up", ago(age)) });
    for claim in &claims {
        host.store.claim_single(claim).await.unwrap();
    }
    assert_eq!(states(db, "up").await[2..], ["waiting|lock_held", "skipped|already_waiting"]);
    let taken = host.store.take_single(claims[0].run, &host.claimant("job:up")).await.unwrap();
    assert_matches!(taken, Taken::Held(_));
    succeed(&host, &host.take(retry, "job:up").await).await;
    host.take(claims[0].run, "job:up").await;
}

async fn a_replacing_trigger_cancels_the_retry(db: &TestDb) {
    let (host, _) = waiting_retry(db, "overlap = 'replace'").await;
    let claim = Claim { when_held: WhenHeld::Replace(TTL), ..host.claim("up", ago(8)) };
    host.store.claim_single(&claim).await.unwrap();
    assert_eq!(states(db, "up").await[1], "cancelled|replaced");
    host.take(claim.run, "job:up").await;
}

async fn other_jobs_get_the_lock_and_an_owed_run_is_not_skipped(db: &TestDb) {
    let (host, _) = waiting_retry(db, "").await;
    let other = host.run(&Claim { claimant: host.claimant("job:up"), ..host.claim("other", ago(8)) }).await;
    succeed(&host, &other).await;
    host.store.claim_single(&submit(&host, &rerun_request(ago(20))).await).await.unwrap();
    let rerun = states(db, "up").await.pop().unwrap();
    assert!(rerun.starts_with("waiting|") || rerun.starts_with("claimed|"), "{rerun}");
}
