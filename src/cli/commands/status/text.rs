//! The text output of `status`: one table per kind of item.

use chrono::{DateTime, Utc};

use super::{host_names, state_since};
use crate::cli::table::{Column, Fit, table, width};
use crate::cli::when;
use crate::clock::human;
use crate::fleet::{HostName, HostRow};
use crate::operator::fate::why_of_attempt;
use crate::operator::overdue::subject;
use crate::operator::restored::{REMEDY, behind, held_back};
use crate::operator::time_zones::TzdataReport;
use crate::operator::{Situation, clock};
use crate::store::{Counter, Disagreement, HostDrain, OpenStart, PausedJob, RunRow, Silence, StartedBy};
use crate::trigger::RunId;

const HOSTS: [Column<'static>; 7] = [
    ("HOST", Fit::Wraps),
    ("SEEN", Fit::Whole),
    ("UP", Fit::Whole),
    ("CLOCK", Fit::Whole),
    ("VERSION", Fit::Whole),
    ("TZDATA", Fit::Whole),
    ("LABELS", Fit::Wraps),
];

const RUNS: [Column<'static>; 7] = [
    ("JOB", Fit::Wraps),
    ("SCHEDULED", Fit::Whole),
    ("STATE", Fit::Whole),
    ("HOST", Fit::Wraps),
    ("FOR", Fit::Whole),
    ("ID", Fit::Whole),
    ("REASON", Fit::Wraps),
];

