//! The life cycle and history of runs.

use std::time::Duration;

use chrono::{DateTime, Utc};
use sqlx::sqlite::SqliteRow;

use super::batches::is_plain_claim;
use super::encoding::{json, saturating_add, timestamp};
use super::locks::free_grant;
use super::transaction::Transaction;
use super::{SqliteStore, Statement, sql};
use crate::job::JobName;
use crate::lock::{FencingToken, Resource};
use crate::store::batch::is_plain_finish;
use crate::store::queues::{EarlierWait, Turn};
use crate::store::rows::{self, Row, column, millis};
use crate::store::runs::policies::current_downstream;
use crate::store::{
    Claim, Claimant, Claimed, DownstreamJob, Finished, LockAtEnd, Recorded, Retried, RunKey, RunResult, StoreError,
    Taken,
};
use crate::trigger::{RunId, RunState, Trigger};

impl SqliteStore {
    pub async fn claim(&self, claim: &Claim, slots: u32) -> Result<(Claimed, Resource), StoreError> {
        if is_plain_claim(claim, slots)
            && let Some((row, sent)) = self.batched(&self.batches.claims, (claim.clone(), slots)).await?
        {
            return Ok((Claimed::Granted(free_grant(&row, sent)?), claim.claimant.resource.clone()));
        }
        let mut transaction = self.begin("claim a trigger").await?;
        let outcome = transaction.claim(claim, slots).await?;
        transaction.commit_and_return(outcome).await
    }

    pub async fn unclaimed(&self, triggers: &[Trigger]) -> Result<Vec<Trigger>, StoreError> {
        let mut call = self.work.call("check for unclaimed triggers").await?;
        let mut unclaimed = Vec::new();
        for trigger in triggers {
            let query = sqlx::query(sql::UNCLAIMED)
                .bind(trigger.job.as_str())
                .bind(timestamp(trigger.scheduled_at))
                .bind(trigger.target.as_str())
                .bind(trigger.origin.as_str());
            if call.run(|connection| query.fetch_optional(connection)).await?.is_none() {
                unclaimed.push(trigger.clone());
            }
        }
        call.done();
        Ok(unclaimed)
    }

    pub async fn may_be_committing(&self, _job: &JobName) -> Result<bool, StoreError> {
        // No other write is in progress once a transaction has begun.
        self.begin("check for a stalled claim").await?.commit_and_return(false).await
    }

    pub async fn start(&self, key: &RunKey, started_at: DateTime<Utc>) -> Result<bool, StoreError> {
        let query = key_query(sql::START, key).bind(timestamp(started_at));
        self.write_one("mark a run as started", query).await
    }

    pub async fn finish(
        &self,
        key: &RunKey,
        result: &RunResult,
        followers: &[DownstreamJob],
    ) -> Result<Finished, StoreError> {
        if is_plain_finish(result, followers)
            && let Some((row, _)) = self.batched(&self.batches.finishes, (key.clone(), result.clone())).await?
        {
            self.wake_waiters_of(&row)?;
            let lock = match (column(&row, "is_gone")?, column(&row, "expired")?) {
                (true, _) => LockAtEnd::Gone,
                (false, true) => LockAtEnd::Expired,
                (false, false) => LockAtEnd::Released,
            };
            return Ok(Finished { recorded: Recorded::Yes, lock, followed: Vec::new() });
        }
        let followers = current_downstream(self, key.run, result, followers).await?;
        let mut transaction = self.begin("record a run's result").await?;
        let written = transaction.record_result(key, result).await?;
        let mut followed = Vec::new();
        if result.state == RunState::Succeeded && !matches!(written, WriteOutcome::NotOurs | WriteOutcome::Conflict) {
            for downstream_job in &followers {
                if matches!(written, WriteOutcome::Recorded | WriteOutcome::AfterLoss) {
                    transaction.queue_downstream(key.run, downstream_job).await?;
                    transaction.apply_policy(downstream_job.run, false, Some(result.finished_at)).await?;
                }
                followed.extend(transaction.downstream_run(key.run, &downstream_job.job).await?);
            }
        }
        let lookup = sqlx::query(sql::FINISH_LOCK_STATE)
            .bind(key.resource.as_str())
            .bind(key.owner.reveal())
            .bind(key.token.get());
        let lock = match transaction.optional(lookup).await? {
            None if written == WriteOutcome::NotOurs => LockAtEnd::Gone,
            None => transaction.release_after_force(&key.resource, key.token).await?,
            Some(row) => {
                transaction.free_lock(&key.resource, key.token).await?;
                if column(&row, "expired")? { LockAtEnd::Expired } else { LockAtEnd::Released }
            }
        };
        transaction.commit().await?;
        self.lock_release.send();
        let recorded = match written {
            WriteOutcome::Recorded | WriteOutcome::Repeated => Recorded::Yes,
            WriteOutcome::AfterLoss => Recorded::AfterLoss,
            WriteOutcome::NotOurs | WriteOutcome::Conflict => Recorded::No,
        };
        Ok(Finished { recorded, lock, followed })
    }

