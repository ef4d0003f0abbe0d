//! Acquiring, renewing, releasing and force-releasing locks.

use std::time::Duration;

use sqlx::postgres::{PgConnection, PgRow};
use tokio::time::Instant;

use super::activity::if_outcome;
use super::decode::acquired;
use super::{PostgresStore, Statement, Timing, sql};
use crate::clock::{BootInstant, Expected};
use crate::lock::{FencingToken, Owner, Resource};
use crate::store::activity::NewEntry;
use crate::store::backend::Access;
use crate::store::pool::Call;
use crate::store::rows::{self, Row, between, column};
use crate::store::{
    Acquire, Acquired, Evicted, Forced, ForcedRelease, ForcedReleaseMode, LockRow, Loss, Released, Renewal, Renewed,
    StoreError, WriteBarrier,
};
use crate::trigger::RunId;

const RENEW: &str = "renew leases";

impl PostgresStore {
    pub async fn acquire(&self, acquire: &Acquire) -> Result<Acquired, StoreError> {
        let query = |timing: Timing| {
            self.query(sql::ACQUIRE)
                .bind(acquire.resource.as_str())
                .bind(acquire.owner.reveal())
                .bind(acquire.ttl.as_millis())
                .bind(timing.expected_now)
                .bind(timing.give_up_at)
        };
        let call = self.work.call("acquire a lock").await?;
        let (row, sent) = self.acquire_in_time(call, acquire.expected_now, query).await?;
        acquired(&row, sent)
    }

    pub async fn renew(&self, batch: &[Renewal], within: Duration) -> Result<Vec<Renewed>, StoreError> {
        if batch.is_empty() {
            return Ok(Vec::new());
        }
        let call = self.heartbeat.call_within(RENEW, within).await?;
        self.renew_on(call, batch, within).await
    }

    pub async fn renew_concurrently(&self, batch: &[Renewal], within: Duration) -> Result<Vec<Renewed>, StoreError> {
        let mut call = self.heartbeat.extra_call(RENEW, within).await?;
        // Connecting may take all the time, but a delayed statement must not extend the lock of a dead host for long.
        let within = call.deadline().saturating_duration_since(Instant::now()).min(within / 2);
        call.extend(within);
        self.renew_on(call, batch, within).await
    }

    pub async fn release(
        &self,
        resource: &Resource,
        owner: &Owner,
        token: Option<FencingToken>,
    ) -> Result<Released, StoreError> {
        let query =
            self.query(sql::RELEASE).bind(resource.as_str()).bind(owner.reveal()).bind(token.map(FencingToken::get));
        if column(&self.release_and_notify(self.work.call("release a lock").await?, query).await?, "released")? {
            return Ok(Released::Released);
        }
        // The holder is reported for information only, so it can be read in a separate transaction.
        Ok(rows::release_refusal(self.lock(resource).await?))
    }

    pub async fn lock(&self, resource: &Resource) -> Result<Option<LockRow>, StoreError> {
        let rows = self.fetch_all("read a lock", self.query(sql::LOCK).bind(resource.as_str())).await?;
        rows.first().map(rows::lock_row).transpose()
    }

    pub async fn locks(&self) -> Result<Vec<LockRow>, StoreError> {
        self.fetch_map("list locks", self.query(sql::LOCKS), rows::lock_row).await
    }

    pub async fn between_writes(&self) -> WriteBarrier<'_> {
        WriteBarrier::noop()
    }
}

