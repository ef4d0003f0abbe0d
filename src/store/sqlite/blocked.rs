//! Decides whether a blocked trigger is skipped, waits or replaces the holder. Mirrors `cronlatch_claim_v5`,
//! `cronlatch_replace_v1` and `cronlatch_supersede_v1` on PostgreSQL.

use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::encoding::{saturating_add, timestamp};
use super::transaction::Transaction;
use super::{Statement, sql};
use crate::fleet::HostName;
use crate::store::rows::{column, millis, missing};
use crate::store::{BlockedOutcome, Claim, Holder, StoreError, WhenHeld};
use crate::trigger::{RunId, SkipReason, Trigger};

impl Transaction {
    /// Records the outcome of a claim that was not granted its lock. `held` is `None` if the lock is passing to an
    /// earlier waiter, which happens only to a claim that may wait.
    pub(super) async fn record_blocked(
        &mut self,
        claim: &Claim,
        held: Option<&Holder>,
        now: DateTime<Utc>,
    ) -> Result<BlockedOutcome, StoreError> {
        match (claim.when_held, held) {
            (WhenHeld::Wait(_), Some(holder)) if self.is_waiting(&claim.trigger).await? => {
                self.skip(claim.run, SkipReason::AlreadyWaiting, holder, now).await
            }
            (WhenHeld::Wait(wait), held) => self.wait(claim.run, "lock_held", held, saturating_add(now, wait)).await,
            (_, None) => Err(missing()),
            (WhenHeld::Skip, Some(holder)) => self.skip(claim.run, SkipReason::LockHeld, holder, now).await,
            (WhenHeld::Replace(wait), Some(holder)) => {
                if let Some(reason) = self.replace(claim.run, &claim.trigger, &claim.claimant.host, holder).await? {
                    return self.skip(claim.run, reason, holder, now).await;
                }
                self.supersede(claim.run, &claim.trigger).await?;
                let until = saturating_add(now, wait);
                self.wait(claim.run, "replacing", Some(holder), until).await?;
                Ok(BlockedOutcome::Replacing { until })
            }
        }
    }

    /// Whether a trigger of the same job and target is waiting for its lock.
    pub(super) async fn is_waiting(&mut self, trigger: &Trigger) -> Result<bool, StoreError> {
        let query = sqlx::query(sql::ANY_WAITING).bind(trigger.job.as_str()).bind(trigger.target.as_str());
        Ok(self.optional(query).await?.is_some())
    }

    /// Requests cancellation of the holder if it is a run of the same job and not of a later trigger. Otherwise returns
    /// the reason to skip `run`.
    pub(super) async fn replace(
        &mut self,
        run: RunId,
        trigger: &Trigger,
        host: &HostName,
        holder: &Holder,
    ) -> Result<Option<SkipReason>, StoreError> {
        let held_by = match holder.run {
            Some(run) => Some(run.to_string()),
            None => {
                let query = sqlx::query(sql::STOPPING_RUN).bind(trigger.job.as_str()).bind(trigger.target.as_str());
                self.optional(query).await?.map(|row| column(&row, "id")).transpose()?
            }
        };
        let Some(held_by) = held_by else { return Ok(Some(SkipReason::LockHeld)) };
        let lookup = sqlx::query(sql::REPLACE_STATE)
            .bind(held_by.clone())
            .bind(trigger.job.as_str())
            .bind(trigger.target.as_str())
            .bind(timestamp(trigger.scheduled_at));
        let Some(row) = self.optional(lookup).await? else { return Ok(Some(SkipReason::LockHeld)) };
        if column(&row, "superseded")? {
            return Ok(Some(SkipReason::Superseded));
        }
        let request = sqlx::query(sql::REPLACE)
            .bind(Uuid::now_v7().to_string())
            .bind(trigger.job.as_str())
            .bind(held_by)
            .bind(host.as_str())
            .bind(run.to_string());
        self.all(request).await?;
        Ok(None)
    }

    /// Skips the job's waiting runs that are older than the replacing trigger.
    pub(super) async fn supersede(&mut self, run: RunId, trigger: &Trigger) -> Result<(), StoreError> {
        let query = sqlx::query(sql::SUPERSEDE)
            .bind(run.to_string())
            .bind(trigger.job.as_str())
            .bind(trigger.target.as_str())
            .bind(timestamp(trigger.scheduled_at));
        self.all(query).await.map(drop)
    }

    pub(super) async fn wait(
        &mut self,
        run: RunId,
        reason: &'static str,
        held: Option<&Holder>,
        until: DateTime<Utc>,
    ) -> Result<BlockedOutcome, StoreError> {
        let query = sqlx::query(sql::CLAIM_WAITING)
            .bind(run.to_string())
            .bind(reason)
            .bind(held.and_then(|holder| holder.run).map(|run| run.to_string()))
            .bind(timestamp(until));
        self.all(bind_holder(query, held)).await?;
        Ok(BlockedOutcome::Waiting { until })
    }

    pub(super) async fn skip(
        &mut self,
        run: RunId,
        reason: SkipReason,
        holder: &Holder,
        now: DateTime<Utc>,
    ) -> Result<BlockedOutcome, StoreError> {
        let query = sqlx::query(sql::CLAIM_SKIPPED)
            .bind(run.to_string())
            .bind(reason.as_str())
            .bind(holder.run.map(|run| run.to_string()))
            .bind(timestamp(now));
        self.all(bind_holder(query, Some(holder))).await?;
        Ok(BlockedOutcome::Skipped(reason))
    }
}

/// Binds the last parameters of a blocked run: the holder, its lock, its acquisition time and its remaining TTL.
fn bind_holder<'q>(query: Statement<'q>, held: Option<&Holder>) -> Statement<'q> {
    query
        .bind(held.map(|holder| holder.owner.as_str().to_owned()))
        .bind(held.map(|holder| holder.resource.as_str().to_owned()))
        .bind(held.map(|holder| timestamp(holder.acquired_at)))
        .bind(held.map(|holder| millis(holder.remaining)))
}
