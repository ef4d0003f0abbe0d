//! `overlap = "replace"`: the newest trigger stops the active run and takes its place.

use crate::daemon::jobs::{first_run_holds, first_run_ignores_term, wait_for_beat};
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::ledger::Mark;
use crate::support::machine::is_alive;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const REPLACE: &str = "overlap = \"replace\"";

fn is_replaced(run: &Run) -> bool {
    (run.state.as_str(), run.reason.as_deref()) == ("cancelled", Some("replaced"))
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_next_trigger_stops_the_run_with_sigterm_and_replaces_it() {
    let fleet = Fleet::new();
    replace_by_term(fleet, &Database::postgres());
}

#[test]
fn on_sqlite_the_next_trigger_stops_the_run_with_sigterm_and_replaces_it() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    replace_by_term(fleet, &database);
}

fn replace_by_term(mut fleet: Fleet, database: &Database) {
    let line = first_run_holds(&fleet, "job");
    let schedule = Schedule::new(&fleet, database).job("job", EVERY_SECOND, &line, &[REPLACE, "wait_for = \"30s\""]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let beat = wait_for_beat(&fleet, "job");
    let replaced = database.wait_for_run("job", "is replaced", |run| run.id == beat.run && run.is_final());
    assert!(is_replaced(&replaced) && replaced.signal == Some(15), "{replaced:#?}");
    let is_successor = |run: &Run| run.scheduled_at > replaced.scheduled_at && run.state == "succeeded";
    let next = database.wait_for_run("job", "runs in its place", is_successor);
    assert!(next.token > replaced.token, "{next:#?}");
    let logged = fleet
        .daemons()
        .flat_map(|daemon| daemon.log().events("lock.contended"))
        .find(|event| event["holder_run"] == replaced.id.as_str())
        .expect("a trigger was blocked");
    assert!(logged["became"].as_str().unwrap().starts_with("it replaces that run, and waits for its end"), "{logged}");
    fleet.drain(WAIT_TIMEOUT);
    let entries = fleet.ledger().read();
    entries.assert_locks_held();
    entries.assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_run_that_ignores_sigterm_is_killed_and_only_the_newest_trigger_runs() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let line = first_run_ignores_term(&fleet, "job");
    let schedule = Schedule::new(&fleet, &database).timing(24_000, 2_000, 6_000).job(
        "job",
        EVERY_SECOND,
        &line,
        &[REPLACE, "wait_for = \"60s\""],
    );
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let beat = wait_for_beat(&fleet, "job");
    let replaced = database.wait_for_run("job", "is replaced", |run| run.id == beat.run && run.is_final());
    assert!(is_replaced(&replaced) && replaced.signal == Some(9), "{replaced:#?}");
    assert!(!is_alive(beat.pid));
    let next = database.wait_for_run("job", "runs in its place", |run| run.token > replaced.token);
    let between: Vec<_> = database
        .runs_of("job")
        .into_iter()
        .filter(|run| run.scheduled_at > replaced.scheduled_at && run.scheduled_at < next.scheduled_at)
        .collect();
    assert!(between.len() >= 3, "{between:#?}");
    let superseded = |run: &Run| (run.state.as_str(), run.reason.as_deref()) == ("skipped", Some("superseded"));
    assert!(between.iter().all(superseded), "{between:#?}");
    let skip_events = |run: &Run| {
        let is_end = |event: &&serde_json::Value| event["run"] == run.id.as_str() && event["reason"] == "superseded";
        fleet.daemons().map(|daemon| daemon.log().events("run.skipped").iter().filter(is_end).count()).sum::<usize>()
    };
    eventually("each superseded run is logged once", WAIT_TIMEOUT, || between.iter().all(|run| skip_events(run) == 1));
    fleet.drain(WAIT_TIMEOUT);
    fleet.ledger().read().assert_locks_held();
}

#[test]
fn on_a_full_host_a_trigger_replaces_the_run_that_holds_the_slot() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let line = first_run_holds(&fleet, "job");
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &line, &[REPLACE, "wait_for = \"30s\""]);
    fleet.start(&["a"], |host| schedule.on(host).replace("[daemon]\n", "[daemon]\nmax_running_jobs = 1\n"));
    let beat = wait_for_beat(&fleet, "job");
    let replaced = database.wait_for_run("job", "is replaced", |run| run.id == beat.run && run.is_final());
    assert!(is_replaced(&replaced), "{replaced:#?}");
    database.wait_for_run("job", "runs in its place", |run| run.token > replaced.token && run.state == "succeeded");
    fleet.drain(WAIT_TIMEOUT);
    fleet.ledger().read().assert_locks_held();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_trigger_that_cannot_replace_in_time_is_skipped() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let line = first_run_holds(&fleet, "job");
    let keys = [REPLACE, "wait_for = \"1s\""];
    // The triggers are far enough apart that each times out before the next one supersedes it.
    let schedule =
        Schedule::new(&fleet, &database).timing(12_000, 2_000, 1_000).job("job", "*/4 * * * * *", &line, &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    let beat = wait_for_beat(&fleet, "job");
    // The stopped daemon sees no cancellation request and renews no lock.
    fleet["a"].signal(rustix::process::Signal::STOP);
    fleet.start(&["b"], |host| schedule.on(host));
    let waits =
        |run: &Run| run.reason.as_deref() == Some("wait_timed_out") && run.blocked_by.as_ref() == Some(&beat.run);
    let overdue = database.wait_for_run("job", "times out while waiting", waits);
    assert_eq!(overdue.state, "skipped", "{overdue:#?}");
    fleet["a"].signal(rustix::process::Signal::CONT);
    database.wait_for_run("job", "runs after the lease expires", |run| run.state == "succeeded");
    let entries = || fleet.ledger().read();
    eventually("the first run is gone", WAIT_TIMEOUT, || !is_alive(beat.pid));
    assert!(entries().marked(Mark::Beat).all(|entry| entry.run == beat.run));
    entries().assert_locks_held();
}
