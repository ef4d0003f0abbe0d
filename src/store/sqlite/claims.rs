//! Claims triggers and waiting runs, and records offline runs, each in one transaction. Mirrors `cronlatch_claim`
//! and `cronlatch_take` on PostgreSQL.

use std::time::Duration;

use chrono::{DateTime, Utc};
use sqlx::sqlite::SqliteRow;

use super::encoding::{raw_token, saturating_add, timestamp};
use super::queues::{Asker, Verdict};
use super::transaction::Transaction;
use super::{Statement, sql};
use crate::lock::{EXCLUSIVE, FencingToken, Owner, Resource};
use crate::store::queues::{EarlierWait, Place, Turn};
use crate::store::rows::{self, Row, between, column, millis};
use crate::store::{Acquire, Acquired, BlockedOutcome, Claim, Claimant, Claimed, Grant, StoreError, Taken, WhenHeld};
use crate::trigger::{Origin, ReasonCode, RunId, RunState, SkipReason, TriggerKind};

impl Transaction {
    pub(super) async fn claim(&mut self, claim: &Claim, slots: u32) -> Result<(Claimed, Resource), StoreError> {
        let refused = |answer: Claimed| Ok((answer, claim.claimant.resource.clone()));
        let lookup = sqlx::query(sql::CLAIM_JOB)
            .bind(claim.trigger.job.as_str())
            .bind(timestamp(claim.trigger.scheduled_at))
            .bind(claim.trigger.target.as_str())
            .bind(claim.trigger.origin.as_str())
            .bind(claim.kind.as_str())
            .bind(claim.claimant.host.as_str());
        let row = self.one(lookup).await?;
        let now = row.time("now")?;
        let early = between(now, claim.trigger.scheduled_at);
        if early > Duration::from_secs(1) {
            return refused(Claimed::TooEarly { by: early });
        }
        if let Some(row) = self.optional(claimed_query(claim)).await? {
            let resource = column(&row, "resource")?;
            return Ok((self.already_claimed(claim, row).await?, resource));
        }
        let is_past = |through: Option<DateTime<Utc>>| through.is_some_and(|at| at >= claim.trigger.scheduled_at);
        if is_past(column(&row, "pruned_through")?) {
            return refused(Claimed::Forgotten);
        }
        // A manual rerun is owed, so a window only holds it.
        let may_be_held = column::<bool>(&row, "is_rerun")? && !column::<bool>(&row, "is_closed")?;
        if column::<Option<bool>>(&row, "paused")?.unwrap_or_default() && !may_be_held {
            // If the claim was sent early, the pause may still end by the scheduled time.
            return refused(if early.is_zero() { Claimed::Paused } else { Claimed::TooEarly { by: early } });
        }
        if self.is_drained(&claim.claimant.host).await? {
            return refused(Claimed::Drained);
        }
        if self.grants_are_suspended().await? {
            return refused(Claimed::Restored);
        }
        let of_schedule = claim.kind == TriggerKind::Schedule && claim.trigger.origin == Origin::schedule();
        // Ignore a watermark in the future: it was written while the clock was wrong.
        let caught_up_through = column::<Option<DateTime<Utc>>>(&row, "caught_up_through")?.filter(|at| *at <= now);
        if of_schedule && is_past(caught_up_through) {
            return refused(Claimed::Settled);
        }
        self.insert_and_acquire(claim, slots, &row).await
    }

