//! Parses the absolute and relative times that users enter in commands and web pages.

use std::fmt;
use std::ops::Range;

use chrono::{DateTime, Datelike, NaiveTime, SubsecRound, TimeDelta, Utc};
use chrono_tz::Tz;

use super::{Moment, tzdata};

#[doc(hidden)]
pub use TimeDirection as Side;
#[doc(hidden)]
pub use TimeInput as Typed;
#[doc(hidden)]
pub use checked_add as beyond;
#[doc(hidden)]
pub use parse as typed;

/// A parsed time, which is resolved later against a time zone and the current time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimeInput {
    text: String,
    form: Form,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    Moment(Moment),
    /// `today`, `tomorrow 08:00` or `08:00`. `days` is relative to today.
    Calendar {
        days: Option<i64>,
        time: Option<NaiveTime>,
    },
    /// `24h ago`, `in 2h`.
    Relative(TimeDelta),
    /// `24h`, whose sign depends on the [`TimeDirection`].
    Duration(TimeDelta),
}

/// How to resolve input that could mean either a past or a future time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeDirection {
    /// `08:00` is its most recent occurrence, and `2h` is two hours ago.
    Past,
    /// `08:00` is today at 08:00, and `2h` is two hours ago.
    Today,
    /// `08:00` is its next occurrence, and `2h` is in two hours.
    Future,
}

/// Parses a time. The error is a message that lists the accepted forms.
pub fn parse(text: &str) -> Result<TimeInput, String> {
    let form = parse_form(text).ok_or_else(|| {
        format!(
            "{text:?} is not a valid time; use a timestamp (2026-12-02T08:00:00Z), a local time (2026-12-02 08:00, \
             2026-12-02, 08:00 or yesterday 08:00) or a duration before or after now (24h)"
        )
    })?;
    Ok(TimeInput { text: text.to_owned(), form })
}

fn parse_form(text: &str) -> Option<Form> {
    let calendar = |days, time: Option<&str>| {
        let time = time.map(parse_time_of_day);
        (time != Some(None)).then(|| Form::Calendar { days, time: time.flatten() })
    };
    match text.split_once(' ').map_or((text, None), |(day, time)| (day, Some(time))) {
        ("now", None) => return Some(Form::Relative(TimeDelta::zero())),
        ("today", time) => return calendar(Some(0), time),
        ("yesterday", time) => return calendar(Some(-1), time),
        ("tomorrow", time) => return calendar(Some(1), time),
        ("in", Some(duration)) => return parse_duration(duration).map(Form::Relative),
        _ => {}
    }
    if let Some(ago) = text.strip_suffix(" ago") {
        return parse_duration(ago).map(|ago| Form::Relative(-ago));
    }
    let moment = || Moment::parse(text).ok().map(Form::Moment);
    moment().or_else(|| calendar(None, Some(text))).or_else(|| parse_duration(text).map(Form::Duration))
}

/// Parses `08:00` or `08:00:00`.
fn parse_time_of_day(text: &str) -> Option<NaiveTime> {
    let is_valid = matches!(text.len(), 5 | 8) && text.chars().all(|c| c.is_ascii_digit() || c == ':');
    let with_seconds = if text.len() == 5 { format!("{text}:00") } else { text.to_owned() };
    NaiveTime::parse_from_str(&with_seconds, "%H:%M:%S").ok().filter(|_| is_valid)
}

fn parse_duration(text: &str) -> Option<TimeDelta> {
    humantime::parse_duration(text).ok().and_then(|duration| TimeDelta::from_std(duration).ok())
}

impl TimeInput {
    /// Resolves the input, using `zone` unless it has a UTC offset. A date resolves to the start of that day.
    ///
    /// # Errors
    /// Returns a message if the time is out of range, or if a clock change skips or repeats it.
    pub fn at(&self, zone: Tz, now: DateTime<Utc>, direction: TimeDirection) -> Result<DateTime<Utc>, String> {
        let moment = self.resolve(zone, now, direction)?;
        moment.start_in(zone).map_err(|error| self.error(error))
    }

    /// Returns the range that the input covers: a whole day for a date, one second for a time (the precision of
    /// listings), or one millisecond for a time with a fraction. Fails in the same cases as [`at`](Self::at).
    pub fn span(&self, zone: Tz, now: DateTime<Utc>) -> Result<Range<DateTime<Utc>>, String> {
        let from = self.at(zone, now, TimeDirection::Today)?;
        let moment = self.resolve(zone, now, TimeDirection::Today)?;
        let to = match moment {
            Moment::Day(_) => moment.end_in(zone).map_err(|error| self.error(error))?,
            _ if from.timestamp_subsec_nanos() == 0 => from + TimeDelta::seconds(1),
            _ => from + TimeDelta::milliseconds(1),
        };
        Ok(from..to)
    }

    pub(crate) fn day(&self, zone: Tz, now: DateTime<Utc>, _: TimeDirection) -> Option<Range<DateTime<Utc>>> {
        self.span(zone, now).ok().filter(|span| span.end - span.start > TimeDelta::seconds(1))
    }

