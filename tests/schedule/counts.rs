//! Tests `Schedule::count_between`, partly by comparing it with iteration over every scheduled time.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::job::Tz;
use cronlatch::job::schedule::{Blackout, FoldRule, GapRule, ParseOptions, Schedule, TriggerCounts, TriggerSpan};
use proptest::prelude::*;

use super::grammar::{expression, field, rules, start_anywhere, start_near_a_change};
use super::{firings, instant, utc};
use crate::support::cpu;

fn span(first: &str, last: &str, count: u64) -> Option<TriggerSpan> {
    Some(TriggerSpan { first: instant(first), last: instant(last), count, exact: true })
}

fn live(schedule: &Schedule, after: &str, through: &str) -> Option<TriggerSpan> {
    let TriggerCounts { live, blacked_out } = schedule.count_between(instant(after), instant(through));
    assert_eq!(blacked_out, None);
    live
}

fn every(seconds: u64) -> Schedule {
    Schedule::every(Duration::from_secs(seconds), Duration::ZERO, Tz::UTC).expect("a valid interval")
}

#[test]
fn counting_excludes_the_start_and_includes_the_end() {
    let expected = span("2027-01-01T01:00:00Z", "2027-01-01T03:00:00Z", 3);
    for schedule in [utc("0 * * * *"), every(3_600)] {
        assert_eq!(live(&schedule, "2027-01-01T00:00:00Z", "2027-01-01T03:00:00Z"), expected);
        assert_eq!(live(&schedule, "2027-01-01T00:00:00.5Z", "2027-01-01T03:59:59.9Z"), expected);
        assert_eq!(live(&schedule, "2027-01-01T03:00:00Z", "2027-01-01T03:00:00Z"), None);
        assert_eq!(live(&schedule, "2027-01-01T03:00:00Z", "2027-01-01T00:00:00Z"), None);
        assert_eq!(live(&schedule, "2027-01-01T03:00:00Z", "2027-01-01T03:59:59Z"), None);
    }
}

#[test]
fn a_year_of_seconds_is_counted_exactly_and_quickly() {
    cpu::within(Duration::from_secs(30), || {
        let year = ("2026-06-15T12:34:56Z", "2027-06-15T12:34:56Z");
        for zone in
            [Tz::UTC, Tz::named("Europe/Berlin"), Tz::named("Australia/Lord_Howe"), Tz::named("America/Santiago")]
        {
            let seconds = Schedule::parse("* * * * * *", zone).expect("valid");
            assert_eq!(live(&seconds, year.0, year.1), span("2026-06-15T12:34:57Z", year.1, 31_536_000));
            let minutes = Schedule::parse("* * * * *", zone).expect("valid");
            assert_eq!(live(&minutes, year.0, year.1), span("2026-06-15T12:35:00Z", "2027-06-15T12:34:00Z", 525_600));
        }
        let all = utc("* * * * * *")
            .count_between(DateTime::<Utc>::MIN_UTC, DateTime::<Utc>::MAX_UTC)
            .live
            .expect("all of them");
        assert_eq!((all.first, all.last), (instant("1970-01-01T00:00:00Z"), instant("2100-12-31T23:59:59Z")));
        assert_eq!((all.count, all.exact), (47_847 * 86_400, true));
    });
}

#[test]
fn full_and_partial_folds_are_counted_according_to_the_fold_rule() {
    // The repeated hour is 02:00 to 03:00 in Berlin, 23:00 to midnight in Santiago and midnight to 01:00 in the Azores.
    // The second occurrence thus starts a 24-hour day in the Azores, and the first ends one in Santiago.
    for (zone, change) in [
        (Tz::named("Europe/Berlin"), "2027-10-31T01:00:00Z"),
        (Tz::named("America/Santiago"), "2027-04-04T03:00:00Z"),
        (Tz::named("Atlantic/Azores"), "2027-10-31T01:00:00Z"),
    ] {
        let change = instant(change);
        let count = |fold, from: i64, to: i64| {
            let options = ParseOptions { fold: Some(fold), ..ParseOptions::in_zone(zone) };
            let schedule = Schedule::parse_with(["*/5 * * * *"], &options).expect("valid");
            let [after, through] = [from, to].map(|minutes| change + TimeDelta::seconds(60 * minutes - 1));
            let counted = schedule.count_between(after, through).live;
            assert_eq!(counted, span_of(&walk(&schedule, after, through)), "{zone} {fold:?} {from} {to}");
            counted.map_or(0, |live| live.count)
        };
        for (from, to, first, second, both) in [
            (-1_500, 1_500, 588, 588, 600),
            (-60, 60, 12, 12, 24),
            (-60, 0, 12, 0, 12),
            (0, 60, 0, 12, 12),
            (-30, 20, 6, 4, 10),
            (30, 60, 0, 6, 6),
            (60, 1_440, 276, 276, 276),
        ] {
            assert_eq!(count(FoldRule::First, from, to), first, "{zone} {from} {to}");
            assert_eq!(count(FoldRule::Second, from, to), second, "{zone} {from} {to}");
            assert_eq!(count(FoldRule::Both, from, to), both, "{zone} {from} {to}");
        }
    }
}

