use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use sqlx::postgres::PgRow;

use super::decode::{acquired, between, column, holder, malformed};
use super::{PostgresStore, Statement, Timeliness, sql};
use crate::clock::{BootInstant, Expected};
use crate::lock::{FencingToken, Owner, PublicOwner, Resource};
use crate::store::{Acquire, Acquired, BetweenWrites, LockRow, Locks, Loss, Released, Renewal, Renewed, StoreError};

#[async_trait]
impl Locks for PostgresStore {
    async fn acquire(&self, acquire: &Acquire) -> Result<Acquired, StoreError> {
        self.acquire_in_time(acquire.expected_now, |timely| {
            self.query(sql::ACQUIRE)
                .bind(acquire.resource.as_str())
                .bind(acquire.owner.reveal())
                .bind(acquire.ttl.as_millis())
                .bind(timely.expected_now)
                .bind(timely.give_up_at)
        })
        .await
    }

    async fn renew(&self, batch: &[Renewal], within: Duration) -> Result<Vec<Renewed>, StoreError> {
        const OPERATION: &str = "renew leases";
        if batch.is_empty() {
            return Ok(Vec::new());
        }
        let call = self.heartbeat.call_within(OPERATION, within).await?;
        let timely = Timeliness::of(*self.heartbeat_clock(), &call);
        let (call, rows) = self.begun(call, self.renew_query(batch, timely)).await?;
        let first = rows.first().ok_or_else(|| malformed("the query returned no rows"))?;
        let now = column(first, "now")?;
        *self.heartbeat_clock() = Some(Expected::new(now));
        if !column::<bool>(first, "is_late")? {
            call.done();
            return rows.iter().map(|row| renewed(row, timely.sent)).collect();
        }
        // The reply arrived before the deadline, so this host's estimate of the database clock was wrong or missing.
        let timely = timely.corrected(now, &call);
        let rows = self.all(call, self.renew_query(batch, timely)).await?;
        if rows.first().map(|row| column(row, "is_late")).transpose()?.unwrap_or(true) {
            return Err(StoreError::TimedOut { operation: OPERATION, after: within });
        }
        rows.iter().map(|row| renewed(row, timely.sent)).collect()
    }

    async fn release(
        &self,
        resource: &Resource,
        owner: &Owner,
        token: Option<FencingToken>,
    ) -> Result<Released, StoreError> {
        let call = self.work.call("release a lock").await?;
        let query =
            self.query(sql::RELEASE).bind(resource.as_str()).bind(owner.reveal()).bind(token.map(FencingToken::get));
        if column(&self.one(call, query).await?, "released")? {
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
        let rows = self.all(call, self.query(sql::LOCK).bind(resource.as_str())).await?;
        rows.first().map(lock_row).transpose()
    }

    async fn locks(&self) -> Result<Vec<LockRow>, StoreError> {
        let call = self.work.call("list locks").await?;
        self.all(call, self.query(sql::LOCKS)).await?.iter().map(lock_row).collect()
    }

    async fn between_writes(&self) -> BetweenWrites<'_> {
        BetweenWrites::at_any_time()
    }
}

impl PostgresStore {
    fn renew_query<'q>(&'q self, batch: &'q [Renewal], timely: Timeliness) -> Statement<'q> {
        let resources: Vec<_> = batch.iter().map(|renewal| renewal.resource.as_str()).collect();
        let owners: Vec<_> = batch.iter().map(|renewal| renewal.owner.reveal()).collect();
        let tokens: Vec<_> = batch.iter().map(|renewal| renewal.token.map(FencingToken::get)).collect();
        let ttls: Vec<_> = batch.iter().map(|renewal| renewal.ttl.as_millis()).collect();
        self.query(sql::RENEW).bind(resources).bind(owners).bind(tokens).bind(ttls).bind(timely.give_up_at)
    }

    /// The database's time as the last renewal was told it.
    fn heartbeat_clock(&self) -> MutexGuard<'_, Option<Expected>> {
        // It is written whole, so a panic elsewhere does not spoil it.
        self.heartbeat_clock.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends an acquisition that the database refuses once the caller's deadline has passed. If the caller's estimate
    /// of the database clock is wrong or missing, sends it again with a deadline based on the database's own time.
    pub(super) async fn acquire_in_time<'q>(
        &'q self,
        expected_now: Option<Expected>,
        query: impl Fn(Timeliness) -> Statement<'q> + Send,
    ) -> Result<Acquired, StoreError> {
        const OPERATION: &str = "acquire a lock";
        let call = self.work.call(OPERATION).await?;
        let timely = Timeliness::of(expected_now, &call);
        let (call, rows) = self.begun(call, query(timely)).await?;
        let row = rows.first().ok_or_else(|| malformed("the query returned no rows"))?;
        if !is_too_late(row)? {
            call.done();
            return acquired(row, timely.sent);
        }
        // The reply arrived before the deadline, so this host's estimate of the database clock was wrong.
        let after = self.work.timeout();
        let timely = timely.corrected(column(row, "now")?, &call);
        let row = self.one(call, query(timely)).await?;
        if is_too_late(&row)? {
            return Err(StoreError::TimedOut { operation: OPERATION, after });
        }
        acquired(&row, timely.sent)
    }
}

fn is_too_late(row: &PgRow) -> Result<bool, StoreError> {
    Ok(column::<&str>(row, "lock_outcome")? == "too_late")
}

fn renewed(row: &PgRow, sent: BootInstant) -> Result<Renewed, StoreError> {
    let now = column(row, "now")?;
    if let Some(expires_at) = column(row, "expires_at")? {
        return Ok(Renewed::Renewed { valid_until: sent + between(now, expires_at), expires_at });
    }
    let (ours, live) = (column::<bool>(row, "ours")?, column::<bool>(row, "live")?);
    Ok(match (ours, live) {
        (true, true) => Renewed::Unknown,
        (true, false) => Renewed::Lost(Loss::Expired),
        (false, true) => Renewed::Lost(Loss::TakenOver(PublicOwner::of(&column::<String>(row, "owner")?))),
        (false, false) => Renewed::Lost(Loss::Gone),
    })
}

fn lock_row(row: &PgRow) -> Result<LockRow, StoreError> {
    Ok(LockRow {
        holder: holder(row)?,
        renewed_at: column(row, "renewed_at")?,
        released_at: column(row, "released_at")?,
    })
}
