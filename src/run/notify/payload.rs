//! Builds the JSON object that a notification command receives. Field names match `cronlatch runs --json`.

use chrono::{DateTime, SecondsFormat, Utc};
use serde_json::{Value, json};

use super::NotificationEvent;
use super::decision::Notification;
use crate::clock::human;
use crate::fleet::HostName;
use crate::job::Job;
use crate::store::{RunRow, Silence, SilenceAlert};

/// `run` is the attempt that determined the trigger's result, if there is one.
pub(super) fn for_event(
    host: &HostName,
    job: &Job,
    kind: Notification,
    run: Option<&RunRow>,
    event: &NotificationEvent,
) -> Value {
    let (name, in_a_row) = match kind {
        Notification::Failure { in_a_row } => ("failure", in_a_row),
        Notification::Recovery { after } => ("recovery", after),
    };
    let mut payload = match (run, event) {
        (Some(run), _) => run_fields(run),
        (None, NotificationEvent::Ended { trigger, state, reason }) => json!({
            "job": job.name.as_str(),
            "scheduled_at": timestamp(trigger.scheduled_at),
            "state": state.as_str(),
            "reason": reason,
        }),
        (None, NotificationEvent::Missed { from, to, count, reason }) => json!({
            "job": job.name.as_str(),
            "scheduled_at": timestamp(*from),
            "scheduled_until": timestamp(*to),
            "count": count,
            "state": "missed",
            "reason": reason.as_str(),
        }),
    };
    payload["event"] = json!(name);
    payload["failures_in_a_row"] = json!(in_a_row);
    payload["told_by"] = json!(host.as_str());
    payload
}

fn run_fields(run: &RunRow) -> Value {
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
        "exit_code": run.exit_code,
        "signal": run.signal,
        "reason": run.reason,
        "output_tail": run.output_tail,
    })
}

fn timestamp(at: DateTime<Utc>) -> String {
    at.to_rfc3339_opts(SecondsFormat::AutoSi, true)
}

pub(super) fn for_overdue(host: &HostName, silence: &Silence, due: SilenceAlert) -> Value {
    let (event, state) = match due {
        SilenceAlert::Alert => ("overdue", "overdue"),
        SilenceAlert::End => ("recovery", "succeeded"),
    };
    json!({
        "event": event,
        "job": silence.job,
        "target": silence.target.as_str(),
        "state": state,
        "reason": overdue_reason(silence, due),
        "last_success_at": silence.last_success.map(timestamp),
        "silent_since": timestamp(silence.told_for.filter(|_| due == SilenceAlert::End).unwrap_or(silence.since)),
        "told_by": host.as_str(),
    })
}

pub(super) fn overdue_reason(silence: &Silence, due: SilenceAlert) -> String {
    let limit = format!("alert_if_no_success is {}", human(silence.alert_after));
    match due {
        SilenceAlert::Alert => format!("no success for {}; {limit}", human(silence.quiet)),
        SilenceAlert::End => format!("the job has succeeded again; {limit}"),
    }
}
