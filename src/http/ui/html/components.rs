//! Small pieces of markup and text: times, links, run states and notices.

use std::time::Duration;

use chrono::{DateTime, Utc};
use maud::{Html, html};

use crate::contention::format_holder;
use crate::http::ui::data::snapshot::{Snapshot, SnapshotState};
use crate::http::ui::paths::{job_path, run_path};
use crate::job::{Tz, tzdata};
use crate::operator::orphans::Orphans;
use crate::operator::run_details::behind_retry;
use crate::operator::run_details::describe_holder;
use crate::operator::run_details::explain_state;
use crate::operator::timestamp::{convert_within, json};
use crate::operator::why::queue_finding;
use crate::store::HeldBy;
use crate::store::{PausedJob, RunRow};
use crate::trigger::{RunId, RunState, SkipReason};

/// Shows a time relative to `now`, with the absolute time as a tooltip. The script keeps it current.
pub fn relative_time(at: DateTime<Utc>, zone: Tz, now: DateTime<Utc>) -> Html {
    let distance = coarse_duration((at - now).abs().to_std().unwrap_or_default());
    html! {
        time datetime=(json(at)) title=(zoned(at, zone)) data-far {
            @if at > now { "in " (distance) } @else { (distance) " ago" }
        }
    }
}

pub fn relative_and_absolute_time(at: DateTime<Utc>, zone: Tz, now: DateTime<Utc>) -> Html {
    html! { (relative_time(at, zone, now)) " " span.soft.below { (absolute_time(at, zone)) } }
}

/// Like [`relative_time`], for something that is expected. Until the page is updated, a time that has come is "now".
pub fn countdown(at: DateTime<Utc>, zone: Tz, now: DateTime<Utc>) -> Html {
    let left = (at - now).to_std().unwrap_or_default();
    html! {
        time datetime=(json(at)) title=(zoned(at, zone)) data-until {
            @if left.as_secs() > 0 { "in " (coarse_duration(left)) } @else { "now" }
        }
    }
}

/// Shows a time in a list, with its day only if that is not today. The tooltip has the rest.
pub fn short_time(at: DateTime<Utc>, zone: Tz, now: DateTime<Utc>) -> Html {
    let local = tzdata::local_time(at, zone);
    let today = tzdata::local_time(now, zone).date_naive();
    let format = match local.date_naive() {
        day if day == today => "%H:%M:%S",
        day if (day - today).num_days().abs() < 180 => "%-d %b %H:%M:%S",
        _ => "%-d %b %Y %H:%M:%S",
    };
    html! { time.absolute datetime=(json(at)) title=(zoned(at, zone)) { (local.format(format)) } }
}

pub fn absolute_time(at: DateTime<Utc>, zone: Tz) -> Html {
    html! { time.absolute datetime=(json(at)) title=(zone.name()) { (zoned(at, zone)) } }
}

/// Formats a time in `zone`, with the offset from UTC that the zone has then.
pub fn zoned(at: DateTime<Utc>, zone: Tz) -> String {
    tzdata::local_time(at, zone).format("%Y-%m-%d %H:%M:%S %:z").to_string().replace("+00:00", "UTC")
}

