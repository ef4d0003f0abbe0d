//! Explains one attempt of a trigger: which host ran it, what blocked it and how it ended.

use chrono::{DateTime, TimeDelta, Utc};

use super::unclaimed::{describe_missed_reason, pause_details};
use super::{Evidence, Finding};
use crate::clock::human;
use crate::fleet::HostRow;
use crate::job::Job;
use crate::operator::orphans::Orphans;
use crate::operator::run_details::{abnormal_exit, describe_holder, run_duration};
use crate::operator::timestamp::{self, elapsed};
use crate::store::{Attempt, HeldBy, RunRow};
use crate::trigger::{
    MissedReason, Origin, Reason, ReasonCode, RunState, SkipReason, Target, Trigger, TriggerKind, rank,
};

pub(super) fn finding(evidence: &Evidence, attempt: &Attempt, job: Option<&Job>, orphans: &Orphans) -> Finding {
    let row = &attempt.row;
    let (kind, sentence) = match row.state {
        RunState::Waiting => ("waiting", describe_waiting(attempt)),
        RunState::Claimed | RunState::Running => ("running", describe_run(evidence, attempt, job, orphans)),
        RunState::Cancelled if row.host.is_none() => ("ran", describe_unclaimed(attempt)),
        RunState::Succeeded | RunState::Failed | RunState::Cancelled => {
            ("ran", describe_run(evidence, attempt, job, orphans))
        }
        // A restore also marks waiting runs as lost.
        RunState::Lost if row.host.is_none() => {
            ("lost", format!("Was waiting for a host, and {}.", describe_end(attempt)))
        }
        RunState::Lost => ("lost", describe_run(evidence, attempt, job, orphans)),
        RunState::Skipped if row.is_declined() => ("skipped", describe_declined(row)),
        RunState::Skipped => ("skipped", describe_skipped(attempt)),
        RunState::Missed => ("missed", describe_missed(evidence, attempt, job) + &describe_blocker(attempt)),
    };
    let prefix = prefix(&row.target, row.attempt);
    with_run(Finding::new(kind, format!("{prefix}{sentence}")), row, attempt.held.as_ref())
        .with("host_dead", orphans.includes(row))
}

/// Adds the fields that every finding about a run has. `held` is the holder that blocked it.
pub(super) fn with_run(finding: Finding, row: &RunRow, held: Option<&HeldBy>) -> Finding {
    let remaining_ms = held.and_then(|held| held.left).map(|left| u64::try_from(left.as_millis()).unwrap_or(u64::MAX));
    let holding = held.and_then(|held| held.holding.as_ref());
    finding
        .with("run", row.run.to_string())
        .with("attempt", row.attempt)
        .with("trigger", row.kind.as_str())
        .with("state", row.state.as_str())
        .with("host", row.host.clone())
        .with("target", row.target.as_str())
        .with("reason", row.reason.clone())
        .with("claimed_at", row.claimed_at.map(timestamp::json))
        .with("finished_at", row.finished_at.map(timestamp::json))
        .with("holder_run", held.and_then(|held| held.run).map(|run| run.to_string()))
        .with("holder_job", held.and_then(|held| held.job.clone()))
        .with("holder_host", held.and_then(|held| held.host.clone()))
        .with("holder_user", holding.map(|holding| holding.user.clone()))
        .with("holder_command", holding.map(|holding| holding.command.clone()))
        .with("holder_pid", holding.and_then(|holding| holding.pid))
        .with("forced_by", held.and_then(|held| held.forced_by.clone()))
        .with("held_since", held.and_then(|held| held.since).map(timestamp::json))
        .with("remaining_ms", remaining_ms)
}

/// Names the host and the attempt, unless a trigger has only one of each.
pub(super) fn prefix(target: &Target, attempt: u32) -> String {
    match (target.as_str(), attempt) {
        ("", ..=1) => String::new(),
        ("", attempt) => format!("Attempt {attempt}: "),
        (host, ..=1) => format!("For host {host}: "),
        (host, attempt) => format!("For host {host}, attempt {attempt}: "),
    }
}

fn describe_unclaimed(attempt: &Attempt) -> String {
    format!("Never started (run {}). It {}.", attempt.row.run, describe_end(attempt))
}

