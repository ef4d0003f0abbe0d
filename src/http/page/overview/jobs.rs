//! The list of jobs.

use std::collections::HashMap;

use chrono::{DateTime, Utc};
use maud::{Markup, html};

use crate::clock::counted;
use crate::http::app::App;
use crate::http::page::listing::{A_PAGE, Fares, Filter, Known, Roster};
use crate::http::page::pieces::{address, job, run_path, state, when};
use crate::job::JobName;
use crate::operator::fate::{explained, took};
use crate::operator::when::people;
use crate::store::RunRow;

/// So many runs are in the strip of a job.
const STRIP: u32 = 16;

/// Fewer jobs than this are looked through by eye.
const MANY: usize = 10;

/// Jobs, each with its last outcome, its next instant and its newest runs.
pub async fn part(
    app: &App,
    roster: &Roster<'_>,
    filter: &Filter,
    (look, now): (Option<u64>, DateTime<Utc>),
) -> Markup {
    let (page, all) = roster.page(filter);
    let names: Vec<JobName> = page.iter().map(|known| known.name.clone()).collect();
    let question = app.store.newest_of_each(&names, STRIP);
    let runs = if names.is_empty() { None } else { app.pages.strips.ask(look, names.clone(), question).await };
    let mut strips: HashMap<&str, Vec<&RunRow>> = HashMap::new();
    runs.iter().flat_map(|runs| runs.iter()).for_each(|run| strips.entry(&run.job).or_default().push(run));
    html! {
        section #jobs .part aria-labelledby="jobs-title" {
            h2 #jobs-title { "Jobs" }
            @if roster.len() > MANY || filter.is_narrow() { (search(filter)) }
            #job-list data-part {
                @if page.is_empty() { p.soft { "No jobs found." } } @else {
                    table.rows .jobs {
                        thead {
                            tr {
                                th scope="col" { "Job" }
                                th scope="col" { "Schedule" }
                                th scope="col" { "Last run" }
                                th scope="col" { "Next run" }
                                th scope="col" { "Recent runs" }
                            }
                        }
                        tbody {
                            @for known in &page { (row(known, strips.get(known.name.as_str()), now)) }
                        }
                    }
                }
                (pages(filter, all))
            }
        }
    }
}

fn search(filter: &Filter) -> Markup {
    html! {
        form.filter method="get" action="/#jobs" role="search" {
            label { "Job" input type="search" name="job" value=(filter.name); }
            label {
                "State"
                select name="state" {
                    option value="" { "any" }
                    @for (_, word, words) in Fares::ALL {
                        option value=(word) selected[filter.fares.is_some_and(|(_, chosen)| chosen == word)] { (words) }
                    }
                }
            }
            button { "Filter" }
        }
    }
}

fn row(known: &Known<'_>, strip: Option<&Vec<&RunRow>>, now: DateTime<Utc>) -> Markup {
    let next = known.job.filter(|job| job.enabled).and_then(|job| job.schedule.next_after(now));
    html! {
        tr data-job=(known.name) {
            th scope="row" { (job(known.name.as_str())) }
            td.ticks { @if let Some(job) = known.job { (job.ticks_in_words()) } }
            td.last {
                @if let Some(run) = known.last() {
                    a href=(run_path(run.run)) { (state(run.state)) }
                    " "
                    small.soft { (when(run.finished_at.unwrap_or(run.scheduled_at).min(now), now)) }
                } @else { span.soft { "no result yet" } }
                @if known.is_overdue { " " span.state data-state="overdue" { "overdue" } }
            }
            td.next {
                @if known.paused.is_some() { span.state data-state="paused" { "paused" } }
                @else if known.job.is_some_and(|job| !job.enabled) { span.soft { "disabled" } }
                @else if let Some(next) = next { (when(next, now)) }
                @else if known.job.is_none() {
                    span.soft title="This job is not configured on this host." { "not on this host" }
                }
                @else { span.soft { "–" } }
            }
            td.recent { (self::strip(strip.map(Vec::as_slice).unwrap_or_default())) }
        }
    }
}

/// The newest runs, the last on the right. Each is a link, which the pages of the jobs have, too: so nobody has to pass them
/// all with the keyboard.
fn strip(runs: &[&RunRow]) -> Markup {
    html! {
        ol.strip {
            @for run in runs.iter().rev() {
                @let said = in_words(run);
                li { a data-state=(run.state) href=(run_path(run.run)) title=(said) aria-label=(said) tabindex="-1" {} }
            }
        }
    }
}

fn in_words(run: &RunRow) -> String {
    let took = took(run).map(|took| format!(" after {took}")).unwrap_or_default();
    let why = explained(run, run.scheduled_at).map(|why| format!(": {why}")).unwrap_or_default();
    format!("{}, {}{took}{why}", people(run.scheduled_at), run.state)
}

fn pages(filter: &Filter, all: usize) -> Markup {
    let to = |page: usize| {
        let page = page.to_string();
        let name = Some(filter.name.as_str()).filter(|name| !name.is_empty());
        address("/", &[("job", name), ("state", filter.fares.map(|(_, word)| word)), ("page", Some(&page))]) + "#jobs"
    };
    let last = all.div_ceil(A_PAGE);
    html! {
        @if last > 1 {
            nav.pages aria-label="Job list pages" {
                @if filter.page > 1 { a rel="prev" href=(to(filter.page - 1)) { "Previous" } }
                span { "Page " (filter.page) " of " (last) ", " (counted(all, "job")) }
                @if filter.page < last { a rel="next" href=(to(filter.page + 1)) { "Next" } }
            }
        }
    }
}
