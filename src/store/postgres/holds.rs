//! Locks held by commands and API clients instead of runs.

use std::collections::BTreeMap;

use sqlx::postgres::PgRow;

use super::batches::Batched;
use super::decode::acquired;
use super::{PostgresStore, Statement, Timing, sql};
use crate::clock::BootInstant;
use crate::lock::{FencingToken, Owner, Resource};
use crate::store::rows::{self, column};
use crate::store::{Acquire, Acquired, CommandHolder, Released, StoreError};

impl PostgresStore {
    pub async fn hold(&self, acquire: &Acquire, holding: &CommandHolder) -> Result<Acquired, StoreError> {
        let (row, sent) = self.send_hold(sql::HOLD, acquire, holding).await?;
        acquired(&row, sent)
    }

    pub async fn note_process(&self, token: FencingToken, pid: i32) -> Result<(), StoreError> {
        let query = self.query(sql::SET_HOLD_PID).bind(token.get()).bind(pid);
        self.fetch_all("record a process ID", query).await.map(drop)
    }

    pub async fn release_hold(
        &self,
        resource: &Resource,
        owner: &Owner,
        token: Option<FencingToken>,
    ) -> Result<Released, StoreError> {
        let request = (resource.clone(), owner.clone(), token);
        let Batched::Alone(call) = self.batched(&self.batches.releases, request).await? else {
            return Ok(Released::Released);
        };
        let query = self
            .query(sql::RELEASE_HOLD)
            .bind(resource.as_str())
            .bind(owner.reveal())
            .bind(owner.public().as_str())
            .bind(token.map(FencingToken::get));
        if column(&self.release_and_notify(call, query).await?, "released")? {
            return Ok(Released::Released);
        }
        // The holder is reported for information only, so it can be read in a separate transaction.
        Ok(rows::release_refusal(self.lock(resource).await?))
    }

    pub async fn holdings(&self) -> Result<BTreeMap<FencingToken, CommandHolder>, StoreError> {
        self.fetch_all("list lock holders", self.query(sql::HOLDINGS)).await?.iter().map(rows::open_hold).collect()
    }
}

impl PostgresStore {
    /// Sends a request in a batch, or alone as `sql`. Returns its row and when it was sent.
    pub(super) async fn send_hold(
        &self,
        sql: &'static str,
        acquire: &Acquire,
        holding: &CommandHolder,
    ) -> Result<(PgRow, BootInstant), StoreError> {
        let query = |timing| self.hold_query(sql, acquire, holding, timing);
        match self.batched(&self.batches.holds, (acquire.clone(), holding.clone())).await? {
            Batched::Settled(row, sent) => Ok((row, sent)),
            Batched::Alone(call) => self.acquire_in_time(call, acquire.expected_now, query).await,
        }
    }

    /// Builds a statement whose first parameters are those of `cronlatch_hold`.
    pub(super) fn hold_query<'q>(
        &'q self,
        sql: &'static str,
        acquire: &'q Acquire,
        holding: &'q CommandHolder,
        timing: Timing,
    ) -> Statement<'q> {
        self.query(sql)
            .bind(acquire.resource.as_str())
            .bind(acquire.owner.reveal())
            .bind(acquire.owner.public().as_str().to_owned())
            .bind(acquire.ttl.as_millis())
            .bind(timing.expected_now)
            .bind(timing.give_up_at)
            .bind(holding.host.as_str())
            .bind(&holding.user)
            .bind(&holding.command)
    }
}
