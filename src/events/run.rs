use std::time::Duration;

use chrono::{DateTime, Utc};

use super::folding::{Failure, say};
use super::wording::{because, count_of, processes, scheduled, with_period};
use super::{at, event, human, ms};
use crate::lock::{FencingToken, Resource};
use crate::metrics::{self, Outcome};
use crate::trigger::{EndingSignal, MissedReason, RunId, SkipReason, Trigger};

/// Which run an event is about.
#[derive(Clone, Copy, Debug)]
pub struct RunLabel<'a> {
    /// Its trigger.
    pub trigger: &'a Trigger,
    /// Its name.
    pub run: RunId,
    /// Which attempt.
    pub attempt: u32,
    /// Its lock.
    pub lock: &'a Resource,
    /// Its lock's token; `None` before it has one.
    pub token: Option<FencingToken>,
}

/// How a run ended.
#[derive(Clone, Debug)]
pub struct RunEnded<'a> {
    /// How long its process ran.
    pub duration: Duration,
    /// The exit code.
    pub exit_code: Option<i32>,
    /// The signal that ended it.
    pub signal: Option<i32>,
    /// Why, where the code doesn't say.
    pub reason: Option<&'a str>,
}

impl RunLabel<'_> {
    fn count(&self, outcome: Outcome, took: Option<Duration>) {
        metrics::run_ended(self.trigger.job.as_str(), outcome, took);
    }
}

impl RunEnded<'_> {
    /// `None` if there was no process.
    fn took(&self) -> Option<Duration> {
        (self.exit_code.is_some() || self.signal.is_some()).then_some(self.duration)
    }

    fn how(&self) -> String {
        match (self.exit_code, self.signal, self.reason) {
            (_, _, Some(reason)) => because(reason),
            (Some(code), ..) => format!("exit code {code}."),
            (None, Some(signal), None) => format!("terminated by {}.", EndingSignal(signal)),
            (None, None, None) => "it never started.".to_owned(),
        }
    }
}

/// What becomes of a run that was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterLoss {
    /// It is run again, as this run.
    Rerun(RunId),
    /// That was all.
    NotRerun,
    /// That was all of a job that is run again: it has been so often, or somebody wanted it stopped.
    NoRerunLeft {
        /// How often it may be.
        max: u32,
    },
    /// The teller doesn't know: the tables decide.
    Undecided,
}

/// An event about a run, with the fields that all of them have.
macro_rules! run_event {
    ($level:ident $(target: $target:expr)?, $name:literal, $label:expr, { $($fields:tt)* }, $($sentence:tt)+) => {
        event!($level $(target: $target)?, $name, {
            job = $label.trigger.job.as_str(), run = %$label.run, scheduled_at = at($label.trigger.scheduled_at),
            attempt = $label.attempt, lock = $label.lock.as_str(), token = $label.token.map(FencingToken::get),
            $($fields)*
        }, $($sentence)+)
    };
}
pub(super) use run_event;

/// Another host has this trigger: the normal case on all hosts but one.
pub fn run_claimed_elsewhere(trigger: &Trigger, other: RunId, by: Option<&str>) {
    event!(debug, "run.claimed_elsewhere", {
        job = trigger.job.as_str(), run = %other, scheduled_at = at(trigger.scheduled_at), holder_host = by,
    }, "Job {} is already {}.", scheduled(trigger),
        by.map_or_else(|| "recorded, but no host has claimed it yet".to_owned(), |by| format!("claimed by host {by}")));
}

/// The process is there.
pub fn run_started(label: RunLabel<'_>, late: Option<Duration>, kind: &str, pid: i32) {
    // A later attempt waited for the one before.
    metrics::run_started(late.filter(|_| label.attempt == 1));
    run_event!(
        info, "run.started", label,
        { late_ms = late.map(ms), trigger = kind, pid, },
        "Job {} started.", label.trigger.job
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
        warn, "run.left_behind", label,
        { processes = count, names = names.join(" "), },
        "Job {} had exited but still had {} running ({}) {when}.",
        label.trigger.job, processes(count), names.join(", ")
    );
}

/// Processes of it were killed and don't die; its lock is renewed until they have.
pub fn run_unkillable(label: RunLabel<'_>, names: &[String], count: usize) {
    run_event!(
        error, "run.unkillable", label,
        { processes = count, names = names.join(" "), },
        "Job {} still has {} ({}) after SIGKILL. Lock {} stays held until no process remains. \
         Check for hung I/O, such as an unresponsive network mount.",
        label.trigger.job, processes(count), names.join(", "), label.lock
    );
}

