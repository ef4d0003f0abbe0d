//! Resolves the start and end of a pause as people type them.

use chrono::{DateTime, TimeDelta, Utc};

use super::parse_duration;
use crate::job::Tz;
use crate::job::instant::{self, TimeDirection, checked_add};
use crate::job::tzdata::local_time;
use crate::operator::timestamp;

/// The values of `from`, `until` and `for`.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PauseTimes<'a> {
    pub from: Option<&'a str>,
    pub until: Option<&'a str>,
    pub duration: Option<&'a str>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct InvalidTime {
    pub field: &'static str,
    pub error: String,
}

type Time = DateTime<Utc>;

/// Today's reading of a start such as `22:00`, which contains the present although a later day's was planned.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct PassedStart {
    start: Time,
    planned: Time,
    /// The end that it would have had.
    pub until: Option<Time>,
}

impl PassedStart {
    pub(crate) fn describe(&self) -> String {
        let (start, planned) = (timestamp::display(self.start), timestamp::display(self.planned));
        format!("This pause has not begun: {start} has passed, so it starts at {planned}.")
    }
}

impl PauseTimes<'_> {
    /// Returns the start, if it lies in the future, and the end. A duration counts from the start.
    pub(crate) fn resolve(self, zone: Tz, now: Time) -> Result<(Option<Time>, Option<Time>), InvalidTime> {
        let invalid = |field| move |error| InvalidTime { field, error };
        let from = self.from.map(|text| instant::parse(text)?.at(zone, now, TimeDirection::Future));
        let from = from.transpose().map_err(invalid("from"))?;
        let start = from.unwrap_or(now);
        let until = match (self.until, self.duration) {
            (Some(_), Some(_)) => {
                return Err(invalid("for")("it cannot be combined with `until`; send only one of them".to_owned()));
            }
            (Some(text), None) => Some(end_at(text, zone, now, start.max(now)).map_err(invalid("until"))?),
            (None, Some(text)) => Some(end_after(text, start).map_err(invalid("for"))?),
            (None, None) => None,
        };
        if let Some((from, until)) = from.zip(until).filter(|(from, until)| until <= from) {
            let (from, until) = (timestamp::display(from), timestamp::display(until));
            return Err(invalid("until")(format!("{until} is not after the start of the pause, {from}")));
        }
        Ok((from.filter(|from| *from > now), until))
    }

    /// Finds out whether `from` has only just passed today, so that the pause would be in effect if it had started then.
    pub(crate) fn passed_start(self, zone: Tz, now: Time) -> Option<PassedStart> {
        let text = self.from.filter(|text| parse_duration(text).is_err())?;
        let at = |direction| instant::parse(text).and_then(|input| input.at(zone, now, direction)).ok();
        let (start, planned) = (at(TimeDirection::Past)?, at(TimeDirection::Future).filter(|at| *at > now)?);
        let until = match (self.until, self.duration) {
            (Some(text), _) => Some(end_at(text, zone, now, start).ok()?),
            (None, Some(text)) => Some(end_after(text, start).ok()?),
            (None, None) => None,
        };
        // After midnight, the start of a late window is still today's for the operator. Without an end, every start in
        // the past contains the present, so it must be more recent.
        let is_recent = now - start < TimeDelta::hours(if until.is_some() { 12 } else { 1 });
        let is_today = local_time(start, zone).date_naive() == local_time(now, zone).date_naive();
        let has_just_passed = start <= now && (is_today || is_recent);
        (has_just_passed && until.is_none_or(|until| until > now)).then_some(PassedStart { start, planned, until })
    }

    /// Returns the warnings for the API and the web UI.
    pub(crate) fn warnings(self, zone: Tz, now: Time) -> Vec<String> {
        let passed = self.passed_start(zone, now);
        Vec::from_iter(passed.map(|it| format!("{} To start it now, leave out `from`.", it.describe())))
    }
}

/// A time that recurs, such as `06:00`, means its first occurrence after the start. All others count from now.
fn end_at(text: &str, zone: Tz, now: Time, start: Time) -> Result<Time, String> {
    let input = instant::parse(text)?;
    let next = input.at(zone, now, TimeDirection::Future);
    let recurs = parse_duration(text).is_err() && input.at(zone, now, TimeDirection::Past) != next;
    if recurs { input.at(zone, start, TimeDirection::Future) } else { next }
}

