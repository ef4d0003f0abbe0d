//! Describes a schedule in English.
//!
//! The description is built from the parsed values, not from the text. `0-59/30` and `0,30` read the same, and `H`
//! appears as the number that it resolves to.

mod date;
mod time;

use chrono::{DateTime, Timelike, Utc};

use super::Schedule;
use super::blackout::{Blackout, Recurrence};
use super::expression::Fields;
use super::source::{CronSet, Every, Source};
use crate::job::{Tz, tzdata};

pub(super) use date::month_name;

impl Schedule {
    /// Describes the schedule in English, such as `at 02:15 on Monday to Friday, Europe/Berlin`.
    pub fn describe(&self) -> String {
        self.describe_within(None)
    }

    /// Like [`Self::describe`], but leaves out the zone if it is the one that the reader assumes.
    pub(crate) fn describe_within(&self, assumed: Option<Tz>) -> String {
        let zone = self.zone.name;
        let time = |at| format_time(at, zone);
        let mut parts = vec![match &self.source {
            Source::Cron(cron_set) if assumed == Some(zone) => describe_cron(cron_set),
            Source::Cron(cron_set) => format!("{}, {zone}", describe_cron(cron_set)),
            Source::Every(every) => describe_every(*every),
            Source::At(at) => format!("once, at {}", time(*at)),
            Source::Manual => return "only when triggered manually".to_owned(),
        }];
        parts.extend(match (self.active.from.map(time), self.active.until.map(time)) {
            (None, None) => None,
            (Some(from), None) => Some(format!("from {from} on")),
            (None, Some(until)) => Some(format!("until {until}")),
            (Some(from), Some(until)) => Some(format!("from {from} until {until}")),
        });
        parts.extend(self.blackouts.iter().map(|blackout| describe_blackout(blackout, zone)));
        parts.join(", ")
    }
}

fn describe_cron(cron_set: &CronSet) -> String {
    let all = cron_set.expressions.iter().map(|expression| describe_fields(&expression.fields));
    all.collect::<Vec<_>>().join(", and ")
}

fn describe_fields(fields: &Fields) -> String {
    let time = time::describe(fields);
    let needs_days = time.starts_with("at ") && !fields.hour.is_any();
    let date = date::describe(fields, needs_days);
    let has_seconds = time.contains("second") && time.contains(',');
    match (date.is_empty(), has_seconds) {
        (true, _) => time,
        (false, true) => format!("{time}, {date}"),
        (false, false) => format!("{time} {date}"),
    }
}

fn describe_every(every: Every) -> String {
    let count = |number: i64, unit: &str| match number {
        1 => format!("every {unit}"),
        _ => format!("every {number} {unit}s"),
    };
    let period = match every.period {
        seconds if seconds % 86_400 == 0 => count(seconds / 86_400, "day"),
        seconds if seconds % 3_600 == 0 => count(seconds / 3_600, "hour"),
        seconds if seconds % 60 == 0 => count(seconds / 60, "minute"),
        seconds => count(seconds, "second"),
    };
    let first = DateTime::from_timestamp(every.offset.rem_euclid(every.period), 0).unwrap_or_default();
    let time = first.format(if every.offset % 60 == 0 { "%H:%M UTC" } else { "%H:%M:%S UTC" });
    match every.period {
        seconds if seconds % (7 * 86_400) == 0 => format!("{period} on {} at {time}", first.format("%A")),
        seconds if seconds % 86_400 == 0 && every.offset < 86_400 => format!("{period} at {time}"),
        seconds if seconds > 3_600 && 86_400 % seconds == 0 => format!("{period} from {time}"),
        _ if every.offset == 0 => period,
        _ => format!("{period}, offset by {}", format_duration(every.offset)),
    }
}

/// Includes the UTC offset, because a local time can occur twice.
fn format_time(instant: DateTime<Utc>, zone: Tz) -> String {
    let seconds = if instant.second() == 0 && instant.nanosecond() == 0 { "" } else { ":%S%.f" };
    tzdata::local_time(instant, zone).format(&format!("%Y-%m-%d %H:%M{seconds} %:z")).to_string()
}

fn describe_blackout(blackout: &Blackout, zone: Tz) -> String {
    match &blackout.0 {
        Recurrence::Once { from, until } => {
            format!("except from {} to {}", format_time(*from, zone), format_time(*until, zone))
        }
        Recurrence::Recurring { starts, zone: blackout_zone, lasts } => {
            let starts = describe_cron(starts);
            let starts = starts.strip_prefix("at ").map_or(starts.clone(), |times| format!("from {times}"));
            let lasts = format_duration(lasts.num_seconds());
            let blackout_zone =
                if blackout_zone.name == zone { String::new() } else { format!(" ({})", blackout_zone.name) };
            format!("except for {lasts} {starts}{blackout_zone}")
        }
    }
}

/// Formats seconds in the largest unit that divides them, up to hours: `58h`.
fn format_duration(seconds: i64) -> String {
    match seconds {
        _ if seconds % 3_600 == 0 => format!("{}h", seconds / 3_600),
        _ if seconds % 60 == 0 => format!("{}m", seconds / 60),
        _ => format!("{seconds}s"),
    }
}

/// Joins items as `a`, `a and b` or `a, b and c`.
pub(crate) fn join_list(items: &[impl ToString]) -> String {
    let mut items: Vec<_> = items.iter().map(ToString::to_string).collect();
    let last = items.pop().unwrap_or_default();
    if items.is_empty() { last } else { format!("{} and {last}", items.join(", ")) }
}

/// Lists ascending numbers, writing three or more consecutive ones as `a to c`.
fn list_ranges(numbers: &[u16], name: impl Fn(u16) -> String) -> String {
    let consecutive = numbers.chunk_by(|a, b| a + 1 == *b);
    let items: Vec<_> = consecutive
        .flat_map(|run| match run {
            [first, _, .., last] => vec![format!("{} to {}", name(*first), name(*last))],
            _ => run.iter().map(|number| name(*number)).collect(),
        })
        .collect();
    join_list(&items)
}

/// An arithmetic progression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Progression {
    first: u16,
    last: u16,
    step: u16,
}

impl Progression {
    /// Requires at least four numbers, because fewer are shorter as a list.
    fn of(numbers: &[u16]) -> Option<Self> {
        Self::of_two_or_more(numbers).filter(|_| numbers.len() >= 4)
    }

    /// Requires at least two numbers.
    fn of_two_or_more(numbers: &[u16]) -> Option<Self> {
        let [first, second, ..] = *numbers else { return None };
        let step = second - first;
        let is_even = numbers.windows(2).all(|pair| pair[1] - pair[0] == step);
        is_even.then_some(Self { first, last: *numbers.last()?, step })
    }

    /// Whether the step stays the same where the progression wraps around modulo `length`.
    fn wraps_evenly(self, length: u16) -> bool {
        self.first + length - self.last == self.step
    }
}

fn ordinal(number: u16) -> String {
    let suffix = match (number % 100, number % 10) {
        (11..=13, _) => "th",
        (_, 1) => "st",
        (_, 2) => "nd",
        (_, 3) => "rd",
        _ => "th",
    };
    format!("{number}{suffix}")
}
