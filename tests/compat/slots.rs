//! The released daemon uses the name of a lock that has slots on a current daemon.

use std::fs;

use super::build::Build;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
#[ignore = "needs --long"]
fn the_limit_is_kept_on_postgres() {
    share(&Fleet::new(), &Database::postgres());
}

#[test]
#[ignore = "needs --long"]
fn the_limit_is_kept_on_sqlite() {
    let fleet = Fleet::new();
    share(&fleet, &Database::sqlite_in(fleet.folder()));
}

fn share(fleet: &Fleet, database: &Database) {
    let (released, current) = (Build::released(), Build::current());
    let path = fleet.folder().join("log");
    let shell = format!("echo start $CRONLATCH_HOST >> {0}; sleep 0.6; echo end >> {0}", path.display());
    let config = |host: &str| {
        let keys = ["lock = \"db\"", "overlap = \"wait\""];
        let add = |schedule: Schedule, number| schedule.job(&format!("{host}-{number}"), EVERY_SECOND, &shell, &keys);
        (0..3).fold(Schedule::new(fleet, database), add).on(host)
    };
    let log = || fs::read_to_string(&path).unwrap_or_default();
    let _old = released.start(fleet, "old", &config("old"));
    eventually("the released daemon runs a job", WAIT_TIMEOUT, || log().contains("start old"));
    let _new = current.start(fleet, "new", &format!("{}\n[locks.db]\nslots = 2\n", config("new")));
    eventually("the current daemon runs jobs", 2 * WAIT_TIMEOUT, || log().matches("start new").count() >= 15);
    let log = log();
    let holders = log.lines().scan(0, |count, line| {
        *count += if line.starts_with("start") { 1 } else { -1 };
        Some(*count)
    });
    assert_eq!(holders.max(), Some(2), "{log}");
    assert!(log.split_once("start new").unwrap().1.contains("start old"), "{log}");
}