#[test]
fn an_active_period_that_starts_mid_second_excludes_that_second() {
    let at = instant("2027-01-01T00:00:00Z");
    let half = TimeDelta::milliseconds(500);
    let counts = |from, until| {
        let schedule = utc("* * * * * *").with_active_period(Some(from), Some(until));
        schedule.count_between(at - TimeDelta::days(1), at + TimeDelta::days(1)).live.map(|live| live.count)
    };
    assert_eq!(counts(at, at + TimeDelta::seconds(3)), Some(3));
    assert_eq!(counts(at + half, at + TimeDelta::seconds(3)), Some(2));
    assert_eq!(counts(at + half, at + half + TimeDelta::seconds(3)), Some(3));
    assert_eq!(counts(at + half, at + half), None);
}

#[test]
fn expressions_that_match_the_same_time_count_once() {
    let schedule = Schedule::parse_all(["0 * * * *", "*/30 9 * * *", "0 9 * * *"], Tz::UTC).expect("valid");
    let expected = span("2027-01-01T00:00:00Z", "2027-01-01T23:00:00Z", 25);
    assert_eq!(live(&schedule, "2026-12-31T23:59:59Z", "2027-01-01T23:59:59Z"), expected);
}

#[test]
fn at_counts_once_and_a_manual_schedule_never_counts() {
    let at = instant("2027-01-01T00:00:00Z");
    let once = Schedule::at(at, Tz::UTC);
    assert_eq!(
        once.count_between(at - TimeDelta::days(9), at).live,
        span("2027-01-01T00:00:00Z", "2027-01-01T00:00:00Z", 1)
    );
    assert_eq!(once.count_between(at, at + TimeDelta::days(9)), TriggerCounts::default());
    let window = once.clone().with_active_period(Some(at + TimeDelta::seconds(1)), None);
    assert_eq!(window.count_between(DateTime::<Utc>::MIN_UTC, DateTime::<Utc>::MAX_UTC), TriggerCounts::default());
    let late = Schedule::at(instant("2200-01-01T00:00:00Z"), Tz::UTC);
    assert_eq!(late.count_between(at, DateTime::<Utc>::MAX_UTC).live.map(|span| span.count), Some(1));
    let manual = Schedule::manual(Tz::UTC);
    assert_eq!(manual.count_between(DateTime::<Utc>::MIN_UTC, DateTime::<Utc>::MAX_UTC), TriggerCounts::default());
}

#[test]
fn blacked_out_triggers_are_counted_separately() {
    let weekend = Blackout::recurring("0 22 * * FRI", Duration::from_secs(58 * 3_600), &ParseOptions::in_zone(Tz::UTC));
    let blackouts = vec![weekend.expect("valid")];
    // 52 weekends, from Friday 2027-01-01 to the start of the year's last Friday.
    let (after, through) = (instant("2027-01-01T00:00:00Z"), instant("2027-12-31T00:00:00Z"));
    for bare in [utc("0 * * * *"), every(3_600)] {
        let counts = bare.with_blackouts(blackouts.clone()).expect("valid").count_between(after, through);
        let (hours, suppressed) = (364 * 24, 52 * 58);
        assert_eq!(counts.live, span("2027-01-01T01:00:00Z", "2027-12-31T00:00:00Z", hours - suppressed));
        assert_eq!(counts.blacked_out, span("2027-01-01T22:00:00Z", "2027-12-27T07:00:00Z", suppressed));
    }
    let once = Schedule::at(instant("2027-01-02T00:00:00Z"), Tz::UTC);
    let error = once.with_blackouts(blackouts).expect_err("the only scheduled time is blacked out");
    assert!(error.to_string().contains("cover every scheduled time"));
}

