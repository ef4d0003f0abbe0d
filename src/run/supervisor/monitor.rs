//! Monitors a running job until its last process exits, and stops it when necessary.

use std::panic::AssertUnwindSafe;
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures_util::FutureExt;
use tokio::sync::watch;

use super::result::{classify_background_kill, classify_exit, script_failure_reason};
use super::{
    AttemptOutcome, CancelListener, LeasedTree, RunContext, Runner, StopCause, StopLevel, TreeEvent, inject_panic,
    sleep_until,
};
use crate::clock::{Backoff, BootInstant};
use crate::events::{self, RunLabel};
use crate::run::output::{Pump, is_whole_tail};
use crate::run::{Assignment, HandoverPhase};
use crate::shim::{Child, ChildEvent, Ended, Exit, ShimStopCause};
use crate::store::{RunKey, RunResult};
use crate::trigger::{ReasonCode, RunState};

/// The start is recorded only if the job runs this long, which saves short runs a database write.
const RECORD_START_AFTER: Duration = Duration::from_secs(1);

const RECORD_START_BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));

/// A started job and the reader of its output.
#[derive(Debug)]
pub(in crate::run) struct JobProcess {
    pub(in crate::run) child: Child,
    pub(in crate::run) pump: Option<Pump>,
    /// The start time by the database's clock.
    pub(in crate::run) started_at: DateTime<Utc>,
    pub(in crate::run) started: BootInstant,
    /// Whether [`record_start`] has completed.
    pub(in crate::run) start_recorded: bool,
}

struct Monitor<'a> {
    runner: &'a Runner,
    assignment: &'a Assignment,
    context: &'a RunContext,
    key: &'a RunKey,
    cancel: &'a mut CancelListener,
    tree: LeasedTree,
    pump: Option<Pump>,
    started_at: DateTime<Utc>,
    started: BootInstant,
    start_recorded: bool,
    /// Set once the job is being stopped. The first cause is kept.
    stop_cause: Option<StopCause>,
}

enum MonitorExit {
    Exited(Ended),
    Vanished,
    Detach,
}

impl Runner {
    /// Waits until the job's last process has exited, or until the run must be detached for an upgrade. A run that is
    /// being stopped is never detached.
    pub(in crate::run) async fn monitor(
        &self,
        assignment: &Assignment,
        context: &RunContext,
        cancel: &mut CancelListener,
        process: JobProcess,
    ) -> AttemptOutcome {
        let JobProcess { child, pump, started_at, started, start_recorded } = process;
        let tree = LeasedTree::new(child, context.lease.watch(), assignment.job.timing, assignment.job.on_lease_lost);
        let _live_output = pump.as_ref().map(|pump| self.outputs.register(assignment.run, pump.tail()));
        let (runner, key, stop_cause) = (self, &assignment.key(context.token), None);
        Monitor {
            runner,
            assignment,
            context,
            key,
            cancel,
            tree,
            pump,
            started_at,
            started,
            start_recorded,
            stop_cause,
        }
        .run()
        .await
    }
}

