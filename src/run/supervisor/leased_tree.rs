//! Binds a process tree to a lease, so that it is stopped before another holder can acquire the lock.

use std::time::Duration;

use tokio::sync::watch;

use super::StopCause;
use crate::clock::BootInstant;
use crate::job::OnLeaseLost;
use crate::lease::{Deadline, LeaseState};
use crate::lock::LeaseTiming;
use crate::run::environment::START_TIMEOUT;
use crate::shim::{Child, ChildEvent, Remarks, SpawnRequest, StopReason, Survivors};

/// The time allowed for finding and killing the processes that a dead shim leaves behind.
pub(in crate::run) const ORPHAN_CLEANUP_TIME: Duration = Duration::from_secs(3);

/// How long after SIGKILL the shim may take to report that the tree has exited or cannot be killed.
const REPORT_TIMEOUT: Duration = Duration::from_secs(4);

/// How long to wait for a pending report before killing an unresponsive shim.
const FINAL_REPORT_WAIT: Duration = Duration::from_millis(20);

/// Sets the request's time limits from the lease, so that the shim enforces it even if this process dies.
pub(in crate::run) fn limit_to_lease(request: SpawnRequest, deadline: Deadline, on_lost: OnLeaseLost) -> SpawnRequest {
    let (deadline, start_within) = lease_limits(deadline, on_lost);
    SpawnRequest { deadline, start_within, ..request }
}

/// Returns the `deadline` and `start_within` of a request that is sent now.
pub(super) fn lease_limits(deadline: Deadline, on_lost: OnLeaseLost) -> (BootInstant, Duration) {
    let kill_at = match on_lost {
        OnLeaseLost::Kill => deadline.kill_at,
        OnLeaseLost::Continue => BootInstant::NEVER,
    };
    (kill_at, START_TIMEOUT.min(deadline.term_at.remaining()))
}

/// A process tree whose deadline moves with each renewal of its lease.
///
/// The shim enforces the deadline by itself. This type does so too, in case the shim is suspended, and so that the
/// caller learns why the tree was stopped.
pub(in crate::run) struct LeasedTree {
    child: Child,
    lease: watch::Receiver<LeaseState>,
    deadline: Deadline,
    timing: LeaseTiming,
    on_lease_lost: OnLeaseLost,
    /// Set once the tree is being stopped: the time by which the shim must have reported back.
    report_by: Option<BootInstant>,
    /// Cleared once the shim has been killed or has reported unkillable processes.
    may_kill_shim: bool,
}

#[derive(Debug)]
pub(in crate::run) enum TreeEvent {
    Child(ChildEvent),
    /// The tree is being terminated because its lease was lost or not renewed.
    LeaseEnded(StopCause),
}

impl LeasedTree {
    pub(in crate::run) fn new(
        child: Child,
        lease: watch::Receiver<LeaseState>,
        timing: LeaseTiming,
        on_lease_lost: OnLeaseLost,
    ) -> Self {
        let deadline = lease.borrow().deadline();
        Self { child, lease, deadline, timing, on_lease_lost, report_by: None, may_kill_shim: true }
    }

    /// Waits for the next event. Renewals reach the shim only while this is being polled. Cancel safe.
    pub(in crate::run) async fn next(&mut self) -> TreeEvent {
        loop {
            let (term_at, kill_shim_at) = (self.term_at(), self.kill_shim_at());
            tokio::select! {
                biased;
                event = self.child.next() => return self.handle_child_event(event),
                Ok(()) = self.lease.changed() => {
                    if let Some(cause) = self.handle_lease_change() {
                        self.terminate(StopReason::LeaseLost);
                        return TreeEvent::LeaseEnded(cause);
                    }
                }
                () = sleep_until(term_at), if !self.is_stopping() => {
                    self.terminate(StopReason::LeaseLost);
                    return TreeEvent::LeaseEnded(StopCause::LeaseNotRenewed);
                }
                () = sleep_until(kill_shim_at), if self.may_kill_shim => {
                    // If this process was suspended, its timer fires before it reads a report that was sent meanwhile.
                    if let Ok(event) = tokio::time::timeout(FINAL_REPORT_WAIT, self.child.next()).await {
                        return self.handle_child_event(event);
                    }
                    self.may_kill_shim = false;
                    self.child.kill_shim();
                }
            }
        }
    }

