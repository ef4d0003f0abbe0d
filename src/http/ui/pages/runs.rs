//! The run history page, and the run list that the job page also uses.

use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use chrono::{DateTime, Utc};
use chrono_tz::Tz;
use maud::{Markup, html};

use crate::http::ui::data::jobs::JobIndex;
use crate::http::ui::data::recent::load_runs;
use crate::http::ui::data::runs::{RUNS_PER_PAGE, RunListQuery};
use crate::http::ui::fields::Fields;
use crate::http::ui::html::components::outage_banner;
use crate::http::ui::html::layout::{NavSection, Page};
use crate::http::ui::html::run_table::{JobColumn, run_table};
use crate::http::ui::live::Topic;
use crate::http::ui::paths::{job_path, link, with_query};
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::job::JobName;
use crate::operator::history::line::Line;
use crate::trigger::{RangeKind, RunId, RunState};

const PATH: &str = "/runs";

pub async fn runs_page(State(ui): State<Arc<UiState>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Response {
    let query = RunListQuery::from_fields(&Fields::from_query(&uri));
    let latest = ui.data.poller.fresh_for(&viewer).await;
    let (now, snapshot) = (ui.clock.now(), latest.snapshot.as_deref());
    let found = load_runs(&ui, &latest, &query).await;
    let plan = ui.data.plan();
    let index = JobIndex::new(&plan, snapshot);
    let is_empty = found.as_ref().is_some_and(|found| found.is_empty());
    let unknown = query.job.as_ref().filter(|job| is_empty && !index.contains(job));
    Page::new(&ui, &viewer, NavSection::Runs, "Runs").live(Topic::All.stream_url(snapshot)).render(html! {
        (outage_banner(&latest, now))
        section.part aria-label="Runs" {
            form.filter method="get" action=(link(PATH)) role="search" {
                label { "Job" input type="text" name="job" value=[query.job.as_ref().map(JobName::as_str)]; }
                (state_select(query.state.as_deref()))
                button { "Filter" }
            }
            #runs data-part {
                @match unknown {
                    Some(job) => p.soft { (index.not_found(job)) },
                    None => (run_list(found.as_deref(), &query, JobColumn::Shown, ui.timezone, now)),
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

/// Renders the runs as a table with pagination links.
pub fn run_list(
    found: Option<&Vec<Line>>,
    query: &RunListQuery,
    job_column: JobColumn,
    zone: Tz,
    now: DateTime<Utc>,
) -> Markup {
    let Some(found) = found else { return html! { p.soft { "Cannot load the run history." } } };
    let last = found.iter().rev().find_map(|line| line.entry.id()).filter(|_| found.len() >= RUNS_PER_PAGE as usize);
    html! {
        @if found.is_empty() { p.soft { "No runs found." } } @else { (run_table(found, job_column, zone, now)) }
        @if query.before.is_some() || last.is_some() {
            nav.pages aria-label="Run list pages" {
                @if query.before.is_some() { a href=(page_url(query, job_column, None)) { "Newest" } }
                @if let Some(last) = last { a rel="next" href=(page_url(query, job_column, Some(last))) { "Older" } }
            }
        }
    }
}

/// A list without a job column is on that job's page.
fn page_url(query: &RunListQuery, job_column: JobColumn, before: Option<RunId>) -> String {
    let (job, before) = (query.job.as_ref().map(JobName::as_str), before.map(|run| run.to_string()));
    let fields = [("job", job), ("state", query.state.as_deref()), ("before", before.as_deref())];
    let Some(job) = job.filter(|_| job_column == JobColumn::Hidden) else { return with_query(PATH, &fields) };
    // The state is a known name and the run is a UUID, so neither needs encoding.
    let pairs: Vec<_> = fields[1..].iter().filter_map(|(name, value)| Some(format!("{name}={}", (*value)?))).collect();
    if pairs.is_empty() { job_path(job) } else { format!("{}?{}", job_path(job), pairs.join("&")) }
}
