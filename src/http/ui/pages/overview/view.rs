//! The state that all sections of the overview share, and the summary and problem list derived from it.

use chrono::{DateTime, Utc};
use maud::{Markup, html};

use crate::clock::counted;
use crate::http::ui::data::snapshot::Snapshot;
use crate::http::ui::html::components::{finish_time, run_reason};
use crate::http::ui::html::layout::severity_name;
use crate::http::ui::paths::{job_path, run_path};
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::operator::health::{Finding, Severity, findings};
use crate::trigger::RunState;

/// The job list shows the rest.
const MAX_PROBLEMS: usize = 12;

pub struct Overview<'a> {
    pub ui: &'a UiState,
    pub viewer: &'a Viewer,
    pub snapshot: &'a Snapshot,
    pub now: DateTime<Utc>,
}

impl Overview<'_> {
    /// Returns the cluster's problems, most severe first, followed by this host's configuration errors.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = findings(&self.snapshot.situation, &self.snapshot.jobs.outcomes, self.now);
        if !self.ui.data.config_is_valid.get() {
            let text = "This host's configuration files have errors, so the previous configuration is still in use. \
                        Run `cronlatch check` for details.";
            findings.push(Finding::new(Severity::Warning, format!("invalid configuration on {}", self.ui.host), text));
        }
        findings
    }

    pub fn summary(&self, jobs: usize) -> Markup {
        let situation = &self.snapshot.situation;
        let in_state = |states: &[RunState]| situation.open.iter().filter(|run| states.contains(&run.state)).count();
        let running = in_state(&[RunState::Running, RunState::Claimed]);
        let waiting = in_state(&[RunState::Waiting]) + situation.asked.len();
        let counts = [
            Some(format!("{} on {}", counted(jobs, "job"), counted(situation.roll.live.len(), "host"))),
            Some(format!("{running} running")),
            (waiting > 0).then(|| format!("{waiting} waiting")),
            (!situation.paused.is_empty()).then(|| format!("{} paused", situation.paused.len())),
        ];
        html! { (counts.into_iter().flatten().collect::<Vec<_>>().join(" · ")) }
    }
}

pub fn problems_section(view: &Overview<'_>, findings: &[Finding]) -> Markup {
    html! {
        section #wrong data-part aria-label=[(!findings.is_empty()).then_some("Problems")] {
            @if !findings.is_empty() {
                ul.findings {
                    @for finding in findings.iter().take(MAX_PROBLEMS) { (item(view, finding)) }
                    @if findings.len() > MAX_PROBLEMS {
                        li data-severity="warning" { a href="/?state=wrong#jobs" { (findings.len() - MAX_PROBLEMS) " more" } }
                    }
                }
            }
        }
    }
}

fn item(view: &Overview<'_>, finding: &Finding) -> Markup {
    let path = finding.run.map(run_path).or_else(|| finding.job.as_deref().map(job_path));
    let run = view.snapshot.jobs.outcomes.iter().find(|row| Some(row.run) == finding.run);
    html! {
        li data-severity=(severity_name(finding.severity)) {
            strong { @if let Some(path) = path { a href=(path) { (finding.short) } } @else { (finding.short) } }
            " "
            span.soft {
                // Built from the run instead of `finding.text`, so that the script can update the relative time.
                @if let Some(run) = run {
                    (finish_time(run, view.now))
                    @if let Some(host) = &run.host { " on " (host) }
                    ": " (run_reason(run, view.now))
                } @else { (finding.text) }
            }
        }
    }
}
