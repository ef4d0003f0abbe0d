//! Events about runs and triggers.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::wording::{because, processes, scheduled, trigger_range, with_period};
use super::{HolderName, LockSettings, LockWait, at, event, human, ms};
use crate::job::JobName;
use crate::lock::{FencingToken, Resource, split_slot};
use crate::metrics::{self, Outcome};
use crate::telemetry::RESTATED_TARGET;
use crate::trigger::{MissedReason, ReasonCode, RunId, SkipReason, TerminationSignal, Trigger};

/// Identifies the run that an event is about.
#[derive(Clone, Copy, Debug)]
pub struct RunLabel<'a> {
    /// The trigger of the run.
    pub trigger: &'a Trigger,
    /// The run ID.
    pub run: RunId,
    /// The attempt number, starting at 1.
    pub attempt: u32,
    /// The lock that the run needs.
    pub lock: &'a Resource,
    /// The fencing token, or `None` before the lock is granted.
    pub token: Option<FencingToken>,
}

/// How a run ended.
#[derive(Clone, Debug)]
pub struct RunEnded<'a> {
    /// How long the process ran.
    pub duration: Duration,
    /// The exit code, if the process exited normally.
    pub exit_code: Option<i32>,
    /// The signal that terminated the process.
    pub signal: Option<i32>,
    /// The cause, if the exit status does not explain it.
    pub reason: Option<&'a str>,
}

impl RunLabel<'_> {
    fn count(&self, outcome: Outcome, duration: Option<Duration>) {
        metrics::run_ended(self.trigger.job.as_str(), outcome, duration);
    }
}

impl RunEnded<'_> {
    /// Returns the duration, or `None` if no process was started.
    fn process_duration(&self) -> Option<Duration> {
        (self.exit_code.is_some() || self.signal.is_some()).then_some(self.duration)
    }

    fn describe(&self) -> String {
        match (self.exit_code, self.signal, self.reason) {
            (_, _, Some(reason)) => because(reason),
            (Some(code), ..) => format!("exit code {code}."),
            (None, Some(signal), None) => format!("terminated by {}.", TerminationSignal(signal)),
            (None, None, None) => "it never started.".to_owned(),
        }
    }
}

/// What happens after a run is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterLoss {
    /// The job is rerun under this run ID.
    Rerun(RunId),
    /// The job is not rerun.
    NotRerun,
    /// The job allows reruns, but `max_reruns` was reached or a stop was requested.
    NoRerunLeft {
        /// The job's `max_reruns`.
        max: u32,
    },
    /// Not known yet: the database decides when it records the loss.
    Undecided,
}

/// Logs an event with the fields that all run events share.
macro_rules! run_event {
    ($level:ident $(target: $target:expr)?, $name:literal, $label:expr, { $($fields:tt)* }, $($message:tt)+) => {
        event!($level $(target: $target)?, $name, {
            job = $label.trigger.job.as_str(), run = %$label.run, scheduled_at = at($label.trigger.scheduled_at),
            attempt = $label.attempt, lock = $label.lock.as_str(), token = $label.token.map(FencingToken::get),
            $($fields)*
        }, $($message)+)
    };
}
pub(super) use run_event;

/// Another host claimed the trigger first, which is normal on all hosts but one.
pub fn run_claimed_elsewhere(trigger: &Trigger, other: RunId, by: Option<&str>) {
    event!(debug, "run.claimed_elsewhere", {
        job = trigger.job.as_str(), run = %other, scheduled_at = at(trigger.scheduled_at), holder_host = by,
    }, "Job {} is already {}.", scheduled(trigger),
        by.map_or_else(|| "recorded, but no host has claimed it yet".to_owned(), |by| format!("claimed by host {by}")));
}

