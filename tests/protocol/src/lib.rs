//! A model of claims, leases and takeovers that is small enough to explore exhaustively: three hosts, one lock, two
//! triggers with one rerun each, and discrete time.
//!
//! | Module | Models |
//! |---|---|
//! | `database` | `store`: every statement is atomic |
//! | `host` | `daemon`, `lease` and `shim`: one request at a time, and the job dies at its deadline even without the daemon |
//! | `history` | the transitions and the properties to check |
//! | `cleanup` | `on_stop` and restarted daemons, in a second model that builds on this one |
//!
//! Requests and responses can be delayed arbitrarily, which also models a stopped daemon. Other faults count against a
//! limit: killed daemons, lost responses, statements that arrive after their sender has stopped waiting, slow clocks
//! and forced releases.
//!
//! The model does not cover how processes are killed in time, or a database that loses confirmed commits.

mod cleanup;
mod database;
mod history;
mod host;

use std::fmt::Debug;
use std::hash::Hash;

pub use cleanup::{CleanupMutant, Cleanups, Reach};
use stateright::{Checker, HasDiscoveries, Model};

/// A deliberate violation of one protocol rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutant {
    /// A renewal extends the lock regardless of its owner.
    RenewWithoutOwner,
    /// Finishing a run releases its host's lock regardless of the token.
    ReleaseWithoutToken,
    /// After a forced release, anyone who knows the token can free the lock.
    ForcedReleaseWithoutOwner,
    /// A deadline counts from the response instead of the request.
    DeadlineFromReceipt,
    /// A deadline has no margin for a slow clock.
    DeadlineWithoutSlack,
    /// The claiming host's clock decides whether a lock has expired.
    HostClockForExpiry,
    /// A claim checks only the lock, not the trigger's row.
    LockOnlyClaim,
    /// A repeated claim only reads, so its answer does not wait for the standby.
    RepeatedClaimOnlyReads,
}

/// The parameters of the model.
#[derive(Clone, Copy, Debug, Default)]
pub struct Protocol {
    /// The rule to violate, if any.
    pub mutant: Option<Mutant>,
    /// The maximum number of faults in one history.
    pub faults: u8,
    /// Whether the only fault is a forward jump of the database's clock. Two processes may then run at once, until the
    /// first one's host receives its next response.
    pub clock_steps: bool,
    /// Whether the only fault is that the synchronous standby is cut off, and later promoted.
    pub fails_over: bool,
}

/// The result of a model check.
#[derive(Clone, Debug)]
pub struct Findings {
    /// The number of distinct states.
    pub states: usize,
    /// The first guarantee that was violated, and the steps that led to it.
    pub broken: Option<(&'static str, String)>,
    /// The reachability properties that were satisfied.
    pub reached: Vec<&'static str>,
}

impl Protocol {
    /// Explores all histories, stopping at the first that violates a guarantee.
    pub fn check(self) -> Findings {
        explore(self)
    }
}

fn explore<M>(model: M) -> Findings
where
    M: Model + Copy + Send + Sync + 'static,
    M::State: Clone + Hash + PartialEq + Send + Sync,
    M::Action: Clone + Debug + PartialEq,
{
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let checker = model.checker().threads(threads).finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    let mut findings = Findings { states: checker.unique_state_count(), broken: None, reached: Vec::new() };
    for (name, path) in checker.discoveries() {
        if model.property(name).expectation.discovery_is_failure() {
            let steps: Vec<_> = path.into_actions().iter().map(|step| format!("{step:?}")).collect();
            findings.broken = Some((name, steps.join(", ")));
        } else {
            findings.reached.push(name);
        }
    }
    findings
}
