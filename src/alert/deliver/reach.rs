//! Finds out whether an alert about the cluster would reach anyone.

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::alert::LocalAlerts;
use crate::alert::incident::ClusterProblem;
use crate::config::ReloadableSettings;
use crate::job::{AlertEvent, CLUSTER};
use crate::operator::health::Kind;
use crate::store::outbox::Destination;
use crate::store::{Store, StoreError};

/// The webhooks of `[daemon] notify` to which the outbox has long been unable to deliver.
#[derive(Debug, Default)]
pub(crate) struct FailingWebhooks(BTreeSet<String>);

fn patience(settings: &ReloadableSettings) -> Duration {
    Kind::Undelivered.alert_delay(settings.alerts.after).unwrap_or_default()
}

impl FailingWebhooks {
    /// Cancel safe.
    pub(crate) async fn read(
        outbox: &Store,
        settings: &ReloadableSettings,
        now: DateTime<Utc>,
    ) -> Result<Self, StoreError> {
        let mut queues = outbox.undelivered().await?;
        queues.retain(|queue| queue.error.is_some());
        if queues.is_empty() {
            return Ok(Self::default());
        }
        let told = outbox.incident_rows(Some(&ClusterProblem::Problem(Kind::Undelivered, "").name())).await?;
        let is_failing = |name: &&String| {
            let destination = Destination::Webhook((*name).clone());
            let own = || queues.iter().filter(|queue| queue.destination == destination);
            // A webhook that has since accepted the alert about undelivered alerts refuses only some.
            let takes_it = settings.webhooks.get(*name).is_some_and(|webhook| webhook.wants(AlertEvent::Problem))
                && own().all(|queue| queue.job != CLUSTER);
            let accepted = told.iter().find(|row| takes_it && row.destination == destination && !row.is_undelivered);
            let since_accepted = accepted.and_then(|row| row.since_sent).unwrap_or(Duration::MAX);
            let mut ages =
                own().filter(|queue| !queue.is_abandoned).filter_map(|queue| (now - queue.since).to_std().ok());
            ages.any(|age| (patience(settings)..since_accepted).contains(&age))
        };
        Ok(Self(settings.alerts.notify.iter().filter(is_failing).cloned().collect()))
    }

    /// Whether there are webhooks, and each fails for the outbox or for this host's own alerts.
    pub(crate) fn are_all(&self, local: &LocalAlerts, settings: &ReloadableSettings) -> bool {
        let failing = &self.0 | &local.failing_webhooks(Utc::now() - patience(settings));
        !settings.alerts.notify.is_empty() && settings.alerts.notify.is_subset(&failing)
    }
}
