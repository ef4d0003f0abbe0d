//! A released daemon uses a lock that has slots on a current daemon.

use std::fs;

use super::build::Build;
use super::release::{Release, for_each_release};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
#[ignore = "needs --long, PostgreSQL and Git"]
fn the_limit_is_kept_on_postgres() {
    for_each_release(|release| share(release, &Fleet::new(), &Database::empty_postgres()));
}

#[test]
#[ignore = "needs --long and Git"]
fn the_limit_is_kept_on_sqlite() {
    for_each_release(|release| {
        let fleet = Fleet::new();
        share(release, &fleet, &Database::empty_sqlite_in(fleet.folder()));
    });
}

fn share(release: &Release, fleet: &Fleet, database: &Database) {
    let (released, current) = (Build::released(release), Build::current());
    let path = fleet.folder().join("log");
    let shell = format!("echo start $CRONLATCH_HOST >> {0}; sleep 0.6; echo end >> {0}", path.display());
    let config = |host: &str| {
        let keys = ["lock = \"db\"", "overlap = \"wait\""];
        let add = |schedule: Schedule, number| schedule.job(&format!("{host}-{number}"), EVERY_SECOND, &shell, &keys);
        (0..3).fold(Schedule::new(fleet, database), add).on(host)
    };
    let log = || fs::read_to_string(&path).unwrap_or_default();
    let with_slots = |host| format!("{}\n[locks.db]\nslots = 2\n", config(host));
    // Release 0.1.0 rejects the table, and takes the lock by its name.
    let old_config = if release.is_at_least("0.2.0") { with_slots("old") } else { config("old") };
    let _old = released.start(fleet, "old", &old_config);
    eventually("the released daemon runs a job", WAIT_TIMEOUT, || log().contains("start old"));
    let _new = current.start(fleet, "new", &with_slots("new"));
    eventually("the current daemon runs jobs", 2 * WAIT_TIMEOUT, || log().matches("start new").count() >= 15);
    let log = log();
    let holders = log.lines().scan(0, |count, line| {
        *count += if line.starts_with("start") { 1 } else { -1 };
        Some(*count)
    });
    assert_eq!(holders.max(), Some(2), "{log}");
    assert!(log.split_once("start new").unwrap().1.contains("start old"), "{log}");
}
