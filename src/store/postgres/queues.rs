//! The queues of locks. The decisions are in `functions/queues.sql`.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::claims::saturating_i32;
use super::decode::acquired;
use super::{PostgresStore, sql};
use crate::fleet::InstanceId;
use crate::lock::Resource;
use crate::store::queues::{self, CommandTurn, HeldInTurn, Limits, NEAR_THE_FRONT, Place, Waiter};
use crate::store::rows::{Row, column};
use crate::store::{Acquire, Acquired, CommandHolder, StoreError};

impl PostgresStore {
    pub async fn hold_in_turn(
        &self,
        acquire: &Acquire,
        holder: &CommandHolder,
        turn: &CommandTurn,
    ) -> Result<HeldInTurn, StoreError> {
        let query = |timing| {
            self.hold_query(sql::HOLD_IN_TURN, acquire, holder, timing)
                .bind(saturating_i32(turn.slots))
                .bind(turn.waiter)
                .bind(turn.pid)
                .bind(turn.waits)
                .bind(saturating_i32(turn.slots.max(1) + NEAR_THE_FRONT))
        };
        let call = self.work.call("acquire a lock").await?;
        let (row, sent) = self.acquire_in_time(call, acquire.expected_now, query).await?;
        let is_reserved = row.text("lock_outcome")? == "queued";
        Ok(HeldInTurn {
            acquired: (!is_reserved).then(|| acquired(&row, sent)).transpose()?,
            resource: column::<Option<Resource>>(&row, "resource")?.unwrap_or_else(|| acquire.resource.clone()),
            is_near_the_front: column(&row, "is_near")?,
        })
    }

    pub async fn hold_unless_reserved(
        &self,
        acquire: &Acquire,
        holder: &CommandHolder,
    ) -> Result<Option<Acquired>, StoreError> {
        let (row, sent) = self.send_hold(sql::HOLD_UNLESS_RESERVED, acquire, holder).await?;
        if row.text("lock_outcome")? == "queued" {
            self.wake_waiters().await;
            return Ok(None);
        }
        acquired(&row, sent).map(Some)
    }

    pub async fn leave_queue(&self, lock: &Resource, waiter: Uuid) -> Result<(), StoreError> {
        let query = self.query(sql::LEAVE_QUEUE).bind(lock.as_str()).bind(waiter);
        self.release_and_notify(self.work.call("leave a lock's queue").await?, query).await.map(drop)
    }

    pub async fn keep_places(&self, places: &[Place]) -> Result<(), StoreError> {
        let query = self
            .query(sql::KEEP_PLACES)
            .bind(places.iter().map(|place| *place.run.as_uuid()).collect::<Vec<_>>())
            .bind(places.iter().map(|place| place.lock.as_str()).collect::<Vec<_>>())
            .bind(places.iter().map(|place| saturating_i32(place.slots)).collect::<Vec<_>>());
        self.fetch_all("keep places in lock queues", query).await.map(drop)
    }

    pub async fn until_released(&self) {
        // Simulated daemons poll only once a second, which keeps simulations short.
        #[cfg(test)]
        if self.work.link.is_simulated() {
            return std::future::pending().await;
        }
        if self.is_listening() {
            return self.released.notified().await;
        }
        // A listener may open meanwhile.
        tokio::time::timeout(queues::POLL_INTERVAL, self.released.notified()).await.ok();
    }

    pub async fn waiters(&self) -> Result<Vec<Waiter>, StoreError> {
        queues::waiters(&self.fetch_all("list lock queues", self.query(sql::WAITERS)).await?)
    }

    pub async fn set_lock_limits(
        &self,
        instance: InstanceId,
        limits: &BTreeMap<Resource, u32>,
    ) -> Result<(), StoreError> {
        let query = self
            .query(sql::SET_LIMITS)
            .bind(*instance.as_uuid())
            .bind(limits.keys().map(Resource::as_str).collect::<Vec<_>>())
            .bind(limits.values().copied().map(saturating_i32).collect::<Vec<_>>());
        self.fetch_all("register the slots of locks", query).await.map(drop)
    }

    pub async fn lock_limits(&self) -> Result<BTreeMap<String, Limits>, StoreError> {
        self.fetch_all("read the slots of locks", self.query(sql::LIMITS)).await?.iter().map(queues::limit).collect()
    }

    pub async fn prune_queues(&self) -> Result<(), StoreError> {
        self.fetch_all("prune lock queues", self.query(sql::PRUNE_QUEUES)).await.map(drop)
    }
}
