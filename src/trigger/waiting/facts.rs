//! What the decision about a waiting run is made from.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use crate::clock::{Period, Periods};
use crate::fleet::HostName;
use crate::job::Job;
use crate::lock::Resource;
use crate::trigger::{ManualDetails, Origin, RunId, Trigger, TriggerKind};

/// A waiting run, as the database has it at `now`.
#[derive(Clone, Debug)]
pub(crate) struct WaitFacts {
    pub now: DateTime<Utc>,
    pub run: RunId,
    pub trigger: Trigger,
    pub attempt: u32,
    pub kind: TriggerKind,
    pub retries: u32,
    pub manual: ManualDetails,
    /// The lock that the run was last refused or granted, or was created for.
    pub resource: Resource,
    pub created_at: DateTime<Utc>,
    /// When the run became due. For a downstream run, that is when its upstream run ended.
    pub due_at: DateTime<Utc>,
    /// The scheduled time of the first run of its chain or, if that is a manual rerun, the time of the request.
    pub chain_began_at: DateTime<Utc>,
    pub not_before: Option<DateTime<Utc>>,
    pub wait_until: DateTime<Utc>,
    pub start_deadline: Duration,
    /// The registered [`WaitPolicy::lock_wait`](super::WaitPolicy::lock_wait) of its job.
    pub lock_wait: Option<Duration>,
    /// The registered [`WaitPolicy::owed_wait`](super::WaitPolicy::owed_wait) of its job.
    pub owed_wait: Duration,
    pub is_owed: bool,
    /// Whether it is stored as held, and is therefore in no queue. Whether a hold still applies is decided anew.
    pub is_held: bool,
    /// Whether it is stored as being in a queue.
    pub is_queued: bool,
    /// Whether an older owed run of the job must start first.
    pub is_behind: bool,
    /// For an owed run downstream of an on-time trigger, how many such runs of its job are older. Otherwise `None`, as for
    /// a chain that a backfill has held up, which has its own limit.
    pub on_time_runs_ahead: Option<u32>,
    /// For a perishable scheduled run, whether `catch_up_max_runs` owed triggers of its job are waiting.
    pub is_backlog_full: bool,
    /// Only a trigger after this time can supersede the run. It is the latest of its own time, the last edit of the
    /// schedule, and the last trigger that was skipped because it waited. Read only for a run that is held or has expired.
    pub stands_for: DateTime<Utc>,
    /// The only host that may take it, because of `--host` or `same_host`.
    pub required_host: Option<String>,
    /// The hosts that have declined the trigger since it last ran. They may not take the run.
    pub declined_by: Vec<String>,
    /// Its places, oldest first. It has several if the lock of its job has changed.
    pub queues: Vec<QueueEntry>,
    pub overrides_pause: bool,
    /// The job's pauses that have begun, and had not ended by the scheduled time.
    pub pauses: Vec<PauseSpan>,
}

/// A run's place in the queue of a lock.
#[derive(Clone, Debug)]
pub(crate) struct QueueEntry {
    pub lock: Resource,
    pub slots: u32,
    pub since: DateTime<Utc>,
    /// Whether the run could start if it had the lock. It could not while its job is active or has a waiting retry.
    pub is_ready: bool,
}

/// One pause of a job, or several that overlap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PauseSpan {
    pub from: DateTime<Utc>,
    pub until: Option<DateTime<Utc>>,
    /// From this time on it is only a window or a planned pause, which holds owed work. Until then it closes it.
    pub holds_from: Option<DateTime<Utc>>,
}

impl PauseSpan {
    pub(crate) fn period(&self) -> Period {
        self.from..self.until.unwrap_or(DateTime::<Utc>::MAX_UTC)
    }

    /// Whether it closes work that has been due since this time, if it has not ended by then.
    pub(crate) fn closes(&self, due_at: DateTime<Utc>) -> bool {
        self.holds_from.is_none_or(|holds_from| holds_from > self.from.max(due_at))
    }
}

/// The job of a waiting run, as the deciding host has it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Definition<'a> {
    pub job: &'a Job,
    /// Since when the host has had this definition.
    pub loaded_at: DateTime<Utc>,
    /// Whether no live daemon has another one. Otherwise the run is left to the hosts whose definition still wants it.
    pub is_agreed: bool,
    /// The largest `catch_up_max_runs` of the jobs upstream of it that have `catch_up = "all"`, or 0.
    pub upstream_backlog: u32,
}

