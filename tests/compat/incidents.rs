//! Incidents beside a daemon of release 0.4.0, which would take the recovery of one run's problem for that of the job.

use std::fs;

use rustix::process::Signal;

use super::build::Build;
use super::release::Release;
use crate::daemon::cluster_alerts::{Hook, TWO_CHECKS};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

#[test]
#[ignore = "needs --long, PostgreSQL and Git"]
fn released_alerts_arrive_once_on_postgres() {
    released_alerts_arrive_once(&Fleet::new(), &Database::empty_postgres());
}

#[test]
#[ignore = "needs --long and Git"]
fn released_alerts_arrive_once_on_sqlite() {
    let fleet = Fleet::new();
    released_alerts_arrive_once(&fleet, &Database::empty_sqlite_in(fleet.folder()));
}

fn released_alerts_arrive_once(fleet: &Fleet, database: &Database) {
    let released = Build::released(&Release::all().into_iter().find(|release| release.version == "0.4.0").unwrap());
    let current = Build::current();
    let hook = Hook::new();
    let notify = "notify = ['hook']";
    let schedule = Schedule::new(fleet, database)
        .job("fails", EVERY_SECOND, "test -e works", &[notify])
        .job("prints", NEVER, "cat message; : > message", &[notify, "alert_on_output = true", "hosts = ['new']"])
        .job("slow", NEVER, "sleep 600", &[notify, "expect_duration = { max = '1s' }", "hosts = ['new']"])
        .job("paused", NEVER, "true", &[]);
    let write = |file: &str| fs::write(fleet.folder().join(file), "text").unwrap();
    let cli = |command: &str| drop(current.succeed(&fleet.config_path("new"), command));
    let print_once = || {
        write("message");
        (0..2).for_each(|_| cli("trigger prints --wait"));
    };

    let mut old = released.start(fleet, "old", &hook.added_to(&schedule.on("old")));
    hook.wait_for("failure", "job/fails");
    released.succeed(&fleet.config_path("old"), "pause paused");
    database.execute("UPDATE pause_windows SET starts_at = '2020-01-01T00:00:00.000Z'");
    let new = current.start(fleet, "new", &hook.added_to(&schedule.on("new")));
    new.wait_for_event("daemon.started", |_| true);
    cli("mute slow --for 1h");
    cli("trigger slow");
    print_once();
    hook.wait_for("output", "output/prints");
    stays("nothing else is sent", 2 * TWO_CHECKS, || hook.alerts().len() == 2);
    cli("unmute slow");
    hook.wait_for("too_long", "too_long/slow");
    write("works");
    hook.wait_for("recovery", "job/fails");

    old.signal(Signal::TERM);
    old.wait_exit(WAIT_TIMEOUT);
    print_once();
    eventually("the incident closes", WAIT_TIMEOUT, || {
        hook.events("output/prints") == ["output", "output", "recovery"]
    });
    assert_eq!(hook.alerts().len(), 6, "{:#?}", hook.alerts());
}
