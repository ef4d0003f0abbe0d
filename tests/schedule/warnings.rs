//! Warnings that `check` reports for valid schedules.

use std::time::Duration;

use cronlatch::job::schedule::{Blackout, FoldRule, GapRule, ParseOptions, Schedule};
use cronlatch::job::{JobName, Tz};

use super::{instant, utc};

const FROM: &str = "2027-01-01T00:00:00Z";

fn warning_texts(schedule: &Schedule) -> Vec<String> {
    schedule.warnings(instant(FROM)).iter().map(ToString::to_string).collect()
}

fn check(expected: &[(&str, &[&str])]) {
    for (expression, warnings) in expected {
        assert_eq!(warning_texts(&utc(expression)), *warnings, "{expression}");
    }
}

#[test]
fn an_uneven_step_warns_with_its_last_interval() {
    check(&[
        (
            "*/7 * * * *",
            &["The minute step `*/7` is uneven: :56 is 4 minutes before the next :00. For a constant interval, \
                 use `every = \"7m\"`."],
        ),
        (
            "0-59/25 * * * *",
            &["The minute step `0-59/25` is uneven: :50 is 10 minutes before the next :00. For a constant \
                 interval, use `every = \"25m\"`."],
        ),
        (
            "3/11 9,10 * * *",
            &["The minute step `3/11` is uneven: :58 is 5 minutes before the next :03. List the intended values \
                 instead."],
        ),
        (
            "*/90 * * * *",
            &["The minute step `*/90` is larger than the field's range, so it matches only :00. For a constant \
                 interval, use `every = \"90m\"`."],
        ),
        (
            "*/40 * * * * *",
            &["The second step `*/40` is uneven: second 40 is 20 seconds before the next second 0. For a constant \
                 interval, use `every = \"40s\"`."],
        ),
        (
            "0 */5 * * *",
            &["The hour step `*/5` is uneven: 20:00 is 4 hours before the next 00:00. For a constant interval, \
                 use `every = \"5h\"`, which counts in UTC."],
        ),
        (
            "0 */48 * * *",
            &["The hour step `*/48` is larger than the field's range, so it matches only 00:00. For a constant \
                 interval, use `every = \"48h\"`, which counts in UTC."],
        ),
        (
            "0 0 1 */5 *",
            &["The month step `*/5` is uneven: NOV is 2 months before the next JAN. List the intended values instead."],
        ),
        (
            "0 0 * * */2",
            &["The day of week step `*/2` is uneven: SAT is 1 day before the next SUN. List the intended values \
                 instead."],
        ),
        (
            "0 0 * * 1-7/2",
            &["The day of week step `1-7/2` is uneven: SUN is 1 day before the next MON. List the intended values \
                 instead."],
        ),
        (
            "0 0 */2 * *",
            &["The day of month step `*/2` is uneven: day 31 is 1 day before the next day 1 in a 31-day month. \
                 For a constant interval, use `every = \"48h\"`, which counts in UTC."],
        ),
        (
            "0 0 */7 * *",
            &["The day of month step `*/7` is uneven: day 29 is 3 days before the next day 1 in a 31-day month. \
                 For a constant interval, use `every = \"168h\"`, which counts in UTC."],
        ),
    ]);
}

#[test]
fn even_steps_and_steps_that_do_not_wrap_cause_no_warning() {
    for expression in [
        "*/5 * * * *",
        "0-59/20 * * * *",
        "1/2 * * * *",
        "7/15 * * * *",
        "*/60 * * * *",
        "*/1 * * * *",
        "*/20 * * * * *",
        "0 */6 * * *",
        "0 */24 * * *",
        "0 0 1 */3 *",
        "0 0 * * */7",
        "0 0 */31 * *",
        // A step over part of the range is not expected to wrap around.
        "10-50/7 * * * *",
        "0 8-18/4 * * *",
        "0 0 * * 1-5/2",
        "0 0 1-15/2 * *",
        "5,*/10 * * * *",
        // The next hour, minute or day does not match, so the step never wraps around.
        "*/7 3 * * *",
        "*/7 3,6,9 * * *",
        "*/7 0 * * * *",
        "0 */5 * * MON,WED",
        "0 */5 13 * *",
    ] {
        assert_eq!(warning_texts(&utc(expression)), [""; 0], "{expression}");
    }
}

