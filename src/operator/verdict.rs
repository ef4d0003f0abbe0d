//! What somebody should know of, worst first. Paused jobs and drained hosts are as somebody wanted, and worry nobody.

use std::collections::HashSet;

use chrono::{DateTime, Utc};

use super::roll::clock;
use super::{Roll, Situation, overdue, restored, when};
use crate::fleet::HostRow;
use crate::store::{RunRow, Silence};
use crate::trigger::{RunId, RunState};

/// How bad it is; the worst of all findings counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Nothing is wrong.
    Ok,
    /// Somebody should look at it in daylight.
    Warning,
    /// Nobody can say.
    Unknown,
    /// Somebody should look at it now.
    Critical,
}

/// Something that somebody should know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// How bad it is.
    pub severity: Severity,
    /// For a line with others.
    pub short: String,
    /// The whole sentence.
    pub text: String,
    /// The job that it is about, if it is about one.
    pub job: Option<String>,
    /// The run that it is about.
    pub run: Option<RunId>,
}

impl Finding {
    /// One that is about all of it.
    pub fn new(severity: Severity, short: impl Into<String>, text: impl Into<String>) -> Self {
        Self { severity, short: short.into(), text: text.into(), job: None, run: None }
    }

    fn of_job(self, job: &str) -> Self {
        Self { job: Some(job.to_owned()), ..self }
    }
}

/// All that is wrong, the worst first. `outcomes` is what each job came to last.
pub fn findings(situation: &Situation, outcomes: &[RunRow], now: DateTime<Utc>) -> Vec<Finding> {
    let mut findings = of_hosts(situation, now);
    findings.extend(restored::behind(&situation.counter).map(|behind| {
        let text = format!("The database needs repair: {behind}; {}.", restored::REMEDY);
        Finding::new(Severity::Critical, "database is behind", text)
    }));
    findings.extend(situation.overdue().map(of_silence));
    findings.extend(failed(situation, outcomes).map(|run| of_failure(run, now)));
    for found in &situation.disagreements {
        let text = format!(
            "The definition of job {} differs between hosts. Copy the same configuration to every host and reload.",
            found.job
        );
        let finding = Finding::new(Severity::Warning, format!("{} differs between hosts", found.job), text);
        findings.push(finding.of_job(&found.job));
    }
    // Each in its order.
    findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
    findings
}

/// The last outcomes that were none to be content with. Whoever paused a job knows of them.
pub fn failed<'a>(situation: &'a Situation, outcomes: &'a [RunRow]) -> impl Iterator<Item = &'a RunRow> {
    let paused: HashSet<&str> = situation.paused.iter().map(|paused| paused.job.as_str()).collect();
    outcomes.iter().filter(move |run| run.state != RunState::Succeeded && !paused.contains(run.job.as_str()))
}

fn of_hosts(situation: &Situation, now: DateTime<Utc>) -> Vec<Finding> {
    let Roll { live, gone } = &situation.roll;
    let mut findings = Vec::new();
    let takes_runs = |host: &HostRow| !host.draining && !situation.drains.iter().any(|drain| drain.host == host.name);
    if live.is_empty() {
        let text = "No daemon is running, so no jobs will run. Start one with `systemctl start cronlatch`.";
        findings.push(Finding::new(Severity::Critical, "no daemon is running", text));
    } else if !live.iter().any(takes_runs) {
        let text = "Every live host is drained or stopping, so no new runs will start. \
                    To undrain one, run `cronlatch hosts undrain HOST`.";
        findings.push(Finding::new(Severity::Critical, "every host is drained", text));
    }
    for host in gone {
        let seen = when::relative(host.seen_at.min(now), now);
        let text = format!("The daemon on {} stopped sending heartbeats. It was last seen {seen}.", host.name);
        findings.push(Finding::new(Severity::Warning, format!("{} is dead", host.name), text));
    }
    for host in live.iter().filter(|host| host.clock_offset_ms.is_some_and(|ms| ms.abs() >= 1_000)) {
        let text = format!("The clock on {} is {}.", host.name, clock(host.clock_offset_ms));
        findings.push(Finding::new(Severity::Warning, format!("clock skew on {}", host.name), text));
    }
    findings
}

fn of_silence(silence: &Silence) -> Finding {
    let short = format!("{} is overdue", overdue::subject(silence));
    Finding::new(Severity::Critical, short, overdue::sentence(silence)).of_job(&silence.job)
}

fn of_failure(run: &RunRow, now: DateTime<Utc>) -> Finding {
    let host = run.host.as_deref().map(|host| format!(" on {host}")).unwrap_or_default();
    let ended = when::relative(run.finished_at.unwrap_or(run.scheduled_at).min(now), now);
    let why = match (run.exit_code, run.signal, run.reason.as_deref()) {
        (_, _, Some(reason)) => format!(": {reason}"),
        (Some(code), ..) => format!(": exit code {code}"),
        (None, Some(signal), None) => format!(": signal {signal}"),
        (None, None, None) => String::new(),
    };
    let text = format!("The last run of {}{host} {} {ended} (run {}){why}.", run.job, was(run.state), run.run.short());
    let finding = Finding::new(Severity::Warning, format!("{} {}", run.job, was(run.state)), text);
    Finding { run: Some(run.run), ..finding.of_job(&run.job) }
}

fn was(state: RunState) -> &'static str {
    match state {
        RunState::Lost => "was lost",
        RunState::Missed => "was missed",
        _ => "failed",
    }
}
