//! Builds notifications. Their field names match `cronlatch runs --json`.

use std::time::Duration;

use chrono::{DateTime, SecondsFormat, SubsecRound, Utc};
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

use crate::alert::NotificationEvent;
use crate::alert::incident::JobProblem;
use crate::clock::human;
use crate::job::{AlertEvent, ExpectedDuration, JobName};
use crate::operator::cleanups::describe_cleanup;
use crate::operator::definition_change::DefinitionChange;
use crate::operator::health::next_step;
use crate::operator::lateness::{HungRun, LateJob};
use crate::operator::run_details::describe_cause;
use crate::operator::why::{describe_missed_reason, describe_reason};
use crate::store::cleanups::{Cleanup, OwedCleanup};
use crate::store::{RunRow, Silence, SilenceAlert};
use crate::trigger::{MissedReason, RunId, RunState, Target};

/// A notification, for all of a job's destinations.
#[derive(Clone, Debug)]
pub(crate) struct Alert {
    /// The same whenever the notification is built, on any host.
    pub id: String,
    pub event: AlertEvent,
    pub target: Target,
    /// The host that ran the job, unless it may be dead.
    pub host: Option<String>,
    /// A JSON object.
    pub payload: Value,
}

impl Alert {
    /// `subject` distinguishes the notification from others of the same job, target and event.
    fn new(event: AlertEvent, target: &Target, subject: &str, text: String, mut payload: Value) -> Self {
        let id = hashed_id(&json!([payload["job"], target.as_str(), event.as_str(), subject]));
        let host = payload["host"].as_str().filter(|_| payload["state"] != "lost").map(str::to_owned);
        payload["notification_id"] = json!(id);
        payload["event"] = json!(event.as_str());
        payload["text"] = json!(text.replace(char::is_control, " "));
        Self { id, event, target: target.clone(), host, payload }
    }

    fn of_run(event: AlertEvent, run: &RunRow, what: &str, detail: Option<&str>) -> Self {
        Self::new(event, &run.target, &run.run.to_string(), run_sentence(run, what, detail), run_fields(run))
    }

    pub(crate) fn success(run: &RunRow) -> Self {
        Self::of_run(AlertEvent::Success, run, "succeeded", None)
    }

    /// Returns a notification if a successful run has printed anything.
    pub(crate) fn output(run: &RunRow) -> Option<Self> {
        run.output_tail.as_ref()?;
        let alert = Self::of_run(AlertEvent::Output, run, "succeeded but printed output", None);
        Some(alert.followed_by(next_step::check_work(run)))
    }

    /// Builds the notification for a run that decides its trigger's outcome: a failure, or a recovery if it succeeded.
    /// The text of a manual rerun has the time that it repeats, as in `cronlatch runs`.
    pub(crate) fn outcome(run: &RunRow, rerun_at: Option<DateTime<Utc>>, failures: u64) -> Self {
        let as_listed = RunRow { scheduled_at: rerun_at.unwrap_or(run.scheduled_at), ..run.clone() };
        let build = |event, what, detail| {
            Self::new(event, &run.target, &run.run.to_string(), run_sentence(&as_listed, what, detail), run_fields(run))
        };
        let (reason, cause) = (run.reason.as_deref().map(in_words), describe_cause(run));
        let reason = reason.as_deref();
        let failure = |what, detail| build(AlertEvent::Failure, what, detail);
        let mut alert = match run.state {
            RunState::Succeeded => build(AlertEvent::Recovery, "recovered", None),
            RunState::Lost => failure("was lost", reason),
            RunState::Missed => failure("was missed", reason),
            RunState::Cancelled => failure("was stopped by a shutdown", None),
            _ => failure("failed", cause.as_deref()),
        };
        alert.payload["failures_in_a_row"] = json!(failures);
        alert.followed_by(next_step::raise_ttl(run)).followed_by(next_step::repair(run))
    }

    /// Adds to the text that the job's definition has changed.
    pub(crate) fn noting(self, change: Option<&DefinitionChange>) -> Self {
        self.followed_by(change.map(DefinitionChange::sentence))
    }

    fn followed_by(mut self, sentence: impl Into<Option<String>>) -> Self {
        if let (Some(sentence), Value::String(text)) = (sentence.into(), &mut self.payload["text"]) {
            *text = format!("{text} {}", sentence.replace(char::is_control, " "));
        }
        self
    }

