//! Runs one bounded step of history pruning.
//!
//! A step consists of parts, each with its own transactions, so an interrupted step leaves consistent data. A part that
//! fails or times out does not keep the others from running.

use std::time::Duration;

use super::backend::{Backend, Sql};
use super::rows::{column, millis};
use super::{Pruned, Retention, Store, StoreError, activity, daemons, members, refusals};
use crate::job::JobName;

pub(super) const OPERATION: &str = "prune the history";

/// The most rows that one statement deletes from a table. The statements repeat this number.
pub(super) const BATCH: u64 = 1_000;

/// The time limit of a statement that searches the history. It is generous, because one that always timed out would never
/// delete anything. The pool has another connection for claims.
pub(super) const SEARCH_TIMEOUT: Duration = Duration::from_secs(30);

const JOBS_PER_STEP: u32 = 50;

/// The result of a step.
#[derive(Debug, Default)]
pub struct PruningStep {
    /// What was deleted.
    pub pruned: Pruned,
    /// Whether a part deleted a full batch, so that the same step may have more to do.
    pub is_unfinished: bool,
    /// The error of the first part that failed.
    pub error: Option<StoreError>,
}

impl Store {
    /// Performs one bounded step of pruning: up to 1,000 runs by count for each of the next 50 jobs. Without
    /// [`Retention::after`], it also deletes up to 1,000 runs by age, and old ranges and released lock rows. Pruned
    /// triggers can no longer be claimed, and fencing tokens keep rising. Safe to repeat.
    pub async fn prune(&self, retention: &Retention) -> PruningStep {
        let mut step = PruningStep::default();
        if retention.after.is_none() {
            step.pruned.runs += step.count(on_database!(self.prune_by_age(retention.keep, retention.horizon)));
            step.count(prune_records(self, retention).await);
            step.count(activity::prune(self, retention.keep).await);
            step.count(refusals::prune(self, retention.keep).await);
        }
        let query = self.read(OPERATION, NEXT_JOBS).bind(retention.after.as_ref().map_or("", JobName::as_str));
        let jobs: Vec<JobName> = match query.bind(JOBS_PER_STEP).map(|row| column(row, "name")).await {
            Ok(jobs) => jobs,
            Err(error) => return PruningStep { error: step.error.or(Some(error)), ..step },
        };
        for job in &jobs {
            step.pruned.runs += step.count(on_database!(self.prune_by_count(job, retention)));
        }
        step.pruned.next = jobs.get(JOBS_PER_STEP as usize - 1).cloned();
        step
    }
}

async fn prune_records(db: &Store, retention: &Retention) -> Result<u64, StoreError> {
    members::keep_absent_hosts(db, retention).await?;
    daemons::prune(db, millis(retention.keep)).await?;
    on_database!(db.prune_records(retention.keep))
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
}

const NEXT_JOBS: Sql = Sql::Same("SELECT name FROM jobs WHERE name > $1 ORDER BY name LIMIT $2");
