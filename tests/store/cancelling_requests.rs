//! Cancelling a manual trigger: no host runs it afterwards, unless a host had already claimed it.

use std::assert_matches;

use cronlatch::store::{CancelledStart, Claimed, OpenStart};
use cronlatch::trigger::{RunId, RunState, Target, TriggerKind};

use super::database::TestDb;
use super::fixtures::*;
use super::manual_triggers::{claim, manual_request, open, submit_request};

on_both_databases!(
    a_request_is_cancelled_once_and_never_claimed,
    a_claimed_request_is_not_cancelled,
    only_one_of_a_concurrent_claim_and_cancellation_succeeds,
);

fn cancellation(open: &OpenStart) -> CancelledStart {
    CancelledStart {
        request: open.request,
        target: Target::fleet(),
        run: RunId::generate(),
        resource: resource("job:backup"),
        cancel: cancel(),
    }
}

async fn a_request_is_cancelled_once_and_never_claimed(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let request = submit_request(&host, &manual_request("backup")).await;
    let cancelled = cancellation(&request);
    assert!(host.store.cancel_start(&cancelled).await.unwrap());
    assert!(!host.store.cancel_start(&cancelled).await.unwrap());
    assert_eq!(open(&host).await, []);
    let seen = row(&host.store, cancelled.run).await;
    assert_eq!((seen.state, seen.kind, seen.scheduled_at), (RunState::Cancelled, TriggerKind::Manual, request.made_at));
    assert_eq!(seen.reason, Some(cancel().describe()));
    let late = host.store.claim_single(&claim(&host, &request)).await.unwrap();
    assert_matches!(late, Claimed::AlreadyClaimed { state: RunState::Cancelled, .. });
    let found = host.store.run_of_start(&job("backup"), request.made_at, request.request).await.unwrap();
    assert_eq!(found, Some(cancelled.run), "a waiting client finds the cancelled run");
}

async fn a_claimed_request_is_not_cancelled(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let request = submit_request(&host, &manual_request("backup")).await;
    let run = host.run(&claim(&host, &request)).await;
    assert!(!host.store.cancel_start(&cancellation(&request)).await.unwrap());
    assert!(!row(&host.store, run.run).await.state.is_final());
    assert_eq!(db.count("runs", "1 = 1").await, 1);
}

async fn only_one_of_a_concurrent_claim_and_cancellation_succeeds(db: &TestDb) {
    let stores = warm_stores(db, 2).await;
    let (claimer, other) = (Host::with_store(stores[0].clone(), "a"), stores[1].clone());
    for _ in 0..10 {
        let request = submit_request(&claimer, &manual_request("backup")).await;
        let (claim, cancelled) = (claim(&claimer, &request), cancellation(&request));
        match tokio::join!(claimer.store.claim_single(&claim), other.cancel_start(&cancelled)) {
            (Ok(Claimed::Granted(grant)), Ok(false)) => {
                claimer.store.finish(&key(&claim, &grant), &success(), &[]).await.unwrap();
            }
            (Ok(Claimed::AlreadyClaimed { state: RunState::Cancelled, .. }), Ok(true)) => {}
            both => panic!("{both:?}"),
        }
        assert_eq!(db.count("runs", &format!("origin = '{}'", request.request)).await, 1);
    }
}
