//! The run history page, and the run list that the job page also uses.

use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use chrono::{DateTime, Utc};
use maud::{Markup, html};

use crate::http::ui::data::jobs::JobIndex;
use crate::http::ui::data::runs::{RUNS_PER_PAGE, RunListQuery};
use crate::http::ui::fields::Fields;
use crate::http::ui::html::components::outage_banner;
use crate::http::ui::html::layout::{NavSection, Page};
use crate::http::ui::html::run_table::{JobColumn, run_table};
use crate::http::ui::live::Topic;
use crate::http::ui::paths::with_query;
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::job::JobName;
use crate::operator::history::Entry;
use crate::trigger::{RangeKind, RunId, RunState};

const PATH: &str = "/runs";

pub async fn runs_page(State(ui): State<Arc<UiState>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Response {
    let query = RunListQuery::from_fields(&Fields::from_query(&uri));
    let latest = ui.data.poller.fresh().await;
    let (now, snapshot) = (ui.clock.now(), latest.snapshot.as_deref());
    let found = load_runs(&ui, latest.version(), &query).await;
    let plan = ui.data.plan();
    let index = JobIndex::new(&plan, snapshot);
    let is_empty = found.as_ref().is_some_and(|found| found.is_empty());
    let unknown = query.job.as_ref().filter(|job| is_empty && !index.contains(job));
    Page::new(&ui, &viewer, NavSection::Runs, "Runs").live(Topic::All.stream_url(snapshot)).render(html! {
        (outage_banner(&latest, now))
        section.part aria-label="Runs" {
            form.filter method="get" action=(PATH) role="search" {
                label { "Job" input type="text" name="job" value=[query.job.as_ref().map(JobName::as_str)]; }
                (state_select(query.state.as_deref()))
                button { "Filter" }
            }
            #runs data-part {
                @match unknown {
                    Some(job) => p.soft { (index.not_found(job)) },
                    None => (run_list(found.as_deref(), &query, PATH, now)),
                }
            }
        }
    })
}

pub fn state_select(selected_state: Option<&str>) -> Markup {
    let names = RunState::ALL.iter().map(|state| state.as_str());
    let names = names.chain([RangeKind::Paused, RangeKind::Blackout].map(RangeKind::as_str));
    html! {
        label {
            "State"
            select name="state" {
                option value="" { "any" }
                @for name in names { option value=(name) selected[selected_state == Some(name)] { (name) } }
            }
        }
    }
}

/// Returns `None` if the database is unreachable and nothing is cached.
pub async fn load_runs(ui: &UiState, version: Option<u64>, query: &RunListQuery) -> Option<Arc<Vec<Entry>>> {
    ui.data.run_lists.get_or_load(version, query.clone(), query.load(&ui.store)).await
}

/// Renders the runs as a table with pagination links.
pub fn run_list(found: Option<&Vec<Entry>>, query: &RunListQuery, path: &str, now: DateTime<Utc>) -> Markup {
    let Some(found) = found else { return html! { p.soft { "Cannot load the run history." } } };
    let job_column = if path == PATH { JobColumn::Shown } else { JobColumn::Hidden };
    let last = found.iter().rev().find_map(Entry::id).filter(|_| found.len() >= RUNS_PER_PAGE as usize);
    html! {
        @if found.is_empty() { p.soft { "No runs found." } } @else { (run_table(found, job_column, now)) }
        @if query.before.is_some() || last.is_some() {
            nav.pages aria-label="Run list pages" {
                @if query.before.is_some() { a href=(page_url(query, path, None)) { "Newest" } }
                @if let Some(last) = last { a rel="next" href=(page_url(query, path, Some(last))) { "Older" } }
            }
        }
    }
}

fn page_url(query: &RunListQuery, path: &str, before: Option<RunId>) -> String {
    let job = query.job.as_ref().map(JobName::as_str).filter(|_| path == PATH);
    let before = before.map(|run| run.to_string());
    with_query(path, &[("job", job), ("state", query.state.as_deref()), ("before", before.as_deref())])
}
