//! Queries about the past: who held a lock, which runs it blocked, and what happened to a trigger.

pub(super) mod queries;

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use super::history::{MissedRow, RunRow};
use super::holds::CommandHolder;
use super::stand_ins::StandIn;
use crate::fleet::{HostName, InstanceId};
use crate::lock::{FencingToken, PublicOwner};
use crate::trigger::{RunId, RunState, Target};

/// How far before the start of a period queries look for runs that ended within it.
const LONG_RUN: TimeDelta = TimeDelta::days(1);

/// A run that held a lock or was blocked by one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockUse {
    /// The run's ID.
    pub run: RunId,
    /// The job's name, which may no longer be configured.
    pub job: String,
    /// The scheduled time.
    pub scheduled_at: DateTime<Utc>,
    /// The name of the run's lock.
    pub resource: String,
    /// The fencing token, if the lock was granted.
    pub token: Option<FencingToken>,
    /// The host that claimed the run.
    pub host: Option<String>,
    /// The run's state.
    pub state: RunState,
    /// When the run was created or, if it was blocked after a delay or behind its own backlog, when that wait began.
    pub created_at: DateTime<Utc>,
    /// When the lock was granted.
    pub claimed_at: Option<DateTime<Utc>>,
    /// When the run ended.
    pub finished_at: Option<DateTime<Utc>>,
    /// For a lost run, when its lock expired. `None` if the lock had a new holder when the loss was detected.
    pub expired_at: Option<DateTime<Utc>>,
    /// An explanation of the state.
    pub reason: Option<String>,
    /// The token of the expired grant that this run took over.
    pub taken_from: Option<FencingToken>,
    /// The holder that blocked the run.
    pub held: Option<HeldBy>,
}

/// The holder that blocked a run. Rows written by older versions have only the run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HeldBy {
    /// The blocking run, if the holder was a run.
    pub run: Option<RunId>,
    /// The blocking run's job, while that run is in the history.
    pub job: Option<String>,
    /// The holder's host, the label of an HTTP client, or else the whole owner string.
    pub host: Option<String>,
    /// The name of the held lock, which can differ from the blocked job's lock.
    pub resource: Option<String>,
    /// When the holder acquired the lock. `None` for a waiter for all slots.
    pub since: Option<DateTime<Utc>>,
    /// The time that remained until the lock's expiry.
    pub left: Option<Duration>,
    /// The blocking command, if the holder was an ad hoc command.
    pub holding: Option<CommandHolder>,
    /// The user who force-released the lock, if the holder was the resulting placeholder.
    pub forced_by: Option<String>,
}

impl HeldBy {
    /// Whether this is a waiter for all slots, which blocked the run without holding any. It has no lease.
    pub(crate) fn is_waiter(&self) -> bool {
        self.since.is_none() && self.left.is_some()
    }

    /// Whether this is a retry that blocked the run while it waited without the lock, and so without a host.
    pub(crate) fn is_waiting_retry(&self) -> bool {
        self.run.is_some() && self.host.is_none() && self.since.is_some() && self.forced_by.is_none()
    }

    /// Returns this run or command as a waiter for all slots. A run has no host while it waits.
    pub(crate) fn into_waiter(self) -> Self {
        let host = self.holding.as_ref().map(|command| command.host.to_string());
        Self { host, since: None, left: Some(Duration::ZERO), ..self }
    }
}

/// A period in which a lock was held by something other than a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HoldRow {
    /// The name of the lock.
    pub resource: String,
    /// The owner, without its secret.
    pub owner: PublicOwner,
    /// The fencing token of the grant.
    pub token: FencingToken,
    /// When the lock was acquired.
    pub acquired_at: DateTime<Utc>,
    /// When the hold ended. `None` if it continues or its end was not recorded.
    pub ended_at: Option<DateTime<Utc>>,
    /// How the hold ended, such as `expired` or `forced`.
    pub ending: Option<String>,
    /// The user and reason, if the lock was force-released.
    pub forced: Option<String>,
    /// The command, if the holder was an ad hoc command.
    pub holding: Option<CommandHolder>,
}

