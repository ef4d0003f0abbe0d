//! Acquiring, renewing, releasing and force-releasing locks.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use sqlx::sqlite::SqliteRow;

use super::encoding::{raw_token, saturating_add, timestamp, ttl_modifier};
use super::transaction::Transaction;
use super::{SqliteStore, Statement, sql};
use crate::clock::BootInstant;
use crate::lock::{FencingToken, Owner, PublicOwner, Resource, Ttl, split_slot};
use crate::store::activity::NewEntry;
use crate::store::rows::{self, Row, between, column};
use crate::store::{
    Acquire, Acquired, Evicted, Forced, ForcedRelease, ForcedReleaseMode, Grant, LockAtEnd, LockRow, Loss,
    PreviousOwner, Released, Renewal, Renewed, StoreError, WriteBarrier,
};
use crate::trigger::RunId;

impl SqliteStore {
    pub async fn acquire(&self, acquire: &Acquire) -> Result<Acquired, StoreError> {
        if let Some(grant) = self.acquire_free(acquire).await? {
            return Ok(Acquired::Granted(grant));
        }
        // Reading does not need the write gate. Only a lock that may be the caller's own needs a transaction.
        if let Some(row) = self.lock(&acquire.resource).await?
            && row.holder.owner != acquire.owner.public()
        {
            return Ok(Acquired::Held(row.holder));
        }
        match self.begin_acquiring(acquire).await? {
            (transaction, None) => transaction.grant_and_commit(acquire).await,
            (transaction, Some(holder)) => transaction.commit_and_return(Acquired::Held(holder)).await,
        }
    }

    pub async fn renew(&self, batch: &[Renewal], within: Duration) -> Result<Vec<Renewed>, StoreError> {
        const OPERATION: &str = "renew leases";
        let call = self.heartbeat.call_within(OPERATION, within).await?;
        let (mut transaction, _) = self.begin_with(OPERATION, call, sqlx::query(sql::BEGIN)).await?;
        let mut outcomes = Vec::with_capacity(batch.len());
        for renewal in batch {
            outcomes.push(renew_one(&mut transaction, renewal).await?);
        }
        transaction.commit_and_return(outcomes).await
    }

    pub async fn release(
        &self,
        resource: &Resource,
        owner: &Owner,
        token: Option<FencingToken>,
    ) -> Result<Released, StoreError> {
        const OPERATION: &str = "release a lock";
        let call = self.work.call(OPERATION).await?;
        let query = sqlx::query(sql::RELEASE).bind(resource.as_str()).bind(owner.reveal()).bind(raw_token(token));
        let (transaction, freed) = self.begin_with(OPERATION, call, query).await?;
        transaction.committed();
        if !freed.is_empty() {
            self.lock_release.send();
            return Ok(Released::Released);
        }
        // The holder is reported for information only, so it can be read in a separate transaction.
        Ok(rows::release_refusal(self.lock(resource).await?))
    }

    pub async fn lock(&self, resource: &Resource) -> Result<Option<LockRow>, StoreError> {
        let rows = self.fetch_all("read a lock", sqlx::query(sql::LOCK).bind(resource.as_str())).await?;
        rows.first().map(rows::lock_row).transpose()
    }

    pub async fn locks(&self) -> Result<Vec<LockRow>, StoreError> {
        self.fetch_map("list locks", sqlx::query(sql::LOCKS), rows::lock_row).await
    }

    pub async fn between_writes(&self) -> WriteBarrier<'_> {
        self.gate.pause_writes().await
    }
}

impl SqliteStore {
    pub async fn force_release(&self, release: &ForcedRelease) -> Result<Forced, StoreError> {
        let mut transaction = self.begin("force-release a lock").await?;
        let outcome = transaction.force_release(release).await?;
        match &outcome {
            Forced::Forced(evicted) => {
                transaction.record(&NewEntry::of_release(release, evicted.run.as_ref().map(|(run, _)| *run))).await?;
            }
            // This frees the lock before its former holder has stopped.
            Forced::Before { .. } if release.when == ForcedReleaseMode::Now => {
                transaction.record(&NewEntry::of_release(release, None)).await?;
            }
            Forced::Before { .. } | Forced::Free => {}
        }
        transaction.commit().await?;
        self.new_request.send();
        self.lock_release.send();
        Ok(outcome)
    }
}

