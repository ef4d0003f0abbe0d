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

use crate::clock::BootInstant;
use crate::shim::suspended::{Reached, Suspended};
use crate::shim::tree;

/// The interval doubles, because each poll walks the whole tree.
const FIRST_INTERVAL: Duration = Duration::from_millis(50);
const LONGEST_INTERVAL: Duration = Duration::from_millis(500);

/// A tree that has been sent TERM.
#[derive(Debug)]
pub(super) struct Terminating {
    reached: Reached,
    interval: Duration,
    next_poll: BootInstant,
}

impl Terminating {
    pub(super) fn start() -> Self {
        let reached = Suspended::all_except(&HashSet::new()).signal(Signal::TERM);
        Self { reached, interval: FIRST_INTERVAL, next_poll: BootInstant::now() + FIRST_INTERVAL }
    }

    pub(super) fn next_poll(&self) -> BootInstant {
        self.next_poll
    }

    /// Does nothing before [`Self::next_poll`].
    pub(super) fn poll(&mut self) {
        if !self.next_poll.has_passed() {
            return;
        }
        if self.reached.has_hidden {
            let mut spared = tree::own_children();
            spared.retain(|child| self.reached.includes(child.as_raw_nonzero().get()));
            self.reached.extend(Suspended::all_except(&spared).signal(Signal::TERM));
        }
        tree::resume_stopped();
        self.interval = (2 * self.interval).min(LONGEST_INTERVAL);
        self.next_poll = BootInstant::now() + self.interval;
    }
}
