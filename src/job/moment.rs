//! Parses timestamps, local times and dates, and converts them to UTC.

use chrono::{DateTime, Datelike, NaiveDate, NaiveDateTime, NaiveTime, SecondsFormat, Utc};

use super::tzdata::{self, Occurrence};
use crate::job::Tz;

/// A timestamp, or a local time or date whose time zone is supplied separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// `2027-01-01T03:00:00+01:00`.
    Instant(DateTime<Utc>),
    /// `2027-01-01T03:00:00` or `2027-01-01T03:00`.
    Local(NaiveDateTime),
    /// `2027-01-01`.
    Day(NaiveDate),
}

/// The reason why a [`Moment`] cannot be parsed or converted to UTC.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidMoment {
    /// The syntax is invalid, or the date or time does not exist.
    #[error(
        "Invalid date or time. Use a timestamp (2027-01-01T03:00:00+01:00), a local time (2027-01-01T03:00:00) or a \
         date (2027-01-01)."
    )]
    Unreadable,
    /// A clock change skips the local time.
    #[error("This time does not exist in {zone} because of a clock change. Include a UTC offset, as in `{after}`.")]
    Skipped {
        /// The zone.
        zone: Tz,
        /// The first time after the clock change.
        after: String,
    },
    /// A clock change repeats the local time.
    #[error("This time occurs twice in {zone} because of a clock change. Use `{first}` or `{second}`.")]
    Doubled {
        /// The zone.
        zone: Tz,
        /// The first occurrence, with its UTC offset.
        first: String,
        /// The second occurrence, with its UTC offset.
        second: String,
    },
    /// The year is outside the supported range.
    #[error("The year is out of range. Use a year from 0001 to 9998.")]
    TooFar,
}

impl Moment {
    /// Parses RFC 3339. The offset, the seconds or the whole time may be omitted, and a space may replace the `T`.
    pub fn parse(text: &str) -> Result<Self, InvalidMoment> {
        Self::try_parse(text).ok_or(InvalidMoment::Unreadable)
    }

    fn try_parse(text: &str) -> Option<Self> {
        // chrono would also accept signs, single digits and spaces.
        let mut digits = text.as_bytes().get(..10)?.iter().enumerate();
        let is_date = digits.all(|(at, byte)| match at {
            4 | 7 => *byte == b'-',
            _ => byte.is_ascii_digit(),
        });
        let (date, time) = text.split_at_checked(10).filter(|_| is_date)?;
        if time.is_empty() {
            return date.parse().ok().map(Self::Day);
        }
        let clock = time.strip_prefix(['T', 't', ' '])?;
        let with_seconds = match clock.as_bytes().get(5) {
            Some(b':') => format!("{date}T{clock}"),
            _ => format!("{date}T{}:00{}", clock.get(..5)?, clock.get(5..)?),
        };
        let local = || NaiveDateTime::parse_from_str(&with_seconds, "%Y-%m-%dT%H:%M:%S%.f").ok().map(Self::Local);
        DateTime::parse_from_rfc3339(&with_seconds).ok().map(|at| Self::Instant(at.to_utc())).or_else(local)
    }

    /// Converts to UTC, using `zone` for a local time or date. A date converts to the start of that day.
    ///
    /// # Errors
    /// Fails if the year is out of range, or if a clock change skips or repeats the local time.
    pub fn start_in(self, zone: Tz) -> Result<DateTime<Utc>, InvalidMoment> {
        match self {
            Self::Instant(at) => Ok(at),
            Self::Local(local) => local_to_utc(local, zone),
            Self::Day(day) => start_of_day(day, zone).ok_or(InvalidMoment::TooFar),
        }
    }

    /// Like [`start_in`](Self::start_in), but for the end of a period: a date converts to the start of the next day.
    pub fn end_in(self, zone: Tz) -> Result<DateTime<Utc>, InvalidMoment> {
        match self {
            Self::Day(day) => day.succ_opt().and_then(|next| start_of_day(next, zone)).ok_or(InvalidMoment::TooFar),
            _ => self.start_in(zone),
        }
    }

    /// The local time that [`start_in`](Self::start_in) converts; `None` if the moment has an offset.
    pub(crate) fn local_start(self) -> Option<NaiveDateTime> {
        match self {
            Self::Instant(_) => None,
            Self::Local(local) => Some(local),
            Self::Day(day) => Some(day.and_time(NaiveTime::MIN)),
        }
    }

    /// The local time that [`end_in`](Self::end_in) converts; `None` if the moment has an offset.
    pub(crate) fn local_end(self) -> Option<NaiveDateTime> {
        match self {
            Self::Day(day) => Self::Day(day.succ_opt()?).local_start(),
            _ => self.local_start(),
        }
    }
}

/// Outside these years, offset arithmetic on local times is not supported.
fn is_supported(day: NaiveDate) -> bool {
    (1..=9_998).contains(&day.year())
}

fn local_to_utc(local: NaiveDateTime, zone: Tz) -> Result<DateTime<Utc>, InvalidMoment> {
    if !is_supported(local.date()) {
        return Err(InvalidMoment::TooFar);
    }
    let offsets = tzdata::newest(zone).offsets;
    let format_local = |at| offsets.local_time(at).to_rfc3339_opts(SecondsFormat::AutoSi, false);
    match offsets.find(local) {
        Occurrence::Once(at) => Ok(at),
        Occurrence::Twice(first, second) => {
            Err(InvalidMoment::Doubled { zone, first: format_local(first), second: format_local(second) })
        }
        Occurrence::Skipped(gap_end) => Err(InvalidMoment::Skipped { zone, after: format_local(gap_end) }),
    }
}

