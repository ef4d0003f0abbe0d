//! `cronlatch status --check`: a Nagios-compatible monitoring plugin.
//!
//! Paused jobs and drained hosts are intentional, so they are listed but do not raise the severity. Neither
//! do files that the daemon has not loaded yet, which are a normal step of a deployment.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::{Report, json, read_report};
use crate::cli::{Database, Failure, print, print_json, timestamp};
use crate::clock::{counted, human};
use crate::operator::ClusterStatus;
use crate::operator::drift::Drift;
use crate::operator::health::{Finding, Kind, Severity};
use crate::operator::mute::describe_mute;
use crate::trigger::RunState;

/// Monitoring systems typically kill a plugin after ten seconds.
const TIMEOUT: Duration = Duration::from_secs(8);

/// The most problems named on the first line, which is all that a pager shows.
const MAX_IN_SUMMARY: usize = 3;

/// Prints the result and returns its exit code, which is always 0 to 3.
pub(super) fn run(path: &Path, selected_jobs: &[String], as_json: bool) -> ExitCode {
    let (state, printed) = match gather(path, selected_jobs) {
        Ok(report) if as_json => (Severity::of(&report.problems), print_json(&json::problems(&report.problems))),
        Ok(report) => (Severity::of(&report.problems), print(&report.plugin_output(Utc::now()))),
        Err(failure) => {
            // Jobs cannot run without the database. Other failures, such as invalid settings, leave the state unknown.
            let state = if failure.is_unavailable() { Severity::Critical } else { Severity::Unknown };
            let printed = match as_json {
                true => print_json(&[json::problem(
                    "check_failed",
                    &Finding::new(state, "check failed", failure.message()),
                )]),
                false => print(&format!("CRONLATCH {} - {}\n", state.label(), sanitize(failure.message()))),
            };
            (state, printed)
        }
    };
    ExitCode::from(printed.map_or(Severity::Unknown, |()| state).code())
}

fn gather(path: &Path, selected_jobs: &[String]) -> Result<Report, Failure> {
    let db = Database::open(path)?;
    let report = db.block_on(async |store| {
        let read = async {
            store.check_schema().await?;
            read_report(store, path, db.config(), selected_jobs).await
        };
        match tokio::time::timeout(TIMEOUT, read).await {
            Ok(report) => Ok(report?),
            Err(_) => Err(Failure::unavailable(format!("the database did not respond within {}", human(TIMEOUT)))),
        }
    });
    // Do not wait for a DNS lookup that hangs.
    db.abandon();
    let report: Report = report?;
    match selected_jobs.iter().find(|job| !report.inputs.has_job(job)) {
        Some(unknown) => Err(Failure::usage(format!(
            "no host has loaded a job named {unknown:?}; `cronlatch next` lists the jobs on this host"
        ))),
        None => Ok(report),
    }
}

impl Report {
    fn plugin_output(&self, now: DateTime<Utc>) -> String {
        let findings = || self.problems.iter().map(|problem| problem.to_finding());
        let more = self.problems.len().saturating_sub(MAX_IN_SUMMARY);
        let mut named: Vec<_> = findings().take(MAX_IN_SUMMARY).map(|finding| finding.short).collect();
        if more > 0 {
            named.push(format!("{more} more"));
        }
        let jobs = counted(self.inputs.names.len(), "job");
        let hosts = self.status.hosts.describe_live();
        let summary = match named.as_slice() {
            [] => format!("{jobs} on {hosts}"),
            named => named.join(", "),
        };
        let detail = |finding: Finding| format!("{}: {}\n", finding.severity.label(), sanitize(&finding.text));
        let details: String = findings().map(detail).chain(self.notes(now)).collect();
        let (label, summary) = (Severity::of(&self.problems).label(), sanitize(&summary));
        format!("CRONLATCH {label} - {summary} | {}\n{details}", self.performance_data())
    }

    fn notes(&self, now: DateTime<Utc>) -> impl Iterator<Item = String> {
        let paused = self.status.paused.iter().map(move |paused| {
            let by = paused.by.as_deref().map_or_default(|by| format!(" by {by}"));
            let until = paused.until.map_or_default(|until| format!(", until {}", timestamp::display(until)));
            let since = timestamp::relative(paused.from.min(now), now);
            format!("paused: {}\n", sanitize(&format!("{}{by}, {since}{until}", paused.job)))
        });
        let muted = self.inputs.mutes.iter().map(|mute| {
            let text = format!("{} {}", mute.job, describe_mute(mute));
            format!("muted: {}\n", sanitize(&text))
        });
        let drained = self.status.drains.iter().map(|drain| {
            let text = format!("{} {}", drain.host, drain.describe());
            format!("drained: {}\n", sanitize(&text))
        });
        let not_loaded = self.drift.as_ref().and_then(Drift::warning);
        paused
            .chain(muted)
            .chain(drained)
            .chain(not_loaded.map(|warning| format!("not loaded: {}\n", sanitize(&warning))))
    }

    /// Formats performance data as the plugin guidelines require, with no whitespace within an item.
    fn performance_data(&self) -> String {
        let ClusterStatus { hosts, open, paused, .. } = &self.status;
        let in_state = |state| open.iter().filter(|run| run.state == state).count();
        let of_kinds = |kinds: &[Kind]| self.problems.iter().filter(|problem| kinds.contains(&problem.kind)).count();
        let values = [
            ("hosts", hosts.live.len(), ";;1:"),
            ("dead_hosts", of_kinds(&[Kind::DeadHost]), ";0"),
            ("jobs", self.inputs.names.len(), ""),
            ("overdue", of_kinds(&[Kind::Overdue]), ";;0"),
            ("failed", of_kinds(&[Kind::Failed, Kind::Interrupted, Kind::Missed]), ";0"),
            ("paused", paused.len(), ""),
            ("running", in_state(RunState::Running) + in_state(RunState::Claimed) - self.orphans.ids().count(), ""),
            ("waiting", in_state(RunState::Waiting), ""),
        ];
        values.map(|(name, value, thresholds)| format!("{name}={value}{thresholds}")).join(" ")
    }
}

/// Replaces line breaks, and `|`, which would start the performance data.
fn sanitize(text: &str) -> String {
    text.replace('|', "/").replace(['\n', '\r'], " ")
}