impl SqliteStore {
    /// Fast path: acquires a lock that is new or was released.
    async fn acquire_free(&self, acquire: &Acquire) -> Result<Option<Grant>, StoreError> {
        const OPERATION: &str = "acquire a lock";
        let Acquire { resource, owner, ttl, .. } = acquire;
        let call = self.work.call(OPERATION).await?;
        let query = sqlx::query(sql::ACQUIRE_FREE)
            .bind(resource.as_str())
            .bind(owner.reveal())
            .bind(ttl_modifier(*ttl))
            .bind(split_slot(resource.as_str()).0);
        let (transaction, taken) = self.begin_with(OPERATION, call, query).await?;
        let sent = transaction.begun_at;
        transaction.committed();
        taken.first().map(|row| free_grant(row, sent)).transpose()
    }
}

/// Decodes the grant of a lock that was new or released.
pub(super) fn free_grant(row: &SqliteRow, sent: BootInstant) -> Result<Grant, StoreError> {
    let (acquired_at, expires_at) = (row.time("acquired_at")?, row.time("expires_at")?);
    let valid_until = sent + between(acquired_at, expires_at);
    Ok(Grant { token: column(row, "token")?, acquired_at, expires_at, valid_until, taken_from: None })
}

async fn renew_one(transaction: &mut Transaction, renewal: &Renewal) -> Result<Renewed, StoreError> {
    let now = transaction.now().await?;
    let expires_at = saturating_add(now, renewal.ttl.get());
    let query = sqlx::query(sql::RENEW)
        .bind(renewal.resource.as_str())
        .bind(renewal.owner.reveal())
        .bind(raw_token(renewal.token))
        .bind(timestamp(now))
        .bind(timestamp(expires_at));
    if transaction.optional(query).await?.is_some() {
        let valid_until = transaction.sent + between(now, expires_at);
        return Ok(Renewed::Renewed { valid_until, expires_at });
    }
    let lookup = sqlx::query(sql::LOCK_OWNER).bind(renewal.resource.as_str());
    let Some(row) = transaction.optional(lookup).await? else { return Ok(Renewed::Lost(Loss::Gone)) };
    let owner: &str = column(&row, "owner")?;
    let is_own =
        owner == renewal.owner.reveal() && renewal.token.is_none_or(|token| column(&row, "token").ok() == Some(token));
    let released = column::<Option<DateTime<Utc>>>(&row, "released_at")?.is_some();
    let live = row.time("expires_at")? > now;
    Ok(Renewed::Lost(match (is_own && !released, live) {
        (true, _) => Loss::Expired,
        (false, true) => Loss::TakenOver(PublicOwner::of(owner)),
        (false, false) => Loss::Gone,
    }))
}

impl Transaction {
    /// Grants a lock, or returns the reason why it cannot be granted.
    pub(super) async fn grant(&mut self, acquire: &Acquire) -> Result<Acquired, StoreError> {
        let availability = self.availability(acquire).await?;
        self.grant_if_free(acquire, availability).await
    }

    /// Like `grant`, for a caller other than a run.
    pub(super) async fn grant_to_client(&mut self, acquire: &Acquire) -> Result<Acquired, StoreError> {
        let availability = self.availability_to_client(acquire).await?;
        self.grant_if_free(acquire, availability).await
    }

    /// Like `grant_to_client`, but returns `None` if the lock is free and has a waiter that could take it.
    pub(super) async fn grant_unless_reserved(&mut self, acquire: &Acquire) -> Result<Option<Acquired>, StoreError> {
        let availability = self.availability_to_client(acquire).await?;
        if let Availability::Free(FreeLock { kept: None, may_have_waiters: true, .. }) = availability {
            let name = acquire.resource.as_str();
            if self.optional(sqlx::query(sql::READY_WAITER).bind(name).bind(split_slot(name).0)).await?.is_some() {
                return Ok(None);
            }
        }
        self.grant_if_free(acquire, availability).await.map(Some)
    }

