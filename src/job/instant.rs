//! Instants as people type them: one reader for all commands and pages.

use std::fmt;
use std::ops::Range;

use chrono::{DateTime, Datelike, NaiveTime, SubsecRound, TimeDelta, Utc};
use chrono_tz::Tz;

use super::{Moment, tzdata};

/// An instant that was typed. What it means is known together with a zone and the time of day.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Typed {
    text: String,
    meaning: Meaning,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Meaning {
    Moment(Moment),
    /// `today`, `tomorrow 08:00`, `08:00`: a day by its distance from today, and a time of it.
    Calendar {
        days: Option<i64>,
        time: Option<NaiveTime>,
    },
    /// `24h ago`, `in 2h`.
    Distance(TimeDelta),
    /// `24h`: to the side on which the command looks.
    Length(TimeDelta),
}

/// On which side of now is looked for what could lie on both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// `08:00` is the last one, `2h` is two hours ago.
    Past,
    /// `08:00` is today's; `2h` is two hours ago.
    Today,
    /// `08:00` is the next one, `2h` is in two hours.
    Future,
}

/// Reads an instant.
///
/// # Errors
/// A sentence that says what may be written.
pub fn typed(text: &str) -> Result<Typed, String> {
    let meaning = read(text).ok_or_else(|| {
        format!(
            "{text:?} is not a valid time; use a timestamp (2026-12-02T08:00:00Z), a local time (2026-12-02 08:00, \
             2026-12-02, 08:00 or yesterday 08:00) or a duration before or after now (24h)"
        )
    })?;
    Ok(Typed { text: text.to_owned(), meaning })
}

fn read(text: &str) -> Option<Meaning> {
    let calendar = |days, time: Option<&str>| {
        let time = time.map(clock);
        (time != Some(None)).then(|| Meaning::Calendar { days, time: time.flatten() })
    };
    match text.split_once(' ').map_or((text, None), |(day, time)| (day, Some(time))) {
        ("now", None) => return Some(Meaning::Distance(TimeDelta::zero())),
        ("today", time) => return calendar(Some(0), time),
        ("yesterday", time) => return calendar(Some(-1), time),
        ("tomorrow", time) => return calendar(Some(1), time),
        ("in", Some(length)) => return self::length(length).map(Meaning::Distance),
        _ => {}
    }
    if let Some(ago) = text.strip_suffix(" ago") {
        return length(ago).map(|ago| Meaning::Distance(-ago));
    }
    let moment = || Moment::parse(text).ok().map(Meaning::Moment);
    moment().or_else(|| calendar(None, Some(text))).or_else(|| length(text).map(Meaning::Length))
}

/// `08:00` or `08:00:00`.
fn clock(text: &str) -> Option<NaiveTime> {
    let is_clock = matches!(text.len(), 5 | 8) && text.chars().all(|c| c.is_ascii_digit() || c == ':');
    let whole = if text.len() == 5 { format!("{text}:00") } else { text.to_owned() };
    NaiveTime::parse_from_str(&whole, "%H:%M:%S").ok().filter(|_| is_clock)
}

fn length(text: &str) -> Option<TimeDelta> {
    humantime::parse_duration(text).ok().and_then(|length| TimeDelta::from_std(length).ok())
}

impl Typed {
    /// The instant, by the clocks of a zone where it has no offset; of a day its first.
    ///
    /// # Errors
    /// A sentence that says why there is none.
    pub fn at(&self, zone: Tz, now: DateTime<Utc>, side: Side) -> Result<DateTime<Utc>, String> {
        let moment = self.moment(zone, now, side)?;
        moment.start_in(zone).map_err(|error| self.problem(error))
    }

    /// From the first instant that it names to the first after them: all of a day, a second of a time, as listings show
    /// it; a millisecond where a fraction of a second was typed.
    ///
    /// # Errors
    /// As [`at`](Self::at).
    pub fn span(&self, zone: Tz, now: DateTime<Utc>) -> Result<Range<DateTime<Utc>>, String> {
        let from = self.at(zone, now, Side::Today)?;
        let moment = self.moment(zone, now, Side::Today)?;
        let to = match moment {
            Moment::Day(_) => moment.end_in(zone).map_err(|error| self.problem(error))?,
            _ if from.timestamp_subsec_nanos() == 0 => from + TimeDelta::seconds(1),
            _ => from + TimeDelta::milliseconds(1),
        };
        Ok(from..to)
    }

    fn moment(&self, zone: Tz, now: DateTime<Utc>, side: Side) -> Result<Moment, String> {
        let (days, time) = match self.meaning {
            Meaning::Moment(moment) => return Ok(moment),
            Meaning::Distance(distance) => return self.beyond(now, distance),
            Meaning::Length(length) if side == Side::Future => return self.beyond(now, length),
            Meaning::Length(length) => return self.beyond(now, -length),
            Meaning::Calendar { days, time } => (days, time),
        };
        let here = tzdata::local_time(now, zone).naive_local();
        let nearest = |time: NaiveTime| match side {
            Side::Past if time > here.time() => -1,
            Side::Future if time <= here.time() => 1,
            _ => 0,
        };
        let day = here.date() + TimeDelta::days(days.unwrap_or_else(|| time.map_or(0, nearest)));
        Ok(time.map_or(Moment::Day(day), |time| Moment::Local(day.and_time(time))))
    }

