//! How a run fares, in words.

use chrono::{DateTime, Utc};

use super::why::{in_words, reason_in_words};
use crate::clock::human;
use crate::store::RunRow;
use crate::trigger::{EndingSignal, MissedReason, RunState, SkipReason};

/// How long its process took, if it is over.
pub fn took(row: &RunRow) -> Option<String> {
    let (started, finished) = (row.started_at?, row.finished_at?);
    Some(human((finished - started).to_std().unwrap_or_default()))
}

/// Why it is in its state, where that doesn't go without saying. What a run waited for is of no matter once a
/// host has it.
pub fn why(row: &RunRow, now: DateTime<Utc>) -> Option<String> {
    if matches!(row.state, RunState::Claimed | RunState::Running) {
        return pausing(row, now);
    }
    match (&row.reason, row.exit_code, row.signal) {
        (Some(reason), ..) => Some(reason.clone()),
        (None, Some(code), _) if code != 0 => Some(format!("exit code {code}")),
        (None, None, Some(signal)) => Some(EndingSignal(signal).to_string()),
        _ => None,
    }
}

/// The same in whole words.
pub fn explained(row: &RunRow, now: DateTime<Utc>) -> Option<String> {
    let reason = row.reason.as_deref();
    let skipped = reason.and_then(SkipReason::from_column).map(|reason| match reason {
        SkipReason::LockHeld => "its lock was held",
        SkipReason::WaitTimedOut => "it timed out waiting for its lock",
        SkipReason::AlreadyWaiting => "an earlier trigger of the job was already waiting",
        SkipReason::Superseded => "it was superseded by a later trigger of the job",
    });
    let missed = || reason.and_then(MissedReason::from_column).map(reason_in_words);
    match row.state {
        RunState::Skipped => skipped.map(str::to_owned),
        RunState::Missed => missed().map(str::to_owned),
        RunState::Waiting => {
            Some(skipped.map_or_else(|| "no host has claimed it yet".to_owned(), |_| "its lock is held".to_owned()))
        }
        _ => why(row, now).map(|why| in_words(&why)),
    }
}

/// Of an attempt after a failure that has a host: that it is not due yet.
fn pausing(row: &RunRow, now: DateTime<Utc>) -> Option<String> {
    let not_before = row.not_before.filter(|_| row.state == RunState::Claimed)?;
    let left = (not_before - now).to_std().ok().filter(|left| !left.is_zero())?;
    Some(format!("retry starts in {}", human(left)))
}

/// The same with the attempt, of those after the first: each is a line of its own.
pub fn why_of_attempt(row: &RunRow, now: DateTime<Utc>) -> String {
    match (why(row, now), row.attempt) {
        (why, 1) => why.unwrap_or_default(),
        (Some(why), attempt) => format!("{why} (attempt {attempt})"),
        (None, attempt) => format!("attempt {attempt}"),
    }
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;

    use super::*;
    use crate::trigger::{Origin, RunId, Target, TriggerKind};

    fn row(state: RunState, reason: Option<&str>, not_before: Option<DateTime<Utc>>) -> RunRow {
        RunRow {
            run: RunId::generate(),
            job: "job".to_owned(),
            scheduled_at: DateTime::UNIX_EPOCH,
            target: Target::fleet(),
            origin: Origin::schedule(),
            attempt: 2,
            kind: TriggerKind::Retry,
            state,
            host: None,
            resource: "job:job".to_owned(),
            token: None,
            claimed_at: None,
            started_at: None,
            finished_at: None,
            wait_until: None,
            not_before,
            exit_code: None,
            signal: None,
            reason: reason.map(str::to_owned),
            blocked_by: None,
            output_tail: None,
            cpu: None,
            memory_peak_kib: None,
        }
    }

    #[test]
    fn what_a_run_waited_for_is_shown_only_until_a_host_has_it() {
        let now = DateTime::UNIX_EPOCH;
        for (state, shown) in [(RunState::Waiting, true), (RunState::Claimed, false), (RunState::Running, false)] {
            let why = why(&row(state, Some("lock_held"), None), now);
            assert_eq!(why.as_deref(), shown.then_some("lock_held"), "{state}");
        }
    }

    #[test]
    fn a_claimed_attempt_that_is_not_due_pauses() {
        let now = DateTime::UNIX_EPOCH;
        let said = |state, seconds| why_of_attempt(&row(state, None, Some(now + TimeDelta::seconds(seconds))), now);
        assert_eq!(said(RunState::Claimed, 8), "retry starts in 8s (attempt 2)");
        assert_eq!(said(RunState::Claimed, 0), "attempt 2");
        assert_eq!(said(RunState::Running, 8), "attempt 2");
    }
}
