//! In-place upgrades: the daemon re-executes and keeps its process, runs and locks.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use chrono::{TimeDelta, Utc};
use rustix::process::Signal;
use serde_json::Value;

use crate::daemon::accounting::wait_until_accounted;
use crate::daemon::jobs::{finish_first_runs, first_run_holds, first_run_ignores_term, run_of, short, wait_for_beat};
use crate::daemon::service_manager::Manager;
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::ledger::Mark;
use crate::support::length::is_long;
use crate::support::machine::{is_alive, parent_of};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// Starts a daemon from its own copy of the binary.
pub fn launch(fleet: &Fleet, host: &str, config: &str) -> Daemon {
    launch_with(fleet, host, config, &[])
}

fn launch_with(fleet: &Fleet, host: &str, config: &str, env: &[(&str, &str)]) -> Daemon {
    fleet.configure(host, config);
    fleet.install(host, Path::new(binary()));
    fleet.start_installed(host, env)
}

/// Upgrades a daemon to a new copy of the same binary, and returns the `daemon.upgraded` event.
#[track_caller]
pub fn upgrade(fleet: &Fleet, daemon: &Daemon) -> Value {
    fleet.install(daemon.host(), Path::new(binary()));
    let mark = daemon.log().mark();
    daemon.signal(Signal::USR2);
    daemon.wait_for_event_after(mark, "daemon.upgraded", |_| true)
}

fn lines_of(daemon: &Daemon, run: &str) -> Vec<String> {
    let events = daemon.log().events("run.output").into_iter();
    events.filter(|event| event["run"] == run).map(|event| event["line"].as_str().unwrap().to_owned()).collect()
}

/// Prints numbered lines, each in two writes, until the file `go` exists. Then exits with code 3.
const COUNTS: &str = "i=0; until test -e go; do i=$((i + 1)); printf 'line '; mark beat; sleep 0.005; echo $i; done; \
                      echo last; mark end; exit 3";

#[test]
#[ignore = "needs PostgreSQL"]
fn a_job_keeps_its_lock_and_output_across_upgrades() {
    let fleet = Fleet::new();
    check_job_survives_upgrades(&fleet, &Database::postgres());
}

#[test]
fn a_job_keeps_its_lock_and_output_across_upgrades_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    check_job_survives_upgrades(&fleet, &database);
}

fn check_job_survives_upgrades(fleet: &Fleet, database: &Database) {
    let line = format!("{}; mkdir first || exit 0; mark start; {COUNTS}", fleet.ledger().prelude());
    let schedule = Schedule::new(fleet, database).job("job", EVERY_SECOND, &line, &[]);
    let a = launch(fleet, "a", &schedule.on("a"));
    let running = wait_for_beat(fleet, "job");
    let b = launch(fleet, "b", &schedule.on("b"));
    let before = run_of(database, &running);
    for _ in 0..2 {
        let logged = upgrade(fleet, &a);
        assert_eq!((&logged["runs"], &logged["from"]), (&1.into(), &logged["to"]), "{logged}");
        assert_eq!(logged["instance"], a.log().events("daemon.started")[0]["instance"], "it is the same daemon");
    }
    // Long enough for the lock to expire if it were not renewed.
    stays("it has its lock", 2 * schedule.ttl(), || {
        database.lock("job:job").is_some_and(|lock| lock.token == running.token && lock.expires_at > Utc::now())
    });
    finish_first_runs(fleet);
    let ended = database.wait_for_run("job", "ends", |run| run.id == running.run && run.is_final());
    assert_eq!((ended.state.as_str(), ended.exit_code, ended.token), ("failed", Some(3), before.token));
    assert_eq!((&ended.row["owner"], ended.started_at), (&before.row["owner"], before.started_at.or(ended.started_at)));
    a.wait_for_event("run.failed", |event| event["run"] == *running.run);
    let lines = lines_of(&a, &running.run);
    let (last, counted) = lines.split_last().unwrap();
    let wanted: Vec<_> = (1..=counted.len()).map(|n| format!("line {n}")).collect();
    assert_eq!((last.as_str(), counted), ("last", wanted.as_slice()));
    let tail = ended.row["output_tail"].as_str().unwrap();
    assert!(tail.ends_with(&format!("{}\nlast\n", wanted.last().unwrap())), "{tail}");
    assert_eq!(a.log().events("run.started").iter().filter(|event| event["run"] == *running.run).count(), 1);
    assert!(a.log().events("run.abandoned").is_empty() && b.log().events("run.lost").is_empty());
    assert!(a.log().stray_lines().is_empty(), "{:?}", a.log().stray_lines());
    let shown = fs::read_to_string(format!("/proc/{}/comm", a.pid())).unwrap();
    assert_eq!(shown, "cronlatch\n", "the process name is unchanged");
    fleet.ledger().read().assert_locks_held();
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
fn an_output_file_is_complete_across_an_upgrade() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let line = format!("{}; mkdir first || exit 0; mark start; {COUNTS}", fleet.ledger().prelude());
    let path = fleet.folder().join("{run}.log");
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &line, &[&format!("output = {path:?}")]);
    let a = launch(&fleet, "a", &schedule.on("a"));
    let running = wait_for_beat(&fleet, "job");
    upgrade(&fleet, &a);
    let beats = fleet.ledger().read().of_run(&running.run).count();
    eventually("the job keeps running", WAIT_TIMEOUT, || {
        fleet.ledger().read().of_run(&running.run).count() > beats + 20
    });
    finish_first_runs(&fleet);
    database.wait_for_run("job", "ends", |run| run.id == running.run && run.is_final());
    let written = || fs::read_to_string(fleet.folder().join(format!("{}.log", running.run))).unwrap();
    eventually("it is written to the end", WAIT_TIMEOUT, || written().ends_with("last\n"));
    let written = written();
    let lines: Vec<_> = written.lines().collect();
    let wanted: Vec<_> = (1..lines.len()).map(|n| format!("line {n}")).collect();
    assert_eq!(lines[..lines.len() - 1], wanted);
    assert!(a.log().events("run.output_dropped").is_empty());
}

