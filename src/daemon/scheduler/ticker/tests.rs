use std::time::Duration;

use chrono::TimeDelta;

use super::*;
use crate::daemon::test_support;
use crate::job::{Job, JobName};

const DAY: TimeDelta = TimeDelta::days(1);
const HOUR: TimeDelta = TimeDelta::hours(1);

fn at(text: &str) -> DateTime<Utc> {
    text.parse().unwrap()
}

fn job(schedule: &str, start_delay: u64) -> Arc<Job> {
    Arc::new(Job { start_delay: Duration::from_secs(start_delay), ..test_support::job(schedule) })
}

/// A ticker that is advanced each second.
struct Run {
    ticker: Ticker,
    now: DateTime<Utc>,
}

impl Run {
    fn of(job: &Arc<Job>, from: &str) -> Self {
        Self { ticker: Ticker::new(vec![job.clone()], at(from)), now: at(from) }
    }

    /// Returns the triggers that are dispatched during `time`.
    fn run_for(&mut self, time: TimeDelta) -> Vec<DateTime<Utc>> {
        let end = self.now + time;
        let mut dispatched = Vec::new();
        while self.now < end {
            self.now += TimeDelta::seconds(1);
            let batch = self.ticker.advance(self.now);
            assert!(batch.too_late.is_empty(), "too late at {}", self.now);
            dispatched.extend(batch.due.into_iter().map(|due| due.scheduled_at));
        }
        dispatched
    }

    /// Steps the clock.
    fn step(&mut self, by: TimeDelta) -> DueBatch {
        self.now += by;
        self.ticker.advance(self.now)
    }
}

fn minutes(from: &str, count: i64) -> Vec<DateTime<Utc>> {
    (0..count).map(|n| at(from) + TimeDelta::minutes(n)).collect()
}

#[test]
fn each_trigger_is_dispatched_once_and_on_time() {
    let mut run = Run::of(&job("* * * * *", 0), "2030-01-01T00:00:30Z");
    assert_eq!(run.run_for(HOUR), minutes("2030-01-01T00:01:00Z", 60));
}

#[test]
fn the_lead_grows_with_the_batch_up_to_800_ms() {
    let name = |n: usize| JobName::new(format!("job-{n}")).expect("a name");
    for (count, ahead) in [(1, 100), (100, 100), (350, 350), (2_000, 800)] {
        let jobs = (0..count).map(|n| Arc::new(Job { name: name(n), ..test_support::job("0 10 * * *") }));
        let mut ticker = Ticker::new(jobs.collect(), at("2030-01-01T00:00:00Z"));
        let (now, due_at) = (at("2030-01-01T09:59:58Z"), at("2030-01-01T10:00:00Z"));
        let pause = ticker.next_dispatch().unwrap() - now;
        assert_eq!(pause, TimeDelta::milliseconds(2_000 - ahead), "of {count}");
        let too_soon = ticker.horizon(now + pause - TimeDelta::milliseconds(1));
        assert!(ticker.advance(too_soon).due.is_empty(), "of {count}");
        let horizon = ticker.horizon(now + pause);
        assert_eq!((horizon, ticker.advance(horizon).due.len()), (due_at, count));
    }
}

#[test]
fn a_clock_that_steps_forward_by_a_day_brings_no_burst_and_no_stall() {
    let mut run = Run::of(&job("* * * * * *", 0), "2030-01-01T00:00:30Z");
    run.run_for(TimeDelta::seconds(5));
    let batch = run.step(DAY);
    let due: Vec<_> = batch.due.iter().map(|due| due.scheduled_at).collect();
    assert_eq!(due, [at("2030-01-02T00:00:35Z")], "the newest alone");
    assert_eq!(batch.too_late.len(), 1, "named once");
    assert_eq!(run.run_for(TimeDelta::seconds(2)), [at("2030-01-02T00:00:36Z"), at("2030-01-02T00:00:37Z")]);
}

#[test]
fn a_large_backward_step_dispatches_the_repeated_hour_again() {
    let mut run = Run::of(&job("* * * * *", 0), "2030-01-01T10:00:30Z");
    run.run_for(TimeDelta::minutes(2));
    let batch = run.step(-HOUR);
    assert!(batch.due.is_empty() && batch.too_late.is_empty());
    assert_eq!(run.run_for(HOUR + HOUR), minutes("2030-01-01T09:03:00Z", 120));
}

#[test]
fn a_small_backward_step_dispatches_nothing_twice() {
    let mut run = Run::of(&job("* * * * * *", 0), "2030-01-01T10:00:30Z");
    run.run_for(TimeDelta::seconds(5));
    assert!(run.step(TimeDelta::seconds(-3)).due.is_empty());
    assert_eq!(run.run_for(TimeDelta::seconds(5)), [at("2030-01-01T10:00:36Z"), at("2030-01-01T10:00:37Z")]);
}

