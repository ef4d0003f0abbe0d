//! The life cycle and history of runs.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::batches::Batched;
use super::claims::saturating_i32;
use super::decode::{downstream_runs, lock_at_end, retried, taken, turn};
use super::encoding::{Text, with_fallback};
use super::{PostgresStore, Statement, Timing, sql};
use crate::job::JobName;
use crate::lock::Resource;
use crate::store::batch::is_plain_finish;
use crate::store::queues::{EarlierWait, Turn};
use crate::store::results::downstream_json;
use crate::store::rows::{self, Row, column, millis};
use crate::store::runs::policies::current_downstream;
use crate::store::{
    Claim, Claimant, Claimed, DownstreamJob, Finished, Recorded, Retried, RunKey, RunResult, StoreError, Taken,
};
use crate::trigger::{RunId, Trigger};

impl PostgresStore {
    pub async fn claim(&self, claim: &Claim, slots: u32) -> Result<(Claimed, Resource), StoreError> {
        let _wake = self.wake_on_drop();
        self.send_claim(claim, slots).await
    }

    pub async fn unclaimed(&self, triggers: &[Trigger]) -> Result<Vec<Trigger>, StoreError> {
        let jobs: Vec<_> = triggers.iter().map(|trigger| trigger.job.as_str()).collect();
        let times: Vec<_> = triggers.iter().map(|trigger| trigger.scheduled_at).collect();
        let targets: Vec<_> = triggers.iter().map(|trigger| trigger.target.as_str()).collect();
        let origins: Vec<_> = triggers.iter().map(|trigger| trigger.origin.as_str()).collect();
        let query = self.query(sql::UNCLAIMED).bind(jobs).bind(times).bind(targets).bind(origins);
        let mut unclaimed = Vec::new();
        for row in self.fetch_all("check for unclaimed triggers", query).await? {
            let place = column::<usize>(&row, "place")?;
            unclaimed.extend(triggers.get(place.wrapping_sub(1)).cloned());
        }
        Ok(unclaimed)
    }

    pub async fn may_be_committing(&self, job: &JobName) -> Result<bool, StoreError> {
        column(
            &self.fetch_one("check for a stalled claim", self.query(sql::IS_JOB_LOCKED).bind(job.as_str())).await?,
            "is_locked",
        )
    }

    pub async fn start(&self, key: &RunKey, started_at: DateTime<Utc>) -> Result<bool, StoreError> {
        let query = self
            .query(sql::START)
            .bind(key.run.as_uuid())
            .bind(key.owner.public().as_str())
            .bind(key.token.get())
            .bind(started_at);
        column(&self.fetch_one("mark a run as started", query).await?, "started")
    }

    pub async fn finish(
        &self,
        key: &RunKey,
        result: &RunResult,
        followers: &[DownstreamJob],
    ) -> Result<Finished, StoreError> {
        let _wake = self.wake_on_drop();
        let row = with_fallback(|text| async move {
            let queue = &self.batches.finishes;
            let query = |downstream: &[DownstreamJob], is_looked_up: bool| {
                self.result_query(sql::FINISH, key, result, text)
                    .bind(*RunId::generate().as_uuid())
                    .bind(downstream_json(result, downstream, |lock| text.encode(lock)))
                    .bind(is_looked_up)
            };
            if matches!(text, Text::Unchanged) && is_plain_finish(result, followers) {
                let row = match self.batched(queue, (key.clone(), result.clone())).await? {
                    Batched::Settled(row, _) => row,
                    Batched::Alone(call) => self.release_and_notify(call, query(&[], false)).await?,
                };
                // Otherwise the cluster may have downstream jobs that the caller does not know.
                if !row.is_null("recorded")? {
                    return Ok(row);
                }
            }
            let downstream = current_downstream(self, key.run, result, followers).await?;
            self.release_and_notify(self.work.call(queue.operation).await?, query(&downstream, true)).await
        })
        .await?;
        let lock = lock_at_end(&row)?;
        let recorded = rows::variant("recorded", row.text("recorded")?, |text| match text {
            "yes" => Some(Recorded::Yes),
            "after_loss" => Some(Recorded::AfterLoss),
            "no" => Some(Recorded::No),
            _ => None,
        })?;
        Ok(Finished { recorded, lock, followed: downstream_runs(&row)? })
    }

    pub async fn retry(
        &self,
        key: &RunKey,
        result: &RunResult,
        next: RunId,
        pause: Duration,
    ) -> Result<Retried, StoreError> {
        let _wake = self.wake_on_drop();
        with_fallback(|text| async move {
            let query = self.result_query(sql::RETRY, key, result, text).bind(*next.as_uuid()).bind(millis(pause));
            retried(&self.fetch_one("schedule a retry", query).await?)
        })
        .await
    }

