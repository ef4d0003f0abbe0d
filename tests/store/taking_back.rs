//! A trigger by hand that somebody takes back: no host runs it after that, and whoever was faster keeps it.

use cronlatch::store::{CancelledStart, Claimed, OpenStart};
use cronlatch::trigger::{RunId, RunState, Target, TriggerKind};

use super::by_hand::{ask, claim, open, wish};
use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    what_is_taken_back_is_cancelled_once_and_never_claimed,
    what_a_host_has_claimed_is_not_taken_back,
    of_a_claim_and_a_taking_back_at_once_one_has_the_trigger,
);

fn taken_back(open: &OpenStart) -> CancelledStart {
    CancelledStart {
        request: open.request,
        target: Target::fleet(),
        run: RunId::generate(),
        resource: resource("job:backup"),
        cancel: cancel(),
    }
}

async fn what_is_taken_back_is_cancelled_once_and_never_claimed(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let asked = ask(&host, &wish("backup")).await;
    let cancelled = taken_back(&asked);
    assert!(host.store.cancel_start(&cancelled).await.unwrap());
    assert!(!host.store.cancel_start(&cancelled).await.unwrap());
    assert_eq!(open(&host).await, []);
    let seen = row(&host.store, cancelled.run).await;
    assert_eq!((seen.state, seen.kind, seen.scheduled_at), (RunState::Cancelled, TriggerKind::Manual, asked.made_at));
    assert_eq!(seen.reason, Some(cancel().describe()));
    let late = host.store.claim(&claim(&host, &asked)).await.unwrap();
    assert!(matches!(late, Claimed::AlreadyClaimed { state: RunState::Cancelled, .. }), "{late:?}");
    let found = host.store.run_of_start(&job("backup"), asked.made_at, asked.request).await.unwrap();
    assert_eq!(found, Some(cancelled.run), "whoever waits for it hears of it");
}

async fn what_a_host_has_claimed_is_not_taken_back(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let asked = ask(&host, &wish("backup")).await;
    let run = host.run(&claim(&host, &asked)).await;
    assert!(!host.store.cancel_start(&taken_back(&asked)).await.unwrap());
    assert!(!row(&host.store, run.run).await.state.is_final());
    assert_eq!(db.count("runs", "1 = 1").await, 1);
}

async fn of_a_claim_and_a_taking_back_at_once_one_has_the_trigger(db: &TestDb) {
    let stores = warm_stores(db, 2).await;
    let (claimer, other) = (Host::with_store(stores[0].clone(), "a"), stores[1].clone());
    for _ in 0..10 {
        let asked = ask(&claimer, &wish("backup")).await;
        let (claim, cancelled) = (claim(&claimer, &asked), taken_back(&asked));
        match tokio::join!(claimer.store.claim(&claim), other.cancel_start(&cancelled)) {
            (Ok(Claimed::Granted(grant)), Ok(false)) => {
                claimer.store.finish(&key(&claim, &grant), &success(), &[]).await.unwrap();
            }
            (Ok(Claimed::AlreadyClaimed { state: RunState::Cancelled, .. }), Ok(true)) => {}
            both => panic!("{both:?}"),
        }
        assert_eq!(db.count("runs", &format!("origin = '{}'", asked.request)).await, 1);
    }
}
