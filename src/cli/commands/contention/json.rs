//! The JSON output of `contention`. The field names are a stable interface.

use serde_json::{Value, json};

use crate::cli::output::millis;
use crate::cli::timestamp;
use crate::contention::{BlockedTrigger, LockReport, Loss, WaitOutcome, Window};

fn round_share(fraction: f64) -> f64 {
    (fraction * 10_000.0).round() / 10_000.0
}

pub(super) fn report_json(report: &LockReport, window: Window) -> Value {
    let hosts = report.hosts.iter();
    json!({
        "lock": report.lock,
        "since": timestamp::json(window.from),
        "until": timestamp::json(window.to),
        "grants": report.grants,
        "hosts": hosts.map(|host| json!({ "host": host.host, "grants": host.grants, "held_ms": millis(host.held) })).collect::<Vec<_>>(),
        "ended": report.held.count,
        "held_median_ms": millis(report.held.median),
        "held_p99_ms": millis(report.held.p99),
        "held_longest_ms": millis(report.held.longest),
        "held_total_ms": millis(report.held.total),
        "held_share": round_share(report.share),
        "held_share_parts": report.parts.iter().map(|part| round_share(*part)).collect::<Vec<_>>(),
        "holder": report.holder.as_ref().map(|holder| json!({
            "host": holder.host, "job": holder.job, "run": holder.run, "since": timestamp::json(holder.since),
            "user": holder.command.as_ref().map(|command| &command.user),
            "command": holder.command.as_ref().map(|command| &command.program),
            "pid": holder.command.as_ref().and_then(|command| command.pid),
        })),
        "held_off": report.held_off.len(),
        "held_off_triggers": report.held_off.iter().map(trigger_json).collect::<Vec<_>>(),
        "waited": report.waits.count,
        "wait_median_ms": millis(report.waits.median),
        "wait_p99_ms": millis(report.waits.p99),
        "wait_longest_ms": millis(report.waits.longest),
        "expired": report.expired,
        "taken_over": report.taken_over,
        "lost": report.lost.len(),
        "lost_runs": report.lost.iter().map(lost_run_json).collect::<Vec<_>>(),
    })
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
