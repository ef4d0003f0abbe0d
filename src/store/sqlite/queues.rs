//! The queues of locks, and whose turn it is. Mirrors `functions/queues.sql` on PostgreSQL.

use std::collections::BTreeMap;

use chrono::TimeDelta;
use serde_json::json;
use uuid::Uuid;

use super::transaction::Transaction;
use super::{SqliteStore, sql};
use crate::clock::{BootInstant, Expected};
use crate::fleet::InstanceId;
use crate::lock::{EXCLUSIVE, FencingToken, Resource};
use crate::store::queues::{self, CommandTurn, HeldInTurn, Limits, NEAR_THE_FRONT, POLL_INTERVAL, Place, Waiter};
use crate::store::rows::{self, Row, column};
use crate::store::{Acquire, Acquired, CommandHolder, Holder, StoreError, json_table};
use crate::trigger::{RunId, Trigger};

/// Whether a caller may have a slot now. A refusal comes with the oldest holder.
pub(super) enum Verdict {
    Free(Resource),
    /// No caller with this limit may.
    Full(Holder),
    /// The lower limit of an earlier waiter is reached, or the caller's job is still running.
    Held(Holder),
    /// The free slots are reserved for earlier waiters.
    Queued(Option<Holder>),
}

/// A caller that asks for its turn.
#[derive(Clone, Copy)]
pub(super) struct Asker<'a> {
    pub lock: &'a Resource,
    pub slots: u32,
    /// The owner with its secret, by which a repeated call finds its grant.
    pub owner: &'a str,
    pub expected_now: Option<Expected>,
}

impl SqliteStore {
    pub async fn hold_in_turn(
        &self,
        acquire: &Acquire,
        holder: &CommandHolder,
        turn: &CommandTurn,
    ) -> Result<HeldInTurn, StoreError> {
        let (mut transaction, restore_blocker) = self.begin_acquiring(acquire).await?;
        let (lock, mut resource) = (&acquire.resource, acquire.resource.clone());
        let limit = turn.slots.max(1);
        let verdict = match restore_blocker {
            Some(holder) => Verdict::Held(holder),
            None => {
                let (owner, expected_now) = (acquire.owner.reveal(), acquire.expected_now);
                transaction.turn(Asker { lock, slots: limit, owner, expected_now }, turn.waiter).await?
            }
        };
        let acquired = match verdict {
            Verdict::Free(slot) => {
                resource = slot.clone();
                Some(transaction.hold(&Acquire { resource: slot, ..acquire.clone() }, holder).await?)
            }
            Verdict::Full(holder) | Verdict::Held(holder) => Some(Acquired::Held(holder)),
            Verdict::Queued(_) => None,
        };
        match acquired {
            Some(Acquired::Granted(ref grant)) => {
                transaction.end_turn(lock, &resource, grant.token, Some(limit), turn.waiter).await?;
                transaction.mark_exclusive(turn.slots, turn.waiter, &resource, grant.token).await?;
            }
            Some(Acquired::Held(_)) | None if turn.waits => {
                let query = sqlx::query(sql::QUEUE_COMMAND)
                    .bind(turn.waiter.to_string())
                    .bind(lock.as_str())
                    .bind(limit)
                    .bind(holder.host.as_str())
                    .bind(&holder.user)
                    .bind(&holder.command)
                    .bind(turn.pid);
                transaction.all(query).await?;
            }
            _ => {}
        }
        let near = limit + NEAR_THE_FRONT;
        let is_near_the_front = transaction.ahead(lock, turn.waiter, near).await?.0 < i64::from(near);
        transaction.commit_and_return(HeldInTurn { acquired, resource, is_near_the_front }).await
    }

    pub async fn hold_unless_reserved(
        &self,
        acquire: &Acquire,
        holder: &CommandHolder,
    ) -> Result<Option<Acquired>, StoreError> {
        if let Some(grant) = self.hold_free(acquire, holder).await? {
            return Ok(Some(Acquired::Granted(grant)));
        }
        let (mut transaction, restore_blocker) = self.begin_acquiring(acquire).await?;
        let acquired = match restore_blocker {
            Some(holder) => Some(Acquired::Held(holder)),
            None => transaction.grant_unless_reserved(acquire).await?,
        };
        if let Some(Acquired::Granted(grant)) = &acquired {
            transaction.record_hold(acquire, holder, grant).await?;
        }
        transaction.commit().await?;
        if acquired.is_none() {
            self.lock_release.send();
        }
        Ok(acquired)
    }

