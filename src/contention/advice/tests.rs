//! Tests of suggestions and of the summaries of counted locks. Times are in seconds.

use super::*;
use crate::contention::{Blocker, Fact, Hold, HoldEnd, LockConflict, LockSummary, Tally, Window};

fn at(seconds: f64) -> DateTime<Utc> {
    DateTime::UNIX_EPOCH + Duration::from_secs_f64(1e6 + seconds)
}

/// A hold by the run `JOB@DUE`.
#[derive(Clone, Copy)]
struct Run(&'static str, f64);

impl Run {
    fn id(self) -> String {
        format!("{}@{}", self.0, self.1)
    }
}

#[derive(Default)]
struct History {
    tally: Tally,
    token: i64,
}

impl History {
    fn hold(&mut self, lock: &str, run: Run, from: f64, to: Option<f64>) -> Run {
        self.token += 1;
        self.tally.add(Fact::Held(Hold {
            lock: lock.to_owned(),
            token: self.token,
            host: Some(lock.rsplit_once('@').map_or("web-1", |(_, host)| host).to_owned()),
            job: Some(run.0.to_owned()),
            command: None,
            run: Some(run.id()),
            from: Some(at(from)),
            end: to.map(|to| HoldEnd { at: at(to), held: None }),
        }));
        run
    }

    /// Adds a run that got lock `db` when it was due.
    fn ran(&mut self, job: &'static str, from: f64, to: f64) -> Run {
        self.hold("db", Run(job, from), from, Some(to))
    }

    fn blocked(&mut self, lock: &str, run: Run, by: Run) {
        let held = Some(Duration::from_secs_f64(run.1 - by.1));
        self.tally.add(Fact::HeldOff(LockConflict {
            lock: lock.to_owned(),
            run: run.id(),
            job: run.0.to_owned(),
            scheduled_at: None,
            at: at(run.1),
            by: Blocker { run: Some(by.id()), held, ..Blocker::default() },
            granted_at: None,
        }));
    }

    fn close(&mut self, run: Run, time: f64, reason: &str) {
        self.tally.add(Fact::Closed { run: run.id(), at: at(time), state: RunState::Skipped, reason: reason.into() });
    }

    fn skipped(&mut self, run: Run, by: Run, reason: &str) {
        self.blocked("db", run, by);
        self.close(run, run.1, reason);
    }

    fn summaries(&self, now: f64) -> Vec<LockSummary> {
        self.tally.summaries(Window { from: at(0.0), to: at(now), parts: 4 }, None)
    }

    fn suggestions(&self, now: f64) -> Vec<Suggestion> {
        self.summaries(now).into_iter().flat_map(|summary| summary.suggestions).collect()
    }

    fn changes(&self, now: f64) -> Vec<Change> {
        self.suggestions(now).into_iter().map(|suggestion| suggestion.change).collect()
    }
}

fn wait(job: &str, seconds: u64) -> Change {
    Change::Wait { job: job.to_owned(), wait_for: Duration::from_secs(seconds) }
}

fn every(job: &str, seconds: u64) -> Change {
    Change::Interval { job: job.to_owned(), every: Duration::from_secs(seconds) }
}

fn slots(slots: usize) -> Change {
    Change::Slots { lock: "db".to_owned(), slots }
}

#[test]
fn nothing_is_suggested_without_a_skip() {
    let mut history = History::default();
    let holder = history.ran("a", 0.0, 10.0);
    history.blocked("db", Run("b", 2.0), holder);
    history.hold("db", Run("b", 2.0), 10.0, Some(11.0));
    history.skipped(Run("c", 3.0), holder, "superseded");
    assert_eq!(history.changes(100.0), []);
}

#[test]
fn skipped_jobs_queue_in_order_and_delay_later_ones() {
    let mut history = History::default();
    let holder = history.ran("a", 0.0, 10.0);
    history.skipped(Run("b", 2.0), holder, "lock_held");
    history.skipped(Run("c", 3.0), holder, "lock_held");
    history.ran("d", 30.0, 31.0);
    history.ran("b", 200.0, 230.0);
    history.ran("c", 300.0, 305.0);
    // b runs from 10 to 40, c until 45, and only then d.
    assert_eq!(history.changes(400.0), [wait("b", 15), wait("c", 60), wait("d", 20)]);
    assert_eq!(history.suggestions(400.0)[1].message, "c was skipped once. It would have waited up to 37s.");
}

#[test]
fn both_jobs_of_a_race_wait_even_if_the_start_is_logged_after_the_skip() {
    let mut history = History::default();
    let holder = history.hold("db", Run("a", 0.0), 0.05, Some(40.0));
    history.skipped(Run("b", 0.01), holder, "lock_held");
    history.ran("b", 100.0, 106.0);
    assert_eq!(history.changes(200.0), [wait("b", 60), wait("a", 10)]);
}

#[test]
fn a_job_that_never_ran_does_not_overload_the_lock() {
    let mut history = History::default();
    for start in [0.0, 60.0, 120.0, 180.0] {
        let holder = history.ran("a", start, start + 40.0);
        history.skipped(Run("b", start + 5.0), holder, "lock_held");
    }
    assert_eq!(history.changes(240.0), [wait("b", 45)]);
    assert!(history.suggestions(240.0)[0].message.contains("No run of it finished"));
}

#[test]
fn a_wait_that_timed_out_is_extended() {
    let mut history = History::default();
    let holder = history.ran("a", 0.0, 100.0);
    history.blocked("db", Run("b", 10.0), holder);
    history.close(Run("b", 10.0), 40.0, "wait_timed_out");
    assert_eq!(history.changes(200.0), [wait("b", 120)]);
}

#[test]
fn an_open_or_unrecorded_hold_gives_a_lower_bound() {
    let mut open = History::default();
    let holder = open.hold("db", Run("a", 0.0), 0.0, None);
    open.skipped(Run("b", 10.0), holder, "lock_held");
    let mut unrecorded = History::default();
    unrecorded.skipped(Run("b", 10.0), holder, "lock_held");
    unrecorded.skipped(Run("c", 30.0), holder, "lock_held");
    for (history, expected) in [(open, wait("b", 60)), (unrecorded, wait("b", 30))] {
        let suggestion = history.suggestions(50.0).remove(0);
        assert_eq!((suggestion.change, suggestion.is_lower_bound), (expected, true));
    }
}

#[test]
fn waiting_saves_only_one_trigger_of_a_job_for_each_hold() {
    let mut history = History::default();
    let holder = history.ran("a", 0.0, 35.0);
    [10.0, 20.0, 30.0].into_iter().for_each(|due| history.skipped(Run("b", due), holder, "lock_held"));
    history.ran("b", 40.0, 41.0);
    assert_eq!(history.changes(50.0), [wait("b", 45), slots(2)]);
    assert!(history.suggestions(50.0)[0].message.ends_with("so 2 triggers would still be skipped."));
}

#[test]
fn a_longer_wait_is_not_suggested_for_triggers_that_found_another_waiting() {
    let mut history = History::default();
    let holder = history.ran("a", 0.0, 35.0);
    history.blocked("db", Run("b", 10.0), holder);
    history.hold("db", Run("b", 10.0), 35.0, Some(36.0));
    [20.0, 30.0].into_iter().for_each(|due| history.skipped(Run("b", due), holder, "already_waiting"));
    assert_eq!(history.changes(50.0), [every("b", 45), slots(2)]);
}

#[test]
fn a_job_that_blocks_itself_waits_only_if_it_can_catch_up() {
    let mut always = History::default();
    for start in [0.0, 4.0, 8.0] {
        let holder = always.ran("a", start, start + 2.5);
        always.skipped(Run("a", start + 2.0), holder, "lock_held");
    }
    assert_eq!(always.changes(12.0), [every("a", 3)]);
    let mut once = History::default();
    let holder = once.ran("a", 0.0, 75.0);
    once.skipped(Run("a", 60.0), holder, "lock_held");
    once.ran("a", 120.0, 125.0);
    once.ran("a", 180.0, 185.0);
    // A free slot does not let a job overlap with itself.
    once.hold("db#slot2", Run("b", 1.0), 1.0, Some(2.0));
    assert_eq!(once.changes(200.0), [wait("a", 20)]);
}

#[test]
fn an_overloaded_lock_needs_slots() {
    let mut history = History::default();
    for (index, start) in [0.0, 10.0, 20.0, 30.0].into_iter().enumerate() {
        let (winner, loser) = if index % 2 == 0 { ("a", "b") } else { ("b", "a") };
        let holder = history.ran(winner, start, start + 8.0);
        history.skipped(Run(loser, start), holder, "lock_held");
    }
    assert_eq!(history.changes(40.0), [slots(2)], "no job waits with two slots");
    let message = history.suggestions(40.0).remove(0).message;
    assert!(message.starts_with("Waiting alone cannot help, because the jobs need 160% "), "{message}");
}

#[test]
fn no_wait_is_suggested_if_every_job_gets_a_slot() {
    let mut history = History::default();
    let mut jobs = ["a", "b", "c"];
    for start in [0.0, 4.0, 8.0, 12.0] {
        let holder = history.ran(jobs[0], start, start + 3.0);
        history.hold("db#slot2", Run(jobs[1], start), start, Some(start + 3.0));
        history.skipped(Run(jobs[2], start), holder, "lock_held");
        jobs.rotate_left(1);
    }
    assert_eq!(history.changes(16.0), [slots(3)]);
}

#[test]
fn any_of_the_jobs_that_are_due_together_can_be_last() {
    let mut history = History::default();
    let holder = history.ran("a", 0.0, 10.0);
    history.skipped(Run("b", 0.0), holder, "lock_held");
    history.skipped(Run("c", 0.0), holder, "lock_held");
    history.ran("b", 100.0, 120.0);
    history.ran("c", 200.0, 204.0);
    assert_eq!(history.changes(300.0), [wait("b", 20), wait("c", 45), wait("a", 30)]);
    for (suggestion, seconds) in history.suggestions(300.0).iter().zip([14, 30, 24]) {
        assert!(suggestion.message.ends_with(&format!("up to {seconds}s.")), "{}", suggestion.message);
    }
}

#[test]
fn the_winner_of_every_race_waits_too() {
    let mut history = History::default();
    let holder = history.ran("a", 0.0, 10.0);
    history.skipped(Run("b", 0.0), holder, "lock_held");
    assert_eq!(history.changes(100.0), [wait("b", 15), wait("a", 15)]);
}

/// `x` is due every 2 seconds and takes 2.6. `y` waits for it every `period` seconds, from the second period, and takes 4.
fn self_blocking_job_and_waiter(period: u32) -> History {
    let mut history = History::default();
    let (mut holder, mut free) = (Run("x", 0.0), 0.0);
    for second in (0..=3 * period).step_by(2) {
        let due = f64::from(second);
        if due < free {
            history.skipped(Run("x", due), holder, "lock_held");
        } else {
            (holder, free) = (history.ran("x", due, due + 2.6), due + 2.6);
        }
        if second > 0 && second % period == 0 {
            history.blocked("db", Run("y", due), holder);
            (holder, free) = (history.hold("db", Run("y", due), free, Some(free + 4.0)), free + 4.0);
        }
    }
    history
}

#[test]
fn the_capacity_check_uses_the_suggested_interval() {
    let history = self_blocking_job_and_waiter(8);
    assert_eq!(history.changes(40.0), [every("x", 4), slots(2)]);
    let message = history.suggestions(40.0).remove(1).message;
    assert!(message.contains("need 115% of the time that the lock has, even with"), "{message}");
}

#[test]
fn a_job_with_a_longer_interval_also_waits_for_other_jobs() {
    // x waits 4 seconds if it loses the race against y.
    assert_eq!(self_blocking_job_and_waiter(40).changes(140.0), [every("x", 4), wait("x", 10)]);
}

#[test]
fn a_trigger_waits_only_for_the_first_slot_to_become_free() {
    let mut history = History::default();
    let holder = history.ran("a", 0.0, 100.0);
    history.hold("db#slot2", Run("b", 1.0), 1.0, Some(12.0));
    history.skipped(Run("c", 5.0), holder, "lock_held");
    assert_eq!(history.changes(200.0), [wait("c", 10)]);
}

#[test]
fn the_locks_of_several_hosts_get_the_same_setting() {
    let mut history = History::default();
    for (lock, start, end) in [("db@web-1", 0.0, 10.0), ("db@web-2", 1.0, 40.0)] {
        let holder = history.hold(lock, Run("a", start), start, Some(end));
        for run in [Run("b", start + 2.0), Run("b", start + 4.0)] {
            history.blocked(lock, run, holder);
            history.close(run, run.1, "lock_held");
        }
    }
    assert_eq!(history.changes(100.0), [wait("b", 60), slots(2), wait("b", 60), slots(2)]);
}

#[test]
fn toml_quotes_names_and_has_valid_durations() {
    for name in ["plain-1", "a.b", "say \"hi\" \\ ü", "line\nbreak\u{7f}"] {
        for (needed, text) in [(0, "2s"), (70, "1m 30s"), (3_000, "2h"), (90_000, "2d")] {
            let toml = Change::wait(name, Duration::from_secs(needed)).to_toml();
            let parsed: toml::Table = toml.parse().expect("valid TOML");
            assert_eq!(parsed["jobs"][name]["wait_for"].as_str(), Some(text), "{toml}");
        }
    }
}

#[test]
fn the_slots_of_a_lock_form_one_summary() {
    let mut history = History::default();
    history.ran("a", 0.0, 50.0);
    let holder = history.hold("db#slot2", Run("b", 10.0), 10.0, Some(30.0));
    history.blocked("db", Run("c", 20.0), holder);
    history.hold("db#slot2", Run("c", 20.0), 30.0, Some(60.0));
    history.hold("db#slot10", Run("d", 90.0), 90.0, None);
    history.hold("db#2", Run("other", 0.0), 0.0, Some(1.0));
    let [summary, other] = history.summaries(100.0).try_into().expect("two locks");
    assert_eq!((other.lock.as_str(), other.slots.len(), other.peak_holders), ("db#2", 0, 1));
    assert_eq!((summary.lock.as_str(), summary.grants, summary.held.count, summary.peak_holders), ("db", 4, 3, 2));
    let percent = |share: f64| (share * 100.0).round();
    assert_eq!(summary.parts.iter().copied().map(percent).collect::<Vec<_>>(), [100.0, 100.0, 40.0, 40.0]);
    let slots: Vec<_> =
        summary.slots.iter().map(|(number, slot)| (*number, slot.grants, percent(slot.share))).collect();
    assert_eq!(slots, [(1, 1, 50.0), (2, 2, 50.0), (10, 1, 10.0)]);
    assert_eq!(summary.holder.as_ref().and_then(|holder| holder.job.as_deref()), Some("d"));
    let trigger = &summary.held_off[0];
    assert_eq!((&trigger.became, trigger.waited.as_secs()), (&WaitOutcome::Ran, 10));
    assert_eq!(trigger.by.job.as_deref(), Some("b"));
}

#[test]
fn an_exclusive_job_waits_for_all_slots() {
    let mut history = History::default();
    let holder = history.ran("a", 0.0, 10.0);
    history.hold("db#slot2", Run("b", 1.0), 1.0, Some(30.0));
    history.skipped(Run("prune", 2.0), holder, "lock_held");
    assert_eq!(history.changes(100.0), [wait("prune", 15)]);
    let (job, run, token, host) = (Some("prune".to_owned()), None, None, None);
    history.tally.sharing.add(crate::contention::SharedUse { job, run, token, is_exclusive: true, host });
    assert_eq!(history.changes(100.0), [wait("prune", 45)]);
}

#[test]
fn the_hosts_of_one_job_queue_for_its_cluster_wide_lock() {
    let mut history = History::default();
    for due in [0.0, 100.0, 200.0] {
        let runs = [0.0, 0.01, 0.02, 0.03].map(|offset| Run("backup", due + offset));
        history.ran("backup", due, due + 20.0);
        history.hold("db#slot2", runs[1], runs[1].1, Some(due + 20.0));
        runs[2..].iter().for_each(|run| history.skipped(*run, runs[0], "lock_held"));
        for (run, host) in runs.iter().zip(["a", "b", "c", "d"]) {
            let (job, run, host) = (Some("backup".to_owned()), Some(run.id()), Some(host.to_owned()));
            history.tally.sharing.add(crate::contention::SharedUse {
                job,
                run,
                token: None,
                is_exclusive: false,
                host,
            });
        }
    }
    assert!(
        matches!(&history.changes(300.0)[..], [Change::Wait { job, .. }] if job == "backup"),
        "{:?}",
        history.changes(300.0)
    );
}
