//! Parses durations such as `"90s"`, `"3m"`, `"24h"`, `"90d"` and `"1h 30m"`, and suggests a valid one in place of
//! other text.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

use crate::clock::{DurationError, parse_duration};

pub const SECOND: Duration = Duration::from_secs(1);
pub const MINUTE: Duration = Duration::from_secs(60);
pub const HOUR: Duration = Duration::from_secs(60 * 60);
pub const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The upper limit for all keys. It keeps date arithmetic from overflowing.
const MAX: Duration = Duration::from_secs(100 * 366 * 24 * 60 * 60);

/// How users and other programs write that there is no limit.
const UNLIMITED: [&str; 8] = ["false", "forever", "inf", "infinite", "infinity", "never", "none", "unlimited"];

/// The durations that a key accepts.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    pub min: Duration,
    pub max: Duration,
    pub is_whole_seconds: bool,
}

#[derive(Debug, PartialEq, thiserror::Error)]
pub enum InvalidDuration {
    #[error("Invalid duration: {0}.")]
    Syntax(#[from] humantime::DurationError),
    #[error("The duration has no unit.")]
    NoUnit,
    #[error("ISO 8601 durations are not supported.")]
    Iso,
    #[error("The unit \"M\" is ambiguous.")]
    Months,
    #[error("The duration must be at least {}.", format(*.0))]
    TooShort(Duration),
    #[error("The duration must be at most {}.", if *.0 == MAX { "100 years".to_owned() } else { format(*.0) })]
    TooLong(Duration),
    #[error("Fractional seconds are not supported.")]
    Fraction,
}

impl Bounds {
    pub const fn at_least(min: Duration) -> Self {
        Self { min, max: MAX, is_whole_seconds: false }
    }

    pub const fn between(min: Duration, max: Duration) -> Self {
        Self { min, max, is_whole_seconds: false }
    }

    pub const fn whole_seconds(self) -> Self {
        Self { is_whole_seconds: true, ..self }
    }

    pub fn parse(self, text: &str) -> Result<Duration, InvalidDuration> {
        if text.starts_with(['P', 'p']) && text.parse::<Span>().is_ok() {
            return Err(InvalidDuration::Iso);
        }
        match parse_duration(text) {
            Ok(duration) => self.check(duration),
            Err(DurationError::Months) => Err(InvalidDuration::Months),
            Err(_) if number(text).is_some() => Err(InvalidDuration::NoUnit),
            Err(DurationError::Syntax(error)) => Err(error.into()),
        }
    }

    fn check(self, duration: Duration) -> Result<Duration, InvalidDuration> {
        match duration {
            _ if duration < self.min => Err(InvalidDuration::TooShort(self.min)),
            _ if duration > self.max => Err(InvalidDuration::TooLong(self.max)),
            _ if self.is_whole_seconds && duration.subsec_nanos() > 0 => Err(InvalidDuration::Fraction),
            _ => Ok(duration),
        }
    }

    /// Returns what to write in place of `text`, which is not valid for `key`. Every suggested value is within bounds.
    pub fn remedy(self, key: &str, text: &str) -> String {
        let intended = intended(key, text);
        let is_zero = intended.is_some_and(|it| it.is_zero() && !self.min.is_zero());
        if let Some(remedy) = self.shortest(key).filter(|_| is_zero) {
            return remedy;
        }
        let means_unlimited = UNLIMITED.contains(&text.trim().to_ascii_lowercase().as_str())
            || number(text).is_some_and(|number| number < 0.0)
            || is_zero
            || intended.is_some_and(|it| it > self.max);
        if let Some(remedy) = unlimited(key).filter(|_| means_unlimited) {
            return remedy;
        }
        let setting = |duration| format!("`{key} = \"{}\"`", format(duration));
        let example = || format!("Use a value such as `{key} = \"{}\"`.", example(key));
        let Some(intended) = intended else {
            let is_calendar_span = key == "every" && text.trim().parse::<Span>().is_ok_and(|span| span.is_positive());
            return match is_calendar_span {
                true => "Months and years differ in length. Replace `every` with a `schedule`, such as \"@monthly\"."
                    .to_owned(),
                false => example(),
            };
        };
        let months = text.trim().strip_suffix('M').and_then(|count| (30 * DAY).checked_mul(count.trim().parse().ok()?));
        let or_months = months.filter(|months| self.check(*months).is_ok());
        let or_months = or_months.map(|months| format!(" For months of 30 days, use {}.", setting(months)));
        match self.check(intended) {
            Ok(_) if months.is_some() => {
                format!("For minutes, use {}.{}", setting(intended), or_months.unwrap_or_default())
            }
            Ok(_) if number(text).is_some() => format!("For {}, use {}.", usual_unit(key).0, setting(intended)),
            Ok(_) => format!("Use {}.", setting(intended)),
            Err(InvalidDuration::Fraction) => {
                format!("Use whole seconds, as in {}.", setting(Duration::from_secs(intended.as_secs() + 1)))
            }
            Err(InvalidDuration::TooLong(max)) if max < MAX => format!("Use at most {}.", setting(max)),
            Err(_) => example(),
        }
    }

