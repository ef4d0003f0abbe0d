//! The state that a daemon passes to its next version.
//!
//! The new binary is executed in the same process and keeps the instance ID, so no database row changes owner.

use std::io;
use std::os::fd::OwnedFd;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use super::components::Components;
use crate::clock::{BootInstant, ClockSnapshot};
use crate::daemon::dispatch::BlockedRunsSnapshot;
use crate::daemon::jobs::{DatedJobs, DefinitionsSnapshot};
use crate::daemon::scheduler::DueTrigger;
use crate::events;
use crate::fleet::{HostName, InstanceId};
use crate::job::JobName;
use crate::run::{DetachedRun, RecordingsSnapshot, RunSnapshot};
use crate::shim::{DescriptorNumber, Descriptors, InheritedState, SpawnerSnapshot, Successor};

/// The format version of [`HandoverState`]. Raise it whenever an older or a newer daemon could not read the state. Daemons
/// with different versions refuse an in-place upgrade and must be restarted instead.
pub const STATE_VERSION: u32 = 2;

/// Everything that a daemon knows and the database does not.
#[derive(Debug, Serialize, Deserialize)]
pub struct HandoverState {
    host: HostName,
    pub(super) instance: InstanceId,
    pub(super) clock: ClockSnapshot,
    #[serde(flatten)]
    pub(super) scheduling: SchedulingState,
    pub(super) blocked: BlockedRunsSnapshot,
    pub(super) spawner: SpawnerSnapshot,
    pub(super) runs: Vec<RunSnapshot>,
    /// The output that has not reached the database, including that of finished runs.
    pub(super) recordings: RecordingsSnapshot,
    /// The HTTP listener's address and socket.
    listener: Option<(String, DescriptorNumber)>,
}

/// The part of the state that is needed only once the database has answered.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct SchedulingState {
    /// `None` if the same program continues, with new settings or because the new binary could not be executed.
    previous_version: Option<String>,
    upgrade_started_at: BootInstant,
    dispatched_through: DateTime<Utc>,
    deferred: Vec<DeferredTrigger>,
    needs_catch_up: Vec<JobName>,
    definitions: DefinitionsSnapshot,
}

#[derive(Debug, Serialize, Deserialize)]
struct DeferredTrigger {
    job: JobName,
    digest: String,
    scheduled_at: DateTime<Utc>,
}

impl SchedulingState {
    /// Dispatches the deferred triggers and returns the time from which scheduling continues. The times before a reload
    /// during the start are left to catch-up, because other definitions applied to them.
    pub(super) fn resume(self, parts: &Components, runs: usize, reloads: &[DatedJobs]) -> DateTime<Utc> {
        let (jobs, mut due) = (parts.jobs.current(), Vec::new());
        parts.jobs.restore_history(self.definitions, reloads);
        for DeferredTrigger { job, digest, scheduled_at } in self.deferred {
            // The trigger of a job that was edited or removed during the upgrade is left to catch-up.
            let unchanged = jobs.enabled(&job).filter(|_| jobs.digest_of(&job) == Some(&digest));
            due.extend(unchanged.map(|job| DueTrigger { job: job.clone(), scheduled_at }));
        }
        // With new labels or files, this host may run jobs whose earlier times have waited for a host.
        parts.ctx.wakeups.catch_up.request_all(jobs.enabled_names().chain(&self.needs_catch_up));
        parts.dispatcher.resume(due);
        if let Some(previous) = &self.previous_version {
            let duration = BootInstant::now().since(self.upgrade_started_at);
            events::daemon_upgraded(previous, env!("CARGO_PKG_VERSION"), runs, duration);
        }
        reloads.last().map_or(self.dispatched_through, |(_, at)| self.dispatched_through.max(*at))
    }
}

/// A quiesced daemon's state, and the binary that is to take it over.
#[derive(Debug)]
pub struct PreparedUpgrade {
    /// `None` for a change of settings, after which the running program continues.
    successor: Option<Successor>,
    state: InheritedState<HandoverState>,
}