#[test]
fn hashed_steps_warn_with_their_resolved_offset() {
    let job = JobName::new("nightly-backup").expect("a name");
    let options = ParseOptions { job: Some(&job), ..ParseOptions::in_zone(Tz::UTC) };
    let warnings_for =
        |expression: &str| warning_texts(&Schedule::parse_with([expression], &options).expect(expression));
    let uneven = "The minute step `H/7` is uneven: :59 is 4 minutes before the next :03. For a constant interval, use `every \
         = \"7m\"`.";
    assert_eq!(warnings_for("H/7 * * * *"), [uneven]);
    assert_eq!(warnings_for("H/15 H * * *"), [""; 0]);
    assert_eq!(warnings_for("0 0 H/14 * *"), [""; 0]);
    assert_eq!(warnings_for("H(0-29)/7 * * * *"), [""; 0]);
}

#[test]
fn a_day_missing_from_some_months_causes_a_warning() {
    let remedy = "Use `L` for the last day of each month.";
    let short = "February, April, June, September and November have no day 31";
    let add =
        |expression| format!("To run at the end of every February, add the expression `{expression}` to `schedule`.");
    let leap = format!("February has a day 29 only in leap years. {}", add("0 0 L FEB *"));
    for (expression, expected) in [
        ("0 0 31 * *", format!("{short}. {remedy}")),
        ("0 0 1,31 * *", format!("{short}. {remedy}")),
        ("0 0 31W * *", format!("{short}. Use `LW` for the last weekday of each month.")),
        ("0 0 30 * *", format!("February has no day 30. {}", add("0 0 L FEB *"))),
        ("0 0 30,31 * *", format!("February has no day 30. {}", add("0 0 L FEB *"))),
        ("5 6 7 30W * ? 2030", format!("February has no day 30. {}", add("5 6 7 LW FEB ? 2030"))),
        ("0 0 31 MAR-JUN *", format!("April and June have no day 31. {remedy}")),
        ("0 0 29 * *", leap.clone()),
        ("0 0 29 2 *", leap.clone()),
        ("0 0 29-31 * *", leap),
    ] {
        assert_eq!(warning_texts(&utc(expression)), [expected], "{expression}");
    }
    for expression in [
        "0 0 31 1,3,5,7,8,10,12 *",
        "0 0 30 4 *",
        "0 0 29 3-12 *",
        "0 0 28 * *",
        "0 0 28-31 * *",
        "0 0 15-31 * *",
        "0 0 1-31 * *",
        "0 0 L * *",
        "0 0 L-2 * *",
        "0 0 LW * *",
    ] {
        assert_eq!(warning_texts(&utc(expression)), [""; 0], "{expression}");
    }
}

#[test]
fn a_seven_day_range_with_a_weekday_warns_that_either_can_match() {
    let middle = "matches. To require both, use `*` as the day of month and";
    check(&[
        (
            "0 0 1-7 * MON",
            &[&format!(
                "The job runs when either day of month `1-7` or day of week `MON` {middle} `MON#1` as the day of week."
            )],
        ),
        (
            "0 0 8-14 * 2,5",
            &[&format!(
                "The job runs when either day of month `8-14` or day of week `2,5` {middle} `TUE#2,FRI#2` as the \
                 day of week."
            )],
        ),
        (
            "0 0 22-28 * 0",
            &[&format!(
                "The job runs when either day of month `22-28` or day of week `0` {middle} `SUN#4` as the day of week."
            )],
        ),
        // These are probably intentional and cause no warning.
        ("0 0 1-7 * *", &[]),
        ("0 0 1-7 * ?", &[]),
        ("0 0 1-7 * 0-6", &[]),
        ("0 0 13 * FRI", &[]),
        ("0 0 1-10 * MON", &[]),
        ("0 0 1,3,5,7,9,11,13 * MON", &[]),
        ("0 0 1-7,L * MON", &[]),
        ("0 0 * * MON#1", &[]),
    ]);
}

