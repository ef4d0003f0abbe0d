//! Blackouts: periods in which a schedule does not fire.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::job::Tz;
use cronlatch::job::schedule::{Blackout, InvalidBlackout, InvalidSchedule, ParseOptions, Schedule};

use super::{firings, instant, utc};
use crate::support::cpu;

const HOUR: Duration = Duration::from_secs(3_600);

fn recurring(expression: &str, lasts: Duration, zone: Tz) -> Blackout {
    Blackout::recurring(expression, lasts, &ParseOptions::in_zone(zone)).expect(expression)
}

fn between(from: &str, until: &str) -> Blackout {
    Blackout::between(instant(from), instant(until))
}

/// Returns the day and time of the first scheduled times in 2027, which starts on a Friday.
fn first(schedule: Schedule, blackouts: Vec<Blackout>, count: usize) -> Vec<String> {
    let schedule = schedule.with_blackouts(blackouts).expect("some scheduled times remain");
    let before = instant("2026-12-31T23:59:59Z");
    firings(&schedule, before).take(count).map(|at| at.format("%d %H:%M:%S").to_string()).collect()
}

#[test]
fn a_blackout_includes_its_start_and_excludes_its_end() {
    let hourly = || utc("0 * * * *");
    let once = between("2027-01-01T01:00:00Z", "2027-01-01T03:00:00Z");
    assert_eq!(first(hourly(), vec![once.clone()], 3), ["01 00:00:00", "01 03:00:00", "01 04:00:00"]);
    let daily = recurring("0 1 * * *", 22 * HOUR, Tz::UTC);
    assert_eq!(first(hourly(), vec![daily.clone()], 3), ["01 00:00:00", "01 23:00:00", "02 00:00:00"]);
    assert_eq!(first(hourly(), vec![once, daily], 3), ["01 00:00:00", "01 23:00:00", "02 00:00:00"]);
    let empty = between("2027-01-01T03:00:00Z", "2027-01-01T01:00:00Z");
    assert_eq!(first(hourly(), vec![empty], 2), ["01 00:00:00", "01 01:00:00"]);
    let fractions = between("2027-01-01T00:00:00.5Z", "2027-01-01T01:00:00.5Z");
    assert_eq!(first(hourly(), vec![fractions], 2), ["01 00:00:00", "01 02:00:00"]);
}

#[test]
fn a_blackout_that_started_earlier_still_applies() {
    // From Friday 22:00 to Monday 08:00.
    let weekend = || recurring("0 22 * * FRI", 58 * HOUR, Tz::UTC);
    assert_eq!(first(utc("0 12 * * *"), vec![weekend()], 3), ["01 12:00:00", "04 12:00:00", "05 12:00:00"]);
    let schedule = utc("* * * * *").with_blackouts(vec![weekend()]).expect("most weekdays are left");
    let inside = instant("2027-01-03T12:00:00Z");
    assert_eq!(schedule.next_after(inside), Some(instant("2027-01-04T08:00:00Z")));
}

#[test]
fn overlapping_and_adjacent_blackouts_are_merged() {
    let blackouts =
        || vec![recurring("0 1,2 * * *", 2 * HOUR, Tz::UTC), between("2027-01-01T04:00:00Z", "2027-01-01T05:30:00Z")];
    assert_eq!(first(utc("30 * * * *"), blackouts(), 2), ["01 00:30:00", "01 05:30:00"]);
    let every = Schedule::every(Duration::from_secs(600), Duration::from_secs(1), Tz::UTC).expect("valid");
    assert_eq!(first(every, blackouts(), 7)[5..], ["01 00:50:01", "01 05:30:01"]);
}

#[test]
fn blackout_length_is_elapsed_time_across_clock_changes() {
    // The clocks of Berlin go from 02:00 to 03:00 that night.
    let night = recurring("0 22 * * *", 6 * HOUR, Tz::named("Europe/Berlin"));
    let hourly =
        Schedule::parse("0 * * * *", Tz::named("Europe/Berlin")).and_then(|hourly| hourly.with_blackouts(vec![night]));
    let next = hourly.expect("valid").next_after(instant("2027-03-27T20:00:00Z"));
    assert_eq!(next, Some(instant("2027-03-28T03:00:00Z")), "05:00 in summer time");
}

#[test]
fn active_periods_and_blackouts_both_apply() {
    let window = (Some(instant("2027-01-01T02:00:00Z")), Some(instant("2027-01-01T05:00:00Z")));
    let blackouts = || vec![between("2027-01-01T00:00:00Z", "2027-01-01T04:00:00Z")];
    assert_eq!(first(utc("0 * * * *").with_active_period(window.0, window.1), blackouts(), 2), ["01 04:00:00"]);
    let all = vec![between("2027-01-01T00:00:00Z", "2027-01-02T00:00:00Z")];
    assert_eq!(
        utc("0 * * * *").with_active_period(window.0, window.1).with_blackouts(all),
        Err(InvalidSchedule::BlackedOut)
    );
}

