//! The details of a manual trigger: the run that it repeats, its scheduled time and its parameters.

use std::assert_matches;

use chrono::TimeDelta;
use cronlatch::store::{Claim, Claimed, ManualRequest, OpenStart, WhenHeld};
use cronlatch::trigger::{ManualDetails, Origin, RerunOf, RunId, Target, TriggerKind};
use uuid::Uuid;

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    details_are_stored_with_the_request_and_its_trigger,
    details_are_listed_with_a_waiting_run,
    a_future_request_keeps_its_time_and_is_listed_before_it_is_due,
    a_request_for_a_past_time_is_scheduled_now,
    due_requests_are_listed_before_future_ones,
);

fn details() -> ManualDetails {
    let rerun_of = RerunOf { run: RunId::generate(), scheduled_at: noon() - TimeDelta::days(3) };
    let parameters = [("day".to_owned(), "o'clock \"x\"; rm -rf $HOME".to_owned())].into();
    ManualDetails { rerun_of: Some(rerun_of), parameters }
}

fn request() -> ManualRequest {
    ManualRequest {
        request: Uuid::now_v7(),
        job: job("backup"),
        host: None,
        by: "anna@laptop".to_owned(),
        reason: None,
        even_if_paused: false,
        at: None,
        manual: details(),
    }
}

async fn open_starts(host: &Host) -> Vec<OpenStart> {
    host.store.open_starts().await.unwrap()
}

async fn details_are_stored_with_the_request_and_its_trigger(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let request = request();
    host.store.request_start(&request).await.unwrap();
    assert_eq!(open_starts(&host).await[0].manual, request.manual);
    let plain = ManualRequest { request: Uuid::now_v7(), manual: ManualDetails::default(), ..request.clone() };
    host.store.request_start(&plain).await.unwrap();
    for request in [request, plain] {
        let by = host.store.started_by(&Origin::from_column(request.request.to_string())).await.unwrap().unwrap();
        assert_eq!(by.manual, request.manual);
    }
}

async fn details_are_listed_with_a_waiting_run(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let holder = host.run(&host.claim("backup", db.now().await)).await;
    let request = request();
    host.store.request_start(&request).await.unwrap();
    let trigger = open_starts(&host).await[0].trigger(&job("backup"), Target::fleet());
    let claim = Claim {
        kind: TriggerKind::Manual,
        when_held: WhenHeld::Wait(TTL),
        trigger: trigger.clone(),
        ..host.claim("backup", trigger.scheduled_at)
    };
    host.store.claim_single(&claim).await.unwrap();
    // A downstream run's origin is the upstream run's ID, which matches no request.
    let mut other = host.claim("other", db.now().await);
    other.trigger.origin = Origin::from_column(holder.run.to_string());
    host.store.requeue(&host.run(&other).await, "drain").await.unwrap();
    let waiting = host.store.waiting(&host.name).await.unwrap();
    let of = |run: RunId| waiting.iter().find(|waiting| waiting.run == run).unwrap().manual.clone();
    assert_eq!(of(claim.run), request.manual);
    assert_eq!(of(other.run), ManualDetails::default());
}

async fn a_future_request_keeps_its_time_and_is_listed_before_it_is_due(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    let at = noon() + TimeDelta::hours(2);
    let request = ManualRequest { at: Some(at), ..request() };
    for _ in 0..2 {
        assert_eq!(host.store.request_start(&request).await.unwrap(), at, "a repeated request returns the same time");
    }
    let seen = open_starts(&host).await;
    assert_eq!((seen.len(), seen[0].at, seen[0].made_at), (1, at, noon()));
    let trigger = seen[0].trigger(&job("backup"), Target::fleet());
    let claim = Claim { trigger, kind: TriggerKind::Manual, ..host.claim("backup", at) };
    assert_matches!(host.store.claim_single(&claim).await.unwrap(), Claimed::TooEarly { .. });
    db.freeze_clock(at).await;
    host.run(&claim).await;
    assert_eq!(host.store.run_of_start(&job("backup"), at, request.request).await.unwrap(), Some(claim.run));
}

async fn a_request_for_a_past_time_is_scheduled_now(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    let request = ManualRequest { at: Some(noon() - SECOND), ..request() };
    assert_eq!(host.store.request_start(&request).await.unwrap(), noon());
    assert_eq!(open_starts(&host).await[0].at, noon());
}

async fn due_requests_are_listed_before_future_ones(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    let later = ManualRequest { at: Some(noon() + TimeDelta::days(1)), ..request() };
    host.store.request_start(&later).await.unwrap();
    db.freeze_clock(noon() + SECOND).await;
    let due = ManualRequest { request: Uuid::now_v7(), ..request() };
    host.store.request_start(&due).await.unwrap();
    assert_eq!(
        open_starts(&host).await.iter().map(|start| start.request).collect::<Vec<_>>(),
        [due.request, later.request]
    );
}
