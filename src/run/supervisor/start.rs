//! Starts one attempt: prepares it, waits until it is due, and spawns the job.

use std::os::fd::AsFd;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures_util::FutureExt;
use tokio::sync::watch;

use super::{
    AttemptOutcome, CancelListener, JobProcess, RunContext, Runner, StopCause, StopLevel, inject_panic, lease_limits,
    limit_to_lease, result_without_process,
};
use crate::clock::BootInstant;
use crate::events;
use crate::lease::{Deadline, LeaseState};
use crate::run::output::Masker;
use crate::run::output::{FileOutput, FileWriter, OutputSource, Pump, finish_writing};
use crate::run::{Assignment, PreciseTimer, spawn_request, unpassed_variables};
use crate::shim::{PreparedStart, SpawnError, delegated_cgroup, unenforced_limits};
use crate::store::CancelCause;
use crate::trigger::{ReasonCode, RunState};

/// The database refuses a claim that arrives more than this long before the scheduled time.
const MAX_EARLY_CLAIM: Duration = Duration::from_secs(1);

impl Runner {
    fn prepare_start(&self, assignment: &Assignment, context: &RunContext) -> PreparedStart {
        let request = spawn_request(&assignment.identity(&self.host, context.token));
        let deadline = context.lease.watch().borrow().deadline();
        PreparedStart::new(limit_to_lease(request, deadline, assignment.job.on_lease_lost))
    }

    /// Starts the job and monitors it until it exits. Does not wait for the output file to be completed.
    pub(in crate::run) async fn run_attempt(
        &self,
        assignment: &Assignment,
        context: &mut RunContext,
        cancel: &mut CancelListener,
    ) -> AttemptOutcome {
        match AssertUnwindSafe(self.prepare(assignment, context, cancel)).catch_unwind().await {
            Ok(Ok((start, file))) => self.spawn_and_monitor(assignment, context, cancel, start, file).await,
            Ok(Err(interrupted)) => interrupted,
            Err(panic) => self.stopped_before_start(&StopCause::from_panic(panic)),
        }
    }

    /// Starts the file writer and waits until the run is due, using that time to get a shim ready. Returns the attempt's
    /// outcome if it is interrupted.
    #[expect(clippy::result_large_err, reason = "it is returned once per attempt, and the caller returns it too")]
    async fn prepare(
        &self,
        assignment: &Assignment,
        context: &mut RunContext,
        cancel: &mut CancelListener,
    ) -> Result<(PreparedStart, Option<FileOutput>), AttemptOutcome> {
        let start_writer = async {
            // The previous attempt may have left a writer.
            finish_writing(&mut context.writer).await;
            FileWriter::start(&self.spawner, &self.host, OutputSource::new(assignment, context.token)).await
        };
        let (file, writer) = tokio::select! {
            biased;
            outcome = self.interrupted(context.lease.watch(), cancel) => return Err(outcome),
            writer = start_writer => writer.unzip(),
        };
        context.writer = writer;
        let mut start = self.prepare_start(assignment, context);
        let until_due = async {
            let mut due = pin!(self.wait_until_due(assignment));
            tokio::select! {
                biased;
                () = &mut due => {}
                () = self.spawner.warm_up(&mut start, context.host_lock.as_ref().map(AsFd::as_fd)) => due.await,
            }
        };
        tokio::select! {
            biased;
            outcome = self.interrupted(context.lease.watch(), cancel) => return Err(outcome),
            () = until_due => {}
        }
        if assignment.start_by.is_some_and(|deadline| deadline < self.clock.now()) {
            return Err(AttemptOutcome::NotStarted(ReasonCode::StartDeadline.to_string()));
        }
        inject_panic("before the start");
        Ok((start, file))
    }

    /// Waits for the scheduled time of a run that was claimed early. Cancel safe.
    async fn wait_until_due(&self, assignment: &Assignment) {
        // Bounds the wait if a clock steps back: one allowance for the early claim, one for a host clock that lags.
        let latest = BootInstant::now() + 2 * MAX_EARLY_CLAIM;
        let mut precise_timer = None;
        loop {
            let due = self.earliest_start(assignment).min(latest);
            if due.has_passed() {
                return;
            }
            precise_timer.get_or_insert_with(PreciseTimer::new).sleep(due.remaining()).await;
        }
    }

    /// Returns when the job may start, which is now unless the run was claimed early.
    ///
    /// The run must also be due by the host's clock, which may lag by a few milliseconds, so that a midnight job sees
    /// the new date. A host clock that is further behind is ignored.
    pub(in crate::run) fn earliest_start(&self, assignment: &Assignment) -> BootInstant {
        let remaining = |now: DateTime<Utc>| (assignment.due_at() - now).to_std().unwrap_or_default();
        let by_host = Some(remaining(Utc::now())).filter(|wait| *wait < MAX_EARLY_CLAIM).unwrap_or_default();
        let wait = remaining(self.clock.now()).max(by_host).min(MAX_EARLY_CLAIM);
        BootInstant::now() + wait
    }

