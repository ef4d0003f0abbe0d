//! Finds the problems that need an operator's attention. Pauses and drains are intentional and are not problems, unless
//! they leave no host to start runs.

use std::collections::HashSet;

use chrono::{DateTime, Utc};

use super::{ClusterStatus, HostRoster, describe_clock_offset, overdue, restored, timestamp};
use crate::fleet::HostRow;
use crate::store::{RunRow, Silence};
use crate::trigger::{RunId, RunState};

/// The severity of a finding. The highest one is the severity of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Nothing is wrong.
    Ok,
    /// Needs attention, but not urgently.
    Warning,
    /// The state could not be determined.
    Unknown,
    /// Needs attention now.
    Critical,
}

/// A problem in the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// How urgent the problem is.
    pub severity: Severity,
    /// A short phrase for a one-line summary.
    pub short: String,
    /// The full message.
    pub text: String,
    /// The affected job, if any.
    pub job: Option<String>,
    /// The affected run, if any.
    pub run: Option<RunId>,
}

impl Finding {
    /// Creates a finding that is not about a particular job or run.
    pub fn new(severity: Severity, short: impl Into<String>, text: impl Into<String>) -> Self {
        Self { severity, short: short.into(), text: text.into(), job: None, run: None }
    }

    fn with_job(self, job: &str) -> Self {
        Self { job: Some(job.to_owned()), ..self }
    }
}

/// Returns all problems, most severe first. `outcomes` holds the latest outcome of each job.
pub fn findings(status: &ClusterStatus, outcomes: &[RunRow], now: DateTime<Utc>) -> Vec<Finding> {
    let mut findings = host_findings(status, now);
    findings.extend(restored::behind_with_fix(&status.counter).map(|behind| {
        Finding::new(Severity::Critical, "database is behind", format!("The database needs repair: {behind}."))
    }));
    findings.extend(status.overdue().map(overdue_finding));
    findings.extend(failed(status, outcomes).map(|run| failure_finding(run, now)));
    for found in &status.disagreements {
        let text = format!(
            "The definition of job {} differs between hosts. Copy the same configuration to every host and reload.",
            found.job
        );
        let finding = Finding::new(Severity::Warning, format!("{} differs between hosts", found.job), text);
        findings.push(finding.with_job(&found.job));
    }
    // The sort is stable, so findings of equal severity keep their order.
    findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
    findings
}

/// Returns the unsuccessful outcomes, except those of paused jobs, which the operator already knows about.
pub fn failed<'a>(status: &'a ClusterStatus, outcomes: &'a [RunRow]) -> impl Iterator<Item = &'a RunRow> {
    let paused: HashSet<&str> = status.paused.iter().map(|paused| paused.job.as_str()).collect();
    outcomes.iter().filter(move |run| run.state != RunState::Succeeded && !paused.contains(run.job.as_str()))
}

fn host_findings(status: &ClusterStatus, now: DateTime<Utc>) -> Vec<Finding> {
    let HostRoster { live, gone } = &status.roll;
    let mut findings = Vec::new();
    let takes_runs = |host: &HostRow| !host.draining && !status.drains.iter().any(|drain| drain.host == host.name);
    if live.is_empty() {
        let text = "No daemon is running, so no jobs will run. Start one with `systemctl start cronlatch`.";
        findings.push(Finding::new(Severity::Critical, "no daemon is running", text));
    } else if !live.iter().any(takes_runs) {
        let text = "Every live host is drained or stopping, so no new runs will start. \
                    To undrain one, run `cronlatch hosts undrain HOST`.";
        findings.push(Finding::new(Severity::Critical, "every host is drained", text));
    }
    for host in gone {
        let seen = timestamp::relative(host.seen_at.min(now), now);
        let text = format!("The daemon on {} stopped sending heartbeats. It was last seen {seen}.", host.name);
        findings.push(Finding::new(Severity::Warning, format!("{} is dead", host.name), text));
    }
    for host in live.iter().filter(|host| host.clock_offset_ms.is_some_and(|ms| ms.abs() >= 1_000)) {
        let text = format!("The clock on {} is {}.", host.name, describe_clock_offset(host.clock_offset_ms));
        findings.push(Finding::new(Severity::Warning, format!("clock skew on {}", host.name), text));
    }
    findings
}

fn overdue_finding(silence: &Silence) -> Finding {
    let short = format!("{} is overdue", overdue::subject(silence));
    Finding::new(Severity::Critical, short, overdue::sentence(silence)).with_job(&silence.job)
}

fn failure_finding(run: &RunRow, now: DateTime<Utc>) -> Finding {
    let host = run.host.as_deref().map(|host| format!(" on {host}")).unwrap_or_default();
    let ended = timestamp::relative(run.finished_at.unwrap_or(run.scheduled_at).min(now), now);
    let reason = match (run.exit_code, run.signal, run.reason.as_deref()) {
        (_, _, Some(reason)) => format!(": {reason}"),
        (Some(code), ..) => format!(": exit code {code}"),
        (None, Some(signal), None) => format!(": signal {signal}"),
        (None, None, None) => String::new(),
    };
    let text = format!(
        "The last run of {}{host} {} {ended} (run {}){reason}.",
        run.job,
        failure_verb(run.state),
        run.run.short()
    );
    let finding = Finding::new(Severity::Warning, format!("{} {}", run.job, failure_verb(run.state)), text);
    Finding { run: Some(run.run), ..finding.with_job(&run.job) }
}

fn failure_verb(state: RunState) -> &'static str {
    match state {
        RunState::Lost => "was lost",
        RunState::Missed => "was missed",
        _ => "failed",
    }
}
