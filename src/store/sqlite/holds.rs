//! Locks held by commands and API clients instead of runs.

use std::collections::BTreeMap;

use super::encoding::{raw_token, timestamp};
use super::locks::free_grant;
use super::transaction::Transaction;
use super::{SqliteStore, sql};
use crate::lock::{FencingToken, Owner, Resource};
use crate::store::rows::{self, column};
use crate::store::{Acquire, Acquired, CommandHolder, Grant, Released, StoreError};

impl SqliteStore {
    pub async fn hold(&self, acquire: &Acquire, holding: &CommandHolder) -> Result<Acquired, StoreError> {
        if let Some(grant) = self.hold_free(acquire, holding).await? {
            return Ok(Acquired::Granted(grant));
        }
        let (mut transaction, restore_blocker) = self.begin_acquiring(acquire).await?;
        let outcome = match restore_blocker {
            Some(holder) => Acquired::Held(holder),
            None => transaction.hold(acquire, holding).await?,
        };
        transaction.commit_and_return(outcome).await
    }

    pub async fn note_process(&self, token: FencingToken, pid: i32) -> Result<(), StoreError> {
        self.write_one("record a process ID", sqlx::query(sql::SET_HOLD_PID).bind(token.get()).bind(pid))
            .await
            .map(drop)
    }

    pub async fn release_hold(
        &self,
        resource: &Resource,
        owner: &Owner,
        token: Option<FencingToken>,
    ) -> Result<Released, StoreError> {
        if let Some((row, _)) = self.batched(&self.batches.releases, (resource.clone(), owner.clone(), token)).await? {
            self.wake_waiters_of(&row)?;
            return Ok(Released::Released);
        }
        let mut transaction = self.begin("release a lock").await?;
        let query =
            |sql: &'static str| sqlx::query(sql).bind(resource.as_str()).bind(owner.reveal()).bind(raw_token(token));
        if let Some(freed) = transaction.optional(query(sql::RELEASE)).await? {
            let freed: FencingToken = column(&freed, "token")?;
            transaction.commit_with(sqlx::query(sql::CLOSE_HOLD_AND_COMMIT).bind(freed.get())).await?;
            self.lock_release.send();
            return Ok(Released::Released);
        }
        let lookup = match token {
            Some(_) => sql::HOLD_BY_TOKEN,
            None => sql::OPEN_HOLD_OF_OWNER,
        };
        let own = transaction.optional(query(lookup)).await?;
        let mut is_repeated = false;
        if let Some(own) = own {
            let token: FencingToken = column(&own, "token")?;
            is_repeated = column(&own, "is_repeated")?;
            // After a forced release the lock stays blocked until its owner has stopped, which this call confirms.
            transaction.free_forced(resource, token).await?;
            transaction.all(sqlx::query(sql::CLOSE_HOLD).bind(token.get())).await?;
        }
        let outcome = if is_repeated {
            Released::Released
        } else {
            let lock = transaction.optional(sqlx::query(sql::LOCK).bind(resource.as_str())).await?;
            rows::release_refusal(lock.as_ref().map(rows::lock_row).transpose()?)
        };
        transaction.commit_and_return(outcome).await.inspect(|_| self.lock_release.send())
    }

    pub async fn holdings(&self) -> Result<BTreeMap<FencingToken, CommandHolder>, StoreError> {
        self.fetch_all("list lock holders", sqlx::query(sql::HOLDINGS)).await?.iter().map(rows::open_hold).collect()
    }
}

impl SqliteStore {
    /// Fast path: holds a lock that has no waiter, and is new or was released.
    pub(super) async fn hold_free(
        &self,
        acquire: &Acquire,
        holding: &CommandHolder,
    ) -> Result<Option<Grant>, StoreError> {
        let reply = self.batched(&self.batches.holds, (acquire.clone(), holding.clone())).await?;
        reply.map(|(row, sent)| free_grant(&row, sent)).transpose()
    }
}

impl Transaction {
    /// Grants a lock to a command and records the hold.
    pub(super) async fn hold(&mut self, acquire: &Acquire, holding: &CommandHolder) -> Result<Acquired, StoreError> {
        let outcome = self.grant_to_client(acquire).await?;
        if let Acquired::Granted(grant) = &outcome {
            self.record_hold(acquire, holding, grant).await?;
        }
        Ok(outcome)
    }

    pub(super) async fn record_hold(
        &mut self,
        acquire: &Acquire,
        holding: &CommandHolder,
        grant: &Grant,
    ) -> Result<(), StoreError> {
        if let Some(from) = &grant.taken_from {
            let expired = sqlx::query(sql::HOLD_EXPIRED).bind(from.token.get()).bind(timestamp(from.expired_at));
            self.all(expired).await?;
        }
        let query = sqlx::query(sql::HOLD)
            .bind(acquire.resource.as_str())
            .bind(acquire.owner.public().as_str())
            .bind(grant.token.get())
            .bind(timestamp(grant.acquired_at))
            .bind(holding.host.as_str())
            .bind(&holding.user)
            .bind(&holding.command);
        self.all(query).await.map(drop)
    }
}
