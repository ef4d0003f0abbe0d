//! Bursts that have more triggers than the host has run slots.

use super::*;

fn burst(slots: u32, jobs: usize) -> Fixture {
    let jobs = Vec::from_iter((0..jobs).map(|number| job(&format!("job-{number}"))));
    let fixture = Fixture::with_slots(slots, jobs.clone());
    fixture.script().run_time = Some(Duration::from_millis(100));
    fixture.dispatcher.dispatch(jobs.iter().map(|job| fixture.trigger(job.name.as_str(), 50)).collect());
    fixture
}

#[tokio::test(start_paused = true)]
async fn a_trigger_is_claimed_only_once_it_has_a_slot() {
    let fixture = burst(2, 5);
    assert_eq!(fixture.finish().await.len(), 5);
    assert_eq!(fixture.claim_times(), [0, 0, 100, 100, 200]);
    assert!(fixture.slots.is_idle());
}

#[tokio::test(start_paused = true)]
async fn a_refused_claim_leaves_its_slot_to_the_others() {
    let fixture = burst(1, 4);
    fixture.script().answers = [Ok(Claimed::Paused), Ok(Claimed::Paused)].into();
    assert_eq!(fixture.finish().await.len(), 2);
    assert_eq!(fixture.claim_times(), [0, 0, 0, 100]);
}
