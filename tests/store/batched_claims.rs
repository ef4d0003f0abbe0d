//! Concurrent claims from one host, which PostgreSQL batches into shared statements.

use cronlatch::store::{BlockedOutcome, Claim, Claimed, WhenHeld};
use cronlatch::trigger::SkipReason;

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    each_batched_claim_gets_its_own_run_lock_and_response,
    concurrent_batches_grant_each_trigger_exactly_once,
);

/// Returns one future per claim, to run concurrently.
fn claims(host: &Host, claims: Vec<Claim>) -> impl IntoIterator<Item = impl Future<Output = Claimed> + Send + 'static> {
    let store = host.store.clone();
    claims.into_iter().map(move |claim| {
        let store = store.clone();
        async move { store.claim(&claim).await.unwrap() }
    })
}

async fn each_batched_claim_gets_its_own_run_lock_and_response(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let mut batch: Vec<_> = (0..120).map(|number| host.claim(&format!("job-{number}"), now)).collect();
    // Two jobs that share a lock, one that waits for that lock, a duplicate trigger and one that is far too early.
    let shared = |name: &str| Claim { claimant: host.claimant("shared"), ..host.claim(name, now) };
    batch.extend([shared("one"), shared("two")]);
    batch.push(Claim { when_held: WhenHeld::Wait(TTL), ..shared("three") });
    batch.extend([host.claim("twice", now), host.claim("twice", now), host.claim("early", now + 60 * SECOND)]);
    let runs: Vec<_> = batch.iter().map(|claim| claim.run).collect();
    let answers = run_concurrently(claims(&host, batch)).await;

    let (own, special) = answers.split_at(120);
    let mut tokens: Vec<_> = own.iter().map(|answer| answer.clone().grant().expect("the lock is free").token).collect();
    tokens.sort();
    tokens.dedup();
    assert_eq!(tokens.len(), 120);
    for (number, answer) in own.iter().enumerate() {
        let held = lock(&host.store, &format!("job:job-{number}")).await.holder;
        assert_eq!((held.run, Some(held.token)), (Some(runs[number]), answer.clone().grant().map(|grant| grant.token)));
    }
    let classify = |answer: &Claimed| match answer {
        Claimed::Granted(_) => "granted",
        Claimed::Held { became: BlockedOutcome::Skipped(SkipReason::LockHeld), .. } => "skipped",
        Claimed::Held { became: BlockedOutcome::Waiting { .. }, .. } => "waits",
        Claimed::AlreadyClaimed { .. } => "is another's",
        Claimed::TooEarly { .. } => "is early",
        _ => "is odd",
    };
    let mut special: Vec<_> = special.iter().map(classify).collect();
    assert_eq!(special.pop(), Some("is early"));
    let mut twice = special.split_off(3);
    twice.sort_unstable();
    assert_eq!(twice, ["granted", "is another's"]);
    assert_eq!(special.iter().filter(|answer| **answer == "granted").count(), 1, "{special:?}");
    assert!(special[..2].iter().all(|answer| ["granted", "skipped"].contains(answer)), "{special:?}");
    assert!(["granted", "waits"].contains(&special[2]), "{special:?}");
    assert_eq!(db.errors_logged(), [""; 0]);
}

async fn concurrent_batches_grant_each_trigger_exactly_once(db: &TestDb) {
    let hosts: Vec<_> = warm_stores(db, 4).await.into_iter().map(|store| Host::with_store(store, "web")).collect();
    let now = db.now().await;
    let batch = |host: &Host| (0..60).map(|number| host.claim(&format!("job-{number}"), now)).collect::<Vec<_>>();
    let claims: Vec<_> = hosts.iter().flat_map(|host| claims(host, batch(host))).collect();
    let answers = run_concurrently(claims).await;
    for number in 0..60 {
        let for_trigger = answers.iter().skip(number).step_by(60);
        assert_eq!(for_trigger.filter(|answer| matches!(answer, Claimed::Granted(_))).count(), 1, "job-{number}");
    }
    assert_eq!(db.count("runs", "state = 'claimed'").await, 60);
    assert_eq!(db.errors_logged(), [""; 0]);
}
