//! The text output of `contention`.

use std::collections::{BTreeMap, HashSet};

use chrono::{DateTime, Utc};

use crate::cli::output::time_with_age;
use crate::cli::table::{Column, Overflow, table};
use crate::cli::wrap::{LabeledLine, wrap_line};
use crate::clock::{counted, human};
use crate::contention::{
    BlockedTrigger, Blocker, DurationStats, LockReport, LockSummary, RefusedClient, Window, bar, format_holder,
    spark_line, summarize_outcomes, times,
};
use crate::trigger::EnclosingRun;

/// The table of locks without contention.
const UNCONTENDED: [Column<'static>; 6] = [
    ("LOCK", Overflow::Keep),
    ("ACQUIRED", Overflow::Keep),
    ("MEDIAN", Overflow::Keep),
    ("P99", Overflow::Keep),
    ("MAX", Overflow::Keep),
    ("USAGE", Overflow::Keep),
];

/// The most trigger groups, lost runs and hosts listed per lock. `--json` lists all.
const MAX_LISTED: usize = 5;

/// The most suggestions listed per lock.
const MAX_SUGGESTIONS: usize = 20;

/// The most locks that get a section, and the most that get a row.
const MAX_SECTIONS: usize = 10;
const MAX_ROWS: usize = 20;

const BAR_WIDTH: usize = 20;

pub(super) fn render(reports: &[LockSummary], window: Window, heading: &str, width: Option<usize>) -> String {
    let mut text = heading.to_owned();
    if reports.is_empty() {
        return text + "\nNo lock was held and no trigger was blocked.\n";
    }
    let (detailed, uncontended): (Vec<_>, Vec<_>) = reports.iter().partition(|report| needs_section(report));
    let (detailed, further) = detailed.split_at(detailed.len().min(MAX_SECTIONS));
    for report in detailed {
        text.push('\n');
        text.push_str(&lock_section(report, window, width));
    }
    if !further.is_empty() {
        let blocked = counted(further.iter().map(|report| report.held_off.len()).sum(), "blocked trigger");
        let lost = counted(further.iter().map(|report| report.lost.len()).sum(), "lost run");
        text += &format!("\n... and {}, with {blocked} and {lost}.\n", counted(further.len(), "more lock"));
    }
    if !uncontended.is_empty() {
        let rows: Vec<_> = uncontended.iter().take(MAX_ROWS).map(|report| cells(report)).collect();
        text.push_str("\nLocks that blocked no triggers (MEDIAN, P99 and MAX are hold times):\n");
        text.push_str(&table(&UNCONTENDED, &rows, width));
    }
    if uncontended.len() > MAX_ROWS {
        text += &format!("... and {}.\n", counted(uncontended.len() - MAX_ROWS, "more lock"));
    }
    if uncontended.len() > MAX_ROWS || !further.is_empty() {
        text += "Name a lock to see it, or use `--json` to see all.\n";
    }
    text + &suggestions(detailed, width)
}

/// Lists each suggested setting once. The TOML is never wrapped, so that it can be pasted.
fn suggestions(reports: &[&LockSummary], width: Option<usize>) -> String {
    let (mut text, mut shown) = (String::new(), HashSet::new());
    let paragraph = |text: String| format!("\n{}", wrap_line(&(None, text), width));
    for report in reports {
        let new: Vec<_> = report.suggestions.iter().filter(|it| shown.insert(it.change.to_toml())).collect();
        if !new.is_empty() {
            text += &paragraph(format!("Suggestions for lock {}:", report.lock));
        }
        for suggestion in new.iter().take(MAX_SUGGESTIONS) {
            text += &paragraph(suggestion.message.clone());
            text.extend(suggestion.change.to_toml().lines().map(|line| format!("    {line}\n")));
        }
        if new.len() > MAX_SUGGESTIONS {
            text += &paragraph(format!("... and {} more. Use `--json` to see all.", new.len() - MAX_SUGGESTIONS));
        }
    }
    text
}

