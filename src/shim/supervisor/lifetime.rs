//! Decides when a process tree gets TERM and KILL. This state machine does no I/O.

use std::time::Duration;

use nix::libc::{SIGHUP, SIGINT, SIGQUIT, SIGTERM};

use crate::clock::BootInstant;
use crate::shim::options::StopReason;
use crate::shim::wire::{Control, STOP_REQUESTED, ShimStopCause};

/// The deadline of a process tree, and how far stopping it has progressed.
///
/// ```text
///            Terminate, daemon gone, linger time over,
///            or `grace` before the deadline                   `kill_at` or the deadline
///   Running ------------------------------------> Terminating --------------------------> Killed
///      |                                                                                    ^
///      +------------------- Kill, or the deadline passed during suspend --------------------+
/// ```
/// The deadline only moves forward, and not after the tree has been killed. A tree that got TERM because of its
/// deadline is killed at that deadline, even if a renewal arrives in between.
#[derive(Debug)]
pub(super) struct Lifetime {
    deadline: BootInstant,
    grace: Duration,
    linger: Duration,
    /// When the main process exited, if that was before any stop and other processes remained.
    exited_at: Option<BootInstant>,
    stage: Stage,
    stop_cause: Option<ShimStopCause>,
    /// The first explanation of a stop.
    reason: Option<StopReason>,
    /// Whether only the deadline can stop the tree, as `on_stop` requires.
    pub(super) is_fixed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Running,
    Terminating { kill_at: BootInstant },
    Killed,
}

/// What the shim must do to the tree now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Nothing,
    /// Send TERM. Returned at most once.
    Terminate,
    /// Send KILL. Returned until the tree is gone.
    Kill,
}

impl Lifetime {
    pub(super) fn new(deadline: BootInstant, grace: Duration, linger: Duration) -> Self {
        Self {
            deadline,
            grace,
            linger,
            exited_at: None,
            stage: Stage::Running,
            stop_cause: None,
            reason: None,
            is_fixed: false,
        }
    }

    pub(super) fn deadline(&self) -> BootInstant {
        self.deadline
    }

    /// Returns why the tree was stopped, if it was.
    pub(super) fn stop_reason(&self) -> Option<StopReason> {
        match self.stage {
            Stage::Running => self.reason,
            _ if self.exited_before_stop() && self.reason != Some(StopReason::Signal) => Some(StopReason::LeftBehind),
            _ => self.reason.or(Some(StopReason::Cancelled)),
        }
    }

    /// Advances the state to `now`.
    pub(super) fn advance(&mut self, now: BootInstant) -> Action {
        match self.stage {
            Stage::Running if now >= self.term_at() => {
                self.stop_cause.get_or_insert(ShimStopCause::Deadline);
                self.reason.get_or_insert(StopReason::LeaseLost);
                if now >= self.deadline {
                    self.stage = Stage::Killed;
                    return Action::Kill;
                }
                self.stage = Stage::Terminating { kill_at: self.deadline };
                Action::Terminate
            }
            Stage::Running if now >= self.linger_until() => self.terminate(now + self.grace),
            Stage::Running => Action::Nothing,
            Stage::Terminating { kill_at } if now >= kill_at.min(self.deadline) => {
                self.stage = Stage::Killed;
                Action::Kill
            }
            Stage::Terminating { .. } => Action::Nothing,
            Stage::Killed => Action::Kill,
        }
    }

    /// Returns when [`Self::advance`] is next due, or `None` once the tree has been killed.
    pub(super) fn next_due(&self) -> Option<BootInstant> {
        match self.stage {
            Stage::Running => Some(self.term_at().min(self.linger_until())),
            Stage::Terminating { kill_at } => Some(kill_at.min(self.deadline)),
            Stage::Killed => None,
        }
    }

