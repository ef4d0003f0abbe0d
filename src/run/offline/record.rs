//! Records offline runs in the database once it is reachable again.

use std::sync::Arc;

use super::{Adoption, OfflineRuns, StartRecord, label};
use crate::clock::BootInstant;
use crate::events::{self, AfterLoss};
use crate::job::{Job, JobName};
use crate::lock::FencingToken;
use crate::run::supervisor::result_without_process;
use crate::run::{HostLockOutcome, RunIdentity, Runner, cleanup};
use crate::store::{Claim, Claimant, Recorded, Retried, RunKey, RunResult, StoreError, Taken};
use crate::trigger::{Reason, ReasonCode, RunId, RunState};

/// The next step in recording an offline run.
enum Step {
    /// An earlier daemon started the run and left no result. Its processes may still be running.
    MarkLost,
    Adopt,
    Finish(FencingToken, RunResult),
    /// The run is adopted and still running, or has been recorded meanwhile.
    Done,
}

impl Runner {
    /// Records the offline runs, oldest first. `find_job` supplies the job definitions for notifications.
    ///
    /// Returns false if the caller should try again soon, for example because a run's lock is held by another run whose
    /// result is still being written. Cancel safe, because every write can be repeated.
    pub(crate) async fn record_offline_runs(
        &self,
        find_job: impl Fn(&JobName) -> Option<Arc<Job>>,
    ) -> Result<bool, StoreError> {
        let runs: Vec<RunId> = self.offline_runs.entries.lock().keys().copied().collect();
        let mut is_complete = true;
        for run in runs {
            while let Some(start) = self.offline_runs.read(run, |entry| entry.start.clone()) {
                let made_progress = match self.offline_runs.next_step(run).await {
                    Step::Done => break,
                    Step::MarkLost => self.mark_lost_if_exited(&start.claim).await,
                    Step::Adopt => self.adopt(run, &start).await?,
                    Step::Finish(token, result) => {
                        let job = find_job(&start.claim.trigger.job);
                        self.record_offline_result(&start, token, &result, job).await?;
                        self.offline_runs.remove(run).await;
                        true
                    }
                };
                if !made_progress {
                    is_complete = false;
                    break;
                }
            }
        }
        Ok(is_complete)
    }

    /// Marks a run of a killed daemon as lost. Returns false while its shim holds the host lock, which it does until
    /// the last process has exited.
    async fn mark_lost_if_exited(&self, claim: &Claim) -> bool {
        let Claim { trigger, claimant, .. } = claim;
        if matches!(self.host_locks.take(&claimant.resource, trigger, true).await, Ok(HostLockOutcome::Held)) {
            return false;
        }
        events::run_lost(
            label(claim, None),
            claimant.host.as_str(),
            None,
            ReasonCode::ExitNotObserved.as_str(),
            AfterLoss::Undecided,
        );
        let result = result_without_process(RunState::Lost, ReasonCode::ExitNotObserved.to_string(), self.clock.now());
        self.offline_runs.save_result(claim.run, result).await;
        true
    }

    /// Creates the run's row and lock in the database, and records the triggers that it blocked as skipped. Returns
    /// false if the lock is not available yet.
    async fn adopt(&self, run: RunId, start: &StartRecord) -> Result<bool, StoreError> {
        let claimant = Claimant { expected_now: self.clock.expected(), ..start.claim.claimant.clone() };
        let grant = match self.store.adopt(&Claim { claimant, ..start.claim.clone() }, start.since).await? {
            Taken::Granted(grant) => grant,
            Taken::Gone => {
                self.offline_runs.remove(run).await;
                return Ok(true);
            }
            Taken::Held(_) | Taken::NotNow | Taken::Skipped(..) => return Ok(false),
        };
        // If one of these fails, the next call adopts the run again, which has no effect.
        for claim in self.offline_runs.read(run, |entry| entry.skipped.clone()).unwrap_or_default() {
            self.store.claim(&claim, 1).await?;
        }
        let adoption = match self.offline_runs.read(run, |entry| entry.assignment.clone()).flatten() {
            Some(assignment) => {
                Adoption::Renewing(assignment.start_renewing(&self.renewer, grant.token, grant.valid_until).await)
            }
            None => Adoption::Finishing(grant.token),
        };
        self.offline_runs.update(run, |entry| entry.adoption = adoption);
        Ok(true)
    }