#[test]
fn counts_are_exact_with_many_blackouts_and_few_triggers() {
    let options = ParseOptions::in_zone(Tz::UTC);
    let blackout = Blackout::recurring("*/2 * * * * *", Duration::from_secs(1), &options).expect("valid");
    let schedule =
        Schedule::parse_all(["0 12 * * *", "1 0 0 * * *"], Tz::UTC).and_then(|all| all.with_blackouts(vec![blackout]));
    let counts = schedule
        .expect("one second is left")
        .count_between(instant("2026-01-01T00:00:00Z"), instant("2027-01-01T00:00:00Z"));
    assert_eq!(counts.live, span("2026-01-01T00:00:01Z", "2026-12-31T00:00:01Z", 365));
    assert_eq!(counts.blacked_out, span("2026-01-01T12:00:00Z", "2026-12-31T12:00:00Z", 365));
}

#[test]
fn many_blackouts_and_triggers_give_a_lower_bound_and_exact_endpoints() {
    cpu::within(Duration::from_secs(60), || {
        // Ten seconds of every minute, for years.
        let blackouts = || {
            let options = ParseOptions::in_zone(Tz::UTC);
            vec![Blackout::recurring("* * * * *", Duration::from_secs(10), &options).expect("valid")]
        };
        let schedule = utc("*/5 * * * * *").with_blackouts(blackouts()).expect("valid");
        let TriggerCounts { live, blacked_out } =
            schedule.count_between(instant("2020-01-01T00:00:00Z"), instant("2027-06-15T12:34:56Z"));
        let (live, blacked_out) = (live.expect("live triggers"), blacked_out.expect("blacked-out triggers"));
        assert_eq!((live.first, live.last), (instant("2020-01-01T00:00:10Z"), instant("2027-06-15T12:34:55Z")));
        assert_eq!(blacked_out.first, instant("2020-01-01T00:00:05Z"), "the first is left out by `after`");
        assert_eq!(blacked_out.last, instant("2027-06-15T12:34:05Z"));
        assert!(!live.exact && !blacked_out.exact);
        assert!(live.count >= 10 * 30_000 && live.count < 10 * 60 * 24 * 366 * 8, "{}", live.count);
        assert!((live.count / 5).abs_diff(blacked_out.count) < 3, "two of every twelve are blacked out");
        let day = schedule.count_between(instant("2020-01-01T00:00:00Z"), instant("2020-01-02T00:00:00Z"));
        assert_eq!(day.live.map(|live| (live.count, live.exact)), Some((14_400, true)));
    });
}

// --- comparison with iteration ------------------------------------------------------------------

/// All schedule settings that affect the count.
#[derive(Clone, Debug)]
struct Case {
    expressions: Vec<String>,
    gap: Option<GapRule>,
    fold: Option<FoldRule>,
    /// The bounds of the active period, in seconds after the start.
    window: (Option<i64>, Option<i64>),
    /// A recurring blackout: its expression and its length in seconds.
    recurring: Option<(String, u64)>,
    /// A one-time blackout: its offset from the start and its length, in seconds.
    once: Option<(i64, i64)>,
}

impl Case {
    /// Returns the schedule with and without its blackouts.
    fn schedules(&self, zone: Tz, start: DateTime<Utc>) -> Option<(Schedule, Schedule)> {
        let options = ParseOptions { gap: self.gap, fold: self.fold, ..ParseOptions::in_zone(zone) };
        let [from, until] =
            [self.window.0, self.window.1].map(|bound| bound.map(|seconds| start + TimeDelta::seconds(seconds)));
        let bare = Schedule::parse_with(&self.expressions, &options).ok()?.with_active_period(from, until);
        let recurring = self.recurring.as_ref().map(|(expression, lasts)| {
            Blackout::recurring(expression, Duration::from_secs(*lasts), &ParseOptions::in_zone(zone))
        });
        let once = self.once.map(|(from, lasts)| {
            let from = start + TimeDelta::seconds(from);
            Blackout::between(from, from + TimeDelta::seconds(lasts))
        });
        let blackouts = recurring.transpose().ok()?.into_iter().chain(once).collect();
        Some((bare.clone().with_blackouts(blackouts).ok()?, bare))
    }
}

