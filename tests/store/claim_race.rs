//! All hosts claim many triggers concurrently, and exactly one wins each trigger.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};
use cronlatch::store::{Claimed, Store, StoreError};
use cronlatch::trigger::RunId;

use super::database::TestDb;
use super::fixtures::*;
use crate::support::length::is_long;

on_both_databases!(
    each_trigger_is_won_by_one_of_2_claimants,
    each_trigger_is_won_by_one_of_10_claimants,
    each_trigger_is_won_by_one_of_50_claimants,
);

fn triggers() -> usize {
    if is_long() { 1_000 } else { 150 }
}

/// The number of stores opened for 50 claimants. Claimants on one store share its connections.
const HOSTS: usize = 10;

async fn each_trigger_is_won_by_one_of_2_claimants(db: &TestDb) {
    let stores = warm_stores(db, 2).await;
    each_is_won_once(db, &stores, 2, triggers()).await;
}

async fn each_trigger_is_won_by_one_of_10_claimants(db: &TestDb) {
    let stores = warm_stores(db, HOSTS).await;
    each_is_won_once(db, &stores, 10, triggers()).await;
}

async fn each_trigger_is_won_by_one_of_50_claimants(db: &TestDb) {
    let stores = warm_stores(db, HOSTS).await;
    each_is_won_once(db, &stores, 50, triggers()).await;
}

/// Spreads the claimants over the stores, has them all claim the same triggers concurrently, and checks the responses
/// and the stored rows.
pub async fn each_is_won_once(db: &TestDb, stores: &[Store], claimants: usize, triggers: usize) {
    let due = db.now().await;
    let claimants = stores.iter().cycle().take(claimants).enumerate().map(|(number, store)| {
        let host = Host::with_store(store.clone(), &format!("host-{number}"));
        async move {
            let mut answers = Vec::with_capacity(triggers);
            for number in 0..triggers {
                answers.push(claim(&host, &format!("job-{number}"), due).await);
            }
            answers
        }
    });
    let answers = run_concurrently(claimants).await;
    let mut tokens = BTreeSet::new();
    for trigger in 0..triggers {
        let responses: Vec<_> = answers.iter().map(|answers| &answers[trigger]).collect();
        let winners: Vec<_> = responses.iter().filter(|(_, answer)| answer.is_granted()).collect();
        assert_eq!(winners.len(), 1, "trigger {trigger}: {responses:?}");
        let (winner, answer) = winners[0];
        tokens.insert(answer.clone().granted().token);
        for (_, answer) in responses.iter().filter(|(_, answer)| !answer.is_granted()) {
            let Claimed::AlreadyClaimed { run, .. } = answer else { panic!("trigger {trigger}: {answer:?}") };
            assert_eq!(run, winner);
        }
    }
    let all = u64::try_from(triggers).unwrap();
    assert_eq!(tokens.len(), triggers);
    assert_eq!(db.count("runs", "state = 'claimed' AND token IS NOT NULL").await, all);
    assert_eq!(db.count("runs", "1 = 1").await, all);
    assert_eq!(db.count("distributed_locks", "released_at IS NULL").await, all);
    assert_eq!(db.errors_logged(), [""; 0]);
}

/// Claims a trigger, retrying while the database is busy, as a host does.
async fn claim(host: &Host, name: &str, due: DateTime<Utc>) -> (RunId, Claimed) {
    let claim = host.claim(name, due);
    loop {
        match host.store.claim_single(&claim).await {
            Ok(answer) => return (claim.run, answer),
            Err(StoreError::Busy { .. }) => {}
            Err(error) => panic!("{error}"),
        }
    }
}
