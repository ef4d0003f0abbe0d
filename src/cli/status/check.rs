//! `cronlatch status --check`: how the jobs fare, for a monitoring system: one line, its figures, and an exit code as
//! Nagios and those after it expect them.
//!
//! What is judged is pure. Paused jobs and drained hosts are as somebody wanted: they are told, and worry nobody.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::super::store::Opened;
use super::super::{Failure, print, when};
use crate::clock::{counted, human};
use crate::config::Loaded;
use crate::operator::time_zones::{Mismatch, TzdataReport};
use crate::operator::verdict::{Finding, Severity, failed, findings};
use crate::operator::{Jobs, Situation};
use crate::store::{SharedStore, StoreError};
use crate::trigger::RunState;

/// Whoever calls gives up after ten seconds.
const WITHIN: Duration = Duration::from_secs(8);

/// So much is said on the first line; a pager shows no more.
const MOST_NAMED: usize = 3;

/// What the tables and this host's files say.
struct Facts {
    situation: Situation,
    jobs: Jobs,
    /// Problems of this host's schedule files.
    problems: usize,
    mismatches: Vec<Mismatch>,
}

/// Prints the verdict, and gives its exit code; never another than 0 to 3.
pub(super) fn run(path: &Path, only: &[String]) -> ExitCode {
    let (state, text) = match gather(path) {
        Ok(facts) => match unknown_job(&facts, only) {
            Some(text) => (Severity::Unknown, line(Severity::Unknown, &text)),
            None => facts.only(only).verdict(Utc::now()),
        },
        // The scheduler can't work without its database; without settings, nobody can say how it fares.
        Err(failure) => {
            let state = if failure.is_unavailable() { Severity::Critical } else { Severity::Unknown };
            (state, line(state, failure.message()))
        }
    };
    match print(&text) {
        Ok(()) => code(state),
        Err(_) => code(Severity::Unknown),
    }
}

fn gather(path: &Path) -> Result<Facts, Failure> {
    let opened = Opened::new(path)?;
    let facts =
        opened.work(async |store| match tokio::time::timeout(WITHIN, Facts::read(store, opened.loaded())).await {
            Ok(facts) => Ok(facts?),
            Err(_) => Err(Failure::unavailable(format!("the database did not respond within {}", human(WITHIN)))),
        });
    // A look-up of a name that hangs is not waited for.
    opened.abandon();
    facts
}

fn unknown_job(facts: &Facts, only: &[String]) -> Option<String> {
    let is_known = |name: &&String| facts.jobs.names.iter().any(|job| job.as_str() == name.as_str());
    let unknown = only.iter().find(|name| !is_known(name))?;
    Some(format!("no host has loaded a job named {unknown:?}; `cronlatch next` lists the jobs on this host"))
}

impl Facts {
    async fn read(store: &SharedStore, loaded: &Loaded) -> Result<Self, StoreError> {
        store.check_schema().await?;
        Ok(Self {
            situation: Situation::read(store).await?,
            jobs: Jobs::read(store).await?,
            problems: loaded.problems.len(),
            mismatches: TzdataReport::read(store, &loaded.jobs).await?.mismatches,
        })
    }

    /// As if there were these jobs alone; all if none is named.
    fn only(mut self, names: &[String]) -> Self {
        if names.is_empty() {
            return self;
        }
        let is_meant = |job: &str| names.iter().any(|name| name == job);
        self.jobs.names.retain(|job| is_meant(job.as_str()));
        self.jobs.outcomes.retain(|run| is_meant(&run.job));
        self.mismatches.retain(|mismatch| mismatch.jobs.iter().any(|job| is_meant(job)));
        let situation = &mut self.situation;
        situation.silences.retain(|silence| is_meant(&silence.job));
        situation.open.retain(|run| is_meant(&run.job));
        situation.paused.retain(|paused| is_meant(&paused.job));
        situation.disagreements.retain(|found| is_meant(&found.job));
        self
    }

