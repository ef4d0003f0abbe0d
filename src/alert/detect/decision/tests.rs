use chrono::{DateTime, TimeDelta, Utc};

use super::*;
use crate::trigger::RunState::{Failed, Missed, Succeeded};

fn minute(minute: usize) -> DateTime<Utc> {
    DateTime::UNIX_EPOCH + TimeDelta::minutes(i64::try_from(minute).unwrap())
}

fn told(through: usize, recovery_due: bool) -> NotifiedState {
    NotifiedState { through: Some(minute(through)), recovery_due }
}

/// An outcome of the latest time that ended at minute 3, after a success at minute 1.
fn latest(state: RunState, told: NotifiedState) -> Standing {
    let (ended_at, last_success) = (minute(3), Some(minute(1)));
    let outcome = TriggerOutcome { run: None, state, ended_at, failures: 1, last_success, told, is_being_told: false };
    Standing { outcome, is_outdated: false, rerun_at: None, told_state: None, series: None }
}

fn outdated(state: RunState, told: NotifiedState) -> Standing {
    Standing { is_outdated: true, ..latest(state, told) }
}

/// Returns the notification for each result, one per minute: `S` is a success and `F` a failure. Delivery fails in the
/// minutes listed in `failing`.
fn simulate(results: &str, threshold: u32, failing: &[usize]) -> String {
    let (mut told, mut failures, mut last_success) = (NotifiedState::default(), 0, None);
    let notification = |(number, result): (usize, char)| {
        failures = if result == 'S' { 0 } else { failures + 1 };
        let mut standing = latest(if result == 'S' { Succeeded } else { Failed }, told);
        standing.outcome = TriggerOutcome { ended_at: minute(number), failures, last_success, ..standing.outcome };
        if result == 'S' {
            last_success = Some(minute(number));
        }
        let Decision::Send(state) = decide(&standing, threshold) else { return '.' };
        if !failing.contains(&number) {
            told = state;
        }
        if state.recovery_due { 'F' } else { 'R' }
    };
    results.chars().enumerate().map(notification).collect()
}

#[test]
fn a_series_is_reported_once_and_a_recovery_only_after_it() {
    assert_eq!(simulate("SFFSSF", 1, &[]), ".F.R.F");
    assert_eq!(simulate("FSFFFS", 2, &[]), "...F.R");
    assert_eq!(simulate("FFS", 3, &[]), "...");
}

#[test]
fn a_failed_delivery_is_retried_at_the_next_result() {
    assert_eq!(simulate("FFFS", 1, &[0]), "FF.R");
    assert_eq!(simulate("FFFS", 2, &[1, 2]), ".FF.", "no failure was reported");
    assert_eq!(simulate("FSSS", 1, &[1]), "FRR.");
    assert_eq!(simulate("FSFS", 1, &[1]), "FRFR", "a new series is reported separately");
}

#[test]
fn a_failure_after_a_recovery_is_reported_although_the_success_was_pruned() {
    let mut standing = latest(Failed, told(1, false));
    standing.outcome.last_success = None;
    assert_eq!(decide(&standing, 1), Decision::Send(told(3, true)));
}

#[test]
fn repairing_an_older_time_sends_no_recovery_and_begins_no_series() {
    assert_eq!(decide(&outdated(Succeeded, told(2, true)), 1), Decision::Record(told(3, true)));
    let mut next = latest(Failed, told(3, true));
    next.outcome = TriggerOutcome { ended_at: minute(4), last_success: Some(minute(3)), ..next.outcome };
    assert_eq!(decide(&next, 1), Decision::Further);
}

#[test]
fn the_latest_time_decides_even_if_it_is_recorded_late() {
    assert_eq!(decide(&latest(Failed, told(4, false)), 1), Decision::Send(told(3, true)));
    assert_eq!(decide(&latest(Succeeded, told(4, true)), 1), Decision::Send(told(3, false)));
}

#[test]
fn a_problem_with_an_older_time_is_reported_if_it_is_news() {
    assert_eq!(decide(&outdated(Failed, told(2, false)), 1), Decision::Send(told(3, true)));
    assert_eq!(decide(&outdated(Failed, told(4, false)), 1), Decision::Nothing, "a recovery has covered it");
    let rerun = |state| Standing { rerun_at: Some(minute(0)), ..outdated(state, told(2, false)) };
    assert_eq!(decide(&rerun(Failed), 1), Decision::Nothing);
    assert_eq!(decide(&rerun(Missed), 1), Decision::Send(told(3, true)), "an owed run has expired");
}

#[test]
fn a_success_waits_for_a_delivery_in_progress() {
    let in_delivery = |state, recovery_due| {
        let mut standing = latest(state, told(0, recovery_due));
        standing.outcome.is_being_told = true;
        standing
    };
    assert_eq!(decide(&in_delivery(Succeeded, false), 1), Decision::CheckAgain);
    assert_eq!(decide(&in_delivery(Succeeded, true), 1), Decision::CheckAgain, "it may be an overdue alert");
    assert_eq!(decide(&in_delivery(Failed, false), 5), Decision::Nothing);
    // A failure waits for the other host when it takes the lease.
    assert_eq!(decide(&in_delivery(Failed, false), 1), Decision::Send(told(3, true)));
}
