use chrono::{DateTime, Utc};

use super::*;
use crate::job::Tz;

fn explain_in(text: &str, zone: Tz, usage: Usage) -> String {
    let options = ParseOptions::in_zone(zone);
    Schedule::parse_with([text], &options).expect_err(text).explain(text, &options, usage)
}

fn explain(text: &str) -> String {
    explain_in(text, Tz::UTC, Usage::Schedule)
}

#[track_caller]
fn suggestion(text: &str) -> String {
    let message = explain(text);
    let (_, rest) = message.split_once(" Use `").unwrap_or_else(|| panic!("{text}: {message}"));
    rest.split('`').next().unwrap().to_owned()
}

/// Returns the first time after the start of 2027.
fn first_time(expression: &str) -> DateTime<Utc> {
    Schedule::parse(expression, Tz::UTC).expect(expression).next_after("2027-01-01T00:00:00Z".parse().unwrap()).unwrap()
}

#[test]
fn aws_quartz_and_supercronic_expressions_keep_their_times() {
    for (original, expected, first) in [
        ("0 7 * * ? *", "0 7 * * *", "Fri 2027-01-01 07:00"),
        ("cron(0 7 * * ? *)", "0 7 * * *", "Fri 2027-01-01 07:00"),
        ("cron(0 7 * * *)", "0 7 * * *", "Fri 2027-01-01 07:00"),
        ("45 7 31 * ? *", "45 7 31 * *", "Sun 2027-01-31 07:45"),
        ("0 18 ? * 2-5 *", "0 18 * * MON-THU", "Mon 2027-01-04 18:00"),
        ("0 18 ? * 1 *", "0 18 * * SUN", "Sun 2027-01-03 18:00"),
        ("0 18 ? * 7-2 *", "0 18 * * MON,SAT,SUN", "Sat 2027-01-02 18:00"),
        ("0 18 ? * 3/2 *", "0 18 * * TUE,THU,SAT", "Sat 2027-01-02 18:00"),
        ("0 18 ? * L *", "0 18 * * SAT", "Sat 2027-01-02 18:00"),
        ("cron(15 10 ? * 6L 2028-2029)", "0 15 10 * * FRIL 2028-2029", "Fri 2028-01-28 10:15"),
        ("0 8 ? * 3#2 *", "0 8 * * TUE#2", "Tue 2027-01-12 08:00"),
        ("0/30 20-2 ? * MON-FRI *", "0/30 20-23,0-2 * * MON-FRI", "Fri 2027-01-01 00:30"),
        ("0 0 9 ? * 7-2", "0 9 * * MON,SAT,SUN", "Sat 2027-01-02 09:00"),
        ("0 0 9 ? * MON/2", "0 9 * * MON,WED,FRI", "Fri 2027-01-01 09:00"),
        ("0 7 * * 1 2028", "0 0 7 * * 1 2028", "Mon 2028-01-03 07:00"),
        ("0 7 * * MON-THU *", "0 7 * * MON-THU", "Mon 2027-01-04 07:00"),
    ] {
        assert_eq!(suggestion(original), expected, "{original}");
        assert_eq!(first_time(expected).format("%a %F %R").to_string(), first, "{original}");
    }
}

#[test]
fn intervals_and_single_times_become_their_keys() {
    for (original, expected) in [
        ("@every 90m", "every = \"90m\""),
        ("@every 1h30m", "every = \"90m\""),
        ("@EVERY 1.5h", "every = \"90m\""),
        ("@every 1h0m10s", "every = \"3610s\""),
        ("@every 2000ms", "every = \"2s\""),
        ("@every_second", "every = \"1s\""),
        ("rate(1 minute)", "every = \"1m\""),
        ("rate(7 days)", "every = \"168h\""),
        ("every 5 minutes", "every = \"5m\""),
        ("every hour", "every = \"1h\""),
        ("30s", "every = \"30s\""),
        ("at(2030-11-20T13:00:00)", "at = \"2030-11-20T13:00:00\""),
    ] {
        assert_eq!(suggestion(original), expected, "{original}");
    }
}

