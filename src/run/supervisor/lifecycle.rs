//! Drives a run from its grant through its attempts to the release of its lock.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures_util::FutureExt;

use super::retry::RetryDecision;
use super::{
    AttemptOutcome, CancelListener, JobProcess, LEASE_TOO_SHORT, RunContext, Runner, StopLevel, SupervisionOutcome,
    log_result,
};
use crate::clock::BootInstant;
use crate::events;
use crate::lease::Deadline;
use crate::run::output::finish_writing;
use crate::run::{Assignment, HostLockOutcome};
use crate::store::{Grant, Recorded, RunResult};
use crate::trigger::RunState;

impl Runner {
    /// Runs a granted job, including its retries. Returns when the result is recorded or cannot be recorded.
    ///
    /// # Cancel safety
    /// Dropping the future kills the job and leaves the lock to expire, so the run is recorded as lost. Stop a run
    /// through [`Runner::stop`] or [`Runner::stops`] instead.
    pub async fn supervise(&self, assignment: &Arc<Assignment>, grant: &Grant) -> SupervisionOutcome {
        let token = grant.token;
        if Deadline::of(grant.valid_until, &assignment.job.timing).term_at.has_passed() {
            return self.requeue(assignment, token, LEASE_TOO_SHORT).await;
        }
        if *self.stop.borrow() != StopLevel::No {
            return self.requeue(assignment, token, "draining").await;
        }
        let host_lock = match self.take_host_lock(assignment).await {
            Some(HostLockOutcome::Ours(guard)) => Some(guard),
            Some(HostLockOutcome::Held | HostLockOutcome::RanBefore) => return self.skip(assignment, token).await,
            None => None,
        };
        let cancel = self.stops.register(assignment.run);
        let held_since = BootInstant::now();
        let lease = self.keeper.start_renewing(token, grant.valid_until, assignment.lease_terms()).await;
        let context = RunContext { lease, token, held_since, start_ping_sent: false, writer: None, host_lock };
        self.run_attempts(assignment.clone(), context, cancel, None).await
    }

    /// Takes the host lock if the job may run offline. On an error, the run relies on the database lock only.
    async fn take_host_lock(&self, assignment: &Assignment) -> Option<HostLockOutcome> {
        if !assignment.job.may_run_offline() {
            return None;
        }
        // The database has granted the run, so it may repeat a trigger that already ran here, as a rerun does.
        let allow_repeat = true;
        let outcome = self.host_locks.take(&assignment.resource, &assignment.trigger, allow_repeat).await;
        outcome.inspect_err(|error| events::host_unlockable(assignment.label(None), &error.to_string())).ok()
    }

    /// Runs attempts until one is not retried, then concludes the run. After a handover, `resumed` holds the process of
    /// the current attempt and the time at which that attempt began.
    pub(in crate::run) async fn run_attempts(
        &self,
        mut assignment: Arc<Assignment>,
        mut context: RunContext,
        mut cancel: CancelListener,
        mut resumed: Option<(JobProcess, BootInstant)>,
    ) -> SupervisionOutcome {
        loop {
            let began = resumed.as_ref().map_or_else(|| self.earliest_start(&assignment), |(_, began)| *began);
            let attempt = async {
                match resumed.take() {
                    Some((process, _)) => self.monitor(&assignment, &context, &mut cancel, process).await,
                    None => self.run_attempt(&assignment, &mut context, &mut cancel).await,
                }
            };
            // A panic that gets this far has dropped the process handle, so the last exit can no longer be observed.
            let result = match AssertUnwindSafe(attempt).catch_unwind().await.unwrap_or(AttemptOutcome::Vanished) {
                AttemptOutcome::Ended(result) => result,
                outcome => return self.conclude(assignment, context, outcome, began).await,
            };
            let duration = BootInstant::now().since(began);
            match self.claim_retry(&assignment, &result, &context).await {
                RetryDecision::Retry(next, delay) => {
                    log_result(assignment.label(Some(context.token)), self.host.as_str(), &result, duration);
                    cancel = self.stops.register(next.run);
                    assignment = next;
                    if let Some(outcome) = self.wait_before_retry(&assignment, delay, &context, &mut cancel).await {
                        return self.conclude(assignment, context, outcome, began).await;
                    }
                }
                RetryDecision::Finish => return self.finish(&assignment, context, &result, began).await,
                RetryDecision::Unknown => return self.abandon(&assignment, context).await,
            }
        }
    }

    /// Finishes, requeues, abandons or detaches the run, as the outcome of its last attempt requires.
    async fn conclude(
        &self,
        assignment: Arc<Assignment>,
        mut context: RunContext,
        outcome: AttemptOutcome,
        began: BootInstant,
    ) -> SupervisionOutcome {
        match outcome {
            AttemptOutcome::Ended(result) => self.finish(&assignment, context, &result, began).await,
            AttemptOutcome::NotStarted(reason) => {
                context.lease.stop().await;
                let requeued = self.requeue(&assignment, context.token, &reason).await;
                // The previous attempt may have left a writer.
                finish_writing(&mut context.writer).await;
                requeued
            }
            AttemptOutcome::Vanished => self.abandon(&assignment, context).await,
            AttemptOutcome::Detach(process) => self.detach(assignment, context, *process, began).await,
        }
    }

    /// Leaves the lock to expire, because it is unknown whether processes remain or which attempt is the current one.
    /// Recovery then marks the run as lost.
    async fn abandon(&self, assignment: &Assignment, mut context: RunContext) -> SupervisionOutcome {
        context.lease.stop().await;
        events::run_abandoned(assignment.label(Some(context.token)));
        if let Some(host_lock) = context.host_lock {
            host_lock.release_after_orphan_cleanup().await;
        }
        finish_writing(&mut context.writer).await;
        SupervisionOutcome::Abandoned
    }

    /// Stops renewing the lease, then records the result and releases the lock, then sends notifications.
    async fn finish(
        &self,
        assignment: &Assignment,
        context: RunContext,
        result: &RunResult,
        began: BootInstant,
    ) -> SupervisionOutcome {
        let duration = BootInstant::now().since(began);
        let RunContext { lease, token, held_since, start_ping_sent: _, mut writer, host_lock } = context;
        drop(host_lock);
        lease.stop().await;
        log_result(assignment.label(Some(token)), self.host.as_str(), result, duration);
        // If recovery has already reported the run as lost, ping again only for a different result, and notify again
        // only for a success.
        let reported_lost = self.record_result(assignment, token, result, held_since).await == Recorded::AfterLoss;
        if !(reported_lost && result.state == RunState::Lost) {
            self.notices.ping_result(&assignment.job, &assignment.trigger, result);
        }
        if !reported_lost || result.state == RunState::Succeeded {
            self.notices.notify_result(&assignment.job, &assignment.trigger, result);
        }
        finish_writing(&mut writer).await;
        SupervisionOutcome::Ended
    }
}