/// A variable in the job's `pass_env` could not be passed. `reason` completes "The variable is ...".
pub(crate) fn run_variable_skipped(label: RunLabel<'_>, variable: &str, reason: &str) {
    run_event!(
        warn, "run.variable_skipped", label, { variable, },
        "Job {} does not get {variable} from `pass_env`, because it is {reason} in the daemon's environment. Set it \
        and restart the daemon, or remove it from `pass_env`.", label.trigger.job
    );
}

pub(crate) fn limit_unenforced(label: RunLabel<'_>, problem: &str) {
    run_event!(
        warn, "run.limit_unenforced", label, { reason = problem, },
        "Job {} runs without a limit: {problem}.", label.trigger.job
    );
}

/// The job's process started.
pub(crate) fn run_started(
    label: RunLabel<'_>,
    late: Option<Duration>,
    kind: &str,
    pid: i32,
    wait: Option<LockWait>,
    settings: LockSettings,
) {
    // Retries wait for the previous attempt, so only the first one counts towards lateness.
    metrics::run_started(late.filter(|_| label.attempt == 1));
    let (waited, holder) = wait.map_or_else(Default::default, |wait| (Some(wait.waited), wait.holder));
    let lock = split_slot(label.lock.as_str()).0;
    let after = waited.map(|waited| format!(" after waiting {} for lock {lock}{}", human(waited), holder.clause()));
    run_event!(
        info, "run.started", label, {
            late_ms = late.map(ms), trigger = kind, pid, lock_mode = settings.mode, lock_scope = settings.scope,
            waited_ms = waited.map(ms), holder_job = holder.job, holder_host = holder.host, holder_run = holder.run_id(),
        },
        "Job {} started (run {}){}.", label.trigger.job, label.run.short(), after.unwrap_or_default()
    );
}

/// Processes outlived the main process and did not finish within the job's `linger` time. They are sent TERM, because the
/// lock is released only when none is left.
pub fn run_left_behind(label: RunLabel<'_>, names: &[String], count: usize) {
    left_behind(label, names, count, "when `linger` expired. Sending SIGTERM. Raise `linger` to allow more time");
}

/// Like [`run_left_behind`], but a timeout, a cancellation, a shutdown or the end of the lease cut the wait short, so a
/// longer `linger` would not have helped.
pub(crate) fn run_left_behind_at_stop(label: RunLabel<'_>, names: &[String], count: usize) {
    left_behind(label, names, count, "when the run was stopped. Sending SIGTERM");
}

fn left_behind(label: RunLabel<'_>, names: &[String], count: usize, when: &str) {
    run_event!(
        warn, "run.left_behind", label, { processes = count, names = names.join(" "), },
        "Job {} had exited but still had {} running ({}) {when}.",
        label.trigger.job, processes(count), names.join(", ")
    );
}

/// Processes survived SIGKILL. The lock is renewed until they exit.
pub fn run_unkillable(label: RunLabel<'_>, names: &[String], count: usize) {
    run_event!(
        error, "run.unkillable", label, { processes = count, names = names.join(" "), },
        "Job {} still has {} ({}) after SIGKILL. Lock {} stays held until no process remains. \
         Check for hung I/O, such as an unresponsive network mount.",
        label.trigger.job, processes(count), names.join(", "), label.lock
    );
}

/// Contact with the run's shim was lost, so the daemon cannot tell when the last process exits.
pub fn run_abandoned(label: RunLabel<'_>) {
    run_event!(
        error,
        "run.abandoned",
        label,
        {},
        "Lost contact with the shim (supervisor process) of job {}. The job's remaining processes will be killed, \
         and lock {} will be left to expire.",
        label.trigger.job,
        label.lock
    );
}

/// The run succeeded.
pub fn run_succeeded(label: RunLabel<'_>, ended: &RunEnded<'_>) {
    label.count(Outcome::Succeeded, ended.process_duration());
    run_event!(
        info, "run.succeeded", label, { duration_ms = ms(ended.duration), exit_code = ended.exit_code, },
        "Job {} succeeded after {} (run {}).", label.trigger.job, human(ended.duration), label.run.short()
    );
}

