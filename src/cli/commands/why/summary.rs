//! Describes the triggers of a period as counts and exceptions.

use std::ops::Range;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::{Map, Value, json};

use super::explanation::{findings_text, paragraph};
use crate::cli::timestamp::{self, display};
use crate::clock::counted;
use crate::job::JobName;
use crate::job::schedule::join_list;
use crate::operator::why::{Exception, Finding, Outcome, Period, Streak, Subject};

/// The most streaks that the text lists for one exception.
const MAX_STREAKS: usize = 20;

pub(super) fn overview(subject: &Subject<'_>, period: &Period, range: &Range<DateTime<Utc>>) -> String {
    let second = TimeDelta::seconds(1);
    let passed = subject.job.map(|job| job.schedule.count_between(range.start - second, range.end - second));
    let blackout = passed.and_then(|passed| passed.blacked_out).map(|span| {
        format!(" Blackouts leave out {} more from {} to {}.", span.count, display(span.first), display(span.last))
    });
    format!("{}, {}{}", subject.name, describe_counts(period), blackout.unwrap_or_default())
}

/// For example `24 triggers from A to B: 23 ran on time, 1 failed.`
fn describe_counts(period: &Period) -> String {
    let times = match (period.outcomes().next(), period.outcomes().next_back()) {
        (Some((from, _)), Some((to, _))) => describe_times(from, to),
        _ => String::new(),
    };
    let counts = Vec::from_iter(period.counts().iter().map(|(outcome, count)| format!("{count} {}", outcome.phrase())));
    format!("{} {times}: {}.", counted(period.len(), "trigger"), counts.join(", "))
}

fn describe_times(from: DateTime<Utc>, to: DateTime<Utc>) -> String {
    if from == to { format!("at {}", display(to)) } else { format!("from {} to {}", display(from), display(to)) }
}

/// `findings` explain the exception's latest trigger.
pub(super) fn exception_text(exception: &Exception, findings: &[Finding]) -> String {
    let Exception { outcome, streaks, .. } = exception;
    let head = format!("{} {}", counted(exception.count(), "trigger"), outcome.phrase());
    let mut text = match streaks.as_slice() {
        [only] => paragraph(format!("{head} {}", describe_times(only.from, only.to))),
        _ => format!("{head}\n{}", list_streaks(streaks)),
    };
    if *outcome != Outcome::NotDue {
        text += if exception.count() > 1 { "The last of them:\n" } else { "" };
        text += &findings_text(findings);
    }
    text
}

fn list_streaks(streaks: &[Streak]) -> String {
    let (earlier, listed) = streaks.split_at(streaks.len().saturating_sub(MAX_STREAKS));
    let omitted = earlier.first().map(|first| {
        let count: usize = earlier.iter().map(|streak| streak.count).sum();
        format!("  {count} since {}, which `--json` lists, and then\n", display(first.from))
    });
    let line = |streak: &Streak| format!("  {} {}\n", streak.count, describe_times(streak.from, streak.to));
    omitted.into_iter().chain(listed.iter().map(line)).collect()
}

pub(super) fn finding(overview: String, period: &Period, exceptions: &[Exception]) -> Finding {
    let range = |streak: &Streak| json!({ "from": timestamp::json(streak.from), "to": timestamp::json(streak.to), "count": streak.count });
    let exception = |exception: &Exception| {
        json!({
            "outcome": exception.outcome.as_str(),
            "explained_at": timestamp::json(exception.latest),
            "ranges": Vec::from_iter(exception.streaks.iter().map(range)),
        })
    };
    Finding::new("summary", overview)
        .with("counts", counts_json(period))
        .with("exceptions", Vec::from_iter(exceptions.iter().map(exception)))
}

/// The answer if no trigger since `since` started late or never.
pub(super) fn on_time_finding(subject: &Subject<'_>, period: &Period, since: DateTime<Utc>) -> Finding {
    let (name, since) = (subject.name, display(since));
    let mut sentence = match period.len() {
        0 => format!("No trigger of {name} is on record since {since}."),
        _ => format!("No trigger of {name} was late or left out among those examined: {}", describe_counts(period)),
    };
    match subject.job {
        Some(job) if !job.enabled => sentence += " The job is disabled (`enabled = false`).",
        Some(job) if !job.after.is_empty() => {
            let upstream = join_list(&Vec::from_iter(job.after.iter().map(JobName::as_str)));
            sentence += &format!(" It runs only after {upstream}, whose pauses and delays do not count here.");
        }
        _ if subject.context.job.is_none() => sentence += " No host has registered the job.",
        _ => {}
    }
    Finding::new("on_time", sentence).with("counts", counts_json(period))
}

fn counts_json(period: &Period) -> Map<String, Value> {
    period.counts().into_iter().map(|(outcome, count)| (outcome.as_str().to_owned(), count.into())).collect()
}
