//! Records an attempt's cleanup before its job starts, and settles it before the lock is released.

use super::record::WriteRetries;
use super::{AttemptOutcome, CancelListener, RunContext, Runner, result_without_process};
use crate::run::{Assignment, cleanup};
use crate::trigger::RunState;

impl Runner {
    /// Returns the outcome of the attempt if it must not start.
    pub(super) async fn expect_cleanup(
        &self,
        assignment: &Assignment,
        context: &RunContext,
        cancel: &mut CancelListener,
    ) -> Option<AttemptOutcome> {
        let cleanup = assignment.job.has_on_stop().then(|| assignment.cleanup(&self.host, context.token))?;
        let write = || cleanup::expect(&self.store, &assignment.job, &cleanup);
        tokio::select! {
            biased;
            written = self.repeat_write(WriteRetries::new(), write) => written.err().map(|error| {
                if error.is_transient() {
                    return AttemptOutcome::NotStarted("cleanup_unrecorded".to_owned());
                }
                let reason = format!("cannot record that the job has `on_stop`: {error}");
                AttemptOutcome::Ended(result_without_process(RunState::Failed, reason, self.clock.now()), None)
            }),
            outcome = self.interrupted(context.lease.watch(), cancel) => Some(outcome),
        }
    }

    /// Returns whether nothing of the attempt is left to clean up. If the write fails, the cleanup stays owed.
    pub(super) async fn settle_cleanup(
        &self,
        assignment: &Assignment,
        context: &RunContext,
        outcome: &AttemptOutcome,
    ) -> bool {
        let failure = match outcome {
            _ if !assignment.job.has_on_stop() => return true,
            AttemptOutcome::Ended(_, failure) => failure.as_ref(),
            AttemptOutcome::NotStarted(_) => None,
            AttemptOutcome::Vanished | AttemptOutcome::Detach(_) => return false,
        };
        context.begin_recording();
        let cleanup = assignment.cleanup(&self.host, context.token);
        let write = || cleanup::settle(&self.store, &assignment.job, &cleanup, failure);
        self.repeat_write(WriteRetries::new(), write).await.is_ok() && failure.is_none()
    }
}
