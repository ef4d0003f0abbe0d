//! Describes a single run: the reason for its state, what blocked it and who requested it.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};

use super::downtime::Uptime;
use super::history::line::Line;
use super::history::{Entry, failed_upstream, run_by_id};
use super::orphans::Orphans;
use super::timestamp::elapsed;
use super::why::{describe_missed_reason, describe_reason};
use crate::clock::human;
use crate::job::{Job, JobName};
use crate::lock::HTTP_USER;
use crate::store::{CommandHolder, HeldBy, RunRow, StartedBy, Store, StoreError};
use crate::trigger::{MissedReason, RangeKind, Reason, RunId, RunState, SkipReason, TerminationSignal, TriggerKind};

/// Information about a run that is not in its own row.
#[derive(Clone, Debug)]
pub struct RunContext {
    /// The run that blocked it.
    pub blocker: Option<RunRow>,
    /// The manual request that started it.
    pub started_by: Option<StartedBy>,
    /// The holder of its lock when it became due, if it was blocked.
    pub held: Option<HeldBy>,
}

impl RunContext {
    /// Reads the context of a run. Cancel safe.
    pub async fn read(store: &Store, row: &RunRow) -> Result<Self, StoreError> {
        let blocker = match row.blocked_by {
            Some(run) => run_by_id(store, run).await?,
            None => None,
        };
        let at = row.scheduled_at;
        let attempts = match JobName::new(row.job.as_str()) {
            Ok(job) => store.attempts(&job, &(at..at + TimeDelta::milliseconds(1))).await?,
            Err(_) => Vec::new(),
        };
        let held = attempts.into_iter().find(|attempt| attempt.row.run == row.run).and_then(|attempt| attempt.held);
        Ok(Self { blocker, started_by: store.started_by(&row.origin).await?, held })
    }
}

/// Adds to the reasons of missed and caught-up triggers that no daemon was running, where that is so. The result is
/// only for people, because its reasons are no longer those on record. `jobs` are the local definitions. Cancel safe.
pub(crate) async fn name_downtimes(
    store: &Store,
    jobs: &[Arc<Job>],
    mut lines: Vec<Line>,
) -> Result<Vec<Line>, StoreError> {
    let uptime = Uptime::read(store).await?;
    for line in &mut lines {
        match &mut line.entry {
            Entry::Run(row) => name_downtime(&uptime, jobs, row),
            Entry::Range(range) if range.kind == RangeKind::Missed && failed_upstream(range).is_none() => {
                let downtimes = uptime.downtimes(definition(jobs, &range.job), range.target.as_str());
                if let Some(downtime) = downtimes.at(range.to).or_else(|| downtimes.at(range.from)) {
                    range.reason = Reason::prepend(&format!("no daemon {downtime}"), Some(&range.reason));
                }
            }
            Entry::Range(_) => {}
        }
    }
    Ok(lines)
}

/// Like [`name_downtimes`], for one run.
pub(crate) fn name_downtime(uptime: &Uptime, jobs: &[Arc<Job>], row: &mut RunRow) {
    let cause = match (row.state, row.kind) {
        (RunState::Missed, _) => "no daemon",
        (_, TriggerKind::CatchUp) => "late because no daemon",
        _ => return,
    };
    if let Some(downtime) = uptime.downtimes(definition(jobs, &row.job), row.target.as_str()).at(row.scheduled_at) {
        let recorded = row.reason.clone().or_else(|| abnormal_exit(row));
        row.reason = Some(Reason::prepend(&format!("{cause} {downtime}"), recorded.as_deref()));
    }
}

fn definition<'a>(jobs: &'a [Arc<Job>], name: &str) -> Option<&'a Job> {
    jobs.iter().map(AsRef::as_ref).find(|job| job.name.as_str() == name)
}

/// Describes the holder of a lock: a run, a command, another owner or a forced release.
pub fn describe_holder(held: &HeldBy) -> String {
    if let Some(by) = &held.forced_by {
        return format!("a force release by {by}");
    }
    let run = held
        .run
        .map(|run| if held.is_waiting_retry() { format!("the waiting retry {run}") } else { format!("run {run}") });
    let job = held.job.as_deref().map(|job| format!("of {job}"));
    let command = held.holding.as_ref().map(describe_command);
    let is_named = run.is_some() || command.is_some();
    // An HTTP client has its name in place of a host.
    let is_client = |host: &&str| held.holding.as_ref().is_some_and(|it| it.user == HTTP_USER && it.command == *host);
    let host = held.host.as_deref().filter(|host| !is_client(host));
    let host = host.map(|host| if is_named { format!("on {host}") } else { host.to_owned() });
    [run, job, command, host].into_iter().flatten().collect::<Vec<_>>().join(" ")
}