    async fn grant_if_free(&mut self, acquire: &Acquire, availability: Availability) -> Result<Acquired, StoreError> {
        match availability {
            Availability::Free(free) => {
                let written = self.all(free.acquire_query(sql::ACQUIRE, acquire)).await?;
                free.granted(self.sent, acquire.ttl, &written)
            }
            Availability::Refused(outcome) => Ok(outcome),
        }
    }

    /// Like `grant_to_client`, and commits.
    async fn grant_and_commit(mut self, acquire: &Acquire) -> Result<Acquired, StoreError> {
        match self.availability_to_client(acquire).await? {
            Availability::Free(free) => {
                let sent = self.sent;
                let written = self.commit_with(free.acquire_query(sql::ACQUIRE_AND_COMMIT, acquire)).await?;
                free.granted(sent, acquire.ttl, &written)
            }
            Availability::Refused(outcome) => self.commit_and_return(outcome).await,
        }
    }

    /// Counts an owed cleanup as a holder. For a run, its turn has done that.
    async fn availability_to_client(&mut self, acquire: &Acquire) -> Result<Availability, StoreError> {
        let availability = self.availability(acquire).await?;
        if let Availability::Free(FreeLock { kept: None, .. }) = availability {
            let name = acquire.resource.as_str();
            let lookup =
                sqlx::query(sql::CLEANUP_HOLDER).bind(name).bind(split_slot(name).0).bind(acquire.owner.reveal());
            if let Some(row) = self.optional(lookup).await? {
                return Ok(Availability::Refused(Acquired::Held(rows::holder(&row)?)));
            }
        }
        Ok(availability)
    }

    async fn availability(&mut self, acquire: &Acquire) -> Result<Availability, StoreError> {
        let Acquire { resource, owner, expected_now, .. } = acquire;
        let lookup = sqlx::query(sql::LOCK_STATE).bind(resource.as_str()).bind(split_slot(resource.as_str()).0);
        let (mut taken_from, mut may_have_waiters) = (None, true);
        let (now, kept) = match self.optional(lookup).await? {
            None => (self.now().await?, None),
            Some(row) => {
                let now = row.time("now")?;
                let found = rows::lock_row(&row)?;
                let own = column::<&str>(&row, "owner")? == owner.reveal();
                let live = found.holder.expires_at > now;
                if live && !own {
                    return Ok(Availability::Refused(Acquired::Held(found.holder)));
                }
                if !live && found.released_at.is_none() {
                    let off = expected_now.map_or(TimeDelta::zero(), |expected| now - expected.at(BootInstant::now()));
                    if off.abs() > TimeDelta::seconds(1) {
                        let off_ms = off.num_milliseconds();
                        return Ok(Availability::Refused(Acquired::ClockStepped { off_ms }));
                    }
                    taken_from = Some(PreviousOwner {
                        owner: found.holder.owner,
                        token: found.holder.token,
                        acquired_at: found.holder.acquired_at,
                        expired_at: found.holder.expires_at,
                    });
                }
                may_have_waiters = column(&row, "has_waiters")?;
                (now, live.then_some(found.holder.token))
            }
        };
        Ok(Availability::Free(FreeLock { now, kept, taken_from, may_have_waiters }))
    }

    async fn force_release(&mut self, release: &ForcedRelease) -> Result<Forced, StoreError> {
        let resource = release.resource.as_str();
        let Some(held) = self.optional(sqlx::query(sql::LOCK_TO_FORCE).bind(resource)).await? else {
            return Ok(Forced::Free);
        };
        let now = held.time("now")?;
        let free_at = if release.when == ForcedReleaseMode::Now { now } else { held.time("expires_at")? };
        let owner = PublicOwner::of(column(&held, "owner")?);
        let is_forced: bool = column(&held, "is_forced")?;
        if !is_forced {
            self.install_tombstone(release, &held).await?;
        }
        if release.when == ForcedReleaseMode::Now {
            self.all(sqlx::query(sql::FORCE_FREE).bind(resource)).await?;
        }
        if is_forced {
            return Ok(Forced::Before { owner, free_at });
        }
        let run = column::<Option<RunId>>(&held, "run")?.zip(column::<Option<String>>(&held, "job")?);
        Ok(Forced::Forced(Evicted { owner, run, acquired_at: held.time("acquired_at")?, free_at, now }))
    }

