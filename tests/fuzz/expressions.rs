//! Fuzzes cron expressions and time zone names.

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::job::schedule::{ParseOptions, Schedule, parse_zone};
use cronlatch::job::{JobName, Tz};

use crate::harness::FuzzTarget;

const WORDS: [&str; 42] = [
    "Friday",
    "april",
    "*",
    "?",
    "H",
    "H(0-29)",
    "L",
    "L-3",
    "LW",
    "15W",
    "31W",
    "FRI#5",
    "FRIL",
    "SUN",
    "7",
    "JAN",
    "DEC-FEB",
    "0-59/7",
    "0",
    "59",
    "23",
    "29",
    "30",
    "31",
    "*/1",
    "1-5",
    "@daily",
    "@reboot",
    "@every 5m",
    "1970",
    "2028",
    "2100",
    "2028-2099/4",
    "/",
    "-",
    "#",
    ",",
    " ",
    "UTC",
    "Europe/Berlin",
    "Australia/Lord_Howe",
    "Pacific/Apia",
];

/// Each seed is an expression, a tab and a zone.
fn seeds() -> Vec<Vec<u8>> {
    let tables = [include_str!("../data/cron_oracle.tsv"), include_str!("../data/cron_oracle_dst.tsv")];
    let columns = |line: &str| line.split('\t').take(2).collect::<Vec<_>>().join("\t").into();
    tables.into_iter().flat_map(str::lines).map(columns).collect()
}

#[test]
fn any_expression_is_rejected_or_can_be_evaluated_and_described() {
    let now: DateTime<Utc> = "2027-03-10T00:00:00Z".parse().unwrap();
    let name = JobName::new("a").unwrap();
    FuzzTarget { name: "expressions", inputs: 1_000_000, seeds: seeds(), words: WORDS.to_vec() }.run(|input| {
        let text = String::from_utf8_lossy(input);
        let (expression, zone) = text.split_once('\t').unwrap_or((&text, "UTC"));
        // Suggesting a name for an unknown zone is about 1,000 times slower than a lookup, so do it rarely.
        let with_suggestions = input.len() % 64 == 0;
        let zone = if with_suggestions { parse_zone(zone).ok() } else { zone.parse().ok() }
            .unwrap_or(Tz::named("Europe/Berlin"));
        let schedule =
            match Schedule::parse_with([expression], &ParseOptions { job: Some(&name), ..ParseOptions::in_zone(zone) })
            {
                Ok(schedule) => schedule,
                Err(error) => return error.to_string(),
            };
        let next = schedule.next_after(now);
        assert!(next.is_none_or(|next| next > now), "{next:?}");
        assert_eq!(schedule.expired_expressions(now).is_empty(), next.is_some());
        let counts = schedule.count_between(now - TimeDelta::days(366), now);
        // Warnings are the slowest step, so compute them for only some inputs.
        let warnings = if input.len() % 16 == 0 { schedule.warnings(now) } else { Vec::new() };
        format!("{} {:?} {warnings:?}", schedule.describe(), counts.live.is_some())
    });
}
