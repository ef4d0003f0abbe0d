//! Translates intervals and single times: `@every 90m`, `every 5 minutes`, and `rate(...)` and `at(...)` of AWS.

use std::time::Duration;

use super::{Replacement, Translation, argument};
use crate::job::Moment;
use crate::job::schedule::source::Every;

pub(super) fn translate(text: &str) -> Option<Translation> {
    if let Some(time) = argument("at", text).filter(|time| Moment::parse(time).is_ok()) {
        let replacement = Replacement::Setting(format!("at = \"{time}\""));
        return Some(Translation { origin: "This is a single time, not a cron expression.", replacement });
    }
    let lower = text.to_ascii_lowercase();
    let length = match lower.as_str() {
        "@every_minute" | "@minutely" => "1m",
        "@every_second" | "@secondly" => "1s",
        _ => {
            let without_at = text.trim_prefix('@');
            let every = without_at.split_once([' ', '\t']).filter(|(word, _)| word.eq_ignore_ascii_case("every"));
            argument("rate", text).or(every.map(|(_, length)| length)).unwrap_or(text)
        }
    };
    let too_precise = "An interval must be a whole number of seconds, from 1 second to 100 years.";
    let replacement = setting(parse(length)?).map_or(Replacement::Unsupported(too_precise), Replacement::Setting);
    Some(Translation { origin: "This is an interval, not a cron expression.", replacement })
}

/// Returns the `every` setting for a duration such as `1h30m` or `5 minutes`, if one exists.
pub(crate) fn interval_setting(length: &str) -> Option<String> {
    setting(parse(length)?)
}

fn parse(length: &str) -> Option<Duration> {
    let mut units = length.split(|c: char| !c.is_ascii_alphabetic());
    let is_variable = units.any(|unit| matches!(unit, "M" | "y" | "Y" | "yr" | "yrs"));
    let length = length.trim().to_ascii_lowercase();
    // Months and years vary in length, so a fixed interval would drift.
    let is_fixed = !is_variable && !length.contains("month") && !length.contains("year");
    let has_unit = length.ends_with(|c: char| c.is_ascii_alphabetic());
    // The number is omitted in `every hour`.
    let count = if length.starts_with(|c: char| c.is_ascii_digit()) { "" } else { "1" };
    humantime::parse_duration(&format!("{count}{length}")).ok().filter(|_| is_fixed && has_unit && length.len() > 1)
}

fn setting(period: Duration) -> Option<String> {
    Every::new(period, Duration::ZERO).ok().map(|_| format!("every = \"{}\"", format_interval(period)))
}

/// Formats whole seconds in the largest of hours, minutes and seconds that divides them.
pub(in crate::job::schedule) fn format_interval(length: Duration) -> String {
    match length.as_secs() {
        seconds if seconds % 3_600 == 0 => format!("{}h", seconds / 3_600),
        seconds if seconds % 60 == 0 => format!("{}m", seconds / 60),
        seconds => format!("{seconds}s"),
    }
}
