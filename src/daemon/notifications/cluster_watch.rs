//! Finds hosts that are down and a database that has lost commits. Every host checks, and the `incidents` table lets
//! one of them queue each alert.

use std::time::Duration;

use tokio::time::sleep;

use super::incident::{ClusterAlert, Incident};
use crate::clock::{BootInstant, human};
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::JobRegistry;
use crate::events;
use crate::job::{AlertEvent, CLUSTER};
use crate::operator::HostRoster;
use crate::run::Notifier;
use crate::store::StoreError;
use crate::store::outbox::{Destination, NewNotification, OpenIncident};
use crate::trigger::Target;

/// Unless all is quiet, the interval is a quarter of `alert_after`, within these bounds.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL: Duration = Duration::from_secs(30);

const LOST_COMMITS: &str = "the database has lost commits in a restore or failover. Check that it is the right \
                            server, then run `cronlatch migrate --after-restore`";

pub(crate) struct ClusterWatch<'a> {
    pub ctx: &'a Context,
    pub db: &'a Database,
    pub jobs: &'a JobRegistry,
    pub notifier: &'a Notifier,
}

impl ClusterWatch<'_> {
    /// Checks until dropped. Cancel safe.
    pub(crate) async fn run(&self) {
        let (Self { ctx, db, jobs, .. }, Some(signal)) = (self, self.notifier.outbox_signal()) else { return };
        let mut reloads = jobs.watch();
        let (mut awake_since, mut due_at) = (BootInstant::now(), BootInstant::now());
        loop {
            db.health.until_reachable().await;
            let (work, is_behind) = (ctx.handover.begin_work().await, db.restore.is_behind());
            // While this host was suspended or without the database, the others may have been too.
            if BootInstant::now().since(due_at) > ctx.options.heartbeat {
                awake_since = BootInstant::now();
            }
            let watched_for = db.health.results_due_at().map(|at| BootInstant::now().since(at.max(awake_since)));
            let quiet_for = if is_behind { None } else { db.health.on_error(self.quiet_for().await).flatten() };
            let result = match quiet_for {
                Some(_) => Some(false),
                None => db.health.on_error(self.check(is_behind, watched_for).await),
            };
            drop(work);
            if result != Some(false) {
                signal.wakeup.notify_one();
            }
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
                Ok(()) = reloads.changed() => {}
            }
        }
    }

    /// Returns the time until a host can first be down, or `None` if one may be or an incident is open.
    async fn quiet_for(&self) -> Result<Option<Duration>, StoreError> {
        let since = self.db.extensions().outbox().quiet_since().await?;
        let silent_for = since.map(|at| (self.ctx.clock.now() - at).to_std().unwrap_or_default());
        Ok(silent_for.and_then(|time| self.jobs.current().settings.alerts.after.checked_sub(time)))
    }

    /// Returns whether it recorded a change.
    async fn check(&self, is_behind: bool, watched_for: Option<Duration>) -> Result<bool, StoreError> {
        // Incidents are read first, so that none is ended on evidence from before it began.
        let open = self.db.extensions().outbox().open_incidents().await?;
        let HostRoster { live, gone } = HostRoster::read(&self.db.store).await?;
        let is_live = |host: &str| live.iter().any(|row| row.name.as_str() == host);
        let mut alerts = Vec::new();
        // The database decides, because this host can be the last to notice the loss or the repair.
        if is_behind || open.iter().any(|row| row.name == Incident::LostCommits.name()) {
            alerts.extend(match self.db.store.counter().await?.noticed {
                Some(_) => Some(Incident::LostCommits.begins(LOST_COMMITS)),
                None => (!is_behind).then(|| Incident::LostCommits.ends()),
            });
        }
        let may_judge = live.iter().any(|row| row.instance == self.ctx.instance) && !self.ctx.clock.is_untrusted();
        for row in gone.iter().filter(|row| may_judge && !is_live(row.name.as_str())) {
            let silent_for = (self.ctx.clock.now() - row.seen_at).to_std().unwrap_or_default();
            let limit = self.jobs.current().settings.alerts.after.max(row.stale_after);
            if watched_for.min(Some(silent_for)) >= Some(limit) {
                let reason = format!("its daemon has sent no heartbeat for {}", human(silent_for));
                alerts.push(Incident::Host(row.name.as_str()).begins(&reason));
            }
        }
        for OpenIncident { name, is_dismissed, .. } in open.chunk_by(|a, b| a.name == b.name).map(|rows| &rows[0]) {
            alerts.extend(match name.strip_prefix("host/") {
                Some(host) if is_live(host) => Some(Incident::Host(host).ends()),
                Some(host) if *is_dismissed => {
                    let text = format!("Host {host} was removed with `cronlatch hosts forget`.");
                    Some(Incident::Host(host).alert(AlertEvent::HostUp, text, Some("forgotten")))
                }
                _ => None,
            });
        }
        let mut has_changed = false;
        for alert in &alerts {
            has_changed |= self.record(alert, &open).await?;
        }
        Ok(has_changed)
    }

    /// A problem goes to this host's destinations that have not had it, and a recovery to all that have.
    async fn record(&self, alert: &ClusterAlert, open: &[OpenIncident]) -> Result<bool, StoreError> {
        let (jobs, begins) = (self.jobs.current(), alert.event.is_problem());
        let told = open.iter().filter(|row| row.name == alert.incident).map(|row| row.destination.clone());
        let mut destinations: Vec<_> = told.collect();
        if begins {
            let own = jobs.settings.alerts.notify.iter().cloned().map(Destination::Webhook).chain([Destination::Log]);
            destinations = own.filter(|destination| !destinations.contains(destination)).collect();
        }
        for destination in &destinations {
            let is_sent = matches!(destination, Destination::Webhook(name)
                if jobs.settings.webhooks.get(name).is_none_or(|webhook| webhook.wants(alert.event)));
            let notification = NewNotification {
                id: &alert.id,
                job: CLUSTER,
                target: &Target::default(),
                destination,
                event: alert.event.as_str(),
                payload: &alert.payload.to_string(),
                host: None,
            };
            let outbox = self.db.extensions().outbox();
            let is_first = outbox.record_incident(&alert.incident, begins, &notification, is_sent).await?;
            // Each host logs lost commits itself.
            if let (true, Destination::Log, Some(host)) = (is_first, destination, alert.payload["host"].as_str()) {
                if begins { events::host_down(host, &alert.text) } else { events::host_up(host, &alert.text) }
            }
        }
        Ok(!destinations.is_empty())
    }
}
