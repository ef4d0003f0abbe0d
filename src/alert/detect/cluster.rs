//! Finds hosts that are down, a database that has lost commits, and [lasting problems](super::lasting). Every host checks,
//! and the `incidents` table lets one of them queue each alert. In a healthy cluster, a check is one statement.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::hosts::{DeadHosts, Verdict, host_down};
use super::lasting::{Check, Evidence};
use crate::alert::Sender;
use crate::alert::incident::ClusterProblem;
use crate::alert::message::ClusterAlert;
use crate::clock::BootInstant;
use crate::events;
use crate::fleet::HostRow;
use crate::job::{AlertEvent, CLUSTER, Overlap};
use crate::operator::HostRoster;
use crate::operator::health::{Kind, Surveyor};
use crate::store::StoreError;
use crate::store::outbox::{Destination, NewNotification, OpenIncident};
use crate::store::problems::Sign;
use crate::trigger::Target;

const LOST_COMMITS: &str = "the database has lost commits in a restore or failover";

pub(crate) struct ClusterCheck<'a> {
    pub sender: Sender<'a>,
    pub heartbeat: Duration,
}

/// What one poll leaves for the next.
#[derive(Default)]
pub(crate) struct ClusterMemory {
    surveyor: Surveyor,
    /// The evidence on which all lasting problems have been alerted, or left to another daemon.
    settled: Option<Evidence>,
    /// When this daemon left a pending problem to an older one.
    deferred_at: Option<BootInstant>,
    polled_at: Option<DateTime<Utc>>,
}

