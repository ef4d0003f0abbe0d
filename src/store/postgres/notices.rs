use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use sqlx::postgres::PgRow;

use super::decode::{column, optional_run_id, word};
use super::rows::run_row;
use super::runs::millis;
use super::{PostgresStore, sql};
use crate::store::{EndOf, Notices, Standing, StoreError, Telling, Told};
use crate::trigger::{MissedReason, RunState};

#[async_trait]
impl Notices for PostgresStore {
    async fn standing(&self, end: &EndOf) -> Result<Option<Standing>, StoreError> {
        let call = self.work.call("read a job's notification state").await?;
        let (at, origin, from) = match end {
            EndOf::Trigger(trigger) => (trigger.scheduled_at, Some(trigger.origin.as_str()), None),
            EndOf::Range { from, to, .. } => (*to, None, Some(*from)),
        };
        let query = self
            .query(sql::STANDING)
            .bind(end.job().as_str())
            .bind(end.target().as_str())
            .bind(at)
            .bind(origin)
            .bind(from)
            .bind(MissedReason::failures());
        self.all(call, query).await?.first().map(standing).transpose()
    }

    async fn start_telling(&self, telling: &Telling, told: Told, lasts: Duration) -> Result<bool, StoreError> {
        let call = self.work.call("claim a notification").await?;
        let query = self
            .query(sql::START_TELLING)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller)
            .bind(millis(lasts))
            .bind(told.through);
        Ok(!self.all(call, query).await?.is_empty())
    }

    async fn stop_telling(&self, telling: &Telling, told: Option<Told>) -> Result<bool, StoreError> {
        let call = self.work.call("record a notification").await?;
        let query = self
            .query(sql::STOP_TELLING)
            .bind(telling.job.as_str())
            .bind(telling.target.as_str())
            .bind(telling.teller)
            .bind(told.and_then(|told| told.through))
            .bind(told.map(|told| told.recovery_due));
        Ok(!self.all(call, query).await?.is_empty())
    }
}

fn standing(row: &PgRow) -> Result<Standing, StoreError> {
    let through: Option<DateTime<Utc>> = column(row, "through")?;
    Ok(Standing {
        run: optional_run_id(row, "id")?.map(|_| run_row(row)).transpose()?,
        state: word(row, "own_state", RunState::from_column)?,
        ended_at: column(row, "own_ended")?,
        failures: u64::try_from(column::<i64>(row, "failures")?).unwrap_or_default(),
        last_success: column(row, "last_success")?,
        told: Told { through, recovery_due: column(row, "recovery_due")? },
        is_being_told: column(row, "is_being_told")?,
    })
}
