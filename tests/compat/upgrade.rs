//! The upgrade from the real binary of the last release: by the documented steps, and by those who have not read them.

use std::collections::BTreeMap;

use chrono::Utc;
use rustix::process::Signal;
use serde_json::Value;

use super::build::Build;
use crate::daemon::accounting::wait_until_accounted;
use crate::daemon::jobs::{finish_first_runs, first_run_holds, short, wait_for_beat};
use crate::support::daemon::Daemon;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::machine::is_alive;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

macro_rules! on_both_databases {
    ($($case:ident),+ $(,)?) => {$(
        mod $case {
            use super::*;

            #[test]
            #[ignore = "needs --long, PostgreSQL and Git"]
            fn on_postgres() {
                $case(&Fleet::new(), &Database::empty_postgres());
            }

            #[test]
            #[ignore = "needs --long and Git"]
            fn on_sqlite() {
                let fleet = Fleet::new();
                $case(&fleet, &Database::empty_sqlite_in(fleet.folder()));
            }
        }
    )+};
}

on_both_databases!(
    the_documented_steps_lose_nothing,
    hosts_can_be_replaced_one_at_a_time,
    usr2_and_migrate_are_refused_while_the_old_daemon_runs,
    a_frozen_old_daemon_writes_nothing_when_it_wakes,
);

/// The local time makes the job's stored schedule depend on the release.
fn ticking(fleet: &Fleet, database: &Database) -> Schedule {
    let keys = [
        "catch_up = 'all'",
        "catch_up_max_runs = 100",
        "overlap = 'wait'",
        "timezone = 'Europe/Berlin'",
        "active_from = 2026-01-01T09:00:00",
    ];
    Schedule::new(fleet, database).timing(12_000, 1_000, 500).job("tick", "*/2 * * * * *", &short(fleet), &keys)
}

fn wait_for_tick(database: &Database, host: &str) {
    let since = Utc::now();
    database.wait_for_run("tick", &format!("succeeds on {host}"), |run| {
        run.scheduled_at > since && run.state == "succeeded" && run.host.as_deref() == Some(host)
    });
}

fn stop(mut daemon: Daemon) {
    daemon.signal(Signal::TERM);
    assert!(daemon.wait_exit(WAIT_TIMEOUT).success());
}

fn schema_version(database: &Database) -> String {
    database.query("SELECT CAST(version AS text) FROM cronlatch_schema").concat()
}

fn assert_every_tick_ran_once(fleet: &Fleet, database: &Database) {
    let until = Utc::now();
    database.wait_for_run("tick", "succeeds", |run| run.scheduled_at > until && run.state == "succeeded");
    eventually("the times of the stop are caught up", WAIT_TIMEOUT, || {
        let ended = database.runs_of("tick").into_iter().filter(|run| run.is_final());
        let mut times = Vec::from_iter(ended.map(|run| run.scheduled_at.timestamp()));
        times.sort_unstable();
        times.windows(2).all(|pair| pair[1] - pair[0] <= 2)
    });
    assert!(database.missed_ranges("tick").is_empty());
    let ledger = fleet.ledger().read();
    ledger.assert_locks_held();
    ledger.assert_each_trigger_ran_once();
    let entries = database.rows("activity");
    assert!(entries.iter().all(|entry| entry["action"] != "changed"), "{entries:#?}");
}

fn the_documented_steps_lose_nothing(fleet: &Fleet, database: &Database) {
    let schedule = ticking(fleet, database);
    let [released, current] = [Build::released(), Build::current()];
    let old = ["a", "b"].map(|host| released.start(fleet, host, &schedule.on(host)));
    wait_for_tick(database, "b");
    let config = fleet.config_path("a");
    current.succeed(&config, "check");
    for (host, daemon) in ["a", "b"].into_iter().zip(old) {
        released.succeed(&config, &format!("hosts drain {host} --wait"));
        stop(daemon);
    }

    current.succeed(&config, "migrate");
    let _new = current.start(fleet, "a", &schedule.on("a"));
    for host in ["a", "b"] {
        current.succeed(&config, &format!("hosts undrain {host}"));
    }
    assert_every_tick_ran_once(fleet, database);
    let status = current.run(&config, "status --check");
    assert!(status.stdout.contains("b is dead"), "the host that has not returned is reported: {status:?}");
}