    pub async fn queue_retry(
        &self,
        key: &RunKey,
        result: &RunResult,
        next: RunId,
        pause: Duration,
        reason: &str,
    ) -> Result<Retried, StoreError> {
        let _wake = self.wake_on_drop();
        with_fallback(|text| async move {
            let query = self.result_query(sql::QUEUE_RETRY, key, result, text).bind(*next.as_uuid());
            let query = query.bind(millis(pause)).bind(text.encode(reason));
            retried(&self.release_and_notify(self.work.call("queue a retry").await?, query).await?)
        })
        .await
    }

    pub async fn requeue(&self, key: &RunKey, reason: &str) -> Result<bool, StoreError> {
        let _wake = self.wake_on_drop();
        with_fallback(|text| async move {
            let query = self.key_query(sql::REQUEUE, key).bind(text.encode(reason));
            column(&self.release_and_notify(self.work.call("requeue a run").await?, query).await?, "given")
        })
        .await
    }

    pub async fn take(
        &self,
        run: RunId,
        claimant: &Claimant,
        slots: u32,
    ) -> Result<(Taken, Turn, EarlierWait), StoreError> {
        let wake = self.wake_on_drop();
        let call = self.work.call("claim a waiting run").await?;
        let timing = Timing::new(claimant.expected_now, &call);
        let query = self
            .query(sql::TAKE)
            .bind(run.as_uuid())
            .bind(claimant.host.as_str())
            .bind(claimant.instance.as_uuid())
            .bind(claimant.owner.reveal())
            .bind(claimant.owner.public().as_str())
            .bind(claimant.resource.as_str())
            .bind(claimant.ttl.as_millis())
            .bind(timing.expected_now)
            .bind(timing.give_up_at)
            .bind(saturating_i32(slots));
        let rows = self.run_last(call, query).await?;
        let taken = taken(rows::first(&rows)?, timing.sent)?;
        // Nothing changed. Many hosts may make this call every second while the lock is held.
        if matches!(taken, Taken::Held(_) | Taken::NotNow | Taken::Gone) {
            wake.disarm();
        }
        Ok((taken, turn(rows::first(&rows)?)?, EarlierWait::of(rows::first(&rows)?)?))
    }

    pub async fn adopt(&self, claim: &Claim, since: DateTime<Utc>) -> Result<Taken, StoreError> {
        let _wake = self.wake_on_drop();
        let call = self.work.call("record an offline run").await?;
        let (claimant, timing) = (&claim.claimant, Timing::new(claim.claimant.expected_now, &call));
        let query = self
            .query(sql::ADOPT)
            .bind(claim.run.as_uuid())
            .bind(claim.trigger.job.as_str())
            .bind(claim.trigger.scheduled_at)
            .bind(claim.trigger.target.as_str())
            .bind(claim.trigger.origin.as_str())
            .bind(claim.kind.as_str())
            .bind(claimant.host.as_str())
            .bind(claimant.instance.as_uuid())
            .bind(claimant.owner.reveal())
            .bind(claimant.owner.public().as_str())
            .bind(claimant.resource.as_str())
            .bind(claimant.ttl.as_millis())
            .bind(timing.expected_now)
            .bind(since)
            .bind(millis(claim.start_deadline))
            .bind(i32::try_from(claim.reruns_left).unwrap_or(i32::MAX));
        taken(rows::first(&self.run_last(call, query).await?)?, timing.sent)
    }
}

impl PostgresStore {
    /// Builds a statement whose first parameters identify a run and its grant.
    fn key_query<'q>(&'q self, sql: &'static str, key: &'q RunKey) -> Statement<'q> {
        let query = self.query(sql).bind(key.run.as_uuid()).bind(key.owner.reveal());
        query.bind(key.owner.public().as_str()).bind(key.resource.as_str()).bind(key.token.get())
    }

    /// Like `key_query`, followed by the run's result.
    fn result_query<'q>(&'q self, sql: &'static str, key: &'q RunKey, result: &RunResult, text: Text) -> Statement<'q> {
        self.key_query(sql, key)
            .bind(result.state.as_str())
            .bind(result.exit_code)
            .bind(result.signal)
            .bind(result.reason.as_deref().map(|reason| text.encode(reason)))
            .bind(result.started_at)
            .bind(result.finished_at)
            .bind(result.output_tail.as_deref().map(|tail| text.encode(tail)))
            .bind(result.cpu.map(millis))
            .bind(result.memory_peak_kib.map(|kib| i64::try_from(kib).unwrap_or(i64::MAX)))
    }
}
