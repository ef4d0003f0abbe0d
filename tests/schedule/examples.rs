//! Example-based tests of parsing and of the next scheduled time.

use chrono::{DateTime, Utc};
use cronlatch::job::Tz;
use cronlatch::job::schedule::Schedule;

use super::{firings, instant, utc};

#[test]
fn several_expressions_merge_in_order_without_duplicates() {
    let schedule = Schedule::parse_all(["0 12 * * *", "0 9 * * *", "0 */6 * * *"], Tz::UTC).expect("all are valid");
    let times: Vec<_> = firings(&schedule, instant("2027-01-01T06:00:00Z"))
        .take(4)
        .map(|at| at.format("%d %H:%M").to_string())
        .collect();
    assert_eq!(times, ["01 09:00", "01 12:00", "01 18:00", "02 00:00"]);
}

#[test]
fn a_schedule_without_expressions_is_rejected() {
    let none: [&str; 0] = [];
    assert!(Schedule::parse_all(none, Tz::UTC).is_err());
}

#[test]
fn a_schedule_displays_its_original_text() {
    let schedule =
        Schedule::parse_all([" 0 9  * * mon-fri ", "@daily"], Tz::named("Europe/Berlin")).expect("both are valid");
    assert_eq!(schedule.expressions().collect::<Vec<_>>(), ["0 9  * * mon-fri", "@daily"]);
    assert_eq!(schedule.zone(), Tz::named("Europe/Berlin"));
    assert_eq!(schedule.to_string(), "0 9  * * mon-fri and @daily (Europe/Berlin)");
}

#[test]
fn a_schedule_can_be_shared_between_threads() {
    fn shared<T: Clone + std::fmt::Debug + Send + Sync + 'static>(_: &T) {}
    shared(&utc("* * * * *"));
}

#[test]
fn expired_expressions_are_accepted_and_identified() {
    let schedule = Schedule::parse_all(["0 0 0 1 1 * 2026", "@daily"], Tz::UTC).expect("expired is still valid");
    assert_eq!(schedule.expired_expressions(instant("2025-12-31T23:59:59Z")), Vec::<usize>::new());
    assert_eq!(schedule.expired_expressions(instant("2026-01-01T00:00:00Z")), [0]);
}

#[test]
fn an_expression_that_matches_only_in_a_gap_fires_once_or_is_rejected() {
    let fixed = Schedule::parse("0 30 2 28 3 * 2027", Tz::named("Europe/Berlin")).expect("it fires at the gap's end");
    let all: Vec<_> = firings(&fixed, instant("2027-01-01T00:00:00Z")).collect();
    assert_eq!(all, [instant("2027-03-28T01:00:00Z")]);
    assert!(Schedule::parse("0 * 2 28 3 * 2027", Tz::named("Europe/Berlin")).is_err(), "a wildcard is never caught up");
}

#[test]
fn a_job_due_on_a_skipped_day_fires_once_at_the_start_of_the_next() {
    let daily = Schedule::parse("0 9 * * *", Tz::named("Pacific/Apia")).expect("valid");
    let got: Vec<_> = firings(&daily, instant("2011-12-29T00:00:00Z")).take(3).collect();
    let expected = ["2011-12-29T19:00:00Z", "2011-12-30T10:00:00Z", "2011-12-30T19:00:00Z"].map(instant);
    assert_eq!(got, expected);
}

#[test]
fn the_minimum_and_maximum_times_are_handled() {
    let schedule = Schedule::parse("* * * * * *", Tz::named("Pacific/Kiritimati")).expect("valid");
    assert!(schedule.next_after(DateTime::<Utc>::MIN_UTC).is_some());
    assert_eq!(schedule.next_after(DateTime::<Utc>::MAX_UTC), None);
    let last = utc("59 59 23 31 12 * 2100").next_after(instant("2100-12-31T23:59:58.999Z"));
    assert_eq!(last, Some(instant("2100-12-31T23:59:59Z")));
    assert_eq!(last.and_then(|last| utc("* * * * *").next_after(last)), None);
}

#[test]
fn a_fractional_start_does_not_delay_the_next_time() {
    let next = utc("* * * * * *").next_after(instant("2027-01-01T00:00:00.250Z"));
    assert_eq!(next, Some(instant("2027-01-01T00:00:01Z")));
}
