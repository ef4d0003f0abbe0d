//! Reviews the open incidents: repeats them, sends the alerts that have outlasted a mute, and closes those whose job is
//! gone.
//!
//! Every host reviews, because each may have other jobs and webhooks, and the database lets one of them take each step.
//! While no incident is open, the review sends no statements: the poll of the outbox wakes it.

mod ending;
mod message;
mod step;
#[cfg(test)]
mod tests;

use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;

use self::ending::{ClusterJobs, Ending};
use self::message::Message;
use self::step::{Step, View};
use super::Deliveries;
use super::orphans::find_orphans;
use super::sink::{destinations, incident_name, selects};
use super::turn::RETRY_PERIOD;
use crate::job::{AlertEvent, JobName};
use crate::store::StoreError;
use crate::store::outbox::{Cause, Destination, IncidentRow, Outbox};

/// The interval is a quarter of `alert_after` or of the shortest `remind_every`, within these bounds.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL: Duration = Duration::from_secs(30);

pub(super) struct Review<'a> {
    pub deliveries: &'a Deliveries,
    pub incident_seen: &'a Notify,
}

impl Review<'_> {
    /// Reviews until dropped. Cancel safe.
    pub(super) async fn run(&self) {
        let Deliveries { db, jobs, .. } = self.deliveries;
        let mut reloads = jobs.watch();
        while db.health.on_error(self.adopt().await).is_none() {
            sleep(self.interval()).await;
        }
        self.incident_seen.notified().await;
        loop {
            db.health.until_reachable().await;
            db.restore.until_behind_is(false).await;
            if db.health.on_error(self.review().await) == Some(false) {
                self.incident_seen.notified().await;
            }
            tokio::select! {
                () = sleep(self.interval().mul_f64(0.5 + fastrand::f64() / 2.0)) => {}
                // The new jobs have to be registered first.
                Ok(()) = reloads.changed() => sleep(MIN_INTERVAL).await,
            }
        }
    }

    fn outbox(&self) -> &dyn Outbox {
        self.deliveries.db.extensions().outbox()
    }

    fn interval(&self) -> Duration {
        let jobs = self.deliveries.jobs.current();
        let reminders = jobs.settings.webhooks.values().filter_map(|webhook| webhook.remind_every);
        (reminders.fold(jobs.settings.alerts.after, Duration::min) / 4).clamp(MIN_INTERVAL, MAX_INTERVAL)
    }

    /// Records the incidents that an earlier release has opened for this host's jobs.
    async fn adopt(&self) -> Result<(), StoreError> {
        let jobs = self.deliveries.jobs.current();
        if !jobs.has_alerts() {
            return Ok(());
        }
        for problem in self.outbox().unrecorded_incidents().await? {
            let job = JobName::new(&problem.job).ok().and_then(|name| jobs.enabled(&name));
            let Some(job) = job.filter(|job| self.deliveries.ctx.host.target(job) == problem.target) else { continue };
            let (name, message) = (incident_name(&problem.job, &problem.target), Message::substitute(&problem));
            for destination in &destinations(job) {
                self.outbox().adopt(&name, &message.addressed(&problem.job, &problem.target, destination)).await?;
            }
        }
        Ok(())
    }

    /// Returns whether any incident was open.
    async fn review(&self) -> Result<bool, StoreError> {
        let Deliveries { ctx, db, jobs, membership, notifier, .. } = self.deliveries;
        // Incidents are read first, so that none is ended on evidence from before it began.
        let mut rows = self.outbox().incident_rows(None).await?;
        // Hosts that review at the same time then rarely compete for a row.
        fastrand::shuffle(&mut rows);
        let (jobs, peers) = (jobs.current(), membership.live());
        let names = rows.iter().map(|row| row.job.as_str()).collect();
        let view = View { jobs: &jobs, peers: &peers, orphans: &find_orphans(self.outbox(), &jobs, names).await? };
        // An incident of a stopped host can last, so only one daemon keeps reading the cluster's jobs for it.
        let is_responsible = membership.acts_for(&jobs.digest);
        let needs_cluster =
            rows.iter().any(|row| view.may_have_ended(row) && (is_responsible || row.cause != Cause::Persists));
        let cluster = if needs_cluster { Some(ClusterJobs::read(&db.store).await?) } else { None };
        for row in &rows {
            let cluster = cluster.as_ref().filter(|_| view.may_have_ended(row));
            if let Some(step) = view.step(row, cluster.and_then(|cluster| cluster.ending(&row.job, &row.target))) {
                let _work = ctx.handover.begin_work().await;
                self.take(step, row, &rows).await?;
                notifier.outbox_signal().inspect(|signal| signal.wakeup.notify_one());
            }
        }
        Ok(!rows.is_empty())
    }

    async fn take(&self, step: Step, row: &IncidentRow, all: &[IncidentRow]) -> Result<(), StoreError> {
        match step {
            Step::Remind => self.remind(row).await,
            Step::Release => {
                let payload = self.outbox().incident_payload(row).await?;
                let is_wanted = payload.is_some();
                self.outbox().resend(row, &Message::stored(row, payload).for_row(row), is_wanted).await
            }
            Step::ReleaseOnce => self.settle(row, true).await,
            Step::End(ending) => self.end(row, ending, all).await,
            Step::Recover => match self.selects(row, AlertEvent::Recovery) {
                None if row.age < RETRY_PERIOD => Ok(()),
                is_wanted => self.settle(row, is_wanted == Some(true)).await,
            },
            Step::Discard => self.settle(row, false).await,
        }
    }

    fn selects(&self, row: &IncidentRow, event: AlertEvent) -> Option<bool> {
        let job = JobName::new(&row.job).ok().and_then(|name| self.deliveries.definition(&name));
        selects(&row.destination, event, job.as_deref(), &self.deliveries.jobs.current().settings.webhooks)
    }

    /// Deletes the row, and queues its stored alert if `is_wanted`.
    async fn settle(&self, row: &IncidentRow, is_wanted: bool) -> Result<(), StoreError> {
        let payload = if is_wanted { self.outbox().incident_payload(row).await? } else { None };
        let is_wanted = payload.is_some();
        self.outbox().settle(row, &Message::stored(row, payload).for_row(row), is_wanted).await.map(drop)
    }

    /// If there is nothing to repeat, this only restarts the interval.
    async fn remind(&self, row: &IncidentRow) -> Result<(), StoreError> {
        let payload = self.outbox().incident_payload(row).await?;
        let reminder = Message::reminder(row, payload.as_deref());
        let event = reminder.as_ref().and_then(|reminder| AlertEvent::parse(&reminder.event));
        // The interval of a row from release 0.3.0 starts now.
        let is_wanted = row.since_sent.is_some() && event.and_then(|event| self.selects(row, event)) == Some(true);
        let message = reminder.unwrap_or_else(|| Message::stored(row, None));
        self.outbox().resend(row, &message.for_row(row), is_wanted).await
    }

    async fn end(&self, row: &IncidentRow, ending: Ending, all: &[IncidentRow]) -> Result<(), StoreError> {
        let recovery = Message::ending(row, ending);
        if matches!(row.cause, Cause::Persists | Cause::Changing) {
            self.outbox().reset_reported(&row.job, &row.target).await?;
        }
        match row.since_sent.map_or(Some(false), |_| self.selects(row, AlertEvent::Recovery)) {
            Some(is_wanted) => self.outbox().settle(row, &recovery.for_row(row), is_wanted).await.map(drop),
            None => {
                self.send_to_new_webhooks(row, &recovery, all).await?;
                self.outbox().defer_recovery(row, &recovery.for_row(row)).await
            }
        }
    }

    /// A webhook that this host does not know may have been renamed. Its recovery therefore also goes to those of the job
    /// that have no part in the incident, as it would after a success.
    async fn send_to_new_webhooks(
        &self,
        row: &IncidentRow,
        recovery: &Message,
        all: &[IncidentRow],
    ) -> Result<(), StoreError> {
        let job = JobName::new(&row.job).ok().and_then(|name| self.deliveries.definition(&name));
        let (Some(job), Destination::Webhook(_)) = (job, &row.destination) else { return Ok(()) };
        let jobs = self.deliveries.jobs.current();
        for destination in job.keys().notify.iter().cloned().map(Destination::Webhook) {
            let is_wanted = selects(&destination, AlertEvent::Recovery, None, &jobs.settings.webhooks) == Some(true);
            if is_wanted && !all.iter().any(|other| other.name == row.name && other.destination == destination) {
                self.outbox().enqueue(&recovery.addressed(&row.job, &row.target, &destination)).await?;
            }
        }
        Ok(())
    }
}
