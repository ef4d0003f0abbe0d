//! Acquiring, renewing and releasing locks, which are rows of `distributed_locks`.

use std::time::Duration;

use chrono::{DateTime, Utc};
use futures_util::future::BoxFuture;
use tokio::sync::MutexGuard;

use super::{Database, Store, StoreError};
use crate::clock::{BootInstant, Expected};
use crate::lock::{FencingToken, Owner, PublicOwner, Resource, Ttl};
use crate::trigger::RunId;

/// A request to acquire a lock.
#[derive(Clone, Debug)]
pub struct Acquire {
    /// The name of the lock.
    pub resource: Resource,
    /// The prospective owner.
    pub owner: Owner,
    /// How long the lock stays valid unless renewed.
    pub ttl: Ttl,
    /// The caller's estimate of the database's time. An expired lock that was never released is taken over only if the
    /// estimate is within one second, because a clock that jumps forward expires locks that are still in use. `None`
    /// disables the check.
    pub expected_now: Option<Expected>,
}

/// The result of [`Store::acquire`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Acquired {
    /// The caller holds the lock.
    Granted(Grant),
    /// Another owner holds the lock.
    Held(Holder),
    /// The lock has expired, but the takeover was refused because of [`Acquire::expected_now`].
    ClockStepped {
        /// The database's time minus the expected time, in milliseconds.
        off_ms: i64,
    },
}

/// The database's confirmation that the caller holds a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    /// The fencing token, which is higher than that of every earlier grant.
    pub token: FencingToken,
    /// When the lock was acquired, by the database's clock.
    pub acquired_at: DateTime<Utc>,
    /// When the lock expires unless renewed, by the database's clock. For display only.
    pub expires_at: DateTime<Utc>,
    /// The time on this host's clock until which the lock is certain to be valid. It may already have passed.
    ///
    /// It is the time just before the request was *sent*, plus the remaining TTL in the response. It is therefore never
    /// later than the real expiry, however slow the response was.
    pub valid_until: BootInstant,
    /// The previous owner, if its lock expired without being released.
    pub taken_from: Option<PreviousOwner>,
}

/// A guard that keeps this process from writing to the database. See [`Store::between_writes`].
#[derive(Debug)]
pub struct WriteBarrier<'a> {
    _guard: Option<MutexGuard<'a, ()>>,
}

impl<'a> WriteBarrier<'a> {
    /// Returns a guard that blocks nothing, for a database that a suspended client cannot block.
    pub(super) fn noop() -> Self {
        Self { _guard: None }
    }

    pub(super) fn while_held(guard: MutexGuard<'a, ()>) -> Self {
        Self { _guard: Some(guard) }
    }
}

/// The owner whose expired lock was taken over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PreviousOwner {
    /// The owner, without its secret.
    pub owner: PublicOwner,
    /// The fencing token of its grant.
    pub token: FencingToken,
    /// When it acquired the lock.
    pub acquired_at: DateTime<Utc>,
    /// When its lock expired.
    pub expired_at: DateTime<Utc>,
}

/// The current holder of a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    /// The name of the held lock. It differs from the requested one if a job's `lock` setting changed during a run.
    pub resource: Resource,
    /// The owner, without its secret.
    pub owner: PublicOwner,
    /// The fencing token of its grant.
    pub token: FencingToken,
    /// When it acquired the lock.
    pub acquired_at: DateTime<Utc>,
    /// When the lock expires unless renewed.
    pub expires_at: DateTime<Utc>,
    /// How long it has held the lock.
    pub held: Duration,
    /// The time until `expires_at`.
    pub remaining: Duration,
    /// The run that holds the lock, if the holder is a run.
    pub run: Option<RunId>,
}

/// A request to extend a held lock.
#[derive(Clone, Debug)]
pub struct Renewal {
    /// The name of the lock.
    pub resource: Resource,
    /// The owner, which must match.
    pub owner: Owner,
    /// The fencing token, which must match. `None` matches any grant to this owner.
    pub token: Option<FencingToken>,
    /// The new time to expiry, counted from now.
    pub ttl: Ttl,
}

