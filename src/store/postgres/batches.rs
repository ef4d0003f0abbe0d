//! Sends claims, results and lock calls, in [batches](crate::store::batch) under load. The decisions are in
//! `functions/batches.sql`.

use sqlx::postgres::{PgConnection, PgRow};
use tokio::time::Instant;

use super::claims::{saturating_i32, when_held};
use super::{PostgresStore, Statement, Timing, listener, run_first, sql};
use crate::clock::BootInstant;
use crate::lock::FencingToken;
use crate::store::batch::{ClaimRequest, FinishRequest, HoldRequest, Queue, ReleaseRequest, Role};
use crate::store::pool::Call;
use crate::store::rows::millis;
use crate::store::{Claim, StoreError};

pub(super) enum Batched {
    /// The request's row, and a time before it was sent.
    Settled(PgRow, BootInstant),
    /// The request must be sent by itself on this connection.
    Alone(Call<PgConnection>),
}

/// A request that has a batch statement, whose parameters are one array per column.
pub(super) trait Request: Sized + Send {
    fn batch_query(store: &PostgresStore, requests: &[Self], call: &Call<PgConnection>) -> Statement<'static>;
}

impl PostgresStore {
    /// Waits up to one call timeout for a connection or a leader, and up to another for the result.
    pub(super) async fn batched<R: Request>(&self, queue: &Queue<R, PgRow>, request: R) -> Result<Batched, StoreError> {
        let timeout = self.work.timeout();
        let until = Instant::now() + timeout * 2;
        let turn = async {
            // Triggers are dispatched together. The first would otherwise go alone, and double the number of statements.
            tokio::task::yield_now().await;
            let in_flight = queue.after_previous().await;
            Ok(self.work.speculative_call(queue.operation).await?.holding(in_flight))
        };
        let reply = match queue.join(request, turn).await {
            Role::Follower(reply) => reply,
            // The general statement answers every case in one round trip.
            Role::Leader(call, batch) if batch.requests.len() == 1 => return Ok(Batched::Alone(call)),
            Role::Leader(mut call, batch) => {
                // The time that the leader waited for a connection must not count against the other requests.
                call.extend(timeout);
                let (query, begin) = (R::batch_query(self, &batch.requests, &call), self.begin.clone());
                let statement = async move {
                    let (call, rows) = run_first(begin.as_deref(), call, query).await?;
                    listener::notify_waiters(begin.as_deref(), call, &rows).await;
                    Ok(rows)
                };
                batch.send(statement).await
            }
        };
        if let Some((row, sent)) = reply? {
            return Ok(Batched::Settled(row, sent));
        }
        let left = until.saturating_duration_since(Instant::now()).min(timeout);
        let call = match &queue.admission {
            Some(admission) => self.work.call_through(admission, queue.operation, left).await,
            None => self.work.call_within(queue.operation, left).await,
        };
        call.map(Batched::Alone)
    }
}

fn each<'r, R, T>(requests: impl IntoIterator<Item = &'r R>, of: impl Fn(&'r R) -> T) -> Vec<T>
where
    R: 'r,
{
    requests.into_iter().map(of).collect()
}

impl Request for ClaimRequest {
    fn batch_query(store: &PostgresStore, requests: &[Self], call: &Call<PgConnection>) -> Statement<'static> {
        let claims = || requests.iter().map(|(claim, _)| claim);
        let timings = each(claims(), |claim: &Claim| Timing::new(claim.claimant.expected_now, call));
        store
            .query(sql::CLAIM_BATCH)
            .bind(each(claims(), |claim| *claim.run.as_uuid()))
            .bind(each(claims(), |claim| claim.trigger.job.as_str()))
            .bind(each(claims(), |claim| claim.trigger.scheduled_at))
            .bind(each(claims(), |claim| claim.trigger.target.as_str()))
            .bind(each(claims(), |claim| claim.trigger.origin.as_str()))
            .bind(each(claims(), |claim| saturating_i32(claim.attempt)))
            .bind(each(claims(), |claim| claim.kind.as_str()))
            .bind(each(claims(), |claim| claim.claimant.host.as_str()))
            .bind(each(claims(), |claim| *claim.claimant.instance.as_uuid()))
            .bind(each(claims(), |claim| claim.claimant.owner.reveal()))
            .bind(each(claims(), |claim| claim.claimant.owner.public().to_string()))
            .bind(each(claims(), |claim| claim.claimant.resource.as_str()))
            .bind(each(claims(), |claim| claim.claimant.ttl.as_millis()))
            .bind(each(&timings, |timing| timing.expected_now))
            .bind(each(&timings, |timing| timing.give_up_at))
            .bind(each(claims(), |claim| when_held(claim).0))
            .bind(each(claims(), |claim| when_held(claim).1))
            .bind(each(claims(), |claim| millis(claim.start_deadline)))
            .bind(each(claims(), |claim| saturating_i32(claim.reruns_left)))
            .bind(each(requests, |(_, slots)| saturating_i32(*slots)))
    }
}

impl Request for FinishRequest {
    fn batch_query(store: &PostgresStore, requests: &[Self], _: &Call<PgConnection>) -> Statement<'static> {
        let (keys, results) = (|| requests.iter().map(|it| &it.0), || requests.iter().map(|it| &it.1));
        store
            .query(sql::FINISH_BATCH)
            .bind(each(keys(), |key| *key.run.as_uuid()))
            .bind(each(keys(), |key| key.owner.reveal()))
            .bind(each(keys(), |key| key.owner.public().to_string()))
            .bind(each(keys(), |key| key.resource.as_str()))
            .bind(each(keys(), |key| key.token.get()))
            .bind(each(results(), |result| result.state.as_str()))
            .bind(each(results(), |result| result.exit_code))
            .bind(each(results(), |result| result.signal))
            .bind(each(results(), |result| result.reason.as_deref()))
            .bind(each(results(), |result| result.started_at))
            .bind(each(results(), |result| result.finished_at))
            .bind(each(results(), |result| result.output_tail.as_deref()))
            .bind(each(results(), |result| result.cpu.map(millis)))
            .bind(each(results(), |result| result.memory_peak_kib.map(|kib| i64::try_from(kib).unwrap_or(i64::MAX))))
    }
}

impl Request for HoldRequest {
    fn batch_query(store: &PostgresStore, requests: &[Self], call: &Call<PgConnection>) -> Statement<'static> {
        store
            .query(sql::HOLD_BATCH)
            .bind(each(requests, |(acquire, _)| acquire.resource.as_str()))
            .bind(each(requests, |(acquire, _)| acquire.owner.reveal()))
            .bind(each(requests, |(acquire, _)| acquire.owner.public().to_string()))
            .bind(each(requests, |(acquire, _)| acquire.ttl.as_millis()))
            .bind(each(requests, |(acquire, _)| Timing::new(acquire.expected_now, call).give_up_at))
            .bind(each(requests, |(_, holder)| holder.host.as_str()))
            .bind(each(requests, |(_, holder)| holder.user.as_str()))
            .bind(each(requests, |(_, holder)| holder.command.as_str()))
    }
}

impl Request for ReleaseRequest {
    fn batch_query(store: &PostgresStore, requests: &[Self], _: &Call<PgConnection>) -> Statement<'static> {
        store
            .query(sql::RELEASE_HOLD_BATCH)
            .bind(each(requests, |(resource, _, _)| resource.as_str()))
            .bind(each(requests, |(_, owner, _)| owner.reveal()))
            .bind(each(requests, |(_, _, token)| token.map(FencingToken::get)))
    }
}