impl PreparedUpgrade {
    pub(super) fn new(parts: &Components, successor: Option<Successor>, started_at: BootInstant) -> io::Result<Self> {
        let (ctx, jobs, mut descriptors) = (&parts.ctx, parts.jobs.current(), Descriptors::default());
        // This is the only step that can fail, so it comes before anything is taken from the components.
        let spawner = parts.runner.spawner.snapshot(&mut descriptors)?;
        let recordings = parts.runner.outputs.recordings.take_snapshot();
        let runs = ctx
            .handover
            .take_detached_runs()
            .into_iter()
            .filter_map(|run| snapshot_run(run, &mut descriptors))
            .collect();
        let deferred = |DueTrigger { job, scheduled_at }| {
            Some(DeferredTrigger { digest: jobs.digest_of(&job.name)?.clone(), job: job.name.clone(), scheduled_at })
        };
        let scheduling = SchedulingState {
            previous_version: Some(env!("CARGO_PKG_VERSION").to_owned()),
            upgrade_started_at: started_at,
            dispatched_through: parts.scheduler.dispatched_through(),
            deferred: parts.dispatcher.take_deferred().into_iter().filter_map(deferred).collect(),
            needs_catch_up: ctx.wakeups.catch_up.outstanding(),
            definitions: parts.jobs.history_snapshot(),
        };
        let (host, instance, clock) = (ctx.host.name.clone(), ctx.instance, ctx.clock.snapshot());
        let blocked = parts.claimer.blocked.snapshot();
        let state =
            HandoverState { host, instance, clock, scheduling, blocked, spawner, runs, recordings, listener: None };
        Ok(Self { successor, state: InheritedState { state, descriptors } })
    }

    pub(crate) fn has_successor(&self) -> bool {
        self.successor.is_some()
    }

    /// Passes the HTTP listener on. Clients that connect during the upgrade wait, and no other program can take the address.
    pub fn pass_listener(&mut self, listen: String, socket: OwnedFd) {
        self.state.state.listener = Some((listen, self.state.descriptors.keep(socket)));
    }

    /// Cancels the upgrade and returns the state for [`Daemon::from_handover`](crate::daemon::Daemon::from_handover).
    pub fn abort(mut self) -> InheritedState<HandoverState> {
        self.state.state.scheduling.previous_version = None;
        self.state
    }

    /// Executes the new binary in this process. Returns only if that fails, with the error and the state to continue from.
    pub fn exec(self) -> (io::Error, InheritedState<HandoverState>) {
        let error = self.successor.as_ref().map(|successor| successor.take_over(&self.state));
        (error.unwrap_or_else(|| io::ErrorKind::NotFound.into()), self.abort())
    }
}

impl InheritedState<HandoverState> {
    /// Takes the previous version's HTTP listener: its configured address and its socket.
    pub fn take_listener(&mut self) -> Option<(String, OwnedFd)> {
        let (listen, number) = self.state.listener.take()?;
        Some((listen, self.descriptors.take(number).ok()?))
    }
}

fn snapshot_run(run: DetachedRun, descriptors: &mut Descriptors) -> Option<RunSnapshot> {
    let (id, trigger) = (run.assignment().run, run.assignment().trigger.clone());
    match run.into_snapshot(descriptors) {
        Ok(Some(run)) => return Some(run),
        Ok(None) => tracing::error!(
            run = %id,
            "Cannot hand over the run of job {trigger} because its shim has exited. Its lock will expire."
        ),
        Err(error) => tracing::error!(
            run = %id,
            "Cannot hand over the run of job {trigger} to the new version, so it will be stopped: {error}"
        ),
    }
    None
}

pub(super) fn adopt_runs(parts: &Components, runs: Vec<RunSnapshot>, mut descriptors: Descriptors) {
    for run in runs {
        let (id, trigger) = (run.assignment().run, run.assignment().trigger.clone());
        match parts.runner.restore(run, &mut descriptors) {
            Ok(run) => parts.executor.resume(run),
            Err(error) => tracing::error!(
                run = %id,
                "Cannot adopt the run of job {trigger} after the upgrade. The job will be stopped and its lock will \
                 expire. Cause: {error}"
            ),
        }
    }
}
