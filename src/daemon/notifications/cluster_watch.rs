//! Finds hosts that are down, a database that has lost commits, and [lasting problems](super::lasting). Every host checks,
//! and the `incidents` table lets one of them queue each alert. In a healthy cluster, a check is one statement.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tokio::time::sleep;

use super::incident::{ClusterAlert, Incident};
use super::lasting::{Check, Evidence};
use crate::clock::{BootInstant, human};
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::JobRegistry;
use crate::daemon::membership::Membership;
use crate::events;
use crate::fleet::HostRow;
use crate::job::{AlertEvent, CLUSTER, Overlap};
use crate::operator::HostRoster;
use crate::operator::health::{Kind, Surveyor};
use crate::run::Notifier;
use crate::store::StoreError;
use crate::store::members::HostExcuse;
use crate::store::outbox::{Destination, NewNotification, OpenIncident};
use crate::store::problems::Sign;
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
    pub membership: &'a Membership,
    pub notifier: &'a Notifier,
}

/// What one poll leaves for the next.
#[derive(Default)]
struct Memory {
    surveyor: Surveyor,
    /// The evidence on which all lasting problems have been alerted, or left to another daemon.
    settled: Option<Evidence>,
    /// When this daemon left a pending problem to an older one.
    deferred_at: Option<BootInstant>,
    polled_at: Option<DateTime<Utc>>,
}

#[derive(Clone, Copy)]
struct Polled {
    has_changed: bool,
    /// How long the next poll can wait, if no alert is near.
    quiet_for: Option<Duration>,
}

