//! The state that all sections of the overview share, and the summary and problem list derived from it.

use chrono::{DateTime, Utc};
use maud::{Html, html};

use crate::clock::counted;
use crate::http::ui::data::snapshot::Snapshot;
use crate::http::ui::html::problems::ProblemList;
use crate::http::ui::paths::{link, with_query};
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::operator::health::{self, LocalFiles, Problem};
use crate::trigger::RunState;

/// The other problems are folded away.
const SHOWN_PROBLEMS: usize = 3;

/// Further problems are loaded only on request, because the page is fetched again for every change.
const MAX_PROBLEMS: usize = 200;

/// A longer problem is shortened even on a wide screen, until the fold is opened.
const SHORT_TEXT: usize = 400;

pub struct Overview<'a> {
    pub ui: &'a UiState,
    pub viewer: &'a Viewer,
    pub snapshot: &'a Snapshot,
    pub now: DateTime<Utc>,
}

impl Overview<'_> {
    /// Returns the problems of the cluster and of this host's files, most severe first.
    pub fn problems(&self) -> Vec<Problem> {
        let files = LocalFiles::Loaded { is_valid: self.ui.data.config_is_valid.get() };
        health::with(self.snapshot.problems.clone(), health::local_problems(files))
    }

    pub fn summary(&self, jobs: usize) -> Html {
        let situation = &self.snapshot.situation;
        let in_state = |states: &[RunState]| situation.open.iter().filter(|run| states.contains(&run.state)).count();
        let orphans = self.snapshot.orphans.ids().count();
        let running = in_state(&[RunState::Running, RunState::Claimed]) - orphans;
        let waiting = in_state(&[RunState::Waiting]) + situation.asked.len();
        let counts = [
            Some(format!("{} on {}", counted(jobs, "job"), situation.hosts.describe_live())),
            Some(format!("{running} running")),
            (orphans > 0).then(|| format!("{orphans} with a dead host")),
            (waiting > 0).then(|| format!("{waiting} waiting")),
            (!situation.paused.is_empty()).then(|| format!("{} paused", situation.paused.len())),
        ];
        html! { (counts.into_iter().flatten().collect::<Vec<_>>().join(" · ")) }
    }
}

pub fn problems_section(view: &Overview<'_>, problems: &[Problem], shows_all: bool) -> Html {
    let list = ProblemList {
        viewer: view.viewer,
        snapshot: view.snapshot,
        zone: view.ui.timezone,
        back: &link("/"),
        links_to_forms: false,
    };
    let folded_list = ProblemList { links_to_forms: true, ..list };
    let listed = if shows_all { problems } else { &problems[..problems.len().min(MAX_PROBLEMS)] };
    let (shown, folded) = listed.split_at(listed.len().min(SHOWN_PROBLEMS));
    let is_short = folded.is_empty() && shown.iter().all(|it| it.title.len() + it.message().len() <= SHORT_TEXT);
    html! {
        section #wrong data-part class=[is_short.then_some("short")] aria-label=[(!problems.is_empty()).then_some("Problems")] {
            @if !problems.is_empty() {
                ul.findings { @for problem in shown { (list.item(problem)) } }
                details #more-problems .fold open[shows_all] {
                    summary { @if folded.is_empty() { "Full text" } @else { "All " (problems.len()) " problems" } }
                    @if !folded.is_empty() { ul.findings { @for problem in folded { (folded_list.item(problem)) } } }
                    @if listed.len() < problems.len() {
                        p { a href=(with_query("/", &[("problems", Some("all"))])) { "Show the other " (problems.len() - listed.len()) } }
                    }
                }
            }
        }
    }
}
