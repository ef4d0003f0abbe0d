//! Sends claims, in batches under load.
//!
//! Claims queue while they wait for a connection. The first caller that gets one becomes the leader and sends the
//! queued claims in one statement. A hundred jobs that are due together therefore cost a few round trips and commits,
//! while a single claim is never delayed.

use std::io;

use parking_lot::Mutex;
use sqlx::postgres::{PgConnection, PgRow};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::decode::claimed;
use super::{PostgresStore, Statement, Timing, sql};
use crate::lock::Resource;
use crate::store::pool::Call;
use crate::store::rows::{self, column, millis};
use crate::store::{Claim, Claimed, StoreError, WhenHeld};

const OPERATION: &str = "claim a trigger";

/// Each claim is a subtransaction, and the server caches only 64 of those per session.
const MAX_BATCH: usize = 50;

/// A claim, and the number of slots of its lock.
#[derive(Clone, Debug)]
pub(super) struct SlotClaim {
    pub claim: Claim,
    pub slots: u32,
}

/// See [`Runs::claim_slot`](crate::store::Runs::claim_slot).
type Answer = Result<(Claimed, Resource), StoreError>;

/// Claims that are waiting for a connection, in arrival order.
#[derive(Debug, Default)]
pub(super) struct ClaimQueue {
    waiting: Mutex<Vec<QueuedClaim>>,
}

#[derive(Debug)]
struct QueuedClaim {
    claim: SlotClaim,
    reply: oneshot::Sender<Reply>,
}

/// The leader's reply to a queued claim.
#[derive(Debug)]
enum Reply {
    Done(Answer),
    /// The batch wrote nothing for this claim, so its caller must send it individually.
    Retry,
}

impl ClaimQueue {
    fn push(&self, claim: &SlotClaim) -> oneshot::Receiver<Reply> {
        let (reply, receiver) = oneshot::channel();
        self.waiting.lock().push(QueuedClaim { claim: claim.clone(), reply });
        receiver
    }

    /// Removes a claim. Returns false if a leader has already taken it into a batch.
    fn remove(&self, claim: &SlotClaim) -> bool {
        let mut waiting = self.waiting.lock();
        let index = waiting.iter().position(|other| other.claim.claim.run == claim.claim.run);
        index.map(|index| waiting.remove(index)).is_some()
    }

    /// Takes the oldest claims whose callers are still waiting.
    fn take_batch(&self) -> Vec<QueuedClaim> {
        let mut waiting = self.waiting.lock();
        waiting.retain(|other| !other.reply.is_closed());
        let count = waiting.len().min(MAX_BATCH);
        waiting.drain(..count).collect()
    }
}

impl PostgresStore {
    /// Waits up to one call timeout for a connection or a leader, and up to another for the result.
    pub(super) async fn claim_batched(&self, claim: &SlotClaim) -> Answer {
        let until = Instant::now() + self.work.timeout() * 2;
        let mut receiver = self.claims.push(claim);
        let call = tokio::select! {
            biased;
            reply = &mut receiver => return self.handle_reply(claim, reply, until).await,
            call = self.work.call(OPERATION) => call,
        };
        match call {
            // A leader has taken the claim and is sending it on its own connection.
            _ if !self.claims.remove(claim) => {
                if let Ok(call) = call {
                    call.done();
                }
                self.handle_reply(claim, receiver.await, until).await
            }
            Ok(call) => {
                let others = self.claims.take_batch();
                if others.is_empty() {
                    self.claim_individually(call, claim).await
                } else {
                    self.send_batch(call, claim, others, until).await
                }
            }
            Err(error) => Err(error),
        }
    }

    async fn handle_reply(
        &self,
        claim: &SlotClaim,
        reply: Result<Reply, oneshot::error::RecvError>,
        until: Instant,
    ) -> Answer {
        match reply {
            Ok(Reply::Done(reply)) => reply,
            Ok(Reply::Retry) => {
                let left = until.saturating_duration_since(Instant::now()).min(self.work.timeout());
                self.claim_individually(self.work.call_within(OPERATION, left).await?, claim).await
            }
            // The leader's future was dropped, so the outcome is unknown.
            Err(_) => Err(StoreError::TimedOut { operation: OPERATION, after: self.work.timeout() }),
        }
    }

    async fn claim_individually(&self, call: Call<'_, PgConnection>, claim: &SlotClaim) -> Answer {
        let timing = Timing::new(claim.claim.claimant.expected_now, &call);
        let (call, rows) = self.run_first(call, self.claim_query(claim, timing)).await?;
        let row = rows::first(&rows)?;
        match answer(row, claim, timing)? {
            // The reply arrived before the deadline, so this host's estimate of the database clock was wrong.
            (Claimed::TooLate, _) => {
                let timing = timing.corrected(column(row, "read_at")?, &call);
                let rows = self.run_last(call, self.claim_query(claim, timing)).await?;
                answer(rows::first(&rows)?, claim, timing)
            }
            reply => {
                call.done();
                Ok(reply)
            }
        }
    }

