//! The arguments and results of the calls that end a run: finish, retry and recovery.

use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use crate::job::JobName;
use crate::lock::{FencingToken, Owner, Resource};
use crate::trigger::{RunId, RunState, Trigger};

/// Proof that a run belongs to the caller. A write takes effect only if all fields match.
#[derive(Clone, Debug)]
pub struct RunKey {
    /// The run's ID.
    pub run: RunId,
    /// The owner of the run's lock.
    pub owner: Owner,
    /// The name of the run's lock.
    pub resource: Resource,
    /// The fencing token of the grant.
    pub token: FencingToken,
}

/// The result of a run, as its host reports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunResult {
    /// The final state.
    pub state: RunState,
    /// The exit code, if the process exited.
    pub exit_code: Option<i32>,
    /// The signal that terminated the process, if any.
    pub signal: Option<i32>,
    /// An explanation, if the state alone is not enough.
    pub reason: Option<String>,
    /// When the process started, by this host's estimate of the database's clock.
    pub started_at: Option<DateTime<Utc>>,
    /// When the run ended, by the same clock.
    pub finished_at: DateTime<Utc>,
    /// The last lines of output.
    pub output_tail: Option<String>,
    /// The user and system CPU time of all processes, with millisecond precision.
    pub cpu: Option<Duration>,
    /// The peak resident memory of the largest process or, with cgroup limits, of the whole tree, in KiB.
    pub memory_peak_kib: Option<u64>,
}

/// A job that lists the finishing job in its `after` setting.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DownstreamJob {
    /// The ID for the downstream run, if one is created.
    pub run: RunId,
    /// The downstream job's name.
    pub job: JobName,
    /// All jobs that must succeed for the same scheduled time and target, including the finishing one.
    pub upstreams: Vec<JobName>,
    /// The lock that the downstream run needs.
    pub resource: Resource,
    /// How long the downstream run may wait for a host.
    pub start_deadline: Duration,
    /// The number of reruns allowed after a crash.
    pub reruns_left: u32,
}

/// The result of [`Store::finish`](crate::store::Store::finish).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finished {
    /// Whether the run's result was stored.
    pub recorded: Recorded,
    /// The state in which the lock was found.
    pub lock: LockAtEnd,
    /// The downstream runs that this success queued.
    pub followed: Vec<(JobName, RunId)>,
}

/// Whether a run's result was stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recorded {
    /// The result was stored.
    Yes,
    /// The result was stored, but recovery had already marked and reported the run as lost. If the result is itself a
    /// loss, only its details were stored.
    AfterLoss,
    /// The run does not belong to the caller, or already has a different result.
    No,
}

/// The result of [`Store::retry`](crate::store::Store::retry).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retried {
    /// The failure was recorded, and the caller owns the next attempt under the same lease. Also returned when the call
    /// is repeated.
    Claimed {
        /// The number of the next attempt.
        attempt: u32,
    },
    /// Cancellation of the run was requested. Nothing was written.
    Cancelled,
    /// The caller no longer owns the run or its lock. Nothing was written.
    Gone,
}

/// The state of a run's lock when the run finished.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LockAtEnd {
    /// The run held the lock to the end, and has released it.
    Released,
    /// The lock had expired but was not taken over. It is now released.
    Expired,
    /// The lock no longer belonged to the run.
    Gone,
    /// The lock had been force-released, and became free when the run finished. The text gives the user and reason.
    Forced(String),
    /// Like [`Self::Forced`], but the lock became free earlier, so another holder may have overlapped with the run.
    ForcedBefore(String),
}

/// An active run that recovery found without a live lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostRun {
    /// The run's ID.
    pub run: RunId,
    /// The run's trigger.
    pub trigger: Trigger,
    /// The attempt number, starting at 1.
    pub attempt: u32,
    /// The host that had claimed the run.
    pub host: String,
    /// The name of the run's lock.
    pub resource: Resource,
    /// The fencing token of the grant.
    pub token: FencingToken,
    /// The stored reason: `lease_expired`, followed by any cancellation request, or the forced release.
    pub reason: String,
    /// Whether the lock was force-released.
    pub is_forced: bool,
    /// The time from the claim until the run was marked as lost.
    pub held: Duration,
    /// The rerun that was queued, if any.
    pub rerun: Option<RunId>,
}

/// A waiting run that no host claimed in time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OverdueRun {
    /// The run's ID.
    pub run: RunId,
    /// The run's trigger.
    pub trigger: Trigger,
    /// The attempt number, starting at 1.
    pub attempt: u32,
    /// The lock that the run needed.
    pub resource: Resource,
    /// The final state: skipped or missed.
    pub state: RunState,
    /// The stored reason.
    pub reason: String,
}

/// Encodes the downstream jobs as an SQL parameter. Returns `None` if there are none or the run did not succeed.
pub(super) fn downstream_json(
    result: &RunResult,
    downstream: &[DownstreamJob],
    encode: impl Fn(&str) -> String,
) -> Option<String> {
    if result.state != RunState::Succeeded || downstream.is_empty() {
        return None;
    }
    let as_json = |job: &DownstreamJob| {
        serde_json::json!({
            "run": job.run.to_string(),
            "job": job.job.as_str(),
            "upstreams": job.upstreams.iter().map(JobName::as_str).collect::<Vec<_>>(),
            "resource": encode(job.resource.as_str()),
            "start_deadline_ms": i64::try_from(job.start_deadline.as_millis()).unwrap_or(i64::MAX),
            "reruns_left": i32::try_from(job.reruns_left).unwrap_or(i32::MAX),
        })
    };
    Some(serde_json::Value::Array(downstream.iter().map(as_json).collect()).to_string())
}