    fn beyond(&self, now: DateTime<Utc>, distance: TimeDelta) -> Result<Moment, String> {
        let at = beyond(now, distance).ok_or_else(|| self.problem("the time is out of range"))?;
        Ok(Moment::Instant(at.trunc_subsecs(0)))
    }

    fn problem(&self, problem: impl fmt::Display) -> String {
        format!("{:?}: {problem}", self.text)
    }
}

/// So far from now, within the years that can be written with four digits: no other is in the tables.
pub fn beyond(now: DateTime<Utc>, distance: TimeDelta) -> Option<DateTime<Utc>> {
    now.checked_add_signed(distance).filter(|at| (1..=9_998).contains(&at.year()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ZONE: Tz = Tz::Europe__Berlin;

    fn utc(text: &str) -> DateTime<Utc> {
        DateTime::parse_from_rfc3339(text).expect("an instant").to_utc()
    }

    /// Past midnight in Berlin already.
    fn now() -> DateTime<Utc> {
        utc("2026-12-01T23:30:00.250Z")
    }

    fn at(text: &str, side: Side) -> Result<DateTime<Utc>, String> {
        typed(text)?.at(ZONE, now(), side)
    }

    #[test]
    fn an_instant_may_be_typed_in_several_ways() {
        for text in
            ["2026-12-02T01:15:00Z", "2026-12-02 01:15:00Z", "2026-12-02 02:15", "today 02:15", "02:15", "02:15:00"]
        {
            assert_eq!(at(text, Side::Today), Ok(utc("2026-12-02T01:15:00Z")), "{text}");
        }
        assert_eq!(at("yesterday 02:15", Side::Today), Ok(utc("2026-12-01T01:15:00Z")));
        assert_eq!(at("yesterday", Side::Today), Ok(utc("2026-11-30T23:00:00Z")));
        assert_eq!(at("2026-12-02", Side::Past), Ok(utc("2026-12-01T23:00:00Z")));
        for wrong in ["noon", "2:15", "25:00", "", "today 2", "tomorrow 25:00", "2026-13-02", "2026-12-02T8", "+1:15"] {
            assert!(typed(wrong).is_err_and(|error| error.contains("yesterday 08:00")), "{wrong}");
        }
        assert!(
            at("2027-03-28 02:30", Side::Today).is_err_and(|error| error.contains("does not exist in Europe/Berlin"))
        );
        for far in [format!("{}d", u32::MAX), "9000y".to_owned()] {
            assert!(at(&far, Side::Past).is_err() && at(&far, Side::Future).is_err(), "{far}");
        }
    }

    #[test]
    fn what_lies_on_both_sides_of_now_is_on_that_on_which_the_command_looks() {
        let cases = [
            ("02:15", "2026-12-01T01:15:00Z", "2026-12-02T01:15:00Z"),
            ("00:10", "2026-12-01T23:10:00Z", "2026-12-02T23:10:00Z"),
            ("2h", "2026-12-01T21:30:00Z", "2026-12-02T01:30:00Z"),
            ("1m 30s ago", "2026-12-01T23:28:30Z", "2026-12-01T23:28:30Z"),
            ("in 2h", "2026-12-02T01:30:00Z", "2026-12-02T01:30:00Z"),
            ("now", "2026-12-01T23:30:00Z", "2026-12-01T23:30:00Z"),
        ];
        for (text, past, future) in cases {
            assert_eq!((at(text, Side::Past), at(text, Side::Future)), (Ok(utc(past)), Ok(utc(future))), "{text}");
        }
    }

    #[test]
    fn a_day_is_all_of_it_and_a_time_the_second_that_is_shown() {
        let span = |text: &str| typed(text).and_then(|typed| typed.span(ZONE, now()));
        let range = |from: &str, to: &str| Ok(utc(from)..utc(to));
        assert_eq!(span("2027-03-28"), range("2027-03-27T23:00:00Z", "2027-03-28T22:00:00Z"));
        assert_eq!(span("today"), range("2026-12-01T23:00:00Z", "2026-12-02T23:00:00Z"));
        assert_eq!(span("2026-12-02 01:15:00Z"), range("2026-12-02T01:15:00Z", "2026-12-02T01:15:01Z"));
        assert_eq!(span("30s"), range("2026-12-01T23:29:30Z", "2026-12-01T23:29:31Z"));
        assert_eq!(span("2026-12-02T01:15:00.250Z"), range("2026-12-02T01:15:00.250Z", "2026-12-02T01:15:00.251Z"));
    }
}