    /// Sends `own` and `others` in one statement and replies to each caller.
    async fn send_batch(
        &self,
        mut call: Call<'_, PgConnection>,
        own: &SlotClaim,
        others: Vec<QueuedClaim>,
        until: Instant,
    ) -> Answer {
        // The time that the leader waited for a connection must not count against the other claims.
        call.extend(self.work.timeout());
        let claims: Vec<&SlotClaim> = std::iter::once(own).chain(others.iter().map(|other| &other.claim)).collect();
        let timing: Vec<_> = claims.iter().map(|claim| Timing::new(claim.claim.claimant.expected_now, &call)).collect();
        let rows = self.run_last(call, self.batch_query(&claims, &timing)).await;
        let mut replies: Vec<_> = claims.iter().map(|_| Reply::Retry).collect();
        match rows {
            Ok(rows) => {
                for row in &rows {
                    let index = column::<usize>(row, "place")?.wrapping_sub(1);
                    if let (Some(reply), Some(timing)) = (replies.get_mut(index), timing.get(index)) {
                        *reply = reply_from_row(row, claims[index], *timing);
                    }
                }
            }
            Err(error) if error.may_have_committed() => {
                replies.iter_mut().skip(1).for_each(|reply| *reply = Reply::Done(Err(copy_error(&error))));
                replies[0] = Reply::Done(Err(error));
            }
            // Nothing was written. Each caller retries individually and gets its own error.
            Err(_) => {}
        }
        let mut replies = replies.into_iter();
        let own_reply = replies.next().unwrap_or(Reply::Retry);
        for (other, reply) in others.into_iter().zip(replies) {
            // A caller that stopped waiting has already reported an unknown outcome.
            other.reply.send(reply).ok();
        }
        self.handle_reply(own, Ok(own_reply), until).await
    }

    fn claim_query<'q>(&'q self, SlotClaim { claim, slots }: &'q SlotClaim, timing: Timing) -> Statement<'q> {
        let claimant = &claim.claimant;
        let (when_held, wait) = when_held(claim);
        self.query(sql::CLAIM)
            .bind(claim.run.as_uuid())
            .bind(claim.trigger.job.as_str())
            .bind(claim.trigger.scheduled_at)
            .bind(claim.trigger.target.as_str())
            .bind(claim.trigger.origin.as_str())
            .bind(saturating_i32(claim.attempt))
            .bind(claim.kind.as_str())
            .bind(claimant.host.as_str())
            .bind(claimant.instance.as_uuid())
            .bind(claimant.owner.reveal())
            .bind(claimant.owner.public().as_str().to_owned())
            .bind(claimant.resource.as_str())
            .bind(claimant.ttl.as_millis())
            .bind(timing.expected_now)
            .bind(timing.give_up_at)
            .bind(when_held)
            .bind(wait)
            .bind(millis(claim.start_deadline))
            .bind(saturating_i32(claim.reruns_left))
            .bind(saturating_i32(*slots))
    }

    /// Binds the parameters of `claim_query` as one array per column.
    fn batch_query<'q>(&'q self, claims: &[&'q SlotClaim], timing: &[Timing]) -> Statement<'q> {
        fn each<'q, T>(claims: &[&'q SlotClaim], of: impl Fn(&'q Claim) -> T) -> Vec<T> {
            claims.iter().map(|slotted| of(&slotted.claim)).collect()
        }
        self.query(sql::CLAIM_BATCH)
            .bind(each(claims, |claim| *claim.run.as_uuid()))
            .bind(each(claims, |claim| claim.trigger.job.as_str()))
            .bind(each(claims, |claim| claim.trigger.scheduled_at))
            .bind(each(claims, |claim| claim.trigger.target.as_str()))
            .bind(each(claims, |claim| claim.trigger.origin.as_str()))
            .bind(each(claims, |claim| saturating_i32(claim.attempt)))
            .bind(each(claims, |claim| claim.kind.as_str()))
            .bind(each(claims, |claim| claim.claimant.host.as_str()))
            .bind(each(claims, |claim| *claim.claimant.instance.as_uuid()))
            .bind(each(claims, |claim| claim.claimant.owner.reveal()))
            .bind(each(claims, |claim| claim.claimant.owner.public().as_str().to_owned()))
            .bind(each(claims, |claim| claim.claimant.resource.as_str()))
            .bind(each(claims, |claim| claim.claimant.ttl.as_millis()))
            .bind(timing.iter().map(|timing| timing.expected_now).collect::<Vec<_>>())
            .bind(timing.iter().map(|timing| timing.give_up_at).collect::<Vec<_>>())
            .bind(each(claims, |claim| when_held(claim).0))
            .bind(each(claims, |claim| when_held(claim).1))
            .bind(each(claims, |claim| millis(claim.start_deadline)))
            .bind(each(claims, |claim| saturating_i32(claim.reruns_left)))
            .bind(claims.iter().map(|claim| saturating_i32(claim.slots)).collect::<Vec<_>>())
    }
}

fn answer(row: &PgRow, SlotClaim { claim, .. }: &SlotClaim, timing: Timing) -> Answer {
    Ok(match claimed(row, timing.sent)? {
        granted @ Claimed::Granted(_) => (granted, column(row, "resource")?),
        refused => (refused, claim.claimant.resource.clone()),
    })
}

fn reply_from_row(row: &PgRow, claim: &SlotClaim, timing: Timing) -> Reply {
    match column::<String>(row, "outcome").as_deref() {
        // An individual claim can wait for the row lock, or correct its estimate of the database clock.
        Ok("busy" | "too_late") => Reply::Retry,
        _ => Reply::Done(answer(row, claim, timing)),
    }
}

/// Copies an error with an unknown outcome for another member of the batch.
fn copy_error(error: &StoreError) -> StoreError {
    match error {
        StoreError::TimedOut { operation, after } => StoreError::TimedOut { operation, after: *after },
        error => {
            let source = Box::new(sqlx::Error::Io(io::Error::other(error.to_string())));
            StoreError::Unavailable { operation: OPERATION, source }
        }
    }
}

fn when_held(claim: &Claim) -> (&'static str, Option<i64>) {
    match claim.when_held {
        WhenHeld::Skip => ("skip", None),
        WhenHeld::Wait(wait) => ("wait", Some(millis(wait))),
        WhenHeld::Replace(wait) => ("replace", Some(millis(wait))),
    }
}

pub(super) fn saturating_i32(number: u32) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}
