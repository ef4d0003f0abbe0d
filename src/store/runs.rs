//! The life cycle of runs: claim, start, finish, retry, recovery and history.

#[macro_use]
pub(super) mod chains;
// After `chains`, whose macro it uses.
pub(super) mod backfills;
pub(super) mod policies;
mod returned;

use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::StoreError;
use super::claims::{Claim, Claimant, Claimed, Taken, WaitingRun};
use super::history::{MissedRow, Pruned, Retention, RunFilter, RunRow};
use super::pruning::{self, PruningStep};
use super::queues::{EarlierWait, LockQueues, Turn};
use super::results::{DownstreamJob, Finished, Recovered, Retried, RunKey, RunResult};
use crate::clock::Expected;
use crate::fleet::HostName;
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
#[async_trait]
pub trait Runs: Send + Sync {
    /// Inserts the trigger's run and acquires its lock, in one transaction and, on PostgreSQL, one round trip.
    ///
    /// The run's unique key prevents a duplicate run of the trigger, and the lock prevents overlap with other runs. If
    /// the call is cancelled or [may have committed](StoreError::may_have_committed), repeat the same claim.
    async fn claim(&self, claim: &Claim) -> Result<Claimed, StoreError>;

    /// Returns the triggers that have no first attempt yet. This is a cheap check before a claim.
    async fn unclaimed(&self, triggers: &[Trigger]) -> Result<Vec<Trigger>, StoreError>;

    /// Marks a claimed run as running. Returns `false` if the caller no longer owns it. Idempotent.
    async fn start(&self, key: &RunKey, started_at: DateTime<Utc>) -> Result<bool, StoreError>;

    /// Records a run's result and releases its lock, in one transaction.
    ///
    /// A result of `lost` queues the rerun, as recovery does. A run already marked as lost still accepts a late result.
    ///
    /// A success queues each downstream job whose upstream jobs have all succeeded for the same scheduled time and
    /// target, unless one of them has already queued it. The downstream run waits by the rules in
    /// `docs/internals/run-rules.md`. The built-in stores prefer the downstream jobs that daemons have registered to
    /// those in `downstream`.
    ///
    /// A manual rerun counts for the scheduled time that it repeats. If the history of that time is pruned, its downstream
    /// run is recorded as missed.
    ///
    /// Idempotent, except that a repeated call can report a different [`Finished::lock`] and does not report that the
    /// result was late.
    async fn finish(
        &self,
        key: &RunKey,
        result: &RunResult,
        downstream: &[DownstreamJob],
    ) -> Result<Finished, StoreError>;

    /// Records the result of an attempt and claims the next one, `next`, in one transaction.
    ///
    /// The lock is checked but not changed, so renewals continue and the new run's key differs only in the run ID. The
    /// new run is claimed immediately and should start after `pause`. Until then it can be requeued, finished or lost
    /// like any claimed run, and a host that takes it over waits for the rest of the pause. Its deadline counts from
    /// the end of the pause.
    ///
    /// If the call is cancelled or [may have committed](StoreError::may_have_committed), repeat it with the same
    /// `next`. Until it succeeds, the caller cannot know which of the two runs it has to finish.
    async fn retry(
        &self,
        key: &RunKey,
        result: &RunResult,
        next: RunId,
        pause: Duration,
    ) -> Result<Retried, StoreError>;

    /// Requeues a claimed run that was never started, and releases its lock. It then waits for any eligible host, by the
    /// rules in `docs/internals/run-rules.md`. If cancellation was requested, the run is cancelled instead.
    ///
    /// Returns `false` if the caller no longer owns the run. Safe to repeat.
    async fn give_back(&self, key: &RunKey, reason: &str) -> Result<bool, StoreError>;

    /// Returns up to 1,000 waiting runs that `host` could claim now, in the order in which they began to wait. Of the
    /// owed runs of one job and target, only the oldest is included.
    async fn waiting(&self, host: &HostName) -> Result<Vec<WaitingRun>, StoreError>;

    /// Claims a waiting run and acquires its lock, unless an earlier waiter comes first. If the run is waiting to replace
    /// the lock's holder, requests that holder's cancellation.
    ///
    /// The owed runs of one job and target are claimed oldest first. If a catch-up run is claimed late, the later runs of
    /// its plan that have a start time are postponed by the same amount.
    ///
    /// If the call is cancelled or [may have committed](StoreError::may_have_committed), repeat it with the same
    /// claimant.
    async fn take(&self, run: RunId, claimant: &Claimant) -> Result<Taken, StoreError>;

    /// Records an offline run, which the host started at `since` while the database was unreachable, and acquires its
    /// lock. It then continues as an ordinary run. Pauses, drains and watermarks are ignored. Idempotent.
    ///
    /// After [`Taken::Held`] or [`Taken::NotNow`], nothing was written and the caller should retry later.
    /// [`Taken::Gone`] means that the run's result is already recorded.
    async fn adopt(&self, claim: &Claim, since: DateTime<Utc>) -> Result<Taken, StoreError>;

    /// Marks up to 100 active runs without a live lock as lost and queues their reruns. Also closes up to 100 waiting
    /// runs whose deadline has passed. Safe to repeat.
    ///
    /// No run is marked as lost while the database's clock differs from `expected_now` by more than a second. On
    /// PostgreSQL each lost run has its own transaction, and one whose rows are locked is left for the next call. An
    /// error is returned only if nothing was recovered before it. If the call is cancelled, runs may have been
    /// recovered without being returned to any caller.
    async fn recover(&self, expected_now: Option<Expected>) -> Result<Recovered, StoreError>;

