use std::time::Duration;

use async_trait::async_trait;
use sqlx::sqlite::SqliteRow;

use super::decode::{column, instant, optional_instant, optional_run_id, text, word};
use super::rows::run_row;
use super::runs::{failures, millis};
use super::{SqliteStore, all, sql};
use crate::store::{EndOf, Notices, Standing, StoreError, Telling, Told};
use crate::trigger::RunState;

#[async_trait]
impl Notices for SqliteStore {
    async fn standing(&self, end: &EndOf) -> Result<Option<Standing>, StoreError> {
        let call = self.work.call("read a job's notification state").await?;
        let (at, origin, from) = match end {
            EndOf::Trigger(trigger) => (trigger.scheduled_at, Some(trigger.origin.as_str()), None),
            EndOf::Range { from, to, .. } => (*to, None, Some(*from)),
        };
        let query = sqlx::query(sql::STANDING)
            .bind(end.job().as_str())
            .bind(end.target().as_str())
            .bind(text(at))
            .bind(origin)
            .bind(from.map(text))
            .bind(failures());
        all(call, query).await?.first().map(standing).transpose()
    }

    async fn start_telling(&self, telling: &Telling, told: Told, lasts: Duration) -> Result<bool, StoreError> {
        let mut transaction = self.begin("claim a notification").await?;
        let query = sqlx::query(sql::START_TELLING)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller.to_string())
            .bind(millis(lasts))
            .bind(told.through.map(text));
        let started = transaction.optional(query).await?.is_some();
        transaction.commit().await?;
        Ok(started)
    }

    async fn stop_telling(&self, telling: &Telling, told: Option<Told>) -> Result<bool, StoreError> {
        let mut transaction = self.begin("record a notification").await?;
        let query = sqlx::query(sql::STOP_TELLING)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller.to_string())
            .bind(told.and_then(|told| told.through).map(text))
            .bind(told.map(|told| told.recovery_due));
        let stopped = transaction.optional(query).await?.is_some();
        transaction.commit().await?;
        Ok(stopped)
    }
}

fn standing(row: &SqliteRow) -> Result<Standing, StoreError> {
    Ok(Standing {
        run: optional_run_id(row, "id")?.map(|_| run_row(row)).transpose()?,
        state: word(row, "own_state", RunState::from_column)?,
        ended_at: instant(row, "own_ended")?,
        failures: u64::try_from(column::<i64>(row, "failures")?).unwrap_or_default(),
        last_success: optional_instant(row, "last_success")?,
        told: Told { through: optional_instant(row, "through")?, recovery_due: column(row, "recovery_due")? },
        is_being_told: column(row, "is_being_told")?,
    })
}
