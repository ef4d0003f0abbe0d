//! The time zone section of `status`.

use std::fmt::Write;

use serde_json::{Value, json};

use super::super::table::{Column, Fit, table, width};
use super::super::when;
use crate::operator::time_zones::TzdataReport;

const ZONES: [Column<'static>; 3] = [("TIME ZONE", Fit::Wraps), ("TZDATA", Fit::Whole), ("EFFECTIVE FROM", Fit::Whole)];

pub(super) fn text(report: &TzdataReport) -> String {
    let rows = report.zones.iter().map(|history| {
        let latest = history.latest();
        vec![history.zone().to_string(), latest.rules.version.to_string(), when::people(latest.switch_from)]
    });
    let rows: Vec<_> = rows.collect();
    let mut text = if rows.is_empty() { String::new() } else { format!("\n{}", table(&ZONES, &rows, width())) };
    let outdated = report.outdated_hosts().join(", ");
    let newest = report.newest_version().filter(|_| !outdated.is_empty());
    let outdated = newest.map(|newest| format!("The tzdata on these hosts is older than {newest}: {outdated}."));
    for line in outdated.into_iter().chain(report.mismatches.iter().map(ToString::to_string)) {
        writeln!(text, "\n{line}").expect("writing to a String cannot fail");
    }
    text
}

pub(super) fn objects(report: &TzdataReport) -> impl Iterator<Item = Value> {
    let zones = report.zones.iter().map(|history| {
        let latest = history.latest();
        json!({
            "kind": "time_zone",
            "zone": history.zone().name(),
            "tzdata": latest.rules.version.to_string(),
            "since": when::json(latest.switch_from),
        })
    });
    zones.chain(report.mismatches.iter().map(|mismatch| {
        json!({
            "kind": "tzdata_mismatch",
            "zone": mismatch.zone.name(),
            "hosts": mismatch.hosts,
            "jobs": mismatch.jobs,
            "may_run_twice": mismatch.may_run_twice,
        })
    }))
}
