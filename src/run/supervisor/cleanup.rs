//! Records an attempt's cleanup before its job starts, and settles it before the lock is released.

use super::record::WriteRetries;
use super::{AttemptOutcome, CancelListener, RunContext, Runner, result_without_process};
use crate::lock::FencingToken;
use crate::run::{Assignment, cleanup};
use crate::shim::OnStopFailure;
use crate::store::StoreError;
use crate::trigger::{ReasonCode, RunState};

impl Runner {
    /// Returns the outcome of the attempt if it must not start.
    pub(in crate::run) async fn expect_cleanup(
        &self,
        assignment: &Assignment,
        context: &RunContext,
        cancel: &mut CancelListener,
    ) -> Option<AttemptOutcome> {
        let cleanup = assignment.job.has_on_stop().then(|| assignment.cleanup(&self.host, context.token))?;
        let write = || cleanup::expect(&self.store, &assignment.job, &cleanup);
        if assignment.job.may_run_offline() {
            // Such a job does not wait for the database.
            write().await.ok();
            return None;
        }
        tokio::select! {
            biased;
            written = self.repeat_write(WriteRetries::new(), write) => written.err().map(|error| {
                if error.is_transient() {
                    return AttemptOutcome::NotStarted(ReasonCode::CleanupUnrecorded.to_string());
                }
                let reason = format!("cannot record that the job has `on_stop`: {error}");
                AttemptOutcome::Ended(result_without_process(RunState::Failed, reason, self.clock.now()), None)
            }),
            outcome = self.interrupted(context.lease.watch(), cancel) => Some(outcome),
        }
    }

    /// If the write fails, the cleanup stays owed.
    pub(super) async fn settle_cleanup(
        &self,
        assignment: &Assignment,
        token: FencingToken,
        failure: Option<&OnStopFailure>,
    ) {
        self.repeat_write(WriteRetries::new(), || self.try_settle_cleanup(assignment, token, failure)).await.ok();
    }

    pub(super) async fn try_settle_cleanup(
        &self,
        assignment: &Assignment,
        token: FencingToken,
        failure: Option<&OnStopFailure>,
    ) -> Result<(), StoreError> {
        if !assignment.job.has_on_stop() {
            return Ok(());
        }
        cleanup::settle(&self.store, &assignment.job, &assignment.cleanup(&self.host, token), failure).await
    }
}
