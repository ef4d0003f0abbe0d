//! Cancellations, manual triggers and the poll that finds them.

use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::encoding::timestamp;
use super::{SqliteStore, Statement, sql};
use crate::fleet::{HostName, InstanceId};
use crate::job::JobName;
use crate::store::activity::NewEntry;
use crate::store::manual::{StoredStart, parameters_json, stored_start};
use crate::store::requests::Polled;
use crate::store::rows::{self, Row, column, millis};
use crate::store::{
    Cancel, CancelOutcome, CancelledStart, Listener, ManualRequest, MissedStart, OpenStart, StartedBy, StoreError,
};
use crate::trigger::{Origin, RequestOutcome, RunId, RunState};

impl SqliteStore {
    pub async fn request_cancel(&self, run: RunId, cancel: &Cancel) -> Result<CancelOutcome, StoreError> {
        let mut transaction = self.begin("request cancellation of a run").await?;
        let Some(row) = transaction.optional(sqlx::query(sql::RUN_TO_CANCEL).bind(run.to_string())).await? else {
            return transaction.commit_and_return(CancelOutcome::Unknown).await;
        };
        let now = timestamp(row.time("now")?);
        let state = column::<RunState>(&row, "state")?;
        let outcome = match state {
            RunState::Waiting => {
                let query = sqlx::query(sql::CANCEL_WAITING).bind(run.to_string()).bind(cancel.describe()).bind(now);
                transaction.all(query).await?;
                CancelOutcome::Cancelled
            }
            RunState::Claimed | RunState::Running => {
                let query = sqlx::query(sql::REQUEST_CANCEL)
                    .bind(Uuid::now_v7().to_string())
                    .bind(column::<String>(&row, "job")?)
                    .bind(run.to_string())
                    .bind(&cancel.by)
                    .bind(now)
                    .bind(&cancel.reason);
                transaction.all(query).await?;
                CancelOutcome::Asked
            }
            over => return transaction.commit_and_return(CancelOutcome::Over(over)).await,
        };
        transaction.record(&NewEntry::of_cancel(run, cancel)).await?;
        transaction.commit_and_return(outcome).await.inspect(|_| self.new_request.send())
    }

    pub async fn poll(&self, instance: InstanceId, for_stuck: bool) -> Result<Polled, StoreError> {
        let query = sqlx::query(sql::PENDING_REQUESTS).bind(instance.to_string());
        let (mut pending, windows) = rows::pending_requests(&self.fetch_all("check for requests", query).await?)?;
        if for_stuck {
            let stuck = self.find_stuck_runs("check for stuck runs").await?;
            pending.runs_are_stuck |= stuck.lost || stuck.overdue || stuck.has_cleanups;
        }
        Ok((pending, windows))
    }

    pub async fn listen(&self) -> Result<Option<Listener>, StoreError> {
        Ok(None)
    }

    pub async fn notify_of_waiting(&self) -> Result<(), StoreError> {
        Ok(())
    }

    pub async fn stirred(&self) {
        std::future::pending().await
    }

    pub async fn answer_request(
        &self,
        request: Uuid,
        by: InstanceId,
        outcome: RequestOutcome,
    ) -> Result<bool, StoreError> {
        let query =
            sqlx::query(sql::ANSWER_REQUEST).bind(request.to_string()).bind(by.to_string()).bind(outcome.as_str());
        self.write_one("record a request's outcome", query).await
    }
}

impl SqliteStore {
    pub async fn request_start(&self, start: &ManualRequest) -> Result<DateTime<Utc>, StoreError> {
        let mut transaction = self.begin("request a run").await?;
        let at = transaction.one(insert_request(start)).await?.time("at")?;
        transaction.record(&NewEntry::of_request(start)).await?;
        transaction.commit_and_return(at).await.inspect(|_| self.new_request.send())
    }

    pub async fn open_starts(&self) -> Result<Vec<OpenStart>, StoreError> {
        self.fetch_map("check for manual triggers", sqlx::query(sql::OPEN_STARTS), rows::open_start).await
    }