#[test]
fn the_end_of_the_month_with_a_weekday_warns_that_either_can_match() {
    let last_friday =
        "To run on the last such day of each month, use `*` as the day of month and `FRIL` as the day of week.";
    for (day, weekday, remedy) in [
        ("25-31", "FRI", last_friday),
        ("L", "Friday", last_friday),
        (
            "L",
            "1-5",
            "To run on the last weekday of each month, use `LW` as the day of month and `*` as the day of week.",
        ),
        ("15W", "MON-FRI", "To require both, use `*` as the day of week."),
    ] {
        let problem = format!("The job runs when either day of month `{day}` or day of week `{weekday}` matches.");
        check(&[(&format!("0 9 {day} * {weekday}"), &[&format!("{problem} {remedy}")])]);
    }
    check(&[("0 9 L * *", &[]), ("0 9 L * ?", &[]), ("0 9 1,L * FRI", &[])]);
}

#[test]
fn the_suggested_expression_for_february_ends_the_warning() {
    assert_eq!(warning_texts(&Schedule::parse_all(["0 0 30 * *", "0 0 L FEB *"], Tz::UTC).expect("valid")), [""; 0]);
}

#[test]
fn a_suggested_interval_keeps_the_other_fields() {
    let list = "List the intended values instead.";
    for (expressions, zone, remedy) in [
        (&["30 */5 * * *"][..], Tz::UTC, "`every = \"5h\"` with `offset = \"30m\"`, which counts in UTC."),
        (&["15 3 */2 * *"], Tz::UTC, "`every = \"48h\"` with `offset = \"195m\"`, which counts in UTC."),
        (&["0 3 */2 * *"], Tz::named("Asia/Tokyo"), "`every = \"48h\"` with `offset = \"18h\"`, which counts in UTC."),
        (&["20 */7 * * * *"], Tz::UTC, "`every = \"7m\"` with `offset = \"20s\"`."),
        (&["*/7 9-17 * * *"], Tz::UTC, list),
        (&["*/7 * * * MON-FRI"], Tz::UTC, list),
        (&["0,30 */5 * * *"], Tz::UTC, list),
        (&["*/7 * * * *", "30 12 * * *"], Tz::UTC, list),
    ] {
        let texts = warning_texts(&Schedule::parse_all(expressions, zone).expect("valid"));
        assert!(matches!(&texts[..], [text] if text.ends_with(remedy)), "{expressions:?}: {texts:?}");
    }
}

fn in_berlin(expression: &str, gap: Option<GapRule>, fold: Option<FoldRule>) -> Vec<String> {
    let options = ParseOptions { gap, fold, ..ParseOptions::in_zone(Tz::named("Europe/Berlin")) };
    warning_texts(&Schedule::parse_with([expression], &options).expect(expression))
}

