//! Processes that outlive the main one: their kill is recorded, and the log advises raising `linger` only when a longer
//! one would have helped.

use std::fs;

use super::upgrade::{launch, upgrade};
use crate::support::cli::run_cli;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::WAIT_TIMEOUT;

on_both_databases! {
    a_kill_is_recorded_and_has_the_effect_that_the_job_chooses,
}

const SHORT: &str = "linger = '200ms'";

fn a_kill_is_recorded_and_has_the_effect_that_the_job_chooses(mut fleet: Fleet, database: &Database) {
    let work = "test -e quick || { sleep 600 & }";
    let schedule = Schedule::new(&fleet, database)
        .job("exports", NEVER, "nohup sleep 600 &", &[SHORT])
        .job("times-out", NEVER, "sleep 600 &", &["linger = '1h'", "timeout = '3s'"])
        .job("starts-agent", NEVER, "setsid -w sh -c 'sleep 600 &'", &[SHORT])
        .job("warns", NEVER, work, &[SHORT, "on_background_kill = 'warn'"])
        .job("ignores", NEVER, work, &[SHORT, "on_background_kill = 'ignore'"])
        .job("fails", NEVER, work, &[SHORT, "on_background_kill = 'fail'"])
        .job("finishes", NEVER, "sleep 0.1 &", &["linger = '1m'", "on_background_kill = 'fail'"])
        .job("exits", NEVER, "sleep 600 & exit 3", &[SHORT]);
    fleet.start(&["a"], |host| schedule.on(host));
    let cli = |arguments: &[&str]| run_cli(&fleet.config_path("a"), arguments);
    for (job, state, is_recorded) in [
        ("exports", "failed", true),
        ("times-out", "failed", false),
        ("starts-agent", "succeeded", true),
        ("warns", "succeeded", true),
        ("ignores", "succeeded", true),
        ("fails", "failed", true),
        ("finishes", "succeeded", false),
        ("exits", "failed", false),
    ] {
        fleet.trigger("a", job);
        let run = database.wait_for_run(job, "has ended", Run::is_final);
        let has_kill = run.reason.as_ref().is_some_and(|reason| reason.starts_with("background_killed; "));
        assert_eq!((run.state.as_str(), has_kill), (state, is_recorded), "{job}: {:?}", run.reason);
    }
    assert!(cli(&["runs", "show", "warns"]).stdout.contains("background_killed; "));
    let status = cli(&["status", "--check"]).stdout;
    assert!(status.contains("The last run of fails on a failed"), "{status}");
    for job in ["warns", "starts-agent"] {
        assert!(status.contains(&format!("WARNING: The last run of {job} on a succeeded")), "{status}");
    }
    assert!(!status.contains("ignores"), "{status}");

    fs::write(fleet.folder().join("quick"), "").unwrap();
    assert_eq!(cli(&["trigger", "warns", "--wait"]).code, 0);
    assert!(!cli(&["status", "--check"]).stdout.contains("warns"));
}

#[test]
fn a_kill_that_began_before_an_upgrade_is_recorded() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let work = "trap '' TERM; until test -e go; do sleep 0.1; done &";
    let schedule = Schedule::new(&fleet, &database).timing(180_000, 1_000, 60_000).job("job", NEVER, work, &[SHORT]);
    let daemon = launch(&fleet, "a", &schedule.on("a"));
    fleet.trigger("a", "job");
    daemon.wait_for_event("run.left_behind", |_| true);
    upgrade(&fleet, &daemon);
    fs::write(fleet.folder().join("go"), "").unwrap();
    let run = database.wait_for_run("job", "has ended", Run::is_final);
    assert!(run.reason.as_ref().is_some_and(|reason| reason.starts_with("background_killed")), "{:?}", run.reason);
}

/// Runs a job that exits and leaves a process behind, and returns the warning's message.
fn warning_with(keys: &[&str]) -> String {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "sleep 600 &", keys);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    let event = fleet["a"].wait_for_event("run.left_behind", |_| true);
    fleet.drain(WAIT_TIMEOUT);
    event["message"].as_str().unwrap().to_owned()
}

#[test]
fn an_expired_linger_is_named_as_the_cause() {
    let message = warning_with(&["linger = \"1s\""]);
    assert!(message.contains("Raise `linger`"), "{message}");
}

#[test]
fn a_timeout_is_not_blamed_on_linger() {
    let message = warning_with(&["linger = \"1h\"", "timeout = \"4s\""]);
    assert!(message.contains("when the run was stopped") && !message.contains("linger"), "{message}");
}
