//! Compares schedules with the `croner` crate, mainly for syntax that crontab lacks.
//!
//! These known differences are excluded:
//! - `*/n` in a day field: croner combines the day fields with AND only for a lone `*`.
//! - Lists and ranges of hours or minutes near clock changes: croner treats everything except a single daily time as
//!   a wildcard, whereas Debian's cron does so only for stars.
//! - Gaps of three hours (Casey) and of a day (Apia), for which croner's search finds nothing.
//! - `L-3`, which croner does not support, and `L` listed with a `W` day, which it reads as `LW`.

use chrono::{DateTime, Datelike, Utc};
use croner::Cron;
use croner::parser::CronParser;
use cronlatch::job::Tz;
use cronlatch::job::schedule::Schedule;
use proptest::prelude::*;
use proptest::sample::select;

use super::grammar::{field, start_anywhere, start_near_a_change};
use super::{firings, instant, reference};

fn parse_with_croner(expression: &str) -> Cron {
    // croner calls `5/15` a sloppy range. By default it numbers weekdays as crontab does, not as Quartz does, and
    // combines the day fields with OR.
    let parser = CronParser::builder().sloppy_ranges(true).build();
    parser.parse(expression).unwrap_or_else(|error| panic!("{expression}: {error}"))
}

/// Returns the next five scheduled times before 2090, from cronlatch and from croner.
fn next_times(expression: &str, zone: Tz, start: DateTime<Utc>) -> Option<[Vec<DateTime<Utc>>; 2]> {
    let ours = Schedule::parse(expression, zone).ok()?;
    let theirs = parse_with_croner(expression);
    let inside = |at: &DateTime<Utc>| at.year() < 2090;
    let theirs = theirs.iter_after(start.with_timezone(&reference(zone))).map(|at| at.with_timezone(&Utc));
    let ours = firings(&ours, start).take_while(inside).take(5).collect();
    Some([ours, theirs.take_while(inside).take(5).collect()])
}

#[test]
fn relative_days_match_croner() {
    let mut expressions: Vec<_> = ["L", "LW", "1,L", "15,LW", "1W,15W"].map(|day| format!("0 12 {day} * *")).into();
    expressions.extend((1..=31).map(|day| format!("30 6 {day}W * *")));
    expressions.extend((0..8).flat_map(|day| (1..6).map(move |nth| format!("0 0 12 * * {day}#{nth}"))));
    expressions.extend((0..8).map(|day| format!("0 12 * * {day}L")));
    expressions.extend(["MON,FRI#2", "FRI#1,FRI#3,FRIL", "SUN#5"].map(|weekday| format!("0 12 * * {weekday}")));
    expressions.extend(["13 * FRIL", "L * MON", "15W 2 TUE#4", "LW */2 SUN"].map(|days| format!("0 12 {days}")));
    for expression in &expressions {
        for year in 2024..2029 {
            let start = instant(&format!("{year}-01-15T00:00:00Z"));
            let [ours, theirs] = next_times(expression, Tz::named("Europe/Berlin"), start).expect(expression);
            assert_eq!(ours, theirs, "{expression} from {start}");
            assert_eq!(ours.len(), 5, "{expression} from {start}");
        }
    }
}

/// A day-of-month field that may contain relative days.
fn days() -> impl Strategy<Value = String> {
    let item = prop_oneof![
        2 => (1_u32..=31).prop_map(|day| day.to_string()),
        2 => (1_u32..=31).prop_map(|day| format!("{day}W")),
        1 => (1_u32..=15, 16_u32..=31).prop_map(|(first, last)| format!("{first}-{last}")),
    ];
    let with_last = prop_oneof![
        Just("L".to_owned()),
        Just("LW".to_owned()),
        (1_u32..=31).prop_map(|day| format!("{day},L")),
        (1_u32..=31).prop_map(|day| format!("LW,{day}W")),
    ];
    let list = prop::collection::vec(item, 1..4).prop_map(|items| items.join(","));
    prop_oneof![3 => Just("*".to_owned()), 3 => list, 2 => with_last]
}

/// A day-of-week field that may contain `#` and `L` items.
fn weekdays() -> impl Strategy<Value = String> {
    let name = select(&["SUN", "mon", "Tue", "3", "4", "FRI", "SAT", "7", "0"][..]);
    let item = prop_oneof![
        2 => name.clone().prop_map(str::to_owned),
        2 => (name.clone(), 1_u32..=5).prop_map(|(name, nth)| format!("{name}#{nth}")),
        2 => name.prop_map(|name| format!("{name}L")),
        1 => (1_u32..=3, 4_u32..=7).prop_map(|(first, last)| format!("{first}-{last}")),
    ];
    let list = prop::collection::vec(item, 1..4).prop_map(|items| items.join(","));
    prop_oneof![2 => Just("*".to_owned()), 3 => list]
}

fn months() -> impl Strategy<Value = String> {
    prop_oneof![4 => Just("*".to_owned()), 1 => field(1, 12)]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1024, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn random_day_fields_match_croner(
        // Daytime only, to avoid clock changes.
        (minute, hour) in (0_u32..60, 6_u32..23),
        (day, month, weekday) in (days(), months(), weekdays()),
        (zone, start) in start_anywhere(),
    ) {
        // Start after the days that some zones skipped.
        let start = start.max(instant("2012-01-01T00:00:00Z"));
        let expression = format!("{minute} {hour} {day} {month} {weekday}");
        if let Some([ours, theirs]) = next_times(&expression, zone, start) {
            prop_assert_eq!(ours, theirs, "{} in {} from {}", expression, zone, start);
        }
    }

    #[test]
    fn random_expressions_match_croner_in_zones_without_clock_changes(
        second in prop::option::of(field(0, 59)),
        (minute, hour) in (field(0, 59), field(0, 23)),
        (day, month, weekday) in (days(), months(), weekdays()),
        zone in select(vec![Tz::UTC, Tz::named("Asia/Kolkata"), Tz::named("Etc/GMT+12"), Tz::named("Pacific/Kiritimati")]),
        (_, start) in start_anywhere(),
    ) {
        let start = start.max(instant("2000-01-01T00:00:00Z"));
        let second = second.map_or_default(|second| second + " ");
        let expression = format!("{second}{minute} {hour} {day} {month} {weekday}");
        if let Some([ours, theirs]) = next_times(&expression, zone, start) {
            prop_assert_eq!(ours, theirs, "{} in {} from {}", expression, zone, start);
        }
    }

    #[test]
    fn daily_times_and_wildcards_match_croner_near_clock_changes(
        (minute, hour) in (0_u32..60, 0_u32..5),
        minutes in prop_oneof![Just("*".to_owned()), (1_u32..31).prop_map(|step| format!("*/{step}"))],
        (zone, start) in start_near_a_change(),
    ) {
        if matches!(zone.name(), "Antarctica/Casey" | "Pacific/Apia") {
            return Ok(());
        }
        for expression in [format!("{minute} {hour} * * *"), format!("{minutes} * * * *"), format!("{minutes} {hour} * * *")] {
            let [ours, theirs] = next_times(&expression, zone, start).expect("it fires");
            prop_assert_eq!(ours, theirs, "{} in {} from {}", expression, zone, start);
        }
    }
}