impl ClusterMemory {
    /// Makes the next poll judge the lasting problems again.
    pub(crate) fn unsettle(&mut self) {
        self.settled = None;
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Polled {
    pub has_changed: bool,
    /// How long the next poll can wait, if no alert is near.
    pub quiet_for: Option<Duration>,
}

impl ClusterCheck<'_> {
    /// `watched_for` is how long this daemon has had the database without interruption. Cancel safe.
    pub(crate) async fn poll(
        &self,
        memory: &mut ClusterMemory,
        is_behind: bool,
        watched_for: Option<Duration>,
    ) -> Result<Polled, StoreError> {
        if is_behind {
            return Ok(Polled { has_changed: self.check(true, watched_for).await?, quiet_for: None });
        }
        let settings = self.sender.settings();
        let replacing = self.sender.jobs.enabled_jobs().filter(|job| matches!(job.overlap, Overlap::Replace(_)));
        let replacing = Vec::from_iter(replacing.map(|job| job.name.as_str()));
        let signs = self.sender.store.problem_signs(&replacing).await?;
        let now = self.sender.clock.now();
        let quiet_for = quiet_for(&signs, settings.alerts.after, now);
        let mut has_changed = quiet_for.is_none() && self.check(false, watched_for).await?;

        let unobserved = memory.polled_at.replace(now).unwrap_or(now)..now;
        let evidence = Evidence::new(&signs, now);
        let has_incident = signs.iter().any(|sign| matches!(sign, Sign::Incident { .. }));
        if evidence.is_healthy() || settings.alerts.notify.is_empty() && !has_incident {
            (memory.surveyor, memory.settled) = Default::default();
            return Ok(Polled { has_changed, quiet_for });
        }
        let is_responsible = self.sender.is_responsible;
        // The responsible daemon may have other destinations, or none.
        let has_waited = |at| is_responsible || BootInstant::now().since(at) > settings.alerts.after * 5;
        memory.settled.take_if(|settled| *settled != evidence || memory.deferred_at.is_some_and(has_waited));
        // After an outage, a problem would seem to have ended until the other hosts have sent a heartbeat.
        let watched_for = watched_for.filter(|time| *time >= self.heartbeat);
        if let Some(watched_for) = watched_for
            && memory.settled.is_none()
            && !self.sender.clock.is_untrusted()
        {
            let open = self.sender.store.open_incidents().await?;
            let check = Check { store: self.sender.store, settings, open: &open, unobserved, watched_for };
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
        let open = self.sender.store.open_incidents().await?;
        let HostRoster { live, mut gone } = HostRoster::read(self.sender.store).await?;
        let is_live = |host: &str| live.iter().any(|row| row.name.as_str() == host);
        let mut alerts = Vec::new();
        // The database decides, because this host can be the last to notice the loss or the repair.
        if is_behind || open.iter().any(|row| row.name == ClusterProblem::LostCommits.name()) {
            alerts.extend(match self.sender.store.counter().await?.noticed {
                Some(_) => Some(ClusterProblem::LostCommits.begins(LOST_COMMITS)),
                None => (!is_behind).then(|| ClusterProblem::LostCommits.ends()),
            });
        }
        let may_judge =
            live.iter().any(|row| row.instance == self.sender.instance) && !self.sender.clock.is_untrusted();
        gone.retain(|row| may_judge && !is_live(row.name.as_str()));
        if let Some(watched_for) = watched_for
            && !gone.is_empty()
        {
            alerts.extend(self.judge_dead_hosts(&gone, watched_for).await?);
        }
        for OpenIncident { name, is_dismissed, .. } in open.chunk_by(|a, b| a.name == b.name).map(|rows| &rows[0]) {
            alerts.extend(match ClusterProblem::parse(name) {
                Some(incident @ ClusterProblem::Host(host)) if is_live(host) => Some(incident.ends()),
                Some(incident @ (ClusterProblem::Host(host) | ClusterProblem::Config(host))) if *is_dismissed => {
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

    /// Returns the alerts about the hosts that are down.
    async fn judge_dead_hosts(&self, gone: &[HostRow], watched_for: Duration) -> Result<Vec<ClusterAlert>, StoreError> {
        let store = self.sender.store;
        let settings = &self.sender.settings().alerts;
        let dead = DeadHosts {
            excuses: store.host_excuses().await?,
            ephemeral: store.ephemeral_hosts().await?,
            alert_after: settings.after,
            watched_for,
            now: self.sender.clock.now(),
        };
        let mut alerts = Vec::new();
        for row in gone {
            match dead.judge(row) {
                Verdict::Down => alerts.push(host_down(row, dead.now)),
                Verdict::Forget if store.forget_host(&row.name, None).await? => {
                    for webhook in &settings.notify {
                        self.resolve_outage(row.name.as_str(), webhook).await?;
                    }
                }
                Verdict::Forget | Verdict::Wait => {}
            }
        }
        Ok(alerts)
    }

    /// A problem goes to this host's destinations that have not had it, and a recovery to all that have.
    async fn record(&self, alert: &ClusterAlert, open: &[OpenIncident]) -> Result<bool, StoreError> {
        let settings = self.sender.settings();
        let begins = alert.event.is_problem();
        let told = open.iter().filter(|row| row.name == alert.incident).map(|row| row.destination.clone());
        let mut destinations: Vec<_> = told.collect();
        if begins {
            let own = settings.alerts.notify.iter().cloned().map(Destination::Webhook).chain([Destination::Log]);
            destinations = own.filter(|destination| !destinations.contains(destination)).collect();
        }
        for destination in &destinations {
            let is_sent = matches!(destination, Destination::Webhook(name)
                if settings.webhooks.get(name).is_none_or(|webhook| webhook.wants(alert.event)));
            let notification = NewNotification {
                id: &alert.id,
                job: CLUSTER,
                target: &queue_of(alert),
                destination,
                event: alert.event.as_str(),
                payload: &alert.payload.to_string(),
                host: None,
            };
            let outbox = self.sender.store;
            let is_first = outbox.record_incident(&alert.incident, begins, &notification, is_sent).await?;
            let (true, Some(ClusterProblem::Host(host))) = (is_first, ClusterProblem::parse(&alert.incident)) else {
                continue;
            };
            match destination {
                Destination::Log if begins => events::host_down(host, &alert.text),
                Destination::Log => events::host_up(host, &alert.text),
                Destination::Webhook(name) if alert.payload["reason"] == "forgotten" => {
                    self.resolve_outage(host, name).await?;
                }
                _ => {}
            }
        }
        Ok(!destinations.is_empty())
    }

    /// A forgotten host may have been cut off, and have sent a `database_down` of which the database knows nothing. A
    /// webhook with a template for recoveries keeps incidents, and ignores the end of one that is not open.
    /// Other webhooks get no `database_up`.
    async fn resolve_outage(&self, host: &str, name: &str) -> Result<(), StoreError> {
        let settings = self.sender.settings();
        let alert = ClusterProblem::Database(host).dismissed(host);
        let webhook = settings.webhooks.get(name).filter(|webhook| webhook.wants(alert.event));
        if !webhook.is_some_and(|webhook| webhook.bodies.contains_key(&AlertEvent::Recovery)) {
            return Ok(());
        }
        let notification = NewNotification {
            id: &alert.id,
            job: CLUSTER,
            target: &Target::default(),
            destination: &Destination::Webhook(name.to_owned()),
            event: alert.event.as_str(),
            payload: &alert.payload.to_string(),
            host: None,
        };
        self.sender.store.queue_notification(&notification).await
    }
}

/// The alert about undelivered alerts goes to failing webhooks too, so it has its own queue and delays no other.
fn queue_of(alert: &ClusterAlert) -> Target {
    match ClusterProblem::parse(&alert.incident) {
        Some(ClusterProblem::Problem(Kind::Undelivered, _)) => Target::from_column("(undelivered)"),
        _ => Target::default(),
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
                    || matches!(
                        ClusterProblem::parse(name),
                        Some(ClusterProblem::Host(_) | ClusterProblem::LostCommits)
                    ) =>
            {
                return None;
            }
            _ => {}
        }
    }
    alert_after.checked_sub(silent_for?)
}