    /// Waits for a shutdown, a cancellation or the end of the lease, and returns the resulting outcome of an attempt
    /// that has not started yet. Cancel safe.
    pub(super) async fn interrupted(
        &self,
        mut lease: watch::Receiver<LeaseState>,
        cancel: &mut CancelListener,
    ) -> AttemptOutcome {
        let mut stop = self.stop.clone();
        let lease_ended = async {
            loop {
                let state = lease.borrow_and_update().clone();
                match state {
                    LeaseState::Lost(loss, _) => return self.stopped_before_start(&StopCause::LeaseLost(loss)),
                    LeaseState::Held(deadline) => tokio::select! {
                        () = deadline.term_at.reached() => return AttemptOutcome::NotStarted(ReasonCode::LeaseTooShort.to_string()),
                        // If the lease renewer has exited, the last deadline still applies.
                        Ok(()) = lease.changed() => {}
                    },
                }
            }
        };
        tokio::select! {
            biased;
            // A closed channel means that the daemon is gone, which also counts as a shutdown.
            _ = stop.wait_for(|level| *level != StopLevel::No) => AttemptOutcome::NotStarted(ReasonCode::Draining.to_string()),
            cause = cancel.cancelled() => self.stopped_before_start(&StopCause::Cancelled(cause)),
            outcome = lease_ended => outcome,
        }
    }

    fn stopped_before_start(&self, cause: &StopCause) -> AttemptOutcome {
        match cause.state() {
            // Nothing was executed, so the attempt can still run under another lease.
            RunState::Lost => AttemptOutcome::NotStarted(ReasonCode::LeaseTooShort.to_string()),
            state => AttemptOutcome::Ended(result_without_process(state, cause.reason(), self.clock.now()), None),
        }
    }

    async fn spawn_and_monitor(
        &self,
        assignment: &Assignment,
        context: &mut RunContext,
        cancel: &mut CancelListener,
        mut start: PreparedStart,
        file: Option<FileOutput>,
    ) -> AttemptOutcome {
        let deadline = context.lease.watch().borrow().deadline();
        let started_at = self.clock.now();
        // The lease may have been renewed, or have run down, since the start was prepared.
        start.set_time_limits(lease_limits(deadline, assignment.job.on_lease_lost));
        let host_lock = context.host_lock.as_ref().map(AsFd::as_fd);
        let mut child =
            match self.spawner.spawn_prepared(&mut start, host_lock, self.spawn_aborted(deadline, cancel)).await {
                Ok(child) => child,
                Err(error) => return self.spawn_failed(&error, cancel.cause()),
            };
        self.exhaustion.record_success();
        for (variable, reason) in unpassed_variables(&assignment.job) {
            events::run_variable_skipped(assignment.label(Some(context.token)), variable, reason);
        }
        let limits = start.into_request().options.limits;
        if !limits.is_empty()
            && let Some(problem) = unenforced_limits(limits, delegated_cgroup().as_deref())
        {
            events::limit_unenforced(assignment.label(Some(context.token)), &problem);
        }
        let lateness = assignment.lateness(started_at);
        let (label, settings) = (assignment.label(Some(context.token)), events::LockSettings::of(&assignment.job));
        events::run_started(label, lateness, assignment.kind.as_str(), child.pid(), context.wait.take(), settings);
        inject_panic("at the start");
        // Retries do not repeat the start ping.
        if !context.start_ping_sent {
            context.start_ping_sent = self.notices.ping_start(&assignment.job, &assignment.trigger);
        }
        let source = OutputSource::new(assignment, context.token);
        let masker = Masker::new(Some(&assignment.job), &child);
        let pump = child.take_output().map(|output| Pump::start(output, source, file, masker, &self.outputs));
        if let Some((writer, pump)) = context.writer.as_mut().zip(pump.as_ref()) {
            writer.watch(&child, pump, &self.outputs);
        }
        let process = JobProcess { child, pump, started_at, started: BootInstant::now(), start_recorded: false };
        self.monitor_and_keep_lock(assignment, context, cancel, process).await
    }

    /// Completes when a pending spawn must be given up: at the lease's kill time, when the daemon terminates its jobs,
    /// or on a cancellation.
    async fn spawn_aborted(&self, deadline: Deadline, cancel: &mut CancelListener) {
        let mut stop = self.stop.clone();
        tokio::select! {
            () = deadline.kill_at.reached() => {}
            // A closed channel means that the daemon is gone.
            _ = stop.wait_for(|level| *level >= StopLevel::Terminate) => {}
            _ = cancel.cancelled() => {}
        }
    }

    fn spawn_failed(&self, error: &SpawnError, cancelled: Option<CancelCause>) -> AttemptOutcome {
        match (error, cancelled) {
            (SpawnError::Vanished, _) => AttemptOutcome::Vanished,
            (_, Some(cause)) => self.stopped_before_start(&StopCause::Cancelled(cause)),
            (SpawnError::TooLate, None) => AttemptOutcome::NotStarted(ReasonCode::LeaseTooShort.to_string()),
            (SpawnError::Exhausted(_), None) => {
                self.exhaustion.record_failure();
                AttemptOutcome::NotStarted(error.to_string())
            }
            (SpawnError::Job(_) | SpawnError::NoProgram(_) | SpawnError::Hung(_), None) => AttemptOutcome::Ended(
                result_without_process(RunState::Failed, error.to_string(), self.clock.now()),
                None,
            ),
        }
    }
}
