//! Sends TERM to a job's tree, then polls for processes that it did not reach.
//!
//! - A child that was being forked while its group was signalled can start with STOP and TERM pending but without the
//!   CONT, which the kernel discards for a parent that has no handler for it. Such a child is resumed.
//! - With `hidepid`, a hidden child of a hidden process is missed if it is in another process group. It gets its TERM
//!   once its parent has exited and the shim has inherited it.
//!
//! The shim is not notified of either, so it has to poll.

use std::collections::HashSet;
use std::time::Duration;

use rustix::process::Signal;

use crate::clock::{Backoff, BootInstant};
use crate::shim::tree::{self, Signalled, Suspended};

/// The interval doubles, because each poll walks the whole tree.
const FIRST_INTERVAL: Duration = Duration::from_millis(50);
const MAX_INTERVAL: Duration = Duration::from_millis(500);

/// A tree that has been sent TERM.
#[derive(Debug)]
pub(super) struct Terminating {
    signalled: Signalled,
    backoff: Backoff,
    next_poll: BootInstant,
}

impl Terminating {
    pub(super) fn start() -> Self {
        let signalled = Suspended::all_except(&HashSet::new()).signal(Signal::TERM);
        let mut backoff = Backoff::new(FIRST_INTERVAL, MAX_INTERVAL);
        Self { signalled, next_poll: BootInstant::now() + backoff.next_delay(), backoff }
    }

    pub(super) fn next_poll(&self) -> BootInstant {
        self.next_poll
    }

    /// Does nothing before [`Self::next_poll`].
    pub(super) fn poll(&mut self) {
        if !self.next_poll.has_passed() {
            return;
        }
        if self.signalled.has_hidden {
            let mut spared = tree::own_children();
            spared.retain(|child| self.signalled.includes(child.as_raw_pid()));
            self.signalled.extend(Suspended::all_except(&spared).signal(Signal::TERM));
        }
        tree::resume_stopped();
        self.next_poll = BootInstant::now() + self.backoff.next_delay();
    }
}