/// Returns whether the lock gets its own section instead of a table row.
fn needs_section(report: &LockSummary) -> bool {
    !report.slots.is_empty()
        || !report.held_off.is_empty()
        || !report.refused.is_empty()
        || !report.lost.is_empty()
        || report.taken_over + report.expired > 0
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
fn lock_section(report: &LockSummary, window: Window, width: Option<usize>) -> String {
    let now = window.to;
    let blocked = counted(report.held_off.len(), "trigger");
    let refused = match saturating_usize(report.refused_requests()) {
        0 => String::new(),
        count => format!(", {} refused", counted(count, "HTTP request")),
    };
    let head = format!("Lock {}: acquired {}, {blocked} blocked{refused}", report.lock, times(report.grants));
    let mut lines: Vec<LabeledLine> = vec![(None, head)];
    lines.extend(blocked_lines(&report.held_off, now));
    let waited = format!(" ({} waited)", counted(report.waits.count, "trigger"));
    lines.extend(distribution_line("  wait time", report.waits, &waited));
    lines.extend(refused_lines(&report.refused, now));
    let in_slots = report.slots.iter().map(|(number, slot)| (format!(" in slot {number}"), slot));
    let holders = in_slots.chain(report.slots.is_empty().then(|| (String::new(), &**report)));
    for (place, holder) in holders.filter_map(|(place, slot)| Some((place, slot.holder.as_ref()?))) {
        let pid = holder.command.as_ref().and_then(|command| command.pid);
        let pid = pid.map_or_default(|pid| format!(" (pid {pid})"));
        let who = format_holder(holder.purpose().as_deref(), holder.host.as_deref());
        lines.push((Some("  held by"), format!("{who}{pid}{place} since {}", time_with_age(holder.since, now))));
    }
    lines.extend(distribution_line("  hold time", report.held, ""));
    let percent = (report.share * 100.0).round();
    let interval = human((window.to - window.from).to_std().unwrap_or_default() / window.parts.max(1));
    lines.push((Some("  usage"), spark_line(&report.parts)));
    lines.push((Some(""), format!("Held {percent}% of the time. Each bar covers {interval}.")));
    lines.extend(slot_lines(report));
    let max_grants = report.hosts.first().map_or(1, |host| host.grants);
    let hosts = report.hosts.iter().take(MAX_LISTED).enumerate().map(|(index, host)| {
        let bar = bar(host.grants, max_grants, BAR_WIDTH);
        let label = if index == 0 { "  hosts" } else { "" };
        (
            Some(label),
            format!("{bar:<BAR_WIDTH$}  {}: {}, {} in total", host.host, times(host.grants), human(host.held)),
        )
    });
    lines.extend(hosts);
    lines.extend(omitted_line(report.hosts.len(), "host"));
    if report.expired + report.taken_over > 0 {
        let (leases, takeovers) = (counted(report.expired, "lease"), counted(report.taken_over, "takeover"));
        lines.push((Some("  expired"), format!("{leases}, {takeovers}")));
    }
    lines.extend(report.lost.iter().rev().take(MAX_LISTED).map(|loss| {
        let who = format_holder(Some(&loss.job), loss.host.as_deref());
        (Some("  lost run"), format!("{who} at {}: {}, run {}", time_with_age(loss.at, now), loss.reason, loss.run))
    }));
    lines.extend(omitted_line(report.lost.len(), "lost run"));
    if report.lacks_logs {
        let note = "These logs lack a hold that blocked a trigger, so nothing is suggested. It has not ended, or is in \
                    the log of another host.";
        lines.push((Some("  incomplete"), note.to_owned()));
    }
    lines.iter().map(|line| wrap_line(line, width)).collect()
}

fn slot_lines(report: &LockSummary) -> impl Iterator<Item = LabeledLine> {
    let peak = format!("At most {} at once.", counted(report.peak_holders, "holder"));
    let slots = report.slots.iter().map(|(number, slot)| {
        let (usage, percent) = (spark_line(&slot.parts), (slot.share * 100.0).round());
        (Some(""), format!("{usage}  slot {number}: {}, held {percent}%", times(slot.grants)))
    });
    let (count, time) = report.exclusive;
    let exclusive = format!("{} took all slots, for {} in total.", counted(count, "hold"), human(time));
    let exclusive = (count > 0).then_some((Some("  exclusive"), exclusive));
    (!report.slots.is_empty()).then_some((Some("  slots"), peak)).into_iter().chain(slots).chain(exclusive)
}

fn distribution_line(name: &'static str, spread: DurationStats, suffix: &str) -> Option<LabeledLine> {
    let DurationStats { count, median, p99, longest, .. } = spread;
    let [median, p99, longest] = [median, p99, longest].map(human);
    (count > 0).then(|| (Some(name), format!("median {median}, p99 {p99}, max {longest}{suffix}")))
}

fn omitted_line(count: usize, noun: &str) -> Option<LabeledLine> {
    let more = || counted(count - MAX_LISTED, &format!("more {noun}"));
    (count > MAX_LISTED).then(|| (Some(""), format!("... and {}. Use `--json` to see all.", more())))
}

/// Groups blocked triggers by job and holder, and describes each group with its latest trigger.
fn blocked_lines(all: &[BlockedTrigger], now: DateTime<Utc>) -> Vec<LabeledLine> {
    let mut groups: BTreeMap<(&str, String), Vec<&BlockedTrigger>> = BTreeMap::new();
    for trigger in all {
        groups.entry((&trigger.job, group_name(&trigger.by))).or_default().push(trigger);
    }
    let mut groups: Vec<_> = groups.into_iter().collect();
    groups.sort_by_key(|(_, triggers)| std::cmp::Reverse(triggers.len()));
    let count = groups.len();
    let lines = groups.into_iter().take(MAX_LISTED).flat_map(|((job, by), triggers)| {
        let head = format!(
            "{job} was blocked {} by {by}: {}",
            times(triggers.len()),
            summarize_outcomes(triggers.iter().copied())
        );
        let latest = triggers.last().map(|last| (Some(""), describe_latest(last, now)));
        [(Some("  blocked"), head)].into_iter().chain(latest)
    });
    lines.chain(omitted_line(count, "job/holder pair")).collect()
}

fn refused_lines(clients: &[RefusedClient], now: DateTime<Utc>) -> Vec<LabeledLine> {
    let lines = clients.iter().take(MAX_LISTED).flat_map(|RefusedClient { client, count, last_at, by, .. }| {
        let head = format!("HTTP client {client} was refused {}", times(saturating_usize(*count)));
        let latest = format!("most recently at {}, lock held by {}", time_with_age(*last_at, now), by.describe());
        [(Some("  refused"), head), (Some(""), latest)]
    });
    lines.chain(omitted_line(clients.len(), "client")).collect()
}

fn saturating_usize(count: u64) -> usize {
    usize::try_from(count).unwrap_or(usize::MAX)
}

/// The commands inside all runs of one job count as one holder.
fn group_name(blocker: &Blocker) -> String {
    match enclosing_run(blocker) {
        Some(EnclosingRun { job, .. }) => format_holder(Some(job.as_str()), blocker.host.as_deref()),
        None => blocker.describe(),
    }
}

fn enclosing_run(blocker: &Blocker) -> Option<EnclosingRun> {
    let command = blocker.command.as_ref().filter(|_| blocker.forced_by.is_none());
    EnclosingRun::of_command(&command?.program)
}

fn describe_latest(last: &BlockedTrigger, now: DateTime<Utc>) -> String {
    let Blocker { run, held, left, command, .. } = &last.by;
    let pid = command.as_ref().and_then(|command| command.pid).map(|pid| format!(" by pid {pid}"));
    let run = run.clone().or_else(|| Some(enclosing_run(&last.by)?.run.to_string()));
    let run = run.map(|run| format!(" by run {run}")).or(pid).unwrap_or_default();
    let has_lease = !last.by.is_waiter() && !last.by.is_waiting_retry();
    let held = held.filter(|_| has_lease).map_or_default(|held| format!(", lock held for {}", human(held)));
    let left = left.filter(|_| has_lease);
    let left = left.map_or_default(|left| format!(", {} left on the lease", human(left)));
    format!("most recently at {}{run}{held}{left}", time_with_age(last.at, now))
}
