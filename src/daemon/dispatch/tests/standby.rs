//! One of 50 hosts finds many triggers unclaimed, as after a database stall.

use super::*;
use crate::daemon::test_support::{at_ms, host_row, ms_of, timed_out};
use crate::fleet::InstanceId;
use crate::run::{HandoverPhase, StopLevel};
use crate::trigger::rank;

/// Dispatches 40 triggers that this host is a standby for, and returns once their first claims have been sent.
async fn standby(slots: u32) -> Fixture {
    let fixture = Fixture::with_slots(slots, (0..200).map(|n| job(&format!("job-{n}"))));
    let peers: Vec<_> = std::iter::repeat_with(InstanceId::generate).take(49).collect();
    fixture.membership.set_live(&peers.iter().map(|peer| host_row("peer", *peer)).collect::<Vec<_>>());
    fixture.script().claim_latency = Duration::from_secs(1);
    let jobs = fixture.jobs.current();
    let is_standby = |job: &Job| rank(&fixture.ctx.host.trigger(job, at_ms(0)), fixture.ctx.instance, &peers) >= 2;
    let triggers = jobs.jobs().filter(|job| is_standby(job)).map(|job| fixture.trigger(job.name.as_str(), 0));
    fixture.dispatcher.dispatch(triggers.take(40).collect());
    fixture.until(1_000).await;
    fixture
}

#[tokio::test(start_paused = true)]
async fn a_standby_drops_the_triggers_that_others_claim_while_it_waits() {
    let fixture = standby(64).await;
    assert_eq!(fixture.slots.in_use(), 4, "the other slots stay free for this host's own triggers");
    fixture.script().is_claimed = true;
    assert_eq!(fixture.finish().await.len(), 4);
    assert_eq!((fixture.script().lookups, fixture.needs_catch_up()), (2, vec![]));
}

#[tokio::test(start_paused = true)]
async fn a_standby_runs_every_trigger_that_no_other_host_claims() {
    assert_eq!(standby(64).await.finish().await.len(), 40);
}

#[tokio::test(start_paused = true)]
async fn a_slow_standby_leaves_the_triggers_past_their_start_deadline_to_catch_up() {
    let fixture = standby(1).await;
    let started = fixture.finish().await.len();
    assert!(started < 40 && fixture.claim_times().iter().all(|at| *at <= 61_000), "{:?}", fixture.claim_times());
    assert_eq!(fixture.needs_catch_up().len(), 40 - started);
}

#[tokio::test(start_paused = true)]
async fn an_outage_lifts_the_limit() {
    let fixture = standby(64).await;
    fixture.db.health.record_failure(&timed_out());
    fixture.until(1_001).await;
    assert_eq!(fixture.slots.in_use(), 40);
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_defers_the_waiting_triggers_and_a_shutdown_drops_them() {
    let fixture = standby(64).await;
    fixture.ctx.handover.set_phase(HandoverPhase::Quiet);
    assert_eq!((fixture.finish().await.len(), fixture.dispatcher.take_deferred().len()), (4, 36));

    let fixture = standby(64).await;
    fixture.ctx.set_stop_level(StopLevel::Draining);
    assert_eq!(fixture.finish().await.len(), 4);
    assert!(ms_of(fixture.ctx.clock.now()) <= 3_000);
}

#[tokio::test(start_paused = true)]
async fn a_full_standby_claims_a_trigger_whose_lock_is_held_without_waiting_for_the_others() {
    let fixture = standby(1).await;
    fixture.script().claim_latency = Duration::ZERO;
    let peers: Vec<_> = fixture.membership.live().iter().map(|peer| peer.instance).collect();
    let is_standby = |job: &Job| rank(&fixture.ctx.host.trigger(job, at_ms(1_000)), fixture.ctx.instance, &peers) >= 2;
    let jobs = fixture.jobs.current();
    // The last jobs have no earlier trigger.
    let job = jobs.jobs().filter(|job| is_standby(job)).last().unwrap();
    fixture.script().held_lock = Some(job.resource.clone());
    fixture.dispatch(job.name.as_str(), 1_000);
    fixture.until(2_100).await;
    assert!(fixture.script().claims.iter().any(|(_, claim)| claim.trigger.job == job.name));
}
