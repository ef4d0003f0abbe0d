//! Group commit: concurrent calls of one kind share a statement and a commit.
//!
//! Calls queue while they wait for their turn to write. The first that gets it becomes the leader and sends the queued
//! requests with its own, so a batch grows with the load and no call waits for one to fill.
//!
//! A batch statement covers the common case, such as a free lock, and returns a row for each request that it settled. It
//! writes nothing for the others, whose callers then send them alone. So do all callers if the database rejects the
//! batch, which gives each its own error.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use super::rows::{Row, column};
use super::{Acquire, Claim, CommandHolder, DownstreamJob, RunKey, RunResult, StoreError};
use crate::clock::BootInstant;
use crate::lock::{FencingToken, Owner, Resource};
use crate::trigger::RunState;

/// Limits how long a batch holds its locks. On PostgreSQL, a claim can also be a subtransaction, and the server caches
/// only 64 of those per session.
const MAX_BATCH: usize = 50;

/// How long a call waits for the batch in flight. One that takes longer is probably waiting for a row or the network, not
/// working, and must not hold up the others.
const PATIENCE: Duration = Duration::from_millis(20);

/// A claim, and the number of slots of its lock.
pub(super) type ClaimRequest = (Claim, u32);
pub(super) type FinishRequest = (RunKey, RunResult);
pub(super) type HoldRequest = (Acquire, CommandHolder);
pub(super) type ReleaseRequest = (Resource, Owner, Option<FencingToken>);

/// The queues of one store, whose driver returns rows of type `W`.
pub(super) struct Queues<W> {
    pub claims: Queue<ClaimRequest, W>,
    pub finishes: Queue<FinishRequest, W>,
    pub holds: Queue<HoldRequest, W>,
    pub releases: Queue<ReleaseRequest, W>,
}

impl<W> Queues<W> {
    pub(super) fn new(timeout: Duration) -> Self {
        Self {
            // On PostgreSQL, the claims that a batch leaves out are those that must wait for a locked row.
            claims: Queue { admission: Some(Arc::new(Semaphore::new(1))), ..Queue::new("claim a trigger", timeout) },
            finishes: Queue::new("record a run's result", timeout),
            holds: Queue::new("acquire a lock", timeout),
            releases: Queue::new("release a lock", timeout),
        }
    }
}

impl<W> fmt::Debug for Queues<W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Queues").finish_non_exhaustive()
    }
}

/// Whether a result can be recorded in a batch: it queues neither a rerun nor a downstream job.
pub(super) fn is_plain_finish(result: &RunResult, followers: &[DownstreamJob]) -> bool {
    result.state == RunState::Failed || result.state == RunState::Succeeded && followers.is_empty()
}

/// A request's row and a time before the batch was sent, or `None` if the request must be sent alone.
pub(super) type Reply<W> = Result<Option<(W, BootInstant)>, StoreError>;

/// Requests of type `R` that wait for their turn, in arrival order.
pub(super) struct Queue<R, W> {
    /// Names the call in errors.
    pub operation: &'static str,
    timeout: Duration,
    waiting: Mutex<Waiting<R, W>>,
    in_flight: Arc<Semaphore>,
    /// Lets the requests that a batch did not settle queue for a connection one at a time.
    pub admission: Option<Arc<Semaphore>>,
}

struct Waiting<R, W> {
    next_id: u64,
    members: VecDeque<Member<R, W>>,
}

struct Member<R, W> {
    id: u64,
    request: R,
    reply: oneshot::Sender<Reply<W>>,
}

pub(super) enum Role<T, R, W> {
    /// Another caller sent the request.
    Follower(Reply<W>),
    /// The caller has the turn `T` and must send the batch.
    Leader(T, Batch<R, W>),
}

pub(super) struct Batch<R, W> {
    /// The leader's request comes first.
    pub requests: Vec<R>,
    replies: Vec<oneshot::Sender<Reply<W>>>,
    own_reply: Receiver<W>,
}

struct Receiver<W> {
    channel: oneshot::Receiver<Reply<W>>,
    operation: &'static str,
    timeout: Duration,
}

impl<R, W> Queue<R, W> {
    fn new(operation: &'static str, timeout: Duration) -> Self {
        Self {
            operation,
            timeout,
            waiting: Mutex::new(Waiting { next_id: 0, members: VecDeque::new() }),
            in_flight: Arc::new(Semaphore::new(1)),
            admission: None,
        }
    }

    /// Waits up to [`PATIENCE`] for the batch in flight. Every statement has a high fixed cost, so one large batch is
    /// cheaper than several small ones in parallel. The caller keeps the permit until its own is answered. Cancel safe.
    pub(super) async fn after_previous(&self) -> Option<OwnedSemaphorePermit> {
        tokio::time::timeout(PATIENCE, self.in_flight.clone().acquire_owned()).await.ok()?.ok()
    }

