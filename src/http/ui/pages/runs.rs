//! The run history page, and the run list that the job page also uses.

use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use chrono::{DateTime, Utc};
use maud::{Html, html};

use crate::http::ui::data::jobs::JobIndex;
use crate::http::ui::data::recent::load_runs;
use crate::http::ui::data::runs::{RUNS_PER_PAGE, RunListQuery, RunScope};
use crate::http::ui::data::snapshot::{Snapshot, orphans};
use crate::http::ui::fields::Fields;
use crate::http::ui::html::components::outage_banner;
use crate::http::ui::html::layout::{NavSection, Page};
use crate::http::ui::html::run_table::{JobColumn, run_table};
use crate::http::ui::live::Topic;
use crate::http::ui::paths::{link, with_query};
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::job::{JobName, Tz};
use crate::operator::history::line::Line;
use crate::operator::orphans::Orphans;
use crate::trigger::{RangeKind, RunState};

const PATH: &str = "/runs";

pub async fn runs_page(State(ui): State<Arc<UiState>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Response {
    let fields = Fields::from_query(&uri);
    let latest = ui.data.poller.fresh_for(&viewer).await;
    let (now, snapshot) = (ui.clock.now(), latest.snapshot.as_deref());
    let (page, query) = (Page::new(&ui, &viewer, NavSection::Runs, "Runs"), RunListQuery::from_fields(&fields));
    let form = filter_form(&fields, &query, snapshot);
    let query = match RunScope::parse(&fields, ui.timezone, now) {
        Ok(scope) => RunListQuery { scope, ..query },
        Err(message) => {
            let content = html! { p.note.refused role="alert" { (message) } (form) };
            return (StatusCode::UNPROCESSABLE_ENTITY, page.render(content)).into_response();
        }
    };
    let found = load_runs(&ui, &latest, &query).await;
    let plan = ui.data.plan();
    let index = JobIndex::new(&plan, snapshot);
    let is_empty = found.as_ref().is_some_and(|found| found.is_empty());
    let unknown = query.job.as_ref().filter(|job| is_empty && !index.contains(job));
    let page_url = |before: Option<&str>| {
        let filters = ["job", "state", "host", "since", "until"].map(|name| (name, fields.get(name)));
        with_query(PATH, &[&filters[..], &[("before", before)]].concat())
    };
    page.live(Topic::All.stream_url(snapshot)).render(html! {
        (outage_banner(&latest, ui.timezone, now))
        section.part aria-label="Runs" {
            (form)
            #runs data-part {
                @match unknown {
                    Some(job) => p.soft { (index.not_found(job)) },
                    None => (run_list(found.as_deref(), orphans(snapshot), &query, page_url, JobColumn::Shown, ui.timezone, now)),
                }
            }
        }
    })
}

fn filter_form(fields: &Fields, query: &RunListQuery, snapshot: Option<&Snapshot>) -> Html {
    let hosts = snapshot.into_iter().flat_map(|snapshot| &snapshot.jobs.host_jobs);
    html! {
        form.filter method="get" action=(link(PATH)) role="search" {
            label { "Job" input type="text" name="job" value=[query.job.as_ref().map(JobName::as_str)]; }
            (state_select(query.state.as_deref()))
            label { "Host" input type="text" name="host" value=[fields.get("host")] list="host-names"; }
            datalist #host-names { @for host in hosts { option value=(host.host) {} } }
            label { "From" input type="text" name="since" value=[fields.get("since")] list="periods" placeholder="24h"; }
            datalist #periods { @for time in ["1h", "24h", "7d", "today", "yesterday"] { option value=(time) {} } }
            label { "To" input type="text" name="until" value=[fields.get("until")] placeholder="now"; }
            button { "Filter" }
        }
    }
}

pub fn state_select(selected_state: Option<&str>) -> Html {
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

/// Renders the runs as a table with pagination links. `page_url` is given the value for `before`.
pub fn run_list(
    found: Option<&Vec<Line>>,
    orphans: &Orphans,
    query: &RunListQuery,
    page_url: impl Fn(Option<&str>) -> String,
    job_column: JobColumn,
    zone: Tz,
    now: DateTime<Utc>,
) -> Html {
    let Some(found) = found else { return html! { p.soft { "Cannot load the run history." } } };
    let last = found.iter().rev().find_map(|line| line.entry.id()).filter(|_| found.len() >= RUNS_PER_PAGE as usize);
    html! {
        @if found.is_empty() { p.soft { "No runs found." } } @else { (run_table(found, orphans, job_column, zone, now)) }
        @if query.before.is_some() || last.is_some() {
            nav.pages aria-label="Run list pages" {
                @if query.before.is_some() { a href=(page_url(None)) { "Newest" } }
                @if let Some(last) = last { a rel="next" href=(page_url(Some(&last.to_string()))) { "Older" } }
            }
        }
    }
}
