//! The history.

use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use chrono::{DateTime, Utc};
use maud::{Markup, html};

use super::fields::Fields;
use super::history::{Of, table};
use super::listing::Roster;
use super::live::News;
use super::overview::away;
use super::pieces::address;
use super::{Page, Place, Viewer};
use crate::http::app::App;
use crate::job::JobName;
use crate::operator::entry::{Entry, ShownState, entries, shown_state};
use crate::operator::history::newest;
use crate::store::{RunFilter, SharedStore, StoreError};
use crate::trigger::{RangeKind, RunId, RunState};

/// So many stand on one page.
const A_PAGE: u32 = 50;

/// Which runs somebody wants to see.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Question {
    /// Of one job.
    pub job: Option<JobName>,
    /// In one state; its word.
    pub state: Option<String>,
    /// The next page.
    pub before: Option<RunId>,
}

/// A page of them.
pub type List = Vec<Entry>;

impl Question {
    /// As an address says it.
    pub fn of(fields: &Fields) -> Self {
        Self {
            job: fields.get("job").and_then(|name| JobName::new(name).ok()),
            state: fields.get("state").filter(|word| shown_state(word).is_ok()).map(str::to_owned),
            before: fields.parsed("before").map(RunId::from_uuid),
        }
    }

    async fn ask(&self, store: &SharedStore) -> Result<List, StoreError> {
        let states: Vec<ShownState> = self.state.iter().filter_map(|word| shown_state(word).ok()).collect();
        let filter = RunFilter { job: self.job.clone(), before: self.before, ..newest(A_PAGE) };
        entries(store, &filter, &states).await
    }

    fn address(&self, path: &str, before: Option<RunId>) -> String {
        let job = self.job.as_ref().map(JobName::as_str).filter(|_| path == PATH);
        let before = before.map(|run| run.to_string());
        address(path, &[("job", job), ("state", self.state.as_deref()), ("before", before.as_deref())])
    }
}

const PATH: &str = "/runs";

/// All runs.
pub async fn page(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Response {
    let question = Question::of(&Fields::of(&uri));
    let seen = app.pages.fresh().await;
    let (now, look) = (app.clock.now(), seen.look.as_deref());
    let found = read(&app, seen.number(), &question).await;
    let plan = app.pages.plan();
    let roster = Roster::new(&plan, look);
    let is_empty = found.as_ref().is_some_and(|found| found.is_empty());
    let unknown = question.job.as_ref().filter(|job| is_empty && !roster.has(job));
    Page::new(&app, &viewer, Place::Runs, "Runs").live(News::All.address(look)).with(html! {
        (away(&seen, now))
        section.part aria-label="Runs" {
            form.filter method="get" action=(PATH) role="search" {
                label { "Job" input type="text" name="job" value=[question.job.as_ref().map(JobName::as_str)]; }
                (states(question.state.as_deref()))
                button { "Filter" }
            }
            #runs data-part {
                @match unknown {
                    Some(job) => p.soft { (roster.not_found(job)) },
                    None => (list(found.as_deref(), &question, PATH, now)),
                }
            }
        }
    })
}

/// A choice of states.
pub fn states(chosen: Option<&str>) -> Markup {
    let words = RunState::ALL.iter().map(|state| state.as_str());
    let words = words.chain([RangeKind::Paused, RangeKind::Blackout].map(RangeKind::as_str));
    html! {
        label {
            "State"
            select name="state" {
                option value="" { "any" }
                @for word in words { option value=(word) selected[chosen == Some(word)] { (word) } }
            }
        }
    }
}

/// A page of runs; `None`: nobody can say.
pub async fn read(app: &App, look: Option<u64>, question: &Question) -> Option<Arc<List>> {
    app.pages.lists.ask(look, question.clone(), question.ask(&app.store)).await
}

/// The same in a table, with the way to the next one.
pub fn list(found: Option<&List>, question: &Question, path: &str, now: DateTime<Utc>) -> Markup {
    let Some(found) = found else { return html! { p.soft { "Cannot load the run history." } } };
    let of = if path == PATH { Of::All } else { Of::One };
    let last = found.iter().rev().find_map(Entry::id).filter(|_| found.len() >= A_PAGE as usize);
    html! {
        @if found.is_empty() { p.soft { "No runs found." } } @else { (table(found, of, now)) }
        @if question.before.is_some() || last.is_some() {
            nav.pages aria-label="Run list pages" {
                @if question.before.is_some() { a href=(question.address(path, None)) { "Newest" } }
                @if let Some(last) = last { a rel="next" href=(question.address(path, Some(last))) { "Older" } }
            }
        }
    }
}
