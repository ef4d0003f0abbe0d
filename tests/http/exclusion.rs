//! HTTP clients, jobs and `cronlatch lock` commands exclude each other.

use std::process::Command;

use crate::http::fixtures::Fixture;
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::EVERY_SECOND;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

fn check_mutual_exclusion(fleet: Fleet, database: Database) {
    let wait_for = format!("while test -e {:?}; do sleep 0.02; done", fleet.folder().join("go-on"));
    let stage = Fixture::with(fleet, database, |schedule| {
        schedule.job("report", EVERY_SECOND, &wait_for, &["lock = \"shared\"", "overlap = \"skip\""])
    });
    let config = stage.fleet.config_path("web-1");
    let taken = || stage.acquire("shared", "deploy", 600).json()["acquired"] == true;
    eventually("the lock is acquired between two runs", WAIT_TIMEOUT, taken);
    // An earlier trigger may have been blocked by a run rather than by the HTTP client.
    stage.database.wait_for_run("report", "is blocked by the HTTP client", |run| {
        run.state == "skipped" && run.claimed_at.is_none() && run.blocked_by.is_none()
    });
    let contended = stage.fleet["web-1"].wait_for_event("lock.contended", |event| event["holder"] == "deploy");
    assert_eq!(contended["lock"], "shared");
    let mut command = Command::new(binary());
    let refused: CommandOutput =
        command.env("CRONLATCH_CONFIG", &config).args(["lock", "shared", "--", "true"]).output().unwrap().into();
    assert!(refused.code == 75 && refused.stderr.contains("deploy"), "{refused:?}");

    std::fs::write(stage.fleet.folder().join("go-on"), "").unwrap();
    assert_eq!(stage.release("shared", "deploy").status, 204);
    let run = stage.database.wait_for_run("report", "is running", |run| run.state == "running");
    let held = stage.acquire("shared", "deploy", 60).json();
    assert_eq!((&held["acquired"], &held["token"]), (&false.into(), &run.token.into()));
    // The displayed part of a run's owner string cannot release or renew the lock.
    let owner = held["owner"].as_str().unwrap();
    assert!(owner.starts_with("web-1/") && owner.split('/').count() == 2, "{owner}");
    assert!(stage.release("shared", owner).problem(403).contains("web-1/"));
    stage.renew("shared", owner, 60).problem(409);
    std::fs::remove_file(stage.fleet.folder().join("go-on")).unwrap();
    stage.database.wait_for_run("report", "ends", |found| found.id == run.id && found.state == "succeeded");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn jobs_commands_and_requests_exclude_each_other_on_postgres() {
    check_mutual_exclusion(Fleet::new(), Database::postgres());
}

#[test]
fn jobs_commands_and_requests_exclude_each_other_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    check_mutual_exclusion(fleet, database);
}
