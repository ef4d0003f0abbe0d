use std::collections::BTreeMap;

use async_trait::async_trait;

use super::decode::{column, host_name, raw, text, token};
use super::transaction::Transaction;
use super::{SqliteStore, all, sql};
use crate::lock::{FencingToken, Owner, Resource};
use crate::store::{Acquire, Acquired, Holding, Holds, Released, StoreError};

#[async_trait]
impl Holds for SqliteStore {
    async fn hold(&self, acquire: &Acquire, holding: &Holding) -> Result<Acquired, StoreError> {
        let (mut transaction, held_back) = self.begin_acquiring(acquire).await?;
        let Acquire { resource, owner, ttl, expected_now } = acquire;
        let answer = match held_back {
            Some(holder) => Acquired::Held(holder),
            None => transaction.grant(resource, owner, *ttl, *expected_now).await?,
        };
        let Acquired::Granted(grant) = &answer else {
            transaction.commit().await?;
            return Ok(answer);
        };
        if let Some(from) = &grant.taken_from {
            let expired = sqlx::query(sql::HOLD_EXPIRED).bind(from.token.get()).bind(text(from.expired_at));
            transaction.all(expired).await?;
        }
        let query = sqlx::query(sql::HOLD)
            .bind(acquire.resource.as_str())
            .bind(acquire.owner.public().as_str().to_owned())
            .bind(grant.token.get())
            .bind(text(grant.acquired_at))
            .bind(holding.host.as_str())
            .bind(holding.user.clone())
            .bind(holding.command.clone());
        transaction.commit_with(query).await?;
        Ok(answer)
    }

    async fn note_process(&self, token: FencingToken, pid: i32) -> Result<(), StoreError> {
        let mut transaction = self.begin("record a process ID").await?;
        transaction.all(sqlx::query(sql::NOTE_PROCESS).bind(token.get()).bind(pid)).await?;
        transaction.commit().await
    }

    async fn let_go(
        &self,
        resource: &Resource,
        owner: &Owner,
        token: Option<FencingToken>,
    ) -> Result<Released, StoreError> {
        self.begin("release a lock").await?.let_go(resource, owner, token).await
    }

    async fn holdings(&self) -> Result<BTreeMap<FencingToken, Holding>, StoreError> {
        let call = self.work.call("list lock holders").await?;
        let rows = all(call, sqlx::query(sql::HOLDINGS)).await?;
        let holding = |row: &sqlx::sqlite::SqliteRow| {
            let (user, command, pid) = (column(row, "made_by")?, column(row, "command")?, column(row, "pid")?);
            Ok((token(row, "token")?, Holding { host: host_name(row)?, user, command, pid }))
        };
        rows.iter().map(holding).collect()
    }
}

impl Transaction<'_> {
    async fn let_go(
        mut self,
        resource: &Resource,
        owner: &Owner,
        token: Option<FencingToken>,
    ) -> Result<Released, StoreError> {
        if let Some(freed) = self.free(resource, owner, token).await? {
            self.commit_with(sqlx::query(sql::LET_GO).bind(freed.get())).await?;
            return Ok(Released::Released);
        }
        let look = match token {
            Some(_) => sql::LET_GO_BY_TOKEN,
            None => sql::LET_GO_LOOK,
        };
        let own =
            self.optional(sqlx::query(look).bind(resource.as_str()).bind(owner.reveal()).bind(raw(token))).await?;
        let mut is_repeated = false;
        if let Some(own) = own {
            let token = super::decode::token(&own, "token")?;
            is_repeated = column(&own, "is_repeated")?;
            // After a forced release the lock stays blocked until its owner has stopped, which this call confirms.
            self.free_forced(resource, token).await?;
            self.all(sqlx::query(sql::CLOSE_HOLD).bind(token.get())).await?;
        }
        let answer = if is_repeated { Released::Released } else { self.not_freed(resource).await? };
        self.commit().await?;
        Ok(answer)
    }
}
