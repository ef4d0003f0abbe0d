//! Parses the absolute and relative times that users enter in commands and web pages.

mod abbreviation;
mod written;

use std::fmt;
use std::ops::Range;

use chrono::{DateTime, Datelike, SubsecRound, TimeDelta, Utc};
use jiff::fmt::strtime::BrokenDownTime;

use self::written::Written;
use super::Moment;
use crate::clock::{self, DurationError};
use crate::job::Tz;

const OUT_OF_RANGE: &str = "the time is out of range";

/// A parsed time, which is resolved later against a time zone and the current time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimeInput {
    text: String,
    form: Form,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Form {
    Moment(Moment),
    /// `08:00`, `fri 22:00`, `Mon Dec 28 03:00:00 CET 2026`.
    Written(Written),
    /// `@1798254000`: the time since the Unix epoch.
    Unix(TimeDelta),
    /// `24h ago`, `-24h`, `in 2h`.
    Relative(TimeDelta),
    /// `24h`, whose sign depends on the [`TimeDirection`].
    Duration(TimeDelta),
}

/// How to resolve input that could mean either a past or a future time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeDirection {
    /// `08:00` and `monday` are their most recent occurrences, and `2h` is two hours ago.
    Past,
    /// `08:00` is today at 08:00, `monday` is the most recent one, and `2h` is two hours ago.
    Today,
    /// `08:00` and `monday` are their next occurrences, and `2h` is in two hours.
    Future,
}

/// Parses a time. The error is a message that lists the accepted forms.
pub fn parse(text: &str) -> Result<TimeInput, String> {
    let form = parse_form(text.trim()).ok_or_else(|| {
        if let Some(Form::Relative(_) | Form::Duration(_)) = parse_form(&text.trim().replace('M', "m")) {
            return format!("{text:?} is not a valid time: {}", DurationError::Months);
        }
        format!(
            "{text:?} is not a valid time; use a timestamp (2026-12-02T08:00:00Z), a local time (2026-12-02 08:00, \
             2026-12-02, 08:00, monday or yesterday 08:00) or a duration before or after now (24h)"
        )
    })?;
    Ok(TimeInput { text: text.to_owned(), form })
}

fn parse_form(text: &str) -> Option<Form> {
    if text.eq_ignore_ascii_case("now") {
        return Some(Form::Relative(TimeDelta::zero()));
    }
    if let Some(ago) = text.strip_prefix('-').or(text.strip_suffix(" ago")) {
        return parse_duration(ago).map(|ago| Form::Relative(-ago));
    }
    if let Some(ahead) = text.strip_prefix('+').or(text.strip_prefix("in ")).or(text.strip_suffix(" left")) {
        return parse_duration(ahead).map(Form::Relative);
    }
    if let Ok(fields) = BrokenDownTime::parse("@%s%.f", text) {
        let timestamp = fields.timestamp()?;
        let fraction = TimeDelta::nanoseconds(timestamp.subsec_nanosecond().into());
        return Some(Form::Unix(TimeDelta::seconds(timestamp.as_second()) + fraction));
    }
    let moment = Moment::parse(text).ok().map(Form::Moment);
    moment.or_else(|| Written::parse(text).map(Form::Written)).or_else(|| parse_duration(text).map(Form::Duration))
}

fn parse_duration(text: &str) -> Option<TimeDelta> {
    clock::parse_duration(text).ok().and_then(|duration| TimeDelta::from_std(duration).ok())
}

impl TimeInput {
    /// Resolves the input, using `zone` unless it has a zone or UTC offset. A date resolves to the start of that day.
    ///
    /// # Errors
    /// Returns a message if the time is out of range, if a clock change skips or repeats it, if its weekday contradicts
    /// its date, or if its zone abbreviation is unknown or ambiguous.
    pub fn at(&self, zone: Tz, now: DateTime<Utc>, direction: TimeDirection) -> Result<DateTime<Utc>, String> {
        let (moment, zone) = self.resolve(zone, now, direction)?;
        moment.start_in(zone).map_err(|error| self.error(error))
    }

    /// Returns the range that the input covers: a whole day for a date, one second for a time (the precision of
    /// listings), or one millisecond for a time with a fraction. Fails in the same cases as [`at`](Self::at).
    pub fn span(&self, zone: Tz, now: DateTime<Utc>) -> Result<Range<DateTime<Utc>>, String> {
        self.span_toward(zone, now, TimeDirection::Today)
    }

    /// Like [`span`](Self::span), in any direction.
    pub(crate) fn span_toward(
        &self,
        zone: Tz,
        now: DateTime<Utc>,
        direction: TimeDirection,
    ) -> Result<Range<DateTime<Utc>>, String> {
        let (moment, zone) = self.resolve(zone, now, direction)?;
        let from = moment.start_in(zone).map_err(|error| self.error(error))?;
        let to = match moment {
            Moment::Day(_) => moment.end_in(zone).map_err(|error| self.error(error))?,
            _ if from.timestamp_subsec_nanos() == 0 => from + TimeDelta::seconds(1),
            _ => from + TimeDelta::milliseconds(1),
        };
        Ok(from..to)
    }

    /// Resolves the input as an inclusive upper bound: the last microsecond of a day, or of a second as listings print it.
    pub(crate) fn last(&self, zone: Tz, now: DateTime<Utc>, direction: TimeDirection) -> Result<DateTime<Utc>, String> {
        let Range { start, end } = self.span_toward(zone, now, direction)?;
        Ok(if start.timestamp_subsec_nanos() == 0 { end - TimeDelta::microseconds(1) } else { start })
    }

    /// Returns the bounds of the day if the input names a whole one, such as a date, `yesterday` or `monday`. Returns
    /// `None` for other input, and for input that [`at`](Self::at) rejects.
    pub(crate) fn day(&self, zone: Tz, now: DateTime<Utc>, direction: TimeDirection) -> Option<Range<DateTime<Utc>>> {
        let (Moment::Day(_), _) = self.resolve(zone, now, direction).ok()? else { return None };
        self.span_toward(zone, now, direction).ok()
    }

    /// Returns the time, and the zone in which to read it.
    fn resolve(&self, zone: Tz, now: DateTime<Utc>, direction: TimeDirection) -> Result<(Moment, Tz), String> {
        let shifted = |distance| checked_add(now, distance).map(|at| at.trunc_subsecs(0));
        let at = match &self.form {
            Form::Moment(moment) => return Ok((*moment, zone)),
            Form::Written(written) => return written.resolve(zone, now, direction).map_err(|error| self.error(error)),
            Form::Unix(elapsed) => checked_add(DateTime::UNIX_EPOCH, *elapsed),
            Form::Relative(distance) => shifted(*distance),
            Form::Duration(duration) if direction == TimeDirection::Future => shifted(*duration),
            Form::Duration(duration) => shifted(-*duration),
        };
        Ok((Moment::Instant(at.ok_or_else(|| self.error(OUT_OF_RANGE))?), zone))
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
mod tests;