    pub(super) fn apply(&mut self, control: Control) -> Action {
        match control {
            _ if self.is_fixed => Action::Nothing,
            Control::Reason(reason) => {
                self.reason.get_or_insert(reason);
                Action::Nothing
            }
            Control::Deadline(to) => {
                if self.stage != Stage::Killed {
                    self.deadline = self.deadline.max(to);
                }
                Action::Nothing
            }
            Control::Terminate(kill_at) => self.terminate(kill_at),
            Control::Kill => {
                self.kill();
                Action::Kill
            }
            Control::Signal(STOP_REQUESTED | SIGHUP | SIGINT | SIGQUIT | SIGTERM) => {
                self.linger = Duration::ZERO;
                self.reason.get_or_insert(StopReason::Signal);
                Action::Nothing
            }
            // The program decides how to react to other signals.
            Control::Signal(_) => Action::Nothing,
        }
    }

    pub(super) fn kill(&mut self) {
        self.stage = Stage::Killed;
    }

    /// Stops the tree, because its deadline can no longer be renewed.
    pub(super) fn daemon_gone(&mut self, now: BootInstant) -> Action {
        if self.is_fixed {
            return Action::Nothing;
        }
        self.stop_cause.get_or_insert(ShimStopCause::DaemonGone);
        self.reason.get_or_insert(StopReason::DaemonLost);
        self.terminate(now + self.grace)
    }

    /// Starts the linger time: the main process has exited and others remain. Later calls have no effect.
    pub(super) fn main_exited(&mut self, now: BootInstant) {
        if self.stage == Stage::Running {
            self.exited_at.get_or_insert(now);
        }
    }

    /// Whether the main process left others behind before any stop.
    pub(super) fn exited_before_stop(&self) -> bool {
        self.exited_at.is_some()
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.stage != Stage::Running
    }

    /// Returns why the main process was stopped, if the daemon did not request it.
    pub(super) fn stop_cause(&self) -> Option<ShimStopCause> {
        self.stop_cause.filter(|_| !self.exited_before_stop())
    }

    /// If the tree is already terminating, the earlier `kill_at` applies.
    fn terminate(&mut self, kill_at: BootInstant) -> Action {
        match self.stage {
            Stage::Running => {
                self.stage = Stage::Terminating { kill_at };
                Action::Terminate
            }
            Stage::Terminating { kill_at: before } => {
                self.stage = Stage::Terminating { kill_at: before.min(kill_at) };
                Action::Nothing
            }
            Stage::Killed => Action::Nothing,
        }
    }

    fn linger_until(&self) -> BootInstant {
        self.exited_at.map_or(BootInstant::NEVER, |at| at + self.linger)
    }

    fn term_at(&self) -> BootInstant {
        if self.deadline == BootInstant::NEVER { BootInstant::NEVER } else { self.deadline - self.grace }
    }
}

#[cfg(test)]
mod tests {
    use nix::libc::SIGWINCH;

    use super::*;

    const GRACE: Duration = Duration::from_secs(10);
    const LINGER: Duration = Duration::from_secs(5);

    fn at(seconds: u64) -> BootInstant {
        BootInstant::now() + Duration::from_secs(1_000 + seconds)
    }

    #[test]
    fn an_unrenewed_deadline_causes_term_then_kill() {
        let start = at(0);
        let mut lifetime = Lifetime::new(start + Duration::from_secs(60), GRACE, LINGER);
        assert_eq!(lifetime.next_due(), Some(start + Duration::from_secs(50)));
        assert_eq!(lifetime.advance(start + Duration::from_secs(49)), Action::Nothing);
        assert_eq!(lifetime.advance(start + Duration::from_secs(50)), Action::Terminate);
        assert_eq!(lifetime.stop_cause(), Some(ShimStopCause::Deadline));
        assert_eq!(lifetime.next_due(), Some(start + Duration::from_secs(60)));
        assert_eq!(lifetime.advance(start + Duration::from_secs(59)), Action::Nothing);
        assert_eq!(lifetime.advance(start + Duration::from_secs(60)), Action::Kill);
    }

    #[test]
    fn the_deadline_only_moves_forward() {
        let start = at(0);
        let mut lifetime = Lifetime::new(start + Duration::from_secs(60), GRACE, LINGER);
        lifetime.apply(Control::Deadline(start + Duration::from_secs(100)));
        lifetime.apply(Control::Deadline(start + Duration::from_secs(70)));
        assert_eq!(lifetime.next_due(), Some(start + Duration::from_secs(90)));
    }

