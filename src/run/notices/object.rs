//! What commands are told, with the names that `cronlatch runs --json` has.

use chrono::{DateTime, SecondsFormat, Utc};
use serde_json::{Value, json};

use super::Occasion;
use super::decision::Verdict;
use crate::clock::human;
use crate::fleet::HostName;
use crate::job::Job;
use crate::store::{Due, RunRow, Silence};

/// What is told of an end; `run` is the one that decided a trigger.
pub(super) fn of_end(host: &HostName, job: &Job, verdict: Verdict, run: Option<&RunRow>, occasion: &Occasion) -> Value {
    let (event, in_a_row) = match verdict {
        Verdict::Failure { in_a_row } => ("failure", in_a_row),
        Verdict::Recovery { after } => ("recovery", after),
    };
    let mut object = match (run, occasion) {
        (Some(run), _) => of_run(run),
        (None, Occasion::Ended { trigger, state, reason }) => json!({
            "job": job.name.as_str(),
            "scheduled_at": instant(trigger.scheduled_at),
            "state": state.as_str(),
            "reason": reason,
        }),
        (None, Occasion::Missed { from, to, count, reason }) => json!({
            "job": job.name.as_str(),
            "scheduled_at": instant(*from),
            "scheduled_until": instant(*to),
            "count": count,
            "state": "missed",
            "reason": reason.as_str(),
        }),
    };
    object["event"] = json!(event);
    object["failures_in_a_row"] = json!(in_a_row);
    object["told_by"] = json!(host.as_str());
    object
}

fn of_run(run: &RunRow) -> Value {
    json!({
        "id": run.run.to_string(),
        "job": run.job,
        "scheduled_at": instant(run.scheduled_at),
        "target": run.target.as_str(),
        "attempt": run.attempt,
        "trigger": run.kind.as_str(),
        "state": run.state.as_str(),
        "host": run.host,
        "lock": run.resource,
        "token": run.token.map(crate::lock::FencingToken::get),
        "started_at": run.started_at.map(instant),
        "finished_at": run.finished_at.map(instant),
        "exit_code": run.exit_code,
        "signal": run.signal,
        "reason": run.reason,
        "output_tail": run.output_tail,
    })
}

fn instant(at: DateTime<Utc>) -> String {
    at.to_rfc3339_opts(SecondsFormat::AutoSi, true)
}

/// What is told of a silence.
pub(super) fn of_silence(host: &HostName, silence: &Silence, due: Due) -> Value {
    let (event, state) = match due {
        Due::Alert => ("overdue", "overdue"),
        Due::End => ("recovery", "succeeded"),
    };
    json!({
        "event": event,
        "job": silence.job,
        "target": silence.target.as_str(),
        "state": state,
        "reason": reason_of_silence(silence, due),
        "last_success_at": silence.last_success.map(instant),
        "silent_since": instant(silence.told_for.filter(|_| due == Due::End).unwrap_or(silence.since)),
        "told_by": host.as_str(),
    })
}

/// In a few words.
pub(super) fn reason_of_silence(silence: &Silence, due: Due) -> String {
    let allowed = format!("alert_if_no_success is {}", human(silence.alert_after));
    match due {
        Due::Alert => format!("no success for {}; {allowed}", human(silence.quiet)),
        Due::End => format!("the job has succeeded again; {allowed}"),
    }
}
