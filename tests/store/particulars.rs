//! What a trigger by hand says besides its job: which run it runs again, when, with what.

use chrono::TimeDelta;
use cronlatch::store::{Claim, Claimed, ManualRequest, OpenStart, WhenHeld};
use cronlatch::trigger::{ManualDetails, Origin, RerunOf, RunId, Target, TriggerKind};
use uuid::Uuid;

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    what_is_said_besides_comes_with_the_request_and_stays_with_its_trigger,
    what_is_said_besides_comes_with_a_run_that_waits,
    a_request_for_later_has_that_instant_and_is_listed_before_it_is_due,
    a_request_for_an_instant_that_is_over_is_one_of_now,
    what_is_due_is_listed_before_what_is_far_ahead,
);

fn particulars() -> ManualDetails {
    let rerun_of = RerunOf { run: RunId::generate(), scheduled_at: noon() - TimeDelta::days(3) };
    let parameters = [("day".to_owned(), "o'clock \"x\"; rm -rf $HOME".to_owned())].into();
    ManualDetails { rerun_of: Some(rerun_of), parameters }
}

fn wish() -> ManualRequest {
    ManualRequest {
        request: Uuid::now_v7(),
        job: job("backup"),
        host: None,
        by: "anna@laptop".to_owned(),
        reason: None,
        even_if_paused: false,
        at: None,
        particulars: particulars(),
    }
}

async fn open(host: &Host) -> Vec<OpenStart> {
    host.store.open_starts().await.unwrap()
}

async fn what_is_said_besides_comes_with_the_request_and_stays_with_its_trigger(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let wish = wish();
    host.store.request_start(&wish).await.unwrap();
    assert_eq!(open(&host).await[0].particulars, wish.particulars);
    let plain = ManualRequest { request: Uuid::now_v7(), particulars: ManualDetails::default(), ..wish.clone() };
    host.store.request_start(&plain).await.unwrap();
    for wish in [wish, plain] {
        let by = host.store.started_by(&Origin::from_column(wish.request.to_string())).await.unwrap().unwrap();
        assert_eq!(by.particulars, wish.particulars);
    }
}

async fn what_is_said_besides_comes_with_a_run_that_waits(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let holder = host.run(&host.claim("backup", db.now().await)).await;
    let wish = wish();
    host.store.request_start(&wish).await.unwrap();
    let trigger = open(&host).await[0].trigger(&job("backup"), Target::fleet());
    let claim = Claim {
        kind: TriggerKind::Manual,
        when_held: WhenHeld::Wait(TTL),
        trigger: trigger.clone(),
        ..host.claim("backup", trigger.scheduled_at)
    };
    host.store.claim(&claim).await.unwrap();
    // What follows another run has that run's name for an origin, which is no request's.
    let mut other = host.claim("other", db.now().await);
    other.trigger.origin = Origin::from_column(holder.run.to_string());
    host.store.give_back(&host.run(&other).await, "drain").await.unwrap();
    let waiting = host.store.waiting(&host.name).await.unwrap();
    let of = |run: RunId| waiting.iter().find(|waiting| waiting.run == run).unwrap().particulars.clone();
    assert_eq!(of(claim.run), wish.particulars);
    assert_eq!(of(other.run), ManualDetails::default());
}

async fn a_request_for_later_has_that_instant_and_is_listed_before_it_is_due(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    let at = noon() + TimeDelta::hours(2);
    let wish = ManualRequest { at: Some(at), ..wish() };
    for _ in 0..2 {
        assert_eq!(host.store.request_start(&wish).await.unwrap(), at, "sent again it is the same one");
    }
    let seen = open(&host).await;
    assert_eq!((seen.len(), seen[0].at, seen[0].made_at), (1, at, noon()));
    let trigger = seen[0].trigger(&job("backup"), Target::fleet());
    let claim = Claim { trigger, kind: TriggerKind::Manual, ..host.claim("backup", at) };
    assert!(matches!(host.store.claim(&claim).await.unwrap(), Claimed::TooEarly { .. }));
    db.freeze_clock(at).await;
    host.run(&claim).await;
    assert_eq!(host.store.run_of_start(&job("backup"), at, wish.request).await.unwrap(), Some(claim.run));
}

async fn a_request_for_an_instant_that_is_over_is_one_of_now(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    let wish = ManualRequest { at: Some(noon() - SECOND), ..wish() };
    assert_eq!(host.store.request_start(&wish).await.unwrap(), noon());
    assert_eq!(open(&host).await[0].at, noon());
}

async fn what_is_due_is_listed_before_what_is_far_ahead(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    let later = ManualRequest { at: Some(noon() + TimeDelta::days(1)), ..wish() };
    host.store.request_start(&later).await.unwrap();
    db.freeze_clock(noon() + SECOND).await;
    let due = ManualRequest { request: Uuid::now_v7(), ..wish() };
    host.store.request_start(&due).await.unwrap();
    assert_eq!(open(&host).await.iter().map(|open| open.request).collect::<Vec<_>>(), [due.request, later.request]);
}
