//! Finishes or requeues a run in the database, which releases its lock. Failed writes are retried through an outage.

use std::time::Duration;

use super::{Runner, StopLevel, SupervisionOutcome, result_without_process};
use crate::clock::{Backoff, BootInstant};
use crate::events::{self, Evicted, RunLabel};
use crate::lock::FencingToken;
use crate::run::Assignment;
use crate::store::{Finished, Grant, LockAtEnd, Recorded, RunResult, StoreError};
use crate::trigger::{ReasonCode, RunState, SkipReason};

const WRITE_BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));

/// The time after an outage within which a pending result is written: five seconds for a call that was sent during the
/// outage to time out, the longest backoff, and a second for the write.
pub(crate) const RESULT_GRACE: Duration = Duration::from_secs(8);

/// How often a write is tried once the daemon is terminating its jobs and waits only for their results.
const TRIES_DURING_SHUTDOWN: u32 = 5;

/// How long a write that the database refuses is retried. Revoked privileges may be restored, but the revocation may
/// also be deliberate.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(600);

/// How long the database may refuse to queue a retry before the failure is recorded without one.
const QUEUE_REFUSAL_TIMEOUT: Duration = Duration::from_secs(5);

/// The requeue reason on a host whose run slots are all in use.
pub const NO_FREE_SLOT: &str = ReasonCode::NoFreeSlot.as_str();

impl Runner {
    /// Requeues a granted run that this host cannot start. `reason` is a short code such as [`NO_FREE_SLOT`].
    ///
    /// # Cancel safety
    /// If the future is dropped, the run may not be requeued. Recovery then marks it as lost.
    pub async fn decline(&self, assignment: &Assignment, grant: &Grant, reason: &str) {
        self.requeue(assignment, grant.token, reason).await;
    }

    /// Returns a run to the queue. Its job must not have been started.
    pub(super) async fn requeue(
        &self,
        assignment: &Assignment,
        token: FencingToken,
        reason: &str,
    ) -> SupervisionOutcome {
        self.try_requeue(assignment, token, reason).await;
        SupervisionOutcome::GivenBack
    }

    /// Like [`Self::requeue`], but returns whether the database has answered.
    pub(super) async fn try_requeue(&self, assignment: &Assignment, token: FencingToken, reason: &str) -> bool {
        let (key, label) = (assignment.key(token), assignment.label(Some(token)));
        events::run_given_back(label, reason);
        self.write_with_retries(label, || self.store.requeue(&key, reason)).await.is_some()
    }

    /// Skips a granted run because its host lock is held by a run that the database does not know to be active.
    pub(super) async fn skip(&self, assignment: &Assignment, token: FencingToken) -> SupervisionOutcome {
        let (key, reason) = (assignment.key(token), SkipReason::LockHeld);
        events::run_skipped(assignment.label(None), reason);
        let result = result_without_process(RunState::Skipped, reason.as_str().to_owned(), self.clock.now());
        self.write_with_retries(assignment.label(Some(token)), || self.store.finish(&key, &result, &[])).await;
        SupervisionOutcome::Ended
    }

    /// Records the result, releases the lock and queues the downstream jobs, all in one transaction. Returns `None` if
    /// that could not be written.
    pub(super) async fn record_result(
        &self,
        assignment: &Assignment,
        token: FencingToken,
        result: &RunResult,
        held_since: BootInstant,
    ) -> Option<Recorded> {
        let (key, label) = (assignment.key(token), assignment.label(Some(token)));
        // The write may be repeated, so the run IDs are generated only once.
        let downstream = assignment.new_downstream_runs();
        let (finished, maybe_repeated) =
            self.write_with_retries(label, || self.store.finish(&key, result, &downstream)).await?;
        log_release(label, result, &finished, maybe_repeated, BootInstant::now().since(held_since));
        Some(finished.recorded)
    }