    /// Gives both readings of zero, for the keys where it can mean "not at all" as well as "no limit".
    fn shortest(self, key: &str) -> Option<String> {
        let advice = match key {
            "wait_for" => {
                "To skip a run instead of waiting, remove the key and change `overlap` to \"skip\".".to_owned()
            }
            "catch_up_max_age" => "To catch up nothing, remove the key and set `catch_up` to \"none\".".to_owned(),
            "keep" | "start_deadline" => format!("For the shortest time, use `{key} = \"{}\"`.", format(self.min)),
            _ => return None,
        };
        Some(format!("{advice} {}", unlimited(key)?))
    }
}

/// Returns the duration that the author of `text` probably meant for `key`.
pub fn intended(key: &str, text: &str) -> Option<Duration> {
    if let Some(number) = number(text) {
        return Duration::try_from_secs_f64(number * usual_unit(key).1.as_secs_f64()).ok();
    }
    // jiff reads ISO 8601 and `01:30:00`, but also takes the comma of `1,500s` for a decimal point.
    let span = text.trim().parse::<Span>().ok().filter(|_| !text.contains(','));
    let from_span = || span?.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok();
    humantime::parse_duration(&text.to_ascii_lowercase()).ok().or_else(from_span)
}

fn number(text: &str) -> Option<f64> {
    text.trim().replace('_', "").parse().ok().filter(|number: &f64| number.is_finite())
}

fn usual_unit(key: &str) -> (&'static str, Duration) {
    if matches!(key, "keep" | "age") { ("days", DAY) } else { ("seconds", SECOND) }
}

/// Each example is valid together with the defaults of the other keys.
fn example(key: &str) -> &'static str {
    match key {
        "keep" | "age" => "30d",
        "ttl" => "3m",
        _ => "30s",
    }
}

/// Says how to lift the limit that `key` sets. Removing the key does that only if its default is no limit.
fn unlimited(key: &str) -> Option<String> {
    Some(match key {
        "timeout" | "cpu_time" | "age" | "min" | "max" => REMOVE_LIMIT.to_owned(),
        "keep" | "wait_for" | "start_deadline" | "catch_up_max_age" => {
            format!("For practically no limit, use `{key} = \"100years\"`.")
        }
        "drain" => "To wait without a limit, use `drain = \"infinite\"`.".to_owned(),
        "alert_if_late" => "For no alert, use `alert_if_late = \"never\"`.".to_owned(),
        "alert_if_no_success" => "For no alert, use `alert_if_no_success = \"never\"`.".to_owned(),
        "linger" => "Start long-running processes with `systemd-run`.".to_owned(),
        _ => return None,
    })
}

pub const REMOVE_LIMIT: &str = "For no limit, remove the key, and do not set it in [defaults].";

/// Formats a duration without rounding, so that it can be copied into the configuration.
pub fn format(duration: Duration) -> String {
    // `humantime` would count in months, which are not a whole number of days.
    let days = duration.as_secs() / DAY.as_secs();
    let rest = duration - Duration::from_secs(days * DAY.as_secs());
    match (days, humantime::format_duration(rest)) {
        (0, rest) => rest.to_string(),
        _ if rest.is_zero() => format!("{days}d"),
        (_, rest) => format!("{days}d {rest}"),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    const ANY: Bounds = Bounds::at_least(Duration::ZERO);

    #[test]
    fn parses_common_formats() {
        for (text, seconds) in [("90s", 90), ("3m", 180), ("24h", 86_400), ("90d", 7_776_000), ("1h 30m", 5_400)] {
            assert_eq!(ANY.parse(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
    }

    #[test]
    fn rejects_ambiguous_durations() {
        assert_eq!(ANY.parse("5M"), Err(InvalidDuration::Months));
        assert_eq!(ANY.parse("PT5M"), Err(InvalidDuration::Iso));
        assert_eq!(ANY.parse("30"), Err(InvalidDuration::NoUnit));
        assert_matches!(ANY.parse("5 Min"), Err(InvalidDuration::Syntax(_)));
        assert_matches!(ANY.parse("-3s"), Err(InvalidDuration::Syntax(_)));
    }

    #[test]
    fn enforces_bounds() {
        assert_eq!(Bounds::at_least(SECOND).parse("0s"), Err(InvalidDuration::TooShort(SECOND)));
        assert_eq!(ANY.parse("101 years"), Err(InvalidDuration::TooLong(MAX)));
        assert_eq!(ANY.whole_seconds().parse("1500ms"), Err(InvalidDuration::Fraction));
    }

    #[test]
    fn zero_is_first_read_as_not_at_all_where_that_is_possible() {
        let remedy = |key, text| Bounds::at_least(SECOND).remedy(key, text);
        assert!(remedy("wait_for", "0s").starts_with("To skip a run"));
        assert!(remedy("catch_up_max_age", "0").starts_with("To catch up nothing"));
        assert!(remedy("start_deadline", "0").starts_with("For the shortest time, use `start_deadline = \"1s\"`"));
        assert_eq!(remedy("timeout", "0"), REMOVE_LIMIT);
        assert!(remedy("every", "P1M").contains("`schedule`"));
    }

    #[test]
    fn formats_exactly() {
        for text in ["0s", "1s 250ms", "3h 10s", "45d", "400d 1m"] {
            assert_eq!(format(ANY.parse(text).unwrap()), text);
        }
    }
}
