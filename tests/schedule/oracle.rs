//! Compares schedules with times recorded from Debian's cron.
//!
//! The columns of `cron_oracle.tsv` and `cron_oracle_dst.tsv` are the expression, the zone, the start, the following
//! scheduled times and, in unusual cases, a note. Fewer than four times mean that the schedule ends. The columns of
//! `cron_invalid.tsv` are the expression and the reason why it must be rejected.

use cronlatch::job::Tz;
use cronlatch::job::schedule::{Schedule, parse_zone};

use super::{firings, instant};

#[test]
fn recorded_schedules_fire_at_the_recorded_times() {
    check_oracle(include_str!("../data/cron_oracle.tsv"), 4);
}

#[test]
fn recorded_schedules_near_clock_changes_fire_at_the_recorded_times() {
    check_oracle(include_str!("../data/cron_oracle_dst.tsv"), 5);
}

#[test]
fn recorded_invalid_expressions_are_rejected() {
    let rows = include_str!("../data/cron_invalid.tsv").lines();
    let accepted: Vec<_> = rows
        .map(|row| row.split_once('\t').expect("expression and reason"))
        .filter(|(expression, _)| Schedule::parse(expression, Tz::UTC).is_ok())
        .collect();
    assert!(accepted.is_empty(), "accepted: {accepted:#?}");
}

#[test]
fn an_error_is_one_line_of_complete_sentences() {
    for (expression, _) in include_str!("../data/cron_invalid.tsv").lines().filter_map(|row| row.split_once('\t')) {
        let text = Schedule::parse(expression, Tz::UTC).expect_err(expression).to_string();
        assert!(text.starts_with(|c: char| c.is_ascii_uppercase()), "{text}");
        assert!(text.ends_with('.') && !text.contains('\n'), "{text}");
    }
}

fn check_oracle(rows: &str, min_times: usize) {
    let (mut failures, mut count) = (Vec::new(), 0);
    for (number, row) in rows.lines().enumerate() {
        count += 1;
        if let Err(failure) = check_row(row, min_times) {
            failures.push(format!("line {}: {failure}", number + 1));
        }
    }
    assert!(count > 300, "only {count} rows");
    assert!(failures.is_empty(), "{} of {count} rows fail:\n{}", failures.len(), failures.join("\n"));
}

fn check_row(row: &str, min_times: usize) -> Result<(), String> {
    let columns: Vec<_> = row.split('\t').collect();
    let [expression, zone, start, expected, ..] = columns[..] else {
        return Err(format!("too few columns in {row:?}"));
    };
    let zone = parse_zone(zone).map_err(|error| error.to_string())?;
    let schedule = Schedule::parse(expression, zone).map_err(|error| error.to_string())?;
    let expected: Vec<_> = expected.split(',').map(instant).collect();
    // Request at least `min_times`, so that a shorter row also checks that the schedule ends.
    let wanted = min_times.max(expected.len());
    let got: Vec<_> = firings(&schedule, instant(start)).take(wanted).collect();
    if got == expected { Ok(()) } else { Err(format!("{row}\n  got {got:?}")) }
}