#[test]
fn times_skipped_by_a_clock_change_warn_with_the_outcome() {
    let gap = |expression, rule| {
        let mut all = in_berlin(expression, rule, None);
        all.retain(|text| text.contains("dst_gap"));
        all
    };
    let skip_warning =
        |times: &str, then: &str| vec![format!("On 2027-03-28, the clocks in Europe/Berlin skip {times}. {then}")];
    let instead = "The job runs at 03:00 instead. Set `dst_gap = \"skip\"` to skip that run.";
    assert_eq!(gap("30 2 * * *", None), skip_warning("02:30", instead));
    assert_eq!(gap("30 2 * * SUN", None), skip_warning("02:30", instead));
    assert_eq!(gap("30 1-3 28 3 *", None), skip_warning("02:30", instead));
    let once = "These 2 triggers become one run at 03:00. Set `dst_gap = \"skip\"` to skip them.";
    assert_eq!(gap("0,45 2 * * *", None), skip_warning("02:00 to 02:45", once));
    assert_eq!(gap("59,0 59 2 * * *", None), skip_warning("02:59 to 02:59:59", once));
    let skipped = "That run is skipped. Set `dst_gap = \"run\"` to run it at 03:00.";
    assert_eq!(gap("30 2 * * *", Some(GapRule::Skip)), skip_warning("02:30", skipped));
    let all_skipped = "These 3 triggers are skipped. Set `dst_gap = \"run\"` to run the job once at 03:00.";
    assert_eq!(gap("*/20 2 * * *", None), skip_warning("02:00 to 02:40", all_skipped));
    for expression in ["30 2 * * MON", "30 3 * * *", "59 59 1 * * *", "30 2 * 4-10 *", "30 * * * *", "*/5 * * * *"] {
        assert_eq!(gap(expression, None), [""; 0], "{expression}");
    }
}

#[test]
fn times_repeated_by_a_clock_change_warn_with_the_outcome() {
    let fold = |expression, rule| {
        let mut all = in_berlin(expression, None, rule);
        all.retain(|text| text.contains("dst_fold"));
        all
    };
    let twice =
        |times: &str, then: &str| vec![format!("On 2027-10-31, the clocks in Europe/Berlin repeat {times}. {then}")];
    let first = "The job runs only at the first occurrence. To change this, set `dst_fold` to \"second\" or \"both\".";
    assert_eq!(fold("30 2 * * *", None), twice("02:30", first));
    assert_eq!(fold("0 1-3 * * *", None), twice("02:00", first));
    let second = "The job runs only at the second occurrence. To change this, set `dst_fold` to \"first\" or \"both\".";
    assert_eq!(fold("30 2 * * *", Some(FoldRule::Second)), twice("02:30", second));
    let both = "The job runs at both occurrences. To use only one, set `dst_fold` to \"first\" or \"second\".";
    assert_eq!(fold("*/20 2 * * *", None), twice("02:00 to 02:40", both));
    for expression in ["30 2 * * MON", "0 3 * * *", "59 1 * * *", "30 2 * 3-9 *", "30 * * * *", "15 0-23 * * *"] {
        assert_eq!(fold(expression, None), [""; 0], "{expression}");
    }
}

#[test]
fn midnight_and_half_hour_clock_changes_cause_warnings() {
    let warnings_in = |expression, zone| warning_texts(&Schedule::parse(expression, zone).expect("valid"));
    assert_eq!(warnings_in("15 0-2 * * *", Tz::UTC), [""; 0]);
    assert_eq!(warnings_in("15 0-2 * * *", Tz::named("Asia/Kolkata")), [""; 0]);
    let gap = "Set `dst_gap = \"skip\"` to skip that run.";
    let fold = "The job runs only at the first occurrence. To change this, set `dst_fold` to \"second\" or \"both\".";
    // From midnight to 01:00, and from midnight back to 23:00.
    let santiago = "On 2027-09-05, the clocks in America/Santiago skip 00:15. The job runs at 01:00 instead.";
    assert_eq!(warnings_in("15 0,2 * * *", Tz::named("America/Santiago")), [format!("{santiago} {gap}")]);
    let santiago = format!("On 2027-04-03, the clocks in America/Santiago repeat 23:15. {fold}");
    assert_eq!(warnings_in("15 23 * * *", Tz::named("America/Santiago")), [santiago]);
    // From 02:00 to 02:30, and from 02:00 back to 01:30.
    let lord_howe = "On 2027-10-03, the clocks in Australia/Lord_Howe skip 02:15. The job runs at 02:30 instead.";
    assert_eq!(warnings_in("15 1,2 * * *", Tz::named("Australia/Lord_Howe")), [format!("{lord_howe} {gap}")]);
    let lord_howe = format!("On 2027-04-04, the clocks in Australia/Lord_Howe repeat 01:45. {fold}");
    assert_eq!(warnings_in("45 1,2 * * *", Tz::named("Australia/Lord_Howe")), [lord_howe]);
}

