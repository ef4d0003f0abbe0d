//! Summarizes the state of the other components for systemd, the log and metrics.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use super::systemd::SystemdNotifier;
use crate::clock::{LoopWatchdog, counted};
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::{ConfigValidity, JobRegistry};
use crate::daemon::membership::Membership;
use crate::daemon::scheduler::{MAX_SLEEP, Scheduler};
use crate::daemon::slots::RunSlots;
use crate::events;
use crate::metrics::HostState;

const BEHIND: &str = "No jobs start: the database is missing recent commits. Run `cronlatch migrate --after-restore`.";

/// The watchdogs of the three loops that must never stall.
#[derive(Clone, Debug)]
pub(crate) struct Watchdogs {
    pub scheduler: LoopWatchdog,
    pub heartbeat: LoopWatchdog,
    pub renewer: LoopWatchdog,
}

impl Watchdogs {
    fn stalled(&self) -> Option<&'static str> {
        [
            (&self.scheduler, "the scheduler loop"),
            (&self.heartbeat, "the host heartbeat"),
            (&self.renewer, "the lease renewal loop"),
        ]
        .into_iter()
        .find_map(|(watchdog, name)| watchdog.has_stalled().then_some(name))
    }
}

#[derive(Debug)]
pub(crate) struct StatusReporter {
    pub ctx: Arc<Context>,
    pub db: Arc<Database>,
    pub jobs: Arc<JobRegistry>,
    pub membership: Arc<Membership>,
    pub scheduler: Arc<Scheduler>,
    pub slots: Arc<RunSlots>,
    pub waiting_runs: Arc<AtomicUsize>,
    pub config_validity: ConfigValidity,
    pub watchdogs: Watchdogs,
    pub systemd: Arc<SystemdNotifier>,
}

impl StatusReporter {
    /// Called by each iteration of the scheduler. systemd's watchdog is fed by this progress and not by a timer, and only
    /// while the other two loops make progress as well.
    pub(crate) fn on_tick(&self) {
        self.watchdogs.scheduler.expect_within(MAX_SLEEP);
        self.report_running();
        if self.watchdogs.stalled().is_none() {
            self.systemd.feed_watchdog();
        }
    }

    pub(crate) fn report_running(&self) {
        let database = match (self.db.health.is_reachable(), self.db.restore.is_behind()) {
            (false, _) => ". The database is unreachable.".to_owned(),
            (true, true) => format!(". {BEHIND}"),
            (true, false) => String::new(),
        };
        let (jobs, daemons) =
            (counted(self.jobs.current().len(), "job"), counted(self.membership.live().len(), "live daemon"));
        self.systemd.status(&format!("{jobs}, {} running on this host, {daemons}{database}", self.slots.in_use()));
    }

    pub(crate) fn report_behind(&self) {
        self.systemd.status(BEHIND);
    }

    pub(crate) fn log_state(&self) {
        let database = match (self.db.health.is_reachable(), self.db.restore.is_behind()) {
            (false, _) => "away",
            (true, true) => "behind",
            (true, false) => "reachable",
        };
        let offset = self.ctx.clock.offset().map(|offset| offset.num_milliseconds());
        events::daemon_state(
            self.slots.in_use(),
            self.scheduler.queued(),
            self.membership.live().len(),
            database,
            offset,
        );
    }

    /// Returns why the daemon is unhealthy, if it is. A maintenance window excuses the database.
    pub(super) fn problem(&self, is_in_window: bool) -> Option<&'static str> {
        if self.watchdogs.stalled().is_some() {
            Some("the scheduler, heartbeat or lease renewal loop has stalled")
        } else if !is_in_window && !self.db.health.is_reachable() {
            Some("the database is unreachable")
        } else if !is_in_window && self.db.health.answers_only_heartbeats() {
            Some("the database answers heartbeats, but other calls keep failing")
        } else if !self.config_validity.get() {
            Some("the configuration files have problems; run `cronlatch check`")
        } else {
            None
        }
    }

    pub(crate) fn vitals(self: &Arc<Self>) -> Vitals {
        Vitals { watchdogs: self.watchdogs.clone(), status: Arc::downgrade(self) }
    }
}

/// A handle for health checks and metrics. It does not keep the daemon alive.
#[derive(Clone, Debug)]
pub struct Vitals {
    watchdogs: Watchdogs,
    status: Weak<StatusReporter>,
}

impl Vitals {
    /// Returns the name of a loop that has stalled, if any has.
    pub fn stopped(&self) -> Option<&'static str> {
        self.watchdogs.stalled()
    }

    pub(crate) fn database_refuses_writes(&self) -> bool {
        self.status
            .upgrade()
            .is_some_and(|status| status.db.health.refuses_writes() || status.db.health.answers_only_heartbeats())
    }

    /// Returns the daemon's state without querying the database, or `None` once the daemon has ended.
    pub fn state(&self) -> Option<HostState> {
        let status = self.status.upgrade()?;
        Some(HostState {
            jobs: status.jobs.current().len(),
            is_config_valid: status.config_validity.get(),
            running_jobs: status.slots.in_use(),
            max_running_jobs: status.ctx.options.max_running_jobs,
            waiting_triggers: status.slots.queued_triggers(),
            waiting_runs: status.waiting_runs.load(Ordering::Relaxed),
            live_daemons: status.membership.live().len(),
            is_database_up: status.db.health.is_reachable(),
            is_database_behind: status.db.restore.is_behind(),
            clock_offset: status.ctx.clock.offset().map(|offset| offset.as_seconds_f64()),
        })
    }
}
