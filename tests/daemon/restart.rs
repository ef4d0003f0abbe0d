//! Routine restarts lose nothing.

use std::time::Duration;

use chrono::{TimeDelta, Utc};

use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

fn an_edit_that_keeps_the_schedule_keeps_catch_up(mut fleet: Fleet, database: &Database) {
    let base = Schedule::new(&fleet, database).job("other", NEVER, "true", &[]);
    // The first start can be slow, so it is done before the clock starts.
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
#[ignore = "needs PostgreSQL"]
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
    assert_eq!((rerun.state.as_str(), rerun.reason.as_deref()), ("missed", Some("edited")));
}
