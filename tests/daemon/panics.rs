//! Panics while the daemon supervises a run, injected with `CRONLATCH_TEST_PANIC=PLACE`. Only debug builds read it.

use crate::daemon::jobs::short;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::ledger::Mark;
use crate::support::schedule::{EVERY_SECOND, Schedule};

/// Starts a daemon that panics at `place`, and waits for the first run that reaches `state`.
fn run_with_panic(place: &str, state: &str, line: impl Fn(&Fleet) -> String) -> (Fleet, Database, Run) {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &line(&fleet), &[]);
    fleet.configure("a", &schedule.on("a"));
    fleet.launch_with("a", &[("CRONLATCH_TEST_PANIC", place)]);
    let run = database.wait_for_run("job", "has ended", |run| run.state == state);
    fleet["a"].wait_for_event("daemon.panicked", |event| event["reason"].as_str().unwrap().contains(place));
    (fleet, database, run)
}

#[test]
#[ignore = "needs the debug build"]
fn a_panic_during_a_run_kills_its_process_tree_and_fails_the_run() {
    let (fleet, database, run) = run_with_panic("while it runs", "failed", |fleet| fleet.ledger().stubborn_job());
    let reason = "the daemon panicked, which is a bug: on purpose, while it runs";
    assert_eq!((run.reason.as_deref(), run.signal), (Some(reason), Some(9)), "{run:#?}");
    // The lock was released without waiting for expiry, and only after all the run's processes had exited.
    let next = database.wait_for_run("job", "is the next", |next| next.token > run.token);
    assert!(next.claimed_at.unwrap() < run.claimed_at.unwrap() + Schedule::new(&fleet, &database).ttl());
    database.wait_for_run("job", "has ended, too", |next| next.token > run.token && next.state == "failed");
    fleet.ledger().read().assert_locks_held();
}

#[test]
#[ignore = "needs the debug build"]
fn a_panic_before_the_process_starts_fails_the_run() {
    let (fleet, _, run) = run_with_panic("before the start", "failed", short);
    let reason = "the daemon panicked, which is a bug: on purpose, before the start";
    assert_eq!((run.reason.as_deref(), run.started_at), (Some(reason), None), "{run:#?}");
    assert_eq!(fleet.ledger().read().marked(Mark::Start).count(), 0);
}

#[test]
#[ignore = "needs the debug build"]
fn a_panic_that_loses_the_result_kills_the_job_and_lets_its_lock_expire() {
    let (fleet, database, run) = run_with_panic("at the start", "lost", |fleet| fleet.ledger().stubborn_job());
    fleet["a"].wait_for_event("run.abandoned", |event| event["run"] == run.id.as_str());
    // A job may be killed before it has written to the ledger.
    let next = database.wait_for_run("job", "is the next", |next| next.token > run.token);
    assert!(next.claimed_at.unwrap() >= run.claimed_at.unwrap() + Schedule::new(&fleet, &database).ttl());
    fleet["a"].wait_for_event("run.abandoned", |event| event["run"] == next.id.as_str());
    fleet.ledger().read().assert_locks_held();
}