/// This is what a rollout of containers does, or a user who restarts each host with the new binary.
fn hosts_can_be_replaced_one_at_a_time(fleet: &Fleet, database: &Database) {
    let schedule = ticking(fleet, database);
    let [released, current] = [Build::released(), Build::current()];
    let [old_a, mut old_b] = ["a", "b"].map(|host| released.start(fleet, host, &schedule.on(host)));
    wait_for_tick(database, "a");
    stop(old_a);
    fleet.install("a", &current.binary);
    let new_a = Daemon::start("a", &fleet.config_path("a"));
    let waiting = new_a.wait_for_event("database.not_reached", |_| true);
    assert!(waiting.to_string().contains("may still be running on b."), "{waiting}");
    let since = Utc::now();
    stays("the schema is unchanged", 6 * schedule.heartbeat(), || schema_version(database) == "46");
    database.wait_for_run("tick", "succeeds on b", |run| run.scheduled_at > since && run.state == "succeeded");

    // A daemon that is killed between two runs does not sign off.
    released.succeed(&fleet.config_path("b"), "hosts drain b --wait");
    old_b.kill9();
    new_a.wait_for_event("daemon.started", |_| true);
    assert_every_tick_ran_once(fleet, database);

    let mut restarted = Daemon::from_command("b", &released.command(&fleet.config_path("b"), "daemon"));
    assert_eq!(restarted.wait_exit(WAIT_TIMEOUT).code(), Some(78));
}

fn usr2_and_migrate_are_refused_while_the_old_daemon_runs(fleet: &Fleet, database: &Database) {
    let schedule = ticking(fleet, database).job("long", EVERY_SECOND, &first_run_holds(fleet, "long"), &[]);
    let current = Build::current();
    let old = Build::released().start(fleet, "a", &schedule.on("a"));
    let running = wait_for_beat(fleet, "long");

    fleet.install("a", &current.binary);
    old.signal(Signal::USR2);
    let refusal = old.wait_for_event("daemon.upgrade_refused", |_| true);
    assert!(refusal.to_string().contains("drain all hosts"), "{refusal}");
    let migration = current.run(&fleet.config_path("a"), "migrate");
    assert!(migration.code == 69 && migration.stderr.contains("may still be running on a."), "{migration:?}");

    assert_eq!(schema_version(database), "46");
    assert!(is_alive(running.pid));
    wait_for_tick(database, "a");
    finish_first_runs(fleet);
    database.wait_for_run("long", "succeeds", |run| run.id == running.run && run.state == "succeeded");
    assert!(wait_until_accounted(database, "long", Utc::now()).is_empty());
}

fn a_frozen_old_daemon_writes_nothing_when_it_wakes(fleet: &Fleet, database: &Database) {
    let schedule = ticking(fleet, database).job("long", EVERY_SECOND, &first_run_holds(fleet, "long"), &[]);
    let current = Build::current();
    let old = Build::released().start(fleet, "a", &schedule.on("a"));
    let running = wait_for_beat(fleet, "long");
    wait_for_tick(database, "a");
    database.stop_between_writes(old.pid());
    current.succeed(&fleet.config_path("a"), "migrate");
    assert_eq!(database.lock("job:long").unwrap().token, running.token, "the lock is kept");

    let tables = ["runs", "distributed_locks", "hosts", "host_jobs", "job_progress", "trigger_ranges", "outages"];
    let contents = || -> BTreeMap<&str, Vec<Value>> { tables.map(|table| (table, database.rows(table))).into() };
    let before = contents();
    old.signal(Signal::CONT);
    old.wait_for_event("database.lost", |_| true);
    stays("the old daemon writes nothing", schedule.ttl(), || contents() == before);
    assert!(!is_alive(running.pid), "its job was stopped before the lock expired");

    finish_first_runs(fleet);
    let _new = current.start(fleet, "b", &schedule.on("b"));
    database.wait_for_run("long", "is lost", |run| run.id == running.run && run.state == "lost");
    wait_for_tick(database, "b");
    let ledger = fleet.ledger().read();
    ledger.assert_locks_held();
    ledger.assert_each_trigger_ran_once();
}
