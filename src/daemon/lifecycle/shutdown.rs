//! Receives control messages and stops the daemon.
//!
//! The first stop signal starts a drain: no new runs, while active ones get `drain` to finish. Then they are terminated,
//! and killed after their `kill_grace`. A second signal kills them at once.

use std::time::Duration;

use tokio::sync::mpsc::Receiver;
use tokio::time::{Instant, sleep, timeout_at};

use crate::clock::counted;
use crate::daemon::context::Context;
use crate::daemon::monitoring::StatusReporter;
use crate::daemon::slots::RunSlots;
use crate::events;
use crate::run::StopLevel;

/// How long a run may take to end and be recorded after its `kill_grace`.
const AFTER_GRACE: Duration = Duration::from_secs(10);

/// How long the daemon waits for killed runs and for its own last database calls.
const FINAL_WAIT: Duration = Duration::from_millis(1_500);

/// How long pending notifications and pings may take after that.
const NOTIFICATION_WAIT: Duration = Duration::from_secs(5);

/// Added to the time requested from systemd, for a loaded machine.
const LOAD_MARGIN: Duration = Duration::from_secs(5);

/// A step of unknown length requests this much time from systemd repeatedly, so that a hung daemon is still killed.
pub(super) const EXTENSION: Duration = Duration::from_secs(60);
pub(super) const EXTENSION_INTERVAL: Duration = Duration::from_secs(15);

/// A request to a running daemon, usually from a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ControlMessage {
    /// Drain and exit; if repeated, kill all jobs. Carries the signal's name for the log.
    Stop(&'static str),
    /// Log the daemon's state.
    State,
    /// Upgrade in place to the binary on disk.
    Upgrade,
}

pub(super) struct Shutdown<'a> {
    ctx: &'a Context,
    slots: &'a RunSlots,
    status: &'a StatusReporter,
    control: &'a mut Receiver<ControlMessage>,
}

impl<'a> Shutdown<'a> {
    pub(super) fn new(
        ctx: &'a Context,
        slots: &'a RunSlots,
        status: &'a StatusReporter,
        control: &'a mut Receiver<ControlMessage>,
    ) -> Self {
        Self { ctx, slots, status, control }
    }

    /// Never completes once all senders are gone. Cancel safe.
    pub(super) async fn next_message(&mut self) -> ControlMessage {
        match self.control.recv().await {
            Some(message) => message,
            None => std::future::pending().await,
        }
    }

    /// Handles messages until the next stop signal, at a time when no upgrade can start. Cancel safe.
    pub(super) async fn next_stop_signal(&mut self) -> &'static str {
        loop {
            match self.next_message().await {
                ControlMessage::Stop(signal) => return signal,
                ControlMessage::State => self.status.log_state(),
                ControlMessage::Upgrade => {
                    events::daemon_upgrade_refused("the daemon is starting, shutting down or already being upgraded");
                }
            }
        }
    }

    pub(super) async fn until_requested(&mut self) {
        let signal = self.next_stop_signal().await;
        self.begin(signal);
    }

    pub(super) fn begin(&self, signal: &str) {
        events::daemon_draining(signal, self.slots.in_use(), self.ctx.options.drain);
        self.ctx.set_stop_level(StopLevel::Draining);
    }

    /// Waits for the runs, and stops those that outlast `drain`. Returns the time by which the process should exit.
    pub(super) async fn drain(&mut self) -> Instant {
        self.stop_runs(self.ctx.options.drain, true).await
    }

    /// Terminates all runs at once, for a daemon that cannot continue.
    pub(super) async fn abort(&mut self) -> Instant {
        self.stop_runs(Some(Duration::ZERO), false).await
    }

    async fn stop_runs(&mut self, drain: Option<Duration>, obeys_signals: bool) -> Instant {
        let Self { ctx, slots, status, .. } = *self;
        let report =
            || status.systemd.status(&format!("Shutting down: waiting for {}", counted(slots.in_use(), "running job")));
        let kill_time = || slots.longest_kill_grace() + AFTER_GRACE;
        ctx.tasks.close();
        status.systemd.stopping();
        report();
        if let Some(drain) = drain {
            // The daemon requests the time itself, so `drain` need not be repeated in the unit file.
            status.systemd.extend_timeout(drain + kill_time() + FINAL_WAIT + NOTIFICATION_WAIT + LOAD_MARGIN);
        }
        let terminate = async {
            match drain {
                Some(Duration::ZERO) => {}
                Some(drain) => sleep(drain).await,
                None => loop {
                    status.systemd.extend_timeout(EXTENSION);
                    report();
                    sleep(EXTENSION_INTERVAL).await;
                },
            }
            ctx.set_stop_level(StopLevel::Terminate);
            let limit = kill_time();
            sleep(limit).await;
            events::daemon_overstayed(slots.unfinished(), limit);
        };
        tokio::select! {
            biased;
            () = ctx.tasks.wait() => return Instant::now() + FINAL_WAIT,
            signal = self.next_stop_signal(), if obeys_signals => events::daemon_hurried(signal, slots.unfinished()),
            () = terminate => {}
        }
        ctx.set_stop_level(StopLevel::Kill);
        let exit_by = Instant::now() + FINAL_WAIT;
        timeout_at(exit_by, ctx.tasks.wait()).await.ok();
        exit_by
    }

    /// Waits for pending notifications: a little past `exit_by`, unless runs were killed or another signal arrives.
    pub(super) async fn flush_notifications(&mut self, flush: impl Future, exit_by: Instant) {
        let is_hurried = self.ctx.stop_level() == StopLevel::Kill;
        let deadline = if is_hurried { exit_by } else { exit_by + NOTIFICATION_WAIT };
        tokio::select! {
            flushed = timeout_at(deadline, flush) => {
                if flushed.is_err() {
                    tracing::debug!("Some notifications were not sent before shutdown.");
                }
            }
            signal = self.next_stop_signal(), if !is_hurried => events::daemon_hurried(signal, 0),
        }
    }
}
