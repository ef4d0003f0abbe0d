//! The overview section that lists jobs with their last, next and recent runs.

use chrono::{DateTime, Utc};
use maud::{Markup, html};

use crate::clock::counted;
use crate::http::ui::data::jobs::{JOBS_PER_PAGE, JobFilter, JobIndex, JobStatus, JobSummary, group_by_job};
use crate::http::ui::html::components::{finish_time, job_link, relative_time, state_link};
use crate::http::ui::paths::{run_path, with_query};
use crate::http::ui::state::UiState;
use crate::job::JobName;
use crate::operator::health::Kind;
use crate::operator::run_details::{explain_state, run_duration};
use crate::operator::timestamp::utc;
use crate::store::RunRow;

const RECENT_RUNS: u32 = 16;

/// The filter form is shown only if there are more jobs than this.
const FILTER_THRESHOLD: usize = 10;

pub async fn jobs_section(
    ui: &UiState,
    index: &JobIndex<'_>,
    filter: &JobFilter,
    version: Option<u64>,
    now: DateTime<Utc>,
) -> Markup {
    let (page, total) = index.page(filter);
    let names: Vec<JobName> = page.iter().map(|summary| summary.name.clone()).collect();
    let query = ui.store.newest_of_each(&names, RECENT_RUNS);
    let runs =
        if names.is_empty() { None } else { ui.data.recent_runs.get_or_load(version, names.clone(), query).await };
    let strips = group_by_job(runs.iter().flat_map(|runs| runs.iter()));
    html! {
        section #jobs .part aria-labelledby="jobs-title" {
            h2 #jobs-title { "Jobs" }
            @if index.len() > FILTER_THRESHOLD || filter.is_active() { (filter_form(filter)) }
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
                            @for summary in &page { (row(summary, strips.get(summary.name.as_str()), now)) }
                        }
                    }
                }
                (pagination(filter, total))
            }
        }
    }
}

fn filter_form(filter: &JobFilter) -> Markup {
    html! {
        form.filter method="get" action="/#jobs" role="search" {
            label { "Job" input type="search" name="job" value=(filter.name); }
            label {
                "State"
                select name="state" {
                    option value="" { "any" }
                    @for (_, param, text) in JobStatus::ALL {
                        option value=(param) selected[filter.status.is_some_and(|(_, current)| current == param)] { (text) }
                    }
                }
            }
            button { "Filter" }
        }
    }
}

fn row(summary: &JobSummary<'_>, strip: Option<&Vec<&RunRow>>, now: DateTime<Utc>) -> Markup {
    let next = summary.job.filter(|job| job.enabled).and_then(|job| job.schedule.next_after(now));
    html! {
        tr data-job=(summary.name) {
            th scope="row" { (job_link(summary.name.as_str())) }
            td.ticks { @if let Some(job) = summary.job { (job.describe_schedule()) } }
            td.last {
                @if let Some(run) = summary.last_outcome() {
                    (state_link(run))
                    " "
                    small.soft { (finish_time(run, now)) }
                } @else { span.soft { "no result yet" } }
                @for problem in summary.problems.iter().filter(|problem| problem.kind != Kind::Failed) {
                    @let state = if problem.kind == Kind::Overdue { "overdue" } else { "missed" };
                    " " span.state data-state=(state) title=(problem.finding.text) { (problem.kind.as_str().replace('_', " ")) }
                }
            }
            td.next {
                @if summary.paused.is_some() { span.state data-state="paused" { "paused" } }
                @else if summary.job.is_some_and(|job| !job.enabled) { span.soft { "disabled" } }
                @else if let Some(next) = next { (relative_time(next, now)) }
                @else if summary.job.is_none() {
                    span.soft title="This job is not configured on this host." { "not on this host" }
                }
                @else { span.soft { "–" } }
            }
            td.recent { (run_strip(strip.map(Vec::as_slice).unwrap_or_default())) }
        }
    }
}

/// Shows recent runs with the newest on the right. The links are left out of the tab order because there are many and
/// the job page has them too.
fn run_strip(runs: &[&RunRow]) -> Markup {
    html! {
        ol.strip {
            @for run in runs.iter().rev() {
                @let description = describe(run);
                li { a data-state=(run.state) href=(run_path(run.run)) title=(description) aria-label=(description) tabindex="-1" {} }
            }
        }
    }
}

fn describe(run: &RunRow) -> String {
    let took = run_duration(run).map(|took| format!(" after {took}")).unwrap_or_default();
    let why = explain_state(run, run.scheduled_at).map(|why| format!(": {why}")).unwrap_or_default();
    format!("{}, {}{took}{why}", utc(run.scheduled_at), run.state)
}

fn pagination(filter: &JobFilter, total: usize) -> Markup {
    let page_url = |page: usize| {
        let page = page.to_string();
        let name = Some(filter.name.as_str()).filter(|name| !name.is_empty());
        with_query("/", &[("job", name), ("state", filter.status.map(|(_, param)| param)), ("page", Some(&page))])
            + "#jobs"
    };
    let last = total.div_ceil(JOBS_PER_PAGE);
    html! {
        @if last > 1 {
            nav.pages aria-label="Job list pages" {
                @if filter.page > 1 { a rel="prev" href=(page_url(filter.page - 1)) { "Previous" } }
                span { "Page " (filter.page) " of " (last) ", " (counted(total, "job")) }
                @if filter.page < last { a rel="next" href=(page_url(filter.page + 1)) { "Next" } }
            }
        }
    }
}
