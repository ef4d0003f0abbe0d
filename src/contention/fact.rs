//! The input of a [`Tally`](super::Tally): observations about locks, from the database or from logs.

use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::trigger::{Reason, ReasonCode, RunState};

/// One observation about a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact {
    /// The lock is or was held.
    Held(Hold),
    /// A run was requeued before it started, so its time does not count as holding the lock.
    GivenBack {
        /// The lock's name.
        lock: String,
        /// The hold's fencing token.
        token: i64,
        /// The requeued run. An earlier attempt under the same token may have run.
        run: Option<String>,
    },
    /// A new holder took over an expired lock.
    TakenOver {
        /// The lock's name.
        lock: String,
        /// The new holder's token.
        token: i64,
        /// The expired holder's token.
        from: i64,
    },
    /// A lease was not renewed in time. A takeover, or a run lost through expiry, also implies this.
    Expired {
        /// The lock's name.
        lock: String,
        /// The hold's fencing token.
        token: i64,
    },
    /// The lock was force-released.
    TakenAway {
        /// The lock's name.
        lock: String,
        /// The evicted holder's token.
        token: i64,
        /// Who released it and why. Empty if that is no longer recorded.
        why: String,
    },
    /// A run was lost.
    Lost(Loss),
    /// A trigger was blocked by another holder.
    HeldOff(LockConflict),
    /// A run ended without ever getting its lock.
    Closed {
        /// The run ID.
        run: String,
        /// When it ended.
        at: DateTime<Utc>,
        /// Its final state.
        state: RunState,
        /// The reason code.
        reason: String,
    },
}

/// An ad hoc command that runs under a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Command {
    /// The user who started it.
    pub user: String,
    /// The program.
    pub program: String,
    /// Its process ID, if it was started.
    pub pid: Option<i32>,
}

/// What one observation shows about a hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// The lock's name.
    pub lock: String,
    /// The fencing token.
    pub token: i64,
    /// The holder's host, or the owner's name if the owner is not a host.
    pub host: Option<String>,
    /// The job, if a run holds the lock.
    pub job: Option<String>,
    /// The command, if an ad hoc command holds the lock.
    pub command: Option<Command>,
    /// The run ID. Each retry under the same token has its own.
    pub run: Option<String>,
    /// When the hold began, if this observation shows it.
    pub from: Option<DateTime<Utc>>,
    /// When the hold ended, if this observation shows it.
    pub end: Option<HoldEnd>,
}

/// The end of a hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HoldEnd {
    /// When it ended.
    pub at: DateTime<Utc>,
    /// The total time held, if it was measured.
    pub held: Option<Duration>,
}

/// A run that was lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The lock's name.
    pub lock: String,
    /// The run's fencing token.
    pub token: i64,
    /// The run ID.
    pub run: String,
    /// The job's name.
    pub job: String,
    /// The host that was running it.
    pub host: Option<String>,
    /// When the loss was detected.
    pub at: DateTime<Utc>,
    /// The reason code.
    pub reason: String,
}

impl Loss {
    pub(super) fn is_by_expiry(&self) -> bool {
        Reason::parse(&self.reason).begins_with(ReasonCode::LeaseExpired)
    }
}

/// An observation that a trigger found its lock held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockConflict {
    /// The lock's name.
    pub lock: String,
    /// The blocked run's ID.
    pub run: String,
    /// The job's name.
    pub job: String,
    /// The scheduled time.
    pub scheduled_at: Option<DateTime<Utc>>,
    /// When it was blocked.
    pub at: DateTime<Utc>,
    /// The lock's holder at that time.
    pub by: Blocker,
    /// When it got the lock, if this observation shows it.
    pub granted_at: Option<DateTime<Utc>>,
}

/// The holder that blocked a trigger.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Blocker {
    /// The run ID, if a run held the lock.
    pub run: Option<String>,
    /// The job's name, if known.
    pub job: Option<String>,
    /// The command, if an ad hoc command held the lock.
    pub command: Option<Command>,
    /// The user who force-released the lock, if it was not yet free after that.
    pub forced_by: Option<String>,
    /// The holder's host, or the owner's name if the owner is not a host.
    pub host: Option<String>,
    /// How long the lock had been held.
    pub held: Option<Duration>,
    /// The time left on the lease.
    pub left: Option<Duration>,
}