    fn handle_child_event(&mut self, event: ChildEvent) -> TreeEvent {
        // Such a shim is responsive. It must stay, because the lock has to be kept until it reports the last exit.
        self.may_kill_shim &= !matches!(event, ChildEvent::Unkillable(_));
        TreeEvent::Child(event)
    }

    /// Passes a renewal on to the shim. Returns a cause if the tree must be stopped now.
    fn handle_lease_change(&mut self) -> Option<StopCause> {
        let state = self.lease.borrow_and_update().clone();
        self.deadline = state.deadline();
        if self.may_outlive_lease() {
            return None;
        }
        match state {
            LeaseState::Held(deadline) => {
                self.child.move_deadline(deadline.kill_at);
                None
            }
            LeaseState::Lost(loss, _) => (!self.is_stopping()).then_some(StopCause::LeaseLost(loss)),
        }
    }

    /// Sends SIGTERM now, and SIGKILL after the grace period or at the lease deadline, whichever comes first.
    pub(in crate::run) fn terminate(&mut self, reason: StopReason) {
        self.explain(reason);
        let (now, grace) = (BootInstant::now(), self.timing.kill_grace());
        let kill_at = if self.may_outlive_lease() { now + grace } else { self.deadline.kill_after(now, grace) };
        self.child.terminate(kill_at);
        self.report_by = Some(kill_at + REPORT_TIMEOUT);
    }

    pub(super) fn kill(&mut self, reason: StopReason) {
        self.explain(reason);
        self.child.kill();
        self.report_by = Some(BootInstant::now() + REPORT_TIMEOUT);
    }

    fn explain(&self, reason: StopReason) {
        if !self.timing.stop_timeout().is_zero() {
            self.child.explain_stop(reason);
        }
    }

    /// Complete after [`ChildEvent::Ended`].
    pub(in crate::run) fn remarks(&self) -> &Remarks {
        &self.child.remarks
    }

    /// Stops tracking the lease. From now on, only the shim enforces the deadline.
    pub(super) fn into_child(self) -> Child {
        self.child
    }

    /// Sends a signal to the main process only.
    pub(in crate::run) fn signal(&self, signal: i32) {
        self.child.signal(signal);
    }

    /// Returns the processes that were stopped after the main process had exited.
    pub(in crate::run) fn left_behind(&self) -> Option<&Survivors> {
        self.child.left_behind.as_ref()
    }

    /// See [`Child::exited_before_stop`].
    pub(in crate::run) fn exited_before_stop(&self) -> bool {
        self.child.exited_before_stop()
    }

    pub(super) fn is_past_kill_time(&self) -> bool {
        !self.may_outlive_lease() && self.deadline.kill_at.has_passed()
    }

    /// Returns whether the lease is so close to its end that the shim stops the tree by itself.
    pub(super) fn is_lease_ending(&self) -> bool {
        self.term_at().is_some_and(|at| at.has_passed())
    }

    fn is_stopping(&self) -> bool {
        self.report_by.is_some()
    }

    fn may_outlive_lease(&self) -> bool {
        self.on_lease_lost == OnLeaseLost::Continue
    }

    fn term_at(&self) -> Option<BootInstant> {
        (!self.may_outlive_lease()).then_some(self.deadline.term_at)
    }

    /// Returns when a shim that has not reported back counts as unresponsive. At the end of a lease, that is a third of
    /// the way through the safety margin, which leaves time to kill the tree before the lock expires.
    /// The shim runs `on_stop` before it reports.
    fn kill_shim_at(&self) -> Option<BootInstant> {
        let after_lease = (!self.may_outlive_lease()).then(|| self.deadline.kill_at + self.timing.slack() / 3);
        [after_lease, self.report_by].into_iter().flatten().min().map(|at| at + self.timing.stop_timeout())
    }
}

/// Sleeps until `at`, or forever if it is `None`.
pub(in crate::run) async fn sleep_until(at: Option<BootInstant>) {
    match at {
        Some(at) => at.reached().await,
        None => std::future::pending().await,
    }
}
