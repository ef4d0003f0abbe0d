//! Triggers on a host whose only run slot is in use.

use super::*;
use crate::job::{Command, Overlap};
use crate::run::{HandoverPhase, StopLevel};

#[tokio::test(start_paused = true)]
async fn triggers_get_the_slot_in_order_and_a_burst_of_one_job_has_one_place_in_the_queue() {
    let fixture = Fixture::new(["burst", "zeta", "mu", "alpha"].map(job));
    let slot = fixture.slots.try_acquire();
    for second in 0..20 {
        fixture.until(second * 1_000).await;
        fixture.dispatch("burst", second * 1_000);
        if let Some(name) = [(4, "zeta"), (8, "mu"), (12, "alpha")].iter().find(|(at, _)| *at == second) {
            fixture.dispatch(name.1, second * 1_000);
        }
    }
    fixture.until(30_000).await;
    assert_eq!((fixture.claim_times(), fixture.slots.queued_triggers()), (vec![], 4));
    drop(slot);
    let expected =
        ["run zeta@4000 at 30000", "run mu@8000 at 31000", "run alpha@12000 at 32000", "run burst@19000 at 33000"];
    assert_eq!(fixture.finish().await, expected);
    assert_eq!(fixture.needs_catch_up(), ["burst"]);
}

#[tokio::test(start_paused = true)]
async fn a_trigger_without_a_slot_by_its_start_deadline_is_left_to_catch_up() {
    let fixture = Fixture::new([Job { start_deadline: Duration::from_secs(10), ..job("job") }]);
    let _slot = fixture.slots.try_acquire();
    fixture.dispatch("job", 100);
    fixture.until(10_099).await;
    assert_eq!(fixture.needs_catch_up(), NOTHING);
    fixture.until(10_101).await;
    assert_eq!(fixture.needs_catch_up(), ["job"]);
    assert_eq!((fixture.finish().await, fixture.slots.queued_triggers()), (vec![], 0));
}

#[tokio::test(start_paused = true)]
async fn a_trigger_whose_lock_is_held_is_claimed_without_a_slot_once_it_is_due() {
    let fixture = Fixture::new([job("job")]);
    let _slot = fixture.slots.try_acquire();
    fixture.script().held_lock = Some(job("job").resource);
    fixture.dispatch("job", 100);
    assert_eq!(fixture.finish().await, ["run job@100 at 100 without a slot"]);
}

#[tokio::test(start_paused = true)]
async fn triggers_that_find_the_host_full_share_one_query_for_their_own_locks() {
    let fixture = Fixture::new(["a", "b", "c", "idle"].map(job));
    let slot = fixture.slots.try_acquire();
    fixture.dispatcher.dispatch(["a", "b", "c"].map(|name| fixture.trigger(name, 100)).into());
    fixture.until(5_000).await;
    drop(slot);
    assert_eq!(fixture.finish().await.len(), 3);
    let mut lookups = fixture.script().lock_lookups.clone();
    lookups.iter_mut().for_each(|locks| locks.sort());
    assert_eq!(lookups, [["job:a", "job:b", "job:c"]]);
}

#[tokio::test(start_paused = true)]
async fn a_replacing_trigger_stops_waiting_when_a_run_of_its_job_starts() {
    let replacing = Job { overlap: Overlap::Replace(Duration::from_secs(60)), ..job("job") };
    let fixture = Fixture::new([replacing.clone()]);
    let _slot = fixture.slots.try_acquire();
    fixture.dispatch("job", 0);
    fixture.until(3_000).await;
    let _active = fixture.slots.track(&replacing, None);
    assert_eq!(fixture.finish().await, ["run job@0 at 3000 without a slot"]);
}

#[tokio::test(start_paused = true)]
async fn a_waiting_trigger_follows_a_reload() {
    let fixture = Fixture::new(["deleted", "disabled", "rescheduled", "edited", "splayed"].map(job));
    let slot = fixture.slots.try_acquire();
    fixture.jobs.current().names().for_each(|name| fixture.dispatch(name.as_str(), 0));
    fixture.until(1_000).await;
    let new_lock = job("new").resource;
    fixture.jobs.replace(&job_set([
        Job { enabled: false, ..job("disabled") },
        named_job("rescheduled", "30 * * * * *"),
        Job { command: Command::Shell("new".to_owned()), resource: new_lock.clone(), ..job("edited") },
        Job { start_delay: Duration::from_secs(20), ..job("splayed") },
    ]));
    drop(slot);
    assert_eq!(fixture.finish().await, ["run edited@0 at 1000", "run splayed@0 at 20000"]);
    assert_eq!(fixture.script().claims[0].1.claimant.resource, new_lock);
}

#[tokio::test(start_paused = true)]
async fn a_trigger_that_gets_the_slot_of_an_ended_run_waits_for_that_runs_lock() {
    for (lock, recorded_at, claimed_at) in [("other", 1_200, 1_000), ("job", 1_200, 1_200), ("job", 9_000, 9_000)] {
        let fixture = Fixture::new([job("job")]);
        fixture.dispatch("job", 0);
        let run = fixture.slots.track(&job(lock), fixture.slots.try_acquire());
        fixture.until(1_000).await;
        run.begin_recording();
        fixture.until(recorded_at).await;
        drop(run);
        assert_eq!(fixture.finish().await, [format!("run job@0 at {claimed_at}")]);
    }
}

#[tokio::test(start_paused = true)]
async fn shutdown_ends_the_wait() {
    let fixture = Fixture::new([job("job")]);
    let _slot = fixture.slots.try_acquire();
    fixture.dispatch("job", 0);
    fixture.until(1_000).await;
    fixture.ctx.set_stop_level(StopLevel::Draining);
    fixture.until(1_001).await;
    assert!(fixture.ctx.tasks.is_empty());
    assert_eq!(fixture.finish().await, NOTHING);
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_defers_a_waiting_trigger_and_it_runs_afterwards() {
    let fixture = Fixture::new([job("job")]);
    let slot = fixture.slots.try_acquire();
    fixture.dispatch("job", 0);
    fixture.until(1_000).await;
    fixture.ctx.handover.set_phase(HandoverPhase::Quiet);
    assert_eq!((fixture.finish().await, fixture.needs_catch_up()), (vec![], vec![]));
    fixture.ctx.handover.abort();
    drop(slot);
    fixture.dispatcher.dispatch(fixture.dispatcher.take_deferred());
    assert_eq!(fixture.finish().await, ["run job@0 at 1000"]);
}