const PAUSED: [Column<'static>; 5] =
    [("PAUSED", Fit::Wraps), ("SINCE", Fit::Whole), ("UNTIL", Fit::Whole), ("BY", Fit::Wraps), ("REASON", Fit::Wraps)];

const DRAINED: [Column<'static>; 4] =
    [("DRAINED", Fit::Wraps), ("SINCE", Fit::Whole), ("BY", Fit::Wraps), ("REASON", Fit::Wraps)];

const DISAGREEMENTS: [Column<'static>; 3] = [("JOB", Fit::Wraps), ("VERSION", Fit::Whole), ("HOSTS", Fit::Wraps)];

const OVERDUE: [Column<'static>; 4] =
    [("OVERDUE", Fit::Wraps), ("LAST SUCCESS", Fit::Wraps), ("NO SUCCESS FOR", Fit::Whole), ("LIMIT", Fit::Whole)];

const ZONES: [Column<'static>; 3] = [("TIME ZONE", Fit::Wraps), ("TZDATA", Fit::Whole), ("EFFECTIVE FROM", Fit::Whole)];

pub(super) fn render(status: &Situation, tzdata: &TzdataReport, now: DateTime<Utc>) -> String {
    let live = status.roll.live.iter().map(|host| host_cells(host, tzdata, now));
    let dead = status.roll.gone.iter().map(|host| dead_host_cells(host, tzdata, now));
    let requests = status.asked.iter().map(|request| request_cells(request, now));
    let runs = status.open.iter().map(|run| run_cells(run, now)).chain(requests);
    let disagreements = optional_table(&DISAGREEMENTS, status.disagreements.iter().flat_map(disagreement_cells));
    let warning = "\nThe definitions of these jobs differ between hosts. \
                   Copy the same configuration to every host and reload.\n";
    let parts = [
        restore_warning(&status.counter, now),
        if status.roll.live.is_empty() { "No daemon is running.\n".to_owned() } else { String::new() },
        optional_table(&HOSTS, live.chain(dead)).unwrap_or_default(),
        "\n".to_owned(),
        optional_table(&RUNS, runs).unwrap_or_else(|| "No runs are active or waiting.\n".to_owned()),
        section(&OVERDUE, status.overdue().map(|overdue| overdue_cells(overdue, now))),
        section(&PAUSED, status.paused.iter().map(|paused| paused_cells(paused, now))),
        section(&DRAINED, status.drains.iter().map(|drain| drain_cells(drain, now))),
        time_zone_section(tzdata),
        disagreements.map(|table| format!("{warning}{table}")).unwrap_or_default(),
    ];
    parts.concat()
}

/// Returns `None` if there are no rows.
fn optional_table(columns: &[Column<'_>], rows: impl Iterator<Item = Vec<String>>) -> Option<String> {
    let rows: Vec<_> = rows.collect();
    (!rows.is_empty()).then(|| table(columns, &rows, width()))
}

/// Returns a blank line and a table, or nothing if there are no rows.
fn section(columns: &[Column<'_>], rows: impl Iterator<Item = Vec<String>>) -> String {
    optional_table(columns, rows).map(|table| format!("\n{table}")).unwrap_or_default()
}

fn host_cells(host: &HostRow, tzdata: &TzdataReport, now: DateTime<Utc>) -> Vec<String> {
    let labels: Vec<_> = host.labels.iter().map(crate::fleet::Label::as_str).collect();
    let seen = when::relative(host.seen_at.min(now), now);
    vec![
        host.name.to_string(),
        if host.draining { format!("draining, {seen}") } else { seen },
        when::ago(host.started_at.min(now), now),
        clock(host.clock_offset_ms),
        host.version.clone(),
        tzdata.version_of(host.instance).unwrap_or_default(),
        labels.join(", "),
    ]
}

/// Omits the uptime and the clock offset, which are meaningless for a dead host.
fn dead_host_cells(host: &HostRow, tzdata: &TzdataReport, now: DateTime<Utc>) -> Vec<String> {
    let seen = when::relative(host.seen_at.min(now), now);
    let mut cells = host_cells(host, tzdata, now);
    [cells[1], cells[2], cells[3]] = [format!("DEAD, {seen}"), String::new(), String::new()];
    cells
}

fn run_cells(run: &RunRow, now: DateTime<Utc>) -> Vec<String> {
    vec![
        run.job.clone(),
        when::people(run.scheduled_at),
        run.state.to_string(),
        run.host.clone().unwrap_or_else(|| run.target.as_str().to_owned()),
        when::ago(state_since(run).min(now), now),
        run.run.short(),
        why_of_attempt(run, now),
    ]
}

fn paused_cells(paused: &PausedJob, now: DateTime<Utc>) -> Vec<String> {
    vec![
        paused.job.clone(),
        when::relative(paused.from.min(now), now),
        paused.until.map_or_else(|| "indefinite".to_owned(), when::people),
        paused.by.clone().unwrap_or_default(),
        paused.reason.clone().unwrap_or_default(),
    ]
}

fn disagreement_cells(disagreement: &Disagreement) -> Vec<Vec<String>> {
    let row = |version: &str, hosts: &[HostName]| {
        vec![disagreement.job.clone(), version.to_owned(), host_names(hosts).join(", ")]
    };
    let versions = disagreement.versions.iter().map(|(digest, hosts)| row(digest, hosts));
    let missing = (!disagreement.missing_on.is_empty()).then(|| row("none", &disagreement.missing_on));
    versions.chain(missing).collect()
}

/// Formats a manual trigger that no host has claimed as a row of the runs table.
fn request_cells(request: &OpenStart, now: DateTime<Utc>) -> Vec<String> {
    let started_by =
        StartedBy { by: request.by.clone(), reason: request.reason.clone(), particulars: request.particulars.clone() };
    vec![
        request.job.clone(),
        when::people(request.at),
        if request.at > now { "planned" } else { "requested" }.to_owned(),
        request.host.as_ref().map(ToString::to_string).unwrap_or_default(),
        if request.at > now { when::relative(request.at, now) } else { when::ago(request.made_at.min(now), now) },
        RunId::from_uuid(request.request).short(),
        format!("by {}{}", started_by.in_words(), if request.at > now { "" } else { "; not claimed by a host yet" }),
    ]
}

fn drain_cells(drain: &HostDrain, now: DateTime<Utc>) -> Vec<String> {
    vec![
        drain.host.to_string(),
        format!("{} ({})", when::people(drain.from), when::relative(drain.from.min(now), now)),
        drain.by.clone(),
        drain.reason.clone().unwrap_or_default(),
    ]
}

fn overdue_cells(overdue: &Silence, now: DateTime<Utc>) -> Vec<String> {
    let last = overdue.last_success.map(|at| format!("{} ({})", when::people(at), when::relative(at.min(now), now)));
    vec![subject(overdue), last.unwrap_or_else(|| "never".to_owned()), human(overdue.quiet), human(overdue.alert_after)]
}

/// Returns a warning if the database needs a repair after a restore or has just had one.
fn restore_warning(counter: &Counter, now: DateTime<Utc>) -> String {
    match (behind(counter), held_back(counter, now)) {
        (Some(behind), _) => format!("BEHIND: {behind}; {REMEDY}\n\n"),
        (None, Some(held_back)) => format!("WAITING: {held_back}\n\n"),
        (None, None) => String::new(),
    }
}

fn time_zone_section(report: &TzdataReport) -> String {
    let rows = report.zones.iter().map(|history| {
        let latest = history.latest();
        vec![history.zone().to_string(), latest.rules.version.to_string(), when::people(latest.switch_from)]
    });
    let mut text = section(&ZONES, rows);
    let outdated = report.outdated_hosts().join(", ");
    let newest = report.newest_version().filter(|_| !outdated.is_empty());
    let outdated = newest.map(|newest| format!("The tzdata on these hosts is older than {newest}: {outdated}."));
    for line in outdated.into_iter().chain(report.mismatches.iter().map(ToString::to_string)) {
        text += &format!("\n{line}\n");
    }
    text
}
