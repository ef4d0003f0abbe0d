//! The JSON output of `contention`. The field names are a stable interface.

use std::time::Duration;

use serde::ser::{Serialize, SerializeMap, Serializer};
use serde_json::{Value, json};

use crate::contention::{
    BlockedTrigger, Change, Holder, HostShare, LockReport, LockSummary, Loss, RefusedClient, Suggestion, WaitOutcome,
    Window,
};
use crate::operator::timestamp;

/// Returns an array that is converted as it is written, because the JSON needs several times the memory of the reports.
pub(crate) fn to_json(reports: &[LockSummary], window: Window) -> impl Serialize {
    reports.iter().map(|report| Report(report, window)).collect::<Vec<_>>()
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

struct Report<'a>(&'a LockSummary, Window);

impl Serialize for Report<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self(report, window) = self;
        let mut map = serializer.serialize_map(None)?;
        for (name, value) in report_json(report, *window).as_object().into_iter().flatten() {
            match name.as_str() {
                "hosts" => map.serialize_entry(name, &Array(&report.hosts, host_json))?,
                "held_off_triggers" => map.serialize_entry(name, &Array(&report.held_off, trigger_json))?,
                "refused_clients" => map.serialize_entry(name, &Array(&report.refused, refused_json))?,
                "lost_runs" => map.serialize_entry(name, &Array(&report.lost, lost_run_json))?,
                "slots" => map.serialize_entry(name, &Array(&report.slots, slot_json))?,
                "suggestions" => map.serialize_entry(name, &Array(&report.suggestions, suggestion_json))?,
                _ => map.serialize_entry(name, value)?,
            }
        }
        map.end()
    }
}

/// An array whose elements are converted one at a time.
struct Array<'a, T>(&'a [T], fn(&T) -> Value);

impl<T> Serialize for Array<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(self.1))
    }
}

fn round_share(fraction: f64) -> f64 {
    (fraction * 10_000.0).round() / 10_000.0
}

/// The empty arrays are filled in by [`Report`].
fn report_json(report: &LockSummary, window: Window) -> Value {
    json!({
        "lock": report.lock,
        "since": timestamp::json(window.from),
        "until": timestamp::json(window.to),
        "grants": report.grants,
        "hosts": [],
        "ended": report.held.count,
        "held_median_ms": millis(report.held.median),
        "held_p99_ms": millis(report.held.p99),
        "held_longest_ms": millis(report.held.longest),
        "held_total_ms": millis(report.held.total),
        "held_share": round_share(report.share),
        "held_share_parts": report.parts.iter().map(|part| round_share(*part)).collect::<Vec<_>>(),
        "holder": report.holder.as_ref().map(holder_json),
        "held_off": report.held_off.len(),
        "held_off_triggers": [],
        "waited": report.waits.count,
        "wait_median_ms": millis(report.waits.median),
        "wait_p99_ms": millis(report.waits.p99),
        "wait_longest_ms": millis(report.waits.longest),
        "refused": report.refused_requests(),
        "refused_clients": [],
        "expired": report.expired,
        "taken_over": report.taken_over,
        "lost": report.lost.len(),
        "lost_runs": [],
        "peak_holders": report.peak_holders,
        "exclusive_holds": report.exclusive.0,
        "slots": [],
        "suggestions": [],
    })
}

fn holder_json(holder: &Holder) -> Value {
    let command = holder.command.as_ref();
    json!({
        "host": holder.host,
        "job": holder.job,
        "run": holder.run,
        "since": timestamp::json(holder.since),
        "user": command.map(|command| &command.user),
        "command": command.map(|command| &command.program),
        "pid": command.and_then(|command| command.pid),
    })
}

fn slot_json((number, slot): &(u32, LockReport)) -> Value {
    json!({
        "slot": number,
        "lock": slot.lock,
        "grants": slot.grants,
        "held_total_ms": millis(slot.held.total),
        "held_share": round_share(slot.share),
        "held_share_parts": slot.parts.iter().map(|part| round_share(*part)).collect::<Vec<_>>(),
        "holder": slot.holder.as_ref().map(holder_json),
    })
}

fn suggestion_json(suggestion: &Suggestion) -> Value {
    let (kind, job, wait_for, every, slots) = match &suggestion.change {
        Change::Wait { job, wait_for } => ("wait", Some(job), Some(millis(*wait_for)), None, None),
        Change::Interval { job, every } => ("interval", Some(job), None, Some(millis(*every)), None),
        Change::Slots { slots, .. } => ("slots", None, None, None, Some(slots)),
    };
    json!({
        "kind": kind,
        "job": job,
        "wait_for_ms": wait_for,
        "every_ms": every,
        "slots": slots,
        "lower_bound": suggestion.is_lower_bound,
        "message": suggestion.message,
        "toml": suggestion.change.to_toml(),
    })
}

fn host_json(host: &HostShare) -> Value {
    json!({ "host": host.host, "grants": host.grants, "held_ms": millis(host.held) })
}

fn trigger_json(trigger: &BlockedTrigger) -> Value {
    let reason = match &trigger.became {
        WaitOutcome::Over { reason, .. } => Some(reason),
        WaitOutcome::Ran | WaitOutcome::Waiting => None,
    };
    let command = trigger.by.command.as_ref();
    json!({
        "run": trigger.run,
        "job": trigger.job,
        "scheduled_at": trigger.scheduled_at.map(timestamp::json),
        "at": timestamp::json(trigger.at),
        "became": trigger.became.as_str(),
        "reason": reason,
        "waited_ms": millis(trigger.waited),
        "holder_run": trigger.by.run,
        "holder_job": trigger.by.job,
        "holder_host": trigger.by.host,
        "holder_user": command.map(|command| &command.user),
        "holder_command": command.map(|command| &command.program),
        "holder_pid": command.and_then(|command| command.pid),
        "forced_by": trigger.by.forced_by,
        "held_ms": trigger.by.held.map(millis),
        "remaining_ms": trigger.by.left.map(millis),
    })
}

fn refused_json(refused: &RefusedClient) -> Value {
    let command = refused.by.command.as_ref();
    json!({
        "client": refused.client,
        "count": refused.count,
        "first_at": timestamp::json(refused.first_at),
        "last_at": timestamp::json(refused.last_at),
        "holder_job": refused.by.job,
        "holder_host": refused.by.host,
        "holder_user": command.map(|command| &command.user),
        "holder_command": command.map(|command| &command.program),
    })
}

fn lost_run_json(loss: &Loss) -> Value {
    json!({
        "run": loss.run,
        "job": loss.job,
        "host": loss.host,
        "token": loss.token,
        "at": timestamp::json(loss.at),
        "reason": loss.reason,
    })
}
