//! How `dst_gap` and `dst_fold` override the defaults that follow from an expression's form.

use cronlatch::job::Tz;
use cronlatch::job::schedule::{FoldRule, GapRule, ParseOptions, Schedule};

use super::{firings, instant};

/// Returns the UTC times in `from..to` at which the expression fires in Berlin.
fn fired(expression: &str, gap: Option<GapRule>, fold: Option<FoldRule>, from: &str, to: &str) -> Vec<String> {
    let options = ParseOptions { gap, fold, ..ParseOptions::in_zone(Tz::named("Europe/Berlin")) };
    let schedule = Schedule::parse_with([expression], &options).expect(expression);
    let before = instant(from) - chrono::TimeDelta::seconds(1);
    let inside = firings(&schedule, before).take_while(|at| *at < instant(to));
    inside.map(|at| at.format("%H:%M").to_string()).collect()
}

#[test]
fn dst_gap_overrides_the_default_for_the_expression() {
    // The clocks go from 02:00 to 03:00 at 01:00 UTC.
    let fired = |expression, gap| fired(expression, gap, None, "2027-03-28T00:00:00Z", "2027-03-28T02:00:00Z");
    let nothing: [&str; 0] = [];
    assert_eq!(fired("30 2 * * *", None), ["01:00"]);
    assert_eq!(fired("30 2 * * *", Some(GapRule::Run)), ["01:00"]);
    assert_eq!(fired("30 2 * * *", Some(GapRule::Skip)), nothing);
    assert_eq!(fired("*/20 2 * * *", None), nothing);
    assert_eq!(fired("*/20 2 * * *", Some(GapRule::Skip)), nothing);
    assert_eq!(fired("*/20 2 * * *", Some(GapRule::Run)), ["01:00"], "three triggers merge");
    assert_eq!(fired("50 * * * *", Some(GapRule::Run)), ["00:50", "01:00", "01:50"]);
    assert_eq!(fired("50 1-3 * * *", Some(GapRule::Skip)), ["00:50", "01:50"]);
}

#[test]
fn dst_fold_overrides_the_default_for_the_expression() {
    // The clocks go from 03:00 back to 02:00 at 01:00 UTC.
    let fired = |expression, fold| fired(expression, None, fold, "2027-10-30T23:00:00Z", "2027-10-31T03:00:00Z");
    assert_eq!(fired("30 1-3 * * *", None), ["23:30", "00:30", "02:30"]);
    assert_eq!(fired("30 1-3 * * *", Some(FoldRule::First)), ["23:30", "00:30", "02:30"]);
    assert_eq!(fired("30 1-3 * * *", Some(FoldRule::Second)), ["23:30", "01:30", "02:30"]);
    assert_eq!(fired("30 1-3 * * *", Some(FoldRule::Both)), ["23:30", "00:30", "01:30", "02:30"]);
    assert_eq!(fired("30 * * * *", None), ["23:30", "00:30", "01:30", "02:30"]);
    assert_eq!(fired("30 * * * *", Some(FoldRule::First)), ["23:30", "00:30", "02:30"]);
    assert_eq!(fired("30 * * * *", Some(FoldRule::Second)), ["23:30", "01:30", "02:30"]);
    assert_eq!(fired("0 2,3 * * *", Some(FoldRule::Second)), ["01:00", "02:00"]);
}

#[test]
fn the_second_occurrence_is_found_from_any_start() {
    let options = ParseOptions { fold: Some(FoldRule::Second), ..ParseOptions::in_zone(Tz::named("Europe/Berlin")) };
    let schedule = Schedule::parse_with(["30 2 * * *"], &options).expect("valid");
    for start in ["2027-10-30T12:00:00Z", "2027-10-31T00:00:00Z", "2027-10-31T00:30:00Z", "2027-10-31T00:59:59Z"] {
        assert_eq!(schedule.next_after(instant(start)), Some(instant("2027-10-31T01:30:00Z")), "{start}");
    }
    assert_eq!(schedule.next_after(instant("2027-10-31T01:30:00Z")), Some(instant("2027-11-01T01:30:00Z")));
}
