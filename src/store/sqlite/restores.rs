use async_trait::async_trait;
use chrono::{DateTime, Utc};
use sqlx::sqlite::SqliteRow;

use super::decode::{between, column, instant, later, optional_instant, run_id, text};
use super::transaction::Transaction;
use super::{SqliteStore, all, sql};
use crate::lock::{FencingToken, PublicOwner};
use crate::store::{Acquire, Counter, Holder, Restore, Restored, Restores, StoreError, Unknown};
use crate::trigger::Target;

#[async_trait]
impl Restores for SqliteStore {
    async fn counter(&self) -> Result<Counter, StoreError> {
        let call = self.work.call("read the fencing token counter").await?;
        let rows = all(call, sqlx::query(sql::COUNTER)).await?;
        counter(rows.first().ok_or_else(|| super::decode::malformed("the query returned no rows"))?)
    }

    async fn note_behind(&self, seen: FencingToken, restored_at: Option<DateTime<Utc>>) -> Result<(), StoreError> {
        let mut transaction = self.begin("record that the database was restored").await?;
        let note = sqlx::query(sql::NOTE_BEHIND).bind(seen.get()).bind(restored_at.map(text));
        transaction.all(note).await?;
        transaction.commit().await
    }

    async fn restore(&self, restore: &Restore<'_>) -> Result<Restored, StoreError> {
        let mut transaction = self.begin("recover from a restore").await?;
        let restored = transaction.restore(restore).await?;
        if !restore.dry_run {
            transaction.commit().await?;
        }
        Ok(restored)
    }
}

fn counter(row: &SqliteRow) -> Result<Counter, StoreError> {
    Ok(Counter {
        identity: column(row, "identity")?,
        last: FencingToken::new(column(row, "last")?),
        told: column::<Option<i64>>(row, "told")?.map(FencingToken::new),
        noticed: column::<Option<i64>>(row, "noticed")?.map(FencingToken::new),
        restored_at: optional_instant(row, "restored_at")?,
        held_until: optional_instant(row, "held_until")?,
    })
}

impl SqliteStore {
    /// Begins a transaction for acquiring a lock. Also returns a pseudo-holder while grants are suspended after a
    /// restore, because a holder that the backup does not know may still be running.
    pub(super) async fn begin_acquiring(
        &self,
        acquire: &Acquire,
    ) -> Result<(Transaction<'_>, Option<Holder>), StoreError> {
        const OPERATION: &str = "acquire a lock";
        let call = self.work.call(OPERATION).await?;
        let (transaction, rows) = self.begin_with(OPERATION, call, sqlx::query(sql::BEGIN_ACQUIRING)).await?;
        Ok((transaction, rows.first().map(|row| held_back(acquire, row)).transpose()?))
    }
}

impl Transaction<'_> {
    pub(super) async fn counter(&mut self) -> Result<Counter, StoreError> {
        counter(&self.one(sqlx::query(sql::COUNTER)).await?)
    }

    /// Checks whether grants are suspended because the database was recently restored.
    pub(super) async fn is_held_back(&mut self) -> Result<bool, StoreError> {
        Ok(self.optional(sqlx::query(sql::HELD_UNTIL)).await?.is_some())
    }

    async fn restore(&mut self, restore: &Restore<'_>) -> Result<Restored, StoreError> {
        let counter = self.counter().await?;
        let look = self.one(sqlx::query(sql::RESTORE_LOOK)).await?;
        let at = instant(&look, "now")?;
        let mut restored = Restored {
            at,
            newest_run: optional_instant(&look, "newest_run")?,
            tokens: (counter.last.get(), restore.jump(&counter)),
            held_until: restore.held_until(at, column(&look, "longest_ttl_ms")?),
            ..Restored::default()
        };
        self.restore_accounts(restore, &mut restored).await?;
        self.restore_open(&mut restored).await?;
        self.all(sqlx::query(sql::RESTORE_TOKENS).bind(restored.tokens.1)).await?;
        if restore.hold_is_exact {
            self.all(sqlx::query(sql::RESTORE_HOLD).bind(text(restored.held_until))).await?;
        }
        for statement in [sql::RESTORE_NOTICED, sql::RESTORE_RECORD] {
            let record = sqlx::query(statement)
                .bind(text(at))
                .bind(text(restored.held_until))
                .bind(restored.tokens.0)
                .bind(restored.tokens.1)
                .bind(restore.by.clone());
            if !self.all(record).await?.is_empty() {
                break;
            }
        }
        Ok(restored)
    }

    /// Records the triggers with an unknown outcome and moves every catch-up watermark to the current time.
    async fn restore_accounts(&mut self, restore: &Restore<'_>, restored: &mut Restored) -> Result<(), StoreError> {
        let at = text(restored.at);
        for row in self.all(sqlx::query(sql::RESTORE_PROGRESS).bind(at.clone())).await? {
            let (job, target): (String, String) = (column(&row, "job")?, column(&row, "target")?);
            let after = instant(&row, "settled_through")?;
            let rows = sqlx::query(sql::RESTORE_ROWS)
                .bind(job.clone())
                .bind(target.clone())
                .bind(text(after))
                .bind(at.clone());
            let with_row =
                self.all(rows).await?.iter().map(|row| instant(row, "scheduled_at")).collect::<Result<_, _>>()?;
            let unknown = Unknown { job, target: Target::from_column(target), after, through: restored.at, with_row };
            let Some(range) = (restore.judge)(&unknown) else { continue };
            let query = sqlx::query(sql::RESTORE_RANGE)
                .bind(unknown.job.clone())
                .bind(unknown.target.as_str().to_owned())
                .bind(range.kind.as_str())
                .bind(range.reason.as_str())
                .bind(text(range.from))
                .bind(text(range.to))
                .bind(i64::try_from(range.count).unwrap_or(i64::MAX));
            self.all(query).await?;
            restored.unknown.push((unknown.job, unknown.target, range));
        }
        self.all(sqlx::query(sql::RESTORE_WATERMARKS).bind(at)).await?;
        Ok(())
    }

    /// Closes the runs, locks, requests and hosts that the backup left open.
    async fn restore_open(&mut self, restored: &mut Restored) -> Result<(), StoreError> {
        let at = text(restored.at);
        for row in self.all(sqlx::query(sql::RESTORE_LOSE).bind(at.clone())).await? {
            restored.lost.push((run_id(&row, "id")?, column(&row, "job")?, instant(&row, "scheduled_at")?));
        }
        self.all(sqlx::query(sql::RESTORE_LOCKS).bind(at.clone())).await?;
        for row in self.all(sqlx::query(sql::RESTORE_REQUESTS).bind(at.clone())).await? {
            restored.starts += u64::from(column::<String>(&row, "kind")? == "start");
        }
        let gone = self.all(sqlx::query(sql::RESTORE_HOSTS).bind(at)).await?.len();
        restored.hosts = u64::try_from(gone).unwrap_or(u64::MAX);
        self.all(sqlx::query(sql::RESTORE_DEFINITIONS)).await?;
        Ok(())
    }
}

/// Decodes a row of `HELD_UNTIL` as a pseudo-holder of the requested lock.
fn held_back(acquire: &Acquire, row: &SqliteRow) -> Result<Holder, StoreError> {
    let (acquired_at, now) = (instant(row, "restored_at")?, instant(row, "now")?);
    let expires_at = optional_instant(row, "held_until")?.unwrap_or_else(|| later(now, acquire.ttl.get()));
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
