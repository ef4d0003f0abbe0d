//! Implements [`Outbox`].

use std::time::Duration;

use async_trait::async_trait;

use super::PostgresStore;
use super::sql::outbox as sql;
use crate::store::StoreError;
use crate::store::outbox::{self, Destination, Leased, NewNotification, Outbox, QueueHead, Undelivered};
use crate::store::rows::millis;

#[async_trait]
impl Outbox for PostgresStore {
    async fn subscribe(&self, jobs: &[(&str, &str, bool)]) -> Result<(), StoreError> {
        let (names, digests, successes): (Vec<&str>, Vec<&str>, Vec<bool>) = jobs.iter().copied().collect();
        let query = self.query(sql::SUBSCRIBE).bind(names).bind(digests).bind(successes);
        self.fetch_all("register the jobs with notifications", query).await.map(drop)
    }

    async fn enqueue(&self, notification: &NewNotification<'_>) -> Result<(), StoreError> {
        let NewNotification { id, job, target, destination, event, payload, host } = *notification;
        let query = self.query(sql::ENQUEUE).bind(id).bind(job).bind(target.as_str()).bind(destination.to_column());
        self.fetch_all("queue a notification", query.bind(event).bind(payload).bind(host)).await.map(drop)
    }

    async fn queue_heads(&self) -> Result<Vec<QueueHead>, StoreError> {
        self.fetch_map("list the queued notifications", self.unprepared_query(sql::QUEUE_HEADS), outbox::queue_head)
            .await
    }

    async fn lease(&self, head: &QueueHead, lease: Duration) -> Result<Option<Leased>, StoreError> {
        let query = self.query(sql::LEASE).bind(head.seq).bind(head.tries).bind(millis(lease));
        let rows = self.fetch_all("claim a notification", query).await?;
        rows.first().map(outbox::leased).transpose()
    }

    async fn postpone(&self, head: &QueueHead, delay: Duration, error: Option<&str>) -> Result<(), StoreError> {
        let query = self.query(sql::POSTPONE).bind(head.seq).bind(head.tries).bind(millis(delay)).bind(error);
        self.fetch_all("postpone a notification", query).await.map(drop)
    }

    async fn close(&self, head: &QueueHead, error: Option<&str>) -> Result<(), StoreError> {
        self.fetch_all("close a notification", self.query(sql::CLOSE).bind(head.seq).bind(error)).await.map(drop)
    }

    async fn delete(&self, head: &QueueHead) -> Result<(), StoreError> {
        self.fetch_all("record a notification", self.query(sql::DELETE).bind(head.seq)).await.map(drop)
    }

    async fn undelivered(&self) -> Result<Vec<Undelivered>, StoreError> {
        self.fetch_map("list the undelivered notifications", self.query(sql::UNDELIVERED), outbox::undelivered).await
    }

    async fn discard(&self, job: &str, destination: &Destination) -> Result<usize, StoreError> {
        let query = self.query(sql::DISCARD).bind(job).bind(destination.to_column());
        let rows = self.fetch_all("discard notifications", query).await?;
        Ok(rows.len())
    }

    async fn prune_outbox(&self) -> Result<(), StoreError> {
        for statement in [sql::PRUNE_CLOSED, sql::PRUNE_SUBSCRIPTIONS] {
            self.fetch_all("prune the notifications", self.query(statement)).await?;
        }
        Ok(())
    }
}