/// The job exited with one of its `decline_codes`. Other hosts get the trigger, unless it is this host's own copy.
pub(crate) fn run_declined(label: RunLabel<'_>, ended: &RunEnded<'_>) {
    if !label.trigger.target.as_str().is_empty() {
        label.count(Outcome::Skipped, None);
    }
    run_event!(
        info, "run.declined", label, { duration_ms = ms(ended.duration), exit_code = ended.exit_code, },
        "Job {} declined to run on this host (run {}).", scheduled(label.trigger), label.run.short()
    );
}

/// Every eligible host has declined the trigger.
pub(crate) fn run_declined_everywhere(label: RunLabel<'_>) {
    label.count(Outcome::Skipped, None);
    run_event!(
        warn,
        "run.declined_everywhere",
        label,
        {},
        "Job {} was skipped, because it declined to run on every eligible host.",
        scheduled(label.trigger)
    );
}

/// The run failed or could not be started.
pub fn run_failed(label: RunLabel<'_>, ended: &RunEnded<'_>) {
    label.count(Outcome::Failed, ended.process_duration());
    let RunEnded { duration, exit_code, signal, reason } = *ended;
    run_event!(
        error, "run.failed", label, { duration_ms = ms(duration), exit_code, signal, reason, },
        "Job {} failed after {} (run {}): {}", label.trigger.job, human(duration), label.run.short(), ended.describe()
    );
}

/// The run exceeded its `timeout` and was stopped.
pub fn run_timed_out(label: RunLabel<'_>, ended: &RunEnded<'_>) {
    label.count(Outcome::TimedOut, ended.process_duration());
    let RunEnded { duration, exit_code, signal, reason } = *ended;
    run_event!(
        error, "run.timed_out", label, { duration_ms = ms(duration), exit_code, signal, reason, },
        "Job {} exceeded its `timeout` and was stopped after {} (run {}).", label.trigger.job, human(duration),
        label.run.short()
    );
}

/// The run was cancelled while running.
pub fn run_cancelled(label: RunLabel<'_>, ended: &RunEnded<'_>) {
    label.count(Outcome::Cancelled, ended.process_duration());
    let RunEnded { duration, exit_code, signal, reason } = *ended;
    // For a running job, `drained` means a shutdown: draining a host lets its jobs finish.
    let why = match reason.and_then(ReasonCode::parse) {
        Some(ReasonCode::Drained) => "the daemon is shutting down.".to_owned(),
        _ => because(reason.unwrap_or("cancelled")),
    };
    run_event!(
        warn, "run.cancelled", label, { duration_ms = ms(duration), exit_code, signal, reason, },
        "Job {} was stopped after {} (run {}): {why}", label.trigger.job, human(duration), label.run.short()
    );
}

/// Logs `run.cancelled` for a run that never started.
pub fn run_cancelled_while_waiting(label: RunLabel<'_>, reason: &str) {
    label.count(Outcome::Cancelled, None);
    run_event!(
        warn, "run.cancelled", label, { reason, },
        "Job {} was waiting and will not start: {}", scheduled(label.trigger), because(reason)
    );
}

/// This host claimed a manual trigger.
pub fn run_requested(label: RunLabel<'_>, by: &str, reason: Option<&str>) {
    run_event!(
        info, "run.requested", label, { by, reason, },
        "Job {} was requested by {by}.", scheduled(label.trigger)
    );
}

/// An operator or a newer trigger requested a stop. The run gets SIGTERM, then SIGKILL after the grace period.
pub fn run_stop_requested(run: RunId, reason: &str) {
    event!(info, "run.stop_asked", { run = %run, reason, }, "Stopping run {run}: {}", with_period(reason));
}

/// A failed run will be retried after `pause`. `label` identifies the next attempt.
pub fn run_retrying(label: RunLabel<'_>, pause: Duration) {
    run_event!(
        warn, "run.retrying", label, { pause_ms = ms(pause), },
        "Retrying job {} in {} (attempt {}).", label.trigger.job, human(pause), label.attempt
    );
}

