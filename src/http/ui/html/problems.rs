//! A problem as the overview and a job's page show it, with actions in place of advice for the command line.

use chrono_tz::Tz;
use maud::{Markup, html};

use super::causes::cause_first;
use super::forms;
use super::layout::severity_name;
use super::prose::prose;
use crate::http::ui::data::snapshot::Snapshot;
use crate::http::ui::paths::{job_path, run_path};
use crate::http::ui::viewer::Viewer;
use crate::operator::health::{Finding, Kind, Problem};

/// What the problems of a page are rendered with.
#[derive(Clone, Copy)]
pub struct ProblemList<'a> {
    pub viewer: &'a Viewer,
    pub snapshot: &'a Snapshot,
    pub zone: Tz,
    /// The page that an action returns to.
    pub back: &'a str,
    /// Whether Rerun is a link to the page that has the form, which keeps a long list small.
    pub links_to_forms: bool,
}

impl ProblemList<'_> {
    pub fn item(self, Problem { kind, finding, .. }: &Problem) -> Markup {
        let path = finding.run.map(run_path).or_else(|| finding.job.as_deref().map(job_path));
        let output = finding.run.filter(|_| *kind != Kind::Missed);
        // The advice is the last sentence. A pending rerun has replaced it.
        let cause = finding.text.rsplit_once(". ").filter(|(_, advice)| advice.contains("`cronlatch "));
        let rerun = cause.and_then(|_| self.rerun_form(*kind, finding));
        let text = match cause {
            Some((cause, _)) if rerun.is_some() || *kind == Kind::TooShort => format!("{cause}."),
            _ => finding.text.clone(),
        };
        let text = match (kind, text.split_once(" Run `cronlatch rerun ")) {
            (Kind::UpstreamFailed, Some((cause, _))) => format!("{cause} Rerun that trigger to repair the chain."),
            _ => text,
        };
        html! {
            li data-severity=(severity_name(finding.severity)) {
                p {
                    strong { @if let Some(path) = &path { a href=(path) { (finding.short) } } @else { (finding.short) } }
                    " "
                    span.soft { (prose(&cause_first(*kind, &text), finding.run, self.zone)) }
                }
                @if let Some(run) = output { a href={ (run_path(run)) "#output" } { "Output" } }
                @match (rerun, self.links_to_forms) {
                    (Some(form), false) => (form),
                    (Some(_), true) if self.viewer.can_write() => a href=[path] { "Rerun" },
                    _ => {},
                }
            }
        }
    }

    fn rerun_form(self, kind: Kind, finding: &Finding) -> Option<Markup> {
        match (kind, finding.run) {
            (Kind::Failed | Kind::Interrupted | Kind::Missed, Some(run)) => {
                Some(forms::rerun(self.viewer, run, self.back))
            }
            (Kind::Missed, None) => {
                let job = finding.job.as_deref()?;
                // The summary names the host if the job runs on every host.
                let is_on = |host: &str| host.is_empty() || finding.short.starts_with(&format!("{job} on {host} "));
                let line =
                    self.snapshot.jobs.missed.iter().find(|it| it.job() == job && is_on(it.target().as_str()))?;
                Some(forms::rerun_time(self.viewer, (job, line.target().as_str()), line.counts_for(), self.back))
            }
            _ => None,
        }
    }
}