    /// Replaces the lock's owner with a tombstone, requests cancellation of its run and records the forced release.
    async fn install_tombstone(&mut self, release: &ForcedRelease, held: &SqliteRow) -> Result<(), StoreError> {
        let now = timestamp(held.time("now")?);
        let token: FencingToken = column(&self.one(sqlx::query(sql::DRAW_TOKEN)).await?, "last")?;
        let (resource, run) = (release.resource.as_str(), column::<Option<String>>(held, "run")?);
        let owner = PublicOwner::of(column(held, "owner")?);
        let record = sqlx::query(sql::RECORD_FORCED)
            .bind(token.get())
            .bind(resource)
            .bind(column::<i64>(held, "token")?)
            .bind(owner.as_str())
            .bind(run.clone())
            .bind(&release.by)
            .bind(now.clone())
            .bind(&release.reason);
        self.all(record).await?;
        let tombstone = sqlx::query(sql::FORCE).bind(resource).bind(release.tombstone.reveal()).bind(token.get());
        self.all(tombstone).await?;
        if let Some(run) = run {
            let request = sqlx::query(sql::FORCE_CANCEL)
                .bind(release.request.to_string())
                .bind(column::<Option<String>>(held, "job")?)
                .bind(run)
                .bind(&release.by)
                .bind(now)
                .bind(&release.reason);
            self.all(request).await?;
        }
        Ok(())
    }

    /// Removes the tombstone of a force-released grant whose holder has stopped. Returns false if there is none.
    pub(super) async fn free_forced(&mut self, resource: &Resource, token: FencingToken) -> Result<bool, StoreError> {
        let query = sqlx::query(sql::FREE_FORCED).bind(resource.as_str()).bind(token.get());
        Ok(self.optional(query).await?.is_some())
    }

    /// Determines why a finished run no longer owns its lock, and removes its tombstone if there is one.
    pub(super) async fn release_after_force(
        &mut self,
        resource: &Resource,
        token: FencingToken,
    ) -> Result<LockAtEnd, StoreError> {
        let lookup = sqlx::query(sql::FORCED_REASON).bind(resource.as_str()).bind(token.get());
        let Some(row) = self.optional(lookup).await? else { return Ok(LockAtEnd::Gone) };
        let reason = column(&row, "forced")?;
        let freed = self.free_forced(resource, token).await?;
        Ok(if freed { LockAtEnd::Forced(reason) } else { LockAtEnd::ForcedBefore(reason) })
    }
}

/// Whether a requested lock can be granted.
enum Availability {
    Free(FreeLock),
    Refused(Acquired),
}

struct FreeLock {
    now: DateTime<Utc>,
    /// The current token, if the requesting owner already holds the lock.
    kept: Option<FencingToken>,
    taken_from: Option<PreviousOwner>,
    may_have_waiters: bool,
}

impl FreeLock {
    /// Binds the parameters of `ACQUIRE` or `ACQUIRE_AND_COMMIT`.
    fn acquire_query<'q>(&self, sql: &'static str, acquire: &'q Acquire) -> Statement<'q> {
        sqlx::query(sql)
            .bind(acquire.resource.as_str())
            .bind(acquire.owner.reveal())
            .bind(raw_token(self.kept))
            .bind(timestamp(self.now))
            .bind(timestamp(saturating_add(self.now, acquire.ttl.get())))
    }

    fn granted(self, sent: BootInstant, ttl: Ttl, written: &[SqliteRow]) -> Result<Acquired, StoreError> {
        let row = rows::first(written)?;
        let expires_at = saturating_add(self.now, ttl.get());
        Ok(Acquired::Granted(Grant {
            token: column(row, "token")?,
            acquired_at: self.now,
            expires_at,
            valid_until: sent + between(self.now, expires_at),
            taken_from: self.taken_from,
        }))
    }
}
