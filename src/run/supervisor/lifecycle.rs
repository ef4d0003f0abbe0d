//! Drives a run from its grant through its attempts to the release of its lock.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use futures_util::FutureExt;

use super::retry::{NextAttempt, Queued, RetryDecision};
use super::{
    AttemptOutcome, CancelListener, GrantedTo, JobProcess, RunContext, RunHost, Runner, StopLevel, SupervisionOutcome,
    log_result, result_without_process,
};
use crate::clock::BootInstant;
use crate::events::{self, LockWait};
use crate::lease::Deadline;
use crate::lock::FencingToken;
use crate::run::offline::UnrecordedResult;
use crate::run::output::{FileWriter, finish_writing};
use crate::run::{Assignment, HostLockOutcome};
use crate::shim::OnStopFailure;
use crate::store::{Grant, Recorded, RunResult};
use crate::trigger::waiting::later;
use crate::trigger::{ReasonCode, RunState, TriggerKind, WaitPolicy};

/// What follows the recording of an attempt.
enum AfterAttempt {
    /// The next attempt starts on this host after the delay.
    Retry(Box<Assignment>, Duration, Box<RunContext>),
    /// The output file may still have to be completed.
    Over(SupervisionOutcome, Box<Option<FileWriter>>),
}

impl Runner {
    /// Runs a granted job of the daemon `host`, including its retries. Returns when the result is recorded or cannot be
    /// recorded.
    ///
    /// # Cancel safety
    /// Dropping the future kills the job and leaves the lock to expire, so the run is recorded as lost. Stop a run
    /// through [`Runner::stops`] instead.
    pub(crate) async fn supervise(
        &self,
        host: Option<Arc<dyn RunHost>>,
        assignment: &Assignment,
        grant: &Grant,
        granted_to: GrantedTo<LockWait>,
    ) -> SupervisionOutcome {
        let token = grant.token;
        if Deadline::of(grant.valid_until, &assignment.job.timing).term_at.has_passed() {
            return self.requeue(assignment, token, ReasonCode::LeaseTooShort.as_str()).await;
        }
        if *self.stop.borrow() != StopLevel::No {
            return self.requeue(assignment, token, ReasonCode::Draining.as_str()).await;
        }
        let is_on_time = assignment.kind == TriggerKind::Schedule && matches!(granted_to, GrantedTo::Claim);
        let host_lock = match self.take_host_lock(assignment).await {
            Some(HostLockOutcome::Ours(guard)) => Some(guard),
            // Any other run may be owed. Once the holder is adopted, the database applies the waiting policy to it.
            Some(_) if is_on_time && WaitPolicy::of(&assignment.job).always_skips() => {
                return self.skip(assignment, token).await;
            }
            Some(_) => return self.requeue(assignment, token, ReasonCode::OfflineRun.as_str()).await,
            None => None,
        };
        let cancel = self.stops.register(assignment.run);
        let held_since = BootInstant::now();
        let lease = assignment.start_renewing(&self.renewer, token, grant.valid_until).await;
        let wait = granted_to.into_wait();
        let context = RunContext {
            lease,
            token,
            held_since,
            start_ping_sent: false,
            writer: None,
            host_lock,
            host,
            wait,
            is_adoption_in_doubt: false,
        };
        // If the database's clock was just set back, only the grant shows that.
        let ahead = later(self.clock.now(), grant.valid_until.remaining()) - grant.expires_at;
        let start_by = assignment.start_by.map(|deadline| deadline + ahead.max(TimeDelta::zero()));
        self.run_attempts(Assignment { start_by, ..assignment.clone() }, context, cancel, None).await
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
        mut assignment: Assignment,
        mut context: RunContext,
        mut cancel: CancelListener,
        mut resumed: Option<(JobProcess, BootInstant)>,
    ) -> SupervisionOutcome {
        loop {
            let began = resumed.as_ref().map_or_else(|| self.earliest_start(&assignment), |(_, began)| *began);
            let attempt = async {
                match resumed.take() {
                    Some((process, _)) => {
                        self.monitor_and_keep_lock(&assignment, &mut context, &mut cancel, process).await
                    }
                    None => match self.expect_cleanup(&assignment, &context, &mut cancel).await {
                        Some(interrupted) => interrupted,
                        None => self.run_attempt(&assignment, &mut context, &mut cancel).await,
                    },
                }
            };
            // A panic that gets this far has dropped the process handle, so the last exit can no longer be observed.
            let (result, failure) =
                match AssertUnwindSafe(attempt).catch_unwind().await.unwrap_or(AttemptOutcome::Vanished) {
                    AttemptOutcome::Ended(result, failure) => (result, failure),
                    outcome => return self.conclude(assignment, context, outcome, began).await,
                };
            context.begin_recording();
            context.host.iter().for_each(|host| host.ended(&result));
            let duration = BootInstant::now().since(began);
            let next = NextAttempt::after(&assignment, &result);
            let unrecorded = self.unrecorded(&assignment, &context, &result, next.as_ref(), failure.is_some());
            let record = self.record_attempt(&assignment, context, &result, failure, duration, next.as_ref());
            let (retry, delay) = match unrecorded.keep_until(Box::pin(record)).await {
                AfterAttempt::Retry(retry, delay, kept) => {
                    context = *kept;
                    (*retry, delay)
                }
                AfterAttempt::Over(outcome, mut writer) => {
                    finish_writing(&mut writer).await;
                    return outcome;
                }
            };
            cancel = self.stops.register(retry.run);
            assignment = retry;
            if let Some(outcome) = self.wait_before_retry(&assignment, delay, &context, &mut cancel).await {
                return self.conclude(assignment, context, outcome, began).await;
            }
        }
    }