/// Shows the time elapsed since `from`. The script keeps it current.
pub fn elapsed_time(from: DateTime<Utc>, zone: Tz, now: DateTime<Utc>) -> Html {
    let elapsed = coarse_duration((now - from).to_std().unwrap_or_default());
    html! { time datetime=(json(from)) title={ "since " (zoned(from, zone)) } data-since { (elapsed) } }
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

pub fn job_link(name: &str) -> Html {
    html! { a.job href=(job_path(name)) { (name) } }
}

pub fn run_link(run: RunId) -> Html {
    html! { a href=(run_path(run)) { code { (run.short()) } } }
}

/// Returns the style and the name of a run's state. A run whose daemon is dead is not known to be running.
pub fn shown_state(run: &RunRow, orphans: &Orphans) -> (&'static str, &'static str) {
    (if orphans.includes(run) { "dead" } else { run.state.as_str() }, orphans.state_of(run))
}

/// The style sheet adds an icon that differs in shape as well as in color.
pub fn state_badge(run: &RunRow, orphans: &Orphans) -> Html {
    let (style, name) = shown_state(run, orphans);
    html! { span.state data-state=(style) { (name) } }
}

/// Explains the state of a run whose daemon is dead. Returns `None` for any other run.
pub fn orphan_reason(run: &RunRow, orphans: &Orphans, zone: Tz) -> Option<Html> {
    Some(html! { (orphans.reason_with(run, |at| zoned(at, zone))?) })
}

/// Explains a run's state, and names the holder that blocked it.
pub fn run_reason(row: &RunRow, blocker: Option<&HeldBy>, zone: Tz, now: DateTime<Utc>) -> Html {
    html! {
        @if let Some((why, retry)) = behind_retry(row, blocker).zip(row.blocked_by) {
            a href=(run_path(retry)) { (why) }
        } @else if let Some(why) = explain_state(row, now) {
            (convert_within(&why, |at| zoned(at, zone)))
            @match (row.blocked_by, blocker) {
                (Some(run), Some(HeldBy { job: Some(job), host, .. })) => {
                    " (" a href=(run_path(run)) title=(format!("Run {}", run.short())) { (format_holder(Some(job), host.as_deref())) } ")"
                }
                (Some(run), _) => { " (run " (run_link(run)) ")" }
                (None, Some(holder)) => { " (" (describe_holder(holder)) ")" }
                (None, None) => {}
            }
        }
        @if row.attempt > 1 { " (attempt " (row.attempt) ")" }
    }
}

/// Names the lock that a run waits for, with the run's position if it has joined the queue.
pub fn queue_place(snapshot: &Snapshot, run: &RunRow) -> Option<String> {
    if run.state != RunState::Waiting {
        return None;
    }
    let awaits_lock = run.reason.as_deref().and_then(SkipReason::from_column).is_some();
    let place = queue_finding(&snapshot.waiters, run.run).map(|finding| finding.sentence);
    place.or_else(|| awaits_lock.then(|| format!("It is waiting for lock {}.", run.resource)))
}

pub fn state_link(run: &RunRow, orphans: &Orphans) -> Html {
    html! { a href=(run_path(run.run)) { (state_badge(run, orphans)) } }
}

pub fn pause_details(paused: &PausedJob, zone: Tz, now: DateTime<Utc>) -> Html {
    html! {
        (relative_time(paused.from.min(now), zone, now))
        @if let Some(by) = &paused.by { " by " (by) }
        @if let Some(reason) = &paused.reason { ": " (reason) }
        @if let Some(until) = paused.until { "; resumes at " (absolute_time(until, zone)) }
    }
}

/// Reports a database outage and the age of the data shown.
pub fn outage_banner(latest: &SnapshotState, zone: Tz, now: DateTime<Utc>) -> Html {
    html! {
        #away data-part {
            @if let Some(outage) = &latest.outage {
                p.note.refused {
                    "The database has been unreachable for " (elapsed_time(outage.since, zone, now)) ". "
                    @match &latest.snapshot {
                        Some(snapshot) => { "This page shows data from " (relative_time(snapshot.at.min(now), zone, now)) "." },
                        None => "This page shows only this host's configuration.",
                    }
                    " Last error: " (outage.error)
                }
            }
        }
    }
}

/// Shows the first few of `items` and folds the others away. The script keeps the fold open across updates by its `id`.
pub fn folded_list(id: &str, items: &[Html]) -> Html {
    const SHOWN: usize = 5;
    let (shown, folded) = items.split_at(items.len().min(SHOWN));
    html! {
        @if !shown.is_empty() { ul.plain { @for item in shown { (item) } } }
        @if !folded.is_empty() {
            details.fold id=(id) { summary { (folded.len()) " more" } ul.plain { @for item in folded { (item) } } }
        }
    }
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
    fn an_absolute_time_tells_a_repeated_hour_apart() {
        let zoned = |text: &str, zone| zoned(text.parse().unwrap(), zone);
        assert_eq!(zoned("2024-10-27T00:30:00Z", Tz::named("Europe/Berlin")), "2024-10-27 02:30:00 +02:00");
        assert_eq!(zoned("2024-10-27T01:30:00Z", Tz::named("Europe/Berlin")), "2024-10-27 02:30:00 +01:00");
        assert_eq!(zoned("2024-10-27T01:30:00Z", Tz::UTC), "2024-10-27 01:30:00 UTC");
    }
}
