//! The state of one lease in the renewal task, and how each result of a renewal changes it.

use std::time::Duration;

use tokio::sync::watch;

use super::timeout::{LastCall, renewal_timeout};
use super::{Deadline, LeaseState, LeaseTerms};
use crate::clock::{Backoff, BootInstant};
use crate::events::{self, LeaseLabel, Margin};
use crate::job::{JobName, OnLeaseLost};
use crate::lock::{FencingToken, LeaseTiming, PublicOwner};
use crate::store::{Loss, Renewal};

/// The first delay after a failed renewal. It doubles up to [`LeaseTiming::retry_pause`].
const FIRST_RETRY: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub(super) struct TrackedLease {
    pub renewal: Renewal,
    pub token: FencingToken,
    public_owner: PublicOwner,
    /// For the log. `None` for a command.
    pub job: Option<JobName>,
    pub timing: LeaseTiming,
    on_lost: OnLeaseLost,
    pub renew_at: BootInstant,
    backoff: Backoff,
    /// Whether the last renewal failed. Only the first failure in a row is logged as a new problem.
    is_failing: bool,
    /// Whether a renewal succeeded only after the deadline, by which time the job had been stopped.
    pub job_was_stopped: bool,
    pub state: watch::Sender<LeaseState>,
}

impl TrackedLease {
    pub(super) fn new(
        terms: &LeaseTerms,
        token: FencingToken,
        valid_until: BootInstant,
        state: watch::Sender<LeaseState>,
    ) -> Self {
        let LeaseTerms { resource, owner, timing, on_lost } = terms;
        let granted_at = valid_until - timing.ttl().get();
        Self {
            renewal: Renewal {
                resource: resource.clone(),
                owner: owner.clone(),
                token: Some(token),
                ttl: timing.ttl(),
            },
            token,
            public_owner: owner.public(),
            job: None,
            timing: *timing,
            on_lost: *on_lost,
            renew_at: granted_at + timing.heartbeat(),
            backoff: Backoff::new(FIRST_RETRY, timing.retry_pause()),
            is_failing: false,
            job_was_stopped: false,
            state,
        }
    }

    pub(super) fn label(&self) -> LeaseLabel<'_> {
        LeaseLabel { lock: &self.renewal.resource, owner: &self.public_owner, token: self.token, on_lost: self.on_lost }
    }

    pub(super) fn on_success(&mut self, sent: BootInstant, valid_until: BootInstant) {
        self.backoff.reset();
        self.is_failing = false;
        self.job_was_stopped |= self.on_lost == OnLeaseLost::Kill && self.is_past_deadline();
        self.renew_at = sent + self.timing.heartbeat();
        let (took, margin) = (BootInstant::now().since(sent), self.margin());
        self.state.send_replace(LeaseState::Held(Deadline::of(valid_until, &self.timing)));
        events::lock_renewed(self.label(), valid_until.remaining(), took, margin);
    }

    pub(super) fn is_past_deadline(&self) -> bool {
        self.margin().left.is_zero()
    }

    /// When this lease needs the connection back from a call that occupies it at `now`.
    pub(super) fn give_up_at(&self, now: BootInstant, last_call: LastCall) -> BootInstant {
        let until_due = self.renew_at.since(now);
        now + until_due + renewal_timeout(&self.timing, self.margin().left.saturating_sub(until_due), last_call)
    }

    /// Returns the time left before the job is stopped or, if it continues on a loss, before the lock expires.
    pub(super) fn margin(&self) -> Margin {
        let deadline = self.state.borrow().deadline();
        let (ends_at, reserved) = match self.on_lost {
            OnLeaseLost::Kill => (deadline.term_at, self.timing.slack() + self.timing.stop_time()),
            OnLeaseLost::Continue => (deadline.valid_until(&self.timing), Duration::ZERO),
        };
        let on_time = self.timing.ttl().get() - reserved - self.timing.heartbeat();
        Margin { left: ends_at.remaining(), on_time }
    }

    /// Schedules a retry after a failed renewal. The deadline does not move, because the renewal may not have
    /// committed.
    pub(super) fn on_failure(&mut self, reason: &str) {
        self.renew_at = BootInstant::now() + self.backoff.next_jittered();
        let log = if self.is_failing { events::lock_renew_failed_again } else { events::lock_renew_late };
        log(self.label(), self.margin(), reason);
        self.is_failing = true;
    }

    pub(super) fn on_loss(self, loss: Loss) {
        let reason = match &loss {
            Loss::Expired => "the lease expired before it could be renewed".to_owned(),
            Loss::TakenOver(other) => match other.forced_by() {
                Some(by) => format!("it was force-released by {by}"),
                None if other.host().is_some() => format!("it was taken over on {}", other.describe()),
                None => format!("it was taken over by {other}"),
            },
            Loss::Gone => "it was deleted or released in the database".to_owned(),
        };
        events::lock_lost_by(self.label(), self.job.as_ref(), &reason);
        self.state.send_modify(|state| *state = LeaseState::Lost(loss, state.deadline()));
    }
}
