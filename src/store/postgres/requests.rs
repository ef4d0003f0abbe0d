use async_trait::async_trait;
use sqlx::postgres::PgRow;
use uuid::Uuid;

use super::decode::{column, malformed, optional_run_id, run_id, word};
use super::drains::host_drain;
use super::starts::open_start;
use super::{PostgresStore, sql};
use crate::fleet::InstanceId;
use crate::store::requests::{Kind, add, asked};
use crate::store::{AskedFor, Cancel, CancelAsked, Listener, Notified, OpenCancel, Requests, StoreError};
use crate::trigger::{RequestOutcome, RunId, RunState};

#[async_trait]
impl Requests for PostgresStore {
    async fn request_cancel(&self, run: RunId, cancel: &Cancel) -> Result<CancelAsked, StoreError> {
        let call = self.work.call("request cancellation of a run").await?;
        let query = self
            .query(sql::REQUEST_CANCEL)
            .bind(*run.as_uuid())
            .bind(Uuid::now_v7())
            .bind(&cancel.by)
            .bind(&cancel.reason)
            .bind(cancel.in_words());
        let (call, rows) = self.begun(call, query).await?;
        self.notify_after(call, Notified::Asked).await;
        let row = rows.first().ok_or_else(|| malformed("the query returned no rows"))?;
        let outcome: String = column(row, "outcome")?;
        Ok(match outcome.as_str() {
            "asked" => CancelAsked::Asked,
            "cancelled" => CancelAsked::Cancelled,
            "over" => CancelAsked::Over(word(row, "state", RunState::from_column)?),
            "unknown" => CancelAsked::Unknown,
            other => return Err(malformed(format!("column outcome has the unexpected value {other:?}"))),
        })
    }

    async fn asked_for(&self, of: InstanceId, for_stuck: bool) -> Result<AskedFor, StoreError> {
        let call = self.work.call("check for requests").await?;
        let query = self.query(sql::ASKED_FOR).bind(*of.as_uuid()).bind(for_stuck);
        read_asked_for(&self.all(call, query).await?)
    }

    async fn listen(&self) -> Result<Option<Box<dyn Listener>>, StoreError> {
        self.begin_listening().await
    }

    async fn notify_of_waiting(&self) -> Result<(), StoreError> {
        let call = self.work.call("notify hosts of waiting runs").await?;
        self.notify(call, Notified::RunsWait).await
    }

    async fn stirred(&self) {
        self.stirred.notified().await;
    }

    async fn open_cancels(&self, instance: InstanceId) -> Result<Vec<OpenCancel>, StoreError> {
        let call = self.work.call("check for requests").await?;
        let query = self.query(sql::OPEN_CANCELS).bind(*instance.as_uuid());
        self.all(call, query).await?.iter().map(open_cancel).collect()
    }

    async fn answer_request(&self, request: Uuid, by: InstanceId, outcome: RequestOutcome) -> Result<bool, StoreError> {
        let call = self.work.call("record a request's outcome").await?;
        let query = self.query(sql::ANSWER_REQUEST).bind(request).bind(*by.as_uuid()).bind(outcome.as_str());
        Ok(!self.all(call, query).await?.is_empty())
    }
}

/// Decodes the rows of `PENDING_REQUESTS`, skipping unreadable requests.
pub(super) fn read_asked_for(rows: &[PgRow]) -> Result<AskedFor, StoreError> {
    let mut asked_for = AskedFor::default();
    for row in rows {
        match word(row, "what", Kind::from_column)? {
            Kind::Cancel => add(&mut asked_for.cancels, open_cancel(row)),
            Kind::Start => add(&mut asked_for.starts, open_start(row)),
            Kind::Drain => add(&mut asked_for.drains, host_drain(row)),
            Kind::Waiting => asked_for.runs_wait = true,
            Kind::Stuck => asked_for.runs_are_stuck = true,
        }
    }
    Ok(asked_for)
}

fn open_cancel(row: &PgRow) -> Result<OpenCancel, StoreError> {
    Ok(OpenCancel {
        request: column(row, "id")?,
        run: run_id(row, "run")?,
        asked: asked(
            column(row, "made_by")?,
            column(row, "reason")?,
            optional_run_id(row, "replaced_by")?,
            column(row, "forced")?,
        ),
    })
}
