//! Hosts that have nothing to do seldom look at the tables, and hear when they are to.

use std::time::{Duration, Instant};

use crate::daemon::commands::cronlatch;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually};

const HEARTBEAT: Duration = Duration::from_secs(30);

/// By then a host that dozes has not looked by itself: it does so once a heartbeat, and has just begun.
const BY_ITSELF: Duration = Duration::from_secs(12);

/// The sessions over which daemons listen, each with the seconds since its last look.
const LISTENING: &str = "SELECT pid || ' ' || extract(epoch FROM clock_timestamp() - query_start)::integer FROM pg_stat_activity \
    WHERE datname = current_database() AND state = 'idle' AND application_name LIKE '%listening'";

/// No host looks each second any more.
fn wait_until_they_doze(database: &Database, hosts: usize) {
    let doze = || {
        let sessions = database.query(LISTENING);
        let ages = sessions.iter().filter_map(|session| session.split(' ').nth(1)?.parse::<u64>().ok());
        ages.filter(|age| *age >= 3).count() == hosts
    };
    eventually("the hosts doze", PATIENCE, doze);
}

fn schedule(fleet: &Fleet, database: &Database) -> Schedule {
    let heartbeat = u64::try_from(HEARTBEAT.as_millis()).expect("it is short");
    Schedule::new(fleet, database).timing(4 * heartbeat, heartbeat, 500)
}

#[test]
fn hosts_that_doze_hear_a_trigger_by_hand_and_run_it_once() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = schedule(&fleet, &database).job("report", NEVER, "echo done", &[]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let said = cronlatch(&fleet.config_path("a"), &["trigger", "report", "--at", "2090-01-01T00:00:00Z"]);
    assert_eq!(said.code, 0, "what is planned for later keeps nobody awake: {said:?}");
    wait_until_they_doze(&database, 2);
    let begun = Instant::now();
    let said = cronlatch(&fleet.config_path("a"), &["trigger", "report", "--wait"]);
    assert_eq!((said.code, said.stdout.as_str()), (0, "done\n"), "{said:?}");
    assert!(begun.elapsed() < BY_ITSELF, "{:?}", begun.elapsed());
    assert_eq!(database.runs_of("report").len(), 1);
}

#[test]
fn a_host_that_dozes_hears_of_a_run_that_only_it_can_take() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let go_on = fleet.folder().join("go_on");
    let extract = format!("until [ -e {} ]; do sleep 0.05; done", go_on.display());
    let schedule = schedule(&fleet, &database).job("extract", NEVER, &extract, &["hosts = [\"a\"]"]).bare(
        "load",
        "true",
        &["after = [\"extract\"]", "hosts = [\"b\"]"],
    );
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    wait_until_they_doze(&database, 2);
    let said = cronlatch(&fleet.config_path("a"), &["trigger", "extract"]);
    assert_eq!(said.code, 0, "{said:?}");
    database.wait_for_run("extract", "it runs", |run| run.state == "running");
    // That woke both, and the host where it runs looks each second.
    wait_until_they_doze(&database, 1);
    let begun = Instant::now();
    std::fs::write(&go_on, "").expect("the folder is there");
    let run = database.wait_for_run("load", "it has ended", |run| run.state == "succeeded");
    assert_eq!(run.host.as_deref(), Some("b"));
    assert!(begun.elapsed() < BY_ITSELF, "{:?}", begun.elapsed());
}

#[test]
fn a_host_whose_listening_was_ended_looks_each_second_and_listens_again() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = schedule(&fleet, &database).job("report", NEVER, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    wait_until_they_doze(&database, 1);
    for session in database.query(LISTENING) {
        let pid = session.split(' ').next().expect("a process");
        database.query(&format!("SELECT pg_terminate_backend({pid})::text"));
    }
    let said = cronlatch(&fleet.config_path("a"), &["trigger", "report", "--wait"]);
    assert_eq!(said.code, 0, "{said:?}");
    wait_until_they_doze(&database, 1);
    assert!(fleet["a"].log().events("database.lost").is_empty(), "a session is not the database");
}