/// Describes a command that holds a lock, for example `anna: deploy, pid 4242`.
pub fn describe_command(holding: &CommandHolder) -> String {
    let pid = holding.pid.map_or_default(|pid| format!(", pid {pid}"));
    format!("{}: {}{pid}", holding.user, holding.command)
}

/// Lists the parameters of a manual trigger, for example `day=2026-12-01, mode=full`.
pub fn parameters(request: &StartedBy) -> String {
    let given = request.manual.parameters.iter();
    given.map(|(name, value)| format!("{name}={}", printable(value))).collect::<Vec<_>>().join(", ")
}

/// Describes a blocking run: its ID and, if its row is available, its job, host and state.
pub fn blocked_by(run: RunId, blocker: Option<&RunRow>) -> String {
    let Some(blocker) = blocker else { return run.to_string() };
    let host = blocker.host.as_deref().map_or_default(|host| format!(" on {host}"));
    format!("{run} ({}{host}, {})", blocker.job, blocker.state)
}

/// Formats an amount of memory in KiB or MiB.
pub fn memory(kib: u64) -> String {
    const MIB: u64 = 1_024;
    match kib {
        0..MIB => format!("{kib} KiB"),
        _ => format!("{}.{} MiB", kib / MIB, kib % MIB * 10 / MIB),
    }
}

/// Removes carriage returns and replaces other control characters except tab and newline, so that a job's output cannot
/// send escape sequences to the terminal.
pub fn printable(output: &str) -> String {
    let replace = |c: char| if c.is_control() && !matches!(c, '\n' | '\t') { '\u{fffd}' } else { c };
    output.chars().filter(|c| *c != '\r').map(replace).collect()
}

/// Formats how long the run's process took, or returns `None` if it has not finished.
pub fn run_duration(row: &RunRow) -> Option<String> {
    Some(elapsed(row.started_at?, row.finished_at?))
}

/// Returns the recorded reason, exit code or signal that explains the run's state. The reason for waiting is omitted
/// once a host has claimed the run.
pub fn state_reason(row: &RunRow, now: DateTime<Utc>) -> Option<String> {
    if matches!(row.state, RunState::Claimed | RunState::Running) {
        return retry_delay(row, now);
    }
    row.reason.clone().or_else(|| abnormal_exit(row))
}

/// Says why a run failed. Any exit code can be the cause, because `success_codes` need not include 0.
pub(crate) fn describe_cause(row: &RunRow) -> Option<String> {
    match (row.reason.as_deref(), row.exit_code, row.signal) {
        (Some(reason), ..) => Some(describe_reason(reason)),
        (None, Some(code), _) => Some(format!("exit code {code}")),
        (None, None, signal) => signal.map(|signal| format!("killed by {}", TerminationSignal(signal))),
    }
}

pub(super) fn abnormal_exit(row: &RunRow) -> Option<String> {
    match (row.exit_code, row.signal) {
        (Some(code), _) if code != 0 => Some(format!("exit code {code}")),
        (None, Some(signal)) => Some(TerminationSignal(signal).to_string()),
        _ => None,
    }
}

/// Like [`state_reason`], but expands reason codes into phrases.
pub fn explain_state(row: &RunRow, now: DateTime<Utc>) -> Option<String> {
    let reason = row.reason.as_deref();
    let skipped = reason.and_then(SkipReason::from_column).map(|reason| match reason {
        SkipReason::LockHeld => "its lock was held",
        SkipReason::WaitTimedOut => "it timed out waiting for its lock",
        SkipReason::AlreadyWaiting => "an earlier trigger of the job was already waiting",
        SkipReason::Superseded => "it was superseded by a later trigger of the job",
    });
    match row.state {
        RunState::Skipped if row.is_declined() => reason.map(describe_reason),
        RunState::Skipped => skipped.map(str::to_owned),
        RunState::Missed => describe_miss(row),
        RunState::Waiting if skipped.is_some() || row.blocked_by.is_some() => Some("its lock is held".to_owned()),
        RunState::Waiting if row.kind == TriggerKind::Retry && row.not_before > Some(now) => {
            Some("its retry delay has not passed".to_owned())
        }
        RunState::Waiting => Some("it needs a host and its lock".to_owned()),
        _ => state_reason(row, now).map(|reason| describe_reason(&reason)),
    }
}

