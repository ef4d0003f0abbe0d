//! Formats timestamps for messages and JSON.

use std::sync::{LazyLock, OnceLock};

use chrono::{DateTime, SecondsFormat, Utc};
use regex::{Captures, Regex};

use crate::clock::human;
use crate::job::{Tz, tzdata};

/// Set only by commands that print for people, so the daemon's log, notifications and API stay in UTC.
static DISPLAY_ZONE: OnceLock<Tz> = OnceLock::new();

/// Chooses the zone of [`display`] for this process. Only the first call has an effect.
pub(crate) fn set_display_zone(zone: Tz) {
    DISPLAY_ZONE.get_or_init(|| zone);
}

/// Returns the zone of [`display`].
pub(crate) fn display_zone() -> Tz {
    DISPLAY_ZONE.get().copied().unwrap_or(Tz::UTC)
}

/// Formats a time for people, for example `2026-12-01 03:15:00+01:00`. Every command accepts the result as input.
pub(crate) fn display(at: DateTime<Utc>) -> String {
    display_in(at, display_zone())
}

/// Like [`display`], in another zone.
pub(crate) fn display_in(at: DateTime<Utc>, zone: Tz) -> String {
    match zone {
        Tz::UTC => utc(at),
        zone => tzdata::local_time(at, zone).format("%Y-%m-%d %H:%M:%S%:z").to_string(),
    }
}

/// Converts the UTC times in a message from a lower layer, which cannot call [`display`].
pub(crate) fn display_within(text: &str) -> String {
    convert_within(text, display)
}

/// Formats anew each time in `text` that [`utc`] has formatted.
pub(crate) fn convert_within(text: &str, format: impl Fn(DateTime<Utc>) -> String) -> String {
    static TIME: LazyLock<Regex> =
        LazyLock::new(|| Regex::new("[0-9]{4}-[0-9]{2}-[0-9]{2} [0-9:]{8}Z").expect("a valid pattern"));
    TIME.replace_all(text, |time: &Captures<'_>| time[0].parse().map_or_else(|_| time[0].to_owned(), &format)).into()
}

/// Formats a time for a suggested command: exact, without spaces, and in the zone of [`display`].
pub(crate) fn argument(at: DateTime<Utc>) -> String {
    tzdata::local_time(at, display_zone()).to_rfc3339_opts(SecondsFormat::AutoSi, true)
}

/// Formats a time as RFC 3339 in UTC.
pub fn json(at: DateTime<Utc>) -> String {
    at.to_rfc3339_opts(SecondsFormat::AutoSi, true)
}

/// Formats a time in UTC for display, for example `2026-12-01 02:15:00Z`.
pub fn utc(at: DateTime<Utc>) -> String {
    at.format("%Y-%m-%d %H:%M:%SZ").to_string()
}

/// Formats a time in `zone` for display, with the weekday and the UTC offset.
pub fn local(at: DateTime<Utc>, zone: Tz) -> String {
    tzdata::local_time(at, zone).format("%a %Y-%m-%d %H:%M:%S %:z").to_string()
}

/// Formats a time relative to `now`, for example `in 5m` or `5m ago`.
pub fn relative(at: DateTime<Utc>, now: DateTime<Utc>) -> String {
    if at > now { format!("in {}", elapsed(now, at)) } else { format!("{} ago", elapsed(at, now)) }
}

/// Formats the age of a past time, such as `5m`. A future time is formatted as `in 5m`.
pub fn ago(at: DateTime<Utc>, now: DateTime<Utc>) -> String {
    if at > now { relative(at, now) } else { elapsed(at, now) }
}

/// Formats the time between `from` and `to`, or zero if `to` is earlier.
pub(super) fn elapsed(from: DateTime<Utc>, to: DateTime<Utc>) -> String {
    human((to - from).to_std().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;

    use super::*;
    use crate::job::instant::{TimeDirection, parse};

    #[test]
    fn printed_times_are_read_back_in_any_zone_across_a_clock_change() {
        let start: DateTime<Utc> = "2026-10-24T23:30:00Z".parse().unwrap();
        for at in (0..4).map(|hours| start + TimeDelta::hours(hours)) {
            for zone in [Tz::UTC, Tz::named("Europe/Berlin"), Tz::named("America/St_Johns")] {
                for text in [display_in(at, zone), local(at, zone), argument(at)] {
                    let read =
                        parse(&text).and_then(|time| time.at(Tz::named("Asia/Tokyo"), start, TimeDirection::Past));
                    assert_eq!(read, Ok(at), "{text}");
                }
            }
        }
    }
}