    /// Inserts a new run, which gets its lock or is blocked. `row` is the result of `CLAIM_JOB`.
    async fn insert_and_acquire(
        &mut self,
        claim: &Claim,
        slots: u32,
        row: &SqliteRow,
    ) -> Result<(Claimed, Resource), StoreError> {
        let refused = |answer: Claimed| Ok((answer, claim.claimant.resource.clone()));
        let (asker, host) = (asker(&claim.claimant, slots), claim.claimant.host.as_str());
        let verdict = self.run_turn(claim.run, &claim.trigger, asker, Some(host)).await?;
        let behind_until = match claim.trigger.origin == Origin::schedule() && !matches!(verdict, Verdict::Free(_)) {
            true => self.behind_backfill(&claim.trigger, asker.lock.as_str(), Some(asker.slots)).await?,
            false => None,
        };
        let (now, is_backlog) = (row.time("now")?, behind_until.is_some() || column(row, "joins_backlog")?);
        let is_owed = is_backlog || column(row, "is_rerun")?;
        let is_held = column::<bool>(row, "is_rerun")? && column(row, "is_paused_now")?;
        let is_behind = is_held || is_owed && column(row, "owes_older")?;
        let verdict = match verdict {
            Verdict::Free(_) if is_behind => Verdict::Queued(None),
            verdict => verdict,
        };
        // If the claim was sent early, the holder may still release the lock by the scheduled time.
        let early = between(now, claim.trigger.scheduled_at);
        if !early.is_zero() && !matches!(verdict, Verdict::Free(_)) {
            return refused(Claimed::TooEarly { by: early });
        }
        // The waiter for which the lock is reserved may be dead, so no trigger is skipped until it has taken the lock.
        if matches!(verdict, Verdict::Queued(_))
            && !is_owed
            && (!matches!(claim.when_held, WhenHeld::Wait(_)) || self.other_waits(claim.run, &claim.trigger).await?)
        {
            return refused(Claimed::TooEarly { by: Duration::from_millis(100) });
        }
        self.all(insert_query(claim, now).bind(is_owed).bind(is_backlog).bind(slots == EXCLUSIVE)).await?;
        let holder = match verdict {
            Verdict::Full(holder) | Verdict::Held(holder) => Some(holder),
            Verdict::Queued(holder) => holder,
            Verdict::Free(slot) => match self.grant_turn(claim.run, &claim.claimant, &slot, slots).await? {
                Acquired::Granted(grant) => {
                    let query = sqlx::query(sql::CLAIM_GRANTED)
                        .bind(claim.run.to_string())
                        .bind(grant.token.get())
                        .bind(timestamp(grant.acquired_at))
                        .bind(taken_from(&grant))
                        .bind(slot.as_str());
                    self.all(query).await?;
                    if matches!(claim.when_held, WhenHeld::Replace(_)) && !is_owed {
                        self.supersede(claim.run, &claim.trigger).await?;
                    }
                    return Ok((Claimed::Granted(grant), slot));
                }
                Acquired::Held(holder) => Some(holder),
                Acquired::ClockStepped { .. } if is_owed => None,
                Acquired::ClockStepped { .. } => {
                    let until = saturating_add(now.max(claim.trigger.scheduled_at), claim.start_deadline);
                    let became = self.wait(claim.run, ReasonCode::ClockStepped, None, until).await?;
                    return refused(Claimed::Held { holder: None, became });
                }
            },
        };
        let became = if is_owed {
            let reason = match behind_until {
                Some(until) => self.join_backfill(claim.run, until).await.map(|()| ReasonCode::Backfill)?,
                None if is_backlog => ReasonCode::CatchUp,
                None => ReasonCode::Rerun,
            };
            self.wait(claim.run, reason, holder.as_ref(), now).await?;
            BlockedOutcome::Waiting { until: self.apply_policy(claim.run, true, None).await?.unwrap_or(now) }
        } else {
            self.record_blocked(claim, holder.as_ref(), now).await?
        };
        // A run that is not the job's next must not reserve the lock.
        if !matches!(became, BlockedOutcome::Skipped(_)) && !is_behind {
            self.join_queue(Place { run: claim.run, lock: asker.lock.clone(), slots: asker.slots }).await?;
        }
        refused(Claimed::Held { holder, became })
    }

