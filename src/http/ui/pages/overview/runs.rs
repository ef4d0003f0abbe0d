//! The overview sections for running, waiting and blocked runs.

use maud::{Html, html};

use super::view::Overview;
use crate::http::ui::html::components::{
    countdown, elapsed_time, folded_list, job_link, orphan_reason, queue_place, relative_time, run_reason, state_link,
};
use crate::http::ui::html::forms;
use crate::http::ui::html::output::{output_markup, preview};
use crate::http::ui::paths::{link, with_query};
use crate::store::{OpenStart, RunRow, StartedBy};
use crate::trigger::RunState;

/// The run history shows the rest.
const MAX_RUNS: usize = 30;

/// Lists active runs, with the last output lines of those on this host.
pub fn running_section(view: &Overview<'_>) -> Html {
    let open = &view.snapshot.situation.open;
    let running: Vec<_> = open.iter().filter(|run| run.state != RunState::Waiting).collect();
    html! {
        section #running .part data-part aria-labelledby="running-title" {
            h2 #running-title { "Running now" }
            @if running.is_empty() { p.soft { "No jobs are running." } }
            (folded_list("more-running", &Vec::from_iter(running.iter().take(MAX_RUNS).map(|run| running_item(view, run)))))
            (more_link(running.len(), RunState::Running))
        }
    }
}

/// The output element is present even if the run is elsewhere, because the event stream may come from that host.
fn running_item(view: &Overview<'_>, run: &RunRow) -> Html {
    let since = run.started_at.or(run.claimed_at).unwrap_or(run.scheduled_at);
    html! {
        li data-run=(run.run) {
            .line {
                (state_link(run, &view.snapshot.orphans))
                (job_link(&run.job))
                span.soft {
                    @if let Some(host) = &run.host { "on " (host) " " }
                    @match orphan_reason(run, &view.snapshot.orphans, view.ui.timezone) {
                        Some(reason) => { "(" (reason) ")" },
                        None => { "for " (elapsed_time(since, view.ui.timezone, view.now)) },
                    }
                }
            }
            @if view.viewer.sees_output {
                @let lines = view.ui.data.outputs.unescaped_lines(run.run).unwrap_or_default();
                pre.tail data-output=(run.run) { (output_markup(&preview(&lines))) }
            }
        }
    }
}

fn more_link(total: usize, state: RunState) -> Html {
    html! {
        @if total > MAX_RUNS { p { a href=(with_query("/runs", &[("state", Some(state.as_str()))])) { "All " (total) " " (state) " runs" } } }
    }
}

/// Lists waiting runs, unclaimed manual triggers and recently blocked triggers.
pub fn waiting_section(view: &Overview<'_>) -> Html {
    let situation = &view.snapshot.situation;
    let waiting: Vec<_> = situation.open.iter().filter(|run| run.state == RunState::Waiting).collect();
    let blocked = count_by_job(&view.snapshot.blocked);
    let mut items = Vec::from_iter(waiting.iter().take(MAX_RUNS).map(|run| waiting_item(view, run)));
    items.extend(situation.asked.iter().take(MAX_RUNS).map(|open| request_item(view, open)));
    items.extend(blocked.into_iter().map(|(count, run)| blocked_item(view, count, run)));
    html! {
        section #waiting .part data-part aria-labelledby="waiting-title" {
            h2 #waiting-title { "Waiting and blocked" }
            @if items.is_empty() { p.soft { "No runs are waiting or blocked." } }
            (folded_list("more-waiting", &items))
            (more_link(waiting.len(), RunState::Waiting))
        }
    }
}

fn waiting_item(view: &Overview<'_>, run: &RunRow) -> Html {
    html! {
        li data-run=(run.run) {
            .line {
                (state_link(run, &view.snapshot.orphans))
                (job_link(&run.job))
                span.soft {
                    (run_reason(run, view.snapshot.blockers.get(&run.run), view.ui.timezone, view.now))
                    @if let Some(until) = run.wait_until { ", times out " (countdown(until, view.ui.timezone, view.now)) }
                }
            }
            @if let Some(place) = queue_place(view.snapshot, run) { p.soft { (place) } }
        }
    }
}

/// Returns the number of blocked triggers and the newest one for each job. `blocked` must be ordered newest first.
fn count_by_job(blocked: &[RunRow]) -> Vec<(usize, &RunRow)> {
    let mut jobs: Vec<(usize, &RunRow)> = Vec::new();
    for run in blocked.iter().filter(|run| !run.is_declined()) {
        match jobs.iter_mut().find(|(_, newest)| newest.job == run.job) {
            Some((count, _)) => *count += 1,
            None => jobs.push((1, run)),
        }
    }
    jobs
}

fn blocked_item(view: &Overview<'_>, count: usize, run: &RunRow) -> Html {
    html! {
        li data-run=(run.run) {
            .line {
                (state_link(run, &view.snapshot.orphans))
                (job_link(&run.job))
                span.soft {
                    @if count > 1 {
                        (count) " times in "
                        @match view.snapshot.blocked_since() {
                            Some(oldest) => (elapsed_time(oldest, view.ui.timezone, view.now)),
                            None => "the last day",
                        }
                        ", most recently "
                    }
                    (relative_time(run.scheduled_at, view.ui.timezone, view.now)) ": " (run_reason(run, view.snapshot.blockers.get(&run.run), view.ui.timezone, view.now))
                }
            }
        }
    }
}

fn request_item(view: &Overview<'_>, open: &OpenStart) -> Html {
    let by = StartedBy { by: open.by.clone(), reason: open.reason.clone(), manual: open.manual.clone() };
    let is_planned = open.at > view.now;
    html! {
        li data-request=(open.request) {
            .line {
                span.state data-state="waiting" { @if is_planned { "scheduled" } @else { "requested" } }
                (job_link(&open.job))
                span.soft {
                    (relative_time(open.at, view.ui.timezone, view.now))
                    " by " (by.describe())
                    @if let Some(host) = &open.host { ", on " (host) }
                }
                (forms::cancel_request(view.viewer, open, &link("/")))
            }
        }
    }
}