/// Explains why a run was missed. Its row does not always show whether it waited for a host or for its lock.
pub(super) fn describe_miss(row: &RunRow) -> Option<String> {
    let reason = row.reason.as_deref()?;
    Some(match MissedReason::from_column(reason) {
        Some(MissedReason::StartDeadline) if row.wait_until.is_some() => "it waited too long to start".to_owned(),
        Some(known) => describe_missed_reason(known).to_owned(),
        None => describe_reason(reason),
    })
}

/// Returns the remaining delay of a retry that is claimed but not yet due.
fn retry_delay(row: &RunRow, now: DateTime<Utc>) -> Option<String> {
    let not_before = row.not_before.filter(|_| row.state == RunState::Claimed)?;
    let left = (not_before - now).to_std().ok().filter(|left| !left.is_zero())?;
    Some(format!("retry starts in {}", human(left)))
}

/// Like [`state_reason`], but adds the attempt number after the first attempt, since each is listed separately.
pub fn state_reason_with_attempt(row: &RunRow, now: DateTime<Utc>) -> String {
    match (state_reason(row, now), row.attempt) {
        (reason, 1) => reason.unwrap_or_default(),
        (Some(reason), attempt) => format!("{reason} (attempt {attempt})"),
        (None, attempt) => format!("attempt {attempt}"),
    }
}

/// Returns the reason that a table of runs shows.
pub(crate) fn listed_reason(row: &RunRow, orphans: &Orphans, blocker: Option<&HeldBy>, now: DateTime<Utc>) -> String {
    orphans.reason(row).or_else(|| behind_retry(row, blocker)).unwrap_or_else(|| state_reason_with_attempt(row, now))
}

/// Explains a run that a waiting retry has blocked. Its recorded reason is `lock_held`, although no lock was held.
pub(crate) fn behind_retry(row: &RunRow, blocker: Option<&HeldBy>) -> Option<String> {
    let retry = blocker.filter(|held| held.is_waiting_retry())?.run?;
    let is_blocked = row.claimed_at.is_none() && row.reason.as_deref() == Some(SkipReason::LockHeld.as_str());
    is_blocked.then(|| format!("behind a waiting retry (run {})", retry.short()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trigger::{Origin, Target, TriggerKind};

    fn row(state: RunState, reason: Option<&str>, not_before: Option<DateTime<Utc>>) -> RunRow {
        RunRow {
            run: RunId::generate(),
            job: "job".to_owned(),
            scheduled_at: DateTime::UNIX_EPOCH,
            target: Target::fleet(),
            origin: Origin::schedule(),
            attempt: 2,
            kind: TriggerKind::Retry,
            state,
            host: None,
            resource: "job:job".to_owned(),
            token: None,
            claimed_at: None,
            started_at: None,
            finished_at: None,
            wait_until: None,
            not_before,
            exit_code: None,
            signal: None,
            reason: reason.map(str::to_owned),
            blocked_by: None,
            output_tail: None,
            cpu: None,
            memory_peak_kib: None,
        }
    }

    #[test]
    fn wait_reason_is_hidden_once_claimed() {
        let now = DateTime::UNIX_EPOCH;
        for (state, shown) in [(RunState::Waiting, true), (RunState::Claimed, false), (RunState::Running, false)] {
            let reason = state_reason(&row(state, Some("lock_held"), None), now);
            assert_eq!(reason.as_deref(), shown.then_some("lock_held"), "{state}");
        }
    }

    #[test]
    fn claimed_retry_shows_its_remaining_delay() {
        let now = DateTime::UNIX_EPOCH;
        let reason =
            |state, seconds| state_reason_with_attempt(&row(state, None, Some(now + TimeDelta::seconds(seconds))), now);
        assert_eq!(reason(RunState::Claimed, 8), "retry starts in 8s (attempt 2)");
        assert_eq!(reason(RunState::Claimed, 0), "attempt 2");
        assert_eq!(reason(RunState::Running, 8), "attempt 2");
    }
}
