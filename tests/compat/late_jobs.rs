//! The check for late jobs beside a daemon of release 0.3.0.

use std::time::Duration;

use rustix::process::Signal;

use super::build::Build;
use super::release::Release;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::receiver::{Receiver, Request};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

#[test]
#[ignore = "needs --long, PostgreSQL and Git"]
fn both_versions_share_the_incidents_on_postgres() {
    share_incidents(&Fleet::new(), &Database::empty_postgres());
}

#[test]
#[ignore = "needs --long and Git"]
fn both_versions_share_the_incidents_on_sqlite() {
    let fleet = Fleet::new();
    share_incidents(&fleet, &Database::empty_sqlite_in(fleet.folder()));
}

fn share_incidents(fleet: &Fleet, database: &Database) {
    let release = Release::all().into_iter().find(|release| release.version == "0.3.0").unwrap();
    let (released, current, receiver) = (Build::released(&release), Build::current(), Receiver::start(|_, _| 200));
    let on_old = ["notify = ['hook']", "hosts = ['old']", "start_deadline = '3s'", "failures_before_notice = 1000"];
    let schedule = Schedule::new(fleet, database)
        .job("pinned", EVERY_SECOND, "true", &on_old)
        .job("healthy", EVERY_SECOND, "true", &["notify = ['hook']", "expect_duration = {}"])
        .job("fails", EVERY_SECOND, "test ! -e broken", &["notify = ['hook']"]);
    let config = |host| format!("{}\n[notify.hook]\nurl = '{}/alerts'\n", schedule.on(host), receiver.url);
    let alerts = || {
        let alerts = Vec::from_iter(receiver.accepted().iter().map(Request::json));
        Vec::from_iter(alerts.iter().map(|it| format!("{} {}", it["event"], it["incident"]).replace('"', "")))
    };
    let wait_for = |alert: &str| eventually(alert, WAIT_TIMEOUT, || alerts().iter().any(|it| it == alert));

    let mut old = released.start(fleet, "old", &config("old"));
    old.wait_for_event("daemon.started", |_| true);
    let mut new = current.start(fleet, "new", &config("new"));
    new.wait_for_event("daemon.started", |_| true);
    stays("the upgrade is quiet", Duration::from_secs(8), || alerts().is_empty());
    for build in [&released, &current] {
        build.succeed(&fleet.config_path("new"), "status --check");
    }
    std::fs::write(fleet.folder().join("broken"), "").unwrap();
    wait_for("failure job/fails");

    old.signal(Signal::TERM);
    old.wait_exit(WAIT_TIMEOUT);
    wait_for("late job/pinned");
    new.signal(Signal::TERM);
    new.wait_exit(WAIT_TIMEOUT);
    let _old = released.start(fleet, "old", &config("old"));
    wait_for("recovery job/pinned");
    assert_eq!(alerts(), ["failure job/fails", "late job/pinned", "recovery job/pinned"]);
}
