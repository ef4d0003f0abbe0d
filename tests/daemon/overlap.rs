//! Triggers whose lock is still held at the scheduled time.

use std::time::Duration;

use rustix::process::Signal;

use crate::daemon::jobs::{finish_first_runs, first_run_holds, short, wait_for_beat};
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, stays};

const SHARED: &str = "lock = \"shared\"";

#[test]
#[ignore = "needs PostgreSQL"]
fn a_held_lock_skips_the_trigger_and_logs_the_holder() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database)
        .job("holder", EVERY_SECOND, &first_run_holds(&fleet, "holder"), &[SHARED])
        .job("other", EVERY_SECOND, &format!("test -d holder.first && {}", short(&fleet)), &[SHARED]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let held = wait_for_beat(&fleet, "holder");

    let blocked = |run: &Run| run.blocked_by.as_ref() == Some(&held.run);
    let skipped = database.wait_for_run("other", "is blocked", blocked);
    assert_eq!((skipped.state.as_str(), skipped.reason.as_deref()), ("skipped", Some("lock_held")), "{skipped:#?}");
    assert!(skipped.finished_at.is_some() && skipped.token.is_none());
    let host = skipped.host.as_deref().unwrap();
    let logged = fleet[host].wait_for_event("lock.contended", |event| event["run"] == skipped.id.as_str());
    assert_eq!(logged["level"], "WARN");
    assert_eq!((&logged["job"], &logged["lock"]), (&"other".into(), &"shared".into()));
    assert_eq!(
        (&logged["holder_host"], &logged["holder_run"]),
        (&held.host.as_str().into(), &held.run.as_str().into())
    );
    let holder = logged["holder"].as_str().unwrap();
    assert!(holder.starts_with(&format!("{}/", held.host)), "{logged}");
    let secret = database.query("SELECT owner FROM distributed_locks WHERE resource = 'shared'").remove(0);
    assert!(secret.starts_with(holder) && secret.len() > holder.len(), "the owner's secret was logged: {logged}");
    let (held_ms, remaining_ms) = (logged["held_ms"].as_u64().unwrap(), logged["remaining_ms"].as_u64().unwrap());
    let ttl = schedule.ttl().as_millis() as u64;
    assert!(remaining_ms > 0 && remaining_ms <= ttl, "{logged}");
    let later = fleet[host].wait_for_event("lock.contended", |event| {
        event["holder_run"] == held.run.as_str() && event["held_ms"].as_u64().unwrap() > held_ms + 1_000
    });
    assert!(later["remaining_ms"].as_u64().unwrap() > 0, "{later}");
    let logged = fleet[host].wait_for_event("run.skipped", |event| event["run"] == skipped.id.as_str());
    assert_eq!(logged["level"], "INFO", "lock.contended is the one warning: {logged:#}");

    finish_first_runs(&fleet);
    database.wait_for_run("other", "after the holder's end", |run| {
        run.state == "succeeded" && run.token > Some(held.token)
    });
    fleet.ledger().read().assert_locks_held();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn one_waiting_trigger_runs_when_the_holder_ends() {
    let fleet = Fleet::new();
    one_trigger_waits_for_the_lock(fleet, &Database::postgres());
}

#[test]
fn one_waiting_trigger_runs_when_the_holder_ends_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    one_trigger_waits_for_the_lock(fleet, &database);
}

fn one_trigger_waits_for_the_lock(mut fleet: Fleet, database: &Database) {
    let waits = [SHARED, "overlap = \"wait\"", "wait_for = \"60s\""];
    let schedule =
        Schedule::new(&fleet, database).job("holder", EVERY_SECOND, &first_run_holds(&fleet, "holder"), &[SHARED]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let held = wait_for_beat(&fleet, "holder");
    // Added only now, so that it cannot take the lock first and wait behind its own run.
    let schedule = schedule.job("patient", EVERY_SECOND, &short(&fleet), &waits);
    for host in ["a", "b"] {
        fleet.configure(host, &schedule.on(host));
        fleet[host].signal(Signal::HUP);
    }

    let waiting = database.wait_for_run("patient", "waits", |run| run.state == "waiting");
    assert_eq!(waiting.blocked_by.as_ref(), Some(&held.run));
    let one_waits = || {
        let runs = database.runs_of("patient");
        runs.iter().filter(|run| run.state == "waiting").map(|run| &run.id).eq([&waiting.id])
    };
    stays("the same single trigger keeps waiting", Duration::from_secs(4), one_waits);
    let skipped = |run: &Run| run.state == "skipped" && run.scheduled_at > waiting.scheduled_at;
    let skipped = database.wait_for_run("patient", "comes while another waits", skipped);
    assert_eq!(skipped.reason.as_deref(), Some("already_waiting"));
    finish_first_runs(&fleet);
    let ran = database.wait_for_run("patient", "has waited", |run| run.id == waiting.id && run.is_final());
    assert_eq!((ran.state.as_str(), ran.attempt, ran.trigger.as_str()), ("succeeded", 1, "schedule"));
    fleet.drain(WAIT_TIMEOUT);
    let entries = fleet.ledger().read();
    entries.assert_locks_held();
    entries.assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_waiting_trigger_is_skipped_when_its_wait_times_out() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let waits = [SHARED, "overlap = \"wait\"", "wait_for = \"1s\""];
    let schedule = Schedule::new(&fleet, &database)
        .job("holder", EVERY_SECOND, &first_run_holds(&fleet, "holder"), &[SHARED])
        .job("patient", EVERY_SECOND, &short(&fleet), &waits);
    fleet.start(&["a"], |host| schedule.on(host));
    let held = wait_for_beat(&fleet, "holder");
    let overdue = database
        .wait_for_run("patient", "times out while waiting", |run| run.reason.as_deref() == Some("wait_timed_out"));
    assert_eq!((overdue.state.as_str(), overdue.blocked_by.as_ref()), ("skipped", Some(&held.run)), "{overdue:#?}");
    fleet["a"].wait_for_event("run.skipped", |event| event["run"] == overdue.id.as_str());
    fleet["a"].signal(Signal::TERM);
}
