//! Searches for matching local times. This is the only module that uses the `cron` crate.
//!
//! The crate follows Quartz and would misread crontab syntax, so it receives only normalized lists of values.

use std::ops::RangeInclusive;
use std::str::FromStr;

use chrono::{NaiveDate, NaiveDateTime, NaiveTime};

use super::{Field, FieldValues, Fields, NumberSet, RelativeDay};

const END_OF_DAY: NaiveTime = NaiveTime::from_hms_opt(23, 59, 59).expect("23:59:59 is a valid time");

/// Finds matching local times with the `cron` crate.
///
/// The crate does not support relative days. It is given every day on which one can fall, and its results are filtered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Matcher {
    candidates: cron::Schedule,
    /// Whether the candidates need filtering.
    has_relative_days: bool,
    days: DayFields,
}

/// The day fields that a date must match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DayFields {
    Both,
    Day,
    Weekday,
}

impl Matcher {
    pub fn new(fields: &Fields, days: DayFields) -> Self {
        let (any_day, any_weekday) = (FieldValues::any(Field::DayOfMonth), FieldValues::any(Field::DayOfWeek));
        let (day, weekday) = match days {
            DayFields::Both => (&fields.day, &fields.weekday),
            DayFields::Day => (&fields.day, &any_weekday),
            DayFields::Weekday => (&any_day, &fields.weekday),
        };
        let texts = [
            format_field(Field::Second, fields.second.numbers),
            format_field(Field::Minute, fields.minute.numbers),
            format_field(Field::Hour, fields.hour.numbers),
            format_field(Field::DayOfMonth, day_candidates(day, weekday, RelativeDay::days)),
            format_field(Field::Month, fields.month.numbers),
            format_field(Field::DayOfWeek, day_candidates(weekday, day, RelativeDay::weekdays)),
            format_field(Field::Year, fields.year.numbers),
        ];
        let candidates = cron::Schedule::from_str(&texts.join(" "));
        Self {
            candidates: candidates.expect("the cron crate accepts normalized expressions"),
            has_relative_days: !(day.relative.is_empty() && weekday.relative.is_empty()),
            days,
        }
    }

    /// Returns the first matching local time after `after`. `fields` must be those passed to `new`.
    pub fn next(&self, fields: &Fields, mut after: NaiveDateTime) -> Option<NaiveDateTime> {
        loop {
            // Pass local time as UTC, so that the crate never applies its own rules for gaps and folds.
            let candidate = self.candidates.after(&after.and_utc()).next()?.naive_utc();
            if !self.has_relative_days || self.matches_date(fields, candidate.date()) {
                return Some(candidate);
            }
            // The date does not match, so skip its remaining times.
            after = candidate.date().and_time(END_OF_DAY);
        }
    }

    fn matches_date(&self, fields: &Fields, date: NaiveDate) -> bool {
        match self.days {
            DayFields::Both => fields.matches_day(date) && fields.matches_weekday(date),
            DayFields::Day => fields.matches_day(date),
            DayFields::Weekday => fields.matches_weekday(date),
        }
    }
}

/// Returns the values of a day field that can match. `range` gives the values on which a relative day can fall.
///
/// If the `other` day field has only relative days, it narrows the result: `FRI#2` allows only days 8 to 14.
fn day_candidates(own: &FieldValues, other: &FieldValues, range: fn(RelativeDay) -> RangeInclusive<u16>) -> NumberSet {
    let mut numbers = own.numbers;
    numbers.extend(own.relative.iter().copied().flat_map(range));
    if !other.numbers.is_empty() {
        return numbers;
    }
    let reachable = numbers.filter(|number| other.relative.iter().any(|day| range(*day).contains(number)));
    // Fields such as `*/31` and `FRI#2` never coincide. The crate needs a non-empty list, so leave it to the filter.
    if reachable.is_empty() { numbers } else { reachable }
}

/// Formats a field so that the crate cannot misread it. A full range becomes `*`, for which the crate stores no list.
/// Weekdays are written as names, because the crate counts them from 1 = Sunday.
fn format_field(field: Field, numbers: NumberSet) -> String {
    if numbers.len() == FieldValues::any(field).numbers.len() {
        return "*".to_owned();
    }
    let named = field == Field::DayOfWeek;
    numbers.iter().map(|number| field.write(number, named)).collect::<Vec<_>>().join(",")
}