    /// Above 1, the run keeps no limit of its own: its daemon's applies, which a reload can raise.
    async fn grant_turn(
        &mut self,
        run: RunId,
        claimant: &Claimant,
        slot: &Resource,
        slots: u32,
    ) -> Result<Acquired, StoreError> {
        let acquired = self.grant(&request(claimant, slot)).await?;
        if let Acquired::Granted(grant) = &acquired {
            self.end_turn(&claimant.resource, slot, grant.token, (slots <= 1).then_some(1), *run.as_uuid()).await?;
            self.mark_exclusive(slots, *run.as_uuid(), slot, grant.token).await?;
        }
        Ok(acquired)
    }

    async fn already_claimed(&mut self, claim: &Claim, row: SqliteRow) -> Result<Claimed, StoreError> {
        let run = column(&row, "id")?;
        let state = column::<RunState>(&row, "state")?;
        if run == claim.run {
            // This is a repeated claim whose first reply was lost.
            match state {
                RunState::Waiting => {
                    let until = row.time("wait_until")?;
                    let replacing = column::<Option<&str>>(&row, "reason")? == Some(ReasonCode::Replacing.as_str());
                    let became =
                        if replacing { BlockedOutcome::Replacing { until } } else { BlockedOutcome::Waiting { until } };
                    return Ok(Claimed::Held { holder: None, became });
                }
                RunState::Skipped => {
                    let reason = column::<SkipReason>(&row, "reason")?;
                    return Ok(Claimed::Held { holder: None, became: BlockedOutcome::Skipped(reason) });
                }
                RunState::Claimed | RunState::Running => {
                    let token = column(&row, "token")?;
                    let claimant = &claim.claimant;
                    let is_own = column::<Option<&str>>(&row, "owner")? == Some(claimant.owner.public().as_str());
                    let grant = self.own_grant(&column(&row, "resource")?, &claimant.owner, token).await?;
                    if is_own && let Some(grant) = grant {
                        return Ok(Claimed::Granted(grant));
                    }
                }
                _ => {}
            }
        }
        Ok(Claimed::AlreadyClaimed { run, host: column(&row, "host")?, state })
    }

    /// Returns the existing grant with this owner and token, even if it has expired.
    pub(super) async fn own_grant(
        &mut self,
        resource: &Resource,
        owner: &Owner,
        token: Option<FencingToken>,
    ) -> Result<Option<Grant>, StoreError> {
        let query = sqlx::query(sql::OWN_LOCK).bind(resource.as_str()).bind(owner.reveal()).bind(raw_token(token));
        let Some(row) = self.optional(query).await? else { return Ok(None) };
        let expires_at = row.time("expires_at")?;
        Ok(Some(Grant {
            token: column(&row, "token")?,
            acquired_at: row.time("acquired_at")?,
            expires_at,
            valid_until: self.sent + between(row.time("now")?, expires_at),
            taken_from: None,
        }))
    }

    pub(super) async fn take(
        &mut self,
        run: RunId,
        claimant: &Claimant,
        slots: u32,
    ) -> Result<(Taken, Turn, EarlierWait), StoreError> {
        let lookup = sqlx::query(sql::TAKE_STATE).bind(run.to_string()).bind(claimant.host.as_str());
        let Some(row) = self.optional(lookup).await? else {
            return Ok((Taken::Gone, Turn::Absent, EarlierWait::default()));
        };
        let mut earlier = EarlierWait::of(&row)?;
        let (taken, turn) = self.take_in_turn(run, claimant, slots, row).await?;
        if let (Taken::Held(holder), false) = (&taken, earlier.has_blocker) {
            earlier.has_blocker = self.is_same_backlog(run, holder).await?;
        }
        Ok((taken, turn, earlier))
    }