/// Its shim is gone without a word, or nobody listens to it any more, and nobody can say when its last process is gone.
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

/// It ended well.
pub fn run_succeeded(label: RunLabel<'_>, ended: &RunEnded<'_>) {
    label.count(Outcome::Succeeded, ended.took());
    run_event!(
        info, "run.succeeded", label,
        { duration_ms = ms(ended.duration), exit_code = ended.exit_code, },
        "Job {} succeeded after {}.", label.trigger.job, human(ended.duration)
    );
}

/// It ended badly, or could not be started.
pub fn run_failed(label: RunLabel<'_>, ended: &RunEnded<'_>) {
    label.count(Outcome::Failed, ended.took());
    run_event!(
        error, "run.failed", label,
        {
            duration_ms = ms(ended.duration), exit_code = ended.exit_code, signal = ended.signal,
            reason = ended.reason,
        },
        "Job {} failed after {}: {}", label.trigger.job, human(ended.duration), ended.how()
    );
}

/// It took longer than its `timeout` and was stopped.
pub fn run_timed_out(label: RunLabel<'_>, ended: &RunEnded<'_>) {
    label.count(Outcome::TimedOut, ended.took());
    run_event!(
        error, "run.timed_out", label,
        {
            duration_ms = ms(ended.duration), exit_code = ended.exit_code, signal = ended.signal,
            reason = ended.reason,
        },
        "Job {} exceeded its `timeout` and was stopped after {}.", label.trigger.job, human(ended.duration)
    );
}

/// It was stopped on purpose.
pub fn run_cancelled(label: RunLabel<'_>, ended: &RunEnded<'_>) {
    label.count(Outcome::Cancelled, ended.took());
    // For a running job, `drained` means a shutdown: draining a host lets its jobs finish.
    let why = match ended.reason {
        Some("drained") => "the daemon is shutting down.".to_owned(),
        reason => because(reason.unwrap_or("cancelled")),
    };
    run_event!(
        warn, "run.cancelled", label,
        {
            duration_ms = ms(ended.duration), exit_code = ended.exit_code, signal = ended.signal,
            reason = ended.reason,
        },
        "Job {} was stopped after {}: {why}", label.trigger.job, human(ended.duration)
    );
}

/// Somebody cancelled it while it waited: it has never run.
pub fn run_withdrawn(label: RunLabel<'_>, reason: &str) {
    label.count(Outcome::Cancelled, None);
    run_event!(
        warn, "run.cancelled", label, { reason, },
        "Job {} was waiting and will not start: {}", scheduled(label.trigger), because(reason)
    );
}

/// Somebody triggered it by hand, and this host has claimed it.
pub fn run_requested(label: RunLabel<'_>, by: &str, reason: Option<&str>) {
    run_event!(
        info, "run.requested", label, { by, reason, },
        "Job {} was requested by {by}.", scheduled(label.trigger)
    );
}

/// Somebody wants it stopped, or a newer trigger of its job; it gets TERM, its grace and KILL.
pub fn run_stop_asked(run: RunId, reason: &str) {
    event!(info, "run.stop_asked", { run = %run, reason, }, "Stopping run {run}: {}", with_period(reason));
}

/// A failed run is tried again after a pause; this is the next attempt.
pub fn run_retrying(label: RunLabel<'_>, pause: Duration) {
    run_event!(
        warn, "run.retrying", label,
        { pause_ms = ms(pause), },
        "Retrying job {} in {} (attempt {}).", label.trigger.job, human(pause), label.attempt
    );
}

/// Its lease ended before it did, or its host died. `held` is the time from its claim until it was counted as lost, where
/// that is known: it may never have started, and then nothing else says when it had its lock.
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
        error, "run.lost", label,
        { holder_host = on_host, held_ms = held.map(ms), reason, rerun, },
        "Job {} was lost on host {on_host} and may have done only part of its work. {next}. Cause: {}",
        scheduled(label.trigger), because(reason)
    );
}

/// It was held off, of which [`lock_contended`](super::lock_contended) has warned, and is over as its job has it: its end
/// alone is no warning.
pub fn run_skipped_as_said(label: RunLabel<'_>, reason: SkipReason) {
    label.count(Outcome::Skipped, None);
    run_event!(
        info, "run.skipped", label, { reason = reason.as_str(), },
        "Job {} was skipped: {}", scheduled(label.trigger), because(reason.as_str())
    );
}

/// It was held off and is over, and nothing was said of it yet.
pub fn run_skipped(label: RunLabel<'_>, reason: SkipReason) {
    label.count(Outcome::Skipped, None);
    run_event!(
        warn, "run.skipped", label, { reason = reason.as_str(), },
        "Job {} was skipped: {}", scheduled(label.trigger), because(reason.as_str())
    );
}

