//! Many claims of one host at once: on PostgreSQL they share statements.

use cronlatch::store::{BlockedOutcome, Claim, Claimed, WhenHeld};
use cronlatch::trigger::SkipReason;

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    each_of_many_has_its_own_trigger_its_own_lock_and_its_own_answer,
    hosts_that_claim_the_same_triggers_at_once_share_them_without_a_rest,
);

/// To be sent at once.
fn claims(host: &Host, claims: Vec<Claim>) -> impl IntoIterator<Item = impl Future<Output = Claimed> + Send + 'static> {
    let store = host.store.clone();
    claims.into_iter().map(move |claim| {
        let store = store.clone();
        async move { store.claim(&claim).await.unwrap() }
    })
}

async fn each_of_many_has_its_own_trigger_its_own_lock_and_its_own_answer(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let mut wanted: Vec<_> = (0..120).map(|number| host.claim(&format!("job-{number}"), now)).collect();
    // Two jobs under one lock, one that waits for it, one trigger twice, and one that is not due for long.
    let shared = |name: &str| Claim { claimant: host.claimant("shared"), ..host.claim(name, now) };
    wanted.extend([shared("one"), shared("two")]);
    wanted.push(Claim { when_held: WhenHeld::Wait(TTL), ..shared("three") });
    wanted.extend([host.claim("twice", now), host.claim("twice", now), host.claim("early", now + 60 * SECOND)]);
    let runs: Vec<_> = wanted.iter().map(|claim| claim.run).collect();
    let answers = at_once(claims(&host, wanted)).await;

    let (own, odd) = answers.split_at(120);
    let mut tokens: Vec<_> = own.iter().map(|answer| answer.clone().grant().expect("its lock is free").token).collect();
    tokens.sort();
    tokens.dedup();
    assert_eq!(tokens.len(), 120);
    for (number, answer) in own.iter().enumerate() {
        let held = lock(&host.store, &format!("job:job-{number}")).await.holder;
        assert_eq!((held.run, Some(held.token)), (Some(runs[number]), answer.clone().grant().map(|grant| grant.token)));
    }
    let became = |answer: &Claimed| match answer {
        Claimed::Granted(_) => "granted",
        Claimed::Held { became: BlockedOutcome::Skipped(SkipReason::LockHeld), .. } => "skipped",
        Claimed::Held { became: BlockedOutcome::Waiting { .. }, .. } => "waits",
        Claimed::AlreadyClaimed { .. } => "is another's",
        Claimed::TooEarly { .. } => "is early",
        _ => "is odd",
    };
    let mut odd: Vec<_> = odd.iter().map(became).collect();
    assert_eq!(odd.pop(), Some("is early"));
    let mut twice = odd.split_off(3);
    twice.sort_unstable();
    assert_eq!(twice, ["granted", "is another's"]);
    assert_eq!(odd.iter().filter(|answer| **answer == "granted").count(), 1, "{odd:?}");
    assert!(odd[..2].iter().all(|answer| ["granted", "skipped"].contains(answer)), "{odd:?}");
    assert!(["granted", "waits"].contains(&odd[2]), "{odd:?}");
    assert_eq!(db.errors_logged(), [""; 0]);
}

async fn hosts_that_claim_the_same_triggers_at_once_share_them_without_a_rest(db: &TestDb) {
    let hosts: Vec<_> = warm_stores(db, 4).await.into_iter().map(|store| Host::with_store(store, "web")).collect();
    let now = db.now().await;
    let wanted = |host: &Host| (0..60).map(|number| host.claim(&format!("job-{number}"), now)).collect::<Vec<_>>();
    let claims: Vec<_> = hosts.iter().flat_map(|host| claims(host, wanted(host))).collect();
    let answers = at_once(claims).await;
    for number in 0..60 {
        let of_it = answers.iter().skip(number).step_by(60);
        assert_eq!(of_it.filter(|answer| matches!(answer, Claimed::Granted(_))).count(), 1, "job-{number}");
    }
    assert_eq!(db.count("runs", "state = 'claimed'").await, 60);
    assert_eq!(db.errors_logged(), [""; 0]);
}
