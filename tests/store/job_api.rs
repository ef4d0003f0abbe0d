//! Requests that stand for an idempotency key.

use std::time::Duration;

use chrono::TimeDelta;
use cronlatch::fleet::HostName;
use cronlatch::store::{ManualRequest, Retention, Store};
use cronlatch::trigger::{ManualDetails, RequestOutcome};
use uuid::Uuid;

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(concurrent_repetitions_store_one_set_of_requests, a_key_outlives_a_short_retention_by_a_day);

const KEY: Uuid = Uuid::from_u128(7);

/// Requests a run on two hosts, and returns whether anything was stored.
async fn submit(store: &Store) -> bool {
    let first = ManualRequest {
        request: KEY,
        job: job("backup"),
        host: HostName::new("web-1").ok(),
        by: "anna".to_owned(),
        reason: Some("once".to_owned()),
        even_if_paused: false,
        at: None,
        manual: ManualDetails::default(),
    };
    let others = [(Uuid::now_v7(), HostName::new("web-2").ok())];
    store.request_starts_once(&first, &others, "{}").await.unwrap().is_some()
}

async fn concurrent_repetitions_store_one_set_of_requests(db: &TestDb) {
    let stores = warm_stores(db, 4).await;
    let stored = run_concurrently(stores.into_iter().map(|store| async move { submit(&store).await })).await;
    assert_eq!(stored.iter().filter(|is_stored| **is_stored).count(), 1, "{stored:?}");
    let mut open = db.store().open_starts().await.unwrap();
    open.sort_by_key(|start| start.host.clone());
    let hosts: Vec<_> = open.iter().map(|start| start.host.as_ref().unwrap().as_str()).collect();
    assert_eq!(hosts, ["web-1", "web-2"]);
    assert_eq!((open[0].request, open[0].at, &open[0].reason), (KEY, open[1].at, &open[1].reason));
}

async fn a_key_outlives_a_short_retention_by_a_day(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    assert!(submit(&host.store).await);
    for start in host.store.open_starts().await.unwrap() {
        host.store.answer_request(start.request, host.instance, RequestOutcome::Claimed).await.unwrap();
    }
    let minute = Duration::from_secs(60);
    let retention = Retention { keep: minute, keep_runs: 1, horizon: minute, after: None };
    for (hours, is_forgotten) in [(23, false), (25, true)] {
        db.freeze_clock(noon() + TimeDelta::hours(hours)).await;
        host.store.prune_all(&retention).await.unwrap();
        assert_eq!(db.count("requests", "true").await, u64::from(!is_forgotten));
        assert_eq!(submit(&host.store).await, is_forgotten);
    }
}