/// The facts that are read only once a run's deadline has passed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AtDeadline {
    pub blocker: Option<Blocker>,
    /// Whether a host that may take the run is live and not drained.
    pub has_host: bool,
    /// Set if no host has the job enabled.
    pub switched_off: Option<SwitchedOff>,
    /// For a run that `same_host` ties to a host, the last moment so far at which that was in an expected drain.
    pub drained_until: Option<DateTime<Utc>>,
}

impl AtDeadline {
    /// The facts for an enabled job whose hosts are available.
    pub(crate) fn with_host(blocker: Option<Blocker>) -> Self {
        Self { blocker, has_host: true, switched_off: None, drained_until: None }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SwitchedOff {
    Disabled,
    /// The job is in no file, which may be an accident.
    Removed,
}

/// The hosts that may run a declined trigger and have not declined it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RemainingHosts {
    None,
    /// Each is drained, stopping or without a daemon.
    Unavailable,
    Available,
}

/// What keeps a run from getting its lock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Blocker {
    /// Since when the oldest holder has had the lock. `None` if the lock is free but reserved for earlier waiters.
    pub since: Option<DateTime<Utc>>,
    /// Set if the run could start without a backfill. It is the end of the time in which later triggers wait for it.
    pub backfill_until: Option<DateTime<Utc>>,
}

impl WaitFacts {
    pub(crate) fn has_expired(&self) -> bool {
        self.wait_until <= self.now
    }

    /// Returns when a perishable run stops waiting. The stored deadline of a requeued trigger counts from its claim, but
    /// the wait before the claim counts too. A deadline that a wait for the lock has moved stands.
    pub(crate) fn deadline(&self, job: &Job) -> DateTime<Utc> {
        let is_moved = self.queued_at().is_some() || self.wait_until > later(self.due_at, self.start_deadline);
        let due = match self.kind {
            _ if self.is_owed || is_moved => return self.wait_until,
            TriggerKind::Schedule => later(self.trigger.scheduled_at, job.start_delay),
            TriggerKind::Manual => self.trigger.scheduled_at,
            _ => return self.wait_until,
        };
        self.wait_until.min(later(due, self.start_deadline))
    }

    /// Whether neither its target, its required host nor a decline keeps this host from taking the run.
    pub(crate) fn is_for(&self, host: &HostName) -> bool {
        let hosts = [self.trigger.target.as_str(), self.required_host.as_deref().unwrap_or_default()];
        hosts.iter().all(|name| name.is_empty() || *name == host.as_str())
            && self.declined_by.iter().all(|name| name != host.as_str())
    }

    /// Whether neither a delay nor an older run of its job comes first.
    pub(crate) fn is_next(&self) -> bool {
        !self.is_behind && self.not_before.is_none_or(|at| at <= self.now)
    }

    /// Whether this definition accepts the parameters of the run. Another host may have a newer one that does.
    pub(crate) fn has_valid_parameters(&self, job: &Job) -> bool {
        self.trigger.origin == Origin::schedule() || job.validate_with_inherited(&self.manual.parameters).is_ok()
    }

    pub(crate) fn queued_at(&self) -> Option<DateTime<Utc>> {
        self.queues.first().map(|entry| entry.since)
    }

    /// Returns the lock that the run waits for, and its limit.
    pub(crate) fn lock(&self) -> (&Resource, u32) {
        self.queues.last().map_or((&self.resource, 1), |entry| (&entry.lock, entry.slots))
    }

    /// Returns the time this long after `now`.
    pub(super) fn after(&self, duration: Duration) -> DateTime<Utc> {
        later(self.now, duration)
    }

    pub(super) fn paused_time(&self) -> Periods {
        self.pauses.iter().map(PauseSpan::period).collect()
    }
}

/// Saturates at a century, which both databases can store.
pub(crate) fn later(time: DateTime<Utc>, by: Duration) -> DateTime<Utc> {
    time + TimeDelta::from_std(by).unwrap_or(TimeDelta::MAX).min(TimeDelta::days(36_500))
}

/// Returns when the first trigger after `scheduled_at` is due that no pause stops.
pub(crate) fn next_due(job: &Job, mut scheduled_at: DateTime<Utc>, paused: &Periods) -> Option<DateTime<Utc>> {
    loop {
        let due = job.schedule.next_after(scheduled_at)? + job.start_delay;
        match paused.containing(due) {
            None => return Some(due),
            Some(pause) if pause.end == DateTime::<Utc>::MAX_UTC => return None,
            // A trigger that is due at the end of a pause runs.
            Some(pause) => scheduled_at = pause.end - job.start_delay - TimeDelta::nanoseconds(1),
        }
    }
}
