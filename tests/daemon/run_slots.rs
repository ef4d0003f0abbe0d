//! A host that has reached `max_running_jobs`.

use std::fs;
use std::time::Duration;

use chrono::{TimeDelta, Utc};

use crate::daemon::jobs::{finish_first_runs, first_run_holds, short, wait_for_beat};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// Long enough for a daemon to finish its initial catch-up scan.
const INITIAL_SCAN: Duration = Duration::from_secs(9);

#[test]
fn a_full_host_logs_once_and_queues_its_triggers() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database)
        .job("long", EVERY_SECOND, &first_run_holds(&fleet, "long"), &[])
        .job("short", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&["a"], |host| schedule.on(host).replace("[daemon]\n", "[daemon]\nmax_running_jobs = 1\n"));
    let running = wait_for_beat(&fleet, "long");
    let event = fleet["a"].wait_for_event("host.filled", |_| true);
    assert_eq!((&event["level"], &event["max_running_jobs"]), (&"WARN".into(), &1.into()), "{event}");
    let full_until = Utc::now();
    finish_first_runs(&fleet);
    database.wait_for_run("long", "ends", |run| run.id == running.run && run.state == "succeeded");
    database
        .wait_for_run("short", "gets a run slot", |run| run.claimed_at > Some(full_until) && run.state == "succeeded");
    assert_eq!(fleet["a"].log().events("host.filled").len(), 1, "it is logged once");
}

#[test]
fn a_queued_trigger_is_not_marked_missed_by_another_hosts_catch_up() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (cron, at) = once_in(Duration::ZERO);
    let schedule = Schedule::new(&fleet, &database)
        .job("long", EVERY_SECOND, &first_run_holds(&fleet, "long"), &["hosts = [\"a\"]"])
        .job("once", &cron, &short(&fleet), &["catch_up = \"none\""]);
    fleet.start(&["a"], |host| schedule.on(host).replace("[daemon]\n", "[daemon]\nmax_running_jobs = 1\n"));
    wait_for_beat(&fleet, "long");
    eventually("the trigger is due", WAIT_TIMEOUT, || Utc::now() > at + TimeDelta::seconds(1));
    // Host b scans for unclaimed triggers a few seconds after it starts.
    fleet.start(&["b"], |host| schedule.on(host));
    fleet["b"].wait_for_event("daemon.started", |_| true);
    stays("the trigger is not marked missed", INITIAL_SCAN, || database.missed_ranges("once").is_empty());
    finish_first_runs(&fleet);
    let run = database.wait_for_run("once", "gets a run slot", |run| run.state == "succeeded");
    assert_eq!(run.host.as_deref(), Some("a"));
}

#[test]
fn a_waiting_run_gets_a_slot_although_an_earlier_one_waits_for_a_lock() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (on_a, on_b) = ("hosts = [\"a\"]", "hosts = [\"b\"]");
    let busy = fleet.ledger().job(Duration::from_millis(400));
    let waits = ["lock = \"shared\"", "overlap = \"wait\"", "wait_for = \"10m\"", on_a];
    let schedule = Schedule::new(&fleet, &database)
        .job("holder", EVERY_SECOND, &first_run_holds(&fleet, "holder"), &["lock = \"shared\"", on_b])
        .job("patient", EVERY_SECOND, &short(&fleet), &waits)
        .job("upstream", EVERY_SECOND, "test -e upstream", &[on_b])
        .bare("follower", &short(&fleet), &["after = [\"upstream\"]", on_a])
        .job("busy-1", EVERY_SECOND, &busy, &[on_a])
        .job("busy-2", EVERY_SECOND, &busy, &[on_a])
        .job("busy-3", EVERY_SECOND, &busy, &[on_a]);
    fleet.start(&["b"], |host| schedule.on(host));
    wait_for_beat(&fleet, "holder");
    fleet.start(&["a"], |host| schedule.on(host).replace("[daemon]\n", "[daemon]\nmax_running_jobs = 1\n"));
    database.wait_for_run("patient", "waits", |run| run.state == "waiting");
    fleet["a"].wait_for_event("host.filled", |_| true);
    fs::write(fleet.folder().join("upstream"), "").unwrap();
    let downstream = database.wait_for_run("follower", "waits or runs", |run| !run.state.is_empty());
    database.wait_for_run("follower", "gets a run slot", |run| run.id == downstream.id && run.state == "succeeded");
    assert!(database.runs_of("patient").iter().any(|run| run.state == "waiting"), "the earlier run is still waiting");
}
