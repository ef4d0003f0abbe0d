//! Interval, one-time and manual schedules, active periods, and the canonical form used in digests.

use std::time::Duration;

use chrono::{DateTime, Utc};
use cronlatch::job::Tz;
use cronlatch::job::schedule::{FoldRule, GapRule, InvalidEvery, ParseOptions, Schedule};

use super::{firings, instant, utc};

fn every(period: u64, offset: u64) -> Schedule {
    Schedule::every(Duration::from_secs(period), Duration::from_secs(offset), Tz::UTC).expect("a valid interval")
}

fn first(schedule: &Schedule, count: usize, start: &str) -> Vec<DateTime<Utc>> {
    firings(schedule, instant(start)).take(count).collect()
}

#[test]
fn an_interval_counts_from_the_epoch_plus_its_offset() {
    let expected = ["2027-01-01T00:00:30Z", "2027-01-01T00:02:00Z", "2027-01-01T00:03:30Z"].map(instant);
    assert_eq!(first(&every(90, 30), 3, "2027-01-01T00:00:29.999Z"), expected);
    assert_eq!(first(&every(90, 30), 2, "2027-01-01T00:00:30Z"), expected[1..]);
    assert_eq!(first(&every(86_400, 0), 1, "1970-01-01T00:00:00Z"), [instant("1970-01-02T00:00:00Z")]);
    assert_eq!(first(&every(1, 0), 1, "1969-12-31T23:59:59.5Z"), [instant("1970-01-01T00:00:00Z")]);
}

#[test]
fn an_interval_ends_with_the_last_supported_year() {
    let century = Duration::from_secs(36_525 * 86_400);
    let schedule = Schedule::every(century, Duration::from_secs(86_400), Tz::UTC).expect("a valid interval");
    let expected = ["1970-01-02T00:00:00Z", "2070-01-02T00:00:00Z"].map(instant);
    assert_eq!(firings(&schedule, DateTime::<Utc>::MIN_UTC).collect::<Vec<_>>(), expected);
    let counts = schedule.count_between(DateTime::<Utc>::MIN_UTC, DateTime::<Utc>::MAX_UTC);
    assert_eq!(counts.live.map(|live| (live.count, live.last)), Some((2, expected[1])));
}

#[test]
fn an_invalid_interval_is_rejected() {
    let validate = |period, offset| Schedule::every(period, offset, Tz::UTC).map(drop);
    let (zero, second) = (Duration::ZERO, Duration::from_secs(1));
    assert_eq!(validate(zero, zero), Err(InvalidEvery::Period));
    assert_eq!(validate(Duration::from_millis(1_500), zero), Err(InvalidEvery::Period));
    assert_eq!(validate(second, Duration::from_millis(5)), Err(InvalidEvery::Offset));
    assert_eq!(validate(Duration::MAX, zero), Err(InvalidEvery::Period));
    assert_eq!(validate(Duration::from_secs(u64::MAX), zero), Err(InvalidEvery::TooLong));
    assert_eq!(validate(second * 36_525 * 86_400, zero), Ok(()));
    let refused = validate(90 * second, 100 * second).expect_err("the offset is too long").to_string();
    assert_eq!(refused, "The offset must be shorter than the interval (90s). Use \"10s\", which is equivalent.");
}

#[test]
fn at_fires_once_and_a_manual_schedule_never_fires() {
    let once = Schedule::at(instant("2027-01-01T02:00:00.75Z"), Tz::named("Europe/Berlin"));
    assert_eq!(first(&once, 2, "2020-01-01T00:00:00Z"), [instant("2027-01-01T02:00:00Z")]);
    assert_eq!(once.next_after(instant("2027-01-01T02:00:00Z")), None);
    assert_eq!(once.next_after(DateTime::<Utc>::MIN_UTC), Some(instant("2027-01-01T02:00:00Z")));
    let manual = Schedule::manual(Tz::UTC);
    assert!(manual.is_manual() && !once.is_manual());
    assert_eq!(manual.next_after(DateTime::<Utc>::MIN_UTC), None);
    assert_eq!(manual.expressions().len(), 0);
}

#[test]
fn an_active_period_includes_its_start_and_excludes_its_end() {
    let [from, until] = ["2027-01-01T01:00:00Z", "2027-01-01T03:00:00Z"].map(|text| Some(instant(text)));
    let inside = ["2027-01-01T01:00:00Z", "2027-01-01T02:00:00Z"].map(instant);
    for schedule in [utc("0 * * * *"), every(3_600, 0)] {
        assert_eq!(first(&schedule.clone().with_active_period(from, until), 9, "2020-01-01T00:00:00Z"), inside);
        assert_eq!(first(&schedule.clone().with_active_period(from, None), 2, "2020-01-01T00:00:00Z"), inside);
        assert_eq!(first(&schedule.clone().with_active_period(None, until), 9, "2027-01-01T00:59:59Z"), inside);
        assert_eq!(first(&schedule.with_active_period(from, until), 9, "2027-01-01T01:00:00Z"), inside[1..]);
    }
    let from = Some(instant("2027-01-01T01:00:00.5Z"));
    assert_eq!(first(&utc("0 * * * *").with_active_period(from, None), 1, "2020-01-01T00:00:00Z"), inside[1..]);
    assert_eq!(utc("0 * * * *").with_active_period(until, until).next_after(instant("2020-01-01T00:00:00Z")), None);
    let ends = (Some(DateTime::<Utc>::MIN_UTC), Some(DateTime::<Utc>::MAX_UTC));
    assert!(utc("0 * * * *").with_active_period(ends.0, ends.1).next_after(DateTime::<Utc>::MIN_UTC).is_some());
}

#[test]
fn the_canonical_form_contains_only_what_affects_scheduled_times() {
    let canonical = |schedule: Schedule| {
        let pairs: Vec<_> =
            schedule.canonical_form().into_iter().map(|(name, value)| format!("{name} = {value}")).collect();
        pairs.join(", ")
    };
    let options = ParseOptions::in_zone(Tz::named("Europe/Berlin"));
    let texts = [" 0 9\t * * mon-fri ", "@daily"];
    let plain = Schedule::parse_with(texts, &options).expect("both are valid");
    assert_eq!(canonical(plain), "timezone = Europe/Berlin, schedule = 0 9 * * mon-fri, schedule = @daily");
    let with_rules = ParseOptions { gap: Some(GapRule::Skip), fold: Some(FoldRule::Second), ..options };
    let with_rules = Schedule::parse_with(["0 9 * * *"], &with_rules).expect("valid");
    let window = (Some(instant("2027-01-01T00:00:00Z")), Some(instant("2028-01-01T00:00:00.5Z")));
    assert_eq!(
        canonical(with_rules.with_active_period(window.0, window.1)),
        "timezone = Europe/Berlin, schedule = 0 9 * * *, dst_gap = skip, dst_fold = second, \
         active_from = 2027-01-01T00:00:00Z, active_until = 2028-01-01T00:00:00.500Z"
    );
    assert_eq!(canonical(every(90, 30)), "every_s = 90, offset_s = 30");
    let once = Schedule::at(instant("2027-01-01T02:00:00Z"), Tz::named("Europe/Berlin"));
    assert_eq!(canonical(once), "at = 2027-01-01T02:00:00Z");
    assert_eq!(canonical(Schedule::manual(Tz::UTC)), "by_hand = true");
}
