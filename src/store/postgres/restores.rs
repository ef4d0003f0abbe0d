//! Detects and recovers from a database restore.

use std::time::Duration;

use chrono::{DateTime, Utc};
use sqlx::postgres::PgRow;
use sqlx::{Executor, PgConnection};
use tokio::time::Instant;

use super::activity::insert_entry;
use super::{PostgresStore, Statement, sequences, sql};
use crate::lock::FencingToken;
use crate::store::activity::NewEntry;
use crate::store::members::MARK_RESTORED;
use crate::store::pool::Call;
use crate::store::rows::{self, column};
use crate::store::{Audit, Receipt, Restore, RestoreGap, Restored, StoreError, TokenCounter};
use crate::trigger::{RangeKind, Target};

/// Long enough to wait for other sessions to release their table locks.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The delay between attempts to lock the tables.
const RETRY_DELAY: Duration = Duration::from_secs(1);

impl PostgresStore {
    pub async fn counter(&self) -> Result<TokenCounter, StoreError> {
        rows::counter(&self.fetch_one("read the fencing token counter", self.query(sql::COUNTER)).await?)
    }

    pub fn connection_epoch(&self) -> Option<u64> {
        let epoch = self.work.options().epoch();
        // A pooler can switch servers without closing the connection to it.
        Some(if self.pooler { epoch.advance() } else { epoch.get() })
    }

    pub async fn audit(&self, receipts: &[Receipt]) -> Result<Option<Audit>, StoreError> {
        let (tokens, hashes): (Vec<_>, Vec<_>) = receipts.iter().map(|it| (it.token.get(), it.owner_hash)).unzip();
        let row = self.fetch_one("check for lost commits", self.query(sql::AUDIT).bind(tokens).bind(hashes)).await?;
        let newest = column::<Option<i64>>(&row, "newest_token")?.zip(column(&row, "newest_owner_hash")?);
        Ok(Some(Audit {
            has_lost: column(&row, "has_lost")?,
            newest: newest.map(|(token, owner_hash)| Receipt { token: FencingToken::new(token), owner_hash }),
            drawn: column(&row, "drawn")?,
        }))
    }

    pub async fn note_behind(&self, seen: FencingToken, restored_at: Option<DateTime<Utc>>) -> Result<(), StoreError> {
        let query = self.query(sql::RECORD_RESTORE_DETECTED).bind(seen.get()).bind(restored_at);
        self.fetch_all("record that the database was restored", query).await.map(drop)
    }

    pub async fn restore(&self, restore: &Restore<'_>, entry: &NewEntry) -> Result<Restored, StoreError> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let within = deadline.saturating_duration_since(Instant::now());
            let call = self.direct.call_within("recover from a restore", within).await?;
            match (RestoreTransaction { call, restore }).run(entry).await {
                Err(StoreError::Busy { .. }) if Instant::now() + RETRY_DELAY < deadline => {
                    tokio::time::sleep(RETRY_DELAY).await
                }
                outcome => return outcome,
            }
        }
    }
}

/// The transaction that recovers from a restore. Dropping it early closes the connection.
struct RestoreTransaction<'a> {
    call: Call<PgConnection>,
    restore: &'a Restore<'a>,
}