#[test]
fn clock_changes_that_affect_no_trigger_cause_no_warning() {
    let daily = || Schedule::parse("30 2 * * *", Tz::named("Europe/Berlin")).expect("valid");
    assert_eq!(warning_texts(&daily()).len(), 2);
    let spring = daily().with_active_period(None, Some(instant("2027-03-28T01:00:00Z")));
    assert_eq!(warning_texts(&spring), [""; 0]);
    let summer =
        daily().with_active_period(Some(instant("2027-04-01T00:00:00Z")), Some(instant("2027-10-01T00:00:00Z")));
    assert_eq!(warning_texts(&summer), [""; 0]);
    let weekend = Blackout::recurring("0 0 * * SAT", Duration::from_secs(48 * 3_600), &ParseOptions::in_zone(Tz::UTC));
    assert_eq!(
        warning_texts(&daily().with_blackouts(vec![weekend.expect("valid")]).expect("workdays are left")),
        [""; 0]
    );
    let late = daily().warnings(instant("2027-10-31T12:00:00Z"));
    assert!(late.iter().all(|warning| warning.to_string().starts_with("On 2028-")), "{late:?}");
    // The clocks change on 28 March in 2027, but not in 2026.
    let yearly = Schedule::parse("30 2 28 3 *", Tz::named("Europe/Berlin")).expect("valid");
    assert_eq!(yearly.warnings(instant("2026-03-27T01:00:00Z")).len(), 1, "366 days later to the second");
    assert_eq!(yearly.warnings(instant("2026-03-27T00:59:59Z")).len(), 0);
    assert!(daily().warnings(chrono::DateTime::<chrono::Utc>::MAX_UTC).is_empty());
}

#[test]
fn each_expression_has_its_own_warnings() {
    let all = ["30 2 * * *", "0 12 * * *", "*/7 * 31 * *"];
    let schedule = Schedule::parse_all(all, Tz::named("Europe/Berlin")).expect("valid");
    let indexes: Vec<_> = schedule.warnings(instant(FROM)).iter().map(|warning| warning.expression).collect();
    assert_eq!(indexes, [0, 0, 2, 2]);
    assert!(Schedule::at(instant(FROM), Tz::UTC).warnings(instant(FROM)).is_empty());
}

#[test]
fn six_fields_that_restrict_both_days_warn_about_spring() {
    for days in ["13 * FRI", "1,15 JAN 1-5", "1-31 * MON", "13 * MON-SUN", "L-2 * FRI#2"] {
        let schedule = utc(&format!("0 0 9 {days}"));
        let [warning] = &warning_texts(&schedule)[..] else { panic!("{days}") };
        assert!(warning.contains("Spring, which also uses six fields, requires both"), "{warning}");
        let expressions = warning.split('"').skip(1).step_by(2);
        let kept = Schedule::parse_with(expressions, &ParseOptions::in_zone(Tz::UTC)).unwrap();
        let times = |schedule: &Schedule| -> Vec<_> {
            std::iter::successors(Some(instant(FROM)), |at| schedule.next_after(*at)).take(100).collect()
        };
        assert_eq!((times(&kept), warning_texts(&kept)), (times(&schedule), Vec::new()), "{warning}");
    }
    assert!(warning_texts(&utc("0 0 9 1-7 * MON"))[0].ends_with("`MON#1` as the day of week."));
    check(&[("0 9 13 * FRI", &[]), ("0 0 9 13 * ?", &[]), ("0 0 9 * * FRI", &[]), ("0 0 9 13 * FRI *", &[])]);
}
