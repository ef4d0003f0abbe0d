//! The JSON output of `status`: one array of objects, distinguished by `kind`. The field names are a stable interface.

use serde_json::{Value, json};

use super::report::{Report, host_names, state_since};
use crate::fleet::{HostName, HostRow};
use crate::lock::FencingToken;
use crate::operator::drift::Drift;
use crate::operator::health::{Finding, Problem, Severity};
use crate::operator::restored::highest_seen_token;
use crate::operator::time_zones::TzdataReport;
use crate::operator::{millis, timestamp};
use crate::store::outbox::{Mute, Undelivered};
use crate::store::{Disagreement, HostDrain, OpenStart, PausedJob, RunRow, Silence, TokenCounter};

pub(crate) fn render(report: &Report) -> Vec<Value> {
    let Report { status, tzdata, drift, .. } = report;
    let health = Severity::of(&report.problems);
    let live = status.hosts.live.iter().map(|host| host_json("host", host, tzdata, drift.as_ref(), health));
    live.chain(status.hosts.gone.iter().map(|host| host_json("dead_host", host, tzdata, None, health)))
        .chain(status.open.iter().map(|run| run_json(run, report.orphans.includes(run))))
        .chain(status.asked.iter().map(request_json))
        .chain(status.overdue().map(overdue_json))
        .chain(report.inputs.undelivered.iter().map(undelivered_json))
        .chain(status.paused.iter().map(paused_json))
        .chain(report.inputs.mutes.iter().map(mute_json))
        .chain(status.drains.iter().map(drain_json))
        .chain(status.disagreements.iter().map(disagreement_json))
        .chain(restore_json(&status.counter))
        .chain(time_zones_json(tzdata))
        .collect()
}

/// The output of `--check --json`. [`render`] does not list problems: it must keep returning the same objects as earlier
/// releases do for the same cluster.
pub(crate) fn problems(problems: &[Problem]) -> Vec<Value> {
    problems.iter().map(|it| problem(it.kind.as_str(), &it.to_finding())).collect()
}

pub(crate) fn problem(kind: &str, finding: &Finding) -> Value {
    json!({
        "kind": kind,
        "severity": finding.severity.label().to_lowercase(),
        "job": finding.job,
        "run": finding.run.map(|run| run.to_string()),
        "summary": finding.short,
        "message": finding.text,
    })
}

fn undelivered_json(queue: &Undelivered) -> Value {
    json!({
        "kind": "undelivered",
        "job": queue.job,
        "target": queue.target.as_str(),
        "destination": queue.destination.to_column(),
        "count": queue.count,
        "since": timestamp::json(queue.since),
        "abandoned": queue.is_abandoned,
        "error": queue.error,
    })
}

fn host_json(kind: &str, host: &HostRow, tzdata: &TzdataReport, drift: Option<&Drift>, health: Severity) -> Value {
    json!({
        "kind": kind,
        "host": host.name.as_str(),
        "instance": host.instance.to_string(),
        "version": host.version,
        "tzdata": tzdata.version_of(host.instance),
        "labels": host.labels.iter().map(crate::fleet::Label::as_str).collect::<Vec<_>>(),
        "schedule_digest": host.schedule_digest,
        "config_drift": drift.filter(|drift| drift.host == host.name.as_str()).and_then(drift_json),
        "clock_offset_ms": host.clock_offset_ms,
        "draining": host.draining,
        "started_at": timestamp::json(host.started_at),
        "seen_at": timestamp::json(host.seen_at),
        "cluster_health": health.label().to_lowercase(),
    })
}

fn drift_json(drift: &Drift) -> Option<Value> {
    Some(json!({ "fix": drift.fix()?.as_str(), "settings": drift.settings, "message": drift.warning()? }))
}

fn run_json(run: &RunRow, host_dead: bool) -> Value {
    json!({
        "kind": "run",
        "id": run.run.to_string(),
        "job": run.job,
        "scheduled_at": timestamp::json(run.scheduled_at),
        "attempt": run.attempt,
        "state": run.state.as_str(),
        "host": run.host,
        "host_dead": host_dead,
        "target": run.target.as_str(),
        "lock": run.resource,
        "since": timestamp::json(state_since(run)),
        "wait_until": run.wait_until.map(timestamp::json),
        "reason": run.reason,
    })
}

fn paused_json(paused: &PausedJob) -> Value {
    json!({
        "kind": "pause",
        "job": paused.job,
        "since": timestamp::json(paused.from),
        "until": paused.until.map(timestamp::json),
        "by": paused.by,
        "reason": paused.reason,
    })
}

fn mute_json(mute: &Mute) -> Value {
    json!({
        "kind": "mute",
        "job": mute.job,
        "until": timestamp::json(mute.until),
        "by": mute.by,
        "reason": mute.reason,
    })
}

fn disagreement_json(disagreement: &Disagreement) -> Value {
    let version = |(digest, hosts): &(String, Vec<HostName>)| json!({ "digest": digest, "hosts": host_names(hosts) });
    json!({
        "kind": "disagreement",
        "job": disagreement.job,
        "versions": disagreement.versions.iter().map(version).collect::<Vec<_>>(),
        "missing_on": host_names(&disagreement.missing_on),
    })
}

fn request_json(request: &OpenStart) -> Value {
    json!({
        "kind": "request",
        "id": request.request.to_string(),
        "job": request.job,
        "asked_at": timestamp::json(request.made_at),
        "start_at": timestamp::json(request.at),
        "host": request.host.as_ref().map(|host| host.as_str()),
        "asked_by": request.by,
        "asked_reason": request.reason,
    })
}

fn drain_json(drain: &HostDrain) -> Value {
    json!({
        "kind": "drain",
        "host": drain.host.as_str(),
        "since": timestamp::json(drain.from),
        "by": drain.by,
        "reason": drain.reason,
    })
}

fn overdue_json(overdue: &Silence) -> Value {
    json!({
        "kind": "overdue",
        "job": overdue.job,
        "target": overdue.target.as_str(),
        "last_success_at": overdue.last_success.map(timestamp::json),
        "silent_since": timestamp::json(overdue.since),
        "quiet_ms": millis(overdue.quiet),
        "alert_after_ms": millis(overdue.alert_after),
        "told": overdue.told_for.is_some(),
    })
}

/// Returns an object only if the database needs a repair after a restore or has just had one.
fn restore_json(counter: &TokenCounter) -> Option<Value> {
    let highest = highest_seen_token(counter);
    let is_restored = highest.is_some() || counter.held_until.is_some();
    is_restored.then(|| {
        json!({
            "kind": "database",
            "is_behind": highest.is_some(),
            "token": counter.last.get(),
            "highest_token": highest.or(counter.told).map(FencingToken::get),
            "held_until": counter.held_until.map(timestamp::json),
        })
    })
}

fn time_zones_json(report: &TzdataReport) -> impl Iterator<Item = Value> {
    report.zones.iter().map(|history| {
        let latest = history.latest();
        json!({
            "kind": "time_zone",
            "zone": history.zone().name(),
            "tzdata": latest.rules.version.to_string(),
            "since": timestamp::json(latest.switch_from),
        })
    })
}
