//! The page for one job: its status, definition, durations and run history.

use std::cmp::Reverse;
use std::sync::Arc;

use axum::Extension;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::Uri;
use axum::response::Response;
use chrono::{DateTime, Utc};
use maud::{Html, html};

use super::activity::{self, activity_table};
use super::job_definition::definition;
use super::job_output::latest_output;
use super::runs::{run_list, state_select};
use crate::http::problem::Problem;
use crate::http::ui::data::jobs::{JobIndex, JobSummary};
use crate::http::ui::data::recent::{RecentRuns, load_activity, load_omitted_streaks, load_runs};
use crate::http::ui::data::runs::{RUNS_PER_PAGE, RunListQuery};
use crate::http::ui::data::snapshot::SnapshotState;
use crate::http::ui::fields::Fields;
use crate::http::ui::html::components::{
    absolute_time, outage_banner, pause_details, relative_time, short_time, state_link,
};
use crate::http::ui::html::duration_chart::{duration_chart, duration_of};
use crate::http::ui::html::forms;
use crate::http::ui::html::layout::{NavSection, Page};
use crate::http::ui::html::linked_text::linked_text;
use crate::http::ui::html::notes::pause_window;
use crate::http::ui::html::problems::ProblemList;
use crate::http::ui::html::prose::with_local_times;
use crate::http::ui::html::run_table::JobColumn;
use crate::http::ui::html::triggers::{last_trigger, next_trigger};
use crate::http::ui::live::Topic;
use crate::http::ui::paths::{add_query, job_path, with_query};
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::job::{JobName, Tz};
use crate::operator::activity::latest_of;
use crate::operator::failure_streaks;
use crate::operator::history::Entry;
use crate::operator::history::line::Line;
use crate::operator::pause::planned_for;
use crate::store::RunRow;
use crate::trigger::RunState;

const UPCOMING_RUNS: usize = 5;

/// If the newest page of the history has fewer durations, as for a job that is mostly skipped, older ones are read.
const MIN_DURATIONS: usize = 10;

pub async fn job_page(
    State(ui): State<Arc<UiState>>,
    Extension(viewer): Extension<Viewer>,
    name: Result<Path<String>, PathRejection>,
    uri: Uri,
) -> Result<Response, Problem> {
    let Path(name) = name.map_err(|error| Problem::not_found(error.body_text()))?;
    let name = JobName::new(name).map_err(|error| Problem::not_found(error.to_string()))?;
    let latest = ui.data.poller.fresh_for(&viewer).await;
    let (now, plan, snapshot) = (ui.clock.now(), ui.data.plan(), latest.snapshot.as_deref());
    let index = JobIndex::new(&plan, snapshot);
    let query = RunListQuery { job: Some(name.clone()), ..RunListQuery::from_fields(&Fields::from_query(&uri)) };
    let path = job_path(name.as_str());
    let found = load_runs(&ui, &latest, &query).await;
    let summary = index.summary(&name);
    let is_known = index.contains(&name) || !summary.problems.is_empty();
    if snapshot.is_some() && !is_known && found.as_ref().is_some_and(|found| found.is_empty()) {
        return Err(Problem::not_found(index.not_found(&name)));
    }
    let zone = ui.timezone;
    let problems =
        snapshot.map(|snapshot| ProblemList { viewer: &viewer, snapshot, zone, back: &path, links_to_forms: false });
    let page_url =
        |before: Option<&str>| add_query(path.clone(), &[("state", query.state.as_deref()), ("before", before)]);
    // If the database did not answer, further queries would only delay the page.
    let (recent, timed) = if found.is_some() {
        let recent = RecentRuns::load(&ui, &latest, std::slice::from_ref(&name)).await;
        (recent, timed_runs(&ui, &latest, &name).await)
    } else {
        (RecentRuns::default(), None)
    };
    let entries = if found.is_some() { load_activity(&ui, &latest, &latest_of(&name)).await } else { None };
    let may_be_failing = found.is_some() && !summary.problems.is_empty();
    let streaks = if may_be_failing { load_omitted_streaks(&ui, &latest, &name).await } else { None };
    let output = latest_output(&ui, &viewer, &latest, &summary, timed.as_deref(), now).await;
    Ok(Page::new(&ui, &viewer, NavSection::Other, name.as_str()).live(Topic::Job(name.clone()).stream_url(snapshot)).render(html! {
        (outage_banner(&latest, ui.timezone, now))
        section #job .part data-part aria-label="State" {
            @if let Some(description) = summary.job.and_then(|job| job.description.as_ref()) {
                p { (linked_text(description)) }
            }
            @for streak in streaks.iter().flat_map(|streaks| streaks.iter()) {
                p { "The job " (with_local_times(&failure_streaks::describe(streak), zone)) "." }
            }
            (job_status(&summary, &recent, problems, zone, now))
            .acts {
                @if summary.job.is_none_or(|job| job.enabled) {
                    (forms::trigger(&viewer, name.as_str(), summary.job.map(AsRef::as_ref), summary.paused.is_some(), &path))
                }
                @if summary.paused.is_some() { (forms::resume(&viewer, name.as_str(), &path)) }
                @else { (forms::pause(&viewer, name.as_str(), &path)) }
                @if summary.mute.is_some() { (forms::unmute(&viewer, name.as_str(), &path)) }
                @else { (forms::mute(&viewer, name.as_str(), &path)) }
            }
        }
        .columns {
            div {
                (output)
                section.part aria-labelledby="runs-title" {
                    h2 #runs-title { "Runs" }
                    form.filter method="get" action=(path) role="search" {
                        (state_select(query.state.as_deref()))
                        button { "Filter" }
                    }
                    #runs data-part { (run_list(found.as_deref(), summary.orphans, &query, page_url, JobColumn::Hidden, zone, now)) }
                }
            }
            div {
                section #durations .part data-part aria-labelledby="durations-title" {
                    h2 #durations-title { "Durations" }
                    @match &timed {
                        Some(runs) => (duration_chart(runs.iter(), zone)),
                        None => p.soft { "Cannot load the run history." },
                    }
                }
                section #definition .part data-part aria-labelledby="definition-title" {
                    h2 #definition-title { "Definition" }
                    (definition(&viewer, &summary, &plan, snapshot))
                }
            }
        }
        section #activity .part data-part aria-labelledby="activity-title" {
            h2 #activity-title { "Latest activity" }
            (activity_table(entries.as_deref(), zone, now))
            p { a href=(with_query(activity::PATH, &[("job", Some(name.as_str()))])) { "All activity of this job" } }
        }
    }))
}