    pub async fn leave_queue(&self, lock: &Resource, waiter: Uuid) -> Result<(), StoreError> {
        let query = sqlx::query(sql::LEAVE_QUEUE).bind(lock.as_str()).bind(waiter.to_string());
        self.write_one("leave a lock's queue", query).await.map(|_| self.lock_release.send())
    }

    pub async fn keep_places(&self, places: &[Place]) -> Result<(), StoreError> {
        let mut transaction = self.begin("keep places in lock queues").await?;
        transaction.keep_places(places).await?;
        transaction.commit().await
    }

    pub async fn until_released(&self) {
        #[cfg(test)]
        if self.work.link.is_simulated() {
            crate::store::test_support::until_release_is_possible().await;
            return tokio::time::sleep(POLL_INTERVAL).await;
        }
        if self.lock_release.received().await.is_err() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    pub async fn waiters(&self) -> Result<Vec<Waiter>, StoreError> {
        queues::waiters(&self.fetch_all("list lock queues", sqlx::query(sql::WAITERS)).await?)
    }

    pub async fn set_lock_limits(
        &self,
        instance: InstanceId,
        limits: &BTreeMap<Resource, u32>,
    ) -> Result<(), StoreError> {
        let query = sqlx::query(sql::SET_LIMITS).bind(instance.to_string()).bind(json!(limits).to_string());
        self.write_one("register the slots of locks", query).await.map(drop)
    }

    pub async fn lock_limits(&self) -> Result<BTreeMap<String, Limits>, StoreError> {
        self.fetch_all("read the slots of locks", sqlx::query(sql::LIMITS)).await?.iter().map(queues::limit).collect()
    }

    pub async fn prune_queues(&self) -> Result<(), StoreError> {
        self.write_one("prune lock queues", sqlx::query(sql::PRUNE_QUEUES)).await.map(drop)
    }
}

impl Transaction {
    /// A run is refused while its job is active in another slot or under another lock. Unless `host` is `None`, as it is
    /// for an owed run, a waiting retry that this host may take blocks it too. With an empty name, only a retry that is
    /// tied to no host does.
    ///
    /// A refusal comes with what is to blame for it, because the caller records that with the run. If a slot is free, it is
    /// an earlier waiter for all slots.
    pub(super) async fn run_turn(
        &mut self,
        run: RunId,
        Trigger { job, target, .. }: &Trigger,
        asker: Asker<'_>,
        host: Option<&str>,
    ) -> Result<Verdict, StoreError> {
        let query = |sql| sqlx::query(sql).bind(job.as_str()).bind(target.as_str());
        let except = if asker.slots > 1 { "" } else { asker.lock.as_str() };
        let mut blocker = self.optional(query(sql::OTHER_RUN).bind(asker.lock.as_str()).bind(except)).await?;
        if let (None, Some(host)) = (&blocker, host) {
            blocker = self.optional(query(sql::WAITING_RETRY).bind(host)).await?;
        }
        if let Some(row) = blocker {
            return rows::holder(&row).map(Verdict::Held);
        }
        Ok(match self.turn(asker, *run.as_uuid()).await? {
            Verdict::Held(holder) => Verdict::Held(self.exclusive_waiter(asker.lock, run).await?.unwrap_or(holder)),
            verdict => verdict,
        })
    }

    /// Returns the first waiter for all slots that comes before `run`, in the form of a holder without a lease.
    async fn exclusive_waiter(&mut self, lock: &Resource, run: RunId) -> Result<Option<Holder>, StoreError> {
        let query = sqlx::query(sql::EXCLUSIVE_WAITER).bind(lock.as_str()).bind(run.to_string());
        self.optional(query).await?.as_ref().map(rows::holder).transpose()
    }

    pub(super) async fn is_same_backlog(&mut self, run: RunId, holder: &Holder) -> Result<bool, StoreError> {
        let Some(holder) = holder.run else { return Ok(false) };
        let query = sqlx::query(sql::SAME_BACKLOG).bind(run.to_string()).bind(holder.to_string());
        Ok(self.optional(query).await?.is_some())
    }

