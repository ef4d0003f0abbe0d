//! Sends claims, in batches under load.
//!
//! Claims queue while they wait for a connection. The first caller that gets one becomes the leader and sends the
//! queued claims in one statement. A hundred jobs that are due together therefore cost a few round trips and commits,
//! while a single claim is never delayed.

use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};

use sqlx::postgres::{PgConnection, PgRow};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::decode::{column, malformed};
use super::rows::claimed;
use super::runs::millis;
use super::{PostgresStore, Statement, Timeliness, sql};
use crate::store::connections::Call;
use crate::store::{Claim, Claimed, StoreError, WhenHeld};

const OPERATION: &str = "claim a trigger";

/// Each claim is a subtransaction, and the server caches only 64 of those per session.
const MOST: usize = 50;

/// Claims that are waiting for a connection, in arrival order.
#[derive(Debug, Default)]
pub(super) struct Desk {
    waiting: Mutex<Vec<Waiting>>,
}

#[derive(Debug)]
struct Waiting {
    claim: Claim,
    answer: oneshot::Sender<Answer>,
}

/// The leader's reply to a queued claim.
#[derive(Debug)]
enum Answer {
    Is(Result<Claimed, StoreError>),
    /// The batch wrote nothing for this claim, so its caller must send it individually.
    None,
}

impl Desk {
    fn waiting(&self) -> MutexGuard<'_, Vec<Waiting>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn join(&self, claim: &Claim) -> oneshot::Receiver<Answer> {
        let (answer, answered) = oneshot::channel();
        self.waiting().push(Waiting { claim: claim.clone(), answer });
        answered
    }

    /// Removes a claim. Returns false if a leader has already taken it into a batch.
    fn leave(&self, claim: &Claim) -> bool {
        let mut waiting = self.waiting();
        let place = waiting.iter().position(|other| other.claim.run == claim.run);
        place.map(|place| waiting.remove(place)).is_some()
    }

    /// Takes the oldest claims whose callers are still waiting.
    fn take(&self) -> Vec<Waiting> {
        let mut waiting = self.waiting();
        waiting.retain(|other| !other.answer.is_closed());
        let most = waiting.len().min(MOST);
        waiting.drain(..most).collect()
    }
}

impl PostgresStore {
    /// Waits up to one call timeout for a connection or a leader, and up to another for the result.
    pub(super) async fn claim_in_company(&self, claim: &Claim) -> Result<Claimed, StoreError> {
        let until = Instant::now() + self.work.timeout() * 2;
        let mut answered = self.claims.join(claim);
        let call = tokio::select! {
            biased;
            answer = &mut answered => return self.heed(claim, answer, until).await,
            call = self.work.call(OPERATION) => call,
        };
        match call {
            // A leader has taken the claim and is sending it on its own connection.
            _ if !self.claims.leave(claim) => {
                if let Ok(call) = call {
                    call.done();
                }
                self.heed(claim, answered.await, until).await
            }
            Ok(call) => {
                let others = self.claims.take();
                if others.is_empty() {
                    self.claim_alone(call, claim).await
                } else {
                    self.lead(call, claim, others, until).await
                }
            }
            Err(error) => Err(error),
        }
    }

    async fn heed(
        &self,
        claim: &Claim,
        answer: Result<Answer, oneshot::error::RecvError>,
        until: Instant,
    ) -> Result<Claimed, StoreError> {
        match answer {
            Ok(Answer::Is(answer)) => answer,
            Ok(Answer::None) => {
                let left = until.saturating_duration_since(Instant::now()).min(self.work.timeout());
                self.claim_alone(self.work.call_within(OPERATION, left).await?, claim).await
            }
            // The leader's future was dropped, so the outcome is unknown.
            Err(_) => Err(StoreError::TimedOut { operation: OPERATION, after: self.work.timeout() }),
        }
    }

    async fn claim_alone(&self, call: Call<'_, PgConnection>, claim: &Claim) -> Result<Claimed, StoreError> {
        let timely = Timeliness::of(claim.claimant.expected_now, &call);
        let (call, rows) = self.begun(call, self.claim_query(claim, timely)).await?;
        let row = rows.first().ok_or_else(|| malformed("the query returned no rows"))?;
        match claimed(row, timely.sent)? {
            // The reply arrived before the deadline, so this host's estimate of the database clock was wrong.
            Claimed::TooLate => {
                let timely = timely.corrected(column(row, "read_at")?, &call);
                let row = self.one(call, self.claim_query(claim, timely)).await?;
                claimed(&row, timely.sent)
            }
            answer => {
                call.done();
                Ok(answer)
            }
        }
    }

