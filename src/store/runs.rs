//! The life cycle of runs: claim, start, finish, retry, recovery and history.

#[macro_use]
pub(super) mod chains;
// After `chains`, whose macro it uses.
pub(super) mod backfills;
pub(super) mod policies;
mod returned;

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::claims::{Claim, Claimant, Claimed, Taken};
use super::queues::{EarlierWait, Turn};
use super::results::{DownstreamJob, Finished, Retried, RunKey, RunResult};
use super::{Store, StoreError};
use crate::job::JobName;
use crate::lock::Resource;
use crate::trigger::{RunId, Trigger};

/// Operations on runs.
///
/// Calls that take a [`RunKey`] write only if it matches, so a host that has lost a run cannot overwrite its
/// successor's data.
///
/// # Lock order
/// To avoid deadlocks, every transaction locks the run's row before the lock's row. Claiming, pausing and catching up
/// take a per-job advisory lock before both. Finishing locks the run's row before the per-job locks of downstream jobs,
/// which is safe because no holder of a per-job lock waits for a row of another job's run.
impl Store {
    /// Returns the triggers that have no first attempt yet. This is a cheap check before a claim.
    pub async fn unclaimed(&self, triggers: &[Trigger]) -> Result<Vec<Trigger>, StoreError> {
        on_database!(self.unclaimed(triggers))
    }

    /// Marks a claimed run as running. Returns `false` if the caller no longer owns it. Idempotent.
    pub async fn start(&self, key: &RunKey, started_at: DateTime<Utc>) -> Result<bool, StoreError> {
        on_database!(self.start(key, started_at))
    }

    /// Records a run's result and releases its lock, in one transaction.
    ///
    /// A result of `lost` queues the rerun, as recovery does. A run already marked as lost still accepts a late result.
    ///
    /// A success queues each downstream job whose upstream jobs have all succeeded for the same scheduled time and
    /// target, unless one of them has already queued it. The downstream run waits by the rules in
    /// `docs/internals/run-rules.md`. The downstream jobs that daemons have registered take precedence
    /// over those in `downstream`.
    ///
    /// A manual rerun counts for the scheduled time that it repeats. If the history of that time is pruned, its downstream
    /// run is recorded as missed.
    ///
    /// Idempotent, except that a repeated call can report a different [`Finished::lock`] and does not report that the
    /// result was late.
    pub async fn finish(
        &self,
        key: &RunKey,
        result: &RunResult,
        downstream: &[DownstreamJob],
    ) -> Result<Finished, StoreError> {
        on_database!(self.finish(key, result, downstream))
    }

    /// Records the result of an attempt and claims the next one, `next`, in one transaction.
    ///
    /// The lock is checked but not changed, so renewals continue and the new run's key differs only in the run ID. The
    /// new run is claimed immediately and should start after `pause`. Until then it can be requeued, finished or lost
    /// like any claimed run, and a host that takes it over waits for the rest of the pause. Its deadline counts from
    /// the end of the pause.
    ///
    /// If the call is cancelled or [may have committed](StoreError::may_have_committed), repeat it with the same
    /// `next`. Until it succeeds, the caller cannot know which of the two runs it has to finish.
    pub async fn retry(
        &self,
        key: &RunKey,
        result: &RunResult,
        next: RunId,
        pause: Duration,
    ) -> Result<Retried, StoreError> {
        on_database!(self.retry(key, result, next, pause))
    }

    /// Requeues a claimed run that was never started, and releases its lock. It then waits for any eligible host, by the
    /// rules in `docs/internals/run-rules.md`. If cancellation was requested, the run is cancelled instead.
    ///
    /// Returns `false` if the caller no longer owns the run. Safe to repeat.
    pub async fn requeue(&self, key: &RunKey, reason: &str) -> Result<bool, StoreError> {
        on_database!(self.requeue(key, reason))
    }

    /// Records an offline run, which the host started at `since` while the database was unreachable, and acquires its
    /// lock. It then continues as an ordinary run. Pauses, drains and watermarks are ignored. Idempotent.
    ///
    /// After [`Taken::Held`] or [`Taken::NotNow`], nothing was written and the caller should retry later.
    /// [`Taken::Gone`] means that the run's result is already recorded.
    pub async fn adopt(&self, claim: &Claim, since: DateTime<Utc>) -> Result<Taken, StoreError> {
        on_database!(self.adopt(claim, since))
    }

    /// Inserts the trigger's run and acquires its lock, in one transaction and, on PostgreSQL, one round trip. The lock
    /// has this many `slots`, and 0 asks for all of them. Also returns the slot that was granted.
    ///
    /// The run's unique key prevents a duplicate run of the trigger, and the lock prevents overlap with other runs. If
    /// the call is cancelled or [may have committed](StoreError::may_have_committed), repeat the same claim.
    pub async fn claim(&self, claim: &Claim, slots: u32) -> Result<(Claimed, Resource), StoreError> {
        on_database!(self.claim(claim, slots))
    }

    /// Claims a waiting run and acquires its lock, unless an earlier waiter comes first. If the run is waiting to replace
    /// the lock's holder, requests that holder's cancellation.
    ///
    /// The owed runs of one job and target are claimed oldest first. If a catch-up run is claimed late, the later runs of
    /// its plan that have a start time are postponed by the same amount.
    ///
    /// If the call is cancelled or [may have committed](StoreError::may_have_committed), repeat it with the same
    /// claimant.
    pub async fn take(
        &self,
        run: RunId,
        claimant: &Claimant,
        slots: u32,
    ) -> Result<(Taken, Turn, EarlierWait), StoreError> {
        on_database!(self.take(run, claimant, slots))
    }

    /// Like [`Self::retry`] followed by [`Self::requeue`] of the next attempt, in one transaction. It needs no lease,
    /// and also accepts a run that was marked as lost and has no rerun. `next` may be that of an unanswered `retry`.
    pub async fn queue_retry(
        &self,
        key: &RunKey,
        result: &RunResult,
        next: RunId,
        pause: Duration,
        reason: &str,
    ) -> Result<Retried, StoreError> {
        on_database!(self.queue_retry(key, result, next, pause, reason))
    }

    /// Whether a claim of the job may have been written without being visible yet, because its commit has stalled.
    pub(crate) async fn may_be_committing(&self, job: &JobName) -> Result<bool, StoreError> {
        on_database!(self.may_be_committing(job))
    }
}
