//! The claim retry loop and the handling of each answer.

use super::*;
use crate::daemon::test_support::{ms_of, timed_out};
use crate::job::{Placement, RunOn, WhenUnreachable};
use crate::run::{HandoverPhase, StopLevel};
use crate::store::StoreError;

/// Dispatches a trigger at 0 whose first claim times out, and returns just after that.
async fn in_doubt() -> Fixture {
    let fixture = Fixture::new([job("job")]);
    fixture.script().answers.push_back(Err(timed_out()));
    fixture.dispatch("job", 0);
    fixture.until(1).await;
    fixture
}

fn offline_job() -> Job {
    let placement = Placement { run_on: RunOn::Every, when_unreachable: WhenUnreachable::Run, ..Placement::default() };
    Job { placement, ..job("job") }
}

#[tokio::test(start_paused = true)]
async fn a_claim_is_retried_with_the_same_run_and_owner_and_a_bounded_backoff() {
    let fixture = Fixture::new([job("job")]);
    fixture.script().answers.extend((0..8).map(|_| Err(timed_out())));
    fixture.dispatch("job", 0);
    assert_eq!(fixture.finish().await.len(), 1);
    let delays: Vec<_> = fixture.claim_times().windows(2).map(|pair| pair[1] - pair[0]).collect();
    let limits = [100, 200, 400, 800, 1_600, 2_000, 2_000, 2_000];
    assert_eq!(delays.len(), limits.len());
    assert!(delays.iter().zip(limits).all(|(delay, limit)| (limit / 2..=limit + 1).contains(delay)), "{delays:?}");
    let claims = &fixture.script().claims;
    assert!(
        claims.iter().all(|(_, it)| (it.run, &it.claimant.owner) == (claims[0].1.run, &claims[0].1.claimant.owner))
    );
}

#[tokio::test(start_paused = true)]
async fn after_an_outage_only_the_newest_trigger_is_claimed() {
    let fixture = Fixture::new([job("job")]);
    fixture.script().is_down = true;
    for second in 0..=20 {
        fixture.until(second * 1_000).await;
        fixture.dispatch("job", second * 1_000);
    }
    fixture.until(25_000).await;
    assert!(!fixture.db.health.is_reachable());
    fixture.script().is_down = false;
    let executed = fixture.finish().await;
    assert!(matches!(&executed[..], [run] if run.starts_with("run job@20000 at ")), "{executed:?}");
    assert_eq!(fixture.needs_catch_up(), ["job"]);
}

