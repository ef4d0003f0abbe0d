//! The daemon's public entry point and its main sequence: start, run, stop.

use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::components::Components;
use super::handover::{HandoverState, SchedulingState, adopt_runs};
use super::shutdown::{ControlMessage, Shutdown};
use super::tasks::DaemonExit;
use super::{startup, tasks};
use crate::clock::DatabaseClock;
use crate::daemon::alerts::report_own_health;
use crate::daemon::context::Context;
use crate::daemon::dispatch::BlockedRuns;
use crate::daemon::jobs::{ConfigValidity, JobSet};
use crate::daemon::maintenance::OfflineRecorder;
use crate::daemon::monitoring::{SystemdNotifier, Vitals};
use crate::daemon::options::Options;
use crate::events;
use crate::fleet::InstanceId;
use crate::lease::LeaseRenewer;
use crate::run::{LiveOutputs, Runner, StopLevel};
use crate::shim::{DaemonRecord, Executable, InheritedState, Spawner};
use crate::store::{Store, StoreError};

/// How much longer a shutdown waits for output to be stored. It overlaps with the wait for notifications.
const OUTPUT_WAIT: Duration = Duration::from_secs(3);

/// Why a daemon could not continue.
#[derive(Debug, thiserror::Error)]
pub enum DaemonError {
    /// This binary can never use the database, for example because the schema is newer.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The fork server cannot be started, or a task that every job needs has exited.
    #[error("cannot run jobs: {0}")]
    Spawner(io::Error),
}

/// A daemon that is ready to [`run`](Self::run).
pub struct Daemon {
    parts: Components,
    /// Outlives every run, so that leases are renewed until the last process is reaped.
    renewer: LeaseRenewer,
    /// The previous version's scheduling state and number of runs, until the database has answered.
    inherited: Option<(SchedulingState, usize)>,
    has_started: watch::Sender<bool>,
}

impl fmt::Debug for Daemon {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Daemon").field("instance", &self.parts.ctx.instance).finish_non_exhaustive()
    }
}

impl Daemon {
    /// Creates a daemon without contacting the database. Fork servers are started from `executable`. Must be called
    /// inside a tokio runtime.
    pub fn new(options: Options, store: Store, jobs: Arc<JobSet>, executable: Executable) -> Result<Self, DaemonError> {
        let instance = InstanceId::generate();
        let record = DaemonRecord::open(options.state_dir.as_deref(), instance);
        let spawner = Spawner::start_recorded(executable, record).map_err(DaemonError::Spawner)?;
        let ctx = Context::new(options, instance, DatabaseClock::new());
        let renewer = LeaseRenewer::start(store.clone());
        let parts = Components::new(ctx, store, jobs, spawner, renewer.handle(), BlockedRuns::default());
        Ok(Self { parts, renewer, inherited: None, has_started: watch::Sender::new(false) })
    }

    /// Like [`Self::new`], after an in-place upgrade. Inherited runs are supervised at once, even if the database is
    /// unreachable.
    pub fn from_handover(
        options: Options,
        store: Store,
        jobs: Arc<JobSet>,
        executable: Executable,
        inherited: InheritedState<HandoverState>,
    ) -> Result<Self, DaemonError> {
        let InheritedState { state, mut descriptors } = inherited;
        let record = DaemonRecord::open(options.state_dir.as_deref(), state.instance);
        let spawner = Spawner::resume(executable, &state.spawner, &mut descriptors, record);
        let spawner = spawner.map_err(DaemonError::Spawner)?;
        let ctx = Context::new(options, state.instance, DatabaseClock::from_snapshot(state.clock));
        let renewer = LeaseRenewer::start(store.clone());
        let blocked = BlockedRuns::from_snapshot(state.blocked);
        let parts = Components::new(ctx, store, jobs, spawner, renewer.handle(), blocked);
        let inherited = Some((state.scheduling, state.runs.len()));
        parts.runner.outputs.recordings.restore(state.recordings);
        adopt_runs(&parts, state.runs, descriptors);
        Ok(Self { parts, renewer, inherited, has_started: watch::Sender::new(false) })
    }

    /// Returns the systemd notifier, for announcing a reload.
    pub fn systemd(&self) -> Arc<SystemdNotifier> {
        self.parts.status.systemd.clone()
    }

    /// Returns a handle for health checks and metrics.
    pub fn vitals(&self) -> Vitals {
        self.parts.status.vitals()
    }

    /// Returns this daemon's estimate of the database clock.
    pub fn clock(&self) -> Arc<DatabaseClock> {
        self.parts.ctx.clock.clone()
    }

    /// Returns the live output of this daemon's runs.
    pub fn outputs(&self) -> LiveOutputs {
        self.parts.runner.outputs.clone()
    }

    /// Returns the current jobs, which change with each reload.
    pub fn schedule(&self) -> watch::Receiver<Arc<JobSet>> {
        self.parts.jobs.watch()
    }

    /// Returns a flag that is set when the daemon has connected to the database and begins to schedule.
    pub(crate) fn has_started(&self) -> watch::Receiver<bool> {
        self.has_started.subscribe()
    }

