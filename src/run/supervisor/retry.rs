//! Retries a failed run under the same lease.

use std::sync::Arc;
use std::time::Duration;

use super::record::WriteRetries;
use super::{AttemptOutcome, CancelListener, RunContext, Runner, StopLevel};
use crate::events;
use crate::job::Retries;
use crate::lease::LeaseState;
use crate::run::Assignment;
use crate::store::{Retried, RunResult};
use crate::trigger::{RunId, RunState};

pub(super) enum RetryDecision {
    /// The failure is recorded and the next attempt is claimed. It starts after the delay.
    Retry(Arc<Assignment>, Duration),
    /// There is no further attempt. The result still has to be recorded.
    Finish,
    /// The claim may have committed, but the database did not confirm it in time.
    Unknown,
}

impl Runner {
    /// Records a failure and claims the next attempt, provided that the job has retries left, the daemon is not
    /// shutting down and the lease is still held.
    pub(super) async fn claim_retry(
        &self,
        current: &Assignment,
        result: &RunResult,
        context: &RunContext,
    ) -> RetryDecision {
        if result.state != RunState::Failed
            || current.retries >= current.job.retries.most
            || *self.stop.borrow() != StopLevel::No
        {
            return RetryDecision::Finish;
        }
        let (key, run) = (current.key(context.token), RunId::generate());
        let delay = retry_delay(&current.job.retries, current.retries + 1, fastrand::f64());
        let lease = context.lease.watch();
        let (mut stop, mut writes) = (self.stop.clone(), WriteRetries::new());
        loop {
            let level = *stop.borrow_and_update();
            let error = match self.store.retry(&key, result, run, delay).await {
                Ok(Retried::Claimed { attempt }) => {
                    return RetryDecision::Retry(Arc::new(current.retry(run, attempt)), delay);
                }
                Ok(Retried::Cancelled | Retried::Gone) => return RetryDecision::Finish,
                Err(error) => error,
            };
            // A shutdown gives up the claim, unless it may have committed: only the database then knows which attempt
            // has to be finished.
            let try_again = writes.should_retry(&error, level) && (level == StopLevel::No || writes.maybe_committed);
            if !try_again || !is_held(&lease.borrow()) {
                return if writes.maybe_committed { RetryDecision::Unknown } else { RetryDecision::Finish };
            }
            tracing::debug!(run = %key.run, "Cannot claim the next attempt and will retry: {error}");
            tokio::select! {
                () = tokio::time::sleep(writes.backoff.next_jittered()) => {}
                Ok(_) = stop.wait_for(|current| *current != level) => {}
            }
        }
    }

    /// Waits for the retry delay. Returns the outcome of the next attempt if it must no longer start.
    pub(super) async fn wait_before_retry(
        &self,
        next: &Assignment,
        delay: Duration,
        context: &RunContext,
        cancel: &mut CancelListener,
    ) -> Option<AttemptOutcome> {
        events::run_retrying(next.label(Some(context.token)), delay);
        tokio::select! {
            biased;
            outcome = self.interrupted(context.lease.watch(), cancel) => Some(outcome),
            // The attempt can wait in the database instead, where any host takes it when it is due.
            () = self.handover.quiescing() => Some(AttemptOutcome::NotStarted("upgrading".to_owned())),
            () = tokio::time::sleep(delay) => None,
        }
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
