//! Sends claims, results and lock calls in [batches](crate::store::batch).
//!
//! A batch is one round trip to the driver's thread, whereas a general transaction makes one per statement while all
//! other writers wait. Even a single request therefore tries the batch statement first.

use std::collections::HashSet;

use serde_json::{Value, json};
use sqlx::sqlite::SqliteRow;
use tokio::time::Instant;

use super::encoding::{raw_token, timestamp, ttl_modifier};
use super::transaction::Transaction;
use super::{SqliteStore, sql};
use crate::lock::split_slot;
use crate::store::batch::{ClaimRequest, FinishRequest, HoldRequest, Queue, ReleaseRequest, Reply, Role};
use crate::store::rows::millis;
use crate::store::{Claim, StoreError, WhenHeld, json_table};
use crate::trigger::Origin;

/// A request that has a batch statement.
pub(super) trait Request: Send {
    const SQL: &'static str;

    /// The lock, and the job if the statement checks its other runs. Only the first request for each is batched.
    fn subjects(&self) -> (&str, Option<&str>);

    /// The fields that the `json_table!` of `SQL` lists.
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
    json_table::encode(distinct.map(|(request, place)| request.to_json(place)))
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
        json!({
            "place": place,
            "resource": claimant.resource.as_str(),
            "owner": claimant.owner.reveal(),
            "ttl_modifier": ttl_modifier(claimant.ttl),
            "public_owner": claimant.owner.public().as_str(),
            "host": claimant.host.as_str(),
            "instance": claimant.instance.to_string(),
            "run": run.to_string(),
            "job": trigger.job.as_str(),
            "scheduled_at": timestamp(trigger.scheduled_at),
            "target": trigger.target.as_str(),
            "attempt": attempt,
            "kind": kind.as_str(),
            "start_deadline_ms": millis(*start_deadline),
            "reruns_left": reruns_left,
        })
    }
}

impl Request for FinishRequest {
    const SQL: &'static str = sql::FINISH_BATCH;

    fn subjects(&self) -> (&str, Option<&str>) {
        (self.0.resource.as_str(), None)
    }

    fn to_json(&self, place: usize) -> Value {
        let (key, result) = self;
        json!({
            "place": place,
            "resource": key.resource.as_str(),
            "owner": key.owner.reveal(),
            "token": key.token.get(),
            "public_owner": key.owner.public().as_str(),
            "run": key.run.to_string(),
            "state": result.state.as_str(),
            "finished_at": timestamp(result.finished_at),
            "started_at": result.started_at.map(timestamp),
            "exit_code": result.exit_code,
            "signal": result.signal,
            "reason": result.reason,
            "output_tail": result.output_tail,
            "cpu_ms": result.cpu.map(millis),
            "memory_peak_kib": result.memory_peak_kib.map(|kib| i64::try_from(kib).unwrap_or(i64::MAX)),
        })
    }
}

impl Request for HoldRequest {
    const SQL: &'static str = sql::HOLD_BATCH;

    fn subjects(&self) -> (&str, Option<&str>) {
        (self.0.resource.as_str(), None)
    }

    fn to_json(&self, place: usize) -> Value {
        let (acquire, holder) = self;
        json!({
            "place": place,
            "resource": acquire.resource.as_str(),
            "lock": split_slot(acquire.resource.as_str()).0,
            "owner": acquire.owner.reveal(),
            "ttl_modifier": ttl_modifier(acquire.ttl),
            "public_owner": acquire.owner.public().as_str(),
            "host": holder.host.as_str(),
            "user": holder.user,
            "command": holder.command,
        })
    }
}

impl Request for ReleaseRequest {
    const SQL: &'static str = sql::RELEASE_HOLD_BATCH;

    fn subjects(&self) -> (&str, Option<&str>) {
        (self.0.as_str(), None)
    }

    fn to_json(&self, place: usize) -> Value {
        let (resource, owner, token) = self;
        json!({"place": place, "resource": resource.as_str(), "owner": owner.reveal(), "token": raw_token(*token)})
    }
}
