//! Prunes the history.

use std::time::Duration;

use super::{PostgresStore, Statement, run_first, sql};
use crate::job::JobName;
use crate::store::pruning::{OPERATION, SEARCH_TIMEOUT};
use crate::store::rows::{self, column, millis};
use crate::store::{Retention, StoreError};
use crate::trigger::MissedReason;

impl PostgresStore {
    pub async fn prune_by_age(&self, keep: Duration, horizon: Duration) -> Result<u64, StoreError> {
        self.delete(self.query(sql::PRUNE_BY_AGE).bind(millis(keep)).bind(millis(horizon))).await
    }

    pub async fn prune_by_count(&self, job: &JobName, retention: &Retention) -> Result<u64, StoreError> {
        let query = self.query(sql::PRUNE_BY_COUNT).bind(job.as_str()).bind(i64::from(retention.keep_runs));
        self.delete(query.bind(millis(retention.horizon)).bind(MissedReason::failures())).await
    }

    pub async fn prune_records(&self, keep: Duration) -> Result<u64, StoreError> {
        let records = self.delete(self.query(sql::PRUNE_RECORDS).bind(millis(keep))).await;
        for statement in [sql::PRUNE_NOTICES, sql::PRUNE_HOST_JOBS, sql::CLOSE_HOLDS] {
            self.fetch_all(OPERATION, self.query(statement)).await?;
        }
        let holds = self.delete(self.query(sql::PRUNE_HOLDS).bind(millis(keep))).await;
        Ok(records? + holds?)
    }
}

impl PostgresStore {
    /// The server ends a slow statement before the call times out. Its session would otherwise go on beside the next one.
    async fn delete(&self, query: Statement<'_>) -> Result<u64, StoreError> {
        let (begin, limit) = (sql::begin(self.schema.as_ref()), millis(SEARCH_TIMEOUT * 9 / 10));
        let begin = format!("{begin}; SET LOCAL statement_timeout = {limit}");
        let mut call = self.work.call(OPERATION).await?;
        call.extend(SEARCH_TIMEOUT);
        let (call, rows) = run_first(Some(&begin), call, query).await?;
        call.done();
        column(rows::first(&rows)?, "gone")
    }
}
