//! A problem as the overview and a job's page show it, with actions in place of advice for the command line.

use maud::{Html, html};

use super::components::{absolute_time, relative_time, run_link};
use super::forms;
use super::layout::severity_name;
use super::prose::prose;
use crate::http::ui::data::snapshot::Snapshot;
use crate::http::ui::paths::{job_path, run_path};
use crate::http::ui::viewer::Viewer;
use crate::job::Tz;
use crate::operator::health::{Action, Kind, Occasion, Problem};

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
    pub fn item(self, problem: &Problem) -> Html {
        let path = problem.run.map(run_path).or_else(|| problem.job.as_deref().map(job_path));
        let output = problem.run.filter(|_| problem.kind != Kind::Missed);
        html! {
            li data-severity=(severity_name(problem.severity())) {
                p {
                    strong { @if let Some(path) = &path { a href=(path) { (problem.title) } } @else { (problem.title) } }
                    " "
                    span.soft { (self.explanation(problem)) }
                }
                @if let Some(run) = output { a href={ (run_path(run)) "#output" } { "Output" } }
                @match (self.rerun_form(problem), self.links_to_forms) {
                    (Some(form), false) => (form),
                    (Some(_), true) if self.viewer.can_write() => a href=[path] { "Rerun" },
                    _ => {},
                }
            }
        }
    }

    /// The cause comes first, because a phone shows only two lines.
    fn explanation(self, problem: &Problem) -> Html {
        let text = |text: &str| prose(text, problem.run, self.zone);
        let has_cause = !problem.cause.is_empty();
        html! {
            (text(&capitalize(&problem.cause)))
            @if let Some(occasion) = &problem.occasion { @if has_cause { ", " } (self.occasion(occasion)) }
            @if let Some(run) = problem.run { " (run " (run_link(run)) ")" }
            @if has_cause || problem.occasion.is_some() { "." }
            @for note in &problem.notes { " " (text(note)) }
            @if problem.action.is_none() {
                " " (text(&problem.advice))
            } @else if problem.kind == Kind::UpstreamFailed {
                " Rerun that trigger to repair the chain."
            }
        }
    }

    fn occasion(self, occasion: &Occasion) -> Html {
        let now = self.snapshot.at;
        html! {
            @match occasion {
                Occasion::Ended { at, host } => {
                    (relative_time(*at, self.zone, now))
                    @if let Some(host) = host { " on " (host) }
                },
                Occasion::Running { host } => { "on " (host.as_deref().unwrap_or("an unknown host")) },
                Occasion::Due(at) => { "due " (absolute_time(*at, self.zone)) },
                Occasion::Stopped(at) => { "stopped " (relative_time(now.min(*at), self.zone, now)) },
            }
        }
    }

    fn rerun_form(self, problem: &Problem) -> Option<Html> {
        match problem.action.as_ref()? {
            Action::Rerun(run) => Some(forms::rerun(self.viewer, *run, self.back)),
            Action::RerunTime { job, target, at } => {
                Some(forms::rerun_time(self.viewer, (job, target.as_str()), *at, self.back))
            }
            Action::ReadOutput => None,
        }
    }
}

/// Leaves the text alone if it begins with a name, such as a path or `start_deadline`.
fn capitalize(text: &str) -> String {
    let is_word = text.split(' ').next().unwrap_or_default().bytes().all(|byte| byte.is_ascii_lowercase());
    let mut text = text.to_owned();
    if let Some(first) = text.get_mut(..1).filter(|_| is_word) {
        first.make_ascii_uppercase();
    }
    text
}
