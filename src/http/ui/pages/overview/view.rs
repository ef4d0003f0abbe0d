//! The state that all sections of the overview share, and the summary and problem list derived from it.

use chrono::{DateTime, Utc};
use maud::{Markup, html};

use crate::clock::counted;
use crate::http::ui::data::snapshot::Snapshot;
use crate::http::ui::html::layout::severity_name;
use crate::http::ui::paths::{job_path, run_path};
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::operator::health::{self, Finding, LocalFiles};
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
    /// Returns the problems of the cluster and of this host's files, most severe first.
    pub fn findings(&self) -> Vec<Finding> {
        let (plan, files) = (self.ui.data.plan(), LocalFiles::Loaded { is_valid: self.ui.data.config_is_valid.get() });
        let local = health::local_problems(files, plan.jobs().map(|job| &**job), &self.snapshot.jobs, self.now);
        health::with(self.snapshot.problems.clone(), local).into_iter().map(|problem| problem.finding).collect()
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

pub fn problems_section(findings: &[Finding]) -> Markup {
    html! {
        section #wrong data-part aria-label=[(!findings.is_empty()).then_some("Problems")] {
            @if !findings.is_empty() {
                ul.findings {
                    @for finding in findings.iter().take(MAX_PROBLEMS) { (item(finding)) }
                    @if findings.len() > MAX_PROBLEMS {
                        li data-severity="warning" { a href="/?state=wrong#jobs" { (findings.len() - MAX_PROBLEMS) " more" } }
                    }
                }
            }
        }
    }
}

fn item(finding: &Finding) -> Markup {
    let path = finding.run.map(run_path).or_else(|| finding.job.as_deref().map(job_path));
    html! {
        li data-severity=(severity_name(finding.severity)) {
            strong { @if let Some(path) = path { a href=(path) { (finding.short) } } @else { (finding.short) } }
            " "
            span.soft { (finding.text) }
        }
    }
}