    async fn record_offline_result(
        &self,
        start: &StartRecord,
        token: FencingToken,
        result: &RunResult,
        job: Option<Arc<Job>>,
    ) -> Result<(), StoreError> {
        let Claim { run, trigger, claimant, .. } = &start.claim;
        let key = RunKey { run: *run, owner: claimant.owner.clone(), resource: claimant.resource.clone(), token };
        // The mark of a failed `on_stop` is only for the run's file.
        let (reason, _) = Reason::remove_last(result.reason.as_deref(), ReasonCode::OnStopFailed);
        if let Some(job) = job.as_deref().filter(|job| job.has_on_stop())
            && needs_cleanup(result)
        {
            let (scheduled_at, attempt, manual) = (trigger.scheduled_at, start.claim.attempt, &Default::default());
            let identity = RunIdentity { job, run: *run, scheduled_at, attempt, host: &self.host, lock: None, manual };
            cleanup::expect(&self.store, job, &identity.cleanup(&key.resource, token)).await?;
        }
        if start.granted.is_some() && !needs_cleanup(result) {
            self.store.settle_cleanup(*run, token).await?;
        }
        let result = &RunResult { reason: reason.map(str::to_owned), ..result.clone() };
        let label = label(&start.claim, Some(token));
        if result.state == RunState::Waiting {
            return self.store.requeue(&key, reason.unwrap_or_default()).await.map(drop);
        }
        if let Some(next) = start.granted.as_ref().and_then(|granted| granted.next.as_ref())
            && let Retried::Claimed { .. } =
                self.store.queue_retry(&key, result, next.run, next.delay, &next.reason).await?
        {
            events::run_recorded(label, result.state.as_str());
            return Ok(());
        }
        let finished = self.store.finish(&key, result, &start.downstream).await?;
        events::run_recorded(label, result.state.as_str());
        for (job, run) in &finished.followed {
            events::run_followed(label, job, *run);
        }
        let should_notify = match finished.recorded {
            Recorded::Yes => true,
            Recorded::AfterLoss => result.state == RunState::Succeeded,
            Recorded::No => false,
        };
        if should_notify && let Some(job) = job {
            self.notices.notify_result(&job, trigger, result);
        }
        Ok(())
    }
}

/// Whether a run with this result owes its job's `on_stop`, if the job has one.
fn needs_cleanup(result: &RunResult) -> bool {
    let (reason, on_stop_failed) = Reason::remove_last(result.reason.as_deref(), ReasonCode::OnStopFailed);
    on_stop_failed || reason == Some(ReasonCode::ExitNotObserved.as_str())
}

impl OfflineRuns {
    /// Returns the next step for `run`. First stops renewing its lease if the run has ended, or if the lease has expired
    /// in another outage.
    async fn next_step(&self, run: RunId) -> Step {
        let previous = {
            let mut entries = self.entries.lock();
            let Some(entry) = entries.get_mut(&run) else { return Step::Done };
            match (&entry.adoption, &entry.result) {
                (Adoption::Pending, None) if entry.assignment.is_none() => return Step::MarkLost,
                (Adoption::Pending, _) => return Step::Adopt,
                (Adoption::Renewing(_), None) if entry.expires_at().is_some_and(BootInstant::has_passed) => {
                    std::mem::replace(&mut entry.adoption, Adoption::Pending)
                }
                (Adoption::Renewing(_) | Adoption::Finishing(_), None) => return Step::Done,
                (Adoption::Finishing(token), Some(result)) => return Step::Finish(*token, result.clone()),
                (Adoption::Renewing(lease), Some(_)) => {
                    let token = lease.token();
                    std::mem::replace(&mut entry.adoption, Adoption::Finishing(token))
                }
            }
        };
        if let Adoption::Renewing(lease) = previous {
            lease.stop().await;
        }
        match self.entries.lock().get(&run).map(|entry| (&entry.adoption, &entry.result)) {
            Some((Adoption::Finishing(token), Some(result))) => Step::Finish(*token, result.clone()),
            Some((Adoption::Pending, _)) => Step::Adopt,
            _ => Step::Done,
        }
    }
}
