//! Watches this daemon for the problems that it reports without the database.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use crate::alert::LocalAlerts;
use crate::daemon::monitoring::StatusReporter;

const INTERVAL: Duration = Duration::from_millis(500);

/// Runs until dropped. Cancel safe.
pub(crate) async fn send_local_alerts(status: Arc<StatusReporter>) {
    let StatusReporter { ctx, db, jobs, config_validity, .. } = &*status;
    let alerts = LocalAlerts::load(&ctx.host.name, ctx.options.state_dir.as_deref()).await;
    let mut reloads = jobs.watch();
    let mut has_rejoined = false;
    loop {
        let jobs = reloads.borrow_and_update().clone();
        let settings = &jobs.settings;
        alerts.set_config(config_validity.problem().as_deref(), settings).await;
        let windows = db.maintenance_windows.lock().clone();
        if let Some(windows) = windows {
            alerts.set_windows(windows).await;
        }
        if let Some((lasted, error)) = db.health.trouble() {
            let now = ctx.clock.now();
            alerts.database_fails(now - lasted..now, &error, settings).await;
        } else if db.health.has_written() {
            alerts.database_works(settings).await;
            has_rejoined |= db.health.on_error(alerts.share(db.extensions(), has_rejoined).await).is_some();
        }
        alerts.deliver_due(settings).await;
        tokio::select! {
            () = sleep(INTERVAL), if !settings.alerts.notify.is_empty() || alerts.has_undelivered() => {}
            // A reload may have repaired a webhook. The sender outlives this future.
            _ = reloads.changed() => alerts.retry_now(),
        }
    }
}
