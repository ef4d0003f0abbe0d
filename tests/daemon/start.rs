//! Daemon startup with an unreachable, empty or incomplete database, and the SIGUSR1 state report.

use std::time::Duration;

use chrono::{SubsecRound, TimeDelta};
use rustix::process::Signal;

use crate::daemon::jobs::{first_run_holds, short, wait_for_beat};
use crate::support::daemon::Daemon;
use crate::support::database::{Database, parse_timestamp};
use crate::support::fleet::Fleet;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// Long enough for several connection attempts.
const SEVERAL_RETRIES: Duration = Duration::from_secs(3);

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_waits_for_a_database_that_is_down_at_startup_and_logs_once() {
    let mut cluster = Cluster::start();
    let mut fleet = Fleet::new();
    let database = Database::postgres_in(&cluster);
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    cluster.stop(Shutdown::Fast);
    fleet.start(&["a"], |host| schedule.on(host));
    let lost = fleet["a"].wait_for_event("database.not_reached", |_| true);
    assert!(!lost["reason"].as_str().unwrap().is_empty());
    assert_keeps_retrying(&mut fleet["a"]);
    assert!(fleet["a"].log().events("daemon.started").is_empty());

    cluster.start_again();
    fleet.wait_until_up();
    fleet["a"].wait_for_event("database.reached", |_| true);
    assert_eq!(fleet["a"].log().events("database.not_reached").len(), 1);
    database.wait_for_run("tick", "ends", |run| run.state == "succeeded");
    assert_eq!(fleet["a"].log().stray_lines(), Vec::<String>::new());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn sigterm_ends_a_daemon_that_still_waits_for_its_database() {
    let mut cluster = Cluster::start();
    let mut fleet = Fleet::new();
    let database = Database::postgres_in(&cluster);
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    cluster.stop(Shutdown::Fast);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet["a"].wait_for_event("database.not_reached", |_| true);
    fleet["a"].signal(Signal::TERM);
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
    fleet["a"].wait_for_event("daemon.stopped", |_| true);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn concurrent_daemons_create_the_schema_once_on_postgresql() {
    let fleet = Fleet::new();
    start_concurrently(fleet, &Database::empty_postgres());
}

#[test]
fn concurrent_daemons_create_the_schema_once_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    start_concurrently(fleet, &database);
}

fn start_concurrently(mut fleet: Fleet, database: &Database) {
    let hosts = ["a", "b", "c"];
    let schedule = Schedule::new(&fleet, database).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&hosts, |host| schedule.on(host));
    fleet.wait_until_up();
    for host in hosts {
        database
            .wait_for_run("tick", "on each host", |run| run.state == "succeeded" && run.host.as_deref() == Some(host));
        assert!(fleet[host].log().events("database.lost").is_empty());
        let odd: Vec<_> = fleet[host].log().lines().into_iter().filter(|line| line["event"].is_null()).collect();
        assert!(odd.is_empty(), "lines that are no events: {odd:#?}");
    }
    assert_eq!(database.rows("cronlatch_schema").len(), 1);
    fleet.drain(WAIT_TIMEOUT);
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_slow_starting_daemon_claims_the_triggers_due_during_startup() {
    let mut fleet = Fleet::new();
    let database = Database::empty_postgres();
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &["catch_up = \"none\""]);
    fleet.configure("a", &schedule.on("a"));
    assert_eq!(crate::daemon::commands::cronlatch(&fleet.config_path("a"), &["migrate"]).code, 0);
    // Several round trips separate registering the job from starting to schedule. The delay widens that gap to more
    // than the second between two triggers, and well below the five seconds after which a trigger is left to catch-up.
    let proxy = Proxy::to_port(Cluster::shared().port());
    proxy.set(Mode::Delay(Duration::from_millis(25)));
    let schedule = schedule.url(proxy.url(database.url()));
    fleet.start(&["a"], |host| schedule.on(host));
    let known = || database.rows("job_progress").iter().find_map(|row| parse_timestamp(&row["caught_up_through"]));
    eventually("the job is registered", WAIT_TIMEOUT, || known().is_some());
    let registered = known().unwrap();
    let first = registered.trunc_subsecs(0) + TimeDelta::seconds(1);
    let started = parse_timestamp(&fleet["a"].wait_for_event("daemon.started", |_| true)["timestamp"]).unwrap();
    assert!(started - registered > TimeDelta::seconds(1), "increase the delay: {registered} to {started}");
    database.wait_for_run("tick", &format!("at {first}"), |run| run.scheduled_at == first);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_with_manual_migration_waits_for_the_schema() {
    let mut fleet = Fleet::new();
    let database = Database::empty_postgres();
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&["a"], |host| schedule.on(host).replace("[database]\n", "[database]\nmigrate = \"manual\"\n"));
    let lost = fleet["a"].wait_for_event("database.not_reached", |_| true);
    assert!(lost["reason"].as_str().unwrap().contains("cronlatch migrate"), "{lost}");
    assert_keeps_retrying(&mut fleet["a"]);
    assert!(database.rows("runs").is_empty());
    let migrated = crate::daemon::commands::cronlatch(&fleet.config_path("a"), &["migrate"]);
    assert_eq!(migrated.code, 0, "{migrated:?}");
    database.wait_for_run("tick", "ends", |run| run.state == "succeeded");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_builds_a_missing_history_index() {
    let mut fleet = Fleet::new();
    let database = Database::empty_postgres();
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("tick", "ends", |run| run.state == "succeeded");
    let index_is_valid = "SELECT indisvalid::text FROM pg_index WHERE indexrelid = to_regclass('runs_by_creation')";
    eventually("new tables have the index", WAIT_TIMEOUT, || database.query(index_is_valid) == ["true"]);
    database.query("DROP INDEX runs_by_creation");
    fleet.start(&["b"], |host| schedule.on(host));
    eventually("the next daemon has built it", WAIT_TIMEOUT, || database.query(index_is_valid) == ["true"]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn sigusr1_logs_the_daemons_state() {
    let mut fleet = Fleet::new();
    let database = Database::empty_postgres();
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, &first_run_holds(&fleet, "job"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    let running = wait_for_beat(&fleet, "job");
    fleet["a"].signal(Signal::USR1);
    let logged = fleet["a"].wait_for_event("daemon.state", |_| true);
    assert_eq!(
        (&logged["running"], &logged["queued"], &logged["live_hosts"]),
        (&1.into(), &1.into(), &1.into()),
        "{logged}"
    );
    assert_eq!(logged["database"], "reachable");
    assert!(logged["clock_offset_ms"].as_i64().unwrap().abs() < 1_000, "{logged}");
    // The signal has no other effect.
    database.wait_for_run("job", "continues", |run| run.id == running.run && !run.is_final());
}

fn assert_keeps_retrying(daemon: &mut Daemon) {
    stays("the daemon keeps retrying", SEVERAL_RETRIES, || daemon.is_running());
    assert_eq!(daemon.log().events("database.not_reached").len(), 1, "it is logged once");
}
