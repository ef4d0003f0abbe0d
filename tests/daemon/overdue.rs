//! `alert_if_no_success`: one host sends one notification each time a job becomes overdue.

use std::fs;
use std::time::Duration;

use serde_json::Value;

use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// Longer than the alert threshold of these jobs and the interval between overdue checks.
const QUIET_PERIOD: Duration = Duration::from_secs(5);

/// Returns the notifications delivered so far, which are stored as one JSON object per line.
fn notifications(fleet: &Fleet) -> Vec<Value> {
    let text = fs::read_to_string(fleet.folder().join("told")).unwrap_or_default();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn events(fleet: &Fleet, name: &str) -> usize {
    fleet.daemons().map(|daemon| daemon.log().events(name).len()).sum()
}

fn an_overdue_job_is_notified_once(fleet: &mut Fleet, database: &Database) {
    let keys = ["alert_if_no_success = \"3s\"", "on_failure = \"cat >> told\"", "on_recovery = \"cat >> told\""];
    let schedule = Schedule::new(fleet, database).job("backup", NEVER, "test -e well", &keys);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    eventually("the job is notified as overdue", WAIT_TIMEOUT, || !notifications(fleet).is_empty());
    let alert = &notifications(fleet)[0];
    assert_eq!((&alert["event"], &alert["job"]), (&"overdue".into(), &"backup".into()), "{alert}");
    assert!(alert["last_success_at"].is_null() && alert["silent_since"].is_string(), "{alert}");
    assert!(alert["reason"].as_str().unwrap().contains("alert_if_no_success is 3s"), "{alert}");
    // A failure is notified as usual, and the job stays overdue.
    assert_eq!(run_cli(&config, &["trigger", "backup", "--wait"]).code, 1);
    eventually("the failure is notified", WAIT_TIMEOUT, || notifications(fleet).len() == 2);
    assert_eq!(notifications(fleet)[1]["event"], "failure");

    // Restarted daemons know that the alert was already sent.
    fleet.drain_and_keep(WAIT_TIMEOUT);
    assert_eq!(events(fleet, "job.overdue"), 1);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    stays("no notification is repeated", QUIET_PERIOD, || {
        notifications(fleet).len() == 2 && events(fleet, "job.overdue") == 0
    });

    fs::write(fleet.folder().join("well"), "").unwrap();
    assert_eq!(run_cli(&config, &["trigger", "backup", "--wait"]).code, 0);
    eventually("the recovery is logged", WAIT_TIMEOUT, || events(fleet, "job.recovered") == 1);
    eventually("the job is notified as overdue again", WAIT_TIMEOUT, || notifications(fleet).len() >= 4);
    let notified_events: Vec<_> = notifications(fleet).iter().map(|notice| notice["event"].clone()).collect();
    // One recovery notification covers both the failure and the overdue alert.
    assert_eq!(notified_events, ["overdue", "failure", "recovery", "overdue"]);
    assert!(notifications(fleet)[3]["last_success_at"].is_string());
    fleet.drain(WAIT_TIMEOUT);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_overdue_job_is_notified_once_across_hosts_and_restarts_on_postgres() {
    an_overdue_job_is_notified_once(&mut Fleet::new(), &Database::postgres());
}

#[test]
fn an_overdue_job_is_notified_once_across_hosts_and_restarts_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    an_overdue_job_is_notified_once(&mut fleet, &database);
}

#[test]
fn paused_and_disabled_jobs_are_not_overdue() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let key = "alert_if_no_success = \"3s\"";
    let schedule = Schedule::new(&fleet, &database)
        .job("paused", NEVER, "true", &[key])
        .job("off", NEVER, "true", &[key, "enabled = false"])
        .job("watched", NEVER, "true", &[key]);
    fleet.configure("a", &schedule.on("a"));
    fleet.launch("a");
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    assert_eq!(run_cli(&config, &["pause", "paused"]).code, 0);
    fleet["a"].wait_for_event("job.overdue", |event| event["job"] == "watched");
    stays("the other jobs are not overdue", QUIET_PERIOD, || fleet["a"].log().events("job.overdue").len() == 1);
    assert_eq!(run_cli(&config, &["resume", "paused"]).code, 0);
    fleet["a"].wait_for_event("job.overdue", |event| event["job"] == "paused");
}
