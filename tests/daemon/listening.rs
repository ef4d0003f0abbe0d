//! Idle hosts poll the database rarely and are woken by notifications.

use std::time::{Duration, Instant};

use crate::daemon::commands::cronlatch;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const HEARTBEAT: Duration = Duration::from_secs(30);

/// Less than the time until an idle host's next poll: it polls once per heartbeat and has only just become idle.
const BEFORE_NEXT_POLL: Duration = Duration::from_secs(12);

/// Lists the daemons' listening sessions, each with the seconds since its last poll.
const LISTENING: &str = "SELECT pid || ' ' || extract(epoch FROM clock_timestamp() - query_start)::integer FROM pg_stat_activity \
    WHERE datname = current_database() AND state = 'idle' AND application_name LIKE '%listening'";

/// Waits until `hosts` hosts have stopped polling every second.
fn wait_until_idle(database: &Database, hosts: usize) {
    let are_idle = || {
        let sessions = database.query(LISTENING);
        let ages = sessions.iter().filter_map(|session| session.split(' ').nth(1)?.parse::<u64>().ok());
        ages.filter(|age| *age >= 3).count() == hosts
    };
    eventually("the hosts are idle", WAIT_TIMEOUT, are_idle);
}

fn schedule(fleet: &Fleet, database: &Database) -> Schedule {
    let heartbeat = u64::try_from(HEARTBEAT.as_millis()).expect("the heartbeat fits in a u64");
    Schedule::new(fleet, database).timing(4 * heartbeat, heartbeat, 500)
}

#[test]
#[ignore = "needs PostgreSQL"]
fn idle_hosts_are_notified_of_a_manual_trigger_and_run_it_once() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = schedule(&fleet, &database).job("report", NEVER, "echo done", &[]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let answer = cronlatch(&fleet.config_path("a"), &["trigger", "report", "--at", "2090-01-01T00:00:00Z"]);
    assert_eq!(answer.code, 0, "a future trigger is accepted and must not keep hosts polling: {answer:?}");
    wait_until_idle(&database, 2);
    let started = Instant::now();
    let answer = cronlatch(&fleet.config_path("a"), &["trigger", "report", "--wait"]);
    assert_eq!((answer.code, answer.stdout.as_str()), (0, "done\n"), "{answer:?}");
    assert!(started.elapsed() < BEFORE_NEXT_POLL, "{:?}", started.elapsed());
    assert_eq!(database.runs_of("report").len(), 1);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_idle_host_is_notified_of_a_run_that_only_it_can_claim() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let go_file = fleet.folder().join("go_on");
    let extract = format!("until [ -e {} ]; do sleep 0.05; done", go_file.display());
    let schedule = schedule(&fleet, &database).job("extract", NEVER, &extract, &["hosts = [\"a\"]"]).bare(
        "load",
        "true",
        &["after = [\"extract\"]", "hosts = [\"b\"]"],
    );
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    wait_until_idle(&database, 2);
    let answer = cronlatch(&fleet.config_path("a"), &["trigger", "extract"]);
    assert_eq!(answer.code, 0, "{answer:?}");
    database.wait_for_run("extract", "starts", |run| run.state == "running");
    // The trigger woke both hosts, and the one that runs the job keeps polling every second.
    wait_until_idle(&database, 1);
    let started = Instant::now();
    std::fs::write(&go_file, "").expect("the directory exists");
    let run = database.wait_for_run("load", "succeeds", |run| run.state == "succeeded");
    assert_eq!(run.host.as_deref(), Some("b"));
    assert!(started.elapsed() < BEFORE_NEXT_POLL, "{:?}", started.elapsed());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_host_whose_listening_session_is_terminated_polls_and_listens_again() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = schedule(&fleet, &database).job("report", NEVER, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    wait_until_idle(&database, 1);
    for session in database.query(LISTENING) {
        let pid = session.split(' ').next().expect("the row starts with a PID");
        database.query(&format!("SELECT pg_terminate_backend({pid})::text"));
    }
    let answer = cronlatch(&fleet.config_path("a"), &["trigger", "report", "--wait"]);
    assert_eq!(answer.code, 0, "{answer:?}");
    wait_until_idle(&database, 1);
    assert!(fleet["a"].log().events("database.lost").is_empty(), "losing one session is not an outage");
}
