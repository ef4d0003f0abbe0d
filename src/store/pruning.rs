//! Runs one bounded step of history pruning.
//!
//! A step consists of parts, each with its own transactions, so an interrupted step leaves consistent data. A part that
//! fails or times out does not keep the others from running.

use std::time::Duration;

use super::backend::{Backend, Sql};
use super::rows::{column, millis};
use super::{Pruned, Retention, StoreError, activity, daemons, members, refusals};
use crate::job::JobName;

pub(super) const OPERATION: &str = "prune the history";

/// The most rows that one statement deletes from a table. The statements repeat this number.
pub(super) const BATCH: u64 = 1_000;

/// The time limit of a statement that searches the history. It is generous, because one that always timed out would never
/// delete anything. The pool has another connection for claims.
pub(super) const SEARCH_TIMEOUT: Duration = Duration::from_secs(30);

const JOBS_PER_STEP: u32 = 50;

/// The result of a step. It is `pub` only because [`Runs::prune_step`](super::Runs::prune_step) mentions it.
#[derive(Debug, Default)]
pub struct PruningStep {
    pub(crate) pruned: Pruned,
    /// Whether a part deleted a full batch, so that the same step may have more to do.
    pub(crate) is_unfinished: bool,
    /// The error of the first part that failed.
    pub(crate) error: Option<StoreError>,
}

/// The parts that each database implements. Each returns how many rows it changed.
pub(super) trait PruningParts: Backend {
    fn prune_by_age(&self, keep: Duration, horizon: Duration) -> impl Future<Output = Result<u64, StoreError>> + Send;

    fn prune_by_count(
        &self,
        job: &JobName,
        retention: &Retention,
    ) -> impl Future<Output = Result<u64, StoreError>> + Send;

    /// Prunes the tables other than `runs`.
    fn prune_records(&self, keep: Duration) -> impl Future<Output = Result<u64, StoreError>> + Send;
}

/// The first step of a round prunes by age. Every step prunes the next few jobs by count.
pub(super) async fn step(db: &impl PruningParts, retention: &Retention) -> PruningStep {
    let mut step = PruningStep::default();
    if retention.after.is_none() {
        step.pruned.runs += step.count(db.prune_by_age(retention.keep, retention.horizon).await);
        step.count(prune_records(db, retention).await);
        step.count(activity::prune(db, retention.keep).await);
        step.count(refusals::prune(db, retention.keep).await);
    }
    let query = db.read(OPERATION, NEXT_JOBS).bind(retention.after.as_ref().map_or("", JobName::as_str));
    let jobs: Vec<JobName> = match query.bind(JOBS_PER_STEP).map(|row| column(row, "name")).await {
        Ok(jobs) => jobs,
        Err(error) => return PruningStep { error: step.error.or(Some(error)), ..step },
    };
    for job in &jobs {
        step.pruned.runs += step.count(db.prune_by_count(job, retention).await);
    }
    step.pruned.next = jobs.get(JOBS_PER_STEP as usize - 1).cloned();
    step
}

async fn prune_records(db: &impl PruningParts, retention: &Retention) -> Result<u64, StoreError> {
    members::keep_absent_hosts(db, retention).await?;
    daemons::prune(db, millis(retention.keep)).await?;
    db.prune_records(retention.keep).await
}

impl PruningStep {
    /// Takes the result of a part, and returns how many rows it changed.
    fn count(&mut self, result: Result<u64, StoreError>) -> u64 {
        let rows = result.unwrap_or_else(|error| {
            self.error.get_or_insert(error);
            0
        });
        self.is_unfinished |= rows >= BATCH;
        rows
    }

    pub(super) fn into_result(self) -> Result<Pruned, StoreError> {
        self.error.map_or(Ok(self.pruned), Err)
    }
}

const NEXT_JOBS: Sql = Sql::Same("SELECT name FROM jobs WHERE name > $1 ORDER BY name LIMIT $2");
