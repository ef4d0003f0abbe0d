use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use sqlx::postgres::PgRow;

use super::decode::column;
use super::runs::millis;
use super::{PostgresStore, sql};
use crate::store::{Silence, Silences, StoreError, Telling, Watched};
use crate::trigger::Target;

#[async_trait]
impl Silences for PostgresStore {
    async fn watch(&self, watched: &[Watched]) -> Result<(), StoreError> {
        let mut call = self.work.call("register overdue-job alerts").await?;
        // Most schedules have no overdue-job alerts. Avoid sending thousands of job names in that case.
        if watched.iter().all(|watched| watched.alert_after.is_none()) {
            let (begun, found) = self.begun(call, self.query(sql::ANY_SILENCE)).await?;
            if found.is_empty() {
                begun.done();
                return Ok(());
            }
            call = begun;
        }
        let query = self
            .query(sql::WATCH)
            .bind(watched.iter().map(|watched| watched.job.as_str()).collect::<Vec<_>>())
            .bind(watched.iter().map(|watched| watched.target.as_str()).collect::<Vec<_>>())
            .bind(watched.iter().map(|watched| watched.alert_after.map(millis)).collect::<Vec<_>>());
        self.all(call, query).await?;
        Ok(())
    }

    async fn silences(&self) -> Result<Vec<Silence>, StoreError> {
        let call = self.work.call("check for overdue jobs").await?;
        self.all(call, self.query(sql::SILENCES)).await?.iter().map(silence).collect()
    }

    async fn start_alert(&self, telling: &Telling, seen: &Silence, lasts: Duration) -> Result<bool, StoreError> {
        let call = self.work.call("claim an overdue-job alert").await?;
        let query = self
            .query(sql::START_ALERT)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller)
            .bind(millis(lasts))
            .bind(seen.since)
            .bind(seen.told_for);
        Ok(!self.all(call, query).await?.is_empty())
    }

    async fn stop_alert(&self, telling: &Telling, told_for: Option<DateTime<Utc>>) -> Result<bool, StoreError> {
        let call = self.work.call("record an overdue-job alert").await?;
        let query = self
            .query(sql::STOP_ALERT)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller)
            .bind(told_for);
        Ok(!self.all(call, query).await?.is_empty())
    }
}

fn silence(row: &PgRow) -> Result<Silence, StoreError> {
    let ms = |name| column::<i64>(row, name).map(|ms| Duration::from_millis(u64::try_from(ms).unwrap_or_default()));
    Ok(Silence {
        job: column(row, "job")?,
        target: Target::from_column(column::<String>(row, "target")?),
        alert_after: ms("alert_after_ms")?,
        since: column(row, "since")?,
        last_success: column(row, "last_success")?,
        quiet: ms("quiet_ms")?,
        is_paused: column(row, "is_paused")?,
        told_for: column(row, "told_for")?,
        is_being_told: column(row, "is_being_told")?,
        recovery_was_told: column(row, "recovery_was_told")?,
    })
}