/// The run's lease ended before the run did, or its host died. `held` is the time from the claim to the loss, if known.
/// For a run that never started, no other event shows when it held the lock.
pub fn run_lost(label: RunLabel<'_>, on_host: &str, held: Option<Duration>, reason: &str, after: AfterLoss) {
    label.count(Outcome::Lost, None);
    let (rerun, next) = match after {
        AfterLoss::Rerun(run) => (Some(run.to_string()), "It will be rerun".to_owned()),
        AfterLoss::NotRerun => (None, "It will not be rerun".to_owned()),
        AfterLoss::NoRerunLeft { max } => {
            (None, format!("It will not be rerun, because `max_reruns` ({max}) was reached or a stop was requested"))
        }
        AfterLoss::Undecided => (None, "Once the loss is recorded, `on_crash` decides whether it is rerun".to_owned()),
    };
    run_event!(
        error, "run.lost", label, { holder_host = on_host, held_ms = held.map(ms), reason, rerun, },
        "Job {} was lost on host {on_host} (run {}) and may have done only part of its work. {next}. Cause: {}",
        scheduled(label.trigger), label.run.short(), because(reason)
    );
}

/// Logs `run.skipped` at info level, because `lock.contended` has already warned. The text format leaves this event out.
pub(crate) fn run_skipped_as_announced(label: RunLabel<'_>, reason: SkipReason, by: &HolderName, is_retry: bool) {
    label.count(Outcome::Skipped, None);
    let cause = match is_retry {
        true => format!("a retry of the job was waiting{}.", by.citation()),
        false => because(reason.as_str()) + &blocked_by(by),
    };
    run_event!(
        info target: RESTATED_TARGET, "run.skipped", label,
        { reason = reason.as_str(), holder_job = by.job, holder_host = by.host, holder_run = by.run_id(), },
        "Job {} was skipped: {cause}", scheduled(label.trigger)
    );
}

/// Logs `run.skipped` at info level, because there was a warning when the run began to wait.
pub(crate) fn run_skipped_after_waiting(label: RunLabel<'_>, reason: SkipReason, by: &HolderName) {
    label.count(Outcome::Skipped, None);
    run_event!(
        info, "run.skipped", label,
        { reason = reason.as_str(), holder_job = by.job, holder_host = by.host, holder_run = by.run_id(), },
        "Job {} was skipped: {}{}", scheduled(label.trigger), because(reason.as_str()), blocked_by(by)
    );
}

/// A blocked trigger was skipped, and no warning has been logged for it yet.
pub fn run_skipped(label: RunLabel<'_>, reason: SkipReason) {
    run_skipped_behind(label, reason, &HolderName::default());
}

/// Like [`run_skipped`], with the holder that blocked the run.
pub(crate) fn run_skipped_behind(label: RunLabel<'_>, reason: SkipReason, by: &HolderName) {
    label.count(Outcome::Skipped, None);
    run_event!(
        warn, "run.skipped", label,
        { reason = reason.as_str(), holder_job = by.job, holder_host = by.host, holder_run = by.run_id(), },
        "Job {} was skipped: {}{}", scheduled(label.trigger), because(reason.as_str()), blocked_by(by)
    );
}

fn blocked_by(holder: &HolderName) -> String {
    holder.job.as_ref().map_or_default(|_| format!(" It was blocked by {holder}{}.", holder.citation()))
}

/// An offline run or a saved result was recorded after the database became reachable.
pub fn run_recorded(label: RunLabel<'_>, state: &str) {
    run_event!(
        info, "run.recorded", label, { state, },
        "Recorded the run of job {} from the state directory with state {state}.", scheduled(label.trigger)
    );
}