impl Monitor<'_> {
    async fn run(mut self) -> AttemptOutcome {
        self.apply_pending_stop();
        let exit = match AssertUnwindSafe(self.event_loop()).catch_unwind().await {
            Ok(exit) => exit,
            Err(panic) => self.kill_after_panic(StopCause::from_panic(panic)).await,
        };
        let finished_at = self.runner.clock.now();
        let ended = match exit {
            MonitorExit::Exited(ended) => {
                // The next job need not wait for the rest of this one's output.
                self.context.begin_recording();
                Some(ended)
            }
            MonitorExit::Vanished => None,
            MonitorExit::Detach => {
                let Self { tree, pump, started_at, started, start_recorded, .. } = self;
                let process = JobProcess { child: tree.into_child(), pump, started_at, started, start_recorded };
                return AttemptOutcome::Detach(Box::new(process));
            }
        };
        let recorder = self.pump.as_ref().and_then(Pump::recorder);
        let output_tail = match self.pump.take() {
            Some(pump) => pump.finish().await,
            None => None,
        };
        if let Some(recorder) = recorder {
            // A run whose shim has vanished gets no result, and therefore no tail.
            recorder.end(ended.is_some() && output_tail.as_deref().is_some_and(is_whole_tail));
        }
        match ended {
            Some(ended) => {
                let result = self.result(&ended, finished_at, output_tail);
                let failure = self.tree.remarks().on_stop_failure.clone();
                if let Some(failure) = &failure {
                    events::on_stop_failed(&self.assignment.job.name, self.assignment.run, &failure.error);
                }
                AttemptOutcome::Ended(result, failure)
            }
            None => AttemptOutcome::Vanished,
        }
    }

    /// Picks up a stop that arose during the spawn. The spawner has already killed the job in that case.
    fn apply_pending_stop(&mut self) {
        let level = *self.runner.stop.borrow();
        if level >= StopLevel::Terminate {
            self.shut_down(level);
        } else if let Some(cause) = self.cancel.cause() {
            self.stop(StopCause::Cancelled(cause));
        } else if self.tree.is_past_kill_time() {
            self.stop(StopCause::LeaseNotRenewed);
        }
    }

    async fn event_loop(&mut self) -> MonitorExit {
        let handover = &self.runner.handover;
        let (mut stop, mut phase) = (self.runner.stop.clone(), handover.watch());
        let (mut safe_point, mut paused) = (None, None);
        let timeout_at = self.assignment.job.timeout.map(|timeout| self.started + timeout);
        let mut recording_start = std::pin::pin!(record_start(self.runner, self.key, self.started_at));
        let mut killed = false;
        loop {
            let is_stopping = self.stop_cause.is_some();
            safe_point = if is_stopping { None } else { safe_point.or_else(|| Some(handover.enter_safe_point())) };
            tokio::select! {
                biased;
                event = self.tree.next() => match event {
                    TreeEvent::Child(ChildEvent::Ended(ended)) => return MonitorExit::Exited(ended),
                    TreeEvent::Child(ChildEvent::Vanished) => return MonitorExit::Vanished,
                    TreeEvent::Child(ChildEvent::LeftBehind(left)) if is_stopping || self.tree.is_lease_ending() => {
                        events::run_left_behind_at_stop(self.label(), &left.names, left.count);
                    }
                    TreeEvent::Child(ChildEvent::LeftBehind(survivors)) => {
                        events::run_left_behind(self.label(), &survivors.names, survivors.count);
                    }
                    TreeEvent::Child(ChildEvent::Unkillable(survivors)) => {
                        events::run_unkillable(self.label(), &survivors.names, survivors.count);
                    }
                    TreeEvent::LeaseEnded(cause) => drop(self.stop_cause.get_or_insert(cause)),
                },
                () = sleep_until(timeout_at), if !is_stopping => self.stop(StopCause::Timeout),
                cause = self.cancel.cancelled(), if !is_stopping => self.stop(StopCause::Cancelled(cause)),
                level = wait_for_shutdown(&mut stop, is_stopping), if !killed => {
                    killed = level == StopLevel::Kill;
                    self.shut_down(level);
                }
                step = next_handover_step(&mut phase, self.pump.as_mut(), is_stopping, paused.is_some()) => match step {
                    HandoverStep::Paused => paused = Some(handover.enter_paused()),
                    HandoverStep::Resumed => paused = None,
                    HandoverStep::Detach => return MonitorExit::Detach,
                },
                () = &mut recording_start, if !self.start_recorded => {
                    self.start_recorded = true;
                    inject_panic("while it runs");
                }
            }
        }
    }

    /// Kills the job, which can no longer be supervised properly, and waits for its exit so the lock can be released.
    async fn kill_after_panic(&mut self, cause: StopCause) -> MonitorExit {
        self.tree.kill(self.stop_cause.get_or_insert(cause).stop_reason());
        loop {
            match self.tree.next().await {
                TreeEvent::Child(ChildEvent::Ended(ended)) => return MonitorExit::Exited(ended),
                TreeEvent::Child(ChildEvent::Vanished) => return MonitorExit::Vanished,
                TreeEvent::Child(ChildEvent::Unkillable(survivors)) => {
                    events::run_unkillable(self.label(), &survivors.names, survivors.count);
                }
                TreeEvent::Child(ChildEvent::LeftBehind(_)) | TreeEvent::LeaseEnded(_) => {}
            }
        }
    }

    fn stop(&mut self, cause: StopCause) {
        if self.stop_cause.is_none() {
            self.tree.terminate(cause.stop_reason());
            self.stop_cause = Some(cause);
        }
    }

    fn shut_down(&mut self, level: StopLevel) {
        if level == StopLevel::Kill {
            self.tree.kill(self.stop_cause.get_or_insert(StopCause::Shutdown).stop_reason());
        } else {
            self.stop(StopCause::Shutdown);
        }
    }

    fn result(&self, ended: &Ended, finished_at: DateTime<Utc>, output_tail: Option<String>) -> RunResult {
        let (state, reason) = self.classify(ended);
        let is_out_of_memory = state == RunState::Failed && self.tree.remarks().is_out_of_memory;
        let reason = reason.or_else(|| is_out_of_memory.then(|| ReasonCode::OutOfMemory.to_string()));
        let reason = reason.or_else(|| self.tree.remarks().script_failure.map(script_failure_reason));
        let (exit_code, signal) = match ended.exit {
            Exit::Code(code) => (Some(code), None),
            Exit::Signal(signal) => (None, Some(signal)),
        };
        let (started_at, cpu, memory_peak_kib) = (Some(self.started_at), Some(ended.cpu), Some(ended.memory_peak_kib));
        RunResult { state, exit_code, signal, reason, started_at, finished_at, output_tail, cpu, memory_peak_kib }
    }

    fn classify(&self, ended: &Ended) -> (RunState, Option<String>) {
        let by_shim = (ended.by_itself == Some(ShimStopCause::Deadline)).then_some(StopCause::LeaseNotRenewed);
        let (stop, job) = (self.stop_cause.as_ref().or(by_shim.as_ref()), &self.assignment.job);
        let stop_of_main = stop.filter(|_| !self.tree.exited_before_stop());
        if stop_of_main.is_none() && self.tree.remarks().script_failure.is_some() {
            return (RunState::Failed, None);
        }
        let outcome = classify_exit(ended.exit, stop_of_main, &job.success_codes, &job.decline_codes);
        match (outcome, self.tree.left_behind()) {
            ((RunState::Succeeded, _), Some(killed)) => classify_background_kill(killed, stop, job.on_background_kill),
            (outcome, _) => outcome,
        }
    }

    fn label(&self) -> RunLabel<'_> {
        self.assignment.label(Some(self.key.token))
    }
}