/// It has run while this host did not reach the database, which knows of it now.
pub fn run_recorded(label: RunLabel<'_>, state: &str) {
    run_event!(
        info, "run.recorded", label,
        { state, },
        "Recorded the offline run of job {} in the database with state {state}.", scheduled(label.trigger)
    );
}

/// The host's own lock can't be had for a run, or for a trigger that is due while the database is away.
pub fn host_unlockable(label: RunLabel<'_>, error: &str) {
    run_event!(
        warn, "host.unlockable", label,
        { reason = error, },
        "Cannot take the host-local lock for job {}. The job relies on its database lock and cannot run while the \
         database is unreachable. Set `daemon.state_dir` to a writable directory. Cause: {}",
        scheduled(label.trigger), with_period(error)
    );
}

/// Nobody could take it in time.
pub fn run_missed(label: RunLabel<'_>, reason: &str) {
    label.count(Outcome::Missed, None);
    run_event!(
        warn, "run.missed", label, { reason, },
        "Job {} was missed: {}", scheduled(label.trigger), because(reason)
    );
}

/// A claim was given back before anything was started; any host may take it.
pub fn run_given_back(label: RunLabel<'_>, reason: &str) {
    run_event!(
        warn, "run.given_back", label, { reason, },
        "Job {} was not started and is requeued for any eligible host: {}", scheduled(label.trigger), because(reason)
    );
}

/// The end of a run could not be written; recovery will count it as lost.
pub fn run_unrecorded(label: RunLabel<'_>, error: &str) {
    run_event!(
        error, "run.unrecorded", label, { reason = error, },
        "Cannot record the result of job {}. The run will count as lost when its lease expires. Cause: {}",
        scheduled(label.trigger), with_period(error)
    );
}

/// Another end of it was recorded before this one.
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

/// Triggers that are over without a row each.
pub fn triggers_missed(
    job: &crate::job::JobName,
    from: DateTime<Utc>,
    to: DateTime<Utc>,
    count: u64,
    reason: MissedReason,
) {
    metrics::triggers_missed(job.as_str(), count);
    event!(warn, "run.missed", {
        job = job.as_str(), from = at(from), to = at(to), count, reason = reason.as_str(),
    }, "Job {job} missed {}: {}", trigger_range(from, to, count), because(reason.as_str()));
}

/// Triggers that a pause or a blackout took: as somebody wanted.
pub fn triggers_left_out(
    job: &crate::job::JobName,
    from: DateTime<Utc>,
    to: DateTime<Utc>,
    count: u64,
    reason: MissedReason,
) {
    event!(info, "run.left_out", {
        job = job.as_str(), from = at(from), to = at(to), count, reason = reason.as_str(),
    }, "Job {job} skipped {}: {}", trigger_range(from, to, count), because(reason.as_str()));
}

fn trigger_range(from: DateTime<Utc>, to: DateTime<Utc>, count: u64) -> String {
    let triggers = count_of(count, "trigger");
    if from == to {
        format!("{triggers} at {}", at(from))
    } else {
        format!("{triggers} from {} to {}", at(from), at(to))
    }
}

/// The success of one job has made another one due.
pub fn run_followed(label: RunLabel<'_>, follower: &crate::job::JobName, run: RunId) {
    run_event!(
        info, "run.followed", label,
        { follower = follower.as_str(), next = %run, },
        "Job {} triggered downstream job {follower}.", scheduled(label.trigger)
    );
}

/// A command has told how a job fares.
pub fn notice_sent(job: &crate::job::JobName, what: &str) {
    event!(info, "notice.sent", { job = job.as_str(), notice = what, }, "Ran the `{what}` command of job {job}.");
}

/// Nobody was told how a job fares, or not well.
pub fn notice_failed(job: &crate::job::JobName, why: &str) {
    say(Failure::Notice { job: job.to_string(), reason: why.to_owned() });
}

/// Of what ended of a job more waited to be told than may; the oldest is told no more.
pub fn notice_dropped(job: &crate::job::JobName) {
    event!(error, "notice.dropped", {
        job = job.as_str(),
    }, "Dropped the oldest notification for job {job} because too many are queued. Check whether its `on_failure` or \
        `on_recovery` command is slow.");
}

/// A monitoring service was not reached. What its address holds after the host is as good as a password.
pub fn ping_failed(job: &crate::job::JobName, service: &str, why: &str) {
    say(Failure::Ping { job: job.to_string(), service: service.to_owned(), reason: why.to_owned() });
}
