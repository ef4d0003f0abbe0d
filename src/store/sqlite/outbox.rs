//! Implements [`Outbox`].

use std::time::Duration;

use async_trait::async_trait;

use super::SqliteStore;
use super::encoding::json;
use super::sql::outbox as sql;
use crate::store::StoreError;
use crate::store::outbox::{self, Destination, Leased, NewNotification, Outbox, QueueHead, Undelivered};
use crate::store::rows::millis;

#[async_trait]
impl Outbox for SqliteStore {
    async fn subscribe(&self, jobs: &[(&str, &str, bool)]) -> Result<(), StoreError> {
        let query = sqlx::query(sql::SUBSCRIBE).bind(json(&jobs));
        self.write("register the jobs with notifications", query).await.map(drop)
    }

    async fn enqueue(&self, notification: &NewNotification<'_>) -> Result<(), StoreError> {
        let NewNotification { id, job, target, destination, event, payload, host } = *notification;
        let query = sqlx::query(sql::ENQUEUE).bind(id).bind(job).bind(target.as_str()).bind(destination.to_column());
        self.write("queue a notification", query.bind(event).bind(payload).bind(host)).await.map(drop)
    }

    async fn queue_heads(&self) -> Result<Vec<QueueHead>, StoreError> {
        self.fetch_map("list the queued notifications", sqlx::query(sql::QUEUE_HEADS), outbox::queue_head).await
    }

    async fn lease(&self, head: &QueueHead, lease: Duration) -> Result<Option<Leased>, StoreError> {
        let query = sqlx::query(sql::LEASE).bind(head.seq).bind(head.tries).bind(millis(lease));
        let mut transaction = self.begin("claim a notification").await?;
        let rows = transaction.all(query).await?;
        transaction.commit().await?;
        rows.first().map(outbox::leased).transpose()
    }

    async fn postpone(&self, head: &QueueHead, delay: Duration, error: Option<&str>) -> Result<(), StoreError> {
        let query = sqlx::query(sql::POSTPONE).bind(head.seq).bind(head.tries).bind(millis(delay)).bind(error);
        self.write("postpone a notification", query).await.map(drop)
    }

    async fn close(&self, head: &QueueHead, error: Option<&str>) -> Result<(), StoreError> {
        self.write("close a notification", sqlx::query(sql::CLOSE).bind(head.seq).bind(error)).await.map(drop)
    }

    async fn delete(&self, head: &QueueHead) -> Result<(), StoreError> {
        self.write("record a notification", sqlx::query(sql::DELETE).bind(head.seq)).await.map(drop)
    }

    async fn undelivered(&self) -> Result<Vec<Undelivered>, StoreError> {
        self.fetch_map("list the undelivered notifications", sqlx::query(sql::UNDELIVERED), outbox::undelivered).await
    }

    async fn discard(&self, job: &str, destination: &Destination) -> Result<usize, StoreError> {
        let query = sqlx::query(sql::DISCARD).bind(job).bind(destination.to_column());
        let mut transaction = self.begin("discard notifications").await?;
        let rows = transaction.all(query).await?;
        transaction.commit().await?;
        Ok(rows.len())
    }

    async fn prune_outbox(&self) -> Result<(), StoreError> {
        for statement in [sql::PRUNE_CLOSED, sql::PRUNE_SUBSCRIPTIONS] {
            self.write("prune the notifications", sqlx::query(statement)).await?;
        }
        Ok(())
    }
}
