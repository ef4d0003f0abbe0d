//! Watches this daemon for the problems that it reports without the database.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;

use crate::alert::LocalAlerts;
use crate::daemon::monitoring::{StatusReporter, send_health_pings};
use crate::store::members::DaemonTrouble;

const INTERVAL: Duration = Duration::from_millis(500);

/// Keeps the row small enough for the free space in its page.
const MAX_ERROR_CHARS: usize = 300;

/// Sends this host's own alerts and its health pings, until dropped. `started` is set when the daemon begins to
/// schedule. Cancel safe.
pub(crate) async fn report_own_health(status: Arc<StatusReporter>, started: watch::Receiver<bool>) {
    let alerts = LocalAlerts::load(&status.ctx.host.name, status.ctx.options.state_dir.as_deref()).await;
    tokio::join!(
        send_alerts(&status, &alerts),
        send_health_pings(&status, &alerts, started.clone()),
        record_trouble(&status, started)
    );
}

/// Keeps the daemon's row up to date with these problems, so that `status` on any host agrees with the alerts.
async fn record_trouble(status: &StatusReporter, mut started: watch::Receiver<bool>) {
    let StatusReporter { ctx, db, config_validity, .. } = status;
    // The sender outlives this future.
    started.wait_for(|has_started| *has_started).await.map(drop).ok();
    // The row may have a problem from before an upgrade.
    let mut recorded = None;
    loop {
        let claim_error = db.health.claim_error().map(|error| error.chars().take(MAX_ERROR_CHARS).collect());
        let trouble = DaemonTrouble { claim_error, has_invalid_config: config_validity.problem().is_some() };
        if recorded.as_ref() != Some(&trouble) {
            let written = db.store.set_trouble(ctx.instance, &trouble).await;
            recorded = written.is_ok().then_some(trouble);
        }
        sleep(2 * INTERVAL).await;
    }
}

async fn send_alerts(status: &StatusReporter, alerts: &LocalAlerts) {
    let StatusReporter { ctx, db, jobs, config_validity, .. } = status;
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
        } else if db.health.has_written() && !db.health.awaits_claim() {
            alerts.database_works(settings).await;
            has_rejoined |= db.health.on_error(alerts.share(&db.store, has_rejoined).await).is_some();
        }
        alerts.deliver_due(settings).await;
        // The ping needs the windows too.
        let is_needed =
            !settings.alerts.notify.is_empty() || alerts.has_undelivered() || ctx.options.life_sign.is_some();
        tokio::select! {
            () = sleep(INTERVAL), if is_needed => {}
            // A reload may have repaired a webhook. The sender outlives this future.
            _ = reloads.changed() => alerts.retry_now(),
        }
    }
}
