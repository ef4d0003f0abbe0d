//! One attempt to take a waiting run: its slot, its call to the database and the start of the run.

use std::sync::Arc;

use chrono::{DateTime, Utc};

use super::{PollState, WaitingRuns, is_exclusive};
use crate::clock::BootInstant;
use crate::daemon::dispatch::admission::Admitted;
use crate::daemon::dispatch::claim::{assignment, new_claim};
use crate::daemon::slots::Slot;
use crate::job::Job;
use crate::lock::FencingToken;
use crate::run::{Assignment, GrantedTo};
use crate::store::queues::Turn;
use crate::store::{BlockedOutcome, Claim, Grant, StoreError, Taken, WaitingRun};
use crate::trigger::waiting::{WaitFacts, later};

pub(super) struct Attempt {
    pub waiting: WaitingRun,
    pub job: Arc<Job>,
    pub claim: Claim,
    /// `None` on a full host, if the attempt only puts the run into the queue of its held lock.
    pub slot: Option<Slot>,
    /// The end of the wait, if the run is perishable.
    deadline: Option<DateTime<Utc>>,
    token_floor: FencingToken,
    pub first_sent: BootInstant,
    /// An unanswered call may still be in flight, so a later error settles nothing.
    is_in_doubt: bool,
}

impl WaitingRuns {
    /// Returns an attempt if a slot is free or the lock is held. For a held lock on a full host, it does so only once
    /// unless the run is exclusive.
    pub(super) async fn prepare(&self, waiting: &WaitFacts, job: Arc<Job>, state: &mut PollState) -> Option<Attempt> {
        // A grant could not be used, and would keep the offline run from getting its lock.
        if self.executor.awaits_adoption(&job.resource_on(&self.ctx.host.name)) {
            return None;
        }
        // The database decides from the registered `run_on` whether the copies of two hosts exclude each other.
        if !waiting.trigger.target.as_str().is_empty() && self.jobs.awaits_registration(&job.name) {
            return None;
        }
        let slot = state.spare.take().or_else(|| self.slots.try_acquire());
        if slot.is_none() {
            let place = self.slots.enqueue();
            state.queued.get_or_insert_with(|| Box::pin(place));
            if state.seen_blocked.contains(&waiting.run) && !is_exclusive(&job)
                || self.held_slots(&job, state).await == 0
            {
                return None;
            }
        }
        let claim = new_claim(&self.ctx, &job, waiting.trigger.clone(), waiting.kind);
        let claim = Claim { run: waiting.run, attempt: waiting.attempt, ..claim };
        let (token_floor, first_sent) = (self.db.restore.highest_token(), BootInstant::now());
        let deadline = (!waiting.is_owed).then(|| waiting.deadline(&job));
        Some(Attempt {
            waiting: waiting.into(),
            deadline,
            job,
            claim,
            slot,
            token_floor,
            first_sent,
            is_in_doubt: false,
        })
    }

    /// Tries to take a run. An unanswered attempt goes to `in_doubt`. The slot of a refused one goes to `spare`, so that
    /// the runs behind it do not lose their place in the queue.
    pub(super) async fn send(
        &self,
        mut attempt: Attempt,
        in_doubt: &mut Vec<Attempt>,
        spare: &mut Option<Slot>,
    ) -> Result<Turn, StoreError> {
        attempt.claim.claimant.expected_now = self.ctx.clock.expected();
        let Attempt { claim, job, .. } = &attempt;
        let result = match self.db.store.take(claim.run, &claim.claimant, job.requested_slots()).await {
            Ok((Taken::Granted(grant), turn, earlier)) => {
                if let Turn::Granted(slot) = &turn {
                    attempt.claim.claimant.resource = slot.clone();
                }
                self.start(attempt, grant, earlier.queued_at);
                return Ok(turn);
            }
            Err(error) if attempt.is_in_doubt || error.may_have_committed() => {
                in_doubt.push(Attempt { is_in_doubt: true, ..attempt });
                return Err(error);
            }
            // The run waited to replace another, and a newer trigger has overtaken it.
            Ok((Taken::Skipped(reason, holder), ..)) => {
                self.blocked.log(&self.db, claim, job, Some(&holder), BlockedOutcome::Skipped(reason)).await;
                Ok(Turn::Absent)
            }
            // The run was waiting for a host, and this is the first attempt to find its lock held.
            Ok((Taken::Held(holder), turn, earlier)) if !earlier.has_blocker => {
                let waits = BlockedOutcome::Waiting { until: attempt.waiting.wait_until };
                self.blocked.log(&self.db, claim, job, Some(&holder), waits).await;
                Ok(turn)
            }
            Ok((Taken::Held(_) | Taken::NotNow | Taken::Gone, turn, _)) => Ok(turn),
            Err(error) => Err(error),
        };
        *spare = attempt.slot;
        result
    }

    fn start(
        &self,
        Attempt { waiting, job, claim, slot, deadline, token_floor, .. }: Attempt,
        grant: Grant,
        queued_at: Option<DateTime<Utc>>,
    ) {
        self.blocked.forget(claim.run);
        let WaitingRun { retries, manual, .. } = waiting;
        let assignment = Assignment { retries, manual, ..assignment(&self.ctx, &self.jobs, &job, &claim) };
        // Time in the queue of a lock does not count toward `start_deadline`.
        let after_queue = queued_at.map(|_| later(grant.acquired_at, job.start_deadline));
        let start_by = deadline.map(|deadline| after_queue.unwrap_or(deadline));
        let assignment = Assignment { start_by, ..assignment };
        let executor = self.executor.clone();
        self.ctx.tasks.spawn(async move {
            if executor.verify(&assignment, &grant, token_floor).await {
                let admitted = slot.map_or(Admitted::LockHeld, Admitted::WithSlot);
                executor.run(assignment, grant, admitted, GrantedTo::Waiter(queued_at)).await;
            }
        });
    }
}
