//! Attempts at a trigger: who ran it, who held it off, how it ended.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::evidence::Evidence;
use super::finding::Finding;
use crate::clock::human;
use crate::fleet::HostRow;
use crate::job::Job;
use crate::operator::told::who;
use crate::operator::when;
use crate::store::{Attempt, HeldBy};
use crate::trigger::{EndingSignal, MissedReason, Origin, RunState, SkipReason, TriggerKind, rank};

/// What one attempt tells.
pub(super) fn findings(evidence: &Evidence, attempt: &Attempt, job: Option<&Job>) -> Vec<Finding> {
    let row = &attempt.row;
    let (kind, sentence) = match row.state {
        RunState::Waiting => ("waiting", waits(attempt)),
        RunState::Claimed | RunState::Running => ("running", ran(evidence, attempt, job)),
        RunState::Succeeded | RunState::Failed | RunState::Cancelled => ("ran", ran(evidence, attempt, job)),
        // A restore also marks waiting runs as lost.
        RunState::Lost if row.host.is_none() => ("lost", format!("Was waiting for a host, and {}.", end(attempt))),
        RunState::Lost => ("lost", ran(evidence, attempt, job)),
        RunState::Skipped => ("skipped", skipped(attempt)),
        RunState::Missed => ("missed", missed(evidence, attempt)),
    };
    let prefix = match (row.target.as_str(), row.attempt) {
        ("", ..=1) => String::new(),
        ("", attempt) => format!("Attempt {attempt}: "),
        (host, ..=1) => format!("For host {host}: "),
        (host, attempt) => format!("For host {host}, attempt {attempt}: "),
    };
    let held = attempt.held.as_ref();
    let holding = held.and_then(|held| held.holding.as_ref());
    let finding = Finding::new(kind, format!("{prefix}{sentence}"))
        .with("run", row.run.to_string())
        .with("attempt", row.attempt)
        .with("trigger", row.kind.as_str())
        .with("state", row.state.as_str())
        .with("host", row.host.clone())
        .with("target", row.target.as_str())
        .with("reason", row.reason.clone())
        .with("claimed_at", row.claimed_at.map(when::json))
        .with("finished_at", row.finished_at.map(when::json))
        .with("holder_run", held.and_then(|held| held.run).map(|run| run.to_string()))
        .with("holder_job", held.and_then(|held| held.job.clone()))
        .with("holder_host", held.and_then(|held| held.host.clone()))
        .with("holder_user", holding.map(|holding| holding.user.clone()))
        .with("holder_command", holding.map(|holding| holding.command.clone()))
        .with("holder_pid", holding.and_then(|holding| holding.pid))
        .with("forced_by", held.and_then(|held| held.forced_by.clone()))
        .with("held_since", held.and_then(|held| held.since).map(when::json))
        .with(
            "remaining_ms",
            held.and_then(|held| held.left).map(|left| u64::try_from(left.as_millis()).unwrap_or(u64::MAX)),
        );
    vec![finding]
}

fn ran(evidence: &Evidence, attempt: &Attempt, job: Option<&Job>) -> String {
    let row = &attempt.row;
    let host = row.host.as_deref().unwrap_or("an unknown host");
    let cause = match row.kind {
        TriggerKind::Schedule if is_alone(evidence, attempt) => {
            "offline, while the database was unreachable".to_owned()
        }
        TriggerKind::Schedule => place(evidence, attempt, job).unwrap_or_else(|| "scheduled".to_owned()),
        TriggerKind::Manual => "requested manually".to_owned(),
        TriggerKind::CatchUp => "caught up, because no host could run it on time".to_owned(),
        TriggerKind::Retry => "retried after a failed attempt".to_owned(),
        TriggerKind::Rerun => "rerun after a lost attempt".to_owned(),
        TriggerKind::After => "after its upstream job succeeded".to_owned(),
    };
    let verb = if row.state.is_final() { "Ran" } else { "Running" };
    // The run's own web page removes "; run ID" from this sentence.
    let mut sentence = format!("{verb} on {host} ({cause}; run {}).", row.run);
    if let (Some(held), Some(claimed)) = (&attempt.held, row.claimed_at) {
        let waited = human((claimed - attempt.created_at).to_std().unwrap_or_default());
        sentence.push_str(&format!(" It first waited {waited}: {}.", holder(held, attempt.created_at)));
    }
    let started = row.started_at.map(|at| ("started", at));
    match started.or(row.claimed_at.map(|at| ("was claimed", at))) {
        Some((what, at)) => format!("{sentence} It {what} at {} and {}.", when::people(at), end(attempt)),
        None => format!("{sentence} It {}.", end(attempt)),
    }
}