    #[test]
    fn a_renewal_after_term_does_not_delay_kill() {
        let start = at(0);
        let deadline = start + Duration::from_secs(60);
        let mut lifetime = Lifetime::new(deadline, GRACE, LINGER);
        assert_eq!(lifetime.advance(start + Duration::from_secs(55)), Action::Terminate);
        lifetime.apply(Control::Deadline(start + Duration::from_secs(600)));
        assert_eq!(lifetime.next_due(), Some(deadline));
        assert_eq!(lifetime.advance(deadline), Action::Kill);
        lifetime.apply(Control::Deadline(start + Duration::from_secs(900)));
        assert_eq!(lifetime.advance(deadline), Action::Kill);
    }

    #[test]
    fn the_grace_period_ends_at_the_deadline() {
        let start = at(0);
        let deadline = start + Duration::from_secs(60);
        let mut lifetime = Lifetime::new(deadline, GRACE, LINGER);
        let action = lifetime.apply(Control::Terminate(start + Duration::from_secs(3_600)));
        assert_eq!((action, lifetime.next_due()), (Action::Terminate, Some(deadline)));
        assert_eq!(lifetime.stop_cause(), None);
    }

    #[test]
    fn a_second_stop_keeps_the_earlier_kill_time() {
        let start = at(0);
        let mut lifetime = Lifetime::new(start + Duration::from_secs(60), GRACE, LINGER);
        assert_eq!(lifetime.apply(Control::Terminate(start + Duration::from_secs(5))), Action::Terminate);
        assert_eq!(lifetime.daemon_gone(start), Action::Nothing);
        assert_eq!(lifetime.next_due(), Some(start + Duration::from_secs(5)));
        assert_eq!(lifetime.apply(Control::Kill), Action::Kill);
        assert_eq!(lifetime.next_due(), None);
        assert_eq!(lifetime.advance(start), Action::Kill);
    }

    #[test]
    fn a_deadline_missed_during_suspend_kills_immediately() {
        let start = at(0);
        let mut lifetime = Lifetime::new(start, GRACE, LINGER);
        assert_eq!(lifetime.advance(start + Duration::from_secs(1)), Action::Kill);
    }

    #[test]
    fn leftovers_get_the_linger_time_then_the_grace() {
        let start = at(0);
        let mut lifetime = Lifetime::new(BootInstant::NEVER, GRACE, LINGER);
        lifetime.main_exited(start);
        lifetime.main_exited(start + Duration::from_secs(1));
        assert_eq!((lifetime.advance(start), lifetime.next_due()), (Action::Nothing, Some(start + LINGER)));
        assert_eq!(
            (lifetime.advance(start + LINGER), lifetime.next_due()),
            (Action::Terminate, Some(start + LINGER + GRACE))
        );
    }

    #[test]
    fn the_linger_time_ends_with_the_lease_unless_that_is_renewed() {
        let start = at(0);
        let term_at = start + Duration::from_secs(1);
        let mut lifetime = Lifetime::new(term_at + GRACE, GRACE, LINGER);
        lifetime.main_exited(start);
        assert_eq!(lifetime.next_due(), Some(term_at));
        lifetime.apply(Control::Deadline(start + Duration::from_secs(60)));
        assert_eq!(lifetime.next_due(), Some(start + LINGER));
    }

    #[test]
    fn only_a_signal_that_requests_a_stop_cancels_the_linger_time() {
        let start = at(0);
        for (signal, action) in
            [(SIGINT, Action::Terminate), (STOP_REQUESTED, Action::Terminate), (SIGWINCH, Action::Nothing)]
        {
            let mut lifetime = Lifetime::new(BootInstant::NEVER, GRACE, LINGER);
            lifetime.apply(Control::Signal(signal));
            assert_eq!(lifetime.advance(start), Action::Nothing);
            lifetime.main_exited(start);
            assert_eq!(lifetime.advance(start), action, "{signal}");
        }
    }

    #[test]
    fn an_exit_after_a_stop_does_not_start_the_linger_time() {
        let start = at(0);
        let mut lifetime = Lifetime::new(BootInstant::NEVER, GRACE, LINGER);
        lifetime.apply(Control::Terminate(start + GRACE));
        lifetime.main_exited(start);
        assert_eq!((lifetime.exited_before_stop(), lifetime.next_due()), (false, Some(start + GRACE)));
    }
}