    pub async fn retry(
        &self,
        key: &RunKey,
        result: &RunResult,
        next: RunId,
        pause: Duration,
    ) -> Result<Retried, StoreError> {
        let mut transaction = self.begin("schedule a retry").await?;
        let outcome = transaction.retry(key, result, next, pause, false).await?;
        transaction.commit_and_return(outcome).await
    }

    pub async fn queue_retry(
        &self,
        key: &RunKey,
        result: &RunResult,
        next: RunId,
        pause: Duration,
        reason: &str,
    ) -> Result<Retried, StoreError> {
        let mut transaction = self.begin("queue a retry").await?;
        let outcome = transaction.retry(key, result, next, pause, true).await?;
        if matches!(outcome, Retried::Claimed { .. }) {
            transaction.requeue(&RunKey { run: next, ..key.clone() }, reason).await?;
        }
        transaction.commit_and_return(outcome).await.inspect(|_| self.lock_release.send())
    }

    pub async fn requeue(&self, key: &RunKey, reason: &str) -> Result<bool, StoreError> {
        let mut transaction = self.begin("requeue a run").await?;
        let requeued = transaction.requeue(key, reason).await?;
        transaction.commit_and_return(requeued).await.inspect(|_| self.lock_release.send())
    }

    pub async fn take(
        &self,
        run: RunId,
        claimant: &Claimant,
        slots: u32,
    ) -> Result<(Taken, Turn, EarlierWait), StoreError> {
        let mut transaction = self.begin("claim a waiting run").await?;
        let outcome = transaction.take(run, claimant, slots).await?;
        transaction.commit_and_return(outcome).await
    }

    pub async fn adopt(&self, claim: &Claim, since: DateTime<Utc>) -> Result<Taken, StoreError> {
        let mut transaction = self.begin("record an offline run").await?;
        let outcome = transaction.adopt(claim, since).await?;
        transaction.commit_and_return(outcome).await
    }
}

/// The outcome of writing a run's result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WriteOutcome {
    /// No run has this ID, owner and token.
    NotOurs,
    /// A different result was already recorded.
    Conflict,
    /// This call recorded the result.
    Recorded,
    /// This call recorded the result after recovery had marked the run as lost.
    AfterLoss,
    /// An earlier call recorded the same result.
    Repeated,
}

impl Transaction {
    /// Records a run's result if the run is active or lost.
    async fn record_result(&mut self, key: &RunKey, result: &RunResult) -> Result<WriteOutcome, StoreError> {
        let row = self.one(key_query(sql::FINISH_STATE, key)).await?;
        if row.is_null("state")? {
            return Ok(WriteOutcome::NotOurs);
        }
        let state = column::<RunState>(&row, "state")?;
        if !matches!(state, RunState::Claimed | RunState::Running | RunState::Lost) {
            return Ok(if state == result.state { WriteOutcome::Repeated } else { WriteOutcome::Conflict });
        }
        self.write_result(key.run, result, &row).await?;
        if result.state == RunState::Cancelled || result.state == RunState::Lost && state != RunState::Lost {
            self.rerun(key.run).await?;
        }
        if result.state == RunState::Succeeded && state == RunState::Lost {
            self.all(sqlx::query(sql::LATE_SUCCESS).bind(key.run.to_string())).await?;
        }
        if state != RunState::Lost {
            return Ok(WriteOutcome::Recorded);
        }
        // The finish time distinguishes a repeated report of our own loss from a loss that recovery recorded.
        let own = result.state == RunState::Lost
            && column::<Option<&str>>(&row, "finished_at")? == Some(timestamp(result.finished_at).as_str());
        Ok(if own { WriteOutcome::Repeated } else { WriteOutcome::AfterLoss })
    }

    /// Writes the result to the run's row and updates the job's last run and last success.
    async fn write_result(&mut self, run: RunId, result: &RunResult, row: &SqliteRow) -> Result<(), StoreError> {
        let query = sqlx::query(sql::FINISH)
            .bind(run.to_string())
            .bind(result.state.as_str())
            .bind(result.exit_code)
            .bind(result.signal)
            .bind(&result.reason)
            .bind(timestamp(result.finished_at))
            .bind(result.started_at.map(timestamp))
            .bind(&result.output_tail)
            .bind(result.cpu.map(millis))
            .bind(result.memory_peak_kib.map(|kib| i64::try_from(kib).unwrap_or(i64::MAX)));
        self.all(query).await?;
        let query = sqlx::query(sql::FINISH_JOB)
            .bind(column::<String>(row, "job")?)
            .bind(column::<String>(row, "scheduled_at")?)
            .bind(result.state == RunState::Succeeded);
        self.all(query).await?;
        if result.state == RunState::Succeeded {
            let query = sqlx::query(sql::RECORD_SUCCESS)
                .bind(column::<String>(row, "job")?)
                .bind(column::<String>(row, "target")?)
                .bind(timestamp(result.finished_at));
            self.all(query).await?;
        }
        Ok(())
    }

