use std::collections::BTreeMap;

use async_trait::async_trait;

use super::decode::{column, host_name, token};
use super::{PostgresStore, sql};
use crate::lock::{FencingToken, Owner, Resource};
use crate::store::{Acquire, Acquired, Holding, Holds, Locks, Released, StoreError};

#[async_trait]
impl Holds for PostgresStore {
    async fn hold(&self, acquire: &Acquire, holding: &Holding) -> Result<Acquired, StoreError> {
        let public = acquire.owner.public();
        self.acquire_in_time(acquire.expected_now, |timely| {
            self.query(sql::HOLD)
                .bind(acquire.resource.as_str())
                .bind(acquire.owner.reveal())
                .bind(public.as_str().to_owned())
                .bind(acquire.ttl.as_millis())
                .bind(timely.expected_now)
                .bind(timely.give_up_at)
                .bind(holding.host.as_str())
                .bind(&holding.user)
                .bind(&holding.command)
        })
        .await
    }

    async fn note_process(&self, token: FencingToken, pid: i32) -> Result<(), StoreError> {
        let call = self.work.call("record a process ID").await?;
        self.all(call, self.query(sql::NOTE_PROCESS).bind(token.get()).bind(pid)).await?;
        Ok(())
    }

    async fn let_go(
        &self,
        resource: &Resource,
        owner: &Owner,
        token: Option<FencingToken>,
    ) -> Result<Released, StoreError> {
        let call = self.work.call("release a lock").await?;
        let query = self
            .query(sql::LET_GO)
            .bind(resource.as_str())
            .bind(owner.reveal())
            .bind(owner.public().as_str().to_owned())
            .bind(token.map(FencingToken::get));
        if column(&self.one(call, query).await?, "released")? {
            return Ok(Released::Released);
        }
        // The holder is reported for information only, so it can be read in a separate transaction.
        Ok(match self.lock(resource).await? {
            Some(row) => Released::Forbidden(row.holder),
            None => Released::NotFound,
        })
    }

    async fn holdings(&self) -> Result<BTreeMap<FencingToken, Holding>, StoreError> {
        let call = self.work.call("list lock holders").await?;
        let rows = self.all(call, self.query(sql::HOLDINGS)).await?;
        let holding = |row: &sqlx::postgres::PgRow| {
            let (user, command, pid) = (column(row, "made_by")?, column(row, "command")?, column(row, "pid")?);
            Ok((token(row, "token")?, Holding { host: host_name(row)?, user, command, pid }))
        };
        rows.iter().map(holding).collect()
    }
}
