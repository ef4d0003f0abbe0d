//! Phrases that the messages of several events share. Log fields keep the raw values; only messages use these.

use chrono::{DateTime, SecondsFormat, Utc};

use super::at;
use crate::trigger::{Reason, ReasonCode, Trigger};

/// Names a trigger after the word "job": `backup (scheduled for 2026-12-03T06:29:20Z)`.
pub(super) fn scheduled(trigger: &Trigger) -> String {
    format!("{} (scheduled for {})", trigger.job, trigger.scheduled_at.to_rfc3339_opts(SecondsFormat::Secs, true))
}

/// `1 process`, `2 processes`.
pub(super) fn processes(count: usize) -> String {
    if count == 1 { "1 process".to_owned() } else { format!("{count} processes") }
}

/// Like [`counted`](crate::clock::counted), for counts that are not a `usize`.
pub(super) fn count_of(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Ends a message with embedded text. Adds a period, unless the text already has final punctuation or ends in a path
/// or URL that the reader may copy.
pub(super) fn with_period(text: &str) -> String {
    let last_word = text.rsplit(' ').next().unwrap_or_default();
    let ends_in_path = last_word.contains('/') && !last_word.ends_with(['`', '"', ')']);
    if ends_in_path || text.ends_with(['.', '?', '!']) { text.to_owned() } else { format!("{text}.") }
}

/// Ends a message with the explanation of a run's `reason`. A reason that is not a known code is already prose.
pub(super) fn because(reason: &str) -> String {
    with_period(&Reason::parse(reason).explained(meaning))
}

fn meaning(code: ReasonCode) -> Option<&'static str> {
    Some(match code {
        ReasonCode::AlreadyWaiting => "an earlier trigger of the job is already waiting",
        ReasonCode::Blackout => "a blackout period keeps the job from starting",
        ReasonCode::CleanupUnrecorded => "the database could not record that the job has `on_stop`",
        ReasonCode::CommandFailed => "a command in its script failed",
        ReasonCode::DaemonRestarted => "its daemon crashed or its host rebooted",
        ReasonCode::DatabaseBehind => "the database is missing recent commits",
        ReasonCode::DatabaseUnverified => "the database did not answer a check before the start",
        ReasonCode::Drained => "the host was drained",
        ReasonCode::Draining => "the daemon is shutting down",
        ReasonCode::Edited => "the job's definition changed",
        ReasonCode::LeaseExpired => "the lease expired because the host crashed or lost its database connection",
        ReasonCode::LeaseGone => "the lock was deleted or released",
        ReasonCode::LeaseNotRenewed => "the lease could not be renewed in time",
        ReasonCode::LeaseTakenOver => "the lease expired and another holder took over the lock",
        ReasonCode::LockHeld => "the lock was held",
        ReasonCode::NoCatchUp => "the job does not catch up on missed triggers",
        ReasonCode::NoHost => "no live host can run the job",
        ReasonCode::NoFreeSlot => "this host has reached `max_running_jobs`",
        ReasonCode::ExitNotObserved => "the daemon or the job's shim was killed during an offline run",
        ReasonCode::OfflineRun => "an offline run on this host still holds the lock",
        ReasonCode::OnStopFailed => "the `on_stop` of the previous attempt has to succeed first",
        ReasonCode::OutOfMemory => "the kernel killed it because it ran out of memory",
        ReasonCode::Parameters => "no live host has a definition of the job that accepts the parameters",
        ReasonCode::ParametersUnread => "the inherited parameters could not be read from the database",
        ReasonCode::Paused => "the job was paused",
        ReasonCode::Reloaded => "the job was changed or removed by a reload",
        ReasonCode::Replaced => "a newer trigger of the job replaced it",
        ReasonCode::Restored => "the database was restored from a backup",
        ReasonCode::StartDeadline => "no host could start the job within `start_deadline`",
        ReasonCode::Superseded => "a later trigger of the job took precedence",
        ReasonCode::LeaseTooShort => "too little of the lease remained to start the job",
        ReasonCode::TooMany => "the job's limit on catch-up runs was reached",
        ReasonCode::TooOld => "the job's catch-up window has passed",
        ReasonCode::Upgrading => "the daemon is being upgraded or is changing its settings",
        ReasonCode::WaitTimedOut => "the wait for the lock timed out",
        _ => return None,
    })
}

pub(super) fn trigger_range(from: DateTime<Utc>, to: DateTime<Utc>, count: u64) -> String {
    let triggers = count_of(count, "trigger");
    if from == to {
        format!("{triggers} at {}", at(from))
    } else {
        format!("{triggers} from {} to {}", at(from), at(to))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_period_is_not_doubled_or_attached_to_a_path() {
        assert_eq!(with_period("exit code 1"), "exit code 1.");
        assert_eq!(with_period("out of paper."), "out of paper.");
        assert_eq!(with_period("cannot open /var/log/a"), "cannot open /var/log/a");
        assert_eq!(with_period("cannot open `/var/log/a`"), "cannot open `/var/log/a`.");
    }

    #[test]
    fn identifiers_are_explained_and_prose_is_kept() {
        assert_eq!(because("paused"), "the job was paused.");
        assert_eq!(because("lease_gone; twice"), "the lock was deleted or released; twice.");
        assert_eq!(because("cancelled by anna: paused; sorry"), "cancelled by anna: paused; sorry.");
    }
}