    fn resolve(&self, zone: Tz, now: DateTime<Utc>, direction: TimeDirection) -> Result<Moment, String> {
        let (days, time) = match self.form {
            Form::Moment(moment) => return Ok(moment),
            Form::Relative(distance) => return self.shifted(now, distance),
            Form::Duration(duration) if direction == TimeDirection::Future => return self.shifted(now, duration),
            Form::Duration(duration) => return self.shifted(now, -duration),
            Form::Calendar { days, time } => (days, time),
        };
        let local_now = tzdata::local_time(now, zone).naive_local();
        let nearest = |time: NaiveTime| match direction {
            TimeDirection::Past if time > local_now.time() => -1,
            TimeDirection::Future if time <= local_now.time() => 1,
            _ => 0,
        };
        let day = local_now.date() + TimeDelta::days(days.unwrap_or_else(|| time.map_or(0, nearest)));
        Ok(time.map_or(Moment::Day(day), |time| Moment::Local(day.and_time(time))))
    }

    fn shifted(&self, now: DateTime<Utc>, distance: TimeDelta) -> Result<Moment, String> {
        let at = checked_add(now, distance).ok_or_else(|| self.error("the time is out of range"))?;
        Ok(Moment::Instant(at.trunc_subsecs(0)))
    }

    fn error(&self, problem: impl fmt::Display) -> String {
        format!("{:?}: {problem}", self.text)
    }
}

/// Returns `now + distance`, or `None` outside the years 1 to 9998. Times in the database have four-digit years.
pub fn checked_add(now: DateTime<Utc>, distance: TimeDelta) -> Option<DateTime<Utc>> {
    now.checked_add_signed(distance).filter(|at| (1..=9_998).contains(&at.year()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ZONE: Tz = Tz::Europe__Berlin;

    fn utc(text: &str) -> DateTime<Utc> {
        DateTime::parse_from_rfc3339(text).expect("an instant").to_utc()
    }

    /// It is already past midnight in Berlin.
    fn now() -> DateTime<Utc> {
        utc("2026-12-01T23:30:00.250Z")
    }

    fn at(text: &str, direction: TimeDirection) -> Result<DateTime<Utc>, String> {
        parse(text)?.at(ZONE, now(), direction)
    }

    #[test]
    fn parses_all_forms_and_rejects_invalid_input() {
        for text in
            ["2026-12-02T01:15:00Z", "2026-12-02 01:15:00Z", "2026-12-02 02:15", "today 02:15", "02:15", "02:15:00"]
        {
            assert_eq!(at(text, TimeDirection::Today), Ok(utc("2026-12-02T01:15:00Z")), "{text}");
        }
        assert_eq!(at("yesterday 02:15", TimeDirection::Today), Ok(utc("2026-12-01T01:15:00Z")));
        assert_eq!(at("yesterday", TimeDirection::Today), Ok(utc("2026-11-30T23:00:00Z")));
        assert_eq!(at("2026-12-02", TimeDirection::Past), Ok(utc("2026-12-01T23:00:00Z")));
        for invalid in ["noon", "2:15", "25:00", "", "today 2", "tomorrow 25:00", "2026-13-02", "2026-12-02T8", "+1:15"]
        {
            assert!(parse(invalid).is_err_and(|error| error.contains("yesterday 08:00")), "{invalid}");
        }
        assert!(
            at("2027-03-28 02:30", TimeDirection::Today)
                .is_err_and(|error| error.contains("does not exist in Europe/Berlin"))
        );
        for far in [format!("{}d", u32::MAX), "9000y".to_owned()] {
            assert!(at(&far, TimeDirection::Past).is_err() && at(&far, TimeDirection::Future).is_err(), "{far}");
        }
    }

    #[test]
    fn direction_resolves_ambiguous_input() {
        let cases = [
            ("02:15", "2026-12-01T01:15:00Z", "2026-12-02T01:15:00Z"),
            ("00:10", "2026-12-01T23:10:00Z", "2026-12-02T23:10:00Z"),
            ("2h", "2026-12-01T21:30:00Z", "2026-12-02T01:30:00Z"),
            ("1m 30s ago", "2026-12-01T23:28:30Z", "2026-12-01T23:28:30Z"),
            ("in 2h", "2026-12-02T01:30:00Z", "2026-12-02T01:30:00Z"),
            ("now", "2026-12-01T23:30:00Z", "2026-12-01T23:30:00Z"),
        ];
        for (text, past, future) in cases {
            assert_eq!(
                (at(text, TimeDirection::Past), at(text, TimeDirection::Future)),
                (Ok(utc(past)), Ok(utc(future))),
                "{text}"
            );
        }
    }

    #[test]
    fn span_matches_input_precision() {
        let span = |text: &str| parse(text).and_then(|input| input.span(ZONE, now()));
        let range = |from: &str, to: &str| Ok(utc(from)..utc(to));
        assert_eq!(span("2027-03-28"), range("2027-03-27T23:00:00Z", "2027-03-28T22:00:00Z"));
        assert_eq!(span("today"), range("2026-12-01T23:00:00Z", "2026-12-02T23:00:00Z"));
        assert_eq!(span("2026-12-02 01:15:00Z"), range("2026-12-02T01:15:00Z", "2026-12-02T01:15:01Z"));
        assert_eq!(span("30s"), range("2026-12-01T23:29:30Z", "2026-12-01T23:29:31Z"));
        assert_eq!(span("2026-12-02T01:15:00.250Z"), range("2026-12-02T01:15:00.250Z", "2026-12-02T01:15:00.251Z"));
    }
}
