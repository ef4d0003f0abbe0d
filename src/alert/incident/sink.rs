//! Queues a job's notifications for each of its destinations, and records its incidents.
//!
//! The problems of a muted job are only recorded. `review/` sends those that outlast the mute.

use serde_json::Value;
use std::time::Duration;

use crate::alert::detect::report::AlertSink;
use crate::alert::message::Alert;
use crate::job::webhook::Webhooks;
use crate::job::{AlertEvent, TypedJob};
use crate::store::StoreError;
use crate::store::outbox::{Destination, NewNotification, Outbox};
use crate::trigger::Target;

pub(crate) struct OutboxSink<'a> {
    pub outbox: &'a dyn Outbox,
    pub job: &'a TypedJob,
    pub webhooks: &'a Webhooks,
}

/// The name of a job's rows in `incidents`. The last slash is always present, because a job's name can have one too.
pub(crate) fn incident_name(job: &str, target: &Target) -> String {
    format!("job/{job}/{}", target.as_str())
}

pub(crate) fn without_output(mut payload: Value) -> Value {
    if let Some(output) = payload.get_mut("output_tail") {
        *output = Value::Null;
    }
    payload
}

/// Returns the job's destinations, whichever events they select.
pub(crate) fn destinations(job: &TypedJob) -> Vec<Destination> {
    let command = job.command_for(AlertEvent::Failure).or_else(|| job.command_for(AlertEvent::Recovery));
    job.keys().notify.iter().cloned().map(Destination::Webhook).chain(command.map(|_| Destination::Command)).collect()
}

/// Returns whether a destination selects an event, or `None` if this host does not know the destination.
pub(crate) fn selects(
    destination: &Destination,
    event: AlertEvent,
    job: Option<&TypedJob>,
    webhooks: &Webhooks,
) -> Option<bool> {
    match destination {
        Destination::Webhook(name) => Some(webhooks.get(name)?.wants(event)),
        Destination::Command => job.filter(|job| job.notices.is_some()).map(|job| job.command_for(event).is_some()),
        _ => None,
    }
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
                self.outbox.enqueue(&NewNotification { destination, payload, ..*alert }).await?;
            }
        }
        Ok(())
    }

    async fn raise(&self, event: AlertEvent, alert: &NewNotification<'_>, run: &str) -> Result<(), StoreError> {
        let (destinations, is_muted) = (destinations(self.job), self.outbox.is_muted(&self.job.name).await?);
        let name = match event.concerns_one_run() {
            true if !is_muted => return self.enqueue(event, alert, &destinations).await,
            true => format!("{}/{run}", alert.event),
            false => incident_name(alert.job, alert.target),
        };
        for destination in &destinations {
            let is_wanted = self.selects(destination, event) == Some(true);
            let payload = &self.payload_for(destination, alert.payload);
            self.outbox.raise(&name, &NewNotification { destination, payload, ..*alert }, is_wanted, is_muted).await?;
        }
        Ok(())
    }

    /// Sends a recovery to the destinations that got the problem and to the job's current ones, unless a mute has hidden
    /// the whole incident.
    async fn recover(&self, recovery: &NewNotification<'_>) -> Result<(), StoreError> {
        let name = incident_name(recovery.job, recovery.target);
        let mut rows = self.outbox.incident_rows(Some(&name)).await?;
        if rows.is_empty() || rows.iter().any(|row| row.since_sent.is_some()) {
            let mut others = destinations(self.job);
            others.retain(|destination| rows.iter().all(|row| row.destination != *destination));
            self.enqueue(AlertEvent::Recovery, recovery, &others).await?;
        }
        while let Some(row) = rows.pop() {
            let payload = &self.payload_for(&row.destination, recovery.payload);
            let recovery = NewNotification { destination: &row.destination, payload, ..*recovery };
            let is_wanted =
                row.since_sent.map_or(Some(false), |_| self.selects(&row.destination, AlertEvent::Recovery));
            let Some(is_wanted) = is_wanted else {
                self.outbox.defer_recovery(&row, &recovery).await?;
                continue;
            };
            if !self.outbox.settle(&row, &recovery, is_wanted).await? {
                // Another host has just sent a reminder or a held alert.
                rows = self.outbox.incident_rows(Some(&name)).await?;
            }
        }
        Ok(())
    }
}

impl AlertSink for OutboxSink<'_> {
    /// Queueing is idempotent, so it does no harm if the lease ends early.
    const LEASE: Duration = Duration::from_secs(10);

    async fn accept(&self, alert: &Alert) -> Result<bool, StoreError> {
        let notification = NewNotification {
            id: &alert.id,
            job: self.job.name.as_str(),
            target: &alert.target,
            destination: &Destination::Log,
            event: alert.event.as_str(),
            payload: &alert.payload.to_string(),
            host: alert.host.as_deref(),
        };
        match alert.event {
            AlertEvent::Success => self.enqueue(alert.event, &notification, &destinations(self.job)).await?,
            AlertEvent::Recovery => self.recover(&notification).await?,
            problem => self.raise(problem, &notification, alert.payload["id"].as_str().unwrap_or_default()).await?,
        }
        // The other events already have their own log entries.
        if matches!(alert.event, AlertEvent::TooLong | AlertEvent::TooShort) {
            self.outbox.enqueue(&notification).await?;
        }
        Ok(true)
    }
}
