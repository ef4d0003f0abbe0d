use std::pin::pin;

use futures_util::FutureExt;
use tokio::time::advance;

use super::*;
use crate::daemon::test_support::job;
use crate::lock::LeaseTiming;

#[tokio::test(start_paused = true)]
async fn no_more_than_the_maximum_are_in_use_and_dropping_frees_a_slot() {
    let slots = RunSlots::new(2);
    let (first, _second) = (slots.acquire().await, slots.acquire().await);
    assert_eq!((slots.in_use(), slots.try_acquire().is_none()), (2, true));
    drop(first);
    assert_eq!((slots.in_use(), slots.try_acquire().is_some()), (1, true));
}

#[tokio::test(start_paused = true)]
async fn a_queued_waiting_run_gets_its_slot_before_a_later_trigger() {
    let slots = RunSlots::new(1);
    let running = slots.acquire().await;
    let (mut waiting_run, mut trigger) = (pin!(slots.enqueue()), pin!(slots.acquire()));
    assert!(waiting_run.as_mut().now_or_never().is_none() && trigger.as_mut().now_or_never().is_none());
    drop(running);
    assert!(slots.try_acquire().is_none(), "nothing overtakes the queue");
    assert!(trigger.as_mut().now_or_never().is_none());
    drop(waiting_run.now_or_never().unwrap());
    assert!(trigger.now_or_never().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_trigger_is_counted_only_while_it_is_queued() {
    let slots = RunSlots::new(1);
    let _running = slots.acquire().await;
    assert_eq!(slots.queued_triggers(), 0);
    let mut queued = Box::pin(slots.acquire());
    assert!(queued.as_mut().now_or_never().is_none());
    assert_eq!(slots.queued_triggers(), 1);
    drop(queued);
    assert_eq!(slots.queued_triggers(), 0);
}

#[tokio::test(start_paused = true)]
async fn saturation_ends_after_thirty_seconds_without_a_wait_and_only_with_a_free_slot() {
    let slots = RunSlots::new(1);
    let is_saturated_after = async |seconds| {
        advance(Duration::from_secs(seconds)).await;
        slots.log_if_freed();
        slots.saturation.lock().is_some()
    };
    let running = slots.acquire().await;
    assert!(!is_saturated_after(0).await, "using the last slot is no saturation");
    drop(slots.enqueue());
    assert!(is_saturated_after(60).await);
    drop((slots.enqueue(), running));
    assert!(is_saturated_after(29).await);
    assert!(!is_saturated_after(1).await);
}

#[tokio::test(start_paused = true)]
async fn a_job_is_active_until_its_last_run_ends() {
    let (slots, job) = (Arc::new(RunSlots::new(2)), job("* * * * *"));
    let is_active = || slots.until_active(&job.name).now_or_never().is_some();
    assert!(!is_active());
    let (first, second) = (slots.track(&job, None), slots.track(&job, None));
    drop(first);
    assert!(is_active());
    drop(second);
    assert!(!is_active());
}

#[tokio::test(start_paused = true)]
async fn a_retry_delay_frees_the_slot_but_the_run_stays_active() {
    let (slots, job) = (Arc::new(RunSlots::new(1)), job("* * * * *"));
    let run = slots.track(&job, slots.try_acquire());
    run.release();
    assert!(!slots.is_idle());
    let (other, mut retry) = (slots.try_acquire().unwrap(), Box::pin(run.reacquire()));
    assert!(retry.as_mut().now_or_never().is_none());
    drop(other);
    assert!(retry.now_or_never().is_some() && slots.is_full());
    drop(run);
    assert!(slots.is_idle());
}

#[tokio::test(start_paused = true)]
async fn only_the_results_that_are_pending_at_first_are_waited_for() {
    let (slots, job) = (Arc::new(RunSlots::new(3)), job("* * * * *"));
    let [ending, retrying, later] = [(); 3].map(|()| slots.track(&job, slots.try_acquire()));
    assert!(slots.until_recorded().now_or_never().is_some());
    ending.begin_recording();
    retrying.begin_recording();
    let mut recorded = pin!(slots.until_recorded());
    assert!(recorded.as_mut().now_or_never().is_none());
    later.begin_recording();
    drop(ending);
    assert!(recorded.as_mut().now_or_never().is_none());
    retrying.release();
    assert!(recorded.now_or_never().is_some());
}

#[test]
fn the_longest_kill_grace_outlives_its_run() {
    let slots = Arc::new(RunSlots::new(1));
    for seconds in [20, 5] {
        let [ttl, heartbeat, kill_grace] = [180, 30, seconds].map(Duration::from_secs);
        drop(
            slots.track(
                &Job { timing: LeaseTiming::new(ttl, heartbeat, kill_grace).unwrap(), ..job("* * * * *") },
                None,
            ),
        );
    }
    assert_eq!(slots.longest_kill_grace(), Duration::from_secs(20));
}

#[tokio::test(start_paused = true)]
async fn a_slot_is_free_before_the_result_is_recorded_until_too_many_results_wait() {
    let (slots, job) = (Arc::new(RunSlots::new(1)), job("* * * * *"));
    let end_a_run = || {
        let run = slots.track(&job, Some(slots.try_acquire()?));
        run.begin_recording();
        Some(run)
    };
    let mut unrecorded = Vec::from_iter(std::iter::from_fn(end_a_run).take(100));
    assert_eq!((unrecorded.len(), slots.unfinished()), (UNRECORDED_PER_SLOT + 1, UNRECORDED_PER_SLOT + 1));
    assert!(slots.is_full());
    unrecorded.clear();
    assert!(slots.is_idle() && slots.unfinished() == 0);
}
