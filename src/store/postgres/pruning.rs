//! Runs one bounded step of history pruning. Each statement is its own transaction, so an interrupted step leaves
//! consistent data.

use super::decode::{column, malformed};
use super::runs::millis;
use super::{PostgresStore, sql};
use crate::job::JobName;
use crate::store::{Pruned, Retention, StoreError};
use crate::trigger::MissedReason;

/// The number of jobs checked in one step. Must match the limit in `PRUNE_JOBS`.
const JOBS: usize = 50;

impl PostgresStore {
    pub(super) async fn prune_one_step(&self, retention: &Retention) -> Result<Pruned, StoreError> {
        let (keep, horizon) = (millis(retention.keep), millis(retention.horizon));
        let mut runs = self.pruned(self.query(sql::PRUNE_BY_AGE).bind(keep).bind(horizon)).await?;
        let call = self.work.call("prune the history").await?;
        self.all(call, self.query(sql::FORGET_NOTICES)).await?;
        self.prune_holds(keep).await?;
        let call = self.work.call("prune the history").await?;
        let query = self.query(sql::PRUNE_JOBS).bind(retention.after.as_ref().map(JobName::as_str));
        let jobs = self.all(call, query).await?;
        let mut next = None;
        for row in &jobs {
            let job: String = column(row, "name")?;
            let keep_runs = i64::from(retention.keep_runs);
            let query = self.query(sql::PRUNE_BY_COUNT).bind(job.clone()).bind(keep_runs).bind(horizon);
            let query = query.bind(MissedReason::failures());
            runs += self.pruned(query).await?;
            next = Some(JobName::new(job).map_err(|error| malformed(error.to_string()))?);
        }
        Ok(Pruned { runs, next: next.filter(|_| jobs.len() == JOBS) })
    }

    /// Closes and deletes the records of locks held by commands and API clients.
    async fn prune_holds(&self, keep: i64) -> Result<(), StoreError> {
        for query in [self.query(sql::CLOSE_HOLDS), self.query(sql::PRUNE_HOLDS).bind(keep)] {
            let call = self.work.call("prune the history").await?;
            self.all(call, query).await?;
        }
        Ok(())
    }

    async fn pruned(&self, query: super::Statement<'_>) -> Result<u64, StoreError> {
        let call = self.work.call("prune the history").await?;
        let gone: i64 = column(&self.one(call, query).await?, "gone")?;
        Ok(u64::try_from(gone).unwrap_or_default())
    }
}
