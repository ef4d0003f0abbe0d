//! Small pieces of markup and text: times, links, run states and notices.

use std::time::Duration;

use chrono::{DateTime, Utc};
use maud::{Markup, html};

use crate::http::ui::data::snapshot::SnapshotState;
use crate::http::ui::paths::{job_path, run_path};
use crate::operator::run_details::explain_state;
use crate::operator::timestamp::{json, utc};
use crate::store::{PausedJob, RunRow};
use crate::trigger::{RunId, RunState};

/// Shows a time relative to `now`, with the absolute time as a tooltip. The script keeps it current.
pub fn relative_time(at: DateTime<Utc>, now: DateTime<Utc>) -> Markup {
    let distance = coarse_duration((at - now).abs().to_std().unwrap_or_default());
    html! {
        time datetime=(json(at)) title=(utc(at)) data-far {
            @if at > now { "in " (distance) } @else { (distance) " ago" }
        }
    }
}

pub fn relative_and_absolute_time(at: DateTime<Utc>, now: DateTime<Utc>) -> Markup {
    html! { (relative_time(at, now)) " " small.soft { (utc(at)) } }
}

/// Shows the time elapsed since `from`. The script keeps it current.
pub fn elapsed_time(from: DateTime<Utc>, now: DateTime<Utc>) -> Markup {
    let elapsed = coarse_duration((now - from).to_std().unwrap_or_default());
    html! { time datetime=(json(from)) title={ "since " (utc(from)) } data-since { (elapsed) } }
}

/// Formats a duration coarsely, so that the text rarely changes. Must match the formatting in `page.js`.
fn coarse_duration(duration: Duration) -> String {
    let seconds = duration.as_secs();
    let (minutes, hours, days) = (seconds / 60, seconds / 3_600, seconds / 86_400);
    match (days, hours, minutes) {
        (0, 0, 0) => format!("{seconds}s"),
        (0, 0, _) => format!("{minutes}m"),
        (0, ..) => format!("{hours}h {:02}m", minutes % 60),
        (1..=6, ..) => format!("{days}d {:02}h", hours % 24),
        _ => format!("{days}d"),
    }
}

pub fn job_link(name: &str) -> Markup {
    html! { a.job href=(job_path(name)) { (name) } }
}

pub fn run_link(run: RunId) -> Markup {
    html! { a href=(run_path(run)) { code { (run.short()) } } }
}

/// The style sheet adds an icon that differs in shape as well as in color.
pub fn state_badge(state: RunState) -> Markup {
    html! { span.state data-state=(state) { (state) } }
}

/// Explains a run's state, with a link to the run that blocked it.
pub fn run_reason(row: &RunRow, now: DateTime<Utc>) -> Markup {
    html! {
        @if let Some(why) = explain_state(row, now) {
            (why)
            @if let Some(blocker) = row.blocked_by { " (run " (run_link(blocker)) ")" }
        }
        @if row.attempt > 1 { " (attempt " (row.attempt) ")" }
    }
}

pub fn state_link(run: &RunRow) -> Markup {
    html! { a href=(run_path(run.run)) { (state_badge(run.state)) } }
}

/// Shows when a run finished, or its scheduled time if it has no finish time.
pub fn finish_time(run: &RunRow, now: DateTime<Utc>) -> Markup {
    relative_time(run.finished_at.unwrap_or(run.scheduled_at).min(now), now)
}

pub fn pause_details(paused: &PausedJob, now: DateTime<Utc>) -> Markup {
    html! {
        (relative_time(paused.from.min(now), now))
        @if let Some(by) = &paused.by { " by " (by) }
        @if let Some(reason) = &paused.reason { ": " (reason) }
        @if let Some(until) = paused.until { "; resumes " (relative_time(until, now)) }
    }
}

/// Reports a database outage and the age of the data shown.
pub fn outage_banner(latest: &SnapshotState, now: DateTime<Utc>) -> Markup {
    html! {
        #away data-part {
            @if let Some(outage) = &latest.outage {
                p.note.refused {
                    "The database has been unreachable for " (elapsed_time(outage.since, now)) ". "
                    @match &latest.snapshot {
                        Some(snapshot) => { "This page shows data from " (relative_time(snapshot.at.min(now), now)) "." },
                        None => "This page shows only this host's configuration.",
                    }
                    " Last error: " (outage.error)
                }
            }
        }
    }
}

/// Returns the last few lines, for the output preview on the overview page.
pub fn tail_lines(lines: &str) -> &str {
    const LINES: usize = 3;
    let mut breaks = lines.trim_end_matches('\n').rmatch_indices('\n').map(|(at, _)| at + 1);
    &lines[breaks.nth(LINES - 1).unwrap_or(0)..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_coarse_duration_has_at_most_two_units() {
        let spans = [0, 59, 60, 3_599, 3_600, 86_399, 86_400, 604_799, 604_800];
        let formatted = spans.map(|seconds| coarse_duration(Duration::from_secs(seconds)));
        assert_eq!(formatted, ["0s", "59s", "1m", "59m", "1h 00m", "23h 59m", "1d 00h", "6d 23h", "7d"]);
    }

    #[test]
    fn the_last_lines_are_shown() {
        assert_eq!(tail_lines("1\n2\n3\n4\n"), "2\n3\n4\n");
        assert_eq!(tail_lines("1\n2\n3\n"), "1\n2\n3\n");
        assert_eq!(tail_lines("1"), "1");
        assert_eq!(tail_lines(""), "");
    }
}