/// Returns the start of `day`, or of the next day if the zone skips `day` entirely.
fn start_of_day(day: NaiveDate, zone: Tz) -> Option<DateTime<Utc>> {
    is_supported(day).then(|| tzdata::newest(zone).offsets.find(day.and_time(NaiveTime::MIN)).first())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(text: &str, zone: Tz) -> Result<String, InvalidMoment> {
        Moment::parse(text)?.start_in(zone).map(|at| at.to_rfc3339_opts(SecondsFormat::AutoSi, true))
    }

    fn end(text: &str, zone: Tz) -> Result<String, InvalidMoment> {
        Moment::parse(text)?.end_in(zone).map(|at| at.to_rfc3339_opts(SecondsFormat::AutoSi, true))
    }

    #[test]
    fn zone_applies_only_without_an_offset() {
        for text in [
            "2027-01-01T03:00:00+01:00",
            "2027-01-01 03:00:00+01:00",
            "2027-01-01T03:00+01:00",
            "2027-01-01T02:00Z",
            "2027-01-01t02:00:00z",
        ] {
            assert_eq!(start(text, Tz::named("Asia/Tokyo")).as_deref(), Ok("2027-01-01T02:00:00Z"), "{text}");
        }
        for text in ["2027-01-01T03:00:00", "2027-01-01 03:00"] {
            assert_eq!(start(text, Tz::named("Asia/Tokyo")).as_deref(), Ok("2026-12-31T18:00:00Z"), "{text}");
        }
        assert_eq!(start("2027-01-01T03:00:00.5", Tz::UTC).as_deref(), Ok("2027-01-01T03:00:00.500Z"));
    }

    #[test]
    fn date_covers_the_whole_local_day() {
        assert_eq!(start("2027-01-01", Tz::named("Europe/Berlin")).as_deref(), Ok("2026-12-31T23:00:00Z"));
        assert_eq!(end("2027-01-01", Tz::named("Europe/Berlin")).as_deref(), Ok("2027-01-01T23:00:00Z"));
        assert_eq!(end("2027-01-01T12:00", Tz::named("Europe/Berlin")).as_deref(), Ok("2027-01-01T11:00:00Z"));
        // Santiago skips midnight, Havana repeats it, and Apia skips all of December 30.
        assert_eq!(start("2026-09-06", Tz::named("America/Santiago")).as_deref(), Ok("2026-09-06T04:00:00Z"));
        assert_eq!(end("2026-09-05", Tz::named("America/Santiago")).as_deref(), Ok("2026-09-06T04:00:00Z"));
        assert_eq!(start("2026-11-01", Tz::named("America/Havana")).as_deref(), Ok("2026-11-01T04:00:00Z"));
        assert_eq!(start("2011-12-30", Tz::named("Pacific/Apia")), start("2011-12-31", Tz::named("Pacific/Apia")));
    }

    #[test]
    fn rejects_skipped_and_repeated_times_with_a_suggestion() {
        assert_eq!(
            start("2027-03-28T02:30", Tz::named("Europe/Berlin")).map_err(|error| error.to_string()),
            Err("This time does not exist in Europe/Berlin because of a clock change. Include a UTC offset, as in \
                 `2027-03-28T03:00:00+02:00`."
                .to_owned())
        );
        assert_eq!(
            end("2026-10-25 02:30:00", Tz::named("Europe/Berlin")).map_err(|error| error.to_string()),
            Err("This time occurs twice in Europe/Berlin because of a clock change. Use `2026-10-25T02:30:00+02:00` \
                 or `2026-10-25T02:30:00+01:00`."
                .to_owned())
        );
    }

    #[test]
    fn rejects_invalid_syntax() {
        for text in [
            "",
            "24h",
            "tomorrow",
            "2027",
            "2027-1-1",
            "2027-13-01",
            "2027-02-29",
            "+2027-01-01",
            "2027-01-01T",
            "2027-01-01T3:00",
            "2027-01-01T03",
            "2027-01-01T25:00",
            "2027-01-01T03:00:00 +01:00",
            "2027-01-01T03:00:00+0100",
            "2027-01-01 03:00 CET",
            "03:00:00",
            "2027-01-01T03:00ü",
            "ü27-01-01T03:00",
        ] {
            assert_eq!(Moment::parse(text), Err(InvalidMoment::Unreadable), "{text}");
        }
    }

    #[test]
    fn extreme_years_do_not_panic() {
        for zone in [Tz::UTC, Tz::named("Pacific/Kiritimati"), Tz::named("Pacific/Niue")] {
            for text in ["0000-01-01", "0000-01-01T00:00", "9999-12-31", "9999-12-31T23:59:59"] {
                assert_eq!(start(text, zone), Err(InvalidMoment::TooFar), "{text}");
                assert_eq!(end(text, zone), Err(InvalidMoment::TooFar), "{text}");
            }
            for text in ["0000-01-01T00:00:00Z", "9999-12-31T23:59:59Z", "0001-01-01", "9998-12-31T00:00"] {
                assert!(start(text, zone).is_ok(), "{text}");
            }
        }
    }
}