/// A run, with details that history listings omit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// The run.
    pub row: RunRow,
    /// The daemon instance that claimed the run.
    pub instance: Option<InstanceId>,
    /// When the run was created or, if it was blocked after a delay or behind its own backlog, when that wait began.
    pub created_at: DateTime<Utc>,
    /// The holder that blocked the run.
    pub held: Option<HeldBy>,
}

/// A range of triggers that did not run, with the pause that caused it, if any.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RangeAt {
    /// The range.
    pub range: MissedRow,
    /// The user who paused the job.
    pub paused_by: Option<String>,
    /// The reason that the user gave.
    pub paused_reason: Option<String>,
}

/// The time of a job's last success.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastSuccess {
    /// The job's name. It is not validated, because another version may accept other names.
    pub job: String,
    /// When the run ended, or its scheduled time if it has been pruned.
    pub at: DateTime<Utc>,
}

/// A period in which a daemon could not reach the database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outage {
    /// The daemon's host.
    pub host: HostName,
    /// The daemon instance.
    pub instance: InstanceId,
    /// The start of the outage, by the host's estimate of the database's clock.
    pub from: DateTime<Utc>,
    /// The end of the outage, by the same clock.
    pub to: DateTime<Utc>,
}

/// A job's stored pause, pruning and catch-up state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredJobState {
    /// Whether the job is paused now.
    pub is_paused: bool,
    /// The most recent pause, if any.
    pub pause: Option<PauseDetails>,
    /// The time up to which the job's history has been pruned.
    pub pruned_through: Option<DateTime<Utc>>,
    /// The watermark of each target. The earliest is that of the job as a whole.
    pub caught_up_through: Vec<(Target, DateTime<Utc>)>,
    /// The database's current time.
    pub now: DateTime<Utc>,
}

/// A current or past pause, for display.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PauseDetails {
    /// The user who paused the job.
    pub by: Option<String>,
    /// The reason that the user gave.
    pub reason: Option<String>,
    /// When the pause began.
    pub from: Option<DateTime<Utc>>,
    /// When the pause ends. `None` if it lasts until the job is resumed.
    pub until: Option<DateTime<Utc>>,
}

/// Returns the earliest creation time to scan for runs that ended after `since`. Older runs are found only while they
/// are unfinished.
pub(super) fn scan_start(since: DateTime<Utc>) -> DateTime<Utc> {
    since.checked_sub_signed(LONG_RUN).unwrap_or(DateTime::UNIX_EPOCH)
}

/// Completes `held` from the stored owner and remaining time. Returns `None` if the columns name no blocker.
///
/// `held.host` comes from the blocking run's row and takes precedence over the host in `owner`. A retry that was
/// waiting has no host, wherever it ran later.
pub(super) fn held_by(held: HeldBy, owner: Option<&str>, left_ms: Option<i64>) -> Option<HeldBy> {
    let is_waiting_retry = match owner.and_then(|owner| StandIn::decode(owner, left_ms != Some(0), held.run.is_some()))
    {
        Some(StandIn::ExclusiveWaiter(holding)) => return Some(HeldBy { holding, ..held }.into_waiter()),
        Some(StandIn::WaitingRetry) => true,
        None => false,
    };
    let owner = owner.map(PublicOwner::of);
    let forced_by = owner.as_ref().and_then(PublicOwner::forced_by).map(str::to_owned);
    let owner_host = owner.filter(|_| forced_by.is_none()).map(|owner| owner.describe().into_owned());
    let host = held.host.clone().or(owner_host).filter(|_| !is_waiting_retry);
    let left = left_ms.map(|ms| Duration::from_millis(u64::try_from(ms).unwrap_or_default()));
    let has_blocker = held.run.is_some() || host.is_some() || forced_by.is_some();
    has_blocker.then_some(HeldBy { host, left, forced_by, ..held })
}