impl RestoreTransaction<'_> {
    async fn run(mut self, entry: &NewEntry) -> Result<Restored, StoreError> {
        self.call.run(|connection| connection.execute(sqlx::raw_sql(sql::RESTORE_BEGIN))).await?;
        // This comes first, because the counter is read from a sequence and the later steps insert rows.
        sequences::repair(&mut self.call).await?;
        let counter = rows::counter(&self.one(query(sql::COUNTER)).await?)?;
        let lookup = self.one(query(sql::RESTORE_STATE)).await?;
        let at: DateTime<Utc> = column(&lookup, "now")?;
        let mut restored = Restored {
            at,
            newest_run: column(&lookup, "newest_run")?,
            tokens: (counter.last.get(), self.restore.next_token(&counter)),
            held_until: self.restore.held_until(at, column(&lookup, "longest_ttl_ms")?),
            ..Restored::default()
        };
        self.advance_watermarks(&mut restored).await?;
        self.close(&mut restored).await?;
        self.record(&restored).await?;
        insert_entry(&mut self.call, entry).await?;
        let end = if self.restore.dry_run { sql::ROLLBACK } else { sql::COMMIT };
        self.call.run(|connection| connection.execute(end)).await?;
        Ok(restored)
    }

    /// Records the triggers with an unknown outcome and moves every catch-up watermark to the current time.
    async fn advance_watermarks(&mut self, restored: &mut Restored) -> Result<(), StoreError> {
        for row in self.all(query(sql::RESTORE_PROGRESS).bind(restored.at)).await? {
            let (job, target): (String, String) = (column(&row, "job")?, column(&row, "target")?);
            let after: DateTime<Utc> = column(&row, "settled_through")?;
            let rows = query(sql::RESTORE_ROWS).bind(job.clone()).bind(target.clone()).bind(after).bind(restored.at);
            let with_row =
                self.all(rows).await?.iter().map(|row| column(row, "scheduled_at")).collect::<Result<_, _>>()?;
            let unknown =
                RestoreGap { job, target: Target::from_column(target), after, through: restored.at, with_row };
            let pauses = self.all(query(sql::RESTORE_PAUSES).bind(unknown.job.clone())).await?;
            let pauses: Vec<_> = pauses.iter().map(rows::pause_period).collect::<Result<_, _>>()?;
            for range in self.restore.ranges(&unknown, &pauses) {
                let query = query(sql::RESTORE_RANGE)
                    .bind(unknown.job.clone())
                    .bind(unknown.target.as_str())
                    .bind(range.kind.as_str())
                    .bind(range.reason.as_str())
                    .bind(range.from)
                    .bind(range.to)
                    .bind(i64::try_from(range.count).unwrap_or(i64::MAX));
                self.all(query).await?;
                if range.kind != RangeKind::Paused {
                    restored.unknown.push((unknown.job.clone(), unknown.target.clone(), range));
                }
            }
        }
        self.all(query(sql::RESTORE_WATERMARKS).bind(restored.at)).await?;
        Ok(())
    }

    /// Closes the runs, locks, requests and hosts that the backup left open.
    async fn close(&mut self, restored: &mut Restored) -> Result<(), StoreError> {
        let at = restored.at;
        for row in self.all(query(sql::RESTORE_MARK_LOST).bind(at)).await? {
            let run = column(&row, "id")?;
            restored.lost.push((run, column(&row, "job")?, column(&row, "scheduled_at")?));
        }
        self.all(query(sql::RESTORE_LOCKS).bind(at)).await?;
        for row in self.all(query(sql::RESTORE_REQUESTS).bind(at)).await? {
            restored.starts += u64::from(column::<String>(&row, "kind")? == "start");
        }
        self.all(query(MARK_RESTORED).bind(at)).await?;
        let gone = self.all(query(sql::RESTORE_HOSTS).bind(at)).await?.len();
        restored.hosts = u64::try_from(gone).unwrap_or(u64::MAX);
        self.all(query(sql::RESTORE_DEFINITIONS)).await?;
        Ok(())
    }

    async fn record(&mut self, restored: &Restored) -> Result<(), StoreError> {
        let (before, after) = restored.tokens;
        if !self.restore.dry_run {
            self.all(query(sql::RESTORE_TOKENS).bind(after)).await?;
        }
        if self.restore.hold_is_exact {
            self.all(query(sql::RESTORE_HOLD).bind(restored.held_until)).await?;
        }
        let record = query(sql::RESTORE_RECORD)
            .bind(restored.at)
            .bind(restored.held_until)
            .bind(before)
            .bind(after)
            .bind(self.restore.attribution.by.clone());
        self.all(record).await?;
        Ok(())
    }

    async fn all(&mut self, query: Statement<'_>) -> Result<Vec<PgRow>, StoreError> {
        self.call.run(|connection| query.fetch_all(connection)).await
    }

    async fn one(&mut self, query: Statement<'_>) -> Result<PgRow, StoreError> {
        self.all(query).await?.into_iter().next().ok_or_else(rows::missing)
    }
}

/// Builds an unnamed statement, because the connection may go through a pooler.
fn query(sql: &'static str) -> Statement<'static> {
    sqlx::query(sql).persistent(false)
}
