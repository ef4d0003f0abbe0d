//! Routine restarts lose nothing.

use std::time::Duration;

use chrono::{TimeDelta, Utc};

use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

fn a_run_stopped_by_each_shutdown_is_rerun(mut fleet: Fleet, database: &Database) {
    // The third attempt is the first that ends by itself.
    let line = "touch $CRONLATCH_JOB.$CRONLATCH_ATTEMPT; test $CRONLATCH_ATTEMPT = 3 || exec sleep 600";
    let schedule = Schedule::new(&fleet, database)
        .drain(Duration::from_millis(100))
        .job("rerun", NEVER, line, &["on_crash = \"rerun\"", "max_reruns = 1"])
        .job("plain", NEVER, line, &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    for job in ["plain", "rerun"] {
        fleet.trigger("a", job);
    }
    for attempt in 1..=2 {
        let started = ["plain.1", &format!("rerun.{attempt}")].map(|name| fleet.folder().join(name));
        eventually("the attempt has started", WAIT_TIMEOUT, || started.iter().all(|file| file.exists()));
        fleet.drain(WAIT_TIMEOUT);
        let next = database.runs_of("rerun").into_iter().find(|run| run.attempt == attempt + 1);
        let next = next.expect("the next attempt waits");
        let waits_until = crate::support::database::parse_timestamp(&next.row["wait_until"]).unwrap();
        assert!(waits_until > Utc::now() + TimeDelta::days(6), "it outlasts a reboot: {next:#?}");
        fleet.launch("a");
    }
    database.wait_for_run("rerun", "succeeds", |run| run.state == "succeeded");
    let states = |job| database.runs_of(job).into_iter().map(|run| run.state).collect::<Vec<_>>();
    assert_eq!(states("rerun"), ["cancelled", "cancelled", "succeeded"]);
    assert_eq!(states("plain"), ["cancelled"]);
}

fn an_edit_that_keeps_the_schedule_keeps_catch_up(mut fleet: Fleet, database: &Database) {
    let base = Schedule::new(&fleet, database).job("other", NEVER, "true", &[]);
    // Creating the schema can be slow, so it is done before the clock starts.
    fleet.start(&["a"], |host| base.on(host));
    fleet.wait_until_up();
    fleet.drain(WAIT_TIMEOUT);
    let (once, at) = once_in(Duration::from_secs(2));
    let before = base.clone().job("kept", &once, "true", &[]).job("changed", &once, "true", &[]);
    let after = base.job("kept", &once, "true", &["timeout = \"1h\""]).job("changed", NEVER, "true", &[]);
    fleet.start(&["a"], |host| before.on(host));
    fleet.wait_until_up();
    fleet.drain(WAIT_TIMEOUT);
    assert!(database.runs().is_empty(), "the daemon stopped before the scheduled time");
    eventually("the scheduled time has passed", WAIT_TIMEOUT, || Utc::now() > at + TimeDelta::seconds(6));
    fleet.start(&["a"], |host| after.on(host));
    eventually("the changed job is accounted for", WAIT_TIMEOUT, || !database.missed_ranges("changed").is_empty());
    assert_eq!(database.missed_ranges("changed")[0].reason, "edited");
    let run = database.wait_for_run("kept", "is caught up", |run| run.state == "succeeded");
    assert_eq!((run.scheduled_at, run.trigger.as_str()), (at, "catch_up"));
    assert!(database.missed_ranges("kept").is_empty());
}

#[test]
fn a_run_stopped_by_each_shutdown_is_rerun_on_postgres() {
    a_run_stopped_by_each_shutdown_is_rerun(Fleet::new(), &Database::postgres());
}

#[test]
fn a_run_stopped_by_each_shutdown_is_rerun_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    a_run_stopped_by_each_shutdown_is_rerun(fleet, &database);
}

#[test]
fn an_edit_that_keeps_the_schedule_keeps_catch_up_on_postgres() {
    an_edit_that_keeps_the_schedule_keeps_catch_up(Fleet::new(), &Database::postgres());
}

#[test]
fn an_edit_that_keeps_the_schedule_keeps_catch_up_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    an_edit_that_keeps_the_schedule_keeps_catch_up(fleet, &database);
}

#[test]
fn a_queued_rerun_follows_an_edit_and_does_not_replace_catch_up() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (once, at) = once_in(Duration::from_secs(3));
    let line = "mkdir $CRONLATCH_JOB || exit 0; exec sleep 600";
    let base = Schedule::new(&fleet, &database).drain(Duration::from_millis(100));
    // Another owner holds the lock after the restart, so that the rerun is still waiting when catch-up decides.
    let base = base.job("kept", &once, line, &["on_crash = \"rerun\"", "lock = \"x\""]);
    fleet.start(&["a"], |host| base.clone().job("edited", NEVER, line, &["on_crash = \"rerun\""]).on(host));
    for job in ["kept", "edited"] {
        fleet.trigger("a", job);
        eventually("it has started", WAIT_TIMEOUT, || fleet.folder().join(job).exists());
    }
    fleet.drain(WAIT_TIMEOUT);
    database.execute(
        "UPDATE distributed_locks SET owner = 'other', released_at = NULL, expires_at = '2099-01-01T00:00:00.000Z' \
         WHERE resource = 'x'",
    );
    eventually("the scheduled time has passed", WAIT_TIMEOUT, || Utc::now() > at + TimeDelta::seconds(6));
    fleet.start(&["a"], |host| base.clone().job("edited", NEVER, line, &[]).on(host));
    database.wait_for_run("kept", "is caught up", |run| run.scheduled_at == at);
    let rerun = database.wait_for_run("edited", "is settled", |run| run.attempt == 2 && run.is_final());
    assert_eq!(rerun.state, "cancelled");
}
