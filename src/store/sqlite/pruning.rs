//! Runs one bounded step of history pruning.
//!
//! Each deletion is its own transaction, so an interrupted step leaves consistent data. Runs are selected before the
//! write lock is taken, so that lease renewals never wait for the search.

use uuid::Uuid;

use super::encoding::{failures, json};
use super::{SqliteStore, Statement, sql};
use crate::job::JobName;
use crate::store::rows::{self, Row, column, malformed, millis};
use crate::store::{Pruned, Retention, StoreError, daemons, members};

/// The number of jobs checked in one step. Must match the limit in `PRUNE_JOBS`.
const JOBS_PER_STEP: usize = 50;

impl SqliteStore {
    pub(super) async fn prune_one_step(&self, retention: &Retention) -> Result<Pruned, StoreError> {
        members::keep_absent_hosts(self, retention).await?;
        let (keep, horizon) = (millis(retention.keep), millis(retention.horizon));
        let oldest = self.oldest_kept(keep).await?;
        let candidates = sqlx::query(sql::PRUNABLE_BY_AGE).bind(oldest).bind(keep).bind(horizon);
        let mut runs = self.prune_runs(candidates).await?;
        self.prune_other_tables(keep).await?;
        let after = retention.after.as_ref().map(JobName::as_str);
        let jobs = self.fetch_all("prune the history", sqlx::query(sql::PRUNE_JOBS).bind(after)).await?;
        let mut next = None;
        for row in &jobs {
            let job: String = column(row, "name")?;
            let keep_runs = i64::from(retention.keep_runs);
            let candidates = sqlx::query(sql::PRUNABLE_BY_COUNT).bind(job.clone()).bind(keep_runs).bind(horizon);
            let candidates = candidates.bind(failures());
            runs += self.prune_runs(candidates).await?;
            next = Some(JobName::new(job).map_err(malformed)?);
        }
        daemons::prune(self, keep).await?;
        Ok(Pruned { runs, next: next.filter(|_| jobs.len() == JOBS_PER_STEP) })
    }

    /// Returns the smallest UUIDv7 for the time `keep` milliseconds ago.
    async fn oldest_kept(&self, keep: i64) -> Result<String, StoreError> {
        let rows = self.fetch_all("prune the history", sqlx::query(sql::NOW)).await?;
        let row = rows::first(&rows)?;
        let at = row.time("now")?.timestamp_millis().saturating_sub(keep).max(0);
        Ok(Uuid::from_u128(u128::try_from(at).unwrap_or_default() << 80).to_string())
    }

    /// Deletes the runs that `candidates` selects and advances `pruned_through` of their jobs.
    async fn prune_runs(&self, candidates: Statement<'_>) -> Result<u64, StoreError> {
        let ids: Vec<String> = self.fetch_map("prune the history", candidates, |row| column(row, "id")).await?;
        if ids.is_empty() {
            return Ok(0);
        }
        let mut transaction = self.begin("prune the history").await?;
        let deleted = transaction.all(sqlx::query(sql::PRUNE_RUNS).bind(json(&ids))).await?;
        for row in &deleted {
            let (job, scheduled_at) = (column::<String>(row, "job")?, column::<String>(row, "scheduled_at")?);
            transaction.all(sqlx::query(sql::SET_PRUNED_THROUGH).bind(job).bind(scheduled_at)).await?;
        }
        transaction.commit().await?;
        Ok(u64::try_from(deleted.len()).unwrap_or(u64::MAX))
    }

    /// Prunes everything other than runs, in one transaction.
    async fn prune_other_tables(&self, keep: i64) -> Result<(), StoreError> {
        let mut transaction = self.begin("prune the history").await?;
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
        transaction.commit().await
    }
}
