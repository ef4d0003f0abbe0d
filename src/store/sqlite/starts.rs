use async_trait::async_trait;
use chrono::{DateTime, Utc};
use sqlx::sqlite::SqliteRow;
use uuid::Uuid;

use super::decode::{column, instant, run_id, text, uuid};
use super::rows::particulars;
use super::runs::millis;
use super::{SqliteStore, all, sql};
use crate::fleet::InstanceId;
use crate::job::JobName;
use crate::store::starts::{host, parameters_json};
use crate::store::{CancelledStart, MissedStart, OpenStart, StartWish, StartedBy, Starts, StoreError};
use crate::trigger::{Origin, RunId};

#[async_trait]
impl Starts for SqliteStore {
    async fn request_start(&self, wish: &StartWish) -> Result<DateTime<Utc>, StoreError> {
        let mut transaction = self.begin("request a run").await?;
        let query = sqlx::query(sql::REQUEST_START)
            .bind(wish.request.to_string())
            .bind(wish.job.as_str())
            .bind(wish.host.as_ref().map(|host| host.as_str().to_owned()))
            .bind(wish.by.clone())
            .bind(wish.reason.clone())
            .bind(wish.even_if_paused)
            .bind(parameters_json(&wish.particulars))
            .bind(wish.particulars.rerun_of.map(|of| of.run.to_string()))
            .bind(wish.particulars.rerun_of.map(|of| text(of.scheduled_at)))
            .bind(wish.at.map(text));
        let at = instant(&transaction.one(query).await?, "at")?;
        transaction.commit().await?;
        Ok(at)
    }

    async fn open_starts(&self) -> Result<Vec<OpenStart>, StoreError> {
        let call = self.work.call("check for manual triggers").await?;
        all(call, sqlx::query(sql::OPEN_STARTS)).await?.iter().map(open_start).collect()
    }

    async fn miss_start(&self, missed: &MissedStart, by: InstanceId) -> Result<bool, StoreError> {
        let mut transaction = self.begin("close a manual trigger").await?;
        let close = sqlx::query(sql::CLOSE_START).bind(missed.request.to_string()).bind(by.to_string());
        let mut is_missed = transaction.optional(close).await?.is_some();
        if is_missed {
            let query = sqlx::query(sql::MISS_START)
                .bind(missed.request.to_string())
                .bind(missed.run.to_string())
                .bind(missed.trigger.target.as_str())
                .bind(missed.reason.as_str())
                .bind(missed.resource.as_str())
                .bind(millis(missed.start_deadline));
            is_missed = transaction.optional(query).await?.is_some();
        }
        transaction.commit().await?;
        Ok(is_missed)
    }

    async fn cancel_start(&self, cancelled: &CancelledStart) -> Result<bool, StoreError> {
        let mut transaction = self.begin("cancel a manual trigger").await?;
        let close = sqlx::query(sql::WITHDRAW_START).bind(cancelled.request.to_string());
        let mut is_cancelled = transaction.optional(close).await?.is_some();
        if is_cancelled {
            let query = sqlx::query(sql::CANCEL_START)
                .bind(cancelled.request.to_string())
                .bind(cancelled.run.to_string())
                .bind(cancelled.target.as_str())
                .bind(cancelled.cancel.in_words())
                .bind(cancelled.resource.as_str());
            is_cancelled = transaction.optional(query).await?.is_some();
        }
        transaction.commit().await?;
        Ok(is_cancelled)
    }

    async fn run_of_start(&self, job: &JobName, at: DateTime<Utc>, request: Uuid) -> Result<Option<RunId>, StoreError> {
        let call = self.work.call("look up a requested run").await?;
        let query = sqlx::query(sql::RUN_OF_START).bind(job.as_str()).bind(text(at)).bind(request.to_string());
        all(call, query).await?.first().map(|row| run_id(row, "id")).transpose()
    }

    async fn started_by(&self, origin: &Origin) -> Result<Option<StartedBy>, StoreError> {
        let call = self.work.call("read who requested a run").await?;
        let rows = all(call, sqlx::query(sql::STARTED_BY).bind(origin.as_str())).await?;
        rows.first().map(started_by).transpose()
    }
}

pub(super) fn open_start(row: &SqliteRow) -> Result<OpenStart, StoreError> {
    let StartedBy { by, reason, particulars } = started_by(row)?;
    Ok(OpenStart {
        request: uuid(column(row, "id")?)?,
        job: column(row, "job")?,
        host: host(column(row, "host")?)?,
        made_at: instant(row, "made_at")?,
        at: instant(row, "at")?,
        by,
        reason,
        particulars,
    })
}

fn started_by(row: &SqliteRow) -> Result<StartedBy, StoreError> {
    let by: Option<String> = column(row, "made_by")?;
    Ok(StartedBy { by: by.unwrap_or_default(), reason: column(row, "reason")?, particulars: particulars(row)? })
}
