//! Detects and recovers from a database restore.

use chrono::{DateTime, Utc};
use sqlx::sqlite::SqliteRow;

use super::encoding::{saturating_add, timestamp};
use super::transaction::Transaction;
use super::{SqliteStore, sql};
use crate::lock::{FencingToken, PublicOwner};
use crate::store::activity::NewEntry;
use crate::store::members::MARK_RESTORED;
use crate::store::rows::{self, Row, between, column};
use crate::store::{Acquire, Holder, Restore, RestoreGap, Restored, StoreError, TokenCounter};
use crate::trigger::{RangeKind, Target};

impl SqliteStore {
    pub async fn counter(&self) -> Result<TokenCounter, StoreError> {
        let rows = self.fetch_all("read the fencing token counter", sqlx::query(sql::COUNTER)).await?;
        rows::counter(rows::first(&rows)?)
    }

    pub async fn note_behind(&self, seen: FencingToken, restored_at: Option<DateTime<Utc>>) -> Result<(), StoreError> {
        let note = sqlx::query(sql::RECORD_RESTORE_DETECTED).bind(seen.get()).bind(restored_at.map(timestamp));
        self.write_one("record that the database was restored", note).await.map(drop)
    }

    pub async fn restore(&self, restore: &Restore<'_>, entry: &NewEntry) -> Result<Restored, StoreError> {
        let mut transaction = self.begin("recover from a restore").await?;
        let restored = transaction.restore(restore).await?;
        if !restore.dry_run {
            transaction.record(entry).await?;
            transaction.commit().await?;
        }
        Ok(restored)
    }
}

impl SqliteStore {
    /// Begins a transaction for acquiring a lock. Also returns a pseudo-holder while grants are suspended after a
    /// restore, because a holder that the backup does not know may still be running.
    pub(super) async fn begin_acquiring(&self, acquire: &Acquire) -> Result<(Transaction, Option<Holder>), StoreError> {
        const OPERATION: &str = "acquire a lock";
        let call = self.work.call(OPERATION).await?;
        let (transaction, rows) = self.begin_with(OPERATION, call, sqlx::query(sql::BEGIN_ACQUIRING)).await?;
        Ok((transaction, rows.first().map(|row| restore_blocker(acquire, row)).transpose()?))
    }
}

impl Transaction {
    pub(super) async fn counter(&mut self) -> Result<TokenCounter, StoreError> {
        rows::counter(&self.one(sqlx::query(sql::COUNTER)).await?)
    }

    /// Checks whether grants are suspended because the database was recently restored.
    pub(super) async fn grants_are_suspended(&mut self) -> Result<bool, StoreError> {
        Ok(self.optional(sqlx::query(sql::HELD_UNTIL)).await?.is_some())
    }

    async fn restore(&mut self, restore: &Restore<'_>) -> Result<Restored, StoreError> {
        let counter = self.counter().await?;
        let lookup = self.one(sqlx::query(sql::RESTORE_STATE)).await?;
        let at = lookup.time("now")?;
        let mut restored = Restored {
            at,
            newest_run: column(&lookup, "newest_run")?,
            tokens: (counter.last.get(), restore.next_token(&counter)),
            held_until: restore.held_until(at, column(&lookup, "longest_ttl_ms")?),
            ..Restored::default()
        };
        self.restore_watermarks(restore, &mut restored).await?;
        self.restore_close_open(&mut restored).await?;
        self.all(sqlx::query(sql::RESTORE_TOKENS).bind(restored.tokens.1)).await?;
        if restore.hold_is_exact {
            self.all(sqlx::query(sql::RESTORE_HOLD).bind(timestamp(restored.held_until))).await?;
        }
        for statement in [sql::RESTORE_NOTICED, sql::RESTORE_RECORD] {
            let record = sqlx::query(statement)
                .bind(timestamp(at))
                .bind(timestamp(restored.held_until))
                .bind(restored.tokens.0)
                .bind(restored.tokens.1)
                .bind(&restore.attribution.by);
            if !self.all(record).await?.is_empty() {
                break;
            }
        }
        Ok(restored)
    }