#[test]
fn triggers_during_a_suspend_are_left_to_catch_up() {
    let mut run = Run::of(&job("*/10 * * * *", 0), "2030-01-01T10:00:30Z");
    let batch = run.step(TimeDelta::hours(9));
    assert!(batch.due.is_empty());
    assert_eq!(batch.too_late.len(), 1);
    assert_eq!(run.run_for(TimeDelta::minutes(10)), [at("2030-01-01T19:10:00Z")]);
}

#[test]
fn a_trigger_just_before_the_end_of_a_suspend_is_dispatched() {
    let mut run = Run::of(&job("*/10 * * * *", 0), "2030-01-01T00:00:30Z");
    let batch = run.step(TimeDelta::hours(10) - TimeDelta::seconds(28));
    assert_eq!((batch.due.len(), batch.too_late.len()), (1, 1));
    assert_eq!(batch.due[0].scheduled_at, at("2030-01-01T10:00:00Z"));
    assert_eq!(run.run_for(TimeDelta::minutes(10)), [at("2030-01-01T10:10:00Z")]);
}

#[test]
fn a_slightly_late_trigger_is_still_dispatched() {
    let mut run = Run::of(&job("*/10 * * * *", 0), "2030-01-01T10:09:57Z");
    let batch = run.step(TimeDelta::seconds(7));
    assert_eq!(batch.due.len(), 1);
    assert_eq!(batch.due[0].scheduled_at, at("2030-01-01T10:10:00Z"));
}

#[test]
fn a_reload_fires_nothing_at_once_and_loses_nothing() {
    let hourly = job("0 * * * *", 0);
    let mut run = Run::of(&hourly, "2030-01-01T09:59:58Z");
    assert_eq!(run.run_for(TimeDelta::seconds(3)), [at("2030-01-01T10:00:00Z")]);
    run.ticker.reload(vec![hourly.clone()], run.now);
    assert!(run.run_for(TimeDelta::minutes(30)).is_empty());
    run.ticker.reload(vec![job("* * * * *", 0)], run.now);
    assert_eq!(run.run_for(TimeDelta::minutes(2)), minutes("2030-01-01T10:31:00Z", 2));
}

#[test]
fn a_reload_within_the_lead_repeats_no_job_and_skips_no_new_one() {
    let same = job("* * * * *", 0);
    let mut run = Run::of(&same, "2030-01-01T09:59:58Z");
    // The ticker runs ahead, so it has already dispatched ten o'clock.
    assert_eq!(run.run_for(TimeDelta::seconds(2)), [at("2030-01-01T10:00:00Z")]);
    let new = Arc::new(Job { name: JobName::new("new").expect("a name"), ..test_support::job("0 10 * * *") });
    run.ticker.reload(vec![same, new.clone()], run.now - TimeDelta::milliseconds(100));
    let batch = run.step(TimeDelta::milliseconds(10));
    assert_eq!(batch.due.iter().map(|due| &due.job.name).collect::<Vec<_>>(), [&new.name]);
}

#[test]
fn a_splayed_job_keeps_its_scheduled_time_across_reloads_and_restarts() {
    let splayed = job("0 * * * *", 600);
    let mut run = Run::of(&splayed, "2030-01-01T10:05:00Z");
    assert!(run.run_for(TimeDelta::minutes(3)).is_empty());
    run.ticker.reload(vec![splayed.clone()], run.now);
    assert_eq!(run.run_for(TimeDelta::minutes(2)), [at("2030-01-01T10:00:00Z")], "due at 10:10");
    assert_eq!(run.run_for(HOUR), [at("2030-01-01T11:00:00Z")]);
    let batch = run.step(DAY + TimeDelta::seconds(30));
    assert_eq!((batch.due.len(), batch.too_late.len()), (0, 1));
    assert_eq!(run.run_for(HOUR), [at("2030-01-02T12:00:00Z")]);
}

#[test]
fn a_reload_that_shortens_the_splay_loses_no_trigger() {
    for (delay, due_at) in [(120, "10:05:01"), (0, "10:05:01"), (420, "10:07:00"), (1_200, "10:20:00")] {
        let mut run = Run::of(&job("0 * * * *", 600), "2030-01-01T10:00:30Z");
        assert!(run.run_for(TimeDelta::seconds(270)).is_empty());
        run.ticker.reload(vec![job("0 * * * *", delay)], run.now);
        let due_at = at(&format!("2030-01-01T{due_at}Z"));
        assert!(run.run_for(due_at - run.now - TimeDelta::seconds(1)).is_empty(), "after {delay} s");
        assert_eq!(run.run_for(TimeDelta::seconds(1)), [at("2030-01-01T10:00:00Z")], "after {delay} s");
        assert_eq!(run.run_for(HOUR), [at("2030-01-01T11:00:00Z")], "after {delay} s");
    }
}
