//! Parses a cron expression and finds the times that it matches.
//!
//! `token` splits the text into fields, `values` parses each field as a list of `item`s, and `matcher` searches for
//! matching local times.

mod field;
mod hashed;
mod item;
mod matcher;
mod relative_day;
mod token;
mod values;

use chrono::{DateTime, Datelike, NaiveDate, Utc};

use super::dst::{self, DstPolicy};
use super::{InvalidSchedule, ParseOptions};
use crate::job::tzdata::Zone;
use matcher::{DayFields, Matcher};

pub use field::Field;
pub use relative_day::RelativeDay;
pub use token::{MAX_BYTES, Tokens, tokenize};
pub use values::{FieldValues, NumberSet};

/// A parsed cron expression.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expression {
    /// As written, without surrounding white space.
    pub text: Box<str>,
    pub fields: Fields,
    /// Matches both day fields (AND), or only the day of month if the day fields are combined with OR.
    matcher: Matcher,
    /// Matches only the day of week. Present if the day fields are combined with OR.
    weekday_matcher: Option<Box<Matcher>>,
    pub dst_policy: DstPolicy,
}

impl Expression {
    /// Parses five, six or seven fields, or a shorthand.
    pub fn parse(text: &str, options: &ParseOptions<'_>) -> Result<Self, InvalidSchedule> {
        let fields = Fields::parse(text, options)?;
        let (matcher, weekday_matcher) = if fields.ors_day_fields() {
            (Matcher::new(&fields, DayFields::Day), Some(Box::new(Matcher::new(&fields, DayFields::Weekday))))
        } else {
            (Matcher::new(&fields, DayFields::Both), None)
        };
        let is_wildcard = fields.minute.starred || fields.hour.starred;
        let default = if is_wildcard { DstPolicy::WILDCARD } else { DstPolicy::FIXED_TIME };
        let dst_policy =
            DstPolicy { gap: options.gap.unwrap_or(default.gap), fold: options.fold.unwrap_or(default.fold) };
        let text = text.trim_matches([' ', '\t']).into();
        Ok(Self { text, fields, matcher, weekday_matcher, dst_policy })
    }

    /// Returns the expression with one space between fields and with abbreviated names. This form is stored in the
    /// database, so that a change of spelling is no change of schedule.
    pub fn canonical(&self) -> String {
        field::abbreviate_names(&self.text.split_ascii_whitespace().collect::<Vec<_>>().join(" "))
    }

    /// Returns the first trigger after `after`, which must be a whole second within the supported years.
    pub fn next_after(&self, zone: &Zone, after: DateTime<Utc>) -> Option<DateTime<Utc>> {
        dst::next_trigger(zone, self.dst_policy, after, |local| {
            let by_weekday = self.weekday_matcher.as_ref().and_then(|matcher| matcher.next(&self.fields, local));
            self.matcher.next(&self.fields, local).into_iter().chain(by_weekday).min()
        })
    }
}

/// All seven fields of an expression, with defaults for an omitted second and year.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fields {
    pub second: FieldValues,
    pub minute: FieldValues,
    pub hour: FieldValues,
    pub day: FieldValues,
    pub month: FieldValues,
    pub weekday: FieldValues,
    pub year: FieldValues,
}

impl Fields {
    fn parse(text: &str, options: &ParseOptions<'_>) -> Result<Self, InvalidSchedule> {
        let tokens = tokenize(text)?;
        let values = |field, token| FieldValues::parse(field, token, options.job);
        let [minute, hour, day, month, weekday] = tokens.crontab;
        Ok(Self {
            second: values(Field::Second, tokens.second.unwrap_or("0"))?,
            minute: values(Field::Minute, minute)?,
            hour: values(Field::Hour, hour)?,
            day: values(Field::DayOfMonth, day)?,
            month: values(Field::Month, month)?,
            weekday: values(Field::DayOfWeek, weekday)?,
            year: tokens.year.map_or(Ok(FieldValues::any(Field::Year)), |token| values(Field::Year, token))?,
        })
    }

    /// Whether the day of month and the day of week are combined with OR rather than AND.
    pub fn ors_day_fields(&self) -> bool {
        !self.day.starred && !self.weekday.starred
    }

    /// Whether the date fields match, regardless of whether a clock change skips the matching times.
    pub fn matches_date(&self, date: NaiveDate) -> bool {
        let (day, weekday) = (self.matches_day(date), self.matches_weekday(date));
        let day_matches = if self.ors_day_fields() { day || weekday } else { day && weekday };
        day_matches && contains(&self.month, date.month()) && contains(&self.year, date.year().unsigned_abs())
    }

    pub fn matches_day(&self, date: NaiveDate) -> bool {
        matches_day_field(&self.day, date.day(), date)
    }

    pub fn matches_weekday(&self, date: NaiveDate) -> bool {
        matches_day_field(&self.weekday, date.weekday().num_days_from_sunday(), date)
    }
}

fn contains(values: &FieldValues, number: u32) -> bool {
    u16::try_from(number).is_ok_and(|number| values.numbers.contains(number))
}

fn matches_day_field(values: &FieldValues, number: u32, date: NaiveDate) -> bool {
    contains(values, number) || values.relative.iter().any(|day| day.is_on(date))
}
