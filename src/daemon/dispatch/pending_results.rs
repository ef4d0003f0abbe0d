//! Holds back a claim while the run in its way may have ended without the database knowing.
//!
//! After an outage, the retries of claims race with those of results. A claim that wins would be skipped behind a run that
//! has ended, or would take over its expired lock and so record it as lost. Claims that nothing is in the way of do not wait.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::timeout;

use super::claim_calls::ClaimCalls;
use crate::clock::BootInstant;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::slots::RunSlots;
use crate::job::Job;
use crate::lock::split_slot;
use crate::store::{RunFilter, RunRow, StoreError};
use crate::trigger::{RunId, RunState};

/// How long one reading of the active runs is used, and so how often a claim that is held back asks again.
pub(super) const RECHECK: Duration = Duration::from_millis(250);

/// The active runs, or `None` if the database did not answer.
type Reading = Option<Vec<RunRow>>;

pub(crate) struct PendingResults {
    ctx: Arc<Context>,
    db: Arc<Database>,
    runs: Arc<dyn ClaimCalls>,
    slots: Arc<RunSlots>,
    latest: Mutex<Option<(BootInstant, Reading)>>,
}

impl PendingResults {
    pub(crate) fn new(ctx: Arc<Context>, db: Arc<Database>, runs: Arc<dyn ClaimCalls>, slots: Arc<RunSlots>) -> Self {
        Self { ctx, db, runs, slots, latest: Mutex::default() }
    }

    /// Whether this host has the result of a run under the job's lock, and cannot write it at once. Cancel safe.
    pub(super) async fn is_own_in_way(&self, job: &Job) -> bool {
        timeout(RECHECK, self.slots.until_released(&job.resource)).await.is_err()
    }

    /// Whether an outage may have delayed the result of a run that blocks `run`; `None` if the database does not answer.
    /// Cancel safe.
    pub(super) async fn may_be_in_way(&self, job: &Job, run: RunId) -> Option<bool> {
        let Some(since) = self.db.health.delays_results_since() else { return Some(false) };
        let mut latest = self.latest.lock().await;
        if latest.as_ref().is_none_or(|(at, _)| (*at + RECHECK).has_passed()) {
            // This read takes the place of a claim, so its failure counts as that of a claim.
            let reading = self.active_runs().await.or_else(|error| self.db.health.observe_claim(Err(error)).ok_or(()));
            *latest = Some((BootInstant::now(), reading.ok()));
        }
        let active = latest.as_ref()?.1.as_ref()?;
        let outage_began = self.ctx.clock.now() - BootInstant::now().since(since);
        let lock = job.resource_on(&self.ctx.host.name);
        let target = self.ctx.host.target(job);
        let blocks = |row: &RunRow| {
            let is_same_job = row.job == job.name.as_str() && row.target == target;
            (is_same_job || split_slot(&row.resource).0 == lock.as_str()) && row.claimed_at < Some(outage_began)
        };
        // An unanswered claim may have been granted.
        Some(active.iter().any(blocks) && active.iter().all(|row| row.run != run))
    }

    /// Reads the states in the order in which a run passes through them, so that none is overlooked.
    async fn active_runs(&self) -> Result<Vec<RunRow>, StoreError> {
        let mut rows = Vec::new();
        for state in [RunState::Claimed, RunState::Running] {
            let filter =
                RunFilter { job: None, state: Some(state), since: None, before: None, id_end: None, limit: u32::MAX };
            rows.extend(self.runs.history(&filter).await?);
        }
        Ok(rows)
    }
}