    /// Queues a request until a leader has sent it or `turn` completes. `turn` must be cancel safe. If it fails first,
    /// nothing was sent.
    pub(super) async fn join<T>(&self, request: R, turn: impl Future<Output = Result<T, StoreError>>) -> Role<T, R, W> {
        let (reply, channel) = oneshot::channel();
        let mut own_reply = Receiver { channel, operation: self.operation, timeout: self.timeout };
        let id = self.push(request, reply);
        let turn = tokio::select! {
            biased;
            reply = own_reply.receive() => return Role::Follower(reply),
            turn = turn => turn,
        };
        match (self.remove(id), turn) {
            (Some(own), Ok(turn)) => {
                let members = std::iter::once(own).chain(self.take_oldest());
                let (requests, replies) = members.map(|member| (member.request, member.reply)).unzip();
                Role::Leader(turn, Batch { requests, replies, own_reply })
            }
            (Some(_), Err(error)) => Role::Follower(Err(error)),
            // A leader has taken the request meanwhile.
            (None, turn) => {
                drop(turn);
                Role::Follower(own_reply.receive().await)
            }
        }
    }

    fn push(&self, request: R, reply: oneshot::Sender<Reply<W>>) -> u64 {
        let mut waiting = self.waiting.lock();
        let id = waiting.next_id;
        waiting.next_id += 1;
        waiting.members.push_back(Member { id, request, reply });
        id
    }

    fn remove(&self, id: u64) -> Option<Member<R, W>> {
        let members = &mut self.waiting.lock().members;
        members.remove(members.binary_search_by_key(&id, |member| member.id).ok()?)
    }

    /// Takes the oldest requests whose callers are still waiting.
    fn take_oldest(&self) -> Vec<Member<R, W>> {
        let members = &mut self.waiting.lock().members;
        let oldest = std::iter::from_fn(|| members.pop_front());
        oldest.filter(|member| !member.reply.is_closed()).take(MAX_BATCH - 1).collect()
    }
}

impl<R, W: Row + Send + 'static> Batch<R, W> {
    /// Runs the batch's statement, passes each row to the request whose position, from 1, is in the column `place`, and
    /// returns the leader's reply. Dropping this future does not affect the other requests.
    #[expect(clippy::disallowed_methods, reason = "the task ends at the statement's deadline, and reports by channel")]
    pub(super) async fn send(
        self,
        statement: impl Future<Output = Result<Vec<W>, StoreError>> + Send + 'static,
    ) -> Reply<W> {
        let Self { requests, replies, mut own_reply } = self;
        drop(requests);
        let (operation, is_shared) = (own_reply.operation, replies.len() > 1);
        let deliver = async move {
            let sent = BootInstant::now();
            let mut results: Vec<Reply<W>> = replies.iter().map(|_| Ok(None)).collect();
            match statement.await {
                Ok(rows) => {
                    for row in rows {
                        let index = column::<usize>(&row, "place").unwrap_or_default().wrapping_sub(1);
                        if let Some(result) = results.get_mut(index) {
                            *result = Ok(Some((row, sent)));
                        }
                    }
                }
                Err(error) if error.may_have_committed() || !is_shared && matches!(error, StoreError::Busy { .. }) => {
                    results.fill_with(|| Err(copy_error(operation, &error)));
                    results[0] = Err(error);
                }
                // Nothing was written.
                Err(_) => {}
            }
            // A caller that has stopped waiting treats the outcome as unknown.
            replies.into_iter().zip(results).for_each(|(reply, result)| drop(reply.send(result)));
        };
        if is_shared {
            tokio::spawn(deliver);
        } else {
            deliver.await;
        }
        own_reply.receive().await
    }
}

impl<W> Receiver<W> {
    /// If the batch's task has panicked or its runtime is shutting down, the outcome is unknown. Cancel safe.
    async fn receive(&mut self) -> Reply<W> {
        (&mut self.channel)
            .await
            .unwrap_or(Err(StoreError::TimedOut { operation: self.operation, after: self.timeout }))
    }
}

/// Copies an error with an unknown outcome for another member of the batch.
fn copy_error(operation: &'static str, error: &StoreError) -> StoreError {
    let cause = match error {
        StoreError::TimedOut { after, .. } => return StoreError::TimedOut { operation, after: *after },
        StoreError::Unavailable { source, .. } => super::error::driver_message(source),
        error => error.to_string(),
    };
    StoreError::Unavailable { operation, source: Box::new(io::Error::other(cause).into()) }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_call_waits_for_the_batch_in_flight_but_not_for_a_stalled_one() {
        let (queue, began) = (Queue::<(), ()>::new("test", Duration::from_secs(5)), Instant::now());
        let first = queue.after_previous().await.unwrap();
        let answer = async {
            tokio::time::sleep(PATIENCE / 4).await;
            drop(first);
        };
        let (stalled, ()) = tokio::join!(queue.after_previous(), answer);
        assert_eq!((stalled.is_some(), began.elapsed()), (true, PATIENCE / 4));
        assert!(queue.after_previous().await.is_none());
        assert_eq!(began.elapsed(), PATIENCE / 4 + PATIENCE);
    }
}
