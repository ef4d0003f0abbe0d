//! A model of `on_stop` and of a restarted daemon: up to three hosts, one lock, and two runs that start external work,
//! which outlives their processes.
//!
//! It builds on the model of claims, which shows that a holder's deadline never comes after the lock's expiry. Here the
//! two coincide, which is the worst case, so a request and its response are one step. A job may be stopped at any time,
//! which covers timeouts, cancellations and every earlier deadline.
//!
//! These faults count against a limit: killed daemons, power losses, hosts that are cut off, an `on_stop` that fails,
//! statements that arrive a second time, requeued runs, forced releases and `cronlatch locks clear`.
//!
//! A restarted daemon has proof exactly when its predecessor's processes are gone. The model does not cover how it
//! obtains that proof, locks with several slots, or `on_lease_lost = "continue"`.

mod database;
mod history;
mod host;
mod properties;

use crate::Findings;

/// A deliberate violation of one rule for `on_stop` or for a restarted daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CleanupMutant {
    /// The job may run until its deadline, and `on_stop` runs after that.
    NoTimeForOnStop,
    /// The job starts before its row in `cleanups` is written.
    StartBeforeRow,
    /// The job starts once its row is written, even if its deadline has passed.
    StartAfterDeadline,
    /// The row is deleted although `on_stop` failed.
    DeleteAfterFailure,
    /// Deleting a run's row also deletes those of the other attempts under its grant.
    DeleteWithoutRunId,
    /// Deleting a run's row ignores the token, although a requeued run has a new row under the same ID.
    DeleteWithoutToken,
    /// A requeued run keeps the row of its earlier grant.
    InsertKeepsEarlierRow,
    /// A late insert replaces the row of a later grant to the same run.
    InsertReplacesLaterRow,
    /// A retry starts under the same grant although `on_stop` failed.
    RetryAfterFailure,
    /// A run gets the lock although a cleanup is owed.
    GrantDespiteOwedCleanup,
    /// A cleanup that only its own host still owes never blocks the lock.
    GrantDespiteReturnedHost,
    /// Such a cleanup does not block a claim by its own host until that host's heartbeat has arrived.
    GrantBeforeHeartbeat,
    /// Another host runs an owed cleanup without holding the lock.
    ForeignCleanupWithoutLock,
    /// Another host's success deletes the row, so the run's own host never cleans up.
    ForeignCleanupDeletesRow,
    /// A cleanup is owed as soon as its lock is released by force, while the job may still be running.
    CleanupDuringEviction,
    /// A restarted daemon releases its predecessor's lock without proof that the processes are gone.
    ReleaseWithoutProof,
    /// A restarted daemon releases its host's lock regardless of the token.
    ReleaseWithoutToken,
}

/// The hosts on which `on_stop` can end a run's external work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// Every host, as for a query or a command on a remote server.
    AnyHost,
    /// The run's own host, as for a container. Elsewhere, `on_stop` finds nothing and succeeds.
    OwnHost,
}

/// The parameters of the model of `on_stop`.
#[derive(Clone, Copy, Debug)]
pub struct Cleanups {
    /// The rule to violate, if any.
    pub mutant: Option<CleanupMutant>,
    /// The number of hosts, at most three.
    pub hosts: u8,
    /// The maximum number of faults in one history.
    pub faults: u8,
    /// Where the external work can be ended.
    pub reach: Reach,
}

impl Cleanups {
    /// Explores all histories, stopping at the first that violates a guarantee.
    pub fn check(self) -> Findings {
        crate::explore(self)
    }

    fn has(&self, mutant: CleanupMutant) -> bool {
        self.mutant == Some(mutant)
    }
}
