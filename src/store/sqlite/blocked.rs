//! Applies the waiting policy: whether a blocked trigger is skipped, waits or replaces the holder, and for how long a run
//! waits. Mirrors `cronlatch_claim` and `functions/policy.sql` on PostgreSQL.

use std::time::Duration;

use chrono::{DateTime, Utc};
use sqlx::sqlite::SqliteRow;
use uuid::Uuid;

use super::encoding::{saturating_add, timestamp};
use super::transaction::Transaction;
use super::{Statement, sql};
use crate::fleet::HostName;
use crate::store::queues::Place;
use crate::store::rows::{self, Row, column, millis, missing};
use crate::store::{BlockedOutcome, Claim, Holder, StoreError, WhenHeld};
use crate::trigger::{MissedReason, OWED_WAIT, ReasonCode, RunId, RunState, SkipReason, Trigger, TriggerKind};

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
            (WhenHeld::Wait(_), Some(holder)) if self.other_waits(claim.run, &claim.trigger).await? => {
                self.skip(claim.run, SkipReason::AlreadyWaiting, holder, now).await
            }
            (WhenHeld::Wait(wait), held) => {
                self.wait(claim.run, ReasonCode::LockHeld, held, saturating_add(now, wait)).await
            }
            (_, None) => Err(missing()),
            (WhenHeld::Skip, Some(holder)) => self.skip(claim.run, SkipReason::LockHeld, holder, now).await,
            (WhenHeld::Replace(wait), Some(holder)) => {
                if let Some(reason) = self.replace(claim.run, &claim.trigger, &claim.claimant.host, holder).await? {
                    return self.skip(claim.run, reason, holder, now).await;
                }
                self.supersede(claim.run, &claim.trigger).await?;
                let until = saturating_add(now, wait);
                self.wait(claim.run, ReasonCode::Replacing, Some(holder), until).await?;
                Ok(BlockedOutcome::Replacing { until })
            }
        }
    }

    /// Applies the policy to a run that has just begun to wait, and has been `due` since then or else since now. `pause JOB`
    /// closes it, an owed run gets its deadline, which is returned, and a perishable one is skipped if another waits.
    /// One that is past its deadline is left to the daemons' decision.
    pub(super) async fn apply_policy(
        &mut self,
        run: RunId,
        is_owed: bool,
        due: Option<DateTime<Utc>>,
    ) -> Result<Option<DateTime<Utc>>, StoreError> {
        let lookup = sqlx::query(sql::WAIT_STATE).bind(run.to_string()).bind(due.map(timestamp));
        let Some(row) = self.optional(lookup).await? else { return Ok(None) };
        let (trigger, now, mut deadline) = (rows::trigger(&row)?, timestamp(row.time("now")?), None);
        let mut is_owed = is_owed || column(&row, "owed")?;
        if !is_owed
            && row.text("trigger")? == TriggerKind::After.as_str()
            && let Some(until) = self.behind_backfill(&trigger, row.text("resource")?, None).await?
        {
            self.join_backfill(run, until).await?;
            is_owed = true;
        }
        if is_owed {
            let wait = column::<Option<Duration>>(&row, "owed_wait_ms")?.unwrap_or(OWED_WAIT);
            let until = saturating_add(row.time("since")?, wait).max(row.time("start_by")?);
            self.all(sqlx::query(sql::MAKE_OWED).bind(run.to_string()).bind(timestamp(until))).await?;
            deadline = Some(until);
        }
        let end = |state: RunState| sqlx::query(sql::END_WAIT).bind(run.to_string()).bind(state.as_str());
        if column(&row, "is_closed")? {
            self.all(end(RunState::Missed).bind(MissedReason::Paused.as_str()).bind(now)).await?;
        } else if deadline.is_none() && !column::<bool>(&row, "has_expired")? {
            if column(&row, "replaces")? {
                self.supersede(run, &trigger).await?;
            }
            if self.other_waits(run, &trigger).await? {
                self.all(end(RunState::Skipped).bind(SkipReason::AlreadyWaiting.as_str()).bind(now)).await?;
            }
        }
        Ok(deadline)
    }

    /// Puts a waiting run that was refused its lock into the lock's queue, and records its first known holder, unless that
    /// belongs to the same backlog. `row` is the result of `TAKE_STATE`.
    pub(super) async fn block(
        &mut self,
        place: Place,
        row: &SqliteRow,
        held: Option<&Holder>,
    ) -> Result<(), StoreError> {
        let run = place.run.to_string();
        if let Some(holder) = held
            && !column::<bool>(row, "has_blocker")?
            && !self.is_same_backlog(place.run, holder).await?
        {
            let query = sqlx::query(sql::RECORD_HOLDER).bind(&run).bind(holder.run.map(|run| run.to_string()));
            self.all(bind_holder(query, held)).await?;
        }
        if row.is_null("queued_at")? {
            self.all(sqlx::query(sql::WAIT_FOR_LOCK).bind(&run).bind(timestamp(row.time("now")?))).await?;
            self.join_queue(place).await?;
        } else if !column::<bool>(row, "is_queued")? {
            self.all(sqlx::query(sql::MARK_QUEUED).bind(&run)).await?;
        }
        Ok(())
    }

    pub(super) async fn join_queue(&mut self, place: Place) -> Result<(), StoreError> {
        self.all(sqlx::query(sql::MARK_QUEUED).bind(place.run.to_string())).await?;
        self.keep_places(&[place]).await
    }

    /// Returns the `backfill_until` of a blocked trigger that would have started without a backfill. Without `slots`, the
    /// daemons' setting applies.
    pub(super) async fn behind_backfill(
        &mut self,
        trigger: &Trigger,
        lock: &str,
        slots: Option<u32>,
    ) -> Result<Option<DateTime<Utc>>, StoreError> {
        let query = sqlx::query(sql::BEHIND_BACKFILL).bind(trigger.job.as_str()).bind(trigger.target.as_str());
        self.optional(query.bind(lock).bind(slots)).await?.map_or(Ok(None), |row| column(&row, "until"))
    }

    pub(super) async fn join_backfill(&mut self, run: RunId, until: DateTime<Utc>) -> Result<(), StoreError> {
        self.all(sqlx::query(sql::JOIN_BACKFILL).bind(run.to_string()).bind(timestamp(until))).await.map(drop)
    }

    /// Whether another perishable run of the same job and target is waiting.
    pub(super) async fn other_waits(&mut self, run: RunId, trigger: &Trigger) -> Result<bool, StoreError> {
        let query = sqlx::query(sql::OTHER_WAITS).bind(run.to_string());
        Ok(self.optional(query.bind(trigger.job.as_str()).bind(trigger.target.as_str())).await?.is_some())
    }

    /// Requests cancellation of the holder if it is a run of the same job and not of a later trigger. A waiting
    /// retry is cancelled at once. Otherwise returns the reason to skip `run`.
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
        if column::<RunState>(&row, "state")? == RunState::Waiting {
            self.all(sqlx::query(sql::REPLACE_WAITING).bind(held_by)).await?;
            return Ok(None);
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

    /// Skips the job's perishable waiting runs that are older than the replacing trigger.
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
        reason: ReasonCode,
        held: Option<&Holder>,
        until: DateTime<Utc>,
    ) -> Result<BlockedOutcome, StoreError> {
        let query = sqlx::query(sql::CLAIM_WAITING)
            .bind(run.to_string())
            .bind(reason.as_str())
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