fn describe_run(evidence: &Evidence, attempt: &Attempt, job: Option<&Job>, orphans: &Orphans) -> String {
    let row = &attempt.row;
    let host = row.host.as_deref().unwrap_or("an unknown host");
    let cause = match row.kind {
        TriggerKind::Schedule if ran_offline(evidence, attempt, job) => {
            "offline, while the database was unreachable".to_owned()
        }
        TriggerKind::Schedule => describe_rank(evidence, attempt, job).unwrap_or_else(|| "scheduled".to_owned()),
        TriggerKind::Manual if row.scheduled_at != evidence.at => "rerun manually".to_owned(),
        TriggerKind::Manual => "requested manually".to_owned(),
        TriggerKind::CatchUp => "caught up, because no host could run it on time".to_owned(),
        TriggerKind::Retry if follows_decline(evidence, row) => "after another host declined it".to_owned(),
        TriggerKind::Retry => "retried after a failed attempt".to_owned(),
        TriggerKind::Rerun => "rerun after a lost attempt".to_owned(),
        TriggerKind::After => "after its upstream job succeeded".to_owned(),
    };
    let (verb, end) = match orphans.reason(row) {
        Some(reason) => ("Last known to run", format!("its host is dead: {reason}")),
        None if row.state.is_final() => ("Ran", describe_end(attempt)),
        None => ("Running", describe_end(attempt)),
    };
    let mut sentence = format!("{verb} on {host} ({cause}; run {}).", row.run);
    if let (Some(held), Some(until)) = (&attempt.held, row.claimed_at.or(row.finished_at)) {
        let waited = elapsed(attempt.created_at, until);
        sentence.push_str(&format!(" It first waited {waited}: {}.", describe_lock(held, attempt.created_at)));
    }
    let started = row.started_at.map(|at| ("started", at));
    match started.or(row.claimed_at.map(|at| ("was claimed", at))) {
        Some((event, at)) => {
            format!("{sentence} It {event} at {} and {end}.", timestamp::display(at))
        }
        None => format!("{sentence} It {}.", describe_end(attempt)),
    }
}

/// Describes how an attempt ended, as a phrase to follow "It".
fn describe_end(attempt: &Attempt) -> String {
    let row = &attempt.row;
    let took = run_duration(row).map_or_default(|duration| format!(" after {duration}"));
    let reason = row.reason.as_deref().map(describe_reason).or_else(|| abnormal_exit(row));
    let why = reason.map_or_default(|reason| format!(": {reason}"));
    match row.state {
        RunState::Claimed | RunState::Running => "has not finished".to_owned(),
        state @ (RunState::Cancelled | RunState::Lost) => format!("was {state}{took}{why}"),
        state => format!("{state}{took}{why}"),
    }
}

/// Expands the code at the start of a run's recorded reason into a phrase. Other text is returned unchanged.
pub fn describe_reason(reason: &str) -> String {
    Reason::parse(reason).explained(phrase_for)
}

fn phrase_for(code: ReasonCode) -> Option<&'static str> {
    Some(match code {
        ReasonCode::LeaseExpired => "the lock expired because the host crashed or lost its database connection",
        ReasonCode::LeaseNotRenewed => "its lease could not be renewed in time, so it was stopped",
        ReasonCode::LeaseTakenOver => "its lease expired, and another holder took over the lock",
        ReasonCode::LeaseGone => "its lock had been deleted or released",
        ReasonCode::Timeout => "it exceeded its `timeout`",
        ReasonCode::DaemonRestarted => {
            "its daemon crashed or its host rebooted, and the next daemon found its processes gone"
        }
        ReasonCode::OutOfMemory => "the kernel killed it because it ran out of memory; see its `limits.memory_max`",
        ReasonCode::ExitNotObserved => "its daemon or shim was killed during an offline run, so the outcome is unknown",
        ReasonCode::HistoryPruned => {
            "the history of this time was pruned before an upstream job was rerun, so it is unknown whether the job \
             still has to run; if it does, rerun it"
        }
        ReasonCode::BackgroundKilled => "its background processes were killed before they had finished",
        ReasonCode::CommandFailed => "a command in its script failed",
        ReasonCode::Declined => "the job declined to run on that host",
        ReasonCode::AllDeclined => "the job declined to run on every host that could take the run",
        ReasonCode::Disabled => "the job was disabled or removed while the run waited",
        ReasonCode::Drained => "its daemon was shut down",
        ReasonCode::LateSuccess => "the attempt that it would have repeated turned out not to be lost",
        ReasonCode::Replaced => "it was replaced by a newer trigger of the job",
        ReasonCode::Restored => {
            "the database was restored from a backup in which it had not finished, so the outcome is unknown"
        }
        _ => return None,
    })
}

