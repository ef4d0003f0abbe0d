//! Runs one bounded step of history pruning.
//!
//! Each deletion is its own transaction, so an interrupted step leaves consistent data. Runs are selected before the
//! write lock is taken, so that lease renewals never wait for the search.

use sqlx::Row;
use uuid::Uuid;

use super::decode::{column, malformed};
use super::runs::{failures, millis};
use super::{SqliteStore, Statement, all, sql};
use crate::job::JobName;
use crate::store::{Pruned, Retention, StoreError};

/// The number of jobs checked in one step. Must match the limit in `PRUNE_JOBS`.
const JOBS: usize = 50;

impl SqliteStore {
    pub(super) async fn prune_one_step(&self, retention: &Retention) -> Result<Pruned, StoreError> {
        let (keep, horizon) = (millis(retention.keep), millis(retention.horizon));
        let oldest = self.oldest_kept(keep).await?;
        let look = sqlx::query(sql::PRUNE_LOOK).bind(oldest).bind(keep).bind(horizon);
        let mut runs = self.prune_runs(look).await?;
        self.prune_the_rest(keep).await?;
        let call = self.work.call("prune the history").await?;
        let after = retention.after.as_ref().map(|job| job.as_str().to_owned());
        let jobs = all(call, sqlx::query(sql::PRUNE_JOBS).bind(after)).await?;
        let mut next = None;
        for row in &jobs {
            let job: String = column(row, "name")?;
            let keep_runs = i64::from(retention.keep_runs);
            let look = sqlx::query(sql::PRUNE_COUNT_LOOK).bind(job.clone()).bind(keep_runs).bind(horizon);
            let look = look.bind(failures());
            runs += self.prune_runs(look).await?;
            next = Some(JobName::new(job).map_err(|error| malformed(error.to_string()))?);
        }
        Ok(Pruned { runs, next: next.filter(|_| jobs.len() == JOBS) })
    }

    /// Returns the smallest UUIDv7 for the time `keep` milliseconds ago.
    async fn oldest_kept(&self, keep: i64) -> Result<String, StoreError> {
        let call = self.work.call("prune the history").await?;
        let rows = all(call, sqlx::query(sql::NOW)).await?;
        let row = rows.first().ok_or_else(|| malformed("the query returned no rows"))?;
        let at = super::decode::instant(row, "now")?.timestamp_millis().saturating_sub(keep).max(0);
        Ok(Uuid::from_u128(u128::try_from(at).unwrap_or_default() << 80).to_string())
    }

    /// Deletes the runs that `candidates` selects and advances `pruned_through` of their jobs.
    async fn prune_runs(&self, look: Statement<'_>) -> Result<u64, StoreError> {
        let call = self.work.call("prune the history").await?;
        let found: Vec<String> = all(call, look).await?.iter().map(|row| row.get("id")).collect();
        if found.is_empty() {
            return Ok(0);
        }
        let found = serde_json::to_string(&found).expect("strings serialize to JSON");
        let mut transaction = self.begin("prune the history").await?;
        let gone = transaction.all(sqlx::query(sql::PRUNE_RUNS).bind(found)).await?;
        for row in &gone {
            let (job, scheduled_at) = (column::<String>(row, "job")?, column::<String>(row, "scheduled_at")?);
            transaction.all(sqlx::query(sql::PRUNE_REMEMBER).bind(job).bind(scheduled_at)).await?;
        }
        transaction.commit().await?;
        Ok(u64::try_from(gone.len()).unwrap_or(u64::MAX))
    }

    /// Prunes everything other than runs, in one transaction.
    async fn prune_the_rest(&self, keep: i64) -> Result<(), StoreError> {
        let mut transaction = self.begin("prune the history").await?;
        transaction.all(sqlx::query(sql::FREE_EXPIRED_FORCED)).await?;
        transaction.all(sqlx::query(sql::PRUNE_FORCED).bind(keep)).await?;
        transaction.all(sqlx::query(sql::PRUNE_LOCKS).bind(keep)).await?;
        transaction.all(sqlx::query(sql::PRUNE_RANGES).bind(keep)).await?;
        transaction.all(sqlx::query(sql::PRUNE_PAUSES).bind(keep)).await?;
        transaction.all(sqlx::query(sql::CLOSE_REQUESTS)).await?;
        transaction.all(sqlx::query(sql::PRUNE_REQUESTS).bind(keep)).await?;
        transaction.all(sqlx::query(sql::FORGET_DEAD)).await?;
        transaction.all(sqlx::query(sql::TARGETS_SEEN)).await?;
        transaction.all(sqlx::query(sql::FORGET_TARGETS).bind(keep)).await?;
        transaction.all(sqlx::query(sql::FORGET_NOTICES)).await?;
        transaction.all(sqlx::query(sql::FORGET_ORPHANS)).await?;
        transaction.all(sqlx::query(sql::CLOSE_HOLDS)).await?;
        transaction.all(sqlx::query(sql::PRUNE_HOLDS).bind(keep)).await?;
        transaction.commit().await
    }
}
