//! The protocol of claims, leases and takeovers as a machine of few states, so that all its histories can be looked at:
//! three hosts, one lock, two triggers of its job with a rerun each, and time in steps.
//!
//! | here | in the house |
//! |---|---|
//! | `tables` | `store`: a statement is done whole or not at all |
//! | `host` | `daemon`, `lease` and `shim`: one request under way at a time; the tree dead at its deadline, whatever becomes of the daemon |
//! | `history` | what can happen next, and what must never have happened |
//!
//! A request may take any time to arrive, and its answer any time to come back: a daemon that is stopped is one that does
//! nothing for a while. What goes wrong besides is counted: daemons that are killed, answers that are lost, statements
//! that arrive though nobody waits for them any more, clocks that are slow, forced releases.
//!
//! What it leaves out: how processes are killed in time, and a database that forgets.

mod history;
mod host;
mod tables;

use stateright::{Checker, HasDiscoveries, Model};

/// A rule of the protocol that is broken on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutant {
    /// A renewal prolongs the lock whoever has it.
    RenewWithoutOwner,
    /// The end of a run frees what its host holds, under whichever token.
    ReleaseWithoutToken,
    /// After a forced release, anyone who knows the token can free the lock.
    ForcedReleaseWithoutOwner,
    /// A deadline counts from the answer on, not from the request.
    DeadlineFromReceipt,
    /// A deadline leaves nothing for a clock that is slow.
    DeadlineWithoutSlack,
    /// Whether a lock has expired is judged by the clock of the host that wants it.
    HostClockForExpiry,
    /// A claim only looks at the lock, not at the trigger's row.
    LockOnlyClaim,
}

/// What is looked at.
#[derive(Clone, Copy, Debug, Default)]
pub struct Protocol {
    /// The rule that is broken, if one is.
    pub mutant: Option<Mutant>,
    /// How many things go wrong in one history at most.
    pub faults: u8,
    /// Whether what goes wrong is the database's clock, which steps ahead, and nothing else. Then two processes may run at
    /// once, for as long as the first one has heard nothing of it.
    pub clock_steps: bool,
}

/// What all histories have shown.
#[derive(Clone, Debug)]
pub struct Findings {
    /// How many different states there are.
    pub states: usize,
    /// The promise that was broken first, and by which steps.
    pub broken: Option<(&'static str, String)>,
    /// What could be reached, of what must be possible.
    pub reached: Vec<&'static str>,
}

impl Protocol {
    /// Looks at all histories, or at those up to the first that breaks a promise.
    pub fn check(self) -> Findings {
        let threads = std::thread::available_parallelism().map_or(1, usize::from);
        let checker = self.checker().threads(threads).finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
        let mut findings = Findings { states: checker.unique_state_count(), broken: None, reached: Vec::new() };
        for (name, path) in checker.discoveries() {
            if self.property(name).expectation.discovery_is_failure() {
                let steps: Vec<_> = path.into_actions().iter().map(|step| format!("{step:?}")).collect();
                findings.broken = Some((name, steps.join(", ")));
            } else {
                findings.reached.push(name);
            }
        }
        findings
    }
}
