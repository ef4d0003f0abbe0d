use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use sqlx::sqlite::SqliteRow;

use super::decode::{column, instant, optional_instant, text};
use super::runs::millis;
use super::{SqliteStore, all, sql};
use crate::store::{Silence, Silences, StoreError, Telling, Watched};
use crate::trigger::Target;

#[async_trait]
impl Silences for SqliteStore {
    async fn watch(&self, watched: &[Watched]) -> Result<(), StoreError> {
        let listed = |watched: &Watched| {
            let (job, target) = (watched.job.as_str().to_owned(), watched.target.as_str().to_owned());
            (job, target, watched.alert_after.map(millis))
        };
        let listed: Vec<_> = watched.iter().map(listed).collect();
        let listed = serde_json::to_string(&listed).expect("strings and numbers serialize to JSON");
        let mut transaction = self.begin("register overdue-job alerts").await?;
        for statement in [sql::WATCH, sql::WATCH_NO_MORE] {
            transaction.all(sqlx::query(statement).bind(listed.clone())).await?;
        }
        transaction.commit().await
    }

    async fn silences(&self) -> Result<Vec<Silence>, StoreError> {
        let call = self.work.call("check for overdue jobs").await?;
        all(call, sqlx::query(sql::SILENCES)).await?.iter().map(silence).collect()
    }

    async fn start_alert(&self, telling: &Telling, seen: &Silence, lasts: Duration) -> Result<bool, StoreError> {
        let mut transaction = self.begin("claim an overdue-job alert").await?;
        let query = sqlx::query(sql::START_ALERT)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller.to_string())
            .bind(millis(lasts))
            .bind(text(seen.since))
            .bind(seen.told_for.map(text));
        let started = transaction.optional(query).await?.is_some();
        transaction.commit().await?;
        Ok(started)
    }

    async fn stop_alert(&self, telling: &Telling, told_for: Option<DateTime<Utc>>) -> Result<bool, StoreError> {
        let mut transaction = self.begin("record an overdue-job alert").await?;
        let query = sqlx::query(sql::STOP_ALERT)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller.to_string())
            .bind(told_for.map(text));
        let stopped = transaction.optional(query).await?.is_some();
        transaction.commit().await?;
        Ok(stopped)
    }
}

fn silence(row: &SqliteRow) -> Result<Silence, StoreError> {
    let ms = |name| column::<i64>(row, name).map(|ms| Duration::from_millis(u64::try_from(ms).unwrap_or_default()));
    Ok(Silence {
        job: column(row, "job")?,
        target: Target::from_column(column::<String>(row, "target")?),
        alert_after: ms("alert_after_ms")?,
        since: instant(row, "since")?,
        last_success: optional_instant(row, "last_success")?,
        quiet: ms("quiet_ms")?,
        is_paused: column(row, "is_paused")?,
        told_for: optional_instant(row, "told_for")?,
        is_being_told: column(row, "is_being_told")?,
        recovery_was_told: column(row, "recovery_was_told")?,
    })
}
