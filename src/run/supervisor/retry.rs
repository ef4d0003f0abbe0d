//! Retries a failed run under the same lease, or queues the retry for any host if this one cannot run it. A declined
//! attempt is followed by a queued one in the same way.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::record::WriteRetries;
use super::{AttemptOutcome, CancelListener, RunContext, Runner, StopLevel};
use crate::events;
use crate::job::Retries;
use crate::lease::LeaseState;
use crate::lock::FencingToken;
use crate::run::Assignment;
use crate::store::{Retried, RunResult, StoreError};
use crate::trigger::waiting::{holding_blackout, later};
use crate::trigger::{Reason, ReasonCode, RunId, RunState, TriggerKind};

pub(super) enum RetryDecision {
    /// The failure is recorded and the next attempt is claimed. It starts after the delay.
    Retry(Box<Assignment>, Duration),
    /// This host cannot run the next attempt, which has to be queued together with the result.
    Queue(NextAttempt),
    /// There is no further attempt. The result still has to be recorded.
    Finish,
}

/// The attempt after a failed or declined one. An unanswered claim may have created it already. It is serialized in run
/// files.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(in crate::run) struct NextAttempt {
    pub run: RunId,
    pub delay: Duration,
    /// The reason with which it is queued.
    pub reason: String,
}

impl NextAttempt {
    /// Returns the attempt that the job's keys ask for after `result`, if any.
    pub(super) fn after(current: &Assignment, result: &RunResult) -> Option<Self> {
        // A host's own copy of a job has nowhere else to go.
        if result.state == RunState::Skipped && current.trigger.target.as_str().is_empty() {
            return Some(Self {
                run: RunId::generate(),
                delay: Duration::ZERO,
                reason: ReasonCode::OtherHost.to_string(),
            });
        }
        if result.state != RunState::Failed || current.retries >= current.job.retries.most {
            return None;
        }
        // After a stop, the exit code is only the job's reaction to the signal.
        let is_own_code = |reason: &str| Reason::parse(reason).code() == Some(ReasonCode::CommandFailed);
        let code = result.exit_code.filter(|_| result.reason.as_deref().is_none_or(is_own_code));
        if code.and_then(|code| u8::try_from(code).ok()).is_some_and(|code| current.job.no_retry_codes.contains(&code))
        {
            return None;
        }
        let delay = retry_delay(&current.job.retries, current.retries + 1, fastrand::f64());
        let reason = if current.job.retries_elsewhere { ReasonCode::OtherHost } else { ReasonCode::Draining };
        Some(Self { run: RunId::generate(), delay, reason: reason.to_string() })
    }
}

pub(super) enum Queued {
    Yes,
    /// The result still has to be recorded.
    No,
    /// The daemon is stopping during an outage. A write of the result alone would drop the retry if the outage ended.
    Unanswered,
}

impl Runner {
    /// Records a failure and claims the next attempt, provided that the job has retries left, the daemon is not
    /// shutting down and the lease is still held. A retry that is meant for another host, or must wait for the failed
    /// attempt's cleanup or a blackout, is queued instead. So is the attempt that follows a declined one.
    pub(super) async fn claim_retry(
        &self,
        current: &Assignment,
        result: &RunResult,
        context: &RunContext,
        next: Option<&NextAttempt>,
        is_cleaned_up: bool,
    ) -> RetryDecision {
        let Some(next) = next else { return RetryDecision::Finish };
        if result.state == RunState::Skipped {
            return RetryDecision::Queue(next.clone());
        }
        let NextAttempt { run, delay, .. } = *next;
        let key = current.key(context.token);
        let (lease, mut stop, mut writes) = (context.lease.watch(), self.stop.clone(), WriteRetries::new());
        let reason = loop {
            if !is_cleaned_up {
                break ReasonCode::OnStopFailed;
            }
            if self.is_blacked_out(current, context, delay) {
                break ReasonCode::Blackout;
            }
            if current.job.retries_elsewhere {
                break ReasonCode::OtherHost;
            }
            if *stop.borrow_and_update() != StopLevel::No {
                break ReasonCode::Draining;
            }
            if !is_held(&lease.borrow()) {
                break ReasonCode::LeaseTooShort;
            }
            let claim = async {
                self.try_settle_cleanup(current, context.token, None).await?;
                self.store.retry(&key, result, run, delay).await
            };
            match claim.await {
                Ok(Retried::Claimed { attempt }) => {
                    return RetryDecision::Retry(Box::new(current.retry(run, attempt)), delay);
                }
                Ok(Retried::Cancelled) => return RetryDecision::Finish,
                Err(error) if writes.should_retry(&error, StopLevel::No) => {
                    tracing::debug!(run = %key.run, "Cannot claim the next attempt and will retry: {error}");
                }
                Ok(Retried::Gone) | Err(_) => break ReasonCode::LeaseTooShort,
            }
            tokio::select! {
                () = tokio::time::sleep(writes.backoff.next_jittered()) => {}
                Ok(()) = stop.changed() => {}
            }
        };
        RetryDecision::Queue(NextAttempt { run, delay, reason: reason.to_string() })
    }