    /// The recovery of an incident that was about an earlier run.
    pub(crate) fn success_without(problem: JobProblem<'_>, run: &RunRow) -> Self {
        let what = match problem.run_event {
            Some(AlertEvent::Output) => "succeeded without printing output",
            Some(AlertEvent::OnStopFailed) => "is no longer blocked by its `on_stop`, and succeeded",
            Some(AlertEvent::TooShort) => "no longer ends too soon, and succeeded",
            _ => "no longer takes too long, and succeeded",
        };
        let mut fields = run_fields(run);
        fields["incident"] = json!(problem.name());
        let subject = format!("{} {}", run.run, problem.name());
        Self::new(AlertEvent::Recovery, &run.target, &subject, run_sentence(run, what, None), fields)
    }

    /// Returns `None` unless the event is a missed range.
    pub(crate) fn missed_range(
        job: &JobName,
        target: &Target,
        event: &NotificationEvent,
        failures: u64,
    ) -> Option<Self> {
        let NotificationEvent::Missed { from, to, count, reason } = *event else { return None };
        let next_step = next_step::make_up(job.as_str(), from..=to, target.as_str(), Some(reason.as_str()));
        let (from, to, reason) = (timestamp(from), timestamp(to), reason.as_str());
        let why = in_words(reason);
        let text = match count {
            0 | 1 => format!("Job {job} was missed{}: {why} (scheduled for {from}).", on_target(target)),
            _ => format!("Job {job} was missed {count} times{}: {why} (from {from} to {to}).", on_target(target)),
        };
        let payload = json!({
            "job": job.as_str(),
            "target": target.as_str(),
            "scheduled_at": from,
            "scheduled_until": to,
            "count": count,
            "state": "missed",
            "reason": reason,
            "failures_in_a_row": failures,
        });
        Some(Self::new(AlertEvent::Failure, target, &from, text, payload).followed_by(next_step))
    }

    /// Returns a notification if a successful run took too long or too short a time, or if an active one has taken too
    /// long by `now`.
    pub(crate) fn unexpected_duration(run: &RunRow, expected: ExpectedDuration, now: DateTime<Utc>) -> Option<Self> {
        let took = (run.finished_at.unwrap_or(now) - run.started_at?).to_std().unwrap_or_default();
        let verb = if run.finished_at.is_some() { "took" } else { "has been running for" };
        let (event, key, limit) = match expected {
            ExpectedDuration { max: Some(max), .. } if took > max => (AlertEvent::TooLong, "max", max),
            ExpectedDuration { min: Some(min), .. } if took < min && run.finished_at.is_some() => {
                (AlertEvent::TooShort, "min", min)
            }
            _ => return None,
        };
        let (what, limit) = (format!("{verb} {}", human(took)), format!("expect_duration.{key} is {}", human(limit)));
        let mut alert = Self::of_run(event, run, &what, Some(&limit));
        alert.payload["reason"] = json!(format!("{what}; {limit}"));
        alert.payload["duration_ms"] = json!(millis(took));
        let next_step = if run.finished_at.is_some() { next_step::check_work } else { next_step::cancel_if_hung };
        Some(alert.followed_by(next_step(run)))
    }

    /// Further failures have the same ID, and are not sent again. The repetition on the run's own host has its own, because
    /// it can block the job after the first incident has closed.
    pub(crate) fn on_stop_failed(owed: &OwedCleanup) -> Self {
        let Cleanup { run, job, target, host, resource, token, details } = &owed.cleanup;
        let payload = json!({
            "id": run.to_string(),
            "job": job.as_str(),
            "scheduled_at": timestamp(details.scheduled_at),
            "target": target.as_str(),
            "attempt": details.attempt,
            "state": "on_stop_failed",
            "host": host.as_str(),
            "lock": resource.as_str(),
            "token": token.get(),
            "reason": owed.error,
        });
        let subject = match details.repetition {
            0 => run.to_string(),
            repetition => format!("{run}/{repetition}"),
        };
        let alert = Self::new(AlertEvent::OnStopFailed, target, &subject, describe_cleanup(owed), payload);
        Self { host: alert.host.filter(|_| owed.has_daemon), ..alert }
    }

    pub(crate) fn hung(hung: &HungRun) -> Self {
        let (what, comparison) = (format!("has been running for {}", human(hung.elapsed)), hung.comparison());
        let mut alert = Self::of_run(AlertEvent::TooLong, &hung.run, &what, Some(&comparison));
        alert.payload["reason"] = json!(format!("{what}; {comparison}"));
        alert.payload["duration_ms"] = json!(millis(hung.elapsed));
        alert.followed_by(next_step::cancel_if_hung(&hung.run))
    }