    pub async fn miss_start(&self, missed: &MissedStart, by: InstanceId) -> Result<bool, StoreError> {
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
        transaction.commit_and_return(is_missed).await
    }

    pub async fn cancel_start(&self, cancelled: &CancelledStart) -> Result<bool, StoreError> {
        let mut transaction = self.begin("cancel a manual trigger").await?;
        let close = sqlx::query(sql::WITHDRAW_START).bind(cancelled.request.to_string());
        let mut is_cancelled = transaction.optional(close).await?.is_some();
        if is_cancelled {
            let query = sqlx::query(sql::CANCEL_START)
                .bind(cancelled.request.to_string())
                .bind(cancelled.run.to_string())
                .bind(cancelled.target.as_str())
                .bind(cancelled.cancel.describe())
                .bind(cancelled.resource.as_str());
            is_cancelled = transaction.optional(query).await?.is_some();
        }
        if is_cancelled {
            transaction.record(&NewEntry::of_cancel(cancelled.run, &cancelled.cancel)).await?;
        }
        transaction.commit_and_return(is_cancelled).await
    }

    pub async fn run_of_start(
        &self,
        job: &JobName,
        at: DateTime<Utc>,
        request: Uuid,
    ) -> Result<Option<RunId>, StoreError> {
        let query = sqlx::query(sql::RUN_OF_START).bind(job.as_str()).bind(timestamp(at)).bind(request.to_string());
        self.fetch_all("look up a requested run", query).await?.first().map(|row| column(row, "id")).transpose()
    }

    pub async fn started_by(&self, origin: &Origin) -> Result<Option<StartedBy>, StoreError> {
        let query = sqlx::query(sql::STARTED_BY).bind(origin.as_str());
        let rows = self.fetch_all("read who requested a run", query).await?;
        rows.first().map(rows::started_by).transpose()
    }
}

impl SqliteStore {
    pub async fn request_starts_once(
        &self,
        first: &ManualRequest,
        others: &[(Uuid, Option<HostName>)],
        receipt: &str,
    ) -> Result<Option<DateTime<Utc>>, StoreError> {
        let id = first.request.to_string();
        let mut transaction = self.begin("request a run").await?;
        if transaction.optional(sqlx::query(sql::STORED_START).bind(&id)).await?.is_some() {
            return transaction.commit_and_return(None).await;
        }
        let at = column(rows::first(&transaction.all(insert_request(first)).await?)?, "at")?;
        transaction.all(sqlx::query(sql::SET_RECEIPT).bind(&id).bind(receipt)).await?;
        for (copy, host) in others {
            let host = host.as_ref().map(HostName::as_str);
            transaction.all(sqlx::query(sql::COPY_START).bind(&id).bind(copy.to_string()).bind(host)).await?;
        }
        transaction.record(&NewEntry::of_submission(first, others.len())).await?;
        transaction.commit_and_return(Some(at)).await.inspect(|_| self.new_request.send())
    }

    pub async fn stored_start(&self, request: Uuid) -> Result<Option<StoredStart>, StoreError> {
        let query = sqlx::query(sql::STORED_START).bind(request.to_string());
        Ok(self.fetch_map("read a request", query, stored_start).await?.pop())
    }

    pub async fn requested(&self) {
        #[cfg(test)]
        if self.work.link.is_simulated() {
            return std::future::pending().await;
        }
        if self.new_request.received().await.is_err() {
            std::future::pending().await
        }
    }
}

fn insert_request(start: &ManualRequest) -> Statement<'_> {
    sqlx::query(sql::REQUEST_START)
        .bind(start.request.to_string())
        .bind(start.job.as_str())
        .bind(start.host.as_ref().map(|host| host.as_str().to_owned()))
        .bind(&start.by)
        .bind(&start.reason)
        .bind(start.even_if_paused)
        .bind(parameters_json(&start.manual))
        .bind(start.manual.rerun_of.map(|original| original.run.to_string()))
        .bind(start.manual.rerun_of.map(|original| timestamp(original.scheduled_at)))
        .bind(start.at.map(timestamp))
}
