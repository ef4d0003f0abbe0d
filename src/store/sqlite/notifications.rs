//! Implements [`Notices`] and [`Silences`]: deciding which host sends a failure, recovery or overdue-job alert.

use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::encoding::{failures, json, timestamp};
use super::{SqliteStore, sql};
use crate::store::outbox::Outbox;
use crate::store::rows::{self, millis};
use crate::store::{
    Notices, NotificationLease, NotifiedState, OutcomeSubject, Silence, Silences, StoreError, TriggerOutcome,
    WatchedJob,
};

#[async_trait]
impl Notices for SqliteStore {
    fn outbox(&self) -> Option<&dyn Outbox> {
        Some(self)
    }

    async fn standing(&self, end: &OutcomeSubject) -> Result<Option<TriggerOutcome>, StoreError> {
        let (at, origin, from) = match end {
            OutcomeSubject::Trigger(trigger) => (trigger.scheduled_at, Some(trigger.origin.as_str()), None),
            OutcomeSubject::Range { from, to, .. } => (*to, None, Some(*from)),
        };
        let query = sqlx::query(sql::NOTIFICATION_STATE)
            .bind(end.job().as_str())
            .bind(end.target().as_str())
            .bind(timestamp(at))
            .bind(origin)
            .bind(from.map(timestamp))
            .bind(failures());
        let rows = self.fetch_all("read a job's notification state", query).await?;
        rows.first().map(rows::notification_state).transpose()
    }

    async fn start_telling(
        &self,
        telling: &NotificationLease,
        told: NotifiedState,
        lasts: Duration,
    ) -> Result<bool, StoreError> {
        let query = sqlx::query(sql::CLAIM_NOTIFICATION)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller.to_string())
            .bind(millis(lasts))
            .bind(told.through.map(timestamp));
        self.write("claim a notification", query).await
    }

    async fn stop_telling(&self, telling: &NotificationLease, told: Option<NotifiedState>) -> Result<bool, StoreError> {
        let query = sqlx::query(sql::RELEASE_NOTIFICATION)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller.to_string())
            .bind(told.and_then(|told| told.through).map(timestamp))
            .bind(told.map(|told| told.recovery_due));
        self.write("record a notification", query).await
    }
}

#[async_trait]
impl Silences for SqliteStore {
    async fn watch(&self, watched: &[WatchedJob]) -> Result<(), StoreError> {
        let entries = watched.iter().map(|it| (it.job.as_str(), it.target.as_str(), it.alert_after.map(millis)));
        let listed = json(&entries.collect::<Vec<_>>());
        let mut transaction = self.begin("register overdue-job alerts").await?;
        for statement in [sql::WATCH, sql::UNWATCH] {
            transaction.all(sqlx::query(statement).bind(listed.clone())).await?;
        }
        transaction.commit().await
    }

    async fn silences(&self) -> Result<Vec<Silence>, StoreError> {
        self.fetch_map("check for overdue jobs", sqlx::query(sql::ALERT_STATES), rows::alert_state).await
    }

    async fn start_alert(
        &self,
        telling: &NotificationLease,
        seen: &Silence,
        lasts: Duration,
    ) -> Result<bool, StoreError> {
        let query = sqlx::query(sql::CLAIM_ALERT)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller.to_string())
            .bind(millis(lasts))
            .bind(timestamp(seen.since))
            .bind(seen.told_for.map(timestamp));
        self.write("claim an overdue-job alert", query).await
    }

    async fn stop_alert(
        &self,
        telling: &NotificationLease,
        told_for: Option<DateTime<Utc>>,
    ) -> Result<bool, StoreError> {
        let query = sqlx::query(sql::RELEASE_ALERT)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller.to_string())
            .bind(told_for.map(timestamp));
        self.write("record an overdue-job alert", query).await
    }
}