    /// After a clock step, the holder of an expired slot may still be running. That slot is then named, and its grant
    /// refused.
    pub(super) async fn turn(&mut self, asker: Asker<'_>, waiter: Uuid) -> Result<Verdict, StoreError> {
        let Asker { lock, slots, owner, expected_now } = asker;
        let names: Vec<_> = (1..=slots.max(1)).filter_map(|number| lock.slot(number)).collect();
        let rows = self.all(sqlx::query(sql::SLOT_HOLDERS).bind(lock.as_str()).bind(json!(names).to_string())).await?;
        let (first, mut holders, mut expired) = (rows::first(&rows)?, Vec::new(), None);
        let mut most = column::<Option<i64>>(first, "daemon_slots")?.unwrap_or(i64::MAX).min(i64::from(slots));
        for row in &rows {
            let Some(secret_owner) = column::<Option<&str>>(row, "owner")? else { continue };
            let holder = rows::holder(row)?;
            if holder.remaining.is_zero() {
                expired = Some(holder.resource);
            } else if secret_owner == owner {
                // A repeated call, whose first answer was lost.
                return Ok(Verdict::Free(holder.resource));
            } else {
                most = most.min(column::<Option<i64>>(row, "slots")?.unwrap_or(most));
                holders.push(holder);
            }
        }
        if column(first, "has_cleanups")? {
            for row in self.all(sqlx::query(sql::OWED_CLEANUPS).bind(lock.as_str()).bind(owner)).await? {
                let cleanup = rows::holder(&row)?;
                most = if column(&row, "is_alone")? { 1 } else { most };
                if holders.iter().all(|holder| holder.resource != cleanup.resource) {
                    holders.insert(0, cleanup);
                }
            }
        }
        let now = first.time("now")?;
        let has_stepped =
            expected_now.is_some_and(|it| (now - it.at(BootInstant::now())).abs() > TimeDelta::seconds(1));
        let is_free = |name: &Resource| holders.iter().all(|holder| holder.resource != *name);
        let free = expired.filter(|_| has_stepped).or_else(|| names.into_iter().find(is_free));
        let (count, oldest) = (i64::try_from(holders.len()).unwrap_or(i64::MAX), holders.into_iter().next());
        let (Some(free), true) = (free, count < most) else {
            return oldest.map(Verdict::Full).ok_or_else(rows::missing);
        };
        if !column::<bool>(first, "has_waiters")? {
            return Ok(Verdict::Free(free));
        }
        let (ahead, their_limit) = self.ahead(lock, waiter, slots).await?;
        let most = most.min(their_limit.unwrap_or(most));
        Ok(match oldest {
            Some(oldest) if count >= most => Verdict::Held(oldest),
            oldest if count + ahead >= most => Verdict::Queued(oldest),
            _ => Verdict::Free(free),
        })
    }

    /// Returns the number of waiters before `waiter`, up to `most`, and the lowest of their limits.
    async fn ahead(&mut self, lock: &Resource, waiter: Uuid, most: u32) -> Result<(i64, Option<i64>), StoreError> {
        let row = self.one(sqlx::query(sql::AHEAD).bind(lock.as_str()).bind(waiter.to_string()).bind(most)).await?;
        Ok((row.bigint("ahead")?, column(&row, "slots")?))
    }

    /// Removes a waiter that was granted a slot from the queue, and records the limit that lasts while it holds the slot.
    pub(super) async fn end_turn(
        &mut self,
        lock: &Resource,
        slot: &Resource,
        token: FencingToken,
        limit: Option<u32>,
        waiter: Uuid,
    ) -> Result<(), StoreError> {
        let query = sqlx::query(sql::END_TURN).bind(lock.as_str()).bind(slot.as_str()).bind(limit);
        self.all(query.bind(waiter.to_string()).bind(token.get())).await.map(drop)
    }

    /// Records that a grant is exclusive, if the run or command asked for that.
    pub(super) async fn mark_exclusive(
        &mut self,
        slots: u32,
        waiter: Uuid,
        slot: &Resource,
        token: FencingToken,
    ) -> Result<(), StoreError> {
        if slots != EXCLUSIVE {
            return Ok(());
        }
        let query = sqlx::query(sql::MARK_EXCLUSIVE).bind(waiter.to_string()).bind(slot.as_str()).bind(token.get());
        self.all(query).await.map(drop)
    }

    pub(super) async fn keep_places(&mut self, places: &[Place]) -> Result<(), StoreError> {
        let places = places.iter().map(|it| json!({"run": it.run.to_string(), "lock": it.lock, "slots": it.slots}));
        self.all(sqlx::query(sql::KEEP_PLACES).bind(json_table::encode(places))).await.map(drop)
    }
}