    fn verdict(&self, now: DateTime<Utc>) -> (Severity, String) {
        let findings = self.findings(now);
        let state = findings.first().map_or(Severity::Ok, |worst| worst.severity);
        let more = findings.len().saturating_sub(MOST_NAMED);
        let mut named: Vec<_> = findings.iter().take(MOST_NAMED).map(|finding| finding.short.clone()).collect();
        if more > 0 {
            named.push(format!("{more} more"));
        }
        let summary = match named.as_slice() {
            [] => format!(
                "{} on {}",
                counted(self.jobs.names.len(), "job"),
                counted(self.situation.roll.live.len(), "host")
            ),
            named => named.join(", "),
        };
        let details = findings.iter().map(|finding| format!("{}: {}\n", word(finding.severity), plain(&finding.text)));
        let details: String = details.chain(self.notes(now)).collect();
        (state, format!("CRONLATCH {} - {} | {}\n{details}", word(state), plain(&summary), self.figures()))
    }

    fn findings(&self, now: DateTime<Utc>) -> Vec<Finding> {
        let mut findings = findings(&self.situation, &self.jobs.outcomes, now);
        if self.problems > 0 {
            let problems = counted(self.problems, "problem");
            let text = format!("The configuration on this host has {problems}. Run `cronlatch check` for details.");
            findings.push(Finding::new(Severity::Warning, format!("configuration has {problems}"), text));
        }
        findings.extend(self.mismatches.iter().map(|mismatch| {
            Finding::new(
                Severity::Warning,
                format!("outdated time zone rules for {}", mismatch.zone),
                mismatch.to_string(),
            )
        }));
        findings
    }

    fn notes(&self, now: DateTime<Utc>) -> impl Iterator<Item = String> {
        let paused = self.situation.paused.iter().map(move |paused| {
            let by = paused.by.as_deref().map(|by| format!(" by {by}")).unwrap_or_default();
            let until = paused.until.map(|until| format!(", until {}", when::people(until))).unwrap_or_default();
            let since = when::relative(paused.from.min(now), now);
            format!("paused: {}\n", plain(&format!("{}{by}, {since}{until}", paused.job)))
        });
        let drained = self.situation.drains.iter().map(|drain| {
            let text = format!("{} {}", drain.host, drain.in_words());
            format!("drained: {}\n", plain(&text))
        });
        paused.chain(drained)
    }

    /// As the guidelines for plugins have them: no white space within one.
    fn figures(&self) -> String {
        let Situation { roll, open, paused, .. } = &self.situation;
        let in_state = |state| open.iter().filter(|run| run.state == state).count();
        let figures = [
            ("hosts", roll.live.len(), ";;1:"),
            ("dead_hosts", roll.gone.len(), ";0"),
            ("jobs", self.jobs.names.len(), ""),
            ("overdue", self.situation.overdue().count(), ";;0"),
            ("failed", failed(&self.situation, &self.jobs.outcomes).count(), ";0"),
            ("paused", paused.len(), ""),
            ("running", in_state(RunState::Running) + in_state(RunState::Claimed), ""),
            ("waiting", in_state(RunState::Waiting), ""),
        ];
        figures.map(|(name, value, bounds)| format!("{name}={value}{bounds}")).join(" ")
    }
}

/// Behind a bar the figures begin, and a line is a line.
fn plain(text: &str) -> String {
    text.replace('|', "/").replace(['\n', '\r'], " ")
}

fn line(severity: Severity, text: &str) -> String {
    format!("CRONLATCH {} - {}\n", word(severity), plain(text))
}

fn word(severity: Severity) -> &'static str {
    match severity {
        Severity::Ok => "OK",
        Severity::Warning => "WARNING",
        Severity::Critical => "CRITICAL",
        Severity::Unknown => "UNKNOWN",
    }
}

fn code(severity: Severity) -> ExitCode {
    ExitCode::from(match severity {
        Severity::Ok => 0,
        Severity::Warning => 1,
        Severity::Critical => 2,
        Severity::Unknown => 3,
    })
}
