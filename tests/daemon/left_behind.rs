//! The `run.left_behind` warning advises raising `linger` only when a longer one would have helped.

use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::WAIT_TIMEOUT;

/// Runs a job that exits and leaves a process behind, and returns the warning's message.
fn warning_with(keys: &[&str]) -> String {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "sleep 600 &", keys);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    let event = fleet["a"].wait_for_event("run.left_behind", |_| true);
    fleet.drain(WAIT_TIMEOUT);
    event["message"].as_str().unwrap().to_owned()
}

#[test]
fn an_expired_linger_is_named_as_the_cause() {
    let message = warning_with(&["linger = \"1s\""]);
    assert!(message.contains("Raise `linger`"), "{message}");
}

#[test]
fn a_timeout_is_not_blamed_on_linger() {
    let message = warning_with(&["linger = \"1h\"", "timeout = \"4s\""]);
    assert!(message.contains("when the run was stopped") && !message.contains("linger"), "{message}");
}
