use async_trait::async_trait;
use chrono::{DateTime, Utc};
use sqlx::postgres::PgRow;
use uuid::Uuid;

use super::decode::{column, malformed, run_id};
use super::rows::particulars;
use super::runs::millis;
use super::{PostgresStore, sql};
use crate::fleet::{HostName, InstanceId};
use crate::job::JobName;
use crate::store::starts::{host, parameters_json};
use crate::store::{CancelledStart, MissedStart, Notified, OpenStart, StartWish, StartedBy, Starts, StoreError};
use crate::trigger::{Origin, RunId};

#[async_trait]
impl Starts for PostgresStore {
    async fn request_start(&self, wish: &StartWish) -> Result<DateTime<Utc>, StoreError> {
        let call = self.work.call("request a run").await?;
        let query = self
            .query(sql::REQUEST_START)
            .bind(wish.request)
            .bind(wish.job.as_str())
            .bind(wish.host.as_ref().map(HostName::as_str))
            .bind(&wish.by)
            .bind(&wish.reason)
            .bind(wish.even_if_paused)
            .bind(parameters_json(&wish.particulars))
            .bind(wish.particulars.rerun_of.map(|of| *of.run.as_uuid()))
            .bind(wish.particulars.rerun_of.map(|of| of.scheduled_at))
            .bind(wish.at);
        let (call, rows) = self.begun(call, query).await?;
        self.notify_after(call, Notified::Asked).await;
        column(rows.first().ok_or_else(|| malformed("the query returned no rows"))?, "at")
    }

    async fn open_starts(&self) -> Result<Vec<OpenStart>, StoreError> {
        let call = self.work.call("check for manual triggers").await?;
        self.all(call, self.query(sql::OPEN_STARTS)).await?.iter().map(open_start).collect()
    }

    async fn miss_start(&self, missed: &MissedStart, by: InstanceId) -> Result<bool, StoreError> {
        let call = self.work.call("close a manual trigger").await?;
        let query = self
            .query(sql::MISS_START)
            .bind(missed.request)
            .bind(*by.as_uuid())
            .bind(*missed.run.as_uuid())
            .bind(missed.trigger.target.as_str())
            .bind(missed.reason.as_str())
            .bind(missed.resource.as_str())
            .bind(millis(missed.start_deadline));
        Ok(!self.all(call, query).await?.is_empty())
    }

    async fn cancel_start(&self, cancelled: &CancelledStart) -> Result<bool, StoreError> {
        let call = self.work.call("cancel a manual trigger").await?;
        let query = self
            .query(sql::CANCEL_START)
            .bind(cancelled.request)
            .bind(*cancelled.run.as_uuid())
            .bind(cancelled.target.as_str())
            .bind(cancelled.cancel.in_words())
            .bind(cancelled.resource.as_str());
        Ok(!self.all(call, query).await?.is_empty())
    }

    async fn run_of_start(&self, job: &JobName, at: DateTime<Utc>, request: Uuid) -> Result<Option<RunId>, StoreError> {
        let call = self.work.call("look up a requested run").await?;
        let query = self.query(sql::RUN_OF_START).bind(job.as_str()).bind(at).bind(request.to_string());
        self.all(call, query).await?.first().map(|row| run_id(row, "id")).transpose()
    }

    async fn started_by(&self, origin: &Origin) -> Result<Option<StartedBy>, StoreError> {
        let Ok(request) = Uuid::parse_str(origin.as_str()) else { return Ok(None) };
        let call = self.work.call("read who requested a run").await?;
        let rows = self.all(call, self.query(sql::STARTED_BY).bind(request)).await?;
        rows.first().map(started_by).transpose()
    }
}

pub(super) fn open_start(row: &PgRow) -> Result<OpenStart, StoreError> {
    let StartedBy { by, reason, particulars } = started_by(row)?;
    Ok(OpenStart {
        request: column(row, "id")?,
        job: column(row, "job")?,
        host: host(column(row, "host")?)?,
        made_at: column(row, "made_at")?,
        at: column(row, "at")?,
        by,
        reason,
        particulars,
    })
}

fn started_by(row: &PgRow) -> Result<StartedBy, StoreError> {
    let by: Option<String> = column(row, "made_by")?;
    Ok(StartedBy { by: by.unwrap_or_default(), reason: column(row, "reason")?, particulars: particulars(row)? })
}