pub(crate) fn end_after(text: &str, start: Time) -> Result<Time, String> {
    let duration = TimeDelta::from_std(parse_duration(text)?).ok();
    duration.and_then(|duration| checked_add(start, duration)).ok_or_else(|| "the duration is too long".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Resolves the times at noon on December 1, and returns the day and time of each.
    fn resolve(from: &str, until: Option<&str>, duration: Option<&str>) -> Result<[String; 2], &'static str> {
        let now = "2026-12-01T12:00:00Z".parse().unwrap();
        let times = PauseTimes { from: Some(from), until, duration }.resolve(Tz::UTC, now);
        let text = |at: Option<Time>| at.map_or_default(|at| at.format("%-d %H:%M").to_string());
        times.map(|(from, until)| [text(from), text(until)]).map_err(|invalid| invalid.field)
    }

    #[test]
    fn the_end_follows_the_start() {
        assert_eq!(resolve("22:00", Some("06:00"), None).unwrap(), ["1 22:00", "2 06:00"]);
        assert_eq!(resolve("2026-12-05 22:00", Some("23:00"), None).unwrap(), ["5 22:00", "5 23:00"]);
        assert_eq!(resolve("tomorrow 02:00", Some("tomorrow 04:00"), None).unwrap(), ["2 02:00", "2 04:00"]);
        assert_eq!(resolve("1h", Some("3h"), None).unwrap(), ["1 13:00", "1 15:00"]);
        assert_eq!(resolve("22:00", None, Some("3h")).unwrap(), ["1 22:00", "2 01:00"]);
        assert_eq!(resolve("22:00", None, None).unwrap(), ["1 22:00", ""]);
    }

    #[test]
    fn a_start_that_has_passed_means_now() {
        assert_eq!(resolve("now", None, None).unwrap(), ["", ""]);
        assert_eq!(resolve("today 11:00", None, Some("2h")).unwrap(), ["", "1 13:00"]);
    }

    #[test]
    fn a_start_that_has_just_passed_is_noticed() {
        let passed = |now: &str, from, until, duration| {
            let now = format!("2026-12-01T{now}:00Z").parse().unwrap();
            let passed = PauseTimes { from: Some(from), until, duration }.passed_start(Tz::UTC, now)?;
            Some(passed.until.map_or_default(|at| at.format("%-d %H:%M").to_string()))
        };
        assert_eq!(passed("22:03", "22:00", None, Some("2h")).unwrap(), "2 00:00");
        assert_eq!(passed("22:03", "22:00", Some("23:00"), None).unwrap(), "1 23:00");
        assert_eq!(passed("22:03", "22:00", None, None).unwrap(), "");
        assert_eq!(passed("00:05", "23:30", Some("02:00"), None).unwrap(), "1 02:00");
        assert_eq!(passed("02:08", "23:00", None, Some("4h")).unwrap(), "1 03:00");
        for (now, from, until, duration) in [
            ("09:00", "22:00", None, None),
            ("21:59", "22:00", None, Some("48h")),
            ("12:00", "22:00", Some("tomorrow 06:00"), None),
            ("22:03", "20:00", None, Some("2h")),
            ("22:03", "20:00", Some("22:00"), None),
            ("22:03", "5m", None, Some("2h")),
            ("22:03", "tomorrow 22:00", None, Some("2h")),
            ("22:03", "today 22:00", None, Some("2h")),
        ] {
            assert_eq!(passed(now, from, until, duration), None, "{from} at {now}");
        }
    }

    #[test]
    fn an_error_names_its_field() {
        assert_eq!(resolve("tomorrow 02:00", Some("tomorrow 01:00"), None), Err("until"));
        assert_eq!(resolve("3h", Some("2h"), None), Err("until"));
        assert_eq!(resolve("soon", None, None), Err("from"));
        assert_eq!(resolve("1h", Some("2h"), Some("1h")), Err("for"));
        assert_eq!(resolve("1h", None, Some("9000y")), Err("for"));
    }
}
