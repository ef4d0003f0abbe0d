//! One claim, sent until there is an answer.

use std::sync::Arc;
use std::time::Duration;

use super::Shared;
use super::queue::{Due, PASSED_OVER};
use crate::clock::BootInstant;
use crate::events;
use crate::lock::FencingToken;
use crate::run::{Phase, Stop};
use crate::store::{Claim, Claimed};
use crate::trigger::TriggerKind;

/// The pauses between claims while the database is away.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// How long after it was sent a claim may still be granted: what comes to the database later than
/// its caller waits for an answer, at most 10 s, is refused there, and what came in time waits for
/// locks for less than the rest.
const IN_FLIGHT: Duration = Duration::from_secs(15);

/// How long a job that runs without the database is held up for it.
const UNHEARD_AFTER: Duration = Duration::from_secs(2);

/// A claim on its way, over all of its tries. The same claim each time, so an earlier try that was
/// granted is found again.
pub(super) struct Pursuit {
    pub(super) claim: Claim,
    /// The highest token seen before it was sent first: that of a grant is higher.
    pub(super) before: FencingToken,
    /// From when on it is late.
    begun: BootInstant,
    /// When it was last sent without an answer; `None` while none of the tries can have been granted.
    unknown: Option<BootInstant>,
    pause: Duration,
    /// Whether it may be given up for a run without the database.
    may_run_alone: bool,
}

/// What came of a claim.
pub(super) enum Pursued {
    /// An answer.
    Answered(Claimed),
    /// Nobody was granted it by this host, and it is not tried any more: catch-up decides.
    GivenUp,
    /// The same, but the daemon comes to rest: it is for whoever goes on.
    PutBy,
    /// The database is away, and its job is one that runs without.
    Alone,
}

impl Pursuit {
    pub(super) fn new(claim: Claim, before: FencingToken) -> Self {
        let (begun, pause) = (BootInstant::now(), FIRST_PAUSE);
        Self { claim, before, begun, unknown: None, pause, may_run_alone: false }
    }

    /// For a job that runs without the database.
    pub(super) fn or_alone(self, may_run_alone: bool) -> Self {
        Self { may_run_alone, ..self }
    }

    /// For a trigger that is due in a while: only then does it begin to be late.
    pub(super) fn ahead_by(self, ahead: Duration) -> Self {
        Self { begun: self.begun + ahead, ..self }
    }

    /// Only the database can say what becomes of it.
    pub(super) fn wait_for_the_database(&mut self) {
        self.may_run_alone = false;
    }

    /// Sends the claim until there is an answer. Given up when `start_deadline` has passed or a later
    /// trigger of the job has come, and when the daemon stops; unless an earlier try may have been
    /// granted: then what became of it is read, and the claim is only sent again if somebody has it.
    pub(super) async fn pursue(&mut self, shared: &Shared, due: &mut Due) -> Pursued {
        loop {
            if shared.stop_asked() >= Stop::Terminate {
                return Pursued::GivenUp;
            }
            if self.unknown.is_none() && shared.runner.handover.phase() != Phase::No {
                return Pursued::PutBy;
            }
            // A claim that may have been granted cannot change; its definition is checked again after the grant.
            if self.unknown.is_none()
                && let Some(outcome) = self.follow_reload(shared, due)
            {
                return outcome;
            }
            // An earlier try that was granted is the same run, and is found again when that is recorded.
            if self.may_run_alone && self.is_unheard(shared) && !shared.is_stopping() {
                return Pursued::Alone;
            }
            let is_wanted = !shared.is_stopping() && !self.is_passed_over(shared, due);
            let may_send = match self.unknown {
                _ if is_wanted => true,
                Some(sent) if self.is_awaited(shared, sent) => match self.read_back(shared, sent).await {
                    Some(true) => true,
                    Some(false) => return Pursued::GivenUp,
                    None => false,
                },
                _ => return Pursued::GivenUp,
            };
            let is_scheduled = may_send && self.claim.kind == TriggerKind::Schedule;
            let exists = if is_scheduled { shared.confirm_trigger(due).await } else { Some(true) };
            if exists == Some(false) {
                return Pursued::GivenUp;
            }
            if may_send
                && exists.is_some()
                && let Some(answer) = self.send(shared).await
            {
                return Pursued::Answered(answer);
            }
            self.rest(shared).await;
        }
    }

