//! Retries under the same lease, `success_codes`, and jobs that continue after losing their lease.

use std::fs;

use rustix::process::Signal;

use crate::daemon::commands::cronlatch;
use crate::daemon::jobs::{finish_first_runs, first_run_holds, wait_for_beat};
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::machine::is_alive;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::schedule::{EVERY_SECOND, Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// A script that fails until the file `well` exists.
fn failing_script(fleet: &Fleet) -> String {
    fleet.ledger().job_then(std::time::Duration::ZERO, "test -e well || exit 4")
}

fn attempts_of(database: &Database) -> Vec<Run> {
    let mut runs = database.runs_of("job");
    runs.sort_by_key(|run| run.attempt);
    runs
}

fn wait_for_attempt(database: &Database, attempt: i64, state: &str) -> Run {
    database.wait_for_run("job", &format!("attempt {attempt} is {state}"), |run| {
        run.attempt == attempt && run.state == state
    })
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_failed_run_is_retried_under_the_same_lease_until_it_succeeds() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let (first, _) = once_in(std::time::Duration::from_secs(2));
    let (second, _) = once_in(std::time::Duration::from_secs(4));
    let line = "test $CRONLATCH_ATTEMPT = 3 || exit 4";
    let keys = ["retries = 5", "retry_delay = \"3s\"", "retry_max_delay = \"3s\"", "lock = \"shared\""];
    let other = ["lock = \"shared\"", "overlap = \"wait\""];
    let schedule =
        Schedule::new(&fleet, &database).job("job", &first, line, &keys).job("other", &second, "true", &other);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let last = wait_for_attempt(&database, 3, "succeeded");
    let attempts = attempts_of(&database);
    let states: Vec<_> = attempts.iter().map(|run| (run.attempt, run.state.as_str(), run.trigger.as_str())).collect();
    assert_eq!(states, [(1, "failed", "schedule"), (2, "failed", "retry"), (3, "succeeded", "retry")]);
    assert!(attempts.iter().all(|run| run.token == last.token && run.host == last.host), "one lease: {attempts:#?}");
    assert_eq!((attempts[0].exit_code, attempts[2].exit_code), (Some(4), Some(0)));
    let pause = attempts[1].started_at.unwrap() - attempts[0].finished_at.unwrap();
    assert!(pause >= chrono::TimeDelta::milliseconds(2_100), "it paused {pause}");
    let host = last.host.clone().unwrap();
    let logged = fleet[&*host].wait_for_event("run.retrying", |event| event["attempt"] == 3);
    assert_eq!(logged["run"], last.id.as_str());
    // The waiting job got the lock only after the last attempt.
    let other = database.wait_for_run("other", "runs", |run| run.state == "succeeded");
    assert!(other.token != last.token);
    assert!(other.token > last.token && other.started_at > last.finished_at, "{other:#?}");
    fleet.drain(WAIT_TIMEOUT);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_retry_that_cannot_be_recorded_does_not_block_shutdown() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let (schedule, _) = once_in(std::time::Duration::from_secs(2));
    let line = "touch up; until test -e go; do sleep 0.02; done; exit 4";
    let schedule = Schedule::new(&fleet, &database).job("job", &schedule, line, &["retries = 1"]);
    fleet.start(&["a"], |host| schedule.on(host));
    eventually("it runs", WAIT_TIMEOUT, || fleet.folder().join("up").exists());
    // Break only the retry functions. Other calls, such as renewals, still work.
    let names = database.query("SELECT oid::regprocedure::text FROM pg_proc WHERE proname LIKE 'cronlatch_retry%'");
    for (number, name) in names.iter().enumerate() {
        database.query(&format!("ALTER FUNCTION {name} RENAME TO taken_away_{number}"));
    }
    fs::write(fleet.folder().join("go"), "").unwrap();
    let lock = database.lock("job:job").unwrap();
    let is_renewed = || database.lock("job:job").is_some_and(|now| now.expires_at > lock.expires_at);
    eventually("its lock is renewed", WAIT_TIMEOUT, is_renewed);
    fleet["a"].signal(Signal::TERM);
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
    let attempts = attempts_of(&database);
    assert_eq!((attempts.len(), attempts[0].state.as_str(), attempts[0].exit_code), (1, "failed", Some(4)));
    assert!(database.held_locks().is_empty());
}

#[test]
fn a_pending_retry_can_be_cancelled() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (schedule, _) = once_in(std::time::Duration::from_secs(2));
    let keys = ["retries = 1", "retry_delay = \"60s\""];
    let schedule = Schedule::new(&fleet, &database).job("job", &schedule, &failing_script(&fleet), &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    let waiting = wait_for_attempt(&database, 2, "claimed");
    let config = fleet.config_path("a");
    for arguments in [&["status"][..], &["runs"], &["runs", "show", "job"]] {
        let output = cronlatch(&config, arguments);
        assert!(output.stdout.contains("retry starts in "), "{output:?}");
    }
    let cancel = cronlatch(&config, &["cancel", &waiting.id, "--reason", "enough"]);
    assert_eq!(cancel.code, 0, "{cancel:?}");
    let over = wait_for_attempt(&database, 2, "cancelled");
    assert!(over.reason.unwrap().ends_with(": enough"));
    eventually("the lock is free", WAIT_TIMEOUT, || database.held_locks().is_empty());
    fleet.drain(WAIT_TIMEOUT);
}

#[test]
fn an_exit_code_in_success_codes_is_a_success() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job(
        "job",
        EVERY_SECOND,
        "exit 24",
        &["success_codes = [0, 24]", "retries = 3"],
    );
    fleet.start(&["a"], |host| schedule.on(host));
    let run = database.wait_for_run("job", "ends", |run| run.has_run());
    assert_eq!((run.state.as_str(), run.exit_code), ("succeeded", Some(24)), "{run:#?}");
    fleet.drain(WAIT_TIMEOUT);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_job_that_continues_without_its_lease_survives_and_records_its_result() {
    let mut cluster = Cluster::start();
    let mut fleet = Fleet::new();
    let database = Database::postgres_in(&cluster);
    let line = first_run_holds(&fleet, "job");
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &line, &["on_lease_lost = \"continue\""]);
    fleet.start(&["a"], |host| schedule.on(host));
    let held = wait_for_beat(&fleet, "job");
    cluster.stop(Shutdown::Immediate);
    let late = fleet["a"].wait_for_event("lock.renew_late", |_| true);
    assert!(
        late["message"].as_str().unwrap().contains("its job continues but another holder can take the lock."),
        "{late:#}"
    );
    let over = std::time::Instant::now() + schedule.ttl() + schedule.heartbeat();
    eventually("its lock has expired", WAIT_TIMEOUT, || std::time::Instant::now() >= over);
    assert!(is_alive(held.pid), "it was killed");
    cluster.start_again();
    let lost = fleet["a"].wait_for_event("lock.lost", |_| true);
    let message = lost["message"].as_str().unwrap();
    assert!(message.ends_with("Job job continues without the lock, as `on_lease_lost` specifies."), "{lost:#}");
    assert!(is_alive(held.pid), "it was killed");
    finish_first_runs(&fleet);
    let ended = database.wait_for_run("job", "ends", |run| run.id == held.run && run.state == "succeeded");
    assert_eq!(ended.exit_code, Some(0));
    fleet.drain(WAIT_TIMEOUT);
}
