//! Property tests that apply to every expression.

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::job::Tz;
use cronlatch::job::schedule::{GapRule, ParseOptions, Schedule, parse_zone};
use proptest::prelude::*;

use super::grammar::{expression, rules, start_anywhere, start_near_a_change};
use super::naive::Naive;
use super::{firings, reference};

proptest! {
    #![proptest_config(ProptestConfig { cases: 192, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn schedules_match_the_reference_implementation_near_clock_changes(
        expression in expression(),
        (gap, fold) in rules(),
        (zone, start) in start_near_a_change(),
    ) {
        let end = start + TimeDelta::hours(50);
        let Ok(schedule) = Schedule::parse_with([&expression], &ParseOptions { gap, fold, ..ParseOptions::in_zone(zone) }) else {
            return Ok(()); // 30 February and the like.
        };
        let got: Vec<_> = firings(&schedule, start - TimeDelta::seconds(1)).take_while(|at| *at < end).collect();
        prop_assert_eq!(got, Naive::read(&expression, gap, fold).firings(zone, start, end));
    }

    #[test]
    fn every_start_between_two_triggers_finds_the_same_next_time(
        expression in expression(),
        (gap, fold) in rules(),
        (zone, start) in start_near_a_change(),
        fractions in prop::collection::vec(0.0..1.0, 8),
    ) {
        let Ok(schedule) = Schedule::parse_with([&expression], &ParseOptions { gap, fold, ..ParseOptions::in_zone(zone) }) else {
            return Ok(());
        };
        let Some(end) = schedule.next_after(start) else {
            return Ok(());
        };
        // Also sample the first 90 minutes. In a period of a year, the other samples would all be far from the clock
        // change.
        let period = (end - start).num_milliseconds();
        for longest in [period, period.min(90 * 60 * 1000)] {
            for fraction in &fractions {
                let later = start + TimeDelta::milliseconds((longest as f64 * fraction) as i64);
                prop_assert_eq!(schedule.next_after(later), Some(end), "from {}", later);
            }
        }
        prop_assert_eq!(schedule.next_after(end - TimeDelta::nanoseconds(1)), Some(end));
    }

    #[test]
    fn the_next_time_is_later_and_matches_the_expression_or_ends_a_gap(
        expression in expression(),
        (gap, fold) in rules(),
        (zone, start) in start_anywhere(),
    ) {
        let Ok(schedule) = Schedule::parse_with([&expression], &ParseOptions { gap, fold, ..ParseOptions::in_zone(zone) }) else {
            return Ok(());
        };
        prop_assert!(schedule.describe().ends_with(zone.name()));
        prop_assert!(schedule.warnings(start).iter().all(|warning| warning.expression == 0));
        let naive = Naive::read(&expression, gap, fold);
        let local = |at: DateTime<Utc>| at.with_timezone(&reference(zone)).naive_local().and_utc().timestamp();
        let mut last = start;
        for next in firings(&schedule, start).take(20) {
            prop_assert!(next > last, "{} is not later than {}", next, last);
            let jumped = local(next) - local(next - TimeDelta::seconds(1)) > 1;
            prop_assert!(naive.names(local(next)) || jumped && naive.gap == GapRule::Run, "{}", next);
            last = next;
        }
    }

    #[test]
    fn arbitrary_input_is_parsed_or_rejected_without_panic(text in "\\PC{0,40}", fields in "[-0-9*,/?#~@LWHA-Za-z() \t]{0,40}") {
        for text in [text, fields] {
            match Schedule::parse(&text, Tz::named("Europe/Berlin")) {
                Err(error) => prop_assert!(!error.to_string().is_empty()),
                Ok(schedule) => {
                    prop_assert!(schedule.describe().ends_with(", Europe/Berlin"));
                    schedule.warnings(DateTime::UNIX_EPOCH);
                    schedule.count_between(DateTime::UNIX_EPOCH, DateTime::<Utc>::MAX_UTC);
                }
            }
            prop_assert!(parse_zone(&text).is_err() || text.trim() == text);
        }
    }
}