#[tokio::test(start_paused = true)]
async fn only_an_upgrade_excuses_a_late_trigger_that_has_a_newer_one() {
    for (since_upgrade, claims, catch_ups) in [(0, 3, 0), (6_000, 1, 1)] {
        let fixture = Fixture::with_slots(3, [job("job")]);
        fixture.until(10_000 - since_upgrade).await;
        fixture.dispatcher.resume(Vec::new());
        fixture.until(10_000).await;
        fixture.dispatcher.dispatch([1_000, 2_000, 10_000].map(|at| fixture.trigger("job", at)).into());
        assert_eq!((fixture.finish().await.len(), fixture.needs_catch_up().len()), (claims, catch_ups));
    }
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_never_reached_the_database_is_abandoned_at_its_start_deadline() {
    let fixture = Fixture::new([job("job")]);
    fixture.script().is_down = true;
    fixture.dispatch("job", 0);
    assert_eq!(fixture.finish().await, NOTHING);
    assert!((60_000..=62_001).contains(&ms_of(fixture.ctx.clock.now())));
    assert_eq!((fixture.needs_catch_up(), fixture.slots.in_use()), (vec!["job".to_owned()], 0));
}

#[tokio::test(start_paused = true)]
async fn a_stopping_daemon_resends_a_claim_in_doubt_if_the_trigger_was_claimed() {
    let fixture = in_doubt().await;
    fixture.script().is_claimed = true;
    fixture.ctx.set_stop_level(StopLevel::Draining);
    assert_eq!(fixture.finish().await, ["run job@0 at 1"], "only the executor can requeue a granted run");
}

#[tokio::test(start_paused = true)]
async fn a_claim_in_doubt_is_abandoned_only_when_it_can_no_longer_be_granted() {
    let fixture = in_doubt().await;
    fixture.ctx.set_stop_level(StopLevel::Draining);
    assert_eq!((fixture.finish().await, fixture.claim_times()), (vec![], vec![0]));
    assert!((15_000..=17_001).contains(&ms_of(fixture.ctx.clock.now())));
}

#[tokio::test(start_paused = true)]
async fn a_claim_in_doubt_is_neither_deferred_by_an_upgrade_nor_changed_by_a_reload() {
    let fixture = in_doubt().await;
    fixture.ctx.handover.set_phase(HandoverPhase::Quiet);
    fixture.jobs.replace(&job_set([]));
    assert_eq!((fixture.finish().await.len(), fixture.dispatcher.take_deferred().len()), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_is_too_early_releases_its_slot_and_is_repeated_when_due() {
    let fixture = Fixture::new([job("job")]);
    fixture.script().answers.push_back(Ok(Claimed::TooEarly { by: Duration::from_millis(800) }));
    fixture.dispatch("job", 800);
    fixture.until(400).await;
    assert_eq!(fixture.slots.in_use(), 0);
    assert_eq!(fixture.finish().await, ["run job@800 at 800"]);
}

#[tokio::test(start_paused = true)]
async fn a_splayed_trigger_is_not_claimed_before_it_is_due() {
    let fixture = Fixture::new([Job { start_delay: Duration::from_secs(4), ..job("job") }]);
    fixture.until(3_900).await;
    fixture.dispatch("job", 0);
    assert_eq!((fixture.finish().await, fixture.claim_times()), (vec!["run job@0 at 4000".to_owned()], vec![4_000]));
}

#[tokio::test(start_paused = true)]
async fn a_refusal_that_leaves_the_trigger_unaccounted_for_requests_catch_up() {
    use Claimed::{Drained, Forgotten, Paused, Restored, Settled, TooLate};
    for (answer, requests) in [(TooLate, 1), (Drained, 1), (Restored, 1), (Paused, 0), (Forgotten, 0), (Settled, 0)] {
        let fixture = Fixture::new([job("job")]);
        fixture.script().answers.push_back(Ok(answer.clone()));
        fixture.dispatch("job", 0);
        assert_eq!((fixture.finish().await, fixture.needs_catch_up().len()), (vec![], requests), "{answer:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_grant_that_fails_verification_does_not_run() {
    let fixture = Fixture::new([job("job")]);
    fixture.script().rejects_grants = true;
    fixture.dispatch("job", 0);
    assert_eq!((fixture.finish().await, fixture.claim_times(), fixture.slots.in_use()), (vec![], vec![0], 0));
}

#[tokio::test(start_paused = true)]
async fn an_offline_job_runs_without_a_claim_during_an_outage() {
    let fixture = Fixture::new([offline_job()]);
    fixture.db.health.record_failure(&timed_out());
    fixture.dispatch("job", 0);
    assert_eq!((fixture.finish().await, fixture.claim_times()), (vec!["offline job@0 at 0".to_owned()], vec![]));
}

#[tokio::test(start_paused = true)]
async fn an_offline_job_that_cannot_take_the_host_lock_falls_back_to_the_database() {
    let fixture = Fixture::new([offline_job()]);
    fixture.db.health.record_failure(&timed_out());
    fixture.script().refuses_offline_runs = true;
    fixture.dispatch("job", 0);
    assert_eq!(fixture.finish().await, ["run job@0 at 0"]);
}

/// An offline run would neither see a pause nor the lock of a run that the job's former definition started.
#[tokio::test(start_paused = true)]
async fn a_slow_registration_starts_an_offline_run_only_if_heartbeats_fail_too() {
    for former_jobs in [vec![], vec![job("job")]] {
        let fixture = Fixture::new(former_jobs);
        fixture.jobs.replace(&job_set([offline_job()]));
        fixture.dispatch("job", 0);
        fixture.until(20_000).await;
        assert_eq!(fixture.script().executed, NOTHING);
        fixture.db.health.record_missed_heartbeat(&StoreError::busy());
        let executed = fixture.finish().await;
        assert!(matches!(&executed[..], [run] if run.starts_with("offline job@0")), "{executed:?}");
        assert!(fixture.claim_times().is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_trigger_that_the_database_finds_hours_early_does_not_hold_up_the_next() {
    let fixture = Fixture::new([job("job")]);
    fixture.script().answers.push_back(Ok(Claimed::TooEarly { by: Duration::from_secs(7_200) }));
    fixture.dispatch("job", 0);
    fixture.until(10).await;
    fixture.dispatch("job", 10);
    assert_eq!(fixture.finish().await[0], "run job@10 at 10");
}