/// The host-local lock cannot be taken for a run, or for a trigger that is due during a database outage.
pub fn host_unlockable(label: RunLabel<'_>, error: &str) {
    run_event!(
        warn, "host.unlockable", label, { reason = error, },
        "Cannot take the host-local lock for job {}. The job relies on its database lock and cannot run while the \
         database is unreachable. Set `daemon.state_dir` to a writable directory. Cause: {}",
        scheduled(label.trigger), with_period(error)
    );
}

/// No host could claim the trigger in time.
pub fn run_missed(label: RunLabel<'_>, reason: &str) {
    run_missed_behind(label, reason, &HolderName::default());
}

/// Like [`run_missed`], with the holder that blocked the run.
pub(crate) fn run_missed_behind(label: RunLabel<'_>, reason: &str, by: &HolderName) {
    label.count(Outcome::Missed, None);
    run_event!(
        warn, "run.missed", label, { reason, holder_job = by.job, holder_host = by.host, holder_run = by.run_id(), },
        "Job {} was missed: {}{}", scheduled(label.trigger), because(reason), blocked_by(by)
    );
}

/// A claimed run was requeued without being started. Any eligible host may claim it.
pub fn run_given_back(label: RunLabel<'_>, reason: &str) {
    run_event!(
        warn, "run.given_back", label, { reason, },
        "Job {} was not started and is requeued for any eligible host: {}", scheduled(label.trigger), because(reason)
    );
}

pub(crate) fn retry_unqueued(label: RunLabel<'_>, error: &str) {
    run_event!(
        warn, "run.retry_unqueued", label, { reason = error, },
        "Cannot queue the retry of job {}: {}", scheduled(label.trigger), with_period(error)
    );
}

/// `problem` names the file and the consequence.
pub(crate) fn offline_file_failed(problem: &str, error: &str) {
    event!(warn, "offline.file_failed", { reason = error, }, "{problem} Cause: {}", with_period(error));
}

/// The result could not be written. Recovery records the run as lost, unless the next daemon writes the saved result first.
pub fn run_unrecorded(label: RunLabel<'_>, error: &str) {
    run_event!(
        error, "run.unrecorded", label, { reason = error, },
        "Cannot record the result of job {}. The run will count as lost when its lease expires, unless a daemon on this \
         host has recorded the result from the state directory by then. Cause: {}",
        scheduled(label.trigger), with_period(error)
    );
}

/// The result was discarded because the run already has one or belongs to another host.
pub fn run_second_result(label: RunLabel<'_>) {
    run_event!(
        warn,
        "run.second_result",
        label,
        {},
        "Discarded this host's result for job {}: the run already has a result or belongs to another host.",
        scheduled(label.trigger)
    );
}

/// Logs `run.missed` for a range of triggers that are not recorded individually.
pub fn triggers_missed(job: &JobName, from: DateTime<Utc>, to: DateTime<Utc>, count: u64, reason: MissedReason) {
    metrics::triggers_missed(job.as_str(), count);
    event!(warn, "run.missed", {
        job = job.as_str(), from = at(from), to = at(to), count, reason = reason.as_str(),
    }, "Job {job} missed {}: {}", trigger_range(from, to, count), because(reason.as_str()));
}

/// Logs `run.left_out` for a range of triggers that fell in a pause or a blackout.
pub fn triggers_left_out(job: &JobName, from: DateTime<Utc>, to: DateTime<Utc>, count: u64, reason: MissedReason) {
    event!(info, "run.left_out", {
        job = job.as_str(), from = at(from), to = at(to), count, reason = reason.as_str(),
    }, "Job {job} skipped {}: {}", trigger_range(from, to, count), because(reason.as_str()));
}

/// A successful run made a downstream job due.
pub fn run_followed(label: RunLabel<'_>, follower: &JobName, run: RunId) {
    run_event!(
        info, "run.followed", label, { follower = follower.as_str(), next = %run, },
        "Job {} triggered downstream job {follower}.", scheduled(label.trigger)
    );
}
