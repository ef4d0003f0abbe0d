//! The text output of `status`: a verdict, the problems, and one table per kind of item.

use chrono::{DateTime, Utc};

use super::{Report, differences, state_since};
use crate::cli::table::{Column, Overflow, table, width};
use crate::cli::timestamp;
use crate::clock::{counted, human};
use crate::fleet::HostRow;
use crate::operator::describe_clock_offset;
use crate::operator::drift::Drift;
use crate::operator::health::{Kind, Problem, verdict};
use crate::operator::overdue::subject;
use crate::operator::pause::describe_window;
use crate::operator::restored::{REMEDY, behind, describe_repair_wait};
use crate::operator::run_details::listed_reason;
use crate::operator::time_zones::TzdataReport;
use crate::store::members::AbsentHost;
use crate::store::outbox::Mute;
use crate::store::pause_windows::PauseWindow;
use crate::store::{HostDrain, OpenStart, PausedJob, RunRow, Silence, StartedBy, TokenCounter};
use crate::trigger::RunId;

const HOSTS: [Column<'static>; 7] = [
    ("HOST", Overflow::Keep),
    ("SEEN", Overflow::Keep),
    ("UP", Overflow::Keep),
    ("CLOCK", Overflow::Keep),
    ("VERSION", Overflow::Keep),
    ("TZDATA", Overflow::Keep),
    ("LABELS", Overflow::Wrap),
];

const RUNS: [Column<'static>; 7] = [
    ("JOB", Overflow::Keep),
    ("SCHEDULED", Overflow::Keep),
    ("STATE", Overflow::Keep),
    ("HOST", Overflow::Keep),
    ("FOR", Overflow::Keep),
    ("ID", Overflow::Keep),
    ("REASON", Overflow::Wrap),
];

