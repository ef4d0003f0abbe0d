//! The counts of refused lock requests are part of the history.

use std::time::Duration;

use cronlatch::store::Retention;

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(a_count_only_rises_and_is_pruned_by_age);

async fn a_count_only_rises_and_is_pruned_by_age(db: &TestDb) {
    let store = db.store();
    let (refusals, at) = (&store, "2000-01-01T00:00:00.000Z");
    let id = uuid::Uuid::now_v7();
    db.sql(format!("INSERT INTO lock_refusals VALUES ('{id}', 'db', 'billing', 5, '{at}', '{at}', 'web-1', 7)")).await;
    let stored = async || refusals.refusals_since(chrono::DateTime::UNIX_EPOCH).await.unwrap();
    let old = stored().await.remove(0);
    let [mut raised, mut recent] = [old.clone(), old.clone()];
    raised.count = 9;
    (recent.id, recent.last_at) = (uuid::Uuid::now_v7(), noon());
    refusals.record_refusals(&[raised.clone(), recent.clone()]).await.unwrap();
    refusals.record_refusals(&[old]).await.unwrap();
    assert!(stored().await.contains(&raised), "a delayed write lowered the count");
    assert_eq!(refusals.refusals_since(noon()).await.unwrap(), std::slice::from_ref(&recent));

    db.freeze_clock(noon() + SECOND).await;
    let keep = Duration::from_secs(3_600);
    store.prune_all(&Retention { keep, keep_runs: 10, horizon: keep, after: None }).await.unwrap();
    assert_eq!(stored().await, [recent]);
}
