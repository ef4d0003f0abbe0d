//! `retry_on`, `no_retry_codes`, `prefer_hosts` and `balance` with real daemons.

use std::time::Duration;

use chrono::{TimeDelta, Utc};
use rustix::process::Signal;

use crate::support::cli::run_cli;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

fn start(fleet: &mut Fleet, database: &Database, hosts: &[&str], schedule: &Schedule) {
    fleet.start(hosts, |host| schedule.on(host));
    wait_until_acquainted(fleet, database);
}

/// Waits until each host has had a heartbeat that shows the others.
pub(super) fn wait_until_acquainted(fleet: &Fleet, database: &Database) {
    fleet.wait_until_up();
    let after = Utc::now() + TimeDelta::milliseconds(100);
    let has_beaten = |row: &serde_json::Value| crate::support::database::parse_timestamp(&row["seen_at"]) > Some(after);
    eventually("the hosts know each other", WAIT_TIMEOUT, || database.rows("hosts").iter().all(has_beaten));
}

fn why(fleet: &Fleet, host: &str, run: &Run) -> String {
    let answer = run_cli(&fleet.config_path(host), &["why", &run.job, &run.scheduled_at.to_rfc3339(), "--json"]);
    let is_choice =
        |finding: &&serde_json::Value| finding["kind"] == "host_choice" && finding["run"] == run.id.as_str();
    answer.objects().iter().find(is_choice).map_or_default(|finding| finding["sentence"].to_string())
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_retry_goes_to_a_host_that_has_not_failed_and_falls_back_to_one_that_has() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let keys = ["retries = 2", "retry_delay = \"1s\"", "retry_on = \"other_host\"", "no_retry_codes = [64]"];
    let schedule =
        Schedule::new(&fleet, &database).job("job", NEVER, "exit 1", &keys).job("fatal", NEVER, "exit 64", &keys);
    start(&mut fleet, &database, &["a", "b"], &schedule);
    fleet.trigger("a", "job");
    fleet.trigger("a", "fatal");
    database.wait_for_run("job", "has its last attempt", |run| run.attempt == 3 && run.is_final());

    let mut runs = database.runs_of("job");
    runs.sort_by_key(|run| run.attempt);
    assert_eq!(Vec::from_iter(runs.iter().map(|run| run.state.as_str())), ["failed"; 3]);
    assert_ne!(runs[0].host, runs[1].host);
    assert!(runs[0].token < runs[1].token && runs[1].token < runs[2].token);
    assert!(runs[1].claimed_at.unwrap() - runs[0].finished_at.unwrap() >= TimeDelta::milliseconds(700));
    assert!(why(&fleet, "a", &runs[1]).contains("it had not failed this trigger"));
    assert_eq!(database.runs_of("fatal").len(), 1);

    let host = runs[0].host.as_deref().unwrap();
    fleet[host].wait_for_event("run.retrying", |event| event["run"] == runs[1].id);
    let mut lines = fleet[host].log().lines();
    lines.truncate(lines.iter().position(|event| event["event"] == "run.retrying").unwrap() + 1);
    let log = fleet.folder().join("log");
    std::fs::write(&log, String::from_iter(lines.iter().map(|line| format!("{line}\n")))).unwrap();
    let report =
        run_cli(&fleet.config_path("a"), &["contention", "job:job", "--json", "--from-log", log.to_str().unwrap()]);
    assert_eq!(report.objects()[0].get("holder"), Some(&serde_json::Value::Null), "{report:?}");
}

#[test]
fn a_preferred_host_takes_manual_and_downstream_runs_until_it_is_gone() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let prefers = "prefer_hosts = [\"x\", \"b*\"]";
    let schedule = Schedule::new(&fleet, &database)
        .job("up", NEVER, "true", &["hosts = \"a\""])
        .bare("down", "true", &["after = [\"up\"]", prefers])
        .job("manual", NEVER, "true", &[prefers]);
    start(&mut fleet, &database, &["a", "b"], &schedule);
    ["up", "manual"].into_iter().for_each(|job| fleet.trigger("a", job));
    for job in ["down", "manual"] {
        let run = database.wait_for_run(job, "succeeds", |run| run.state == "succeeded");
        assert_eq!(run.host.as_deref(), Some("b"));
        eventually("`why` explains it", WAIT_TIMEOUT, || {
            why(&fleet, "a", &run).contains("it matches b* in `prefer_hosts`")
        });
    }

    fleet["b"].signal(Signal::KILL);
    fleet.trigger("a", "manual");
    let run = database.wait_for_run("manual", "falls back", |run| run.host.as_deref() == Some("a") && run.is_final());
    eventually("`why` explains it", WAIT_TIMEOUT, || why(&fleet, "a", &run).contains("it is a fallback"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_burst_of_scheduled_runs_evens_out_the_hosts() {
    let (expression, _) = once_in(Duration::from_secs(3));
    check_burst(&format!("schedule = {expression:?}"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_burst_of_downstream_runs_evens_out_the_hosts() {
    check_burst("after = [\"up\"]");
}

/// Host a has four runs when eight more become due.
fn check_burst(when: &str) {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let mut schedule = Schedule::new(&fleet, &database).job("up", NEVER, "true", &[]).drain(Duration::ZERO);
    for number in 0..4 {
        schedule = schedule.job(&format!("busy{number}"), EVERY_SECOND, "sleep 600", &["hosts = \"a\""]);
    }
    for number in 0..8 {
        schedule = schedule.bare(&format!("burst{number}"), "sleep 600", &[when, "balance = \"fewest_runs\""]);
    }
    start(&mut fleet, &database, &["a", "b"], &schedule);
    eventually("host a is busy", WAIT_TIMEOUT, || database.held_locks().len() >= 4);
    fleet.trigger("a", "up");
    let hosts = eventually_some("the burst has started", WAIT_TIMEOUT, || {
        let burst = database.runs().into_iter().filter(|run| run.job.starts_with("burst"));
        Some(Vec::from_iter(burst.filter_map(|run| run.host))).filter(|hosts| hosts.len() == 8)
    });
    let on_idle = hosts.iter().filter(|host| *host == "b").count();
    assert!((5..=7).contains(&on_idle), "{hosts:?}");
}