/// The result of one [`Renewal`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Renewed {
    /// The lock was extended.
    Renewed {
        /// The new end of validity on this host's clock. See [`Grant::valid_until`].
        valid_until: BootInstant,
        /// The new expiry, by the database's clock.
        expires_at: DateTime<Utc>,
    },
    /// The caller no longer holds the lock, and no later renewal can succeed.
    Lost(Loss),
    /// The caller still holds the lock, but another transaction has locked its row. Nothing was written; retry.
    Unknown,
}

/// Why a renewal found that the lock was lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Loss {
    /// The lock expired before the renewal.
    Expired,
    /// The lock has a different owner, after a takeover or a forced release.
    TakenOver(PublicOwner),
    /// The lock was released or its row was deleted.
    Gone,
}

/// The result of [`Store::release`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Released {
    /// The lock is now free.
    Released,
    /// There was nothing to release: the lock does not exist or has expired.
    NotFound,
    /// Another owner holds the lock.
    Forbidden(Holder),
}

/// A row of `distributed_locks`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockRow {
    /// The current or most recent holder.
    pub holder: Holder,
    /// When the lock was last renewed.
    pub renewed_at: DateTime<Utc>,
    /// When the lock was released. `None` if it is held or expired without a release.
    pub released_at: Option<DateTime<Utc>>,
}

impl LockRow {
    /// Returns whether the lock was held and unexpired when the row was read.
    pub fn is_live(&self) -> bool {
        !self.holder.remaining.is_zero()
    }
}

/// Distributed locks. The database's clock decides expiry, within the statement that reads or changes the lock.
impl Store {
    /// Tries to acquire a lock without waiting for its holder.
    ///
    /// A request that arrives after this call has timed out is not granted. Ensuring this takes a second round trip if
    /// [`Acquire::expected_now`] is `None`. If the call is cancelled or [may have
    /// committed](StoreError::may_have_committed), repeat it with the same owner.
    pub async fn acquire(&self, acquire: &Acquire) -> Result<Acquired, StoreError> {
        on_database!(self.acquire(acquire))
    }

    /// Renews a batch of locks in one statement and returns the results in the same order. Idempotent.
    ///
    /// The call has a dedicated connection, so other work cannot delay it, and times out after `within`. A locked
    /// row affects only its own renewal. A request that arrives after the timeout renews nothing, so it cannot extend
    /// the locks of a dead process. After an error, the outcome of every renewal in the batch is unknown.
    pub async fn renew(&self, batch: &[Renewal], within: Duration) -> Result<Vec<Renewed>, StoreError> {
        on_database!(self.renew(batch, within))
    }

    /// Like [`Self::renew`], but other renewals can be sent while this one waits. `None` on SQLite, which has one writer.
    pub(crate) fn renew_concurrently(
        &self,
        batch: Vec<Renewal>,
        within: Duration,
    ) -> Option<BoxFuture<'static, Result<Vec<Renewed>, StoreError>>> {
        let Database::Postgres(db) = self.0.clone() else { return None };
        Some(Box::pin(async move { db.renew_concurrently(&batch, within).await }))
    }

    /// Releases a lock if `owner` holds it and, if `token` is given, under that grant. Idempotent.
    pub async fn release(
        &self,
        resource: &Resource,
        owner: &Owner,
        token: Option<FencingToken>,
    ) -> Result<Released, StoreError> {
        on_database!(self.release(resource, owner, token))
    }

    /// Returns a lock's row, or `None` if the lock is free or expired.
    pub async fn lock(&self, resource: &Resource) -> Result<Option<LockRow>, StoreError> {
        on_database!(self.lock(resource))
    }

    /// Returns all locks that are held or expired without a release, ordered by name.
    pub async fn locks(&self) -> Result<Vec<LockRow>, StoreError> {
        on_database!(self.locks())
    }

    /// Waits until this process has no write in progress, and blocks its writes until the guard is dropped.
    ///
    /// Call this before suspending the process. On SQLite, a process suspended during a write would block all others.
    /// On PostgreSQL it returns immediately, because the server completes a statement without its client.
    pub async fn between_writes(&self) -> WriteBarrier<'_> {
        on_database!(self.between_writes())
    }
}
