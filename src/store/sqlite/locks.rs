use std::time::Duration;

use async_trait::async_trait;

use super::decode::{column, instant, later, lock_row, optional_instant, raw, text, token, valid_until};
use super::transaction::Transaction;
use super::{SqliteStore, all, sql};
use crate::lock::{FencingToken, Owner, PublicOwner, Resource};
use crate::store::{
    Acquire, Acquired, BetweenWrites, Grant, LockRow, Locks, Loss, Released, Renewal, Renewed, StoreError,
};

#[async_trait]
impl Locks for SqliteStore {
    async fn acquire(&self, acquire: &Acquire) -> Result<Acquired, StoreError> {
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
            (transaction, Some(holder)) => {
                transaction.commit().await?;
                Ok(Acquired::Held(holder))
            }
        }
    }

    async fn renew(&self, batch: &[Renewal], within: Duration) -> Result<Vec<Renewed>, StoreError> {
        let mut transaction = self.begin_heartbeat("renew leases", within).await?;
        let mut answers = Vec::with_capacity(batch.len());
        for renewal in batch {
            answers.push(renew_one(&mut transaction, renewal).await?);
        }
        transaction.commit().await?;
        Ok(answers)
    }

    async fn release(
        &self,
        resource: &Resource,
        owner: &Owner,
        token: Option<FencingToken>,
    ) -> Result<Released, StoreError> {
        const OPERATION: &str = "release a lock";
        let call = self.work.call(OPERATION).await?;
        let query = sqlx::query(sql::RELEASE).bind(resource.as_str()).bind(owner.reveal()).bind(raw(token));
        let (transaction, freed) = self.begin_with(OPERATION, call, query).await?;
        transaction.committed();
        if !freed.is_empty() {
            return Ok(Released::Released);
        }
        // The holder is reported for information only, so it can be read in a separate transaction.
        Ok(match self.lock(resource).await? {
            Some(row) => Released::Forbidden(row.holder),
            None => Released::NotFound,
        })
    }

    async fn lock(&self, resource: &Resource) -> Result<Option<LockRow>, StoreError> {
        let call = self.work.call("read a lock").await?;
        let rows = all(call, sqlx::query(sql::LOCK).bind(resource.as_str())).await?;
        rows.first().map(lock_row).transpose()
    }

    async fn locks(&self) -> Result<Vec<LockRow>, StoreError> {
        let call = self.work.call("list locks").await?;
        all(call, sqlx::query(sql::LOCKS)).await?.iter().map(lock_row).collect()
    }

    async fn between_writes(&self) -> BetweenWrites<'_> {
        self.gate.between_turns().await
    }
}

impl SqliteStore {
    /// Fast path: acquires a lock that is new or was released.
    async fn acquire_free(&self, acquire: &Acquire) -> Result<Option<Grant>, StoreError> {
        const OPERATION: &str = "acquire a lock";
        let Acquire { resource, owner, ttl, .. } = acquire;
        let call = self.work.call(OPERATION).await?;
        let query = sqlx::query(sql::ACQUIRE_FREE).bind(resource.as_str()).bind(owner.reveal()).bind(format!(
            "+{}.{:03} seconds",
            ttl.get().as_secs(),
            ttl.get().subsec_millis()
        ));
        let (transaction, taken) = self.begin_with(OPERATION, call, query).await?;
        let sent = transaction.begun;
        transaction.committed();
        let grant = |row| {
            let (acquired_at, expires_at) = (instant(row, "acquired_at")?, instant(row, "expires_at")?);
            let valid_until = valid_until(sent, acquired_at, expires_at);
            Ok(Grant { token: token(row, "token")?, acquired_at, expires_at, valid_until, taken_from: None })
        };
        taken.first().map(grant).transpose()
    }
}

async fn renew_one(transaction: &mut Transaction<'_>, renewal: &Renewal) -> Result<Renewed, StoreError> {
    let now = transaction.now().await?;
    let expires_at = later(now, renewal.ttl.get());
    let query = sqlx::query(sql::RENEW)
        .bind(renewal.resource.as_str())
        .bind(renewal.owner.reveal())
        .bind(raw(renewal.token))
        .bind(text(now))
        .bind(text(expires_at));
    if transaction.optional(query).await?.is_some() {
        let valid_until = valid_until(transaction.sent, now, expires_at);
        return Ok(Renewed::Renewed { valid_until, expires_at });
    }
    let look = sqlx::query(sql::RENEW_LOOK).bind(renewal.resource.as_str());
    let Some(row) = transaction.optional(look).await? else { return Ok(Renewed::Lost(Loss::Gone)) };
    let owner: &str = column(&row, "owner")?;
    let ours = owner == renewal.owner.reveal()
        && renewal.token.is_none_or(|asked| token(&row, "token").is_ok_and(|found| found == asked));
    let released = optional_instant(&row, "released_at")?.is_some();
    let live = instant(&row, "expires_at")? > now;
    Ok(Renewed::Lost(match (ours && !released, live) {
        (true, _) => Loss::Expired,
        (false, true) => Loss::TakenOver(PublicOwner::of(owner)),
        (false, false) => Loss::Gone,
    }))
}
