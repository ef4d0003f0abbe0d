//! `cronlatch status --check`: a Nagios-compatible monitoring plugin.
//!
//! Paused jobs and drained hosts are intentional, so they are listed but do not raise the severity. Neither
//! do files that the daemon has not loaded yet, which are a normal step of a deployment.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::find_drift;
use crate::cli::{Database, Failure, print, timestamp};
use crate::clock::{counted, human};
use crate::config::Loaded;
use crate::operator::drift::Drift;
use crate::operator::health::{Finding, Severity, failed, findings};
use crate::operator::time_zones::{Mismatch, TzdataReport};
use crate::operator::{ClusterStatus, JobOutcomes};
use crate::store::{SharedStore, StoreError};
use crate::trigger::RunState;

/// Monitoring systems typically kill a plugin after ten seconds.
const TIMEOUT: Duration = Duration::from_secs(8);

/// The most problems named on the first line, which is all that a pager shows.
const MAX_IN_SUMMARY: usize = 3;

/// The inputs of the check, from the database and the local configuration.
struct Snapshot {
    situation: ClusterStatus,
    jobs: JobOutcomes,
    /// The number of problems in the local configuration.
    problems: usize,
    mismatches: Vec<Mismatch>,
    drift: Option<Drift>,
}

/// Prints the result and returns its exit code, which is always 0 to 3.
pub(super) fn run(path: &Path, selected_jobs: &[String]) -> ExitCode {
    let (state, text) = match gather(path) {
        Ok(snapshot) => match unknown_job_message(&snapshot, selected_jobs) {
            Some(text) => (Severity::Unknown, status_line(Severity::Unknown, &text)),
            None => snapshot.retain_jobs(selected_jobs).evaluate(Utc::now()),
        },
        // Jobs cannot run without the database. Other failures, such as invalid settings, leave the state unknown.
        Err(failure) => {
            let state = if failure.is_unavailable() { Severity::Critical } else { Severity::Unknown };
            (state, status_line(state, failure.message()))
        }
    };
    match print(&text) {
        Ok(()) => exit_code(state),
        Err(_) => exit_code(Severity::Unknown),
    }
}

fn gather(path: &Path) -> Result<Snapshot, Failure> {
    let db = Database::open(path)?;
    let snapshot = db.block_on(async |store| {
        match tokio::time::timeout(TIMEOUT, Snapshot::read(store, path, db.config())).await {
            Ok(snapshot) => Ok(snapshot?),
            Err(_) => Err(Failure::unavailable(format!("the database did not respond within {}", human(TIMEOUT)))),
        }
    });
    // Do not wait for a DNS lookup that hangs.
    db.abandon();
    snapshot
}

fn unknown_job_message(snapshot: &Snapshot, selected_jobs: &[String]) -> Option<String> {
    let is_known = |name: &&String| snapshot.jobs.names.iter().any(|job| job.as_str() == name.as_str());
    let unknown = selected_jobs.iter().find(|name| !is_known(name))?;
    Some(format!("no host has loaded a job named {unknown:?}; `cronlatch next` lists the jobs on this host"))
}

impl Snapshot {
    async fn read(store: &SharedStore, path: &Path, loaded: &Loaded) -> Result<Self, StoreError> {
        store.check_schema().await?;
        let situation = ClusterStatus::read(store).await?;
        Ok(Self {
            jobs: JobOutcomes::read(store).await?,
            problems: loaded.problems.len(),
            mismatches: TzdataReport::read(store, &loaded.jobs).await?.mismatches,
            drift: find_drift(path, loaded, &situation),
            situation,
        })
    }

    /// Keeps only the named jobs, or all if `names` is empty.
    fn retain_jobs(mut self, names: &[String]) -> Self {
        if names.is_empty() {
            return self;
        }
        let is_selected = |job: &str| names.iter().any(|name| name == job);
        self.jobs.names.retain(|job| is_selected(job.as_str()));
        self.jobs.outcomes.retain(|run| is_selected(&run.job));
        self.mismatches.retain(|mismatch| mismatch.jobs.iter().any(|job| is_selected(job)));
        let situation = &mut self.situation;
        situation.silences.retain(|silence| is_selected(&silence.job));
        situation.open.retain(|run| is_selected(&run.job));
        situation.paused.retain(|paused| is_selected(&paused.job));
        situation.disagreements.retain(|found| is_selected(&found.job));
        self
    }

