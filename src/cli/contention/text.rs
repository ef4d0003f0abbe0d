//! Reports for people.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};

use crate::cli::paragraph::{Named, paragraph};
use crate::cli::table::{Column, Fit, table};
use crate::cli::when;
use crate::clock::{counted, human};
use crate::contention::{Blocker, HeldOffTrigger, LockReport, Spread, Window, bar, fates, spark_line, times, who};

/// Locks that held nothing off, a line each.
const QUIET: [Column<'static>; 6] = [
    ("LOCK", Fit::Wraps),
    ("ACQUIRED", Fit::Whole),
    ("MEDIAN", Fit::Whole),
    ("P99", Fit::Whole),
    ("MAX", Fit::Whole),
    ("USAGE", Fit::Whole),
];

/// So many groups of triggers, losses and hosts are told of a lock; `--json` has all.
const MOST: usize = 5;

const BAR: usize = 20;

pub(super) fn text(reports: &[LockReport], window: Window, heading: &str, width: Option<usize>) -> String {
    let mut text = heading.to_owned();
    if reports.is_empty() {
        return text + "\nNo lock was held and no trigger was blocked.\n";
    }
    let (told, quiet): (Vec<_>, Vec<_>) = reports.iter().partition(|report| is_told(report));
    for report in told {
        text.push('\n');
        text.push_str(&one(report, window, width));
    }
    if !quiet.is_empty() {
        let rows: Vec<_> = quiet.into_iter().map(cells).collect();
        text.push_str("\nLocks that blocked no triggers (MEDIAN, P99 and MAX are hold times):\n");
        text.push_str(&table(&QUIET, &rows, width));
    }
    text
}

/// Whether there is more to say of a lock than figures.
fn is_told(report: &LockReport) -> bool {
    !report.held_off.is_empty() || !report.lost.is_empty() || report.taken_over + report.expired > 0
}

fn cells(report: &LockReport) -> Vec<String> {
    let held = |duration| if report.held.count == 0 { String::new() } else { human(duration) };
    vec![
        report.lock.clone(),
        report.grants.to_string(),
        held(report.held.median),
        held(report.held.p99),
        held(report.held.longest),
        spark_line(&report.parts),
    ]
}

/// The report on one lock. Blocked jobs come first because they are what most readers are looking for.
fn one(report: &LockReport, window: Window, width: Option<usize>) -> String {
    let now = window.to;
    let blocked = counted(report.held_off.len(), "trigger");
    let head = format!("Lock {}: acquired {}, {blocked} blocked", report.lock, times(report.grants));
    let mut lines: Vec<Named> = vec![(None, head)];
    lines.extend(held_off(&report.held_off, now));
    lines.extend(spread("  wait time", report.waits, &format!(" ({} waited)", counted(report.waits.count, "trigger"))));
    if let Some(holder) = &report.holder {
        let pid = holder.command.as_ref().and_then(|command| command.pid).map(in_brackets).unwrap_or_default();
        let who = who(holder.what().as_deref(), holder.host.as_deref());
        lines.push((Some("  held by"), format!("{who}{pid} since {}", at(holder.since, now))));
    }
    lines.extend(spread("  hold time", report.held, ""));
    let percent = (report.share * 100.0).round();
    let interval = human((window.to - window.from).to_std().unwrap_or_default() / window.parts.max(1));
    lines.push((Some("  usage"), spark_line(&report.parts)));
    lines.push((Some(""), format!("Held {percent}% of the time. Each bar covers {interval}.")));
    let most = report.hosts.first().map_or(1, |host| host.grants);
    let hosts = report.hosts.iter().take(MOST).enumerate().map(|(place, host)| {
        let bar = bar(host.grants, most, BAR);
        (
            Some(if place == 0 { "  hosts" } else { "" }),
            format!("{bar:<BAR$}  {}: {}, {} in total", host.host, times(host.grants), human(host.held)),
        )
    });
    lines.extend(hosts);
    lines.extend(rest(report.hosts.len(), "host"));
    if report.expired + report.taken_over > 0 {
        lines.push((
            Some("  expired"),
            format!("{}, {}", counted(report.expired, "lease"), counted(report.taken_over, "takeover")),
        ));
    }
    lines.extend(report.lost.iter().rev().take(MOST).map(|loss| {
        let who = who(Some(&loss.job), loss.host.as_deref());
        (Some("  lost run"), format!("{who} at {}: {}, run {}", at(loss.at, now), loss.reason, loss.run))
    }));
    lines.extend(rest(report.lost.len(), "lost run"));
    lines.iter().map(|line| paragraph(line, width)).collect()
}

fn at(at: DateTime<Utc>, now: DateTime<Utc>) -> String {
    format!("{} ({})", when::people(at), when::relative(at, now))
}

fn spread(name: &'static str, spread: Spread, suffix: &str) -> Option<Named> {
    let Spread { count, median, p99, longest, .. } = spread;
    let [median, p99, longest] = [median, p99, longest].map(human);
    (count > 0).then(|| (Some(name), format!("median {median}, p99 {p99}, max {longest}{suffix}")))
}

fn rest(count: usize, what: &str) -> Option<Named> {
    let more = || counted(count - MOST, &format!("more {what}"));
    (count > MOST).then(|| (Some(""), format!("... and {}. Use `--json` to see all.", more())))
}

fn in_brackets(pid: i32) -> String {
    format!(" (pid {pid})")
}

/// Which jobs' triggers were held off by whom: each pair with the last of them.
fn held_off(all: &[HeldOffTrigger], now: DateTime<Utc>) -> Vec<Named> {
    let mut groups: BTreeMap<(&str, String), Vec<&HeldOffTrigger>> = BTreeMap::new();
    for off in all {
        groups.entry((&off.job, off.by.in_words())).or_default().push(off);
    }
    let mut groups: Vec<_> = groups.into_iter().collect();
    groups.sort_by_key(|(_, triggers)| std::cmp::Reverse(triggers.len()));
    let count = groups.len();
    let told = groups.into_iter().take(MOST).flat_map(|((job, by), triggers)| {
        let head = format!("{job} was blocked {} by {by}: {}", times(triggers.len()), fates(triggers.iter().copied()));
        [(Some("  blocked"), head)].into_iter().chain(triggers.last().map(|last| (Some(""), newest(last, now))))
    });
    told.chain(rest(count, "job/holder pair")).collect()
}

fn newest(last: &HeldOffTrigger, now: DateTime<Utc>) -> String {
    let Blocker { run, held, left, command, .. } = &last.by;
    let pid = command.as_ref().and_then(|command| command.pid).map(|pid| format!(" by pid {pid}"));
    let run = run.as_deref().map(|run| format!(" by run {run}")).or(pid).unwrap_or_default();
    let held = held.map(|held| format!(", lock held for {}", human(held))).unwrap_or_default();
    let left = left.map(|left| format!(", {} left on the lease", human(left))).unwrap_or_default();
    format!("most recently at {}{run}{held}{left}", at(last.at, now))
}
