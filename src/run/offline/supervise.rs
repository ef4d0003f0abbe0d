//! Starts and supervises a run without the database.

use std::io;
use std::panic::AssertUnwindSafe;

use futures_util::FutureExt;

use super::{Adoption, Entry, HostLockGuard, HostLockOutcome, RunFile, StartRecord};
use crate::clock::BootInstant;
use crate::events;
use crate::lease::Lease;
use crate::lock::FencingToken;
use crate::run::output::finish_writing;
use crate::run::supervisor::{AttemptOutcome, RunContext, log_result, result_without_process};
use crate::run::{Assignment, HandoverPhase, Runner, SupervisionOutcome};
use crate::store::Claim;
use crate::trigger::{Reason, ReasonCode, RunId, RunState};

/// The outcome of [`Runner::begin_offline`].
#[derive(Debug)]
pub enum OfflineStart {
    /// The job may start. Pass the guard to [`Runner::supervise_offline`].
    Yes(HostLockGuard),
    /// Another offline run holds the host lock. The trigger is skipped, which will be recorded with that run.
    HeldOff,
    /// A run that the database knows about holds the host lock.
    Held,
    /// This host has already run the trigger.
    RanBefore,
}

impl Runner {
    /// Takes the host lock and writes the run file for a trigger that cannot be claimed in the database.
    ///
    /// # Errors
    /// Fails if the state directory cannot be written, unless its disk is full. The job must not run offline in that case.
    ///
    /// # Cancel safety
    /// If the future is dropped, the host may remember the trigger as having run.
    pub async fn begin_offline(&self, assignment: &Assignment, claim: &Claim) -> io::Result<OfflineStart> {
        let guard = match self.host_locks.take(&assignment.resource, &assignment.trigger, false).await? {
            HostLockOutcome::Ours(guard) => guard,
            HostLockOutcome::RanBefore => return Ok(OfflineStart::RanBefore),
            HostLockOutcome::Held if self.offline_runs.skip_if_blocked(claim) => return Ok(OfflineStart::HeldOff),
            HostLockOutcome::Held => return Ok(OfflineStart::Held),
        };
        let directory =
            self.offline_runs.directory.clone().ok_or_else(|| io::Error::other("no state directory is configured"))?;
        // The trigger may have been dispatched before its scheduled time.
        let since = self.clock.now().max(assignment.due_at());
        let start =
            StartRecord { claim: claim.clone(), since, downstream: assignment.downstream.clone(), granted: None };
        let file = RunFile::create(directory, &start, None).await?;
        self.offline_runs.insert(start, Some(assignment.clone()), file, None);
        Ok(OfflineStart::Yes(guard))
    }

    /// Runs the job once, without retries, and saves the result for [`Self::record_offline_runs`]. Not cancel safe; see
    /// [`Self::supervise`].
    pub(crate) async fn supervise_offline(&self, assignment: &Assignment, guard: HostLockGuard) -> SupervisionOutcome {
        let token = FencingToken::offline(self.clock.now().timestamp_millis());
        let mut cancel = self.stops.register(assignment.run);
        // The host lock protects the run, so this lease never expires.
        let lease = self.renewer.unexpiring_lease(token, assignment.resource.clone(), assignment.owner.clone());
        let (held_since, host_lock) = (self.earliest_start(assignment), Some(guard));
        let mut context = RunContext {
            lease,
            token,
            held_since,
            start_ping_sent: false,
            writer: None,
            host_lock,
            host: None,
            wait: None,
            is_adoption_in_doubt: false,
        };
        let mut outcome =
            AssertUnwindSafe(self.run_attempt(assignment, &mut context, &mut cancel)).catch_unwind().await.ok();
        let result = loop {
            match outcome.unwrap_or(AttemptOutcome::Vanished) {
                AttemptOutcome::Ended(mut result, failure) => {
                    let duration = BootInstant::now().since(held_since);
                    log_result(assignment.label(Some(token)), self.host.as_str(), &result, duration);
                    self.notices.ping_result(&assignment.job, &assignment.trigger, &result);
                    if failure.is_some() {
                        // This marks the run's file, so that its cleanup is recorded with it.
                        result.reason = Some(Reason::append(result.reason.as_deref(), ReasonCode::OnStopFailed));
                    }
                    break result;
                }
                AttemptOutcome::NotStarted(reason) => {
                    events::run_given_back(assignment.label(None), &reason);
                    self.offline_runs.remove(assignment.run).await;
                    return SupervisionOutcome::GivenBack;
                }
                AttemptOutcome::Vanished => {
                    events::run_abandoned(assignment.label(Some(token)));
                    if let Some(host_lock) = context.host_lock.take() {
                        host_lock.release_after_orphan_cleanup().await;
                    }
                    break result_without_process(
                        RunState::Lost,
                        ReasonCode::ExitNotObserved.to_string(),
                        self.clock.now(),
                    );
                }
                AttemptOutcome::Detach(process) => {
                    if let Some(lease) = self.take_adopted_lease(assignment.run).await {
                        context = RunContext { token: lease.token(), lease, ..context };
                        // The run file, which stood for the cleanup, is gone.
                        self.expect_cleanup(assignment, &context, &mut cancel).await;
                        return self.detach(assignment.clone(), context, *process, held_since).await;
                    }
                    let monitor = self.monitor(assignment, &context, &mut cancel, *process);
                    outcome = AssertUnwindSafe(monitor).catch_unwind().await.ok();
                }
            }
        };
        drop(context.host_lock.take());
        self.offline_runs.save_result(assignment.run, result).await;
        finish_writing(&mut context.writer).await;
        SupervisionOutcome::Ended
    }

    /// Waits until the run is adopted and takes its database lease, so that it can be handed over as an ordinary run.
    /// Returns `None` if the upgrade is aborted first.
    async fn take_adopted_lease(&self, run: RunId) -> Option<Lease> {
        let (mut phase, mut changed) = (self.handover.watch(), self.offline_runs.watch());
        loop {
            if self.offline_runs.read(run, |entry| matches!(entry.adoption, Adoption::Renewing(_))) == Some(true)
                && let Some(Entry { adoption: Adoption::Renewing(lease), .. }) = self.offline_runs.remove(run).await
            {
                return Some(lease);
            }
            tokio::select! {
                Ok(()) = changed.changed() => {}
                _ = phase.wait_for(|phase| *phase != HandoverPhase::LetGo) => return None,
            }
        }
    }
}