#[test]
fn an_upgrade_does_not_restart_a_runs_timeout() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let line = first_run_ignores_term(&fleet, "job");
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &line, &["timeout = \"12s\""]);
    let a = launch(&fleet, "a", &schedule.on("a"));
    let running = wait_for_beat(&fleet, "job");
    let started = run_of(&database, &running).claimed_at.unwrap();
    eventually("half of its time is over", WAIT_TIMEOUT, || Utc::now() - started > TimeDelta::seconds(6));
    upgrade(&fleet, &a);
    let ended = database.wait_for_run("job", "is stopped", |run| run.id == running.run && run.is_final());
    assert_eq!((ended.state.as_str(), ended.reason.as_deref(), ended.signal), ("failed", Some("timeout"), Some(9)));
    let took = a.wait_for_event("run.timed_out", |_| true)["duration_ms"].as_u64().unwrap();
    assert!((12_000..18_000).contains(&took), "{took} ms");
    assert!(!is_alive(running.pid));
}

#[test]
fn a_shutdown_after_an_upgrade_drains_and_stops_the_inherited_job() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let line = first_run_ignores_term(&fleet, "job");
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &line, &[]);
    let mut a = launch(&fleet, "a", &schedule.on("a"));
    let running = wait_for_beat(&fleet, "job");
    upgrade(&fleet, &a);
    a.signal(Signal::TERM);
    assert!(a.wait_exit(WAIT_TIMEOUT).success());
    let ended = run_of(&database, &running);
    assert_eq!((ended.state.as_str(), ended.reason.as_deref()), ("cancelled", Some("drained")));
    assert_eq!(fleet.ledger().read().of_run(&running.run).filter(|entry| entry.mark == Mark::Term).count(), 1);
    assert!(!is_alive(running.pid));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_inherited_job_dies_before_its_lock_expires_if_the_daemon_is_killed() {
    let fleet = Fleet::new();
    let database = Database::postgres();
    let prelude = fleet.ledger().prelude();
    let line =
        format!("{prelude}; mark start; if mkdir first; then exec >/dev/null 2>&1; offspring; endure; fi; mark end");
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &line, &[]);
    let mut a = launch(&fleet, "a", &schedule.on("a"));
    let running = wait_for_beat(&fleet, "job");
    upgrade(&fleet, &a);
    let _b = launch(&fleet, "b", &schedule.on("b"));
    a.kill9();
    database.wait_for_run("job", "after the takeover", |run| run.token > Some(running.token));
    assert!(!is_alive(running.pid));
    fleet.ledger().read().assert_locks_held();
}

