//! What the service manager is told: how the daemon fares, and that it lives.
//!
//! The watchdog is fed by progress, never by a timer of its own: a round of the tick loop feeds it, and only
//! while both heartbeats, the daemon's own and that of its leases, come round as well.

use std::time::Duration;

use super::Shared;
use super::stopping::{AFTER_GRACE, LAST_WAIT, NOTICES};
use crate::clock::counted;
use crate::store::StoreError;

/// What a drain without end asks for, again and again, so that a daemon that hangs in it is killed all the same.
const ENDLESS: Duration = Duration::from_secs(60);

/// How often.
const ENDLESS_STEP: Duration = Duration::from_secs(15);

/// What a machine under load may need on top.
const LOADED: Duration = Duration::from_secs(5);

/// The status while the database lacks commits that a daemon has seen.
const BEHIND: &str = "No jobs start: the database is missing recent commits. Run `cronlatch migrate --after-restore`.";

impl Shared {
    /// The database was not there at the first try: it is waited for, as weather is, and no start fails by it.
    pub(super) fn report_waiting(&self, error: &StoreError) {
        self.manager.status(&format!("Waiting for the database: {error}"));
        self.manager.ready();
    }

    /// The database is older than what was seen of it: somebody has to put it right.
    pub(super) fn report_behind(&self) {
        self.manager.status(BEHIND);
        self.manager.ready();
    }

    /// The daemon has begun.
    pub(super) fn report_begun(&self) {
        self.report();
        self.manager.ready();
    }

    /// A round of the tick loop.
    pub(super) fn report_tick(&self) {
        self.report();
        if !self.beating.has_stopped() && !self.runner.keeper.pulse().has_stopped() {
            self.manager.feed();
        }
    }

    fn report(&self) {
        self.manager.status(&format!(
            "{}, {} running on this host, {}{}",
            counted(self.plan().len(), "job"),
            self.running(),
            counted(self.live().len(), "live daemon"),
            match (self.health.is_reachable(), self.tokens.is_behind()) {
                (false, _) => ". The database is unreachable.".to_owned(),
                (true, true) => format!(". {BEHIND}"),
                (true, false) => String::new(),
            }
        ));
    }

    /// The end begins: as long as it may take, nobody is to be killed by the manager, whatever its timeout is.
    /// `drain`: how long runs may go on; `None` for as long as they take.
    pub(super) fn report_ending(&self, drain: Option<Duration>) {
        self.manager.stopping();
        self.report_drain();
        if let Some(drain) = drain {
            self.manager.extend(drain + *self.longest_grace.borrow() + AFTER_GRACE + LAST_WAIT + NOTICES + LOADED);
        }
    }

    /// Goes on asking for time, until it is dropped, while the tables are brought to this version: what is broken off has
    /// to begin again. The migration has a bound of its own.
    ///
    /// # Cancel safety
    /// Safe.
    pub(super) async fn report_migration(&self) -> std::convert::Infallible {
        loop {
            tokio::time::sleep(ENDLESS_STEP).await;
            self.manager.status("Migrating the database schema");
            self.manager.extend(ENDLESS);
            self.manager.feed();
        }
    }

    fn report_drain(&self) {
        self.manager.status(&format!("Shutting down: waiting for {}", counted(self.running(), "running job")));
    }

    /// Goes on asking for time, until it is dropped, for a drain that has no end.
    ///
    /// # Cancel safety
    /// Safe.
    pub(super) async fn report_endless_drain(&self) -> std::convert::Infallible {
        loop {
            self.manager.extend(ENDLESS);
            self.report_drain();
            tokio::time::sleep(ENDLESS_STEP).await;
        }
    }
}
