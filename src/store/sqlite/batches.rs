//! Sends claims, results and lock calls in [batches](crate::store::batch).
//!
//! A batch is one round trip to the driver's thread, whereas a general transaction makes one per statement while all
//! other writers wait. Even a single request therefore tries the batch statement first.

use std::collections::HashSet;

use serde_json::{Value, json};
use sqlx::sqlite::SqliteRow;
use tokio::time::Instant;

use super::encoding::{self, raw_token, timestamp, ttl_modifier};
use super::transaction::Transaction;
use super::{SqliteStore, sql};
use crate::store::batch::{ClaimRequest, FinishRequest, HoldRequest, Queue, ReleaseRequest, Reply, Role};
use crate::store::rows::millis;
use crate::store::{Claim, StoreError, WhenHeld};
use crate::trigger::Origin;

/// A request that has a batch statement.
pub(super) trait Request: Send {
    const SQL: &'static str;

    /// The lock, and the job if the statement checks its other runs. Only the first request for each is batched.
    fn subjects(&self) -> (&str, Option<&str>);

    /// The elements that `SQL` documents.
    fn to_json(&self, place: usize) -> Value;
}

impl SqliteStore {
    /// Fails if the request is not settled within one call timeout, so that sending it alone takes at most another.
    pub(super) async fn batched<R: Request>(&self, queue: &Queue<R, SqliteRow>, request: R) -> Reply<SqliteRow> {
        let until = Instant::now() + self.work.timeout();
        match self.join_batch(queue, request).await {
            Ok(None) if Instant::now() >= until => {
                Err(StoreError::Busy { operation: queue.operation, source: Box::new(sqlx::Error::PoolTimedOut) })
            }
            reply => reply,
        }
    }

    async fn join_batch<R: Request>(&self, queue: &Queue<R, SqliteRow>, request: R) -> Reply<SqliteRow> {
        let turn = async { self.pass_gate(queue.operation, self.work.speculative_call(queue.operation).await?).await };
        let ((mut call, permit), batch) = match queue.join(request, turn).await {
            Role::Follower(reply) => return reply,
            Role::Leader(turn, batch) => (turn, batch),
        };
        if batch.requests.len() > 1 {
            // The time that the leader waited for its turn must not count against the other requests.
            call.extend(self.work.timeout());
        }
        let query = sqlx::query(R::SQL).bind(encode(&batch.requests));
        let statement = async move {
            let (transaction, rows) = Transaction::begin(call, permit, query).await?;
            transaction.committed();
            Ok(rows)
        };
        batch.send(statement).await
    }
}

fn encode<R: Request>(requests: &[R]) -> String {
    let (mut locks, mut jobs) = (HashSet::new(), HashSet::new());
    let distinct = requests.iter().zip(1..).filter(|(request, _)| {
        let (lock, job) = request.subjects();
        locks.insert(lock) && job.is_none_or(|job| jobs.insert(job))
    });
    encoding::json(&distinct.map(|(request, place)| request.to_json(place)).collect::<Vec<_>>())
}

/// Whether `CLAIM_BATCH` covers a claim: it is for a scheduled trigger, replaces no run and involves no numbered slot.
pub(super) fn is_plain_claim(claim: &Claim, slots: u32) -> bool {
    claim.trigger.origin == Origin::schedule()
        && !matches!(claim.when_held, WhenHeld::Replace(_))
        && slots == 1
        && !claim.claimant.resource.as_str().contains("#slot")
}

impl Request for ClaimRequest {
    const SQL: &'static str = sql::CLAIM_BATCH;

    fn subjects(&self) -> (&str, Option<&str>) {
        (self.0.claimant.resource.as_str(), Some(self.0.trigger.job.as_str()))
    }

    fn to_json(&self, place: usize) -> Value {
        let Claim { run, trigger, attempt, kind, claimant, start_deadline, reruns_left, .. } = &self.0;
        json!([
            place,
            claimant.resource.as_str(),
            claimant.owner.reveal(),
            ttl_modifier(claimant.ttl),
            claimant.owner.public().as_str(),
            claimant.host.as_str(),
            claimant.instance.to_string(),
            run.to_string(),
            trigger.job.as_str(),
            timestamp(trigger.scheduled_at),
            trigger.target.as_str(),
            attempt,
            kind.as_str(),
            millis(*start_deadline),
            reruns_left,
        ])
    }
}

impl Request for FinishRequest {
    const SQL: &'static str = sql::FINISH_BATCH;

    fn subjects(&self) -> (&str, Option<&str>) {
        (self.0.resource.as_str(), None)
    }

    fn to_json(&self, place: usize) -> Value {
        let (key, result) = self;
        json!([
            place,
            key.resource.as_str(),
            key.owner.reveal(),
            key.token.get(),
            key.owner.public().as_str(),
            key.run.to_string(),
            result.state.as_str(),
            timestamp(result.finished_at),
            result.started_at.map(timestamp),
            result.exit_code,
            result.signal,
            result.reason,
            result.output_tail,
            result.cpu.map(millis),
            result.memory_peak_kib.map(|kib| i64::try_from(kib).unwrap_or(i64::MAX)),
        ])
    }
}

impl Request for HoldRequest {
    const SQL: &'static str = sql::HOLD_BATCH;

    fn subjects(&self) -> (&str, Option<&str>) {
        (self.0.resource.as_str(), None)
    }

    fn to_json(&self, place: usize) -> Value {
        let (acquire, holder) = self;
        json!([
            place,
            acquire.resource.as_str(),
            acquire.owner.reveal(),
            ttl_modifier(acquire.ttl),
            acquire.owner.public().as_str(),
            holder.host.as_str(),
            holder.user,
            holder.command,
        ])
    }
}

impl Request for ReleaseRequest {
    const SQL: &'static str = sql::RELEASE_HOLD_BATCH;

    fn subjects(&self) -> (&str, Option<&str>) {
        (self.0.as_str(), None)
    }

    fn to_json(&self, place: usize) -> Value {
        let (resource, owner, token) = self;
        json!([place, resource.as_str(), owner.reveal(), raw_token(*token)])
    }
}
