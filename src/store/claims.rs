//! The arguments and results of claims.
//!
//! A claim is a host's attempt to become the one that runs a trigger. See [`Store::claim`](crate::store::Store::claim).

use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use super::locks::{Grant, Holder};
use crate::clock::Expected;
use crate::fleet::{HostName, InstanceId};
use crate::lock::{Owner, Resource, Ttl};
use crate::trigger::{ManualDetails, RunId, RunState, SkipReason, Trigger, TriggerKind};

/// The daemon that makes a claim, and the lock that it requests.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Claimant {
    /// The host's name.
    pub host: HostName,
    /// The daemon instance.
    pub instance: InstanceId,
    /// The lock owner generated for this run.
    pub owner: Owner,
    /// The lock to acquire.
    pub resource: Resource,
    /// How long the lock stays valid unless renewed.
    pub ttl: Ttl,
    /// See [`Acquire::expected_now`](super::Acquire::expected_now).
    #[serde(skip)]
    pub expected_now: Option<Expected>,
}

/// One host's request to run one trigger.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Claim {
    /// The ID for the new run. A claim with the same ID is treated as a repetition, not as a competitor.
    pub run: RunId,
    /// The trigger to run.
    pub trigger: Trigger,
    /// The attempt number, starting at 1.
    pub attempt: u32,
    /// What caused the run.
    pub kind: TriggerKind,
    /// The claiming daemon and its lock.
    pub claimant: Claimant,
    /// What to do if the lock is held.
    pub when_held: WhenHeld,
    /// How long the run may wait for a host if it is requeued.
    pub start_deadline: Duration,
    /// The number of reruns allowed after a crash.
    pub reruns_left: u32,
}

/// What a claim does if the lock is held. Corresponds to the job's `overlap` setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WhenHeld {
    /// Record the run as skipped.
    Skip,
    /// Queue the run for at most this long.
    Wait(Duration),
    /// Request cancellation of the holder and queue the run for at most this long. This supersedes runs that were
    /// already waiting, and further attempts at older scheduled triggers.
    ///
    /// Applies only if the holder is a run of the same job and target whose trigger is not later. Otherwise the run is
    /// skipped.
    Replace(Duration),
}

/// The result of [`Store::claim`](crate::store::Store::claim).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Claimed {
    /// The caller holds the lock and must run the job. Also returned when a granted claim is repeated.
    Granted(Grant),
    /// The trigger already has a run. This is the normal result on all hosts but one.
    AlreadyClaimed {
        /// The existing run.
        run: RunId,
        /// The run's host, if it has one.
        host: Option<String>,
        /// The run's state.
        state: RunState,
    },
    /// The run was recorded, but is blocked because the lock is held.
    Held {
        /// The holder. `None` if the claim is a repetition, if a takeover was refused because of a clock step, or if the
        /// lock is passing to an earlier waiter.
        holder: Option<Holder>,
        /// Whether the run was skipped or queued.
        became: BlockedOutcome,
    },
    /// The scheduled time has not come by the database's clock, and nothing was written. A claim up to a second early
    /// gets this result only if the lock is held or the job is paused, since either may end in time.
    ///
    /// Also returned instead of a skip while the lock is free but reserved for a waiter, which may turn out to be dead.
    TooEarly {
        /// How long to wait before repeating the claim.
        by: Duration,
    },
    /// The job is paused.
    Paused,
    /// The host is drained. Other hosts can still claim the trigger.
    Drained,
    /// Grants are suspended after a restore, because jobs may still run under locks that the backup does not contain.
    Restored,
    /// The trigger is older than the retained history, so a duplicate could not be detected.
    Forgotten,
    /// Catch-up has already accounted for the trigger and recorded it as missed.
    Settled,
    /// The claim reached the database after the caller's timeout, and nothing was written.
    TooLate,
}

/// What happened to a run whose lock was held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlockedOutcome {
    /// The run was skipped.
    Skipped(SkipReason),
    /// The run is queued for any eligible host.
    Waiting {
        /// When it stops waiting, by the database's clock.
        until: DateTime<Utc>,
    },
    /// The run is queued, and cancellation of the holder was requested.
    Replacing {
        /// When it stops waiting, by the database's clock.
        until: DateTime<Utc>,
    },
}

/// The result of [`Store::take`](crate::store::Store::take) or [`Store::adopt`](crate::store::Store::adopt).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Taken {
    /// The caller holds the lock and must run the job.
    Granted(Grant),
    /// The lock is still held. The run keeps waiting.
    Held(Holder),
    /// The run keeps waiting for another reason: a clock step, a pause, a drain, a recent restore, an older catch-up
    /// run, an earlier waiter, or a start time that has not come.
    NotNow,
    /// The run was waiting to replace another, but a newer trigger of its job now holds the lock or waits for it.
    Skipped(SkipReason, Holder),
    /// The run is no longer waiting.
    Gone,
}

/// A queued run that any eligible host can claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitingRun {
    /// The run's ID.
    pub run: RunId,
    /// The run's trigger.
    pub trigger: Trigger,
    /// The attempt number, starting at 1.
    pub attempt: u32,
    /// What caused the run.
    pub kind: TriggerKind,
    /// When the run was created.
    pub since: DateTime<Utc>,
    /// When the run stops waiting.
    pub wait_until: DateTime<Utc>,
    /// The number of attempts so far, including this one, that were retries.
    pub retries: u32,
    /// The additional inputs, if the trigger is manual.
    pub manual: ManualDetails,
}