    /// Performs one bounded step of pruning: up to 1,000 runs by count for each of the next 50 jobs. Without
    /// [`Retention::after`], it also deletes up to 1,000 runs by age, and old ranges and released lock rows. Pruned
    /// triggers can no longer be claimed, and fencing tokens keep rising. Safe to repeat.
    async fn prune(&self, retention: &Retention) -> Result<Pruned, StoreError>;

    /// Returns the ranges of triggers that did not run, newest first. Uses the filter's `job`, `state`, `since`,
    /// `before` and `limit`. The state `missed` excludes ranges caused by a pause or blackout; other states match
    /// nothing.
    async fn missed(&self, filter: &RunFilter) -> Result<Vec<MissedRow>, StoreError>;

    /// Returns those of `runs` that exist, in no particular order.
    async fn rows_of(&self, runs: &[RunId]) -> Result<Vec<RunRow>, StoreError>;

    /// Returns up to `limit` runs of each job, without output, ordered by job and then by descending scheduled time.
    /// Runs whose time has not come, such as those recorded under a wrong clock, are left out.
    async fn newest_of_each(&self, jobs: &[JobName], limit: u32) -> Result<Vec<RunRow>, StoreError>;

    /// Returns the runs that match the filter, newest first.
    async fn history(&self, filter: &RunFilter) -> Result<Vec<RunRow>, StoreError>;

    /// Like [`Self::claim`], for a lock with this many slots, or for all of them if that is 0. Also returns the slot, if one was granted.
    #[doc(hidden)]
    async fn claim_slot(&self, claim: &Claim, _slots: u32) -> Result<(Claimed, Resource), StoreError> {
        Ok((self.claim(claim).await?, claim.claimant.resource.clone()))
    }

    /// Like [`Self::take`], for a lock with this many slots.
    #[doc(hidden)]
    async fn take_slot(
        &self,
        run: RunId,
        claimant: &Claimant,
        _slots: u32,
    ) -> Result<(Taken, Turn, EarlierWait), StoreError> {
        let taken = self.take(run, claimant).await?;
        let is_granted = matches!(taken, Taken::Granted(_));
        let turn = if is_granted { Turn::Granted(claimant.resource.clone()) } else { Turn::Absent };
        Ok((taken, turn, EarlierWait::default()))
    }

    /// Like [`Self::retry`] followed by [`Self::give_back`] of the next attempt, in one transaction. It needs no lease,
    /// and also accepts a run that was marked as lost and has no rerun. `next` may be that of an unanswered `retry`.
    #[doc(hidden)]
    async fn queue_retry(
        &self,
        key: &RunKey,
        result: &RunResult,
        next: RunId,
        pause: Duration,
        reason: &str,
    ) -> Result<Retried, StoreError> {
        let retried = self.retry(key, result, next, pause).await?;
        if matches!(retried, Retried::Claimed { .. }) {
            self.give_back(&RunKey { run: next, ..key.clone() }, reason).await?;
        }
        Ok(retried)
    }

    /// Like [`Self::recover`], but marks no run as lost. By default, the waiting runs are left to `recover` too.
    #[doc(hidden)]
    async fn close_overdue(&self) -> Result<Recovered, StoreError> {
        Ok(Recovered::default())
    }

    /// Whether a claim of the job may have been written without being visible yet, because its commit has stalled.
    #[doc(hidden)]
    async fn may_be_committing(&self, _job: &JobName) -> Result<bool, StoreError> {
        Ok(false)
    }

    /// Like [`Self::prune`], but also returns the progress of a step that has failed in part.
    #[doc(hidden)]
    async fn prune_step(&self, retention: &Retention) -> PruningStep {
        match self.prune(retention).await {
            Ok(pruned) => PruningStep { is_unfinished: pruned.runs >= pruning::BATCH, pruned, error: None },
            Err(error) => PruningStep { error: Some(error), ..PruningStep::default() },
        }
    }

    /// The queues of locks. Without them, the first attempt after a release gets the lock.
    #[doc(hidden)]
    fn queues(&self) -> Option<&dyn LockQueues> {
        None
    }

    /// The cleanups of runs. Without them, an `on_stop` that did not complete is not repeated.
    #[doc(hidden)]
    fn cleanups(&self) -> Option<&dyn super::cleanups::Cleanups> {
        None
    }

    /// Reruns of a period. Without them, `rerun --since` fails.
    #[doc(hidden)]
    fn backfills(&self) -> Option<&dyn backfills::Backfills> {
        None
    }

    /// Maintenance windows and planned pauses. Without them, a job can only be paused at once.
    #[doc(hidden)]
    fn pause_windows(&self) -> Option<&dyn super::pause_windows::PauseWindows> {
        None
    }

    /// The dependencies between jobs. Without them, the history does not show blocked downstream jobs.
    #[doc(hidden)]
    fn chains(&self) -> Option<&dyn chains::Chains> {
        None
    }

    /// The registered waiting policies. Without them, the store alone decides how the runs that it queues wait.
    #[doc(hidden)]
    fn policies(&self) -> Option<&dyn policies::Policies> {
        None
    }

    /// The stored output of runs. Without it, only the tail in each run's row is shared between hosts.
    #[doc(hidden)]
    fn stored_output(&self) -> Option<&dyn super::output::StoredOutput> {
        None
    }
}
