//! Simulates the main loop of Debian cron to find the times at which it starts jobs.
//!
//! Cron has no notion of time zone transitions. Every minute it compares the local time with a "virtual" time, which is
//! the last minute that it has processed:
//!
//! | Local time compared with virtual time | Jobs that run |
//! |---|---|
//! | 1 to 5 minutes ahead (normal or late wake-up) | All jobs, for each elapsed minute |
//! | Up to 3 hours ahead | Wildcard jobs for this minute, fixed-time jobs for each elapsed minute |
//! | Less than 3 hours behind | Wildcard jobs for this minute; virtual time does not advance |
//! | Anything else (a clock correction) | All jobs for this minute; virtual time is reset |
//!
//! The simulation ignores that cron starts jobs one second after the minute and waits 10 seconds between the minutes
//! that it catches up on.

use std::ops::Range;

use chrono::{DateTime, TimeDelta, Timelike, Utc};

use super::times::{DateBits, Times};
use crate::job::{Tz, tzdata};

/// Consecutive passes over the crontab, one minute apart and within one local hour. Each starts the jobs of `class`
/// that match its local time. Grouping them lets an entry skip the hours that it does not match.
#[derive(Clone, Debug)]
struct Scans {
    /// The time of the first pass, in minutes since 1970.
    at: i64,
    date: DateBits,
    hour: u32,
    minutes: Range<u32>,
    class: JobClass,
    /// The time and the local time of a pass that would continue this group, in minutes since 1970.
    next: (i64, i64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum JobClass {
    All,
    Wildcards,
    FixedTime,
}

/// The scans that cron makes during a period in one time zone.
#[derive(Debug)]
pub(super) struct CronSimulator {
    scans: Vec<Scans>,
}

/// The limits from the table above, in minutes.
const MAX_LATE_WAKEUP: i64 = 5;
const MAX_TRANSITION: i64 = 3 * 60;

impl CronSimulator {
    /// Simulates the period after `from`, up to and including `until`.
    pub(super) fn run(zone: Tz, from: DateTime<Utc>, until: DateTime<Utc>) -> Self {
        // Start a day early so that the virtual time is correct if `from` lies in a repeated hour.
        let begin = (from - TimeDelta::days(1)).timestamp().div_euclid(60);
        let end = until.timestamp().div_euclid(60);
        let mut scans = Vec::new();
        let offsets = tzdata::newest(zone).offsets;
        let mut virtual_minute = local_minute(&offsets, begin);
        for minute in begin + 1..=end {
            let mut scan = |local: i64, class| {
                if minute * 60 > from.timestamp() {
                    add_scan(&mut scans, minute, local, class);
                }
            };
            let now = local_minute(&offsets, minute);
            let ahead = now - virtual_minute;
            if (1..=MAX_LATE_WAKEUP).contains(&ahead) {
                (virtual_minute + 1..=now).for_each(|local| scan(local, JobClass::All));
                virtual_minute = now;
            } else if (1..=MAX_TRANSITION).contains(&ahead) {
                scan(now, JobClass::Wildcards);
                (virtual_minute + 1..=now).for_each(|local| scan(local, JobClass::FixedTime));
                virtual_minute = now;
            } else if (-MAX_TRANSITION + 1..=0).contains(&ahead) {
                scan(now, JobClass::Wildcards);
            } else {
                scan(now, JobClass::All);
                virtual_minute = now;
            }
        }
        Self { scans }
    }

    /// Returns the start times of an entry in order. A time is repeated if cron starts the job more than once.
    pub(super) fn starts<'a>(&'a self, times: &'a Times) -> impl Iterator<Item = DateTime<Utc>> + 'a {
        let is_included = |class| match class {
            JobClass::All => true,
            JobClass::Wildcards => times.wildcard,
            JobClass::FixedTime => !times.wildcard,
        };
        let hours = self.scans.iter().filter(move |scans| {
            times.matches_hour(scans.hour) && is_included(scans.class) && times.matches_date(scans.date)
        });
        hours.flat_map(move |scans| {
            let minutes = scans.minutes.clone().filter(move |minute| times.matches_minute(*minute));
            minutes.map(move |minute| minute_to_utc(scans.at + i64::from(minute - scans.minutes.start)))
        })
    }
}

/// Records a pass. `at` and `local` are in minutes since 1970.
fn add_scan(all: &mut Vec<Scans>, at: i64, local: i64, class: JobClass) {
    let next = (at + 1, local + 1);
    match all.last_mut() {
        Some(last) if last.next == (at, local) && last.class == class && last.minutes.end < 60 => {
            last.minutes.end += 1;
            last.next = next;
        }
        _ => {
            let time = minute_to_utc(local);
            let (date, minutes) = (DateBits::new(time.date_naive()), time.minute()..time.minute() + 1);
            all.push(Scans { at, date, hour: time.hour(), minutes, class, next });
        }
    }
}

fn minute_to_utc(minute: i64) -> DateTime<Utc> {
    DateTime::from_timestamp(minute * 60, 0).expect("the minute is within the supported date range")
}

fn local_minute(offsets: &tzdata::Offsets, minute: i64) -> i64 {
    (minute * 60 + offsets.at(minute * 60)).div_euclid(60)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::times::{TimeSpec, When};
    use super::*;

    fn at(text: &str) -> DateTime<Utc> {
        text.parse().unwrap_or_else(|error| panic!("{text:?}: {error}"))
    }

    fn parse(expression: &str) -> TimeSpec {
        let tokens: Vec<&str> = expression.split(' ').collect();
        match <[&str; 5]>::try_from(tokens) {
            Ok(tokens) => TimeSpec::parse(tokens).expect(expression),
            Err(_) => match When::parse_shorthand(expression, "") {
                Ok(When::Times(spec)) => *spec,
                _ => panic!("{expression} is not a crontab schedule"),
            },
        }
    }

    fn starts(expression: &str, zone: Tz, from: &str, until: &str) -> Vec<DateTime<Utc>> {
        let simulator = CronSimulator::run(zone, at(from), at(until));
        simulator.starts(&parse(expression).intended).collect()
    }

    /// A row of recorded run times, and the times simulated so far.
    struct Row<'a> {
        text: &'a str,
        times: Times,
        recorded: Vec<DateTime<Utc>>,
        got: Vec<DateTime<Utc>>,
    }

    /// Simulates rows that share a zone and start time. Some recorded times are decades away, so this works in chunks
    /// and skips those that have no matching date nearby.
    fn simulate_rows(zone: Tz, start: DateTime<Utc>, rows: &mut [Row<'_>]) {
        const CHUNK: TimeDelta = TimeDelta::days(4);
        let mut from = start;
        let is_pending =
            |row: &Row<'_>, from| row.got.len() < row.recorded.len() && from <= row.recorded[row.got.len()];
        while rows.iter().any(|row| is_pending(row, from)) {
            let dates = (from - TimeDelta::days(2)).date_naive().iter_days().take(8).map(DateBits::new);
            let dates: Vec<DateBits> = dates.collect();
            let is_near = |row: &&mut Row<'_>| dates.iter().any(|date| row.times.matches_date(*date));
            let mut simulator = None;
            for row in rows.iter_mut().filter(|row| is_pending(row, from)).filter(is_near) {
                let simulator = simulator.get_or_insert_with(|| CronSimulator::run(zone, from, from + CHUNK));
                row.got.extend(simulator.starts(&row.times));
                row.got.dedup();
            }
            from += CHUNK;
        }
    }

    /// Checks all rows except those with seconds or years, which Debian cron does not support.
    fn check_recording(rows: &str, expected_skipped: usize) {
        let (mut groups, mut skipped) = (BTreeMap::<(&str, &str), Vec<Row<'_>>>::new(), 0);
        for text in rows.lines() {
            let columns: Vec<&str> = text.split('\t').collect();
            let [expression, zone, start, times, ..] = columns[..] else { panic!("too few columns in {text:?}") };
            if expression.split(' ').count() > 5 {
                skipped += 1;
                continue;
            }
            let recorded = times.split(',').map(at).collect();
            let row = Row { text, times: parse(expression).intended, recorded, got: Vec::new() };
            groups.entry((zone, start)).or_default().push(row);
        }
        let mut failures = Vec::new();
        for ((zone, start), mut rows) in groups {
            simulate_rows(zone.parse().unwrap(), at(start), &mut rows);
            let is_mismatch = |row: &&Row<'_>| row.got.iter().take(row.recorded.len()).ne(&row.recorded);
            failures.extend(rows.iter().filter(is_mismatch).map(|row| format!("{}\n  got {:?}", row.text, row.got)));
        }
        assert_eq!(skipped, expected_skipped, "rows with seconds or years");
        assert!(failures.is_empty(), "{} rows fail:\n{}", failures.len(), failures.join("\n"));
    }

    #[test]
    fn matches_recorded_run_times() {
        check_recording(include_str!("../../tests/data/cron_oracle.tsv"), 17);
    }

    #[test]
    fn matches_recorded_run_times_near_clock_changes() {
        check_recording(include_str!("../../tests/data/cron_oracle_dst.tsv"), 0);
    }

    #[test]
    fn each_skipped_fixed_time_runs_at_the_end_of_the_gap() {
        let gap = ("2027-03-28T00:00:00Z", "2027-03-28T03:00:00Z");
        let end = at("2027-03-28T01:00:00Z");
        assert_eq!(starts("0,30 2 * * *", Tz::named("Europe/Berlin"), gap.0, gap.1), [end, end]);
        assert_eq!(starts("*/30 2 * * *", Tz::named("Europe/Berlin"), gap.0, gap.1), Vec::<DateTime<Utc>>::new());
    }

    #[test]
    fn only_wildcard_jobs_run_again_in_a_repeated_hour() {
        let fold = ("2026-10-25T00:00:00Z", "2026-10-25T02:00:00Z");
        assert_eq!(starts("30 2 * * *", Tz::named("Europe/Berlin"), fold.0, fold.1), [at("2026-10-25T00:30:00Z")]);
        let both = [at("2026-10-25T00:30:00Z"), at("2026-10-25T01:30:00Z")];
        assert_eq!(starts("30 * * * *", Tz::named("Europe/Berlin"), fold.0, "2026-10-25T01:59:00Z"), both);
    }

    #[test]
    fn a_change_of_more_than_three_hours_is_a_clock_correction() {
        // Apia had no 30 December 2011.
        let actual = starts("0 9 * * *", Tz::named("Pacific/Apia"), "2011-12-29T12:00:00Z", "2011-12-31T12:00:00Z");
        assert_eq!(actual, ["2011-12-29T19:00:00Z", "2011-12-30T19:00:00Z"].map(at));
    }

    #[test]
    fn starting_in_a_repeated_hour_does_not_rerun_fixed_times() {
        let until = "2026-10-25T01:59:00Z";
        assert_eq!(
            starts("30 2 * * *", Tz::named("Europe/Berlin"), "2026-10-25T01:10:00Z", until),
            Vec::<DateTime<Utc>>::new()
        );
    }
}