#[test]
fn orphans_of_the_previous_versions_fork_server_are_killed() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let prelude = fleet.ledger().prelude();
    let line = format!("{prelude}; mark start; if mkdir first; then offspring; endure; fi; mark end");
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &line, &[]);
    let a = launch(&fleet, "a", &schedule.on("a"));
    let running = wait_for_beat(&fleet, "job");
    let pids = || fleet.ledger().read().of_run(&running.run).map(|entry| entry.pid).collect::<BTreeSet<_>>();
    eventually("the job and its child have started", WAIT_TIMEOUT, || pids().len() == 2);
    upgrade(&fleet, &a);
    // The first beat may be the child's, but only the main process marks the start.
    let shim = parent_of(fleet.ledger().read().marked(Mark::Start).find(|entry| entry.run == running.run).unwrap().pid);
    let server = parent_of(shim);
    assert_eq!(parent_of(server), a.pid(), "it is the daemon's child as before");
    for pid in [server, shim] {
        rustix::process::kill_process(rustix::process::Pid::from_raw(pid).unwrap(), Signal::KILL).unwrap();
    }
    eventually("the job's processes are gone", WAIT_TIMEOUT, || pids().iter().all(|pid| !is_alive(*pid)));
    database.wait_for_run("job", "runs again", |run| run.token > Some(running.token) && run.state == "succeeded");
}

#[test]
fn the_previous_versions_fork_server_exits_after_its_last_job() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &first_run_holds(&fleet, "job"), &[]);
    let a = launch(&fleet, "a", &schedule.on("a"));
    let running = wait_for_beat(&fleet, "job");
    let server = parent_of(parent_of(running.pid));
    for _ in 0..2 {
        upgrade(&fleet, &a);
        assert!(is_alive(server));
    }
    finish_first_runs(&fleet);
    database.wait_for_run("job", "ends", |run| run.id == running.run && run.state == "succeeded");
    eventually("it is gone, and reaped", WAIT_TIMEOUT, || !Path::new(&format!("/proc/{server}")).exists());
    assert!(a.log().events("orphans.killed").is_empty());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn repeated_upgrades_neither_lose_nor_duplicate_a_trigger() {
    let fleet = Fleet::new();
    check_repeated_upgrades(&fleet, &Database::postgres());
}

#[test]
fn repeated_upgrades_neither_lose_nor_duplicate_a_trigger_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    check_repeated_upgrades(&fleet, &database);
}

fn check_repeated_upgrades(fleet: &Fleet, database: &Database) {
    const UPGRADES: usize = 6;
    let keys = ["overlap = \"wait\""];
    let schedule = Schedule::new(fleet, database).job("tick", EVERY_SECOND, &short(fleet), &keys).job(
        "long",
        EVERY_SECOND,
        &first_run_holds(fleet, "long"),
        &[],
    );
    let mut a = launch(fleet, "a", &schedule.on("a"));
    wait_for_beat(fleet, "long");
    let first = database.wait_for_run("tick", "runs", |run| run.state == "succeeded").scheduled_at;
    let started_seconds = |upgraded: Value| upgraded["took_ms"].as_u64().unwrap().div_ceil(1_000);
    let delayed: u64 = (0..UPGRADES).map(|_| started_seconds(upgrade(fleet, &a))).sum();
    let until = Utc::now();
    finish_first_runs(fleet);
    database.wait_for_run("tick", "runs", |run| run.scheduled_at > until && run.state == "succeeded");
    // Triggers that are dispatched together are claimed in any order, so earlier ones may still be open.
    wait_until_accounted(database, "tick", until);
    a.signal(Signal::TERM);
    assert!(a.wait_exit(WAIT_TIMEOUT).success());
    let runs = database.runs_of("tick");
    let scheduled_times: BTreeSet<_> = runs.iter().map(|run| run.scheduled_at).collect();
    assert_eq!(scheduled_times.len(), runs.len(), "each scheduled time has one run");
    let mut blocked = 0;
    let mut at = first;
    while at <= until {
        let run = runs.iter().find(|run| run.scheduled_at == at);
        if run.is_some_and(|run| run.is_behind_itself(&runs)) {
            blocked += 1;
        } else {
            assert_eq!(run.map(|run| run.state.as_str()), Some("succeeded"), "{at}: {run:?}");
        }
        at += TimeDelta::seconds(1);
    }
    // When several triggers are due together after a slow upgrade, one runs, one waits and a third is skipped.
    assert!(blocked <= delayed, "the upgrades delayed at most {delayed} triggers: {runs:#?}");
    fleet.ledger().read().assert_each_trigger_ran_once();
    fleet.ledger().read().assert_locks_held();
    assert_eq!(a.log().events("run.missed"), Vec::<Value>::new());
}

