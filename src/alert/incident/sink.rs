//! Queues a job's notifications for each of its destinations, and records its incidents.
//!
//! The problems of a muted job are only recorded. `review` sends those that outlast the mute.

use serde_json::Value;

use super::{Incident, JobProblem};
use crate::alert::message::{Alert, run_of};
use crate::job::webhook::{Reminders, Webhooks};
use crate::job::{AlertEvent, Job};
use crate::store::outbox::{Destination, IncidentRow, NewNotification};
use crate::store::{RunRow, Store, StoreError};

pub(crate) struct OutboxSink<'a> {
    pub store: &'a Store,
    pub job: &'a Job,
    pub webhooks: &'a Webhooks,
}

pub(crate) fn without_output(mut payload: Value) -> Value {
    if let Some(output) = payload.get_mut("output_tail") {
        *output = Value::Null;
    }
    payload
}

/// Returns the job's destinations, whichever events they select.
pub(crate) fn destinations(job: &Job) -> Vec<Destination> {
    let command = job.command_for(AlertEvent::Failure).or_else(|| job.command_for(AlertEvent::Recovery));
    job.notify.iter().cloned().map(Destination::Webhook).chain(command.map(|_| Destination::Command)).collect()
}

/// Returns whether a destination selects an event, or `None` if this host does not know the destination.
pub(crate) fn selects(
    destination: &Destination,
    event: AlertEvent,
    job: Option<&Job>,
    webhooks: &Webhooks,
) -> Option<bool> {
    match destination {
        Destination::Webhook(name) => Some(webhooks.get(name)?.wants(event)),
        Destination::Command => job.filter(|job| job.notices.is_some()).map(|job| job.command_for(event).is_some()),
        _ => None,
    }
}

/// Returns `None` unless the destination is a webhook that this host knows.
pub(super) fn reminders(destination: &Destination, webhooks: &Webhooks) -> Option<Reminders> {
    let Destination::Webhook(name) = destination else { return None };
    Some(webhooks.get(name)?.remind_every)
}

impl OutboxSink<'_> {
    fn selects(&self, destination: &Destination, event: AlertEvent) -> Option<bool> {
        selects(destination, event, Some(self.job), self.webhooks)
    }

    /// Withheld output is left out when the alert is queued, because a host without the job may deliver it.
    fn payload_for(&self, destination: &Destination, payload: &str) -> String {
        let is_withheld = matches!(destination, Destination::Webhook(_)) && self.job.withholds_output();
        match is_withheld.then(|| serde_json::from_str(payload)) {
            Some(Ok(payload)) => without_output(payload).to_string(),
            _ => payload.to_owned(),
        }
    }

    async fn enqueue(
        &self,
        event: AlertEvent,
        alert: &NewNotification<'_>,
        destinations: &[Destination],
    ) -> Result<(), StoreError> {
        for destination in destinations {
            if self.selects(destination, event) == Some(true) {
                let payload = &self.payload_for(destination, alert.payload);
                self.store.queue_notification(&NewNotification { destination, payload, ..*alert }).await?;
            }
        }
        Ok(())
    }

    /// Opens an incident, or gives it a new alert. Returns whether a mute has held that back.
    async fn open(&self, event: AlertEvent, alert: &NewNotification<'_>) -> Result<bool, StoreError> {
        let is_muted = self.store.is_muted(&self.job.name).await?;
        let mut destinations = destinations(self.job);
        destinations.retain(|it| !event.concerns_one_run() || self.selects(it, event) == Some(true));
        for destination in &destinations {
            self.raise(event, &NewNotification { destination, ..*alert }, is_muted).await?;
        }
        if event.concerns_one_run() && !destinations.is_empty() {
            self.store.await_success(alert.job).await?;
        }
        Ok(is_muted)
    }

    async fn raise(&self, event: AlertEvent, alert: &NewNotification<'_>, is_held: bool) -> Result<(), StoreError> {
        let is_wanted = self.selects(alert.destination, event) == Some(true);
        let payload = &self.payload_for(alert.destination, alert.payload);
        self.store.raise_incident(&row_name(alert), &NewNotification { payload, ..*alert }, is_wanted, is_held).await
    }

    /// Sends a recovery to the destinations that got the problem and to the job's current ones, unless a mute has hidden
    /// the whole incident.
    async fn recover(&self, recovery: &NewNotification<'_>) -> Result<(), StoreError> {
        let rows = self.store.incident_rows(Some(&row_name(recovery))).await?;
        if rows.is_empty() || rows.iter().any(|row| row.since_sent.is_some()) {
            let mut others = destinations(self.job);
            others.retain(|destination| rows.iter().all(|row| row.destination != *destination));
            self.enqueue(AlertEvent::Recovery, recovery, &others).await?;
        }
        self.close(rows, recovery).await
    }

    /// `rows` are those of one incident.
    async fn close(&self, mut rows: Vec<IncidentRow>, recovery: &NewNotification<'_>) -> Result<(), StoreError> {
        while let Some(row) = rows.pop() {
            let payload = &self.payload_for(&row.destination, recovery.payload);
            let recovery = NewNotification { destination: &row.destination, payload, ..*recovery };
            let is_wanted =
                row.since_sent.map_or(Some(false), |_| self.selects(&row.destination, AlertEvent::Recovery));
            let Some(is_wanted) = is_wanted else {
                self.store.defer_recovery(&row, &recovery).await?;
                continue;
            };
            if !self.store.settle_incident(&row, &recovery, is_wanted).await? {
                // Another host has just sent a reminder or a held alert.
                rows = self.store.incident_rows(Some(&row.name)).await?;
            }
        }
        Ok(())
    }

    /// Whether a success ends the incident. That of the run which hung does not.
    async fn is_ended_by(&self, row: &IncidentRow, success: &RunRow) -> Result<bool, StoreError> {
        if row.is_lasting {
            return Ok(false);
        }
        Ok(run_of(self.store.incident_payload(row).await?.as_deref()) != Some(success.run))
    }

    /// Addresses an alert to the log.
    fn notification<'a>(&'a self, alert: &'a Alert, payload: &'a str) -> NewNotification<'a> {
        NewNotification {
            id: &alert.id,
            job: self.job.name.as_str(),
            target: &alert.target,
            destination: &Destination::Log,
            event: alert.event.as_str(),
            payload,
            host: alert.host.as_deref(),
        }
    }
}