/// Returns whether the attempt started during an outage that its host later reported, and its job now allows offline
/// runs. No record marks such a run, so one that was claimed in the last half second of the outage counts too.
fn ran_offline(evidence: &Evidence, attempt: &Attempt, job: Option<&Job>) -> bool {
    if job.is_some_and(|job| !job.may_run_offline()) {
        return false;
    }
    let (Some(host), Some(began)) = (attempt.row.host.as_deref(), attempt.row.started_at) else { return false };
    let is_per_host = !attempt.row.target.as_str().is_empty();
    is_per_host && evidence.outages.iter().any(|it| it.host.as_str() == host && it.from <= began && began <= it.to)
}

/// Describes the host's rank in the claim order, among the hosts that are still on record.
fn describe_rank(evidence: &Evidence, attempt: &Attempt, job: Option<&Job>) -> Option<String> {
    let (row, instance) = (&attempt.row, attempt.instance?);
    if row.origin != Origin::schedule() || !row.target.as_str().is_empty() || row.attempt > 1 {
        return None;
    }
    // The finding `host_choice` explains these.
    if job.is_some_and(|job| job.is_balanced || !job.prefer_hosts.is_empty()) {
        return None;
    }
    let may_run = |host: &HostRow| {
        !host.is_lock_service() && job.is_none_or(|job| job.placement.admits(&host.name, &host.labels))
    };
    // A host counts as live if the trigger falls between its start and the expiry of its last heartbeat.
    let live: Vec<_> =
        evidence.hosts.iter().filter(|host| host.was_alive_at(row.scheduled_at)).filter(|host| may_run(host)).collect();
    live.iter().find(|host| host.instance == instance)?;
    let trigger = Trigger::scheduled(job.map(|job| job.name.clone())?, row.scheduled_at);
    let ids: Vec<_> = live.iter().map(|host| host.instance).collect();
    let position = rank(&trigger, instance, &ids);
    Some(match (position, ids.len()) {
        (_, 1) => "the only eligible daemon on record for that time".to_owned(),
        (0, count) => format!("ranked first of {count} eligible hosts"),
        (position, count) => {
            let before = live.iter().filter(|host| rank(&trigger, host.instance, &ids) < position);
            let before: Vec<_> = before.map(|host| host.name.as_str()).collect();
            let (ordinal, before) = (position + 1, before.join(", "));
            // Any host may take a run that has waited for its lock.
            let cause = if attempt.held.is_some() { "" } else { ", which did not claim it in time" };
            format!("ranked {ordinal} of {count} eligible hosts, after {before}{cause}")
        }
    })
}

/// Describes who held the lock at `at`, since when, and how much of the lease was left.
fn describe_lock(held: &HeldBy, at: DateTime<Utc>) -> String {
    let lock = held.resource.as_deref().map_or_else(|| "the lock".to_owned(), |lock| format!("lock {lock}"));
    if let Some(by) = &held.forced_by {
        let left = held.left.map_or_default(|left| format!(" (for up to {} more)", human(left)));
        return format!("{lock} had been force-released by {by} and was not free yet{left}");
    }
    if held.is_waiter() {
        return format!("{} was waiting for all slots of {lock}", describe_holder(held));
    }
    if held.is_waiting_retry()
        && let (Some(run), Some(job)) = (held.run, &held.job)
    {
        return format!("a retry of {job} was waiting (run {run})");
    }
    let since = held.since.map(|since| {
        let earlier = if since <= at { format!(" ({} earlier)", elapsed(since, at)) } else { String::new() };
        format!(" since {}{earlier}", timestamp::display(since))
    });
    let left = held.left.filter(|left| !left.is_zero()).map(|left| format!(", with {} left on the lease", human(left)));
    format!("{lock} was held by {}{}{}", describe_holder(held), since.unwrap_or_default(), left.unwrap_or_default())
}

/// Returns a sentence, with a leading space, about the holder that made a run wait. It is empty if there was none.
fn describe_blocker(attempt: &Attempt) -> String {
    let Some(held) = &attempt.held else { return String::new() };
    let when = if held.since > Some(attempt.created_at) { "While it waited" } else { "When it became due" };
    format!(" {when}, {}.", describe_lock(held, attempt.created_at))
}