    /// Like [`Self::repeat_write`], for a write that nothing can replace. Logs the error.
    async fn write_with_retries<T, F>(&self, label: RunLabel<'_>, write: impl Fn() -> F) -> Option<(T, bool)>
    where
        F: Future<Output = Result<T, StoreError>>,
    {
        let written = self.repeat_write(WriteRetries::new(), write).await;
        written.inspect_err(|error| events::run_unrecorded(label, &error.to_string())).ok()
    }

    /// Repeats `write` until it succeeds or `retries` gives up. Returns its value and whether an earlier try may also
    /// have committed.
    pub(super) async fn repeat_write<T, F>(
        &self,
        mut retries: WriteRetries,
        write: impl Fn() -> F,
    ) -> Result<(T, bool), StoreError>
    where
        F: Future<Output = Result<T, StoreError>>,
    {
        let mut stop = self.stop.clone();
        loop {
            let error = match write().await {
                Ok(value) => return Ok((value, retries.maybe_committed)),
                Err(error) => error,
            };
            let level = *stop.borrow_and_update();
            if !retries.should_retry(&error, level) {
                return Err(error);
            }
            tokio::select! {
                () = tokio::time::sleep(retries.backoff.next_jittered()) => {}
                _ = stop.wait_for(|level| *level == StopLevel::Kill) => {}
            }
        }
    }
}

/// The retry policy for one database write. An outage is waited out indefinitely, unless the daemon is shutting down.
pub(super) struct WriteRetries {
    pub(super) backoff: Backoff,
    /// Whether a try that got no answer may have committed.
    maybe_committed: bool,
    shutdown_tries_left: u32,
    refused_since: Option<BootInstant>,
    refusal_timeout: Duration,
}

impl WriteRetries {
    pub(super) fn new() -> Self {
        Self {
            backoff: WRITE_BACKOFF,
            maybe_committed: false,
            shutdown_tries_left: TRIES_DURING_SHUTDOWN,
            refused_since: None,
            refusal_timeout: REFUSAL_TIMEOUT,
        }
    }

    /// This write carries both a result and a retry, so it gets the tries of two.
    pub(super) fn for_queueing_a_retry() -> Self {
        Self { shutdown_tries_left: 2 * TRIES_DURING_SHUTDOWN, refusal_timeout: QUEUE_REFUSAL_TIMEOUT, ..Self::new() }
    }

    /// Counts a failed try and returns whether to try again.
    pub(super) fn should_retry(&mut self, error: &StoreError, level: StopLevel) -> bool {
        self.maybe_committed |= error.may_have_committed();
        self.shutdown_tries_left -= u32::from(level >= StopLevel::Terminate);
        let refused_for = match error {
            StoreError::Refused { .. } => {
                let now = BootInstant::now();
                now.since(*self.refused_since.get_or_insert(now))
            }
            _ => Duration::ZERO,
        };
        error.is_transient()
            && level != StopLevel::Kill
            && self.shutdown_tries_left > 0
            && refused_for < self.refusal_timeout
    }
}

/// Logs the queued downstream runs and the state in which the lock was found. With `maybe_repeated`, that state may be
/// the effect of an earlier try of the same write.
fn log_release(label: RunLabel<'_>, result: &RunResult, finished: &Finished, maybe_repeated: bool, held: Duration) {
    let Finished { recorded, lock, followed } = finished;
    for (job, run) in followed {
        events::run_followed(label, job, *run);
    }
    if *recorded == Recorded::No {
        events::run_second_result(label);
    }
    match lock {
        LockAtEnd::Released => events::lock_released(label, held),
        LockAtEnd::Forced(reason) => events::lock_forced(label, held, reason, Evicted::Ended),
        LockAtEnd::ForcedBefore(reason) if maybe_repeated => events::lock_forced(label, held, reason, Evicted::Ended),
        LockAtEnd::ForcedBefore(reason) => {
            // If recovery marked the run as lost, it has already logged the forced release.
            if *recorded != Recorded::AfterLoss {
                events::lock_forced(label, held, reason, Evicted::OutlivedIt);
            }
            events::lock_outlived(label, "the lock was force-released");
        }
        // Already logged when the lease was lost.
        _ if result.state == RunState::Lost => {}
        LockAtEnd::Gone if maybe_repeated => {}
        LockAtEnd::Expired => {
            events::lock_outlived(label, "the lease had expired, but no other holder had taken the lock")
        }
        LockAtEnd::Gone => events::lock_outlived(label, "the lock had been taken over or released"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timed_out() -> StoreError {
        StoreError::TimedOut { operation: "finish a run", after: Duration::from_secs(5) }
    }

    #[test]
    fn an_outage_is_retried_indefinitely_except_during_shutdown() {
        let mut retries = WriteRetries::new();
        assert!((0..1_000).all(|_| retries.should_retry(&timed_out(), StopLevel::Draining)));
        assert!(retries.maybe_committed);
        let tries_left = (0..10)
            .filter(|_| retries.shutdown_tries_left > 0 && retries.should_retry(&timed_out(), StopLevel::Terminate));
        assert_eq!(tries_left.count(), 4);
        assert!(!WriteRetries::new().should_retry(&timed_out(), StopLevel::Kill));
    }

    #[test]
    fn a_malformed_row_is_not_retried() {
        let malformed = StoreError::Malformed { operation: "finish a run", what: "odd".to_owned() };
        assert!(!WriteRetries::new().should_retry(&malformed, StopLevel::No));
    }
}
