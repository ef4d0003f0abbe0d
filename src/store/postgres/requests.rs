//! Cancellations, manual triggers and the poll that finds them.

use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::activity::if_outcome;
use super::{PostgresStore, Statement, sql};
use crate::fleet::{HostName, InstanceId};
use crate::job::JobName;
use crate::store::activity::NewEntry;
use crate::store::backend::Access;
use crate::store::manual::{StoredStart, parameters_json, stored_start};
use crate::store::requests::Polled;
use crate::store::rows::{self, column, millis};
use crate::store::{
    Cancel, CancelOutcome, CancelledStart, Listener, ManualRequest, MissedStart, Notified, OpenStart, StartedBy,
    StoreError,
};
use crate::trigger::{Origin, RequestOutcome, RunId};

impl PostgresStore {
    pub async fn request_cancel(&self, run: RunId, cancel: &Cancel) -> Result<CancelOutcome, StoreError> {
        let query = self
            .query(sql::REQUEST_CANCEL)
            .bind(*run.as_uuid())
            .bind(Uuid::now_v7())
            .bind(&cancel.by)
            .bind(&cancel.reason)
            .bind(cancel.describe());
        let entry_for = |rows: &[_]| if_outcome(rows, &["asked", "cancelled"], NewEntry::of_cancel(run, cancel));
        let rows =
            self.fetch_and_record("request cancellation of a run", Access::WriteAndNotify, query, entry_for).await?;
        let row = rows::first(&rows)?;
        Ok(match column(row, "outcome")? {
            "asked" => CancelOutcome::Asked,
            "cancelled" => CancelOutcome::Cancelled,
            "over" => CancelOutcome::Over(column(row, "state")?),
            "unknown" => CancelOutcome::Unknown,
            other => return Err(rows::unexpected("outcome", other)),
        })
    }

    pub async fn poll(&self, instance: InstanceId, for_stuck: bool) -> Result<Polled, StoreError> {
        let query = self.query(sql::PENDING_REQUESTS).bind(*instance.as_uuid()).bind(for_stuck);
        rows::pending_requests(&self.fetch_all("check for requests", query).await?)
    }

    pub async fn listen(&self) -> Result<Option<Listener>, StoreError> {
        self.start_listening().await
    }

    pub async fn notify_of_waiting(&self) -> Result<(), StoreError> {
        let call = self.work.call("notify hosts of waiting runs").await?;
        self.notify(call, Notified::RunsWait).await
    }

    pub async fn stirred(&self) {
        self.stirred.notified().await;
    }

    pub async fn answer_request(
        &self,
        request: Uuid,
        by: InstanceId,
        outcome: RequestOutcome,
    ) -> Result<bool, StoreError> {
        let query = self.query(sql::ANSWER_REQUEST).bind(request).bind(*by.as_uuid()).bind(outcome.as_str());
        Ok(!self.fetch_all("record a request's outcome", query).await?.is_empty())
    }
}

impl PostgresStore {
    pub async fn request_start(&self, start: &ManualRequest) -> Result<DateTime<Utc>, StoreError> {
        let query = self
            .query(sql::REQUEST_START)
            .bind(start.request)
            .bind(start.job.as_str())
            .bind(start.host.as_ref().map(HostName::as_str));
        let (query, entry) = (bind_details(query, start), NewEntry::of_request(start));
        let rows = self.fetch_and_record("request a run", Access::WriteAndNotify, query, |_| Ok(Some(entry))).await?;
        column(rows::first(&rows)?, "at")
    }

    pub async fn open_starts(&self) -> Result<Vec<OpenStart>, StoreError> {
        self.fetch_map("check for manual triggers", self.query(sql::OPEN_STARTS), rows::open_start).await
    }

    pub async fn miss_start(&self, missed: &MissedStart, by: InstanceId) -> Result<bool, StoreError> {
        let query = self
            .query(sql::MISS_START)
            .bind(missed.request)
            .bind(*by.as_uuid())
            .bind(*missed.run.as_uuid())
            .bind(missed.trigger.target.as_str())
            .bind(missed.reason.as_str())
            .bind(missed.resource.as_str())
            .bind(millis(missed.start_deadline));
        Ok(!self.fetch_all("close a manual trigger", query).await?.is_empty())
    }

    pub async fn cancel_start(&self, cancelled: &CancelledStart) -> Result<bool, StoreError> {
        let query = self
            .query(sql::CANCEL_START)
            .bind(cancelled.request)
            .bind(*cancelled.run.as_uuid())
            .bind(cancelled.target.as_str())
            .bind(cancelled.cancel.describe())
            .bind(cancelled.resource.as_str());
        let entry_for = |rows: &[_]| Ok(rows.first().map(|_| NewEntry::of_cancel(cancelled.run, &cancelled.cancel)));
        Ok(!self.fetch_and_record("cancel a manual trigger", Access::Write, query, entry_for).await?.is_empty())
    }

    pub async fn run_of_start(
        &self,
        job: &JobName,
        at: DateTime<Utc>,
        request: Uuid,
    ) -> Result<Option<RunId>, StoreError> {
        let query = self.query(sql::RUN_OF_START).bind(job.as_str()).bind(at).bind(request.to_string());
        self.fetch_all("look up a requested run", query).await?.first().map(|row| column(row, "id")).transpose()
    }

    pub async fn started_by(&self, origin: &Origin) -> Result<Option<StartedBy>, StoreError> {
        let Ok(request) = Uuid::parse_str(origin.as_str()) else { return Ok(None) };
        let rows = self.fetch_all("read who requested a run", self.query(sql::STARTED_BY).bind(request)).await?;
        rows.first().map(rows::started_by).transpose()
    }
}

impl PostgresStore {
    pub async fn request_starts_once(
        &self,
        first: &ManualRequest,
        others: &[(Uuid, Option<HostName>)],
        receipt: &str,
    ) -> Result<Option<DateTime<Utc>>, StoreError> {
        let copies = others.iter().map(|(id, host)| (*id, host.as_ref().map(HostName::as_str)));
        let (ids, hosts): (Vec<_>, Vec<_>) =
            std::iter::once((first.request, first.host.as_ref().map(HostName::as_str))).chain(copies).unzip();
        let query = self.query(sql::REQUEST_STARTS_ONCE).bind(ids).bind(first.job.as_str()).bind(hosts);
        let query = bind_details(query, first).bind(receipt);
        let entry_for = |rows: &[_]| Ok(rows.first().map(|_| NewEntry::of_submission(first, others.len())));
        let rows = self.fetch_and_record("request a run", Access::WriteAndNotify, query, entry_for).await?;
        rows.first().map(|row| column(row, "at")).transpose()
    }

    pub async fn stored_start(&self, request: Uuid) -> Result<Option<StoredStart>, StoreError> {
        let query = self.query(sql::STORED_START).bind(request);
        Ok(self.fetch_map("read a request", query, stored_start).await?.pop())
    }
}

/// Binds parameters 4 to 10 of the statements that insert requests.
fn bind_details<'q>(query: Statement<'q>, start: &ManualRequest) -> Statement<'q> {
    query
        .bind(&start.by)
        .bind(&start.reason)
        .bind(start.even_if_paused)
        .bind(parameters_json(&start.manual))
        .bind(start.manual.rerun_of.map(|original| *original.run.as_uuid()))
        .bind(start.manual.rerun_of.map(|original| original.scheduled_at))
        .bind(start.at)
}