const MUTED: [Column<'static>; 4] =
    [("MUTED", Overflow::Keep), ("UNTIL", Overflow::Keep), ("BY", Overflow::Wrap), ("REASON", Overflow::Wrap)];

const PAUSED: [Column<'static>; 5] = [
    ("PAUSED", Overflow::Keep),
    ("SINCE", Overflow::Keep),
    ("UNTIL", Overflow::Keep),
    ("BY", Overflow::Wrap),
    ("REASON", Overflow::Wrap),
];

const DRAINED: [Column<'static>; 4] =
    [("DRAINED", Overflow::Keep), ("SINCE", Overflow::Keep), ("BY", Overflow::Wrap), ("REASON", Overflow::Wrap)];

const OVERDUE: [Column<'static>; 4] = [
    ("OVERDUE", Overflow::Keep),
    ("LAST SUCCESS", Overflow::Wrap),
    ("NO SUCCESS FOR", Overflow::Keep),
    ("LIMIT", Overflow::Keep),
];

const ZONES: [Column<'static>; 3] =
    [("TIME ZONE", Overflow::Keep), ("TZDATA", Overflow::Keep), ("EFFECTIVE FROM", Overflow::Keep)];

/// `--check` lists all problems.
const MAX_PROBLEMS: usize = 20;

pub(super) fn render(report: &Report, now: DateTime<Utc>) -> String {
    let Report { status, tzdata, drift, problems, .. } = report;
    let live = status.hosts.live.iter().map(|host| host_cells(host, tzdata, now));
    // On a full disk, it is unknown which daemons are running.
    let is_disk_full = problems.iter().any(|problem| problem.kind == Kind::DiskFull);
    let dead = status.hosts.gone.iter().filter(|_| !is_disk_full).map(|host| dead_host_cells(host, tzdata, now));
    let absent = report.inputs.absent.iter().map(|host| absent_host_cells(host, now));
    let requests = status.asked.iter().map(|request| request_cells(request, now));
    let runs = status.open.iter().map(|run| run_cells(run, report, now)).chain(requests);
    let parts = [
        restore_warning(&status.counter, now),
        verdict_line(report),
        problem_section(problems),
        differences::section(&status.disagreements),
        section(&HOSTS, live.chain(dead).chain(absent)),
        "\n".to_owned(),
        optional_table(&RUNS, runs).unwrap_or_else(|| "No runs are active or waiting.\n".to_owned()),
        section(&OVERDUE, status.overdue().map(|overdue| overdue_cells(overdue, now))),
        section(&MUTED, report.inputs.mutes.iter().map(mute_cells)),
        section(&PAUSED, status.paused.iter().map(|paused| paused_cells(paused, now))),
        window_section(&report.inputs.pause_windows),
        section(&DRAINED, status.drains.iter().map(|drain| drain_cells(drain, now))),
        time_zone_section(tzdata),
        drift.as_ref().and_then(Drift::warning).map_or_default(|warning| format!("\n{warning}\n")),
    ];
    parts.concat()
}

fn verdict_line(Report { status, inputs, problems, .. }: &Report) -> String {
    let (severity, headline) = verdict(problems);
    let jobs = counted(inputs.names.len(), "job");
    let hosts = status.hosts.describe_live();
    let paused = (!status.paused.is_empty()).then(|| format!(", {} paused", status.paused.len()));
    let muted = (!inputs.mutes.is_empty()).then(|| format!(", {} muted", inputs.mutes.len()));
    format!(
        "{}: {headline} ({jobs} on {hosts}{}{})\n",
        severity.label(),
        paused.unwrap_or_default(),
        muted.unwrap_or_default()
    )
}

/// Leaves out the problems that other parts of the output state.
fn problem_section(problems: &[Problem]) -> String {
    let is_listed =
        |problem: &&Problem| !matches!(problem.kind, Kind::DatabaseBehind | Kind::StartsHeld | Kind::Disagreement);
    let findings: Vec<_> = problems.iter().filter(is_listed).map(Problem::to_finding).collect();
    let listed = findings.iter().take(MAX_PROBLEMS);
    let lines: String = listed.map(|finding| format!("{}: {}\n", finding.severity.label(), finding.text)).collect();
    match findings.len() {
        0 => lines,
        1..=MAX_PROBLEMS => format!("\n{lines}"),
        _ => format!("\n{lines}Run `cronlatch status --check` to list all {} problems.\n", problems.len()),
    }
}

/// Returns `None` if there are no rows.
fn optional_table(columns: &[Column<'_>], rows: impl Iterator<Item = Vec<String>>) -> Option<String> {
    let rows: Vec<_> = rows.collect();
    (!rows.is_empty()).then(|| table(columns, &rows, width()))
}

/// Returns a blank line and a table, or nothing if there are no rows.
fn section(columns: &[Column<'_>], rows: impl Iterator<Item = Vec<String>>) -> String {
    optional_table(columns, rows).map_or_default(|table| format!("\n{table}"))
}

fn host_cells(host: &HostRow, tzdata: &TzdataReport, now: DateTime<Utc>) -> Vec<String> {
    let labels: Vec<_> = host.labels.iter().map(crate::fleet::Label::as_str).collect();
    let seen = timestamp::relative(host.seen_at.min(now), now);
    vec![
        host.name.to_string(),
        match (host.draining, host.is_lock_service()) {
            (true, _) => format!("draining, {seen}"),
            (false, true) => format!("lock service, {seen}"),
            (false, false) => seen,
        },
        timestamp::ago(host.started_at.min(now), now),
        describe_clock_offset(host.clock_offset_ms),
        host.version.clone(),
        tzdata.version_of(host.instance).unwrap_or_default(),
        labels.join(", "),
    ]
}

/// Omits the uptime and the clock offset, which are meaningless for a dead host.
fn dead_host_cells(host: &HostRow, tzdata: &TzdataReport, now: DateTime<Utc>) -> Vec<String> {
    let seen = timestamp::relative(host.seen_at.min(now), now);
    let mut cells = host_cells(host, tzdata, now);
    [cells[1], cells[2], cells[3]] = [format!("DEAD, {seen}"), String::new(), String::new()];
    cells
}

fn absent_host_cells(host: &AbsentHost, now: DateTime<Utc>) -> Vec<String> {
    let state = if host.has_died { "DEAD" } else { "stopped" };
    let mut cells = vec![host.name.to_string(), format!("{state}, {}", timestamp::relative(host.since.min(now), now))];
    cells.resize(HOSTS.len() - 1, String::new());
    cells.push(Vec::from_iter(host.labels.iter().map(crate::fleet::Label::as_str)).join(", "));
    cells
}

/// A rerun is listed with the time that it repeats.
fn run_cells(run: &RunRow, report: &Report, now: DateTime<Utc>) -> Vec<String> {
    vec![
        run.job.clone(),
        timestamp::display(*report.repeats.get(run.origin.as_str()).unwrap_or(&run.scheduled_at)),
        report.orphans.state_of(run).to_owned(),
        run.host.clone().unwrap_or_else(|| run.target.as_str().to_owned()),
        timestamp::ago(state_since(run).min(now), now),
        run.run.short(),
        listed_reason(run, &report.orphans, report.blockers.get(&run.run), now),
    ]
}

/// Lists the maintenance windows and the planned pauses.
fn window_section(windows: &[PauseWindow]) -> String {
    let lines: String = windows.iter().filter(|it| it.job.is_none() || !it.has_started).map(describe_window).collect();
    if lines.is_empty() { lines } else { format!("\n{lines}") }
}

fn mute_cells(mute: &Mute) -> Vec<String> {
    vec![mute.job.clone(), timestamp::display(mute.until), mute.by.clone(), mute.reason.clone().unwrap_or_default()]
}

fn paused_cells(paused: &PausedJob, now: DateTime<Utc>) -> Vec<String> {
    vec![
        paused.job.clone(),
        timestamp::relative(paused.from.min(now), now),
        paused.until.map_or_else(|| "indefinite".to_owned(), timestamp::display),
        paused.by.clone().unwrap_or_default(),
        paused.reason.clone().unwrap_or_default(),
    ]
}

/// Formats a manual trigger that no host has claimed as a row of the runs table.
fn request_cells(request: &OpenStart, now: DateTime<Utc>) -> Vec<String> {
    let started_by =
        StartedBy { by: request.by.clone(), reason: request.reason.clone(), manual: request.manual.clone() };
    vec![
        request.job.clone(),
        timestamp::display(request.at),
        if request.at > now { "planned" } else { "requested" }.to_owned(),
        request.host.as_ref().map_or_default(ToString::to_string),
        if request.at > now {
            timestamp::relative(request.at, now)
        } else {
            timestamp::ago(request.made_at.min(now), now)
        },
        RunId::from_uuid(request.request).short(),
        format!("by {}{}", started_by.describe(), if request.at > now { "" } else { "; not claimed by a host yet" }),
    ]
}

fn drain_cells(drain: &HostDrain, now: DateTime<Utc>) -> Vec<String> {
    vec![
        drain.host.to_string(),
        format!("{} ({})", timestamp::display(drain.from), timestamp::relative(drain.from.min(now), now)),
        drain.by.clone(),
        drain.reason.clone().unwrap_or_default(),
    ]
}

fn overdue_cells(overdue: &Silence, now: DateTime<Utc>) -> Vec<String> {
    let last = overdue
        .last_success
        .map(|at| format!("{} ({})", timestamp::display(at), timestamp::relative(at.min(now), now)));
    vec![subject(overdue), last.unwrap_or_else(|| "never".to_owned()), human(overdue.quiet), human(overdue.alert_after)]
}

/// Returns a warning if the database needs a repair after a restore or has just had one.
fn restore_warning(counter: &TokenCounter, now: DateTime<Utc>) -> String {
    match (behind(counter), describe_repair_wait(counter, now)) {
        (Some(behind), _) => format!("BEHIND: {behind}; {REMEDY}\n\n"),
        (None, Some(held_back)) => format!("WAITING: {held_back}\n\n"),
        (None, None) => String::new(),
    }
}

/// Returns nothing while the hosts and the cluster have the same tzdata.
fn time_zone_section(report: &TzdataReport) -> String {
    let rows = report.zones.iter().map(|history| {
        let latest = history.latest();
        vec![history.zone().to_string(), latest.rules.version.to_string(), timestamp::display(latest.switch_from)]
    });
    let outdated = report.outdated_hosts().join(", ");
    let newest = report.newest_version().filter(|_| !outdated.is_empty());
    let outdated = newest.map(|newest| format!("\nThe tzdata on these hosts is older than {newest}: {outdated}.\n"));
    outdated.map_or_default(|outdated| section(&ZONES, rows) + &outdated)
}