    fn evaluate(&self, now: DateTime<Utc>) -> (Severity, String) {
        let findings = self.findings(now);
        let state = findings.first().map_or(Severity::Ok, |worst| worst.severity);
        let more = findings.len().saturating_sub(MAX_IN_SUMMARY);
        let mut named: Vec<_> = findings.iter().take(MAX_IN_SUMMARY).map(|finding| finding.short.clone()).collect();
        if more > 0 {
            named.push(format!("{more} more"));
        }
        let (jobs, hosts) = (counted(self.jobs.names.len(), "job"), counted(self.situation.roll.live.len(), "host"));
        let summary = match named.as_slice() {
            [] => format!("{jobs} on {hosts}"),
            named => named.join(", "),
        };
        let detail = |finding: &Finding| format!("{}: {}\n", severity_label(finding.severity), sanitize(&finding.text));
        let details: String = findings.iter().map(detail).chain(self.notes(now)).collect();
        let (label, summary) = (severity_label(state), sanitize(&summary));
        (state, format!("CRONLATCH {label} - {summary} | {}\n{details}", self.performance_data()))
    }

    fn findings(&self, now: DateTime<Utc>) -> Vec<Finding> {
        let mut findings = findings(&self.situation, &self.jobs.outcomes, now);
        if self.problems > 0 {
            let problems = counted(self.problems, "problem");
            let text = format!("The configuration on this host has {problems}. Run `cronlatch check` for details.");
            findings.push(Finding::new(Severity::Warning, format!("configuration has {problems}"), text));
        }
        findings.extend(self.mismatches.iter().map(|mismatch| {
            let summary = format!("outdated time zone rules for {}", mismatch.zone);
            Finding::new(Severity::Warning, summary, mismatch.to_string())
        }));
        findings
    }

    fn notes(&self, now: DateTime<Utc>) -> impl Iterator<Item = String> {
        let paused = self.situation.paused.iter().map(move |paused| {
            let by = paused.by.as_deref().map(|by| format!(" by {by}")).unwrap_or_default();
            let until = paused.until.map(|until| format!(", until {}", timestamp::utc(until))).unwrap_or_default();
            let since = timestamp::relative(paused.from.min(now), now);
            format!("paused: {}\n", sanitize(&format!("{}{by}, {since}{until}", paused.job)))
        });
        let drained = self.situation.drains.iter().map(|drain| {
            let text = format!("{} {}", drain.host, drain.describe());
            format!("drained: {}\n", sanitize(&text))
        });
        let not_loaded = self.drift.as_ref().and_then(Drift::warning);
        paused.chain(drained).chain(not_loaded.map(|warning| format!("not loaded: {}\n", sanitize(&warning))))
    }

    /// Formats performance data as the plugin guidelines require, with no whitespace within an item.
    fn performance_data(&self) -> String {
        let ClusterStatus { roll, open, paused, .. } = &self.situation;
        let in_state = |state| open.iter().filter(|run| run.state == state).count();
        let values = [
            ("hosts", roll.live.len(), ";;1:"),
            ("dead_hosts", roll.gone.len(), ";0"),
            ("jobs", self.jobs.names.len(), ""),
            ("overdue", self.situation.overdue().count(), ";;0"),
            ("failed", failed(&self.situation, &self.jobs.outcomes).count(), ";0"),
            ("paused", paused.len(), ""),
            ("running", in_state(RunState::Running) + in_state(RunState::Claimed), ""),
            ("waiting", in_state(RunState::Waiting), ""),
        ];
        values.map(|(name, value, thresholds)| format!("{name}={value}{thresholds}")).join(" ")
    }
}

/// Replaces line breaks, and `|`, which would start the performance data.
fn sanitize(text: &str) -> String {
    text.replace('|', "/").replace(['\n', '\r'], " ")
}

fn status_line(severity: Severity, text: &str) -> String {
    format!("CRONLATCH {} - {}\n", severity_label(severity), sanitize(text))
}

fn severity_label(severity: Severity) -> &'static str {
    match severity {
        Severity::Ok => "OK",
        Severity::Warning => "WARNING",
        Severity::Critical => "CRITICAL",
        Severity::Unknown => "UNKNOWN",
    }
}

fn exit_code(severity: Severity) -> ExitCode {
    ExitCode::from(match severity {
        Severity::Ok => 0,
        Severity::Warning => 1,
        Severity::Critical => 2,
        Severity::Unknown => 3,
    })
}