    fn unrecorded<'a>(
        &'a self,
        assignment: &'a Assignment,
        context: &RunContext,
        result: &'a RunResult,
        next: Option<&'a NextAttempt>,
        has_on_stop_failed: bool,
    ) -> UnrecordedResult<'a> {
        let is_in_outage = context.host.as_ref().is_some_and(|host| !host.may_claim());
        UnrecordedResult {
            runner: self,
            assignment,
            token: context.token,
            result,
            next,
            has_on_stop_failed,
            is_in_outage,
        }
    }

    /// Records a result, and claims or queues the `next` attempt. Also returns whether the database has the result.
    async fn record_attempt(
        &self,
        assignment: &Assignment,
        mut context: RunContext,
        result: &RunResult,
        on_stop_failure: Option<OnStopFailure>,
        duration: Duration,
        next: Option<&NextAttempt>,
    ) -> (AfterAttempt, bool) {
        let queued = match self.claim_retry(assignment, result, &context, next, on_stop_failure.is_none()).await {
            RetryDecision::Retry(retry, delay) => {
                log_result(assignment.label(Some(context.token)), self.host.as_str(), result, duration);
                return (AfterAttempt::Retry(retry, delay, Box::new(context)), true);
            }
            RetryDecision::Queue(next) => Some(next),
            RetryDecision::Finish => None,
        };
        let writer = context.writer.take();
        let (outcome, is_recorded) = self.finish(assignment, context, result, on_stop_failure, duration, queued).await;
        (AfterAttempt::Over(outcome, Box::new(writer)), is_recorded)
    }

    /// Finishes, requeues, abandons or detaches the run, as the outcome of its last attempt requires.
    async fn conclude(
        &self,
        assignment: Assignment,
        mut context: RunContext,
        outcome: AttemptOutcome,
        began: BootInstant,
    ) -> SupervisionOutcome {
        let (outcome, mut writer) = match outcome {
            AttemptOutcome::Ended(result, failure) => {
                context.begin_recording();
                let writer = context.writer.take();
                let unrecorded = self.unrecorded(&assignment, &context, &result, None, failure.is_some());
                let finish = self.finish(&assignment, context, &result, failure, BootInstant::now().since(began), None);
                (unrecorded.keep_until(Box::pin(finish)).await, writer)
            }
            AttemptOutcome::NotStarted(reason) => {
                context.begin_recording();
                context.host_lock = None;
                let result = result_without_process(RunState::Waiting, reason.clone(), self.clock.now());
                let unrecorded = self.unrecorded(&assignment, &context, &result, None, false);
                let RunContext { lease, token, writer, .. } = context;
                lease.stop().await;
                let requeue = async {
                    self.settle_cleanup(&assignment, token, None).await;
                    (SupervisionOutcome::GivenBack, self.try_requeue(&assignment, token, &reason).await)
                };
                (unrecorded.keep_until(Box::pin(requeue)).await, writer)
            }
            AttemptOutcome::Vanished => return self.abandon(&assignment, context).await,
            AttemptOutcome::Detach(process) => return self.detach(assignment, context, *process, began).await,
        };
        // The previous attempt may have left a writer.
        finish_writing(&mut writer).await;
        outcome
    }

    /// Leaves the lock to expire, because it is unknown whether processes remain. Recovery then marks the run as lost.
    async fn abandon(&self, assignment: &Assignment, mut context: RunContext) -> SupervisionOutcome {
        context.lease.stop().await;
        events::run_abandoned(assignment.label(Some(context.token)));
        if let Some(host_lock) = context.host_lock {
            host_lock.release_after_orphan_cleanup().await;
        }
        finish_writing(&mut context.writer).await;
        SupervisionOutcome::Abandoned
    }

    /// Stops renewing the lease, then records the result and releases the lock, then sends notifications. If
    /// `next` can be queued with the result, the trigger has not ended, so there are no notifications. Also returns
    /// whether the database has the result.
    async fn finish(
        &self,
        assignment: &Assignment,
        context: RunContext,
        result: &RunResult,
        on_stop_failure: Option<OnStopFailure>,
        duration: Duration,
        next: Option<NextAttempt>,
    ) -> (SupervisionOutcome, bool) {
        let RunContext { lease, held_since, host_lock, is_adoption_in_doubt, .. } = context;
        drop(host_lock);
        log_result(assignment.label(Some(lease.token())), self.host.as_str(), result, duration);
        let token = self.end_lease(assignment, lease, result.started_at.filter(|_| is_adoption_in_doubt)).await;
        self.settle_cleanup(assignment, token, on_stop_failure.as_ref()).await;
        let queued = match next {
            Some(next) => self.queue_retry(assignment, token, result, next).await,
            None => Queued::No,
        };
        match queued {
            Queued::Yes => (SupervisionOutcome::GivenBack, true),
            Queued::No => {
                (SupervisionOutcome::Ended, self.record_and_notify(assignment, token, result, held_since).await)
            }
            Queued::Unanswered => {
                self.notify_of(assignment, result, Recorded::No);
                (SupervisionOutcome::Ended, false)
            }
        }
    }

    /// Fails a granted run without starting it. It is not retried, because the cause would be the same.
    pub(crate) async fn refuse(&self, assignment: &Assignment, grant: &Grant, reason: String) {
        let result = result_without_process(RunState::Failed, reason, self.clock.now());
        log_result(assignment.label(Some(grant.token)), self.host.as_str(), &result, Duration::ZERO);
        self.record_and_notify(assignment, grant.token, &result, BootInstant::now()).await;
    }

    /// Ends a granted run as missed, without starting it.
    pub(crate) async fn miss(&self, assignment: &Assignment, grant: &Grant, reason: ReasonCode) {
        let result = result_without_process(RunState::Missed, reason.as_str().to_owned(), self.clock.now());
        events::run_missed(assignment.label(Some(grant.token)), reason.as_str());
        self.record_result(assignment, grant.token, &result, BootInstant::now()).await;
        self.notices.notify_result(&assignment.job, &assignment.trigger, &result);
    }

    /// Returns whether the database has answered.
    async fn record_and_notify(
        &self,
        assignment: &Assignment,
        token: FencingToken,
        result: &RunResult,
        held_since: BootInstant,
    ) -> bool {
        let recorded = self.record_result(assignment, token, result, held_since).await;
        self.notify_of(assignment, result, recorded.unwrap_or(Recorded::No));
        recorded.is_some()
    }

    fn notify_of(&self, assignment: &Assignment, result: &RunResult, recorded: Recorded) {
        // If recovery has already reported the run as lost, ping again only for a different result, and notify again
        // only for a success.
        let reported_lost = recorded == Recorded::AfterLoss;
        if !(reported_lost && result.state == RunState::Lost) {
            self.notices.ping_result(&assignment.job, &assignment.trigger, result);
        }
        if !reported_lost || result.state == RunState::Succeeded {
            self.notices.notify_result(&assignment.job, &assignment.trigger, result);
        }
    }
}