#[test]
fn every_trigger_that_is_due_during_a_slow_upgrade_is_claimed() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    // A running `on_failure` command holds up the upgrade while no trigger is dispatched.
    let on_failure = "on_failure = \"touch notifying; until test -e go; do sleep 0.1; done\"";
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]);
    let a = launch(&fleet, "a", &schedule.job("fails", NEVER, "false", &[on_failure]).on("a"));
    database.wait_for_run("tick", "runs", |run| run.state == "succeeded");
    fleet.trigger("a", "fails");
    eventually("the command runs", WAIT_TIMEOUT, || fleet.folder().join("notifying").exists());
    fleet.install("a", Path::new(binary()));
    a.signal(Signal::USR2);
    let newest = || database.runs_of("tick").last().map(|run| run.scheduled_at);
    let is_late = |at| Utc::now() - at > TimeDelta::seconds(7);
    eventually("triggers are overdue", WAIT_TIMEOUT, || newest().is_some_and(is_late));
    finish_first_runs(&fleet);
    let missed = wait_until_accounted(&database, "tick", Utc::now());
    assert!(missed.is_empty(), "{missed:?}");
}

#[test]
fn a_trigger_keeps_waiting_for_a_run_slot_across_an_upgrade() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (once, at) = once_in(Duration::from_secs(5));
    let schedule = Schedule::new(&fleet, &database)
        .job("long", EVERY_SECOND, &first_run_holds(&fleet, "long"), &[])
        .job("late", &once, &short(&fleet), &[]);
    let config = schedule.on("a").replace("[daemon]\n", "[daemon]\nmax_running_jobs = 1\n");
    let a = launch(&fleet, "a", &config);
    let running = wait_for_beat(&fleet, "long");
    eventually("it is due", WAIT_TIMEOUT, || Utc::now() > at + TimeDelta::seconds(1));
    upgrade(&fleet, &a);
    assert!(fleet.ledger().read().marked(Mark::Start).all(|entry| entry.job == "long"), "no run slot is free");
    finish_first_runs(&fleet);
    database.wait_for_run("long", "ends", |run| run.id == running.run && run.state == "succeeded");
    let late = database.wait_for_run("late", "gets a run slot", |run| run.is_final());
    assert_eq!((late.state.as_str(), late.scheduled_at), ("succeeded", at));
}

#[test]
fn a_pending_retry_runs_after_an_upgrade() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (once, _) = once_in(Duration::from_secs(5));
    let line = fleet.ledger().job_then(Duration::ZERO, "test $CRONLATCH_ATTEMPT = 2 || exit 4");
    let keys = ["retries = 1", "retry_delay = \"6s\""];
    let schedule = Schedule::new(&fleet, &database).job("job", &once, &line, &keys);
    let a = launch(&fleet, "a", &schedule.on("a"));
    a.wait_for_event("run.retrying", |_| true);
    upgrade(&fleet, &a);
    let second = database.wait_for_run("job", "is retried", |run| run.attempt == 2 && run.is_final());
    assert_eq!(second.state, "succeeded");
    let first = database.runs_of("job").into_iter().find(|run| run.attempt == 1).unwrap();
    assert_eq!(first.state, "failed");
    assert!(
        second.started_at.unwrap() - first.finished_at.unwrap() > TimeDelta::seconds(4),
        "the retry delay is preserved"
    );
    assert_eq!(database.runs_of("job").len(), 2);
}

#[test]
fn the_service_manager_sees_an_upgrade_as_a_reload_and_not_a_stop() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, &first_run_holds(&fleet, "job"), &[]);
    let manager = Manager::at_path(&fleet);
    let a = launch_with(&fleet, "a", &schedule.on("a"), &[manager.variable()]);
    let ready = manager.wait_for(0, "READY=1");
    fleet.trigger("a", "job");
    wait_for_beat(&fleet, "job");
    manager.wait_for(ready, "STATUS=1 job, 1 running on this host");
    let before = manager.heard().len();
    upgrade(&fleet, &a);
    let reloading = manager.wait_for(before, "RELOADING=1\nMONOTONIC_USEC=");
    manager.wait_for(reloading, "READY=1");
    manager.wait_for(reloading, "STATUS=1 job, 1 running on this host, 1 live daemon");
    assert!(manager.heard().iter().all(|message| !message.starts_with("STOPPING")), "{:?}", manager.heard());
}

#[test]
fn sigterm_is_obeyed_at_any_point_of_an_upgrade() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    let moments: Vec<_> = if is_long() { (0..200).collect() } else { (0..12).collect() };
    for moment in moments {
        let mut a = launch(&fleet, "a", &schedule.on("a"));
        a.signal(Signal::USR2);
        stays("the upgrade is in progress", Duration::from_millis(moment % 40 * 35), || true);
        a.signal(Signal::TERM);
        assert!(a.wait_exit(WAIT_TIMEOUT).success(), "after {moment} steps");
        assert_eq!(a.log().events("daemon.stopped").len(), 1, "after {moment} steps");
    }
}
