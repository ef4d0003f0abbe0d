//! Forced release, with which an operator takes a lock from its holder.

use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::{Store, StoreError};
use crate::lock::{Owner, PublicOwner, Resource};
use crate::trigger::RunId;

/// A request to force-release a lock.
#[derive(Clone, Debug)]
pub struct ForcedRelease {
    /// The ID for the request that cancels the holder's run.
    pub request: Uuid,
    /// The name of the lock.
    pub resource: Resource,
    /// The requesting user.
    pub by: String,
    /// The reason that the user gave.
    pub reason: String,
    /// The placeholder that owns the lock until it is free. See [`Owner::forced`].
    pub tombstone: Owner,
    /// When the lock becomes available.
    pub when: ForcedReleaseMode,
}

/// When a force-released lock becomes available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ForcedReleaseMode {
    /// When the holder's run ends or its grant would have expired, so that the job has time to stop.
    AfterItsHolder,
    /// Immediately. The evicted job may overlap with the next holder; only the fencing token distinguishes them.
    Now,
}

/// The result of [`Store::force_release`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Forced {
    /// The holder was evicted.
    Forced(Evicted),
    /// The lock had already been force-released.
    Before {
        /// The placeholder owner, which names the user who released it.
        owner: PublicOwner,
        /// The latest time at which the lock becomes free, by the database's clock.
        free_at: DateTime<Utc>,
    },
    /// The lock is not held.
    Free,
}

/// The holder that a forced release evicted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evicted {
    /// The evicted owner.
    pub owner: PublicOwner,
    /// The ID and job of the run that held the lock. Its cancellation has been requested.
    pub run: Option<(RunId, String)>,
    /// When the holder acquired the lock.
    pub acquired_at: DateTime<Utc>,
    /// The latest time at which the lock becomes free.
    pub free_at: DateTime<Utc>,
    /// The database's current time.
    pub now: DateTime<Utc>,
}

/// Forced release of locks.
impl Store {
    /// Takes a lock from its holder and records the user, reason and holder. The holder's renewals fail from then on,
    /// and its run is cancelled without a retry or rerun. Idempotent.
    pub async fn force_release(&self, release: &ForcedRelease) -> Result<Forced, StoreError> {
        on_database!(self.force_release(release))
    }
}
