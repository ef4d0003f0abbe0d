//! Implements [`Notices`] and [`Silences`]: deciding which host sends a failure, recovery or overdue-job alert.

use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::{PostgresStore, sql};
use crate::store::outbox::Outbox;
use crate::store::rows::{self, millis};
use crate::store::{
    Notices, NotificationLease, NotifiedState, OutcomeSubject, Silence, Silences, StoreError, TriggerOutcome,
    WatchedJob,
};
use crate::trigger::MissedReason;

#[async_trait]
impl Notices for PostgresStore {
    fn outbox(&self) -> Option<&dyn Outbox> {
        Some(self)
    }

    async fn standing(&self, end: &OutcomeSubject) -> Result<Option<TriggerOutcome>, StoreError> {
        let (at, origin, from) = match end {
            OutcomeSubject::Trigger(trigger) => (trigger.scheduled_at, Some(trigger.origin.as_str()), None),
            OutcomeSubject::Range { from, to, .. } => (*to, None, Some(*from)),
        };
        let query = self
            .query(sql::NOTIFICATION_STATE)
            .bind(end.job().as_str())
            .bind(end.target().as_str())
            .bind(at)
            .bind(origin)
            .bind(from)
            .bind(MissedReason::failures());
        let rows = self.fetch_all("read a job's notification state", query).await?;
        rows.first().map(rows::notification_state).transpose()
    }

    async fn start_telling(
        &self,
        telling: &NotificationLease,
        told: NotifiedState,
        lasts: Duration,
    ) -> Result<bool, StoreError> {
        let query = self
            .query(sql::CLAIM_NOTIFICATION)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller)
            .bind(millis(lasts))
            .bind(told.through);
        Ok(!self.fetch_all("claim a notification", query).await?.is_empty())
    }

    async fn stop_telling(&self, telling: &NotificationLease, told: Option<NotifiedState>) -> Result<bool, StoreError> {
        let query = self
            .query(sql::RELEASE_NOTIFICATION)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller)
            .bind(told.and_then(|told| told.through))
            .bind(told.map(|told| told.recovery_due));
        Ok(!self.fetch_all("record a notification", query).await?.is_empty())
    }
}

#[async_trait]
impl Silences for PostgresStore {
    async fn watch(&self, watched: &[WatchedJob]) -> Result<(), StoreError> {
        let mut call = self.work.call("register overdue-job alerts").await?;
        // Most schedules have no overdue-job alerts. Avoid sending thousands of job names in that case.
        if watched.iter().all(|watched| watched.alert_after.is_none()) {
            let (open_call, found) = self.run_first(call, self.query(sql::ANY_ALERT)).await?;
            if found.is_empty() {
                open_call.done();
                return Ok(());
            }
            call = open_call;
        }
        let query = self
            .query(sql::WATCH)
            .bind(watched.iter().map(|watched| watched.job.as_str()).collect::<Vec<_>>())
            .bind(watched.iter().map(|watched| watched.target.as_str()).collect::<Vec<_>>())
            .bind(watched.iter().map(|watched| watched.alert_after.map(millis)).collect::<Vec<_>>());
        self.run_last(call, query).await?;
        Ok(())
    }

    async fn silences(&self) -> Result<Vec<Silence>, StoreError> {
        self.fetch_map("check for overdue jobs", self.query(sql::ALERT_STATES), rows::alert_state).await
    }

    async fn start_alert(
        &self,
        telling: &NotificationLease,
        seen: &Silence,
        lasts: Duration,
    ) -> Result<bool, StoreError> {
        let query = self
            .query(sql::CLAIM_ALERT)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller)
            .bind(millis(lasts))
            .bind(seen.since)
            .bind(seen.told_for);
        Ok(!self.fetch_all("claim an overdue-job alert", query).await?.is_empty())
    }

    async fn stop_alert(
        &self,
        telling: &NotificationLease,
        told_for: Option<DateTime<Utc>>,
    ) -> Result<bool, StoreError> {
        let query = self
            .query(sql::RELEASE_ALERT)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller)
            .bind(told_for);
        Ok(!self.fetch_all("record an overdue-job alert", query).await?.is_empty())
    }
}