/// Waits for a shutdown level that requires action. Only `Kill` does if the job is already being stopped.
async fn wait_for_shutdown(stop: &mut watch::Receiver<StopLevel>, is_stopping: bool) -> StopLevel {
    let threshold = if is_stopping { StopLevel::Kill } else { StopLevel::Terminate };
    // A closed channel means that the daemon is gone, and nothing waits for this run any more.
    stop.wait_for(|level| *level >= threshold).await.map_or(StopLevel::Kill, |level| *level)
}

enum HandoverStep {
    /// The job's output is no longer being read.
    Paused,
    /// The upgrade was aborted or the job is being stopped, so reading must resume.
    Resumed,
    Detach,
}

/// Pauses or resumes the pump as the handover phase requires, and returns the next change of the run's state.
async fn next_handover_step(
    phase: &mut watch::Receiver<HandoverPhase>,
    mut pump: Option<&mut Pump>,
    is_stopping: bool,
    is_paused: bool,
) -> HandoverStep {
    loop {
        let current = *phase.borrow_and_update();
        let should_pause = current >= HandoverPhase::Rest && !is_stopping;
        if is_paused && !should_pause {
            return HandoverStep::Resumed;
        } else if is_paused && current == HandoverPhase::LetGo {
            return HandoverStep::Detach;
        }
        let paused = async {
            match &mut pump {
                _ if is_paused => std::future::pending().await,
                Some(pump) if should_pause => pump.pause().await,
                Some(pump) => pump.keep_reading().await,
                None if should_pause => {}
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = paused => return HandoverStep::Paused,
            // The sender outlives every run.
            Ok(()) = phase.changed() => {}
        }
    }
}

/// Marks the run as running in the database. It keeps trying, because the job is reported as late if its run stays
/// claimed. The caller need not wait for it after the job has ended, because the result includes the start time.
async fn record_start(runner: &Runner, key: &RunKey, started_at: DateTime<Utc>) {
    tokio::time::sleep(RECORD_START_AFTER).await;
    let mut backoff = RECORD_START_BACKOFF;
    while let Err(error) = runner.store.start(key, started_at).await {
        tracing::debug!(run = %key.run, "Cannot mark the run as running: {error}");
        if !error.is_transient() {
            return;
        }
        tokio::time::sleep(backoff.next_jittered()).await;
    }
}