fn follows_decline(evidence: &Evidence, row: &RunRow) -> bool {
    evidence.attempts.iter().map(|attempt| &attempt.row).any(|earlier| {
        (earlier.scheduled_at, &earlier.origin, earlier.attempt + 1) == (row.scheduled_at, &row.origin, row.attempt)
            && earlier.is_declined()
    })
}

fn describe_declined(row: &RunRow) -> String {
    match (&row.host, row.exit_code) {
        (Some(host), Some(code)) => {
            format!("Declined on {host} (exit code {code}, in `decline_codes`; run {}).", row.run)
        }
        _ => "Skipped: the job declined to run on every host that could take the run.".to_owned(),
    }
}

fn describe_skipped(attempt: &Attempt) -> String {
    let row = &attempt.row;
    let holder = attempt.held.as_ref().map(|held| describe_lock(held, attempt.created_at));
    let holder = holder.unwrap_or_else(|| "the lock was held".to_owned());
    let waited = row.finished_at.map(|at| elapsed(attempt.created_at, at));
    match row.reason.as_deref().and_then(SkipReason::from_column) {
        Some(SkipReason::WaitTimedOut) => {
            let waited = waited.map_or_default(|waited| format!(" {waited}"));
            format!("Skipped: it timed out after waiting{waited} for its lock.{}", describe_blocker(attempt))
        }
        Some(SkipReason::AlreadyWaiting) if attempt.held.is_none() => {
            "Skipped: another run of the job was already waiting.".to_owned()
        }
        Some(SkipReason::AlreadyWaiting) => {
            format!("Skipped: an earlier trigger of the job was already waiting, and {holder}.")
        }
        Some(SkipReason::Superseded) => {
            let by = row.blocked_by.map_or_default(|run| format!(" (run {run})"));
            format!("Skipped: it was superseded by a later trigger of the job{by}.")
        }
        Some(SkipReason::LockHeld) | None => format!("Skipped: {holder}."),
    }
}

fn describe_waiting(attempt: &Attempt) -> String {
    let row = &attempt.row;
    let until =
        row.wait_until.map_or_else(|| "no deadline".to_owned(), |at| format!("deadline {}", timestamp::display(at)));
    let details = format!("{until}; run {}", row.run);
    if attempt.held.is_some() || row.reason_code() == Some(ReasonCode::LockHeld) {
        return format!("Waiting for its lock ({details}).{}", describe_blocker(attempt));
    }
    match &row.reason {
        Some(reason) => format!("Waiting for a host (reason `{reason}`, {details})."),
        None => format!("Waiting for a host ({details})."),
    }
}

fn describe_missed(evidence: &Evidence, attempt: &Attempt, job: Option<&Job>) -> String {
    let follows_host = attempt.row.kind == TriggerKind::After && job.is_some_and(|job| job.same_host);
    let waited = attempt.row.finished_at.map_or_default(|at| at - attempt.created_at);
    match attempt.row.reason.as_deref().and_then(MissedReason::from_column) {
        Some(MissedReason::Paused) => {
            let pause = evidence.standing.as_ref().and_then(|standing| standing.pause.as_ref());
            let details = pause.map(|pause| pause_details(pause.by.as_deref(), pause.reason.as_deref()));
            format!("Missed: the job was paused{}.", details.unwrap_or_default())
        }
        // An owed run waits far longer than `start_deadline`, and may have spent that time in the queue of its lock.
        Some(MissedReason::StartDeadline) if attempt.held.is_some() || waited >= TimeDelta::days(7) => {
            let awaited = if attempt.held.is_some() { "its lock" } else { "a host" };
            format!("Missed: it gave up after waiting {} for {awaited}.", human(waited.to_std().unwrap_or_default()))
        }
        Some(reason @ MissedReason::StartDeadline) if follows_host => format!(
            "Missed: {}. With `same_host`, only the host of its upstream run could take it.",
            describe_missed_reason(reason)
        ),
        Some(reason) => format!("Missed: {}.", describe_missed_reason(reason)),
        None => format!("Missed: {}.", describe_reason(attempt.row.reason.as_deref().unwrap_or("no host claimed it"))),
    }
}