fn row_name(alert: &NewNotification<'_>) -> String {
    JobProblem::new(alert.event, alert.job, alert.target.as_str()).row_name()
}

impl OutboxSink<'_> {
    /// Returns false if the notification has to be offered again later.
    pub(crate) async fn accept(&self, alert: &Alert) -> Result<bool, StoreError> {
        let payload = alert.payload.to_string();
        let notification = self.notification(alert, &payload);
        let mut is_held = false;
        match alert.event {
            AlertEvent::Success => self.enqueue(alert.event, &notification, &destinations(self.job)).await?,
            AlertEvent::Recovery => self.recover(&notification).await?,
            problem => is_held = self.open(problem, &notification).await?,
        }
        // The other events already have their own log entries.
        if matches!(alert.event, AlertEvent::TooLong | AlertEvent::TooShort) {
            self.store.queue_notification(&notification).await?;
        }
        // The caller offers a held alert about a run again for as long as its problem lasts.
        Ok(!(is_held && alert.event.concerns_one_run()))
    }

    /// Takes a failure of a series that has been reported.
    pub(crate) async fn accept_further_failure(&self, alert: &Alert) -> Result<(), StoreError> {
        let payload = alert.payload.to_string();
        let failure = self.notification(alert, &payload);
        let name = row_name(&failure);
        let rows = self.store.incident_rows(Some(&name)).await?;
        for destination in destinations(self.job).iter().filter(|it| self.selects(it, alert.event) == Some(true)) {
            let failure = NewNotification { destination, payload: &self.payload_for(destination, &payload), ..failure };
            let Some(&IncidentRow { is_muted, .. }) = rows.first() else {
                // An earlier release has sent the first alert, unless a review has just closed the incident.
                self.store.adopt_reported_incident(&name, &failure).await?;
                continue;
            };
            let is_due = match rows.iter().find(|row| row.destination == *destination) {
                // An `overdue` that a mute has held back must not be lost.
                Some(row) if row.is_held => row.event == failure.event,
                Some(row) => is_muted || Incident::of(row).repeats_failure(reminders(destination, self.webhooks)),
                None => true,
            };
            if is_due {
                self.raise(alert.event, &failure, is_muted).await?;
            } else {
                // Only a rerun of the latest failure closes the incident, so a reminder has to name that one.
                self.store.update_incident_facts(&name, &failure).await?;
            }
        }
        Ok(())
    }

    /// Closes the incidents about earlier runs, except for the problems that this success has too.
    pub(crate) async fn close_run_incidents(&self, success: &RunRow, its_own: &[Alert]) -> Result<(), StoreError> {
        let is_absent = |event: &AlertEvent| event.concerns_one_run() && its_own.iter().all(|it| it.event != *event);
        let problem = |kind: &str| JobProblem::new(kind, &success.job, success.target.as_str());
        let names =
            Vec::from_iter(AlertEvent::ALL.into_iter().filter(is_absent).map(|it| problem(it.as_str()).row_name()));
        let mut rows = self.store.rows_of_incidents(&Vec::from_iter(names.iter().map(String::as_str))).await?;
        rows.retain(|row| row.event != AlertEvent::Recovery.as_str());
        rows.sort_by(|a, b| a.name.cmp(&b.name));
        for rows in rows.chunk_by(|a, b| a.name == b.name) {
            if self.is_ended_by(&rows[0], success).await? {
                let recovery = Alert::success_without(problem(&rows[0].name), success);
                self.close(rows.to_vec(), &self.notification(&recovery, &recovery.payload.to_string())).await?;
            }
        }
        Ok(())
    }
}
