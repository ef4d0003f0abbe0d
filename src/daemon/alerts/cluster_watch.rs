//! Runs the checks for problems of the cluster.

use std::time::Duration;

use tokio::time::sleep;

use super::AlertTasks;
use crate::alert::{ClusterCheck, ClusterMemory};
use crate::clock::BootInstant;

/// Unless all is quiet, the interval is a quarter of `alert_after`, within these bounds.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL: Duration = Duration::from_secs(30);

impl AlertTasks {
    /// Checks until dropped. Cancel safe.
    pub(super) async fn watch_cluster(&self) {
        let Self { ctx, db, jobs, .. } = self;
        let signal = self.notifier.outbox_signal();
        let (mut reloads, mut memory) = (jobs.watch(), ClusterMemory::default());
        let (mut awake_since, mut due_at) = (BootInstant::now(), BootInstant::now());
        loop {
            db.health.until_reachable().await;
            let (work, is_behind) = (ctx.handover.begin_work().await, db.restore.is_behind());
            // While this host was suspended or without the database, the others may have been too.
            if BootInstant::now().since(due_at) > ctx.options.heartbeat {
                awake_since = BootInstant::now();
            }
            let watched_for = db.health.results_due_at().map(|at| BootInstant::now().since(at.max(awake_since)));
            let check = ClusterCheck { sender: self.sender(), heartbeat: ctx.options.heartbeat };
            let result = db.health.on_error(check.poll(&mut memory, is_behind, watched_for).await);
            drop(work);
            if result.is_none_or(|polled| polled.has_changed) {
                signal.wakeup.notify_one();
            }
            let quiet_for = result.and_then(|polled| polled.quiet_for);
            let interval = match result {
                // The loss of commits may not be recorded yet.
                _ if is_behind => MIN_INTERVAL,
                Some(_) => (jobs.current().settings.alerts.after / 4).clamp(MIN_INTERVAL, MAX_INTERVAL),
                None => ctx.options.heartbeat.min(MAX_INTERVAL),
            };
            let interval = interval.mul_f64(0.75 + fastrand::f64() / 2.0).max(quiet_for.unwrap_or_default());
            due_at = BootInstant::now() + interval;
            tokio::select! {
                () = sleep(interval) => {}
                () = db.restore.until_behind_is(!is_behind) => {}
                Ok(()) = reloads.changed() => memory.unsettle(),
            }
        }
    }
}
