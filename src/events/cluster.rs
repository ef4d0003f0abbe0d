//! The events that the leader logs for the whole cluster, a few seconds after they have happened.

use chrono::{DateTime, Utc};

use super::folding::{Failure, log_or_count_times};
use super::wording::{trigger_range, with_period};
use super::{HolderName, at, event, ms};
use crate::clock::human;
use crate::lock::FencingToken;

/// An entry of the activity log.
pub(crate) struct OperatorAction<'a> {
    pub acted_at: DateTime<Utc>,
    pub by: &'a str,
    pub action: &'a str,
    pub object_type: &'a str,
    pub object: &'a str,
    pub job: Option<&'a str>,
    pub reason: Option<&'a str>,
    /// The object and the times, in words.
    pub description: &'a str,
}

pub(crate) fn operator_acted(entry: &OperatorAction<'_>) {
    let OperatorAction { acted_at, by, action, object_type, object, job, reason, description } = *entry;
    event!(info, "operator.acted", {
        job, by, action, object_type, object, reason, acted_at = at(acted_at),
    }, "Action by {by}: {action} {description}.{}", reason_sentence(reason));
}

fn reason_sentence(reason: Option<&str>) -> String {
    reason.map_or_default(|reason| format!(" Reason: {}", with_period(reason)))
}

/// The time for which a command or an HTTP client had a lock.
pub(crate) struct EndedHold<'a> {
    pub lock: &'a str,
    pub token: FencingToken,
    /// The host of a command, or the name of a client.
    pub holder: &'a str,
    pub name: HolderName,
    pub user: Option<&'a str>,
    pub command: Option<&'a str>,
    pub acquired_at: DateTime<Utc>,
    pub ended_at: DateTime<Utc>,
    pub ending: &'a str,
}

pub(crate) fn hold_ended(hold: &EndedHold<'_>) {
    let EndedHold { lock, token, holder, ref name, user, command, acquired_at, ended_at, ending } = *hold;
    let held = (ended_at - acquired_at).to_std().unwrap_or_default();
    event!(info, "hold.ended", {
        lock, token = token.get(), holder, user, command, acquired_at = at(acquired_at), ended_at = at(ended_at),
        held_ms = ms(held), ending,
    }, "Lock {lock} was held by {name} for {} ({ending}).", human(held));
}

/// Why triggers get no run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum UnrunCause {
    Upstream { upstream: String, target: String },
    Pause { since: DateTime<Utc>, by: Option<String>, reason: Option<String>, downstream: String },
}

/// The scheduled times of such triggers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct UnrunTimes {
    pub first: DateTime<Utc>,
    pub last: DateTime<Utc>,
    pub count: u64,
}

impl UnrunTimes {
    pub(crate) fn one(at: DateTime<Utc>) -> Self {
        Self { first: at, last: at, count: 1 }
    }

    pub(crate) fn add(&mut self, more: Self) {
        *self =
            Self { first: self.first.min(more.first), last: self.last.max(more.last), count: self.count + more.count };
    }
}

/// Logs the first times of a job and cause at once, and sums up those that follow soon.
pub(crate) fn triggers_unrun(job: &str, cause: &UnrunCause, times: UnrunTimes) {
    log_or_count_times(Failure::Unrun { job: job.to_owned(), cause: cause.clone() }, Some(times));
}

pub(super) fn emit_unrun(job: &str, cause: &UnrunCause, UnrunTimes { first, last, count }: UnrunTimes) {
    let triggers = trigger_range(first, last, count);
    match cause {
        UnrunCause::Upstream { upstream, target } => {
            let target = Some(target.as_str()).filter(|host| !host.is_empty());
            let place = target.map_or_default(|host| format!(" on {host}"));
            event!(warn, "trigger.blocked", {
                job, upstream, target, from = at(first), to = at(last), count,
            }, "Job {job} did not run{place} for {triggers}, because its upstream job {upstream} did not succeed.");
        }
        UnrunCause::Pause { since, by, reason, downstream } => {
            let author = by.as_ref().map_or_default(|by| format!(" by {by}"));
            let downstream = Some(downstream.as_str()).filter(|jobs| !jobs.is_empty());
            let others = downstream.map_or_default(|jobs| format!(" Nor did its downstream jobs ({jobs})."));
            event!(info, "trigger.paused", {
                job, by, reason, since = at(*since), downstream, from = at(first), to = at(last), count,
            }, "Job {job} did not run for {triggers}, because it was paused{author}.{others}{}",
                reason_sentence(reason.as_deref()));
        }
    }
}