#[test]
fn blackouts_that_cover_all_times_are_rejected_in_bounded_time() {
    cpu::within(Duration::from_secs(30), || {
        for (schedule, blackout) in [
            (utc("0 3 * * *"), recurring("0 2 * * *", 2 * HOUR, Tz::UTC)),
            (utc("0 0 1 * *"), Blackout::between(DateTime::<Utc>::MIN_UTC, DateTime::<Utc>::MAX_UTC)),
            (
                Schedule::at(instant("2027-01-01T00:00:00Z"), Tz::UTC),
                between("2027-01-01T00:00:00Z", "2027-01-01T00:00:01Z"),
            ),
        ] {
            let refused = schedule.with_blackouts(vec![blackout]).expect_err("nothing is left");
            assert_eq!(refused.to_string(), "The blackouts cover every scheduled time. Shorten or remove a blackout.");
        }
    });
    let expired = Schedule::at(instant("2027-01-01T00:00:00Z"), Tz::UTC)
        .with_active_period(None, Some(instant("2026-01-01T00:00:00Z")));
    assert!(
        expired.with_blackouts(vec![between("2020-01-01T00:00:00Z", "2021-01-01T00:00:00Z")]).is_ok(),
        "the schedule was already empty"
    );
    assert!(Schedule::manual(Tz::UTC).with_blackouts(vec![recurring("* * * * *", HOUR, Tz::UTC)]).is_ok());
}

#[test]
fn a_blackout_that_recurs_too_often_without_a_gap_is_rejected() {
    let minute = Duration::from_secs(60);
    let validate =
        |expression, lasts| utc("* * * * * *").with_blackouts(vec![recurring(expression, lasts, Tz::UTC)]).map(drop);
    for (expression, lasts) in [
        ("* * 1-20 * *", minute),
        ("* * * * *", HOUR),
        ("0 * 1-20 * *", HOUR),
        ("*/5 * * 1,3-12 *", 5 * minute),
        ("* * * * * *", minute),
    ] {
        assert_eq!(validate(expression, lasts), Err(InvalidSchedule::DenseBlackout), "{expression} for {lasts:?}");
    }
    for (expression, lasts) in [
        ("0 0 * * SAT,SUN", 24 * HOUR),
        ("*/10 9-17 * * *", 10 * minute),
        ("0 0 1-20 * *", 24 * HOUR),
        ("* * 1-20 * *", minute / 2),
    ] {
        assert_eq!(validate(expression, lasts), Ok(()), "{expression} for {lasts:?}");
    }
    let text = validate("* * 1-20 * *", minute).expect_err("dense").to_string();
    assert!(text.contains("lasts = \"20d\" }"), "{text}");
}

#[test]
fn an_invalid_blackout_is_rejected() {
    let validate =
        |expression, lasts| Blackout::recurring(expression, lasts, &ParseOptions::in_zone(Tz::UTC)).map(drop);
    assert_eq!(validate("0 22 * * FRI", Duration::ZERO), Err(InvalidBlackout::Lasts));
    assert_eq!(validate("0 22 * * FRI", Duration::from_millis(1_500)), Err(InvalidBlackout::Lasts));
    assert_eq!(validate("0 22 * * FRI", 367 * 24 * HOUR), Err(InvalidBlackout::Lasts));
    assert_eq!(validate("0 22 * * FRI", 366 * 24 * HOUR), Ok(()));
    let refused = |expression| validate(expression, HOUR).expect_err("invalid expression").to_string();
    assert!(refused("0 25 * * *").starts_with("Invalid hour \"25\". The value 25 is out of range"));
    assert!(refused("0 0 30 2 *").contains("never matches"));
}

#[test]
fn blackouts_are_part_of_the_canonical_form() {
    let blackouts = vec![
        recurring("0  22 * * FRI", 58 * HOUR, Tz::named("Europe/Berlin")),
        between("2027-01-01T00:00:00Z", "2027-01-02T00:00:00Z"),
    ];
    let canonical = utc("0 * * * *").with_blackouts(blackouts).expect("valid").canonical_form();
    let expected = [
        ("timezone", "UTC"),
        ("schedule", "0 * * * *"),
        ("blackout_lasts_s", "208800"),
        ("timezone", "Europe/Berlin"),
        ("schedule", "0 22 * * FRI"),
        ("blackout_from", "2027-01-01T00:00:00Z"),
        ("blackout_until", "2027-01-02T00:00:00Z"),
    ];
    assert_eq!(canonical, expected.map(|(name, value)| (name, value.to_owned())));
}

#[test]
fn blackouts_handle_the_minimum_and_maximum_times() {
    let weekly = utc("* * * * *").with_blackouts(vec![recurring("0 0 * * MON", HOUR, Tz::UTC)]).expect("valid");
    assert!(weekly.next_after(DateTime::<Utc>::MIN_UTC).is_some());
    assert_eq!(weekly.next_after(DateTime::<Utc>::MAX_UTC), None);
    let last = weekly.next_after(instant("2100-12-31T23:58:59Z")).expect("the last minute");
    assert_eq!(weekly.next_after(last + TimeDelta::seconds(1)), None);
}