    /// Records the triggers with an unknown outcome and moves every catch-up watermark to the current time.
    async fn restore_watermarks(&mut self, restore: &Restore<'_>, restored: &mut Restored) -> Result<(), StoreError> {
        let at = timestamp(restored.at);
        for row in self.all(sqlx::query(sql::RESTORE_PROGRESS).bind(at.clone())).await? {
            let (job, target): (String, String) = (column(&row, "job")?, column(&row, "target")?);
            let after = row.time("settled_through")?;
            let rows = sqlx::query(sql::RESTORE_ROWS)
                .bind(job.clone())
                .bind(target.clone())
                .bind(timestamp(after))
                .bind(at.clone());
            let with_row =
                self.all(rows).await?.iter().map(|row| row.time("scheduled_at")).collect::<Result<_, _>>()?;
            let unknown =
                RestoreGap { job, target: Target::from_column(target), after, through: restored.at, with_row };
            let pauses = self.all(sqlx::query(sql::RESTORE_PAUSES).bind(unknown.job.clone())).await?;
            let pauses: Vec<_> = pauses.iter().map(rows::pause_period).collect::<Result<_, _>>()?;
            for range in restore.ranges(&unknown, &pauses) {
                let query = sqlx::query(sql::RESTORE_RANGE)
                    .bind(unknown.job.clone())
                    .bind(unknown.target.as_str())
                    .bind(range.kind.as_str())
                    .bind(range.reason.as_str())
                    .bind(timestamp(range.from))
                    .bind(timestamp(range.to))
                    .bind(i64::try_from(range.count).unwrap_or(i64::MAX));
                self.all(query).await?;
                if range.kind != RangeKind::Paused {
                    restored.unknown.push((unknown.job.clone(), unknown.target.clone(), range));
                }
            }
        }
        self.all(sqlx::query(sql::RESTORE_WATERMARKS).bind(at)).await.map(drop)
    }

    /// Closes the runs, locks, requests and hosts that the backup left open.
    async fn restore_close_open(&mut self, restored: &mut Restored) -> Result<(), StoreError> {
        let at = timestamp(restored.at);
        for row in self.all(sqlx::query(sql::RESTORE_MARK_LOST).bind(at.clone())).await? {
            restored.lost.push((column(&row, "id")?, column(&row, "job")?, row.time("scheduled_at")?));
        }
        self.all(sqlx::query(sql::RESTORE_LOCKS).bind(at.clone())).await?;
        for row in self.all(sqlx::query(sql::RESTORE_REQUESTS).bind(at.clone())).await? {
            restored.starts += u64::from(column::<String>(&row, "kind")? == "start");
        }
        self.all(sqlx::query(MARK_RESTORED).bind(at.clone())).await?;
        let gone = self.all(sqlx::query(sql::RESTORE_HOSTS).bind(at)).await?.len();
        restored.hosts = u64::try_from(gone).unwrap_or(u64::MAX);
        self.all(sqlx::query(sql::RESTORE_DEFINITIONS)).await.map(drop)
    }
}

/// Decodes a row of `HELD_UNTIL` as a pseudo-holder of the requested lock.
fn restore_blocker(acquire: &Acquire, row: &SqliteRow) -> Result<Holder, StoreError> {
    let (acquired_at, now) = (row.time("restored_at")?, row.time("now")?);
    let expires_at =
        column::<Option<DateTime<Utc>>>(row, "held_until")?.unwrap_or_else(|| saturating_add(now, acquire.ttl.get()));
    Ok(Holder {
        resource: acquire.resource.clone(),
        owner: PublicOwner::of("restored"),
        token: FencingToken::new(0),
        acquired_at,
        expires_at,
        held: between(acquired_at, now),
        remaining: between(now, expires_at),
        run: None,
    })
}
