//! The page for one job: its status, schedule and run history.

use std::sync::Arc;

use axum::Extension;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::Uri;
use axum::response::Response;
use chrono::{DateTime, Datelike, Utc};
use chrono_tz::Tz;
use maud::{Markup, html};

use super::runs::{load_runs, run_list, state_select};
use crate::clock::human;
use crate::http::problem::Problem;
use crate::http::ui::data::jobs::{JobIndex, JobSummary};
use crate::http::ui::data::runs::RunListQuery;
use crate::http::ui::fields::Fields;
use crate::http::ui::html::components::{finish_time, outage_banner, pause_details, relative_time, state_link};
use crate::http::ui::html::forms;
use crate::http::ui::html::layout::{NavSection, Page, severity_name};
use crate::http::ui::live::Topic;
use crate::http::ui::paths::job_path;
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::job::{Command, Job, JobName, tzdata};
use crate::operator::timestamp::{json, utc};

const UPCOMING_RUNS: usize = 5;

pub async fn job_page(
    State(ui): State<Arc<UiState>>,
    Extension(viewer): Extension<Viewer>,
    name: Result<Path<String>, PathRejection>,
    uri: Uri,
) -> Result<Response, Problem> {
    let Path(name) = name.map_err(|error| Problem::not_found(error.body_text()))?;
    let name = JobName::new(name).map_err(|error| Problem::not_found(error.to_string()))?;
    let latest = ui.data.poller.fresh().await;
    let (now, plan, snapshot) = (ui.clock.now(), ui.data.plan(), latest.snapshot.as_deref());
    let index = JobIndex::new(&plan, snapshot);
    let fields = Fields::from_query(&uri);
    let query = RunListQuery { job: Some(name.clone()), ..RunListQuery::from_fields(&fields) };
    let path = job_path(name.as_str());
    let found = load_runs(&ui, latest.version(), &query).await;
    if snapshot.is_some() && !index.contains(&name) && found.as_ref().is_some_and(|found| found.is_empty()) {
        return Err(Problem::not_found(index.not_found(&name)));
    }
    let summary = index.summary(&name);
    Ok(Page::new(&ui, &viewer, NavSection::Other, name.as_str()).live(Topic::Job(name.clone()).stream_url(snapshot)).render(html! {
        (outage_banner(&latest, now))
        .columns {
            section #job .part.side data-part aria-label="Job details" {
                @if let Some(description) = summary.job.and_then(|job| job.description.as_ref()) { p { (description) } }
                (job_status(&summary, now))
                (schedule(&viewer, &summary, now))
                .acts {
                    (forms::trigger(&viewer, name.as_str(), summary.job.map(AsRef::as_ref), summary.paused.is_some(), &path))
                    @if summary.paused.is_some() { (forms::resume(&viewer, name.as_str(), &path)) }
                    @else { (forms::pause(&viewer, name.as_str(), &path)) }
                }
            }
            div {
                section.part aria-labelledby="runs-title" {
                    h2 #runs-title { "Runs" }
                    form.filter method="get" action=(path) role="search" {
                        (state_select(query.state.as_deref()))
                        button { "Filter" }
                    }
                    #runs data-part { (run_list(found.as_deref(), &query, &path, now)) }
                }
            }
        }
    }))
}

/// Shows the job's problems, its current and last runs and whether it is paused.
fn job_status(summary: &JobSummary<'_>, now: DateTime<Utc>) -> Markup {
    html! {
        @if let Some(paused) = summary.paused { p #pause { span.state data-state="paused" { "paused" } " " (pause_details(paused, now)) } }
        @if !summary.problems.is_empty() {
            ul.findings aria-label="Problems" {
                @for finding in summary.problems.iter().map(|problem| &problem.finding) {
                    li data-severity=(severity_name(finding.severity)) { strong { (finding.short) } " " span.soft { (finding.text) } }
                }
            }
        }
        dl.facts {
            @for run in &summary.open {
                div {
                    dt { "Current run" }
                    dd {
                        (state_link(run))
                        @if let Some(host) = &run.host { " on " (host) }
                    }
                }
            }
            @for run in &summary.outcomes {
                div {
                    dt { "Last run" @if !run.target.as_str().is_empty() { " on " (run.target.as_str()) } }
                    dd {
                        (state_link(run)) " "
                        (finish_time(run, now))
                    }
                }
            }
        }
    }
}

/// Shows the job as this host has it configured.
fn schedule(viewer: &Viewer, summary: &JobSummary<'_>, now: DateTime<Utc>) -> Markup {
    let Some(job) = summary.job else {
        return html! { p.soft { "This job is not configured on this host. Other hosts may have it." } };
    };
    let zone = job.schedule.zone();
    html! {
        dl.facts {
            div { dt { "Schedule" } dd { @if job.enabled { (job.describe_schedule()) } @else { "disabled" } } }
            @if let Some(first) = upcoming_times(job, now).first() {
                div {
                    dt { "Next runs" }
                    dd {
                        (relative_time(*first, now))
                        ol.coming { @for at in upcoming_times(job, now) { li { time datetime=(json(at)) title=(utc(at)) { (format_local(at, now, zone)) } } } }
                    }
                }
            }
            div { dt { "Lock" } dd { (job.resource) } }
            div { dt { "Runs on" } dd { (job.placement) } }
            @if let Some(timeout) = job.timeout { div { dt { "Timeout" } dd { (human(timeout)) } } }
            @if viewer.sees_output { div { dt { "Command" } dd { code { (command(job)) } } } }
        }
    }
}

/// Formats a time in the job's time zone, with the year if it is not the current one.
fn format_local(at: DateTime<Utc>, now: DateTime<Utc>, zone: Tz) -> String {
    let (at, now) = (tzdata::local_time(at, zone), tzdata::local_time(now, zone));
    let format = if at.year() == now.year() { "%a %-d %b, %H:%M:%S" } else { "%a %-d %b %Y, %H:%M:%S" };
    at.format(format).to_string()
}

fn upcoming_times(job: &Job, now: DateTime<Utc>) -> Vec<DateTime<Utc>> {
    if !job.enabled {
        return Vec::new();
    }
    std::iter::successors(job.schedule.next_after(now), |at| job.schedule.next_after(*at)).take(UPCOMING_RUNS).collect()
}

fn command(job: &Job) -> String {
    match &job.command {
        Command::Shell(line) => line.clone(),
        Command::Argv(words) => words.join(" "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_in_another_year_includes_the_year() {
        let at = |text: &str| text.parse::<DateTime<Utc>>().expect("a valid time");
        let format_local = |text| format_local(at(text), at("2026-12-31T22:59:59Z"), Tz::Europe__Berlin);
        assert_eq!(format_local("2026-12-31T22:59:59Z"), "Thu 31 Dec, 23:59:59");
        assert_eq!(format_local("2026-12-31T23:00:00Z"), "Fri 1 Jan 2027, 00:00:00");
        assert_eq!(format_local("2028-01-01T02:00:00Z"), "Sat 1 Jan 2028, 03:00:00");
    }
}