    /// Records a failure, queues the next attempt and releases the lock, all in one transaction.
    pub(super) async fn queue_retry(
        &self,
        current: &Assignment,
        token: FencingToken,
        result: &RunResult,
        NextAttempt { run, delay, reason }: NextAttempt,
    ) -> Queued {
        let (key, retries) = (current.key(token), WriteRetries::for_queueing_a_retry());
        match self.repeat_write(retries, || self.store.queue_retry(&key, result, run, delay, reason.as_str())).await {
            Ok((Retried::Claimed { .. }, _)) if result.state == RunState::Skipped => Queued::Yes,
            Ok((Retried::Claimed { attempt }, _)) => {
                let next = current.retry(run, attempt);
                if reason == ReasonCode::OtherHost.as_str() {
                    // With the token, a report from the logs would take the retry for the lock's holder.
                    events::run_retrying(next.label(None), delay);
                } else {
                    events::run_retrying(next.label(Some(token)), delay);
                    events::run_given_back(next.label(Some(token)), reason.as_str());
                }
                Queued::Yes
            }
            Ok((Retried::Cancelled | Retried::Gone, _)) => Queued::No,
            Err(error) if error.is_transient() && !matches!(error, StoreError::Refused { .. }) => {
                events::retry_unqueued(current.label(Some(token)), &error.to_string());
                events::run_unrecorded(current.label(Some(token)), &error.to_string());
                Queued::Unanswered
            }
            Err(error) => {
                events::retry_unqueued(current.label(Some(token)), &error.to_string());
                Queued::No
            }
        }
    }

    /// Waits for the retry delay without a run slot, and then for a slot. Returns the outcome of the next attempt if it
    /// must no longer start.
    pub(super) async fn wait_before_retry(
        &self,
        next: &Assignment,
        delay: Duration,
        context: &RunContext,
        cancel: &mut CancelListener,
    ) -> Option<AttemptOutcome> {
        events::run_retrying(next.label(Some(context.token)), delay);
        context.host.iter().for_each(|host| host.release());
        let ready = async {
            tokio::time::sleep(delay).await;
            if let Some(host) = &context.host {
                // The lock keeps other jobs out between two attempts, but a host that stays full must not keep it forever.
                if tokio::time::timeout(next.job.start_deadline, host.reacquire()).await.is_err() {
                    return Some(ReasonCode::NoFreeSlot);
                }
            }
            self.is_blacked_out(next, context, Duration::ZERO).then_some(ReasonCode::Blackout)
        };
        tokio::select! {
            biased;
            outcome = self.interrupted(context.lease.watch(), cancel) => Some(outcome),
            // The attempt can wait in the database instead, where any host takes it when it is due.
            () = self.handover.quiescing() => Some(AttemptOutcome::NotStarted(ReasonCode::Upgrading.to_string())),
            reason = ready => reason.map(|reason| AttemptOutcome::NotStarted(reason.to_string())),
        }
    }

    /// Whether a blackout holds a retry that is due after `delay`. A reload may have added it since the run began.
    fn is_blacked_out(&self, run: &Assignment, context: &RunContext, delay: Duration) -> bool {
        let reloaded = context.host.as_ref().and_then(|host| host.definition(&run.job.name));
        let job = reloaded.as_ref().unwrap_or(&run.job);
        holding_blackout(job, &run.trigger, TriggerKind::Retry, later(self.clock.now(), delay)).is_some()
    }
}

fn is_held(state: &LeaseState) -> bool {
    matches!(state, LeaseState::Held(deadline) if !deadline.term_at.has_passed())
}

/// Returns the delay before retry `number`, counted from 1. It doubles with each retry, varies by ±25% according to
/// `jitter` (0 to 1), and never exceeds the configured maximum.
fn retry_delay(retries: &Retries, number: u32, jitter: f64) -> Duration {
    let doubled = retries.delay.checked_mul(1_u32.checked_shl(number.saturating_sub(1)).unwrap_or(u32::MAX));
    let capped = doubled.unwrap_or(retries.longest_delay).min(retries.longest_delay);
    capped.mul_f64(0.75 + jitter / 2.0).min(retries.longest_delay)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_doubles_with_jitter_up_to_the_maximum() {
        let second = Duration::from_secs(1);
        let retries = Retries { most: 100, delay: 10 * second, longest_delay: 60 * second };
        let delays = |jitter| [1, 2, 3, 4, 40, 100].map(|number| retry_delay(&retries, number, jitter).as_secs_f64());
        assert_eq!(delays(0.5), [10.0, 20.0, 40.0, 60.0, 60.0, 60.0]);
        assert_eq!(delays(0.0), [7.5, 15.0, 30.0, 45.0, 45.0, 45.0]);
        assert_eq!(delays(1.0), [12.5, 25.0, 50.0, 60.0, 60.0, 60.0]);
    }
}
