//! Runs one bounded step of history pruning. Each statement is its own transaction, so an interrupted step leaves
//! consistent data.

use super::{PostgresStore, Statement, sql};
use crate::job::JobName;
use crate::store::rows::{column, malformed, millis};
use crate::store::{Pruned, Retention, StoreError, daemons, members};
use crate::trigger::MissedReason;

/// The number of jobs checked in one step. Must match the limit in `PRUNE_JOBS`.
const JOBS_PER_STEP: usize = 50;

impl PostgresStore {
    pub(super) async fn prune_one_step(&self, retention: &Retention) -> Result<Pruned, StoreError> {
        members::keep_absent_hosts(self, retention).await?;
        let (keep, horizon) = (millis(retention.keep), millis(retention.horizon));
        let mut runs = self.prune_runs(self.query(sql::PRUNE_BY_AGE).bind(keep).bind(horizon)).await?;
        for query in
            [self.query(sql::PRUNE_NOTICES), self.query(sql::CLOSE_HOLDS), self.query(sql::PRUNE_HOLDS).bind(keep)]
        {
            self.fetch_all("prune the history", query).await?;
        }
        self.fetch_all("prune the history", self.query(sql::PRUNE_HOST_JOBS)).await?;
        let query = self.query(sql::PRUNE_JOBS).bind(retention.after.as_ref().map(JobName::as_str));
        let jobs = self.fetch_all("prune the history", query).await?;
        let mut next = None;
        for row in &jobs {
            let job: String = column(row, "name")?;
            let keep_runs = i64::from(retention.keep_runs);
            let query = self.query(sql::PRUNE_BY_COUNT).bind(job.clone()).bind(keep_runs).bind(horizon);
            let query = query.bind(MissedReason::failures());
            runs += self.prune_runs(query).await?;
            next = Some(JobName::new(job).map_err(malformed)?);
        }
        daemons::prune(self, keep).await?;
        Ok(Pruned { runs, next: next.filter(|_| jobs.len() == JOBS_PER_STEP) })
    }

    async fn prune_runs(&self, query: Statement<'_>) -> Result<u64, StoreError> {
        column(&self.fetch_one("prune the history", query).await?, "gone")
    }
}