/// How an attempt ended, or that it hasn't.
fn end(attempt: &Attempt) -> String {
    let row = &attempt.row;
    let took = row.started_at.zip(row.finished_at).map(|(from, to)| (to - from).to_std().unwrap_or_default());
    let took = took.map(|took| format!(" after {}", human(took))).unwrap_or_default();
    let why = match (&row.reason, row.exit_code, row.signal) {
        (Some(reason), ..) => format!(": {}", in_words(reason)),
        (None, Some(code), _) if code != 0 => format!(": exit code {code}"),
        (None, None, Some(signal)) => format!(": {}", EndingSignal(signal)),
        _ => String::new(),
    };
    match row.state {
        RunState::Claimed | RunState::Running => "has not finished".to_owned(),
        state @ (RunState::Cancelled | RunState::Lost) => format!("was {state}{took}{why}"),
        state => format!("{state}{took}{why}"),
    }
}

/// Reasons that are one word in the tables, or begin with one.
pub fn in_words(reason: &str) -> String {
    let (word, rest) = reason.split_once("; ").map_or((reason, None), |(word, rest)| (word, Some(rest)));
    let said = match word {
        "lease_expired" => "the lock expired because the host crashed or lost its database connection",
        "lease_not_renewed" => "its lease could not be renewed in time, so it was stopped",
        "lease_taken_over" => "its lease expired, and another holder took over the lock",
        "lease_gone" => "its lock had been deleted or released",
        "timeout" => "it exceeded its `timeout`",
        "not_seen_out" => "its daemon or shim was killed during an offline run, so the outcome is unknown",
        "drained" => "its daemon was shut down",
        "replaced" => "it was replaced by a newer trigger of the job",
        "restored" => "the database was restored from a backup in which it had not finished, so the outcome is unknown",
        _ => return reason.to_owned(),
    };
    [Some(said), rest].into_iter().flatten().collect::<Vec<_>>().join("; ")
}

/// Whether its host had no database when it began: that was told later.
fn is_alone(evidence: &Evidence, attempt: &Attempt) -> bool {
    let (Some(host), Some(began)) = (attempt.row.host.as_deref(), attempt.row.started_at) else { return false };
    let is_own = !attempt.row.target.as_str().is_empty();
    is_own && evidence.outages.iter().any(|it| it.host.as_str() == host && it.from <= began && began <= it.to)
}

/// Why this host: its place in the order of claims, among those that are still known.
fn place(evidence: &Evidence, attempt: &Attempt, job: Option<&Job>) -> Option<String> {
    let (row, instance) = (&attempt.row, attempt.instance?);
    if row.origin != Origin::schedule() || !row.target.as_str().is_empty() || row.attempt > 1 {
        return None;
    }
    let may_run = |host: &HostRow| job.is_none_or(|job| job.placement.admits(&host.name, &host.labels));
    // Seen so long after is as good as seen then: who is gone without a word is not known any more.
    let live: Vec<_> =
        evidence.hosts.iter().filter(|host| host.lived_at(row.scheduled_at)).filter(|host| may_run(host)).collect();
    live.iter().find(|host| host.instance == instance)?;
    let trigger = crate::trigger::Trigger::scheduled(job.map(|job| job.name.clone())?, row.scheduled_at);
    let ids: Vec<_> = live.iter().map(|host| host.instance).collect();
    let place = rank(&trigger, instance, &ids);
    Some(match (place, ids.len()) {
        (_, 1) => "the only eligible daemon on record for that time".to_owned(),
        (0, count) => format!("ranked first of {count} eligible hosts"),
        (place, count) => {
            let before = live.iter().filter(|host| rank(&trigger, host.instance, &ids) < place);
            let before: Vec<_> = before.map(|host| host.name.as_str()).collect();
            format!(
                "ranked {} of {count} eligible hosts, after {}, which did not claim it in time",
                place + 1,
                before.join(", ")
            )
        }
    })
}