    /// Finishes one attempt and claims the next under the same lease, which is checked but not modified. See
    /// `cronlatch_retry` in `postgres/functions` for `requeues`.
    async fn retry(
        &mut self,
        key: &RunKey,
        result: &RunResult,
        next: RunId,
        pause: Duration,
        requeues: bool,
    ) -> Result<Retried, StoreError> {
        let lookup = key_query(sql::RETRY_STATE, key)
            .bind(key.resource.as_str())
            .bind(key.owner.reveal())
            .bind(next.to_string())
            .bind(requeues);
        let Some(row) = self.optional(lookup).await? else { return Ok(Retried::Gone) };
        let claimed = Retried::Claimed { attempt: rows::attempt_number(&row)? };
        let state = column::<RunState>(&row, "state")?;
        let is_left_lost = state == RunState::Lost && !column::<bool>(&row, "has_successor")?;
        if !(matches!(state, RunState::Claimed | RunState::Running) || requeues && is_left_lost) {
            // This may be a repeated call whose first reply was lost.
            return Ok(if column(&row, "made")? { claimed } else { Retried::Gone });
        }
        if !requeues && !column::<bool>(&row, "live")? {
            return Ok(Retried::Gone);
        }
        if column(&row, "cancelled")? {
            return Ok(Retried::Cancelled);
        }
        self.write_result(key.run, result, &row).await?;
        let now = row.time("now")?;
        let query = sqlx::query(sql::RETRY)
            .bind(key.run.to_string())
            .bind(next.to_string())
            .bind(timestamp(now))
            .bind(timestamp(saturating_add(now, pause)))
            .bind(column::<i64>(&row, "attempt")?);
        self.all(query).await?;
        Ok(claimed)
    }

    async fn requeue(&mut self, key: &RunKey, reason: &str) -> Result<bool, StoreError> {
        let mut requeued = self.optional(key_query(sql::CANCEL_INSTEAD_OF_REQUEUE, key)).await?.is_some();
        if !requeued {
            requeued = self.optional(key_query(sql::REQUEUE, key).bind(reason.to_owned())).await?.is_some();
        }
        if requeued && self.own_grant(&key.resource, &key.owner, Some(key.token)).await?.is_some() {
            self.free_lock(&key.resource, key.token).await?;
        }
        if requeued {
            self.free_forced(&key.resource, key.token).await?;
            self.apply_policy(key.run, false, None).await?;
        }
        Ok(requeued)
    }

    /// Queues a downstream job if it is due.
    async fn queue_downstream(&mut self, upstream: RunId, downstream_job: &DownstreamJob) -> Result<(), StoreError> {
        let upstreams: Vec<_> = downstream_job.upstreams.iter().map(JobName::as_str).collect();
        let query = sqlx::query(sql::QUEUE_DOWNSTREAM)
            .bind(upstream.to_string())
            .bind(downstream_job.run.to_string())
            .bind(downstream_job.job.as_str())
            .bind(json(&upstreams))
            .bind(downstream_job.resource.as_str())
            .bind(millis(downstream_job.start_deadline))
            .bind(i64::from(downstream_job.reruns_left));
        self.all(query).await.map(drop)
    }

    /// Returns the run of a downstream job that this success queued.
    async fn downstream_run(&mut self, upstream: RunId, job: &JobName) -> Result<Option<(JobName, RunId)>, StoreError> {
        let query = sqlx::query(sql::DOWNSTREAM_RUN).bind(upstream.to_string()).bind(job.as_str());
        let row = self.optional(query).await?;
        row.map(|row| Ok((job.clone(), column(&row, "id")?))).transpose()
    }

    /// Queues the next attempt of a run that was lost or that a shutdown stopped, if one is allowed.
    pub(super) async fn rerun(&mut self, lost: RunId) -> Result<Option<RunId>, StoreError> {
        let rerun = RunId::generate();
        let query = sqlx::query(sql::RERUN).bind(lost.to_string()).bind(rerun.to_string());
        if self.optional(query).await?.is_none() {
            return Ok(None);
        }
        self.apply_policy(rerun, true, None).await?;
        Ok(Some(rerun))
    }

    pub(super) async fn free_lock(&mut self, resource: &Resource, token: FencingToken) -> Result<(), StoreError> {
        self.all(sqlx::query(sql::FREE_LOCK).bind(resource.as_str()).bind(token.get())).await.map(drop)
    }
}

/// Builds a statement whose first parameters are a run's ID, public owner and token.
fn key_query<'q>(sql: &'static str, key: &RunKey) -> Statement<'q> {
    sqlx::query(sql).bind(key.run.to_string()).bind(key.owner.public().as_str()).bind(key.token.get())
}