/// Returns recent runs that have a duration, newest first, whichever part of the history the page lists.
async fn timed_runs(ui: &UiState, latest: &SnapshotState, job: &JobName) -> Option<Vec<RunRow>> {
    let mut runs = Vec::new();
    for state in [None, Some(RunState::Succeeded), Some(RunState::Failed)] {
        let name = state.map(|state| state.as_str().to_owned());
        let query = RunListQuery { job: Some(job.clone()), state: name, ..RunListQuery::default() };
        let found = load_runs(ui, latest, &query).await?;
        runs.extend(found.iter().filter_map(Line::run).filter(|run| duration_of(run).is_some()).cloned());
        if state.is_none() && (runs.len() >= MIN_DURATIONS || found.len() < RUNS_PER_PAGE as usize) {
            break;
        }
    }
    runs.sort_by_key(|run| Reverse((run.scheduled_at, run.run)));
    runs.dedup_by_key(|run| run.run);
    Some(runs)
}

/// Shows the job's problems, whether it is paused, and its current, last and next runs.
fn job_status(
    summary: &JobSummary<'_>,
    recent: &RecentRuns,
    problems: Option<ProblemList<'_>>,
    zone: Tz,
    now: DateTime<Utc>,
) -> Html {
    let time = |at: DateTime<Utc>| relative_time(at.min(now), zone, now);
    let last = recent.last_trigger(summary.name).and_then(Entry::id);
    let planned = Vec::from_iter(planned_for(summary.windows, summary.name.as_str()));
    let upcoming = Vec::from_iter(summary.upcoming_times(now).take(UPCOMING_RUNS));
    html! {
        @if let Some(paused) = summary.paused {
            p #pause { span.state data-state="paused" { "paused" } " " (pause_details(paused, zone, now)) }
        }
        @if let Some(mute) = summary.mute {
            p #mute {
                span.state data-state="muted" { "muted" } " until " (absolute_time(mute.until, zone)) " by " (mute.by)
                @if let Some(reason) = &mute.reason { ": " (reason) }
            }
        }
        @if let Some(list) = problems {
            @if !planned.is_empty() {
                ul.plain { @for window in &planned { (pause_window(list.viewer, window, zone, list.back)) } }
            }
            @if !summary.problems.is_empty() {
                ul.findings aria-label="Problems" { @for problem in &summary.problems { (list.item(problem)) } }
            }
        }
        dl.facts.glance {
            @for run in &summary.open {
                div { dt { "Current run" } dd { (state_link(run, summary.orphans)) @if let Some(host) = &run.host { " on " (host) } } }
            }
            div { dt { "Last trigger" } dd { (last_trigger(summary, recent, time)) } }
            @for run in summary.outcomes.iter().filter(|run| Some(run.run) != last || !run.target.as_str().is_empty()) {
                div {
                    dt { "Last result" @if !run.target.as_str().is_empty() { " on " (run.target.as_str()) } }
                    dd { (state_link(run, summary.orphans)) " " (time(run.finished_at.unwrap_or(run.scheduled_at))) }
                }
            }
            div {
                dt { "Next runs" }
                dd {
                    (next_trigger(summary, zone, now))
                    @if !upcoming.is_empty() {
                        @if summary.paused.is_some() { small.soft.below { "then at" } }
                        ol.coming { @for at in upcoming { li { (short_time(at, zone, now)) } } }
                    }
                }
            }
        }
    }
}