/// Who held the lock, since when, and how long was left.
fn holder(held: &HeldBy, at: DateTime<Utc>) -> String {
    let lock = held.resource.as_deref().map_or_else(|| "the lock".to_owned(), |lock| format!("lock {lock}"));
    if let Some(by) = &held.forced_by {
        let left = held.left.map(|left| format!(" (for up to {} more)", human(left))).unwrap_or_default();
        return format!("{lock} had been force-released by {by} and was not free yet{left}");
    }
    let since = held.since.map(|since| {
        let ago = (at - since).to_std().unwrap_or_default();
        format!(" since {} ({} earlier)", when::people(since), human(ago))
    });
    let left = held.left.map(|left: Duration| format!(", with {} left on the lease", human(left)));
    format!("{lock} was held by {}{}{}", who(held), since.unwrap_or_default(), left.unwrap_or_default())
}

fn skipped(attempt: &Attempt) -> String {
    let row = &attempt.row;
    let holder = attempt.held.as_ref().map(|held| holder(held, attempt.created_at));
    let holder = holder.unwrap_or_else(|| "the lock was held".to_owned());
    let waited = row.finished_at.map(|at| human((at - attempt.created_at).to_std().unwrap_or_default()));
    match row.reason.as_deref().and_then(SkipReason::from_column) {
        Some(SkipReason::WaitTimedOut) => {
            let waited = waited.map(|waited| format!(" {waited}")).unwrap_or_default();
            format!("Skipped: it timed out after waiting{waited} for its lock. When it became due, {holder}.")
        }
        Some(SkipReason::AlreadyWaiting) => {
            format!("Skipped: an earlier trigger of the job was already waiting, and {holder}.")
        }
        Some(SkipReason::Superseded) => {
            let by = row.blocked_by.map(|run| format!(" (run {run})")).unwrap_or_default();
            format!("Skipped: it was superseded by a later trigger of the job{by}.")
        }
        Some(SkipReason::LockHeld) | None => format!("Skipped: {holder}."),
    }
}

fn waits(attempt: &Attempt) -> String {
    let row = &attempt.row;
    let until = row.wait_until.map_or_else(|| "no deadline".to_owned(), |at| format!("deadline {}", when::people(at)));
    let details = format!("{until}; run {}", row.run);
    match (&attempt.held, row.reason.as_deref()) {
        (Some(held), _) => {
            format!("Waiting for its lock ({details}). When it became due, {}.", holder(held, attempt.created_at))
        }
        (None, Some(reason)) => format!("Waiting for a host (reason `{reason}`, {details})."),
        (None, None) => format!("Waiting for a host ({details})."),
    }
}

fn missed(evidence: &Evidence, attempt: &Attempt) -> String {
    match attempt.row.reason.as_deref().and_then(MissedReason::from_column) {
        Some(MissedReason::Paused) => {
            let pause = evidence.standing.as_ref().and_then(|standing| standing.pause.as_ref());
            let told = pause.map(|pause| super::unclaimed::paused(pause.by.as_deref(), pause.reason.as_deref()));
            format!("Missed: the job was paused{}.", told.unwrap_or_default())
        }
        Some(reason) => format!("Missed: {}.", super::unclaimed::reason_in_words(reason)),
        None => format!("Missed: {}.", attempt.row.reason.as_deref().unwrap_or("no host claimed it")),
    }
}