impl PostgresStore {
    pub async fn force_release(&self, release: &ForcedRelease) -> Result<Forced, StoreError> {
        let query = self
            .query(sql::FORCE_RELEASE)
            .bind(release.resource.as_str())
            .bind(release.request)
            .bind(&release.by)
            .bind(&release.reason)
            .bind(release.tombstone.reveal())
            .bind(release.when == ForcedReleaseMode::Now);
        // Repeating a release with `Now` frees the lock before its former holder has stopped.
        let effects: &[&str] = if release.when == ForcedReleaseMode::Now { &["forced", "before"] } else { &["forced"] };
        let entry_for = |rows: &[sqlx::postgres::PgRow]| {
            if_outcome(rows, effects, NewEntry::of_release(release, column(rows::first(rows)?, "run")?))
        };
        let rows = self.fetch_and_record("force-release a lock", Access::WriteAndNotify, query, entry_for).await?;
        let row = rows::first(&rows)?;
        let outcome: String = column(row, "outcome")?;
        if outcome == "free" {
            return Ok(Forced::Free);
        }
        let owner = column(row, "owner")?;
        let free_at = column(row, "free_at")?;
        match outcome.as_str() {
            "before" => Ok(Forced::Before { owner, free_at }),
            "forced" => {
                let run = column::<Option<RunId>>(row, "run")?.zip(column::<Option<String>>(row, "job")?);
                let (acquired_at, now) = (column(row, "acquired_at")?, column(row, "read_at")?);
                Ok(Forced::Forced(Evicted { owner, run, acquired_at, free_at, now }))
            }
            other => Err(rows::unexpected("outcome", other)),
        }
    }
}

impl PostgresStore {
    async fn renew_on(
        &self,
        call: Call<PgConnection>,
        batch: &[Renewal],
        within: Duration,
    ) -> Result<Vec<Renewed>, StoreError> {
        let timing = Timing::new(*self.heartbeat_clock.lock(), &call);
        let (call, rows) = self.run_first(call, self.renew_query(batch, timing)).await?;
        let first = rows::first(&rows)?;
        let now = column(first, "now")?;
        *self.heartbeat_clock.lock() = Some(Expected::new(now));
        if !column::<bool>(first, "is_late")? {
            call.done();
            return rows.iter().map(|row| renewed(row, timing.sent)).collect();
        }
        // The reply arrived before the deadline, so this host's estimate of the database clock was wrong or missing.
        let timing = timing.corrected(now, &call);
        let rows = self.run_last(call, self.renew_query(batch, timing)).await?;
        if rows.first().map(|row| column(row, "is_late")).transpose()?.unwrap_or(true) {
            return Err(StoreError::TimedOut { operation: RENEW, after: within });
        }
        rows.iter().map(|row| renewed(row, timing.sent)).collect()
    }

    fn renew_query<'q>(&'q self, batch: &'q [Renewal], timing: Timing) -> Statement<'q> {
        let resources: Vec<_> = batch.iter().map(|renewal| renewal.resource.as_str()).collect();
        let owners: Vec<_> = batch.iter().map(|renewal| renewal.owner.reveal()).collect();
        let tokens: Vec<_> = batch.iter().map(|renewal| renewal.token.map(FencingToken::get)).collect();
        let ttls: Vec<_> = batch.iter().map(|renewal| renewal.ttl.as_millis()).collect();
        self.query(sql::RENEW).bind(resources).bind(owners).bind(tokens).bind(ttls).bind(timing.give_up_at)
    }

    /// Sends an acquisition that the database refuses once the caller's deadline has passed. If the caller's estimate
    /// of the database clock is wrong or missing, sends it again with a deadline based on the database's own time.
    /// Returns the result and when its request was sent.
    pub(super) async fn acquire_in_time<'q>(
        &'q self,
        call: Call<PgConnection>,
        expected_now: Option<Expected>,
        query: impl Fn(Timing) -> Statement<'q> + Send,
    ) -> Result<(PgRow, BootInstant), StoreError> {
        const OPERATION: &str = "acquire a lock";
        let timing = Timing::new(expected_now, &call);
        let (call, rows) = self.run_first(call, query(timing)).await?;
        let row = rows.into_iter().next().ok_or_else(rows::missing)?;
        if row.text("lock_outcome")? != "too_late" {
            call.done();
            return Ok((row, timing.sent));
        }
        // The reply arrived before the deadline, so this host's estimate of the database clock was wrong.
        let timing = timing.corrected(column(&row, "now")?, &call);
        let rows = self.run_last(call, query(timing)).await?;
        let row = rows.into_iter().next().ok_or_else(rows::missing)?;
        if row.text("lock_outcome")? == "too_late" {
            return Err(StoreError::TimedOut { operation: OPERATION, after: self.work.timeout() });
        }
        Ok((row, timing.sent))
    }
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
        (false, true) => Renewed::Lost(Loss::TakenOver(column(row, "owner")?)),
        (false, false) => Renewed::Lost(Loss::Gone),
    })
}
