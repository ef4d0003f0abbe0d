//! What pages say alike.

use std::fmt::Write;
use std::time::Duration;

use chrono::{DateTime, Utc};
use maud::{Markup, html};

use crate::operator::did_you_mean;
use crate::operator::fate::explained;
use crate::operator::when::{json, people};
use crate::store::RunRow;
use crate::trigger::{RunId, RunState};

/// An instant, told by how far it is from now; the script keeps that right, and a pointer shows the instant itself.
pub fn when(at: DateTime<Utc>, now: DateTime<Utc>) -> Markup {
    let far = span((at - now).abs().to_std().unwrap_or_default());
    html! {
        time datetime=(json(at)) title=(people(at)) data-far {
            @if at > now { "in " (far) } @else { (far) " ago" }
        }
    }
}

/// The same with the instant itself beside it.
pub fn at(at: DateTime<Utc>, now: DateTime<Utc>) -> Markup {
    html! { (when(at, now)) " " small.soft { (people(at)) } }
}

/// For how long something has gone on that goes on.
pub fn since(from: DateTime<Utc>, now: DateTime<Utc>) -> Markup {
    let long = span((now - from).to_std().unwrap_or_default());
    html! { time datetime=(json(from)) title={ "since " (people(from)) } data-since { (long) } }
}

/// A duration, as coarse as it may change without a hurry. `page.js` has the same.
pub fn span(duration: Duration) -> String {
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

/// The path of a job's page.
pub fn job_path(job: &str) -> String {
    format!("/jobs/{}", encoded(job))
}

/// The path of a run's page.
pub fn run_path(run: RunId) -> String {
    format!("/runs/{run}")
}

/// A text as one part of a path, or as a value of a query: everything but letters, digits and `-._~` is escaped.
pub fn encoded(text: &str) -> String {
    let mut path = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            path.push(char::from(byte));
        } else {
            write!(path, "%{byte:02X}").expect("writing to a String cannot fail");
        }
    }
    path
}

/// A path with what is to stand behind its question mark.
pub fn address(path: &str, fields: &[(&str, Option<&str>)]) -> String {
    let given = fields.iter().filter_map(|(name, value)| Some(format!("{name}={}", encoded((*value)?))));
    let given: Vec<_> = given.collect();
    if given.is_empty() { path.to_owned() } else { format!("{path}?{}", given.join("&")) }
}

/// Ends a sentence about an unknown name with the closest known name, or with a period if none is close.
pub fn with_suggestion<'a>(message: &str, typed: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let suggestion = did_you_mean(typed, known);
    format!("{message}{}", if suggestion.is_empty() { "." } else { &suggestion })
}

/// A link to a job's page.
pub fn job(name: &str) -> Markup {
    html! { a.job href=(job_path(name)) { (name) } }
}

/// A link to a run's page, by the end of its id.
pub fn run(run: RunId) -> Markup {
    html! { a href=(run_path(run)) { code { (run.short()) } } }
}

/// A run's state: a sign whose shape tells it as well as its colour, and the word.
pub fn state(state: RunState) -> Markup {
    html! { span.state data-state=(state) { (state) } }
}

/// Why a run is in its state, with the run that held it off.
pub fn why(row: &RunRow, now: DateTime<Utc>) -> Markup {
    html! {
        @if let Some(why) = explained(row, now) {
            (why)
            @if let Some(blocker) = row.blocked_by { " (run " (run(blocker)) ")" }
        }
        @if row.attempt > 1 { " (attempt " (row.attempt) ")" }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_span_has_two_units_at_most() {
        let spans = [0, 59, 60, 3_599, 3_600, 86_399, 86_400, 604_799, 604_800];
        let told = spans.map(|seconds| span(Duration::from_secs(seconds)));
        assert_eq!(told, ["0s", "59s", "1m", "59m", "1h 00m", "23h 59m", "1d 00h", "6d 23h", "7d"]);
    }

    #[test]
    fn a_name_is_one_part_of_a_path_whatever_it_holds() {
        assert_eq!(job_path("a/b?c=<ä>&d#e%2F"), "/jobs/a%2Fb%3Fc%3D%3C%C3%A4%3E%26d%23e%252F");
    }
}