    pub(crate) fn late(late: &LateJob, last_success: Option<DateTime<Utc>>) -> Self {
        let (since, last_success) = (timestamp(late.due_at), last_success.map(timestamp));
        let payload = json!({
            "job": late.subject.job,
            "target": late.subject.target.as_str(),
            "state": "late",
            "reason": late.reason(),
            "last_success_at": last_success,
            "silent_since": since,
        });
        let subject = match late.recounted_at {
            None => json!([since, last_success]),
            Some(recounted_at) => json!([since, last_success, timestamp(recounted_at)]),
        };
        Self::new(AlertEvent::Late, &late.subject.target, &subject.to_string(), late.sentence(), payload)
    }

    pub(crate) fn silence(silence: &Silence, due: SilenceAlert) -> Self {
        let (event, state, what, since) = match due {
            SilenceAlert::Alert => (AlertEvent::Overdue, "overdue", "is overdue", silence.since),
            SilenceAlert::End => {
                (AlertEvent::Recovery, "succeeded", "recovered", silence.told_for.unwrap_or(silence.since))
            }
        };
        let (reason, since) = (overdue_reason(silence, due), timestamp(since));
        let text = format!("Job {} {what}{}: {reason}.", silence.job, on_target(&silence.target));
        let payload = json!({
            "job": silence.job,
            "target": silence.target.as_str(),
            "state": state,
            "reason": reason,
            "last_success_at": silence.last_success.map(timestamp),
            "silent_since": since,
        });
        let next_step = (due == SilenceAlert::Alert).then(|| next_step::find_cause(&silence.job));
        Self::new(event, &silence.target, &since, text, payload).followed_by(next_step)
    }
}

pub(super) fn hashed_id(parts: &Value) -> String {
    let hash = digest(&SHA256, parts.to_string().as_bytes());
    let bytes = hash.as_ref().first_chunk().expect("SHA-256 has 32 bytes");
    uuid::Builder::from_custom_bytes(*bytes).into_uuid().to_string()
}

/// Returns the run that a stored alert is about.
pub(crate) fn run_of(stored: Option<&str>) -> Option<RunId> {
    serde_json::from_str::<Value>(stored?).ok()?["id"].as_str()?.parse().ok().map(RunId::from_uuid)
}

/// `what` completes the sentence "Job NAME ...".
fn run_sentence(run: &RunRow, what: &str, detail: Option<&str>) -> String {
    let host = run.host.as_deref().map_or_default(|host| format!(" on {host}"));
    let detail = detail.map_or_default(|detail| format!(": {detail}"));
    let (job, at, id) = (&run.job, timestamp(run.scheduled_at.trunc_subsecs(0)), run.run.short());
    format!("Job {job} {what}{host}{detail} (scheduled for {at}, run {id}).")
}

fn run_fields(run: &RunRow) -> Value {
    let took = run.finished_at.zip(run.started_at).and_then(|(end, start)| (end - start).to_std().ok());
    json!({
        "id": run.run.to_string(),
        "job": run.job,
        "scheduled_at": timestamp(run.scheduled_at),
        "target": run.target.as_str(),
        "attempt": run.attempt,
        "trigger": run.kind.as_str(),
        "state": run.state.as_str(),
        "host": run.host,
        "lock": run.resource,
        "token": run.token.map(crate::lock::FencingToken::get),
        "started_at": run.started_at.map(timestamp),
        "finished_at": run.finished_at.map(timestamp),
        "duration_ms": took.map(millis),
        "exit_code": run.exit_code,
        "signal": run.signal,
        "reason": run.reason,
        "output_tail": run.output_tail,
    })
}

fn timestamp(at: DateTime<Utc>) -> String {
    at.to_rfc3339_opts(SecondsFormat::AutoSi, true)
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn in_words(reason: &str) -> String {
    MissedReason::from_column(reason)
        .map_or_else(|| describe_reason(reason), |known| describe_missed_reason(known).to_owned())
}

fn on_target(target: &Target) -> String {
    if target.as_str().is_empty() { String::new() } else { format!(" on {}", target.as_str()) }
}

pub(crate) fn overdue_reason(silence: &Silence, due: SilenceAlert) -> String {
    let limit = format!("alert_if_no_success is {}", human(silence.alert_after));
    match due {
        SilenceAlert::Alert => format!("no success for {}; {limit}", human(silence.quiet)),
        SilenceAlert::End => format!("the job has succeeded again; {limit}"),
    }
}
