//! The overview section that lists jobs with their last, next and recent runs.

use chrono::{DateTime, Utc};
use maud::{Html, html};

use crate::clock::counted;
use crate::http::ui::data::jobs::{JOBS_PER_PAGE, JobFilter, JobIndex, JobStatus, JobSummary};
use crate::http::ui::data::recent::RecentRuns;
use crate::http::ui::data::snapshot::SnapshotState;
use crate::http::ui::html::components::{job_link, relative_time, shown_state, state_link, zoned};
use crate::http::ui::html::prose::with_local_times;
use crate::http::ui::html::triggers::{last_trigger, next_trigger};
use crate::http::ui::paths::{link, run_path, with_query};
use crate::http::ui::state::UiState;
use crate::job::{JobName, Tz};
use crate::operator::health::Kind;
use crate::operator::history::Entry;
use crate::operator::orphans::Orphans;
use crate::operator::run_details::{explain_state, run_duration};
use crate::store::RunRow;
use crate::trigger::RunState;

pub async fn jobs_section(
    ui: &UiState,
    index: &JobIndex<'_>,
    filter: &JobFilter,
    latest: &SnapshotState,
    now: DateTime<Utc>,
) -> Html {
    let (page, total) = index.page(filter);
    let names: Vec<JobName> = page.iter().map(|summary| summary.name.clone()).collect();
    let recent = RecentRuns::load(ui, latest, &names).await;
    let strips = recent.by_job();
    html! {
        section #jobs .part aria-labelledby="jobs-title" {
            h2 #jobs-title { "Jobs" }
            @if index.is_long() || filter.is_active() { (filter_form(filter)) }
            #job-list data-part {
                @if page.is_empty() { p.soft { "No jobs found." } } @else {
                    table.rows .jobs {
                        thead {
                            tr {
                                th scope="col" { "Job" }
                                th scope="col" { "Schedule" }
                                th scope="col" { "Last trigger" }
                                th scope="col" { "Next run" }
                                th scope="col" { "Recent runs" }
                            }
                        }
                        tbody {
                            @for summary in &page { (row(summary, &recent, strips.get(summary.name.as_str()), ui.timezone, now)) }
                        }
                    }
                }
                (pagination(filter, total))
            }
        }
    }
}

fn filter_form(filter: &JobFilter) -> Html {
    html! {
        form.filter method="get" action={ (link("/")) "#jobs" } role="search" {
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

fn row(
    summary: &JobSummary<'_>,
    recent: &RecentRuns,
    strip: Option<&Vec<&RunRow>>,
    zone: Tz,
    now: DateTime<Utc>,
) -> Html {
    let time = |at: DateTime<Utc>| relative_time(at.min(now), zone, now);
    let last = recent.last_trigger(summary.name);
    // A trigger that did not run must not hide the result before it.
    let has_not_run =
        !matches!(last, Some(Entry::Run(run)) if run.started_at.is_some() && run.state != RunState::Cancelled);
    let earlier = summary.last_outcome().filter(|run| has_not_run && Some(run.run) != last.and_then(Entry::id));
    let has_failed =
        |run: Option<&RunRow>| run.is_some_and(|run| matches!(run.state, RunState::Failed | RunState::Lost));
    let is_shown = |kind: Kind| match kind {
        Kind::Failed => has_failed(earlier) || matches!(last, Some(Entry::Run(run)) if has_failed(Some(&**run))),
        Kind::Missed => {
            matches!(last, Some(Entry::Run(run)) if run.state == RunState::Missed)
                || matches!(last, Some(Entry::Range(_)))
        }
        Kind::UpstreamFailed => matches!(last, Some(Entry::Range(_))),
        _ => false,
    };
    html! {
        tr data-job=(summary.name) {
            th scope="row" { (job_link(summary.name.as_str())) }
            td.ticks {
                @if let Some(job) = summary.job {
                    @if job.after.is_empty() { (job.schedule.describe_within(Some(zone))) } @else { (job.describe_schedule()) }
                }
            }
            td.last {
                (last_trigger(summary, recent, time))
                @if let Some(run) = earlier { " " small.soft.below { "before: " (state_link(run, summary.orphans)) } }
                @if let Some(mute) = summary.mute {
                    " " span.state data-state="muted" title={ "until " (zoned(mute.until, zone)) } { "muted" }
                }
                @for problem in summary.problems.iter().filter(|problem| !is_shown(problem.kind)) {
                    @let state = match problem.kind { Kind::Overdue | Kind::Failed => problem.kind.as_str(), _ => "missed" };
                    " " span.state data-state=(state) title=(with_local_times(&problem.message(), zone)) { (problem.kind.as_str().replace('_', " ")) }
                }
            }
            td.next { (next_trigger(summary, zone, now)) }
            td.recent { (run_strip(strip.map_or_default(Vec::as_slice), summary.orphans, zone)) }
        }
    }
}

/// Shows recent runs with the newest on the right. The links are left out of the tab order because there are many and
/// the job page has them too.
fn run_strip(runs: &[&RunRow], orphans: &Orphans, zone: Tz) -> Html {
    html! {
        ol.strip {
            @for run in runs.iter().rev() {
                @let (style, state) = shown_state(run, orphans);
                @let description = describe(run, state, zone);
                li { a data-state=(style) href=(run_path(run.run)) title=(description) aria-label=(description) tabindex="-1" {} }
            }
        }
    }
}

fn describe(run: &RunRow, state: &str, zone: Tz) -> String {
    let took = run_duration(run).map_or_default(|took| format!(" after {took}"));
    let why = explain_state(run, run.scheduled_at).map_or_default(|why| format!(": {why}"));
    format!("{}, {state}{took}{why}", zoned(run.scheduled_at, zone))
}

fn pagination(filter: &JobFilter, total: usize) -> Html {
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