fn case(
    expression: impl Strategy<Value = String>,
    starts: impl Strategy<Value = String>,
    longest: i64,
) -> impl Strategy<Value = Case> {
    let bound = || prop::option::weighted(0.2, -longest..2 * longest);
    let recurring = prop::option::weighted(0.4, (starts, 1_u64..20_000));
    let once = prop::option::weighted(0.4, (-longest..longest, -9..longest));
    (prop::collection::vec(expression, 1..4), rules(), (bound(), bound()), recurring, once).prop_map(
        |(expressions, (gap, fold), window, recurring, once)| Case { expressions, gap, fold, window, recurring, once },
    )
}

/// An expression that fires as often as every minute.
fn frequent_expression() -> impl Strategy<Value = String> {
    let hour = prop_oneof![Just("*".to_owned()), field(0, 23)];
    (field(0, 59), hour).prop_map(|(minute, hour)| format!("{minute} {hour} * * *"))
}

/// An expression that fires a few times a day, on some days.
fn sparse_expression() -> impl Strategy<Value = String> {
    let day = prop_oneof![3 => Just("*".to_owned()), 1 => Just("L".to_owned()), 1 => Just("15W,LW".to_owned()), 2 => field(1, 31)];
    let weekday = prop_oneof![3 => Just("*".to_owned()), 1 => Just("FRI#2,SUNL".to_owned()), 2 => field(0, 7)];
    (0_u32..60, field(0, 4), day, weekday)
        .prop_map(|(minute, hour, day, weekday)| format!("{minute} {hour} {day} * {weekday}"))
}

fn walk(schedule: &Schedule, after: DateTime<Utc>, through: DateTime<Utc>) -> Vec<DateTime<Utc>> {
    firings(schedule, after).take_while(|at| *at <= through).collect()
}

fn span_of(instants: &[DateTime<Utc>]) -> Option<TriggerSpan> {
    let count = u64::try_from(instants.len()).expect("the count fits in u64");
    Some(TriggerSpan { first: *instants.first()?, last: *instants.last()?, count, exact: true })
}

fn check(case: &Case, zone: Tz, after: DateTime<Utc>, length: i64) -> Result<(), TestCaseError> {
    let Some((schedule, bare)) = case.schedules(zone, after) else { return Ok(()) };
    let through = after + TimeDelta::seconds(length);
    let live = walk(&schedule, after, through);
    let suppressed: Vec<_> =
        walk(&bare, after, through).into_iter().filter(|at| live.binary_search(at).is_err()).collect();
    let expected = TriggerCounts { live: span_of(&live), blacked_out: span_of(&suppressed) };
    prop_assert_eq!(schedule.count_between(after, through), expected, "{:?} in {} after {}", case, zone, after);
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn counts_match_iteration_near_clock_changes(
        case in case(expression(), frequent_expression(), 100_000),
        (zone, start) in start_near_a_change(),
        length in prop_oneof![3 => 0_i64..10_000, 1 => 0_i64..100_000],
    ) {
        check(&case, zone, start, length)?;
    }

    #[test]
    fn counts_match_iteration_over_months(
        case in case(sparse_expression(), sparse_expression(), 20_000_000),
        (zone, start) in start_anywhere(),
        length in 0_i64..20_000_000,
    ) {
        check(&case, zone, start, length)?;
    }

    #[test]
    fn interval_counts_match_iteration(
        (period, offset) in (1_u64..5_000).prop_flat_map(|period| (Just(period), 0..period)),
        (_, start) in start_anywhere(),
        length in 0_i64..200_000,
    ) {
        let [period, offset] = [period, offset].map(Duration::from_secs);
        let schedule = Schedule::every(period, offset, Tz::UTC).expect("the offset is shorter");
        let through = start + TimeDelta::seconds(length.min(1_000 * i64::try_from(period.as_secs()).expect("small")));
        let expected = TriggerCounts { live: span_of(&walk(&schedule, start, through)), blacked_out: None };
        prop_assert_eq!(schedule.count_between(start, through), expected);
    }
}
