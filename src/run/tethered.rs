use std::time::Duration;

use tokio::sync::watch;

use super::ending::StopCause;
use crate::clock::BootInstant;
use crate::job::OnLeaseLost;
use crate::lease::{Deadline, LeaseState};
use crate::lock::LeaseTiming;
use crate::shim::{Child, ChildEvent};

/// How long after its kill a tree's end, or that it doesn't die, may take to be said.
const ANSWER_WITHIN: Duration = Duration::from_secs(4);

/// How long a shim that is overdue is listened to before it is killed.
const LAST_WORD: Duration = Duration::from_millis(20);

/// A process tree under a lease: each renewal gives it more time, and it is told to end before others may have its lock.
///
/// Its shim does the same by itself; this is for a shim that somebody has stopped, and for whoever waits.
pub(super) struct Tethered {
    child: Child,
    lease: watch::Receiver<LeaseState>,
    /// The lease's, as it stands.
    deadline: Deadline,
    timing: LeaseTiming,
    on_lease_lost: OnLeaseLost,
    /// Whether it was told to end.
    is_told: bool,
    /// When its shim has to have ended it, or said why not.
    answer_by: Option<BootInstant>,
    /// Whether its shim does its work, or was killed for not doing it.
    is_enforced: bool,
}

/// What happens to it.
#[derive(Debug)]
pub(super) enum TreeEvent {
    /// Its processes.
    Child(ChildEvent),
    /// It was told to end, for its lease.
    LeaseOver(StopCause),
}

impl Tethered {
    pub(super) fn new(
        child: Child,
        lease: watch::Receiver<LeaseState>,
        timing: LeaseTiming,
        on_lease_lost: OnLeaseLost,
    ) -> Self {
        let deadline = lease.borrow().deadline();
        Self { child, lease, deadline, timing, on_lease_lost, is_told: false, answer_by: None, is_enforced: false }
    }

    /// Waits for what happens next.
    ///
    /// # Cancel safety
    /// Safe: what has happened is taken in, and told or still to come.
    pub(super) async fn next(&mut self) -> TreeEvent {
        loop {
            let (term_at, overdue_at) = (self.term_at(), self.overdue_at());
            tokio::select! {
                biased;
                event = self.child.next() => return self.heard(event),
                Ok(()) = self.lease.changed() => {
                    if let Some(cause) = self.lease_changed() {
                        return self.over(cause);
                    }
                }
                () = reached(term_at), if !self.is_told => return self.over(StopCause::LeaseEnding),
                () = reached(overdue_at), if !self.is_enforced => {
                    // A process that stood still itself hears its clock before what was said meanwhile.
                    if let Ok(event) = tokio::time::timeout(LAST_WORD, self.child.next()).await {
                        return self.heard(event);
                    }
                    self.is_enforced = true;
                    self.child.kill_shim();
                }
            }
        }
    }

    fn heard(&mut self, event: ChildEvent) -> TreeEvent {
        // Its shim does its work, and as long as that says no end, nobody else may have the lock.
        self.is_enforced |= matches!(event, ChildEvent::Unkillable(_));
        TreeEvent::Child(event)
    }

    /// Why it has to end now, if a new state of the lease says so.
    fn lease_changed(&mut self) -> Option<StopCause> {
        let state = self.lease.borrow_and_update().clone();
        self.deadline = state.deadline();
        if self.outlives_its_lease() {
            return None;
        }
        match state {
            LeaseState::Held(deadline) => {
                self.child.move_deadline(deadline.kill_at);
                None
            }
            LeaseState::Lost(loss, _) => (!self.is_told).then_some(StopCause::LeaseLost(loss)),
        }
    }

    fn over(&mut self, cause: StopCause) -> TreeEvent {
        self.terminate();
        TreeEvent::LeaseOver(cause)
    }

    /// TERM now, KILL after the grace, but never past the lease's own deadline.
    pub(super) fn terminate(&mut self) {
        let grace = self.timing.kill_grace();
        let now = BootInstant::now();
        let kill_at = if self.outlives_its_lease() { now + grace } else { self.deadline.kill_after(now, grace) };
        self.child.terminate(kill_at);
        self.answer_by = Some(kill_at + ANSWER_WITHIN);
        self.is_told = true;
    }

    /// KILL now.
    pub(super) fn kill(&mut self) {
        self.child.kill();
        self.answer_by = Some(BootInstant::now() + ANSWER_WITHIN);
        self.is_told = true;
    }

    /// Lets go of it: from now on nobody but its shim holds it to its lease.
    pub(super) fn untie(self) -> Child {
        self.child
    }

    /// Hands a signal to its own process.
    pub(super) fn signal(&self, signal: i32) {
        self.child.signal(signal);
    }

    /// See [`Child::exited_before_stop`].
    pub(super) fn exited_before_stop(&self) -> bool {
        self.child.exited_before_stop()
    }

    /// Whether it should be dead by now.
    pub(super) fn is_overdue(&self) -> bool {
        !self.outlives_its_lease() && self.deadline.kill_at.has_passed()
    }

    /// Whether the lease is so close to its end that the shim stops the tree without being asked.
    pub(super) fn is_lease_ending(&self) -> bool {
        self.term_at().is_some_and(|at| at.has_passed())
    }

    fn outlives_its_lease(&self) -> bool {
        self.on_lease_lost == OnLeaseLost::Continue
    }

    /// When the lease ends, if that is its end.
    fn term_at(&self) -> Option<BootInstant> {
        (!self.outlives_its_lease()).then_some(self.deadline.term_at)
    }

    /// When a shim is overdue that should have killed its tree, because somebody has stopped it. At the lease's
    /// end there is still some time until others may take the lock.
    fn overdue_at(&self) -> Option<BootInstant> {
        let lease_over = (!self.outlives_its_lease()).then(|| self.deadline.kill_at + self.timing.slack() / 3);
        [lease_over, self.answer_by].into_iter().flatten().min()
    }
}

/// Waits for an instant; for ever if there is none.
pub(super) async fn reached(at: Option<BootInstant>) {
    match at {
        Some(at) => at.reached().await,
        None => std::future::pending().await,
    }
}