    /// `row` is the result of `TAKE_STATE`.
    async fn take_in_turn(
        &mut self,
        run: RunId,
        claimant: &Claimant,
        slots: u32,
        row: SqliteRow,
    ) -> Result<(Taken, Turn), StoreError> {
        const GONE: (Taken, Turn) = (Taken::Gone, Turn::Absent);
        let now = row.time("now")?;
        let state = column::<RunState>(&row, "state")?;
        if matches!(state, RunState::Claimed | RunState::Running) {
            // This may be a repeated call whose first reply was lost.
            let is_own = column::<Option<&str>>(&row, "owner")? == Some(claimant.owner.public().as_str());
            let (slot, token) = (column(&row, "resource")?, column(&row, "token")?);
            let grant = if is_own { self.own_grant(&slot, &claimant.owner, token).await? } else { None };
            return Ok(grant.map_or(GONE, |grant| (Taken::Granted(grant), Turn::Granted(slot))));
        }
        if state != RunState::Waiting {
            return Ok(GONE);
        }
        let not_now = column::<Option<bool>>(&row, "not_now")?.unwrap_or_default();
        if not_now || self.is_drained(&claimant.host).await? || self.grants_are_suspended().await? {
            return Ok((Taken::NotNow, Turn::Absent));
        }
        if column::<Option<DateTime<Utc>>>(&row, "wait_until")?.is_some_and(|until| until <= now) {
            return Ok(GONE);
        }
        let trigger = rows::trigger(&row)?;
        let replaces = column::<Option<&str>>(&row, "reason")? == Some(ReasonCode::Replacing.as_str());
        let place = Place { run, lock: claimant.resource.clone(), slots: slots.max(1) };
        let host = (!column::<bool>(&row, "owed")?).then_some(claimant.host.as_str());
        let (holder, turn) = match self.run_turn(run, &trigger, asker(claimant, slots), host).await? {
            Verdict::Queued(holder) => {
                self.block(place, &row, holder.as_ref()).await?;
                return Ok((holder.map_or(Taken::NotNow, Taken::Held), Turn::Behind));
            }
            Verdict::Full(holder) => (holder, Turn::Full),
            Verdict::Held(holder) => (holder, Turn::Behind),
            Verdict::Free(slot) => {
                let Acquired::Granted(grant) = self.grant_turn(run, claimant, &slot, slots).await? else {
                    return Ok((Taken::NotNow, Turn::Absent));
                };
                let query = sqlx::query(sql::TAKE)
                    .bind(run.to_string())
                    .bind(claimant.host.as_str())
                    .bind(claimant.instance.to_string())
                    .bind(claimant.owner.public().as_str())
                    .bind(slot.as_str())
                    .bind(grant.token.get())
                    .bind(timestamp(grant.acquired_at))
                    .bind(taken_from(&grant));
                self.all(query).await?;
                self.shift_catch_up_runs(run, grant.acquired_at).await?;
                if replaces {
                    self.supersede(run, &trigger).await?;
                }
                return Ok((Taken::Granted(grant), Turn::Granted(slot)));
            }
        };
        self.block(place, &row, Some(&holder)).await?;
        let replaces = replaces || column(&row, "replaces")?;
        // The holder may have changed. If it is not the job's own run, it came earlier, and this run waits for it.
        if replaces && self.replace(run, &trigger, &claimant.host, &holder).await? == Some(SkipReason::Superseded) {
            self.skip(run, SkipReason::Superseded, &holder, now).await?;
            let by_host = sqlx::query(sql::TAKE_SKIPPED)
                .bind(run.to_string())
                .bind(claimant.host.as_str())
                .bind(claimant.instance.to_string());
            self.all(by_host).await?;
            return Ok((Taken::Skipped(SkipReason::Superseded, holder), Turn::Absent));
        }
        Ok((Taken::Held(holder), turn))
    }

