//! What is under way, and what is not yet.

use maud::{Markup, html};

use super::Sight;
use crate::http::page::forms;
use crate::http::page::pieces::{job, run_path, since, state, when, why};
use crate::store::{OpenStart, RunRow, StartedBy};
use crate::trigger::RunState;

/// So many runs are shown; the history has all.
const MOST: usize = 30;

/// Of so many jobs it is told that they were held off.
const HELD_OFF: usize = 5;

/// So many lines of what a run writes.
const LINES: usize = 3;

/// Runs under way, with the last lines of those of this host.
pub fn running(sight: &Sight<'_>) -> Markup {
    let open = &sight.look.situation.open;
    let running: Vec<_> = open.iter().filter(|run| run.state != RunState::Waiting).collect();
    html! {
        section #running .part data-part aria-labelledby="running-title" {
            h2 #running-title { "Running now" }
            @if running.is_empty() { p.soft { "No jobs are running." } }
            ul.open {
                @for run in running.iter().take(MOST) {
                    li data-run=(run.run) {
                        .line {
                            a href=(run_path(run.run)) { (state(run.state)) }
                            (job(&run.job))
                            span.soft {
                                @if let Some(host) = &run.host { "on " (host) " " }
                                "for " (since(run.started_at.or(run.claimed_at).unwrap_or(run.scheduled_at), sight.now))
                            }
                            code.more { (run.run.short()) }
                        }
                        (output(sight, run))
                    }
                }
            }
            (more(running.len()))
        }
    }
}

fn output(sight: &Sight<'_>, run: &RunRow) -> Markup {
    let lines = sight.app.pages.outputs.last_lines(run.run).filter(|_| sight.viewer.sees_output());
    html! {
        @if let Some(lines) = lines { pre.tail data-output=(run.run) { (ending(&lines)) } }
    }
}

/// The last few lines.
pub fn ending(lines: &str) -> &str {
    let mut breaks = lines.trim_end_matches('\n').rmatch_indices('\n').map(|(at, _)| at + 1);
    &lines[breaks.nth(LINES - 1).unwrap_or(0)..]
}

fn more(all: usize) -> Markup {
    html! { @if all > MOST { p { a href="/runs?state=running" { (all - MOST) " more" } } } }
}

/// What waits, what somebody has asked for and no host has taken, and what was held off lately.
pub fn waiting(sight: &Sight<'_>) -> Markup {
    let situation = &sight.look.situation;
    let waiting: Vec<_> = situation.open.iter().filter(|run| run.state == RunState::Waiting).collect();
    let held_off = by_job(&sight.look.held_off);
    html! {
        section #waiting .part data-part aria-labelledby="waiting-title" {
            h2 #waiting-title { "Waiting and blocked" }
            @if waiting.is_empty() && situation.asked.is_empty() && held_off.is_empty() {
                p.soft { "No runs are waiting or blocked." }
            }
            ul.open {
                @for run in waiting.iter().take(MOST) {
                    li data-run=(run.run) {
                        .line {
                            a href=(run_path(run.run)) { (state(run.state)) }
                            (job(&run.job))
                            span.soft {
                                (why(run, sight.now))
                                @if let Some(until) = run.wait_until { ", times out " (when(until, sight.now)) }
                            }
                            code.more { (run.run.short()) }
                        }
                    }
                }
                @for open in situation.asked.iter().take(MOST) { (asked(sight, open)) }
                @for (count, run) in held_off { (self::held_off(sight, count, run)) }
            }
        }
    }
}

/// The triggers of each job that were held off, by the newest, with their number.
fn by_job(held_off: &[RunRow]) -> Vec<(usize, &RunRow)> {
    let mut jobs: Vec<(usize, &RunRow)> = Vec::new();
    for run in held_off {
        match jobs.iter_mut().find(|(_, newest)| newest.job == run.job) {
            Some((count, _)) => *count += 1,
            None => jobs.push((1, run)),
        }
    }
    jobs.truncate(HELD_OFF);
    jobs
}

fn held_off(sight: &Sight<'_>, count: usize, run: &RunRow) -> Markup {
    html! {
        li data-run=(run.run) {
            .line {
                a href=(run_path(run.run)) { (state(run.state)) }
                (job(&run.job))
                span.soft {
                    @if count > 1 {
                        (count) " times in "
                        @match sight.look.held_off_since() {
                            Some(oldest) => (since(oldest, sight.now)),
                            None => "the last day",
                        }
                        ", most recently "
                    }
                    (when(run.scheduled_at, sight.now)) ": " (why(run, sight.now))
                }
            }
        }
    }
}

/// A trigger by hand.
fn asked(sight: &Sight<'_>, open: &OpenStart) -> Markup {
    let by = StartedBy { by: open.by.clone(), reason: open.reason.clone(), particulars: open.particulars.clone() };
    let is_planned = open.at > sight.now;
    html! {
        li data-request=(open.request) {
            .line {
                span.state data-state="waiting" { @if is_planned { "scheduled" } @else { "requested" } }
                (job(&open.job))
                span.soft {
                    (when(open.at, sight.now))
                    " by " (by.in_words())
                    @if let Some(host) = &open.host { ", on " (host) }
                }
                (forms::take_back(sight.viewer, open, "/"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_lines_are_shown() {
        assert_eq!(ending("1\n2\n3\n4\n"), "2\n3\n4\n");
        assert_eq!(ending("1\n2\n3\n"), "1\n2\n3\n");
        assert_eq!(ending("1"), "1");
        assert_eq!(ending(""), "");
    }
}