#[test]
fn the_time_zone_is_part_of_the_advice_if_it_differs() {
    assert!(explain("06:30 Asia/Tokyo").ends_with("Use `30 6 * * *` with `timezone = \"Asia/Tokyo\"`."));
    assert!(explain_in("06:30 Asia/Tokyo", Tz::named("Asia/Tokyo"), Usage::Schedule).ends_with("Use `30 6 * * *`."));
    assert!(
        explain_in("cron(0 7 * * ? *)", Tz::named("Asia/Tokyo"), Usage::Schedule).ends_with("`timezone = \"UTC\"`.")
    );
}

#[test]
fn nothing_is_suggested_without_an_equivalent() {
    for (text, part) in [
        ("@every 500ms", "whole number of seconds"),
        ("Fri *-*-13", "both a date and a weekday"),
        ("0 25 * * ? *", "Invalid hour \"25\""),
        ("0 7 ? * 0 *", "day of week is not valid"),
        ("0 7 * * ? 2150", "Invalid year"),
    ] {
        assert!(explain(text).contains(part) && !explain(text).contains(" Use `"), "{}", explain(text));
    }
    assert!(explain_in("@every 90m", Tz::UTC, Usage::Blackout).ends_with("or `from` and `until`."));
}

#[test]
fn spaces_in_lists_and_ranges_are_removed() {
    assert_eq!(suggestion("0 9 * * Monday - Friday"), "0 9 * * Monday-Friday");
    assert_eq!(suggestion("0, 30 9 * * Mon, Tue"), "0,30 9 * * Mon,Tue");
}

#[test]
fn a_command_after_five_fields_is_recognized() {
    for text in ["0 3 * * * backup", "0 3 * * * root backup", "0 3 * * * php artisan queue:work"] {
        assert!(explain(text).ends_with("and use `0 3 * * *`."), "{}", explain(text));
    }
}

#[test]
fn other_errors_keep_their_message() {
    for text in [
        "",
        "*",
        "61 * * * *",
        "* * * *",
        "0 0 9 * * mond",
        "0 0 9 ? * 8",
        "0 0 30 2 *",
        "daily\u{1b}",
        "@reboot",
        "@every 3M",
        "@every 1y",
        "0 30 9 * MON *",
    ] {
        assert_eq!(explain(text), Schedule::parse(text, Tz::UTC).unwrap_err().to_string());
    }
}

#[test]
fn the_rewrite_of_an_item_is_valid_in_its_place() {
    let values = ["", "0", "2", "7", "12", "23", "59", "60", "sun", "FRI", "jan", "DEC", "2030"];
    let ranges = values.iter().flat_map(|first| values.map(|last| format!("{first}-{last}")));
    let bases: Vec<String> = ranges.chain(values.map(str::to_owned)).collect();
    let items =
        bases.iter().flat_map(|base| ["", "/2", "/0", "/x", "/70", "/2/2", "#6"].map(|end| format!("{base}{end}")));
    let mut rewritten = 0;
    for (item, index) in items.flat_map(|item| (0..7).map(move |index| (item.clone(), index))) {
        let parse = |item: &str| {
            let mut fields = ["*"; 7];
            fields[index] = item;
            Schedule::parse(&fields.join(" "), Tz::UTC)
        };
        let Err(InvalidSchedule::Field { problem, .. }) = parse(&item) else { continue };
        let rewrite = match problem {
            FieldProblem::Backwards { rewrite } | FieldProblem::StepAfterName { rewrite } => rewrite,
            FieldProblem::BareStep { step } => format!("*{step}"),
            FieldProblem::Nth { weekday } => format!("{weekday}#1,{weekday}L"),
            _ => continue,
        };
        assert_eq!(parse(&rewrite).err(), None, "{item} in field {index}");
        rewritten += 1;
    }
    assert!(rewritten > 100, "{rewritten}");
}
