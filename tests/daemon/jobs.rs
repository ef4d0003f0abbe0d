//! Shell scripts shared by the daemon tests, and functions that wait for them.

use std::fs;
use std::time::Duration;

use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::ledger::{Entry, Mark};
use crate::support::wait::{WAIT_TIMEOUT, eventually_some};

/// A job for an every-second schedule. Its first run continues until [`release_hold`] or SIGTERM, and later runs exit at
/// once.
///
/// Tests therefore do not depend on when the daemons start, and the lock is requested every second.
pub fn first_run_holds(fleet: &Fleet, job: &str) -> String {
    first_run(fleet, job, "until test -e go; do mark beat; sleep 0.02; done")
}

/// Like [`first_run_holds`], but the first run never exits and only records SIGTERM.
pub fn first_run_ignores_term(fleet: &Fleet, job: &str) -> String {
    first_run(fleet, job, "endure")
}

/// A job that only records its start and end.
pub fn short(fleet: &Fleet) -> String {
    fleet.ledger().job(Duration::ZERO)
}

fn first_run(fleet: &Fleet, job: &str, body: &str) -> String {
    format!("{}; mark start; if mkdir {job}.first 2>/dev/null; then {body}; fi; mark end", fleet.ledger().prelude())
}

/// Lets the first runs of all [`first_run_holds`] jobs exit.
pub fn finish_first_runs(fleet: &Fleet) {
    fs::write(fleet.folder().join("go"), "").unwrap();
}

/// Waits until all daemons are up and the job's first run is running, and returns its first beat.
#[track_caller]
pub fn wait_for_beat(fleet: &Fleet, job: &str) -> Entry {
    // One daemon is enough for a beat, but a fault that follows must not find the others still starting.
    fleet.wait_until_up();
    let first = || fleet.ledger().read().marked(Mark::Beat).find(|entry| entry.job == job).cloned();
    eventually_some(format!("the first run of {job} beats"), WAIT_TIMEOUT, first)
}

/// Returns the row of the run that wrote `entry`.
#[track_caller]
pub fn run_of(database: &Database, entry: &Entry) -> Run {
    let runs = database.runs();
    runs.into_iter().find(|run| run.id == entry.run).unwrap_or_else(|| panic!("no row for {entry:?}"))
}
