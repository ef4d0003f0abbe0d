//! Queues a job's notifications for each of its destinations.

use std::time::Duration;

use crate::job::webhook::Webhooks;
use crate::job::{AlertEvent, TypedJob};
use crate::run::{Alert, AlertSink};
use crate::store::StoreError;
use crate::store::outbox::{Destination, NewNotification, Outbox};

pub(in crate::daemon) struct OutboxSink<'a> {
    pub outbox: &'a dyn Outbox,
    pub job: &'a TypedJob,
    pub webhooks: &'a Webhooks,
}

impl OutboxSink<'_> {
    fn destinations(&self, event: AlertEvent) -> Vec<Destination> {
        let mut names = self.job.keys().notify.clone();
        names.retain(|name| self.webhooks.get(name).is_some_and(|webhook| webhook.wants(event)));
        let command = self.job.command_for(event).map(|_| Destination::Command);
        // The other events already have their own log entries.
        let log = matches!(event, AlertEvent::TooLong | AlertEvent::TooShort).then_some(Destination::Log);
        names.into_iter().map(Destination::Webhook).chain(command).chain(log).collect()
    }
}

impl AlertSink for OutboxSink<'_> {
    /// Queueing is idempotent, so it does no harm if the lease ends early.
    const LEASE: Duration = Duration::from_secs(10);

    async fn accept(&self, alert: &Alert) -> Result<bool, StoreError> {
        let Alert { id, event, target, host, payload } = alert;
        for destination in &self.destinations(*event) {
            let (job, event, payload, host) =
                (self.job.name.as_str(), event.as_str(), &payload.to_string(), host.as_deref());
            self.outbox.enqueue(&NewNotification { id, job, target, destination, event, payload, host }).await?;
        }
        Ok(true)
    }
}