    /// Returns the flag that the caller updates whenever it reads the configuration files. It starts as valid.
    pub fn config_validity(&self) -> ConfigValidity {
        self.parts.status.config_validity.clone()
    }

    /// Runs until a `control` message has stopped the daemon or prepared an upgrade, or it has granted one of the
    /// `switches`. `reloads` delivers new jobs.
    ///
    /// If the future is dropped, leases are no longer renewed, and jobs are killed before their locks expire.
    pub(crate) async fn run(
        self,
        mut control: mpsc::Receiver<ControlMessage>,
        mut reloads: mpsc::Receiver<Arc<JobSet>>,
        switches: mpsc::Receiver<tasks::SwitchRequest>,
    ) -> Result<DaemonExit, DaemonError> {
        let Self { parts, mut renewer, inherited, has_started } = self;
        // Tasks of their own, which also run while inherited and offline runs do and the daemon is not connected.
        let mut background = JoinSet::new();
        background.spawn(store_output(parts.runner.clone(), parts.jobs.watch()));
        background.spawn(report_own_health(parts.status.clone(), has_started.subscribe()));
        let mut shutdown = Shutdown::new(&parts.ctx, &parts.slots, &parts.status, &mut control);
        let connected = tokio::select! {
            connected = startup::connect(&parts, &mut reloads) => connected.map(Some).map_err(DaemonError::from),
            error = essential_task_exited(&parts, &mut renewer) => Err(error),
            () = shutdown.until_requested() => Ok(None),
        };
        let (exit_by, result) = match connected {
            Ok(Some(connected)) => {
                let start = startup::begin_scheduling(&parts, connected, inherited);
                has_started.send_replace(true);
                tokio::select! {
                    exit = tasks::run(&parts, start, &mut shutdown, &mut reloads, switches) => match exit {
                        tasks::Exit::Drained { exit_by } => (exit_by, Ok(DaemonExit::Stopped)),
                        tasks::Exit::Upgrade(upgrade) => return Ok(DaemonExit::Departs(upgrade)),
                    },
                    error = essential_task_exited(&parts, &mut renewer) => (shutdown.abort().await, Err(error)),
                    error = parts.heartbeat.until_schema_is_too_new() => (shutdown.abort().await, Err(error.into())),
                }
            }
            Ok(None) if parts.ctx.tasks.is_empty() => {
                events::daemon_stopped(0);
                return Ok(DaemonExit::Stopped);
            }
            Err(error) if parts.ctx.tasks.is_empty() => return Err(error),
            // Inherited or offline runs are active although startup did not finish.
            Ok(None) => (shutdown.drain().await, Ok(DaemonExit::Stopped)),
            Err(error) => (shutdown.abort().await, Err(error)),
        };
        leave_cluster(&parts, exit_by).await;
        let may_wait = parts.db.health.is_reachable() && parts.ctx.stop_level() != StopLevel::Kill;
        let output = parts.runner.outputs.recordings.finish(if may_wait { exit_by + OUTPUT_WAIT } else { exit_by });
        let notifications = async { tokio::join!(parts.outbox.flush(), parts.runner.notices.finish()) };
        tokio::join!(output, shutdown.flush_notifications(notifications, exit_by));
        events::flush_repeated_failures();
        events::daemon_stopped(parts.slots.unfinished());
        drop(renewer);
        result
    }
}

/// Writes job output to the database, with the settings of the latest reload.
async fn store_output(runner: Arc<Runner>, mut jobs: watch::Receiver<Arc<JobSet>>) {
    let store = &runner.store;
    let recordings = &runner.outputs.recordings;
    let apply_reloads = async {
        while jobs.changed().await.is_ok() {
            recordings.configure(jobs.borrow().settings.output);
        }
    };
    tokio::select! {
        () = apply_reloads => {}
        never = recordings.upload(store, &runner.handover) => match never {},
    }
}

async fn leave_cluster(Components { ctx, db, jobs, runner, .. }: &Components, deadline: Instant) {
    OfflineRecorder { db, jobs, runner }.flush(deadline).await;
    let leave = async {
        db.store.leave(ctx.instance).await?;
        if jobs.current().settings.alerts.is_ephemeral {
            db.store.forget_host(&ctx.host.name, None).await?;
        }
        db.store.expect_shutdown(&ctx.host.name, Duration::ZERO).await
    };
    if let Err(error) = timeout_at(deadline, leave).await {
        tracing::debug!("Cannot record this daemon's shutdown in the database: {error}");
    }
}

/// Completes if a task that every job needs has panicked. Continuing would claim jobs only to have them killed.
async fn essential_task_exited(parts: &Components, renewer: &mut LeaseRenewer) -> DaemonError {
    DaemonError::Spawner(io::Error::other(tokio::select! {
        () = renewer.exited() => "the lease renewal task has exited; this is a bug",
        () = parts.runner.spawner.exited() => "the task that starts fork servers has exited; this is a bug",
    }))
}
