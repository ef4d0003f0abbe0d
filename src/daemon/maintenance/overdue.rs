//! Finds jobs that have gone without a success for longer than `alert_if_no_success`. Every host checks; one notifies.

use std::time::Duration;

use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::JobRegistry;
use crate::run::Notifier;
use crate::store::SilenceAlert;

/// The interval is a quarter of the shortest `alert_if_no_success`, within these bounds.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL: Duration = Duration::from_secs(30);

/// How long after a success the recovery is reported. The run's own recovery notification covers it and goes first.
const RECOVERY_DELAY: Duration = Duration::from_secs(2);

/// Checks until dropped. The first check comes one interval after startup, to let catch-up run first. Cancel safe.
pub(crate) async fn alert_overdue_jobs(ctx: &Context, db: &Database, jobs: &JobRegistry, notifier: &Notifier) {
    let mut reloads = jobs.watch();
    loop {
        let Some(shortest) = jobs.current().jobs().filter_map(|job| job.alert_if_no_success).min() else {
            reloads.changed().await.ok();
            continue;
        };
        let interval = (shortest / 4).clamp(MIN_INTERVAL, MAX_INTERVAL);
        tokio::time::sleep(interval.mul_f64(0.75 + fastrand::f64() / 2.0)).await;
        let _work = ctx.handover.begin_work().await;
        if !db.deadlines_are_reliable() || ctx.is_stopping() {
            continue;
        }
        for silence in db.health.observe(db.store.silences().await).unwrap_or_default() {
            // A host notifies only for jobs in its own configuration, and for a per-host job only about itself.
            if let Some(alert) = silence.due().filter(|_| !silence.is_being_told)
                && (alert != SilenceAlert::End || silence.quiet >= RECOVERY_DELAY)
                && let Some(job) = jobs.current().jobs().find(|job| job.name.as_str() == silence.job)
                && job.alert_if_no_success.is_some()
                && ctx.host.target(job) == silence.target
            {
                notifier.notify_overdue(job, silence, alert);
            }
        }
    }
}
