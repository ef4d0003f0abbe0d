//! One job: how it fares, when it runs, what it has come to.

use std::sync::Arc;

use axum::Extension;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::{StatusCode, Uri};
use axum::response::Response;
use chrono::{DateTime, Datelike, Utc};
use chrono_tz::Tz;
use maud::{Markup, html};

use super::fields::Fields;
use super::listing::{Known, Roster};
use super::live::News;
use super::overview::away;
use super::pieces::{job_path, run_path, state, when};
use super::runs::{Question, list, read, states};
use super::{Page, Place, Viewer, forms};
use crate::clock::human;
use crate::http::app::App;
use crate::http::problem::Problem;
use crate::job::tzdata;
use crate::job::{Job, JobName};
use crate::operator::when::{json, people};
use crate::store::PausedJob;

/// So many coming instants are told.
const COMING: usize = 5;

/// A job's page.
pub async fn page(
    State(app): State<Arc<App>>,
    Extension(viewer): Extension<Viewer>,
    name: Result<Path<String>, PathRejection>,
    uri: Uri,
) -> Result<Response, Problem> {
    let unknown = |said: String| Problem::new(StatusCode::NOT_FOUND, said);
    let Path(name) = name.map_err(|error| unknown(error.body_text()))?;
    let name = JobName::new(name).map_err(|error| unknown(error.to_string()))?;
    let seen = app.pages.fresh().await;
    let (now, plan, look) = (app.clock.now(), app.pages.plan(), seen.look.as_deref());
    let roster = Roster::new(&plan, look);
    let fields = Fields::of(&uri);
    let question = Question { job: Some(name.clone()), ..Question::of(&fields) };
    let path = job_path(name.as_str());
    let found = read(&app, seen.number(), &question).await;
    if look.is_some() && !roster.has(&name) && found.as_ref().is_some_and(|found| found.is_empty()) {
        return Err(unknown(roster.not_found(&name)));
    }
    let known = roster.known(&name);
    Ok(Page::new(&app, &viewer, Place::Elsewhere, name.as_str()).live(News::Job(name.clone()).address(look)).with(html! {
        (away(&seen, now))
        .columns {
            section #job .part.side data-part aria-label="Job details" {
                @if let Some(description) = known.job.and_then(|job| job.description.as_ref()) { p { (description) } }
                (standing(&known, now))
                (schedule(&viewer, &known, now))
                .acts {
                    (forms::trigger(&viewer, name.as_str(), known.job.map(AsRef::as_ref), known.paused.is_some(), &path))
                    @if known.paused.is_some() { (forms::resume(&viewer, name.as_str(), &path)) }
                    @else { (forms::pause(&viewer, name.as_str(), &path)) }
                }
            }
            div {
                section.part aria-labelledby="runs-title" {
                    h2 #runs-title { "Runs" }
                    form.filter method="get" action=(path) role="search" {
                        (states(question.state.as_deref()))
                        button { "Filter" }
                    }
                    #runs data-part { (list(found.as_deref(), &question, &path, now)) }
                }
            }
        }
    }))
}

/// How it fares now.
fn standing(known: &Known<'_>, now: DateTime<Utc>) -> Markup {
    html! {
        @if let Some(paused) = known.paused { (pause(paused, now)) }
        @if known.is_overdue {
            p {
                span.state data-state="overdue" { "overdue" }
                " The job has not succeeded within its " code { "alert_if_no_success" } " period."
            }
        }
        dl.facts {
            @for run in &known.open {
                div {
                    dt { "Current run" }
                    dd {
                        a href=(run_path(run.run)) { (state(run.state)) }
                        @if let Some(host) = &run.host { " on " (host) }
                    }
                }
            }
            @for run in &known.outcomes {
                div {
                    dt { "Last run" @if !run.target.as_str().is_empty() { " on " (run.target.as_str()) } }
                    dd {
                        a href=(run_path(run.run)) { (state(run.state)) } " "
                        (when(run.finished_at.unwrap_or(run.scheduled_at).min(now), now))
                    }
                }
            }
        }
    }
}

fn pause(paused: &PausedJob, now: DateTime<Utc>) -> Markup {
    html! {
        p #pause {
            span.state data-state="paused" { "paused" } " " (when(paused.from.min(now), now))
            @if let Some(by) = &paused.by { " by " (by) }
            @if let Some(reason) = &paused.reason { ": " (reason) }
            @if let Some(until) = paused.until { "; resumes " (when(until, now)) }
        }
    }
}

/// What this host's schedule says of it.
fn schedule(viewer: &Viewer, known: &Known<'_>, now: DateTime<Utc>) -> Markup {
    let Some(job) = known.job else {
        return html! { p.soft { "This job is not configured on this host. Other hosts may have it." } };
    };
    let zone = job.schedule.zone();
    html! {
        dl.facts {
            div { dt { "Schedule" } dd { @if job.enabled { (job.ticks_in_words()) } @else { "disabled" } } }
            @if let Some(first) = coming(job, now).first() {
                div {
                    dt { "Next runs" }
                    dd {
                        (when(*first, now))
                        ol.coming { @for at in coming(job, now) { li { time datetime=(json(at)) title=(people(at)) { (told(at, now, zone)) } } } }
                    }
                }
            }
            div { dt { "Lock" } dd { (job.resource) } }
            div { dt { "Runs on" } dd { (job.placement) } }
            @if let Some(timeout) = job.timeout { div { dt { "Timeout" } dd { (human(timeout)) } } }
            @if viewer.sees_output() { div { dt { "Command" } dd { code { (command(job)) } } } }
        }
    }
}

/// By the clocks of the job, with the year where it is another one.
fn told(at: DateTime<Utc>, now: DateTime<Utc>, zone: Tz) -> String {
    let (at, now) = (tzdata::local_time(at, zone), tzdata::local_time(now, zone));
    let format = if at.year() == now.year() { "%a %-d %b, %H:%M:%S" } else { "%a %-d %b %Y, %H:%M:%S" };
    at.format(format).to_string()
}

fn coming(job: &Job, now: DateTime<Utc>) -> Vec<DateTime<Utc>> {
    if !job.enabled {
        return Vec::new();
    }
    std::iter::successors(job.schedule.next_after(now), |at| job.schedule.next_after(*at)).take(COMING).collect()
}

fn command(job: &Job) -> String {
    match &job.command {
        crate::job::Command::Shell(line) => line.clone(),
        crate::job::Command::Argv(words) => words.join(" "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instant_of_another_year_has_its_year() {
        let at = |text: &str| text.parse::<DateTime<Utc>>().expect("an instant");
        let told = |text| told(at(text), at("2026-12-31T22:59:59Z"), Tz::Europe__Berlin);
        assert_eq!(told("2026-12-31T22:59:59Z"), "Thu 31 Dec, 23:59:59");
        assert_eq!(told("2026-12-31T23:00:00Z"), "Fri 1 Jan 2027, 00:00:00");
        assert_eq!(told("2028-01-01T02:00:00Z"), "Sat 1 Jan 2028, 03:00:00");
    }
}