    /// Sends `own` and `others` in one statement and replies to each caller.
    async fn lead(
        &self,
        mut call: Call<'_, PgConnection>,
        own: &Claim,
        others: Vec<Waiting>,
        until: Instant,
    ) -> Result<Claimed, StoreError> {
        // The time that the leader waited for a connection must not count against the other claims.
        call.extend(self.work.timeout());
        let claims: Vec<&Claim> = std::iter::once(own).chain(others.iter().map(|other| &other.claim)).collect();
        let timely: Vec<_> = claims.iter().map(|claim| Timeliness::of(claim.claimant.expected_now, &call)).collect();
        let rows = self.all(call, self.claims_query(&claims, &timely)).await;
        let mut answers: Vec<_> = claims.iter().map(|_| Answer::None).collect();
        match rows {
            Ok(rows) => {
                for row in &rows {
                    let place = usize::try_from(column::<i64>(row, "place")?).unwrap_or_default().wrapping_sub(1);
                    if let (Some(answer), Some(timely)) = (answers.get_mut(place), timely.get(place)) {
                        *answer = answer_in(row, *timely);
                    }
                }
            }
            Err(error) if error.is_unknown() => {
                answers.iter_mut().skip(1).for_each(|answer| *answer = Answer::Is(Err(the_same(&error))));
                answers[0] = Answer::Is(Err(error));
            }
            // Nothing was written. Each caller retries individually and gets its own error.
            Err(_) => {}
        }
        let mut answers = answers.into_iter();
        let own_answer = answers.next().unwrap_or(Answer::None);
        for (other, answer) in others.into_iter().zip(answers) {
            // A caller that stopped waiting has already reported an unknown outcome.
            other.answer.send(answer).ok();
        }
        self.heed(own, Ok(own_answer), until).await
    }

    fn claim_query<'q>(&'q self, claim: &'q Claim, timely: Timeliness) -> Statement<'q> {
        let by = &claim.claimant;
        let (when_held, wait) = when_held(claim);
        self.query(sql::CLAIM)
            .bind(claim.run.as_uuid())
            .bind(claim.trigger.job.as_str())
            .bind(claim.trigger.scheduled_at)
            .bind(claim.trigger.target.as_str())
            .bind(claim.trigger.origin.as_str())
            .bind(small(claim.attempt))
            .bind(claim.kind.as_str())
            .bind(by.host.as_str())
            .bind(by.instance.as_uuid())
            .bind(by.owner.reveal())
            .bind(by.owner.public().as_str().to_owned())
            .bind(by.resource.as_str())
            .bind(by.ttl.as_millis())
            .bind(timely.expected_now)
            .bind(timely.give_up_at)
            .bind(when_held)
            .bind(wait)
            .bind(millis(claim.start_deadline))
            .bind(small(claim.reruns_left))
    }

    /// Binds the parameters of `claim_query` as one array per column.
    fn claims_query<'q>(&'q self, claims: &[&'q Claim], timely: &[Timeliness]) -> Statement<'q> {
        fn each<'q, T>(claims: &[&'q Claim], of: impl Fn(&'q Claim) -> T) -> Vec<T> {
            claims.iter().map(|claim| of(claim)).collect()
        }
        self.query(sql::CLAIM_TOGETHER)
            .bind(each(claims, |claim| *claim.run.as_uuid()))
            .bind(each(claims, |claim| claim.trigger.job.as_str()))
            .bind(each(claims, |claim| claim.trigger.scheduled_at))
            .bind(each(claims, |claim| claim.trigger.target.as_str()))
            .bind(each(claims, |claim| claim.trigger.origin.as_str()))
            .bind(each(claims, |claim| small(claim.attempt)))
            .bind(each(claims, |claim| claim.kind.as_str()))
            .bind(each(claims, |claim| claim.claimant.host.as_str()))
            .bind(each(claims, |claim| *claim.claimant.instance.as_uuid()))
            .bind(each(claims, |claim| claim.claimant.owner.reveal()))
            .bind(each(claims, |claim| claim.claimant.owner.public().as_str().to_owned()))
            .bind(each(claims, |claim| claim.claimant.resource.as_str()))
            .bind(each(claims, |claim| claim.claimant.ttl.as_millis()))
            .bind(timely.iter().map(|timely| timely.expected_now).collect::<Vec<_>>())
            .bind(timely.iter().map(|timely| timely.give_up_at).collect::<Vec<_>>())
            .bind(each(claims, |claim| when_held(claim).0))
            .bind(each(claims, |claim| when_held(claim).1))
            .bind(each(claims, |claim| millis(claim.start_deadline)))
            .bind(each(claims, |claim| small(claim.reruns_left)))
    }
}

fn answer_in(row: &PgRow, timely: Timeliness) -> Answer {
    match column::<String>(row, "outcome").as_deref() {
        // An individual claim can wait for the row lock, or correct its estimate of the database clock.
        Ok("busy" | "too_late") => Answer::None,
        _ => Answer::Is(claimed(row, timely.sent)),
    }
}

/// Copies an error with an unknown outcome for another member of the batch.
fn the_same(error: &StoreError) -> StoreError {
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

fn small(number: u32) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}