    /// Updates the trigger and its claim to the job's current definition. Returns an outcome if the claim must not be sent.
    fn follow_reload(&mut self, shared: &Shared, due: &mut Due) -> Option<Pursued> {
        if self.claim.kind == TriggerKind::Manual {
            // The request stays open and is considered again, with its parameters, under the new definition.
            return (!shared.is_current(&due.job)).then_some(Pursued::GivenUp);
        }
        let Some(current) = shared.revalidate(due) else {
            events::trigger_dropped(&due.job.name, due.at);
            return Some(Pursued::GivenUp);
        };
        if Arc::ptr_eq(&current.job, &due.job) {
            return None;
        }
        let added_splay = current.job.start_delay.saturating_sub(due.job.start_delay);
        self.claim = shared.new_claim(&current);
        self.may_run_alone &= current.job.runs_alone();
        self.begun = self.begun + added_splay;
        *due = current;
        let by = shared.early(due);
        (!added_splay.is_zero() && !by.is_zero()).then_some(Pursued::Answered(Claimed::TooEarly { by }))
    }

    /// Whether the database is away, or leaves this claim without an answer: behind a writer of SQLite that stands still,
    /// say.
    fn is_unheard(&self, shared: &Shared) -> bool {
        !shared.health.is_reachable() || BootInstant::now().since(self.begun) > UNHEARD_AFTER
    }

    /// Whether it matters what became of a try: a daemon that stops waits for no answer that comes
    /// when the lock would be over anyway.
    fn is_awaited(&self, shared: &Shared, sent: BootInstant) -> bool {
        !shared.is_stopping() || BootInstant::now().since(sent) < self.claim.claimant.ttl.get()
    }

    /// One try; `None` if it brought no answer.
    async fn send(&mut self, shared: &Shared) -> Option<Claimed> {
        if !shared.is_firm() {
            return None;
        }
        self.claim.claimant.expected_now = shared.clock.expected();
        let sent = BootInstant::now();
        match shared.store.claim(&self.claim).await {
            Ok(answer) => {
                shared.health.answered();
                Some(answer)
            }
            Err(error) => {
                shared.health.failed(&error);
                if error.is_unknown() {
                    self.unknown = Some(sent);
                }
                None
            }
        }
    }

    /// Whether another try is not worth it: while the database is away only the newest trigger of a
    /// job is tried again, so that its return brings no burst.
    fn is_passed_over(&self, shared: &Shared, due: &Due) -> bool {
        let late = BootInstant::now().since(self.begun) > due.job.start_deadline;
        // What somebody asked for is not the schedule's to pass over.
        if self.claim.kind == TriggerKind::Manual {
            return late;
        }
        let old = !shared.health.is_reachable() || !shared.is_firm() || shared.clock.now() - due.due_at() > PASSED_OVER;
        late || old && shared.gates.of(&due.job.name).is_superseded(due.at)
    }

    /// Whether somebody, this host perhaps, has been granted the trigger; `None` if that is not known
    /// yet.
    async fn read_back(&self, shared: &Shared, sent: BootInstant) -> Option<bool> {
        let surely_over = BootInstant::now().since(sent) > IN_FLIGHT;
        match shared.store.unclaimed(std::slice::from_ref(&self.claim.trigger)).await {
            Ok(unclaimed) => {
                shared.health.answered();
                let is_claimed = unclaimed.is_empty();
                (is_claimed || surely_over).then_some(is_claimed)
            }
            Err(error) => {
                shared.health.failed(&error);
                None
            }
        }
    }

    async fn rest(&mut self, shared: &Shared) {
        let pause = self.pause.mul_f64(0.5 + fastrand::f64() / 2.0);
        self.pause = (self.pause * 2).min(LONGEST_PAUSE);
        let mut stop = shared.stop.subscribe();
        let asked = *stop.borrow_and_update();
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            () = shared.runner.handover.quiet(), if self.unknown.is_none() => {}
            // The sender is `shared`'s own, so the wait can't fail.
            _ = stop.wait_for(|stop| *stop > asked) => {}
        }
    }
}