    /// Records a run that its host started offline. Mirrors `cronlatch_adopt` on PostgreSQL.
    pub(super) async fn adopt(&mut self, claim: &Claim, since: DateTime<Utc>) -> Result<Taken, StoreError> {
        if self.optional(sqlx::query(sql::ADOPT_IS_FINISHED).bind(claim.run.to_string())).await?.is_some() {
            return Ok(Taken::Gone);
        }
        let claimant = &claim.claimant;
        let grant = match self.grant(&request(claimant, &claimant.resource)).await? {
            Acquired::Granted(grant) => grant,
            Acquired::Held(holder) => return Ok(Taken::Held(holder)),
            Acquired::ClockStepped { .. } => return Ok(Taken::NotNow),
        };
        let insert = trigger_query(sql::ADOPT, claim)
            .bind(claim.kind.as_str())
            .bind(timestamp(since))
            .bind(claimant.host.as_str())
            .bind(claimant.instance.to_string())
            .bind(claimant.owner.public().as_str())
            .bind(claimant.resource.as_str())
            .bind(grant.token.get())
            .bind(millis(claim.start_deadline))
            .bind(timestamp(saturating_add(since, claim.start_deadline)))
            .bind(i64::from(claim.reruns_left))
            .bind(taken_from(&grant));
        self.all(insert).await?;
        let lock = sqlx::query(sql::ADOPT_LOCK)
            .bind(claimant.resource.as_str())
            .bind(grant.token.get())
            .bind(timestamp(since));
        self.all(lock).await?;
        self.all(trigger_query(sql::ADOPT_CANCEL_WAITING, claim)).await?;
        Ok(Taken::Granted(grant))
    }

    /// If `run` is a catch-up run, delays the following ones to preserve their spacing.
    async fn shift_catch_up_runs(&mut self, run: RunId, now: DateTime<Utc>) -> Result<(), StoreError> {
        let shift = sqlx::query(sql::SHIFT_CATCH_UP_RUNS).bind(run.to_string()).bind(timestamp(now));
        if !self.all(shift).await?.is_empty() {
            self.all(sqlx::query(sql::SET_CATCH_UP_START).bind(run.to_string()).bind(timestamp(now))).await?;
        }
        Ok(())
    }
}

fn asker(claimant: &Claimant, slots: u32) -> Asker<'_> {
    let Claimant { resource, owner, expected_now, .. } = claimant;
    Asker { lock: resource, slots: slots.max(1), owner: owner.reveal(), expected_now: *expected_now }
}

fn request(claimant: &Claimant, slot: &Resource) -> Acquire {
    let (resource, owner) = (slot.clone(), claimant.owner.clone());
    Acquire { resource, owner, ttl: claimant.ttl, expected_now: claimant.expected_now }
}

/// Builds `CLAIM` without its last three parameters.
fn insert_query(claim: &Claim, now: DateTime<Utc>) -> Statement<'_> {
    let claimant = &claim.claimant;
    trigger_query(sql::CLAIM, claim)
        .bind(i64::from(claim.attempt))
        .bind(claim.kind.as_str())
        .bind(timestamp(now))
        .bind(claimant.host.as_str())
        .bind(claimant.instance.to_string())
        .bind(claimant.owner.public().as_str())
        .bind(claimant.resource.as_str())
        .bind(millis(claim.start_deadline))
        .bind(timestamp(saturating_add(now.max(claim.trigger.scheduled_at), claim.start_deadline)))
        .bind(i64::from(claim.reruns_left))
}

/// Builds the query for an existing run with the claim's trigger and attempt.
fn claimed_query(claim: &Claim) -> Statement<'_> {
    sqlx::query(sql::CLAIMED)
        .bind(claim.trigger.job.as_str())
        .bind(timestamp(claim.trigger.scheduled_at))
        .bind(claim.trigger.target.as_str())
        .bind(claim.trigger.origin.as_str())
        .bind(i64::from(claim.attempt))
}

/// Returns the token of the previous owner, if its lease expired.
fn taken_from(grant: &Grant) -> Option<i64> {
    grant.taken_from.as_ref().map(|previous| previous.token.get())
}

/// Builds a statement whose first parameters are a run ID and its trigger.
fn trigger_query<'q>(sql: &'static str, claim: &'q Claim) -> Statement<'q> {
    sqlx::query(sql)
        .bind(claim.run.to_string())
        .bind(claim.trigger.job.as_str())
        .bind(timestamp(claim.trigger.scheduled_at))
        .bind(claim.trigger.target.as_str())
        .bind(claim.trigger.origin.as_str())
}
