//! Dates and times of day as people and programs such as `date`, `journalctl` and `psql` write them.
//!
//! The syntax is `[WEEKDAY] [DAY] [TIME] [ZONE]`, and the year may follow the time or the zone.

use chrono::{DateTime, Datelike, FixedOffset, NaiveDate, NaiveDateTime, NaiveTime, TimeDelta, Utc, Weekday};
use jiff::fmt::strtime::BrokenDownTime;

use super::{OUT_OF_RANGE, TimeDirection, abbreviation, checked_add};
use crate::job::schedule::parse_zone;
use crate::job::{Moment, Tz, tzdata};

const DATE_FORMATS: [&str; 9] =
    ["%Y-%m-%d", "%d %B %Y", "%d %b %Y", "%B %d %Y", "%b %d %Y", "%d %B", "%d %b", "%B %d", "%b %d"];

const TIME_FORMATS: [&str; 4] = ["%I:%M:%S %p", "%I:%M %p", "%H:%M:%S%.f", "%H:%M"];

const NAMED_DAYS: [(&str, i64); 3] = [("yesterday", -1), ("today", 0), ("tomorrow", 1)];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Written {
    weekday: Option<Weekday>,
    day: Day,
    time: Option<NaiveTime>,
    zone: Option<Zone>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Day {
    /// Follows from the weekday, the time of day and the [`TimeDirection`].
    Implied,
    FromToday(i64),
    WithoutYear {
        month: u32,
        day: u32,
    },
    Date(NaiveDate),
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Zone {
    Named(Tz),
    Offset(FixedOffset),
    Abbreviation(String),
}

impl Written {
    pub(super) fn parse(text: &str) -> Option<Self> {
        // A comma separates words, as in `date -R`, or is the decimal sign of `date -Ins`.
        let text = text.replace(", ", " ").replace(',', ".");
        let mut rest = text.as_str();
        let weekday = take_word(&mut rest, |word| word.parse().ok());
        let mut day = take_day(&mut rest)?;
        let time = match take_fields(&mut rest, &TIME_FORMATS, &['Z', 'z', '+', '-']) {
            Some(fields) => Some(time_of_day(&fields)?),
            None => None,
        };
        let mut zone = None;
        for word in rest.split_whitespace() {
            match (day, word.parse()) {
                (Day::WithoutYear { month, day: number }, Ok(year)) if !word.starts_with(['+', '-']) => {
                    day = Day::Date(date(year, month, number)?);
                }
                _ if zone.is_none() => zone = Some(Zone::parse(word)?),
                _ => return None,
            }
        }
        // An offset does not say where a day ends.
        let names_a_day = (weekday.is_some() || day != Day::Implied) && matches!(zone, None | Some(Zone::Named(_)));
        (time.is_some() || names_a_day).then_some(Self { weekday, day, time, zone })
    }

    /// Returns the time, and the zone in which to read it. `default` applies if the text names no zone.
    pub(super) fn resolve(
        &self,
        default: Tz,
        now: DateTime<Utc>,
        direction: TimeDirection,
    ) -> Result<(Moment, Tz), String> {
        let zone = if let Some(Zone::Named(zone)) = self.zone { zone } else { default };
        let current_offset = match &self.zone {
            Some(Zone::Offset(offset)) => Some(*offset),
            Some(Zone::Abbreviation(name)) => abbreviation::offset(name, zone, now.naive_utc()).ok(),
            _ => None,
        };
        let current_offset = current_offset.unwrap_or_else(|| *tzdata::local_time(now, zone).offset());
        let date = self.date(now.naive_utc() + current_offset, direction)?;
        let Some(local) = self.time.map(|time| date.and_time(time)) else { return Ok((Moment::Day(date), zone)) };
        let offset = match &self.zone {
            Some(Zone::Offset(offset)) => *offset,
            Some(Zone::Abbreviation(name)) => abbreviation::offset(name, zone, local)?,
            _ => return Ok((Moment::Local(local), zone)),
        };
        let at = checked_add(local.and_utc(), TimeDelta::seconds(offset.utc_minus_local().into()));
        Ok((Moment::Instant(at.ok_or(OUT_OF_RANGE)?), zone))
    }

    fn date(&self, now: NaiveDateTime, direction: TimeDirection) -> Result<NaiveDate, String> {
        let today = now.date();
        let date = match self.day {
            Day::Implied => self.implied_date(now, direction),
            Day::FromToday(days) => today + TimeDelta::days(days),
            Day::WithoutYear { month, day } => {
                let mut dates = (today.year() - 1..=today.year() + 1).filter_map(|year| date(year, month, day));
                let date = match direction {
                    TimeDirection::Past => dates.rfind(|date| *date <= today),
                    // A log line can be almost a year old, but a question about the future is about the next weeks.
                    TimeDirection::Today => dates.rfind(|date| *date <= today + TimeDelta::days(62)),
                    // Not the next such date, or a time that has just passed would pause a job for a year.
                    TimeDirection::Future => dates.min_by_key(|date| (*date - today).abs()),
                };
                date.ok_or("there is no such date within a year from now; correct it or add the year")?
            }
            Day::Date(date) => date,
        };
        if self.weekday.is_some_and(|weekday| weekday != date.weekday()) {
            return Err(format!("{date} is a {}; correct the date or the weekday", date.format("%A")));
        }
        Ok(date)
    }

    fn implied_date(&self, now: NaiveDateTime, direction: TimeDirection) -> NaiveDate {
        let has_passed = |date: NaiveDate| date.and_time(self.time.unwrap_or(NaiveTime::MIN)) <= now;
        let is_in_direction = |date: &NaiveDate| match direction {
            TimeDirection::Past => has_passed(*date),
            TimeDirection::Today => true,
            TimeDirection::Future => !has_passed(*date),
        };
        let step = if direction == TimeDirection::Future { 1 } else { -1 };
        (0..=7)
            .map(|days| now.date() + TimeDelta::days(days * step))
            .filter(is_in_direction)
            .find(|date| self.weekday.is_none_or(|weekday| weekday == date.weekday()))
            .expect("the seven days before or after today have every weekday")
    }
}

impl Zone {
    fn parse(word: &str) -> Option<Self> {
        if ["Z", "UTC", "GMT"].iter().any(|name| word.eq_ignore_ascii_case(name)) {
            return Some(Self::Named(Tz::UTC));
        }
        if (3..=5).contains(&word.len()) && word.chars().all(|c| c.is_ascii_uppercase()) {
            return Some(Self::Abbreviation(word.to_owned()));
        }
        match ["%:::z", "%z"].iter().find_map(|format| BrokenDownTime::parse(format, word).ok()?.offset()) {
            Some(offset) => FixedOffset::east_opt(offset.seconds()).map(Self::Offset),
            None => parse_zone(word).ok().map(Self::Named),
        }
    }
}

/// Returns `None` if `rest` starts with a date that does not exist.
fn take_day(rest: &mut &str) -> Option<Day> {
    let named = |word: &str| NAMED_DAYS.into_iter().find(|(name, _)| word.eq_ignore_ascii_case(name));
    if let Some((_, days)) = take_word(rest, named) {
        return Some(Day::FromToday(days));
    }
    let Some(fields) = take_fields(rest, &DATE_FORMATS, &['T', 't']) else { return Some(Day::Implied) };
    if let Some(time) = rest.strip_prefix(['T', 't']).filter(|time| time.starts_with(|c: char| c.is_ascii_digit())) {
        *rest = time;
    }
    let (month, day) = (u32::try_from(fields.month()?).ok()?, u32::try_from(fields.day()?).ok()?);
    match fields.year() {
        Some(year) => date(year.into(), month, day).map(Day::Date),
        None => Some(Day::WithoutYear { month, day }),
    }
}

/// Requires four digits in the year, because `28-12-26` could mean several dates.
fn date(year: i32, month: u32, day: u32) -> Option<NaiveDate> {
    NaiveDate::from_ymd_opt(year, month, day).filter(|_| (1_000..=9_999).contains(&year))
}

fn time_of_day(fields: &BrokenDownTime) -> Option<NaiveTime> {
    let since_midnight = fields.to_time().ok()?.duration_since(jiff::civil::Time::MIN);
    Some(NaiveTime::MIN + since_midnight.unsigned_abs())
}

/// Removes the first word of `rest` if `parse` accepts it.
fn take_word<T>(rest: &mut &str, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
    let (word, after) = rest.split_once(' ').unwrap_or((rest, ""));
    parse(word).inspect(|_| *rest = after.trim_start())
}

/// Removes the first of `formats` that `rest` starts with and that ends before a space or one of `separators`.
fn take_fields(rest: &mut &str, formats: &[&str], separators: &[char]) -> Option<BrokenDownTime> {
    let text = *rest;
    formats.iter().find_map(|format| {
        let (fields, length) = BrokenDownTime::parse_prefix(format, text).ok()?;
        let after = text.get(length..)?;
        let is_complete = after.chars().next().is_none_or(|c| c == ' ' || separators.contains(&c));
        is_complete.then_some(fields).inspect(|_| *rest = after.trim_start())
    })
}
