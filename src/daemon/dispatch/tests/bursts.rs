//! Bursts that have more triggers than the host has run slots. They are dispatched 500 ms before they are due.

use super::*;
use crate::daemon::slots::RunSlots;
use crate::job::{Placement, WhenUnreachable};
use crate::lock::Resource;
use crate::run::RunSlot;

const DUE_MS: i64 = 500;

fn jobs(count: usize) -> Vec<Job> {
    (0..count).map(|number| job(&format!("job-{number}"))).collect()
}

/// Dispatches all jobs. They took `last_ms` the last time, if they have run, and take `now_ms` this time.
fn burst(slots: u32, jobs: Vec<Job>, last_ms: Option<u64>, now_ms: u64) -> Fixture {
    let fixture = Fixture::with_slots(slots, jobs.clone());
    let last_duration = |job: &Job| Some((job.name.to_string(), Duration::from_millis(last_ms?)));
    fixture.script().last_durations = jobs.iter().filter_map(last_duration).collect();
    fixture.script().run_time = Some(Duration::from_millis(now_ms));
    fixture.dispatcher.dispatch(jobs.iter().map(|job| fixture.trigger(job.name.as_str(), DUE_MS)).collect());
    fixture
}

/// Returns what happened and when, such as `run 500`, without the jobs, whose order is random.
async fn timeline(fixture: &Fixture) -> Vec<String> {
    let without_job = |line: &String| {
        let (what, at) = (line.split(" job-").next().unwrap(), line.rsplit(" at ").next().unwrap());
        format!("{what} {at}")
    };
    fixture.finish().await.iter().map(without_job).collect()
}

async fn claims_before_the_due_time(fixture: &Fixture) -> usize {
    fixture.until(1).await;
    fixture.claim_times().len()
}

#[tokio::test(start_paused = true)]
async fn short_jobs_are_all_claimed_early_and_start_as_slots_become_free() {
    let fixture = burst(2, jobs(5), Some(100), 100);
    assert_eq!(claims_before_the_due_time(&fixture).await, 5);
    assert_eq!(timeline(&fixture).await, ["run 500", "run 500", "run 600", "run 600", "run 700"]);
    assert!(fixture.slots.is_idle());
}

#[tokio::test(start_paused = true)]
async fn only_a_second_of_work_is_claimed_and_the_other_triggers_come_after_it() {
    let fixture = burst(1, jobs(6), Some(300), 300);
    assert_eq!(claims_before_the_due_time(&fixture).await, 4);
    assert_eq!(timeline(&fixture).await, ["run 500", "run 800", "run 1100", "run 1400", "run 1700", "run 2000"]);
    assert_eq!(fixture.claim_times(), [0, 0, 0, 0, 1_700, 2_000]);
}

#[tokio::test(start_paused = true)]
async fn the_number_of_early_claims_is_bounded_however_short_the_jobs_are() {
    let fixture = burst(4, jobs(1_100), Some(0), 1);
    assert_eq!(claims_before_the_due_time(&fixture).await, 1_024);
    assert!(timeline(&fixture).await.iter().all(|line| line.starts_with("run")));
}

#[tokio::test(start_paused = true)]
async fn a_job_that_is_long_or_has_never_run_needs_a_slot_for_its_claim() {
    for last_ms in [None, Some(1_000)] {
        assert_eq!(claims_before_the_due_time(&burst(2, jobs(5), last_ms, 1_000)).await, 2);
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_with_a_shared_lock_needs_a_slot_for_its_claim() {
    let with_lock = |job: Job| Job { resource: Resource::new(format!("shared-{}", job.name)).unwrap(), ..job };
    let fixture = burst(2, jobs(5).into_iter().map(with_lock).collect(), Some(10), 1_000);
    assert_eq!(claims_before_the_due_time(&fixture).await, 2);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_claimed_ahead_of_an_urgent_job() {
    let offline = Placement { when_unreachable: WhenUnreachable::Run, ..Placement::default() };
    let start_deadline = Duration::from_secs(1);
    for urgent in [Job { start_deadline, ..job("urgent") }, Job { placement: offline, ..job("urgent") }] {
        let fixture = burst(2, jobs(5).into_iter().chain([urgent]).collect(), Some(10), 1_000);
        assert_eq!(claims_before_the_due_time(&fixture).await, 2);
    }
}

#[tokio::test(start_paused = true)]
async fn a_trigger_does_not_overtake_an_overdue_one_of_its_job() {
    let fixture = Fixture::new([job("job")]);
    fixture.script().last_durations = [("job".to_owned(), Duration::from_millis(10))].into();
    fixture.dispatcher.dispatch(vec![fixture.trigger("job", -500), fixture.trigger("job", DUE_MS)]);
    assert_eq!(fixture.finish().await, ["run job@-500 at 0", "run job@500 at 1000"]);
}

#[tokio::test(start_paused = true)]
async fn slots_that_wait_for_the_database_cause_no_give_back_before_the_limit() {
    let fixture = burst(1, jobs(2), Some(10), 60_000);
    let pending = Vec::from_iter((0..5).map(|_| fixture.slots.track(&job("ended"), None)));
    pending.iter().for_each(RunSlot::begin_recording);
    let spare = RunSlots::new(1);
    let over_the_bound = fixture.slots.track(&job("ended"), spare.try_acquire());
    over_the_bound.begin_recording();
    assert_eq!(timeline(&fixture).await, ["run 500", "give back 2500"]);
}

#[tokio::test(start_paused = true)]
async fn slots_that_are_in_use_do_not_count() {
    let fixture = burst(3, jobs(9), Some(500), 500);
    let _running = [(); 2].map(|()| fixture.slots.try_acquire());
    assert_eq!(claims_before_the_due_time(&fixture).await, 2);
}

#[tokio::test(start_paused = true)]
async fn the_rest_is_given_back_when_no_slot_becomes_free_as_expected() {
    let fixture = burst(1, jobs(3), Some(10), 60_000);
    assert_eq!(timeline(&fixture).await, ["run 500", "give back 760", "give back 760"]);
    assert!(fixture.slots.is_idle() && fixture.slots.queued_triggers() == 0);
}

#[tokio::test(start_paused = true)]
async fn a_queue_that_moves_too_slowly_is_given_back_after_two_seconds() {
    let lines = timeline(&burst(1, jobs(12), Some(10), 240)).await;
    assert_eq!(lines[8..], ["run 2420", "give back 2500", "give back 2500", "give back 2500"]);
}

#[tokio::test(start_paused = true)]
async fn a_refused_claim_leaves_its_slot_to_the_others() {
    let fixture = burst(1, jobs(4), Some(100), 100);
    fixture.script().answers = [Ok(Claimed::Paused), Ok(Claimed::Paused)].into();
    assert_eq!(timeline(&fixture).await, ["run 500", "run 600"]);
    assert!(fixture.slots.is_idle());
}

#[tokio::test(start_paused = true)]
async fn claims_that_are_granted_late_still_get_time_for_their_slots() {
    let fixture = burst(1, jobs(3), Some(100), 100);
    fixture.script().claim_latency = Duration::from_secs(4);
    assert_eq!(timeline(&fixture).await, ["run 4000", "run 4100", "run 4200"]);
}