impl ClusterWatch<'_> {
    /// Checks until dropped. Cancel safe.
    pub(crate) async fn run(&self) {
        let (Self { ctx, db, jobs, .. }, Some(signal)) = (self, self.notifier.outbox_signal()) else { return };
        let (mut reloads, mut memory) = (jobs.watch(), Memory::default());
        let (mut awake_since, mut due_at) = (BootInstant::now(), BootInstant::now());
        loop {
            db.health.until_reachable().await;
            let (work, is_behind) = (ctx.handover.begin_work().await, db.restore.is_behind());
            // While this host was suspended or without the database, the others may have been too.
            if BootInstant::now().since(due_at) > ctx.options.heartbeat {
                awake_since = BootInstant::now();
            }
            let watched_for = db.health.results_due_at().map(|at| BootInstant::now().since(at.max(awake_since)));
            let result = db.health.on_error(self.poll(&mut memory, is_behind, watched_for).await);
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
                Ok(()) = reloads.changed() => memory.settled = None,
            }
        }
    }

    async fn poll(
        &self,
        memory: &mut Memory,
        is_behind: bool,
        watched_for: Option<Duration>,
    ) -> Result<Polled, StoreError> {
        if is_behind {
            return Ok(Polled { has_changed: self.check(true, watched_for).await?, quiet_for: None });
        }
        let jobs = self.jobs.current();
        let replacing = jobs.typed_jobs().filter(|job| matches!(job.overlap, Overlap::Replace(_)));
        let replacing = Vec::from_iter(replacing.map(|job| job.name.as_str()));
        let (signs, now) = (self.db.extensions().problems().signs(&replacing).await?, self.ctx.clock.now());
        let quiet_for = quiet_for(&signs, jobs.settings.alerts.after, now);
        let mut has_changed = quiet_for.is_none() && self.check(false, watched_for).await?;

        let unobserved = memory.polled_at.replace(now).unwrap_or(now)..now;
        let evidence = Evidence::new(&signs, now);
        let has_incident = signs.iter().any(|sign| matches!(sign, Sign::Incident { .. }));
        if evidence.is_healthy() || jobs.settings.alerts.notify.is_empty() && !has_incident {
            (memory.surveyor, memory.settled) = Default::default();
            return Ok(Polled { has_changed, quiet_for });
        }
        let is_responsible = self.membership.acts_for(&jobs.digest);
        // The older daemon may have other destinations, or none.
        let has_waited = |at| is_responsible || BootInstant::now().since(at) > jobs.settings.alerts.after * 5;
        memory.settled.take_if(|settled| *settled != evidence || memory.deferred_at.is_some_and(has_waited));
        // After an outage, a problem would seem to have ended until the other hosts have sent a heartbeat.
        let watched_for = watched_for.filter(|time| *time >= self.ctx.options.heartbeat);
        if let Some(watched_for) = watched_for
            && memory.settled.is_none()
            && !self.ctx.clock.is_untrusted()
        {
            let open = self.db.extensions().outbox().open_incidents().await?;
            let check = Check { store: &self.db.store, settings: &jobs.settings, open: &open, unobserved, watched_for };
            let decision = check.run(&mut memory.surveyor, &evidence).await?;
            for alert in &decision.alerts {
                has_changed |= self.record(alert, &open).await?;
            }
            memory.deferred_at = (!decision.is_settled && !is_responsible).then(BootInstant::now);
            memory.settled = (decision.is_settled || !is_responsible).then_some(evidence);
        }
        Ok(Polled { has_changed, quiet_for: quiet_for.filter(|_| memory.settled.is_some() && !has_incident) })
    }

    /// Returns whether it recorded a change.
    async fn check(&self, is_behind: bool, watched_for: Option<Duration>) -> Result<bool, StoreError> {
        // Incidents are read first, so that none is ended on evidence from before it began.
        let open = self.db.extensions().outbox().open_incidents().await?;
        let HostRoster { live, mut gone } = HostRoster::read(&self.db.store).await?;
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
        gone.retain(|row| may_judge && !is_live(row.name.as_str()));
        if let Some(watched_for) = watched_for
            && !gone.is_empty()
        {
            let excuses = self.db.extensions().members().host_excuses().await?;
            alerts.extend(gone.iter().filter_map(|row| self.host_down(row, watched_for, &excuses)));
        }
        for OpenIncident { name, is_dismissed, .. } in open.chunk_by(|a, b| a.name == b.name).map(|rows| &rows[0]) {
            alerts.extend(match Incident::parse(name) {
                Some(incident @ Incident::Host(host)) if is_live(host) => Some(incident.ends()),
                Some(incident @ (Incident::Host(host) | Incident::Config(host))) if *is_dismissed => {
                    Some(incident.dismissed(host))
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

    /// Returns the alert about a dead daemon, if it has been silent for long enough without an excuse.
    fn host_down(&self, row: &HostRow, watched_for: Duration, excuses: &[HostExcuse]) -> Option<ClusterAlert> {
        let now = self.ctx.clock.now();
        let silent_for = (now - row.seen_at).to_std().unwrap_or_default();
        let observed = now - watched_for.min(silent_for)..now;
        let limit = Kind::DeadHost.alert_delay(self.jobs.current().settings.alerts.after)?.max(row.stale_after);
        let reason = format!("its daemon has sent no heartbeat for {}", human(silent_for));
        let unexcused = HostExcuse::periods(excuses, &row.name).time_outside(&observed);
        (unexcused >= limit).then(|| Incident::Host(row.name.as_str()).begins(&reason))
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
            let (true, Some(Incident::Host(host))) = (is_first, Incident::parse(&alert.incident)) else { continue };
            match destination {
                Destination::Log if begins => events::host_down(host, &alert.text),
                Destination::Log => events::host_up(host, &alert.text),
                Destination::Webhook(name) if alert.payload["reason"] == "forgotten" => {
                    self.resolve_outage(host, name, &notification).await?;
                }
                _ => {}
            }
        }
        Ok(!destinations.is_empty())
    }

    /// A forgotten host may have been cut off, and have sent a `database_down` of which the database knows nothing. A
    /// webhook with a template for recoveries keeps incidents, and ignores the end of one that is not open.
    async fn resolve_outage(&self, host: &str, webhook: &str, host_up: &NewNotification<'_>) -> Result<(), StoreError> {
        let (jobs, alert) = (self.jobs.current(), Incident::Database(host).dismissed(host));
        let webhook = jobs.settings.webhooks.get(webhook).filter(|webhook| webhook.wants(alert.event));
        if !webhook.is_some_and(|webhook| webhook.bodies.contains_key(&AlertEvent::Recovery)) {
            return Ok(());
        }
        let payload = &alert.payload.to_string();
        let notification = NewNotification { id: &alert.id, event: alert.event.as_str(), payload, ..*host_up };
        self.db.extensions().outbox().enqueue(&notification).await
    }
}

/// Returns the time until a daemon can first be down, or `None` if one may be or such an incident may have ended.
fn quiet_for(signs: &[Sign], alert_after: Duration, now: DateTime<Utc>) -> Option<Duration> {
    let mut silent_for = None;
    for sign in signs {
        match sign {
            Sign::Heartbeat(at) => silent_for = Some((now - *at).to_std().unwrap_or_default()),
            Sign::Incident { name, is_dismissed }
                if *is_dismissed
                    || matches!(Incident::parse(name), Some(Incident::Host(_) | Incident::LostCommits)) =>
            {
                return None;
            }
            _ => {}
        }
    }
    alert_after.checked_sub(silent_for?)
}
