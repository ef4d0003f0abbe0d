//! The overview sections for running, waiting and blocked runs.

use maud::{Markup, html};

use super::view::Overview;
use crate::http::ui::html::components::{elapsed_time, job_link, relative_time, run_reason, state_link, tail_lines};
use crate::http::ui::html::forms;
use crate::store::{OpenStart, RunRow, StartedBy};
use crate::trigger::RunState;

/// The run history shows the rest.
const MAX_RUNS: usize = 30;

const MAX_BLOCKED_JOBS: usize = 5;

/// Lists active runs, with the last output lines of those on this host.
pub fn running_section(view: &Overview<'_>) -> Markup {
    let open = &view.snapshot.situation.open;
    let running: Vec<_> = open.iter().filter(|run| run.state != RunState::Waiting).collect();
    html! {
        section #running .part data-part aria-labelledby="running-title" {
            h2 #running-title { "Running now" }
            @if running.is_empty() { p.soft { "No jobs are running." } }
            ul.open {
                @for run in running.iter().take(MAX_RUNS) {
                    li data-run=(run.run) {
                        .line {
                            (state_link(run))
                            (job_link(&run.job))
                            span.soft {
                                @if let Some(host) = &run.host { "on " (host) " " }
                                "for " (elapsed_time(run.started_at.or(run.claimed_at).unwrap_or(run.scheduled_at), view.now))
                            }
                            code.more { (run.run.short()) }
                        }
                        (output(view, run))
                    }
                }
            }
            (more_link(running.len()))
        }
    }
}

fn output(view: &Overview<'_>, run: &RunRow) -> Markup {
    let lines = view.ui.data.outputs.last_lines(run.run).filter(|_| view.viewer.sees_output);
    html! {
        @if let Some(lines) = lines { pre.tail data-output=(run.run) { (tail_lines(&lines)) } }
    }
}

fn more_link(total: usize) -> Markup {
    html! { @if total > MAX_RUNS { p { a href="/runs?state=running" { (total - MAX_RUNS) " more" } } } }
}

/// Lists waiting runs, unclaimed manual triggers and recently blocked triggers.
pub fn waiting_section(view: &Overview<'_>) -> Markup {
    let situation = &view.snapshot.situation;
    let waiting: Vec<_> = situation.open.iter().filter(|run| run.state == RunState::Waiting).collect();
    let blocked = count_by_job(&view.snapshot.blocked);
    html! {
        section #waiting .part data-part aria-labelledby="waiting-title" {
            h2 #waiting-title { "Waiting and blocked" }
            @if waiting.is_empty() && situation.asked.is_empty() && blocked.is_empty() {
                p.soft { "No runs are waiting or blocked." }
            }
            ul.open {
                @for run in waiting.iter().take(MAX_RUNS) {
                    li data-run=(run.run) {
                        .line {
                            (state_link(run))
                            (job_link(&run.job))
                            span.soft {
                                (run_reason(run, view.now))
                                @if let Some(until) = run.wait_until { ", times out " (relative_time(until, view.now)) }
                            }
                            code.more { (run.run.short()) }
                        }
                    }
                }
                @for open in situation.asked.iter().take(MAX_RUNS) { (request_item(view, open)) }
                @for (count, run) in blocked { (blocked_item(view, count, run)) }
            }
        }
    }
}

/// Returns the number of blocked triggers and the newest one for each job. `blocked` must be ordered newest first.
fn count_by_job(blocked: &[RunRow]) -> Vec<(usize, &RunRow)> {
    let mut jobs: Vec<(usize, &RunRow)> = Vec::new();
    for run in blocked {
        match jobs.iter_mut().find(|(_, newest)| newest.job == run.job) {
            Some((count, _)) => *count += 1,
            None => jobs.push((1, run)),
        }
    }
    jobs.truncate(MAX_BLOCKED_JOBS);
    jobs
}

fn blocked_item(view: &Overview<'_>, count: usize, run: &RunRow) -> Markup {
    html! {
        li data-run=(run.run) {
            .line {
                (state_link(run))
                (job_link(&run.job))
                span.soft {
                    @if count > 1 {
                        (count) " times in "
                        @match view.snapshot.blocked_since() {
                            Some(oldest) => (elapsed_time(oldest, view.now)),
                            None => "the last day",
                        }
                        ", most recently "
                    }
                    (relative_time(run.scheduled_at, view.now)) ": " (run_reason(run, view.now))
                }
            }
        }
    }
}

fn request_item(view: &Overview<'_>, open: &OpenStart) -> Markup {
    let by = StartedBy { by: open.by.clone(), reason: open.reason.clone(), particulars: open.particulars.clone() };
    let is_planned = open.at > view.now;
    html! {
        li data-request=(open.request) {
            .line {
                span.state data-state="waiting" { @if is_planned { "scheduled" } @else { "requested" } }
                (job_link(&open.job))
                span.soft {
                    (relative_time(open.at, view.now))
                    " by " (by.describe())
                    @if let Some(host) = &open.host { ", on " (host) }
                }
                (forms::cancel_request(view.viewer, open, "/"))
            }
        }
    }
}
