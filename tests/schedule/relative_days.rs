//! Relative days (`L`, `W` and `#`) combined with plain days, and `H`.

use cronlatch::job::schedule::{InvalidSchedule, ParseOptions, Schedule};
use cronlatch::job::{JobName, Tz};

use super::{firings, instant, utc};

fn dates(expression: &str, count: usize) -> Vec<String> {
    let from = instant("2026-12-31T23:59:59Z");
    firings(&utc(expression), from).take(count).map(|at| at.format("%m-%d").to_string()).collect()
}

#[test]
fn relative_days_combine_like_plain_day_fields() {
    // 2027 begins with a Friday.
    assert_eq!(dates("0 0 L * MON#1", 4), ["01-04", "01-31", "02-01", "02-28"], "no star: either field matches");
    assert_eq!(dates("0 0 L-2,15W * *", 4), ["01-15", "01-29", "02-15", "02-26"]);
    assert_eq!(dates("0 0 ? * TUE,FRI#1", 5), ["01-01", "01-05", "01-12", "01-19", "01-26"]);
    assert_eq!(dates("0 0 */2 * FRI#2", 3), ["04-09", "06-11", "07-09"], "with a star, both fields must match");
}

#[test]
fn a_schedule_whose_days_never_occur_is_rejected() {
    for expression in ["0 0 L-30 2 *", "0 0 31W 2,4,6 *", "0 0 */31 * FRI#2", "0 0 0 * 2 MON#5 2027-2030"] {
        let refused = Schedule::parse(expression, Tz::UTC);
        let fires = refused.as_ref().map(|schedule| schedule.next_after(instant("1970-01-01T00:00:00Z")));
        assert!(matches!(refused, Err(InvalidSchedule::NeverFires { .. })), "{expression}: {fires:?}");
    }
}

#[test]
fn a_relative_day_that_starts_in_a_gap_fires_at_the_end_of_the_gap() {
    // Santiago's clocks went from midnight to 01:00 on Sunday, 2027-09-05.
    let schedule = Schedule::parse("0 0 * * SUN#1", Tz::named("America/Santiago")).expect("valid");
    assert_eq!(schedule.next_after(instant("2027-09-01T00:00:00Z")), Some(instant("2027-09-05T04:00:00Z")));
    let wildcard = Schedule::parse("*/20 0 * * SUN#1", Tz::named("America/Santiago")).expect("valid");
    assert_eq!(wildcard.next_after(instant("2027-09-01T00:00:00Z")), Some(instant("2027-10-03T03:00:00Z")));
}

#[test]
fn hashed_times_are_derived_from_the_job_name() {
    let [backup, reports] = ["nightly-backup", "reports"].map(|name| JobName::new(name).expect("a name"));
    let first = |expression: &str, job: &JobName, zone| {
        let options = ParseOptions { job: Some(job), ..ParseOptions::in_zone(zone) };
        let schedule = Schedule::parse_with([expression], &options).expect(expression);
        schedule.next_after(instant("2027-03-28T00:00:00Z")).expect("it fires").to_rfc3339()
    };
    assert_eq!(first("H H * * *", &backup, Tz::UTC), "2027-03-28T02:51:00+00:00");
    assert_eq!(first("H H * * *", &reports, Tz::UTC), "2027-03-28T17:05:00+00:00");
    assert_eq!(first("H/15 * * * *", &backup, Tz::UTC), "2027-03-28T00:06:00+00:00");
    assert_eq!(first("0 0 H * *", &backup, Tz::UTC), "2027-04-08T00:00:00+00:00");
    // Fixed-time jobs run at the end of the gap from 02:00 to 03:00, wildcards don't.
    assert_eq!(first("H H * * *", &backup, Tz::named("Europe/Berlin")), "2027-03-28T01:00:00+00:00");
    assert_eq!(first("* H * * *", &backup, Tz::named("Europe/Berlin")), "2027-03-29T00:00:00+00:00");
    assert!(Schedule::parse("H H * * *", Tz::UTC).is_err_and(|error| error.to_string().contains("job name")));
}
