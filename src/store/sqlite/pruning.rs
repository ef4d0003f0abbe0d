//! Prunes the history. Runs are selected before the write lock is taken, so that lease renewals never wait for
//! the search.

use std::time::Duration;

use uuid::Uuid;

use super::encoding::{failures, json};
use super::{SqliteStore, Statement, run_last, sql};
use crate::job::JobName;
use crate::store::pruning::{OPERATION, SEARCH_TIMEOUT};
use crate::store::rows::{self, Row, column, millis};
use crate::store::{Retention, StoreError};

impl SqliteStore {
    pub async fn prune_by_age(&self, keep: Duration, horizon: Duration) -> Result<u64, StoreError> {
        let oldest = self.oldest_kept(millis(keep)).await?;
        self.prune_runs(sqlx::query(sql::PRUNABLE_BY_AGE).bind(oldest).bind(millis(keep)).bind(millis(horizon))).await
    }

    pub async fn prune_by_count(&self, job: &JobName, retention: &Retention) -> Result<u64, StoreError> {
        let candidates = sqlx::query(sql::PRUNABLE_BY_COUNT).bind(job.as_str()).bind(i64::from(retention.keep_runs));
        self.prune_runs(candidates.bind(millis(retention.horizon)).bind(failures())).await
    }

    pub async fn prune_records(&self, keep: Duration) -> Result<u64, StoreError> {
        let (mut transaction, keep) = (self.begin(OPERATION).await?, millis(keep));
        let before: u64 = column(&transaction.one(sqlx::query(sql::CHANGES)).await?, "changes")?;
        transaction.all(sqlx::query(sql::FREE_EXPIRED_FORCED)).await?;
        transaction.all(sqlx::query(sql::PRUNE_FORCED).bind(keep)).await?;
        transaction.all(sqlx::query(sql::PRUNE_LOCKS).bind(keep)).await?;
        transaction.all(sqlx::query(sql::PRUNE_RANGES).bind(keep)).await?;
        transaction.all(sqlx::query(sql::PRUNE_PAUSES).bind(keep)).await?;
        transaction.all(sqlx::query(sql::CLOSE_REQUESTS)).await?;
        transaction.all(sqlx::query(sql::PRUNE_REQUESTS).bind(keep)).await?;
        transaction.all(sqlx::query(sql::PRUNE_HOSTS)).await?;
        transaction.all(sqlx::query(sql::HOST_JOBS_SEEN)).await?;
        transaction.all(sqlx::query(sql::PRUNE_HOST_JOBS)).await?;
        transaction.all(sqlx::query(sql::TARGETS_SEEN)).await?;
        transaction.all(sqlx::query(sql::PRUNE_TARGETS).bind(keep)).await?;
        transaction.all(sqlx::query(sql::PRUNE_NOTICES)).await?;
        transaction.all(sqlx::query(sql::PRUNE_DEFINITIONS)).await?;
        transaction.all(sqlx::query(sql::CLOSE_HOLDS)).await?;
        transaction.all(sqlx::query(sql::PRUNE_HOLDS).bind(keep)).await?;
        let after: u64 = column(&transaction.one(sqlx::query(sql::CHANGES)).await?, "changes")?;
        transaction.commit_and_return(after - before).await
    }
}

impl SqliteStore {
    /// Returns the smallest UUIDv7 for the time `keep` milliseconds ago.
    async fn oldest_kept(&self, keep: i64) -> Result<String, StoreError> {
        let rows = self.fetch_all(OPERATION, sqlx::query(sql::NOW)).await?;
        let row = rows::first(&rows)?;
        let at = row.time("now")?.timestamp_millis().saturating_sub(keep).max(0);
        Ok(Uuid::from_u128(u128::try_from(at).unwrap_or_default() << 80).to_string())
    }

    /// Deletes the runs that `candidates` selects and advances `pruned_through` of their jobs.
    async fn prune_runs(&self, candidates: Statement<'_>) -> Result<u64, StoreError> {
        let mut call = self.work.call(OPERATION).await?;
        call.extend(SEARCH_TIMEOUT);
        let rows = run_last(call, candidates).await?;
        let ids: Vec<String> = rows.iter().map(|row| column(row, "id")).collect::<Result<_, _>>()?;
        if ids.is_empty() {
            return Ok(0);
        }
        let mut transaction = self.begin(OPERATION).await?;
        let deleted = transaction.all(sqlx::query(sql::PRUNE_RUNS).bind(json(&ids))).await?;
        for row in &deleted {
            let (job, scheduled_at) = (column::<String>(row, "job")?, column::<String>(row, "scheduled_at")?);
            transaction.all(sqlx::query(sql::SET_PRUNED_THROUGH).bind(job).bind(scheduled_at)).await?;
        }
        transaction.commit().await?;
        Ok(u64::try_from(deleted.len()).unwrap_or(u64::MAX))
    }
}
