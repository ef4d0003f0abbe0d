//! A refused or failed upgrade leaves the daemon and its runs unchanged.

use std::fs;
use std::time::{Duration, Instant};

use chrono::Utc;
use rustix::process::{Pid, Signal, kill_process};

use crate::daemon::jobs::{finish_first_runs, first_run_holds, first_run_ignores_term, short, wait_for_beat};
use crate::daemon::upgrade::{launch, upgrade};
use crate::support::cli::run_cli;
use crate::support::daemon::Daemon;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::ledger::Entry;
use crate::support::machine::{children_of, is_alive, parent_of};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

/// Replaces the daemon's binary with a shell script.
fn replace_by_script(fleet: &Fleet, text: &str) {
    let script = fleet.folder().join("script");
    fs::write(&script, format!("#!/bin/sh\n{text}\n")).unwrap();
    fleet.install("a", &script);
}

/// Requests an upgrade and returns the reason why it was refused.
#[track_caller]
fn refusal_reason(daemon: &Daemon) -> String {
    let mark = daemon.log().mark();
    daemon.signal(Signal::USR2);
    let logged = daemon.wait_for_event_after(mark, "daemon.upgrade_refused", |_| true);
    logged["reason"].as_str().unwrap().to_owned()
}

/// Asserts that the running job is still alive and that scheduling continues.
#[track_caller]
fn assert_still_running(fleet: &Fleet, database: &Database, running: &Entry) {
    let last = database.runs_of("tick").into_iter().map(|run| run.scheduled_at).max().unwrap();
    database.wait_for_run("tick", "continues", |run| run.scheduled_at > last && run.state == "succeeded");
    assert!(is_alive(running.pid));
    let beats = fleet.ledger().read().of_run(&running.run).count();
    let more = || (fleet.ledger().read().of_run(&running.run).count() > beats).then_some(());
    eventually_some("the job writes another beat", WAIT_TIMEOUT, more);
}

/// Pauses a short job and waits for its last run, so that the next upgrade hands over a known number of runs.
#[track_caller]
fn pause(fleet: &Fleet, database: &Database, job: &str) {
    assert_eq!(run_cli(&fleet.config_path("a"), &["pause", job]).code, 0);
    eventually("the paused job has no active run", WAIT_TIMEOUT, || database.runs_of(job).iter().all(Run::is_final));
}

struct Fixture {
    fleet: Fleet,
    database: Database,
    schedule: Schedule,
    daemon: Daemon,
    running: Entry,
}

/// Starts a daemon and waits until it has a running job.
fn fixture() -> Fixture {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &[]).job(
        "job",
        EVERY_SECOND,
        &first_run_holds(&fleet, "job"),
        &[],
    );
    let daemon = launch(&fleet, "a", &schedule.on("a"));
    let running = wait_for_beat(&fleet, "job");
    database.wait_for_run("tick", "runs", |run| run.state == "succeeded");
    Fixture { fleet, database, schedule, daemon, running }
}

#[test]
fn a_broken_binary_is_refused_and_a_later_upgrade_succeeds() {
    let Fixture { fleet, database, schedule, daemon, running } = fixture();
    replace_by_script(&fleet, "echo starting; echo 'no good' >&2; exit 1");
    let reason = refusal_reason(&daemon);
    assert!(
        reason.contains(&fleet.program("a").display().to_string()) && reason.contains("exit code 1: no good"),
        "{reason}"
    );
    assert_still_running(&fleet, &database, &running);
    fs::remove_file(fleet.program("a")).unwrap();
    assert!(refusal_reason(&daemon).contains("No such file"), "a program that is gone");
    fleet.configure("a", &schedule.job("new", EVERY_SECOND, &short(&fleet), &[]).on("a"));
    daemon.signal(Signal::HUP);
    daemon.wait_for_event("daemon.reloaded", |_| true);
    // This script passes the check but cannot be executed. By then the daemon has detached its runs, so it must resume
    // them and continue with the reloaded schedule.
    replace_by_script(&fleet, "exit 0");
    let reason = refusal_reason(&daemon);
    let refused_at = Utc::now();
    assert!(reason.contains("cannot execute the new binary"), "{reason}");
    assert_still_running(&fleet, &database, &running);
    database.wait_for_run("new", "continues", |run| run.scheduled_at > refused_at && run.state == "succeeded");
    assert!(daemon.log().events("daemon.upgraded").is_empty(), "no upgrade has completed");
    pause(&fleet, &database, "tick");
    pause(&fleet, &database, "new");
    assert_eq!(upgrade(&fleet, &daemon)["runs"], 1);
    finish_first_runs(&fleet);
    database.wait_for_run("job", "ends", |run| run.id == running.run && run.state == "succeeded");
    fleet.ledger().read().assert_each_trigger_ran_once();
    fleet.ledger().read().assert_locks_held();
}

#[test]
fn a_hanging_binary_blocks_neither_runs_nor_shutdown() {
    let Fixture { fleet, database, mut daemon, running, .. } = fixture();
    replace_by_script(&fleet, "echo $$ >hangs; exec sleep 600");
    let hangs = || fs::read_to_string(fleet.folder().join("hangs")).ok()?.trim().parse::<i32>().ok();
    daemon.signal(Signal::USR2);
    let first = eventually_some("the new binary hangs", WAIT_TIMEOUT, hangs);
    assert_still_running(&fleet, &database, &running);
    let mark = daemon.log().mark();
    kill_process(Pid::from_raw(first).unwrap(), Signal::KILL).unwrap();
    let logged = daemon.wait_for_event_after(mark, "daemon.upgrade_refused", |_| true);
    assert!(logged["reason"].as_str().unwrap().contains("signal 9"), "{logged}");
    fs::remove_file(fleet.folder().join("hangs")).unwrap();
    daemon.signal(Signal::USR2);
    let second = eventually_some("the new binary hangs", WAIT_TIMEOUT, hangs);
    daemon.signal(Signal::TERM);
    daemon.wait_for_event("daemon.draining", |_| true);
    finish_first_runs(&fleet);
    assert!(daemon.wait_exit(WAIT_TIMEOUT).success());
    assert!(!is_alive(second));
    database.wait_for_run("job", "ends", |run| run.id == running.run && run.state == "succeeded");
}

#[test]
fn an_upgrade_is_refused_if_the_config_is_invalid_or_changes_database_or_host() {
    let Fixture { fleet, database, schedule, daemon, running } = fixture();
    let other = Database::empty_sqlite_in(&fleet.folder().join("a"));
    for (config, expected) in [
        (schedule.clone().url(other.url()).on("a"), "database.url"),
        (schedule.on("other"), "daemon.host"),
        (schedule.on("a").replace("* * * * * *", "61 * * * * *"), "the configuration on disk is invalid"),
    ] {
        fleet.configure("a", &config);
        let reason = refusal_reason(&daemon);
        assert!(reason.contains(expected), "{expected} is missing in: {reason}");
    }
    assert_still_running(&fleet, &database, &running);
    fleet.configure("a", &schedule.on("a"));
    upgrade(&fleet, &daemon);
}

#[test]
fn detached_runs_are_resumed_if_another_run_cannot_be_detached() {
    let Fixture { fleet, database, schedule, daemon, running } = fixture();
    let path = fleet.folder().join("{job}.log");
    let line = "mkdir stuck || exit 0; echo $$ >stuck/pid; until test -e go; do echo a line that is not short at all; echo >>stuck/n; done";
    let schedule = schedule.job("stuck", EVERY_SECOND, line, &[&format!("output = {path:?}")]);
    fleet.configure("a", &schedule.on("a"));
    daemon.signal(Signal::HUP);
    let pid = || fs::read_to_string(fleet.folder().join("stuck/pid")).ok()?.trim().parse::<i32>().ok();
    let job = eventually_some("it runs", WAIT_TIMEOUT, pid);
    // Stop the process that writes the output file, so that the output reader blocks and cannot quiesce.
    let fork_server = parent_of(parent_of(job));
    let is_writer = |pid: &i32| {
        let mut descriptors = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
        descriptors.any(|fd| fs::read_link(fd.path()).is_ok_and(|file| file.ends_with("stuck.log")))
    };
    let find_writer = || children_of(fork_server).into_iter().flat_map(children_of).find(is_writer);
    let writer = Pid::from_raw(eventually_some("the output file is open", WAIT_TIMEOUT, find_writer)).unwrap();
    kill_process(writer, Signal::STOP).unwrap();
    let (mut seen, mut since) = (0, Instant::now());
    let waits = || {
        let lines = fs::metadata(fleet.folder().join("stuck/n")).map_or(0, |file| file.len());
        if std::mem::replace(&mut seen, lines) != lines {
            since = Instant::now();
        }
        (lines > 0 && since.elapsed() > Duration::from_millis(500)).then_some(())
    };
    eventually_some("the job blocks on its output", WAIT_TIMEOUT, waits);
    let reason = refusal_reason(&daemon);
    assert!(reason.contains("within 3s"), "{reason}");
    assert_still_running(&fleet, &database, &running);
    kill_process(writer, Signal::CONT).unwrap();
    pause(&fleet, &database, "tick");
    assert_eq!(upgrade(&fleet, &daemon)["runs"], 2);
    finish_first_runs(&fleet);
    for (name, id) in [("job", Some(&running.run)), ("stuck", None)] {
        database.wait_for_run(name, "ends", |run| id.is_none_or(|id| run.id == *id) && run.state == "succeeded");
    }
    fleet.ledger().read().assert_each_trigger_ran_once();
    fleet.ledger().read().assert_locks_held();
}

#[test]
fn an_upgrade_is_refused_while_a_run_is_being_stopped() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database)
        .timing(60_000, 5_000, 20_000)
        .job("tick", EVERY_SECOND, &short(&fleet), &[])
        .job("other", EVERY_SECOND, &first_run_holds(&fleet, "other"), &[])
        .job("job", EVERY_SECOND, &first_run_ignores_term(&fleet, "job"), &["timeout = \"2s\""]);
    let daemon = launch(&fleet, "a", &schedule.on("a"));
    let (running, other) = (wait_for_beat(&fleet, "job"), wait_for_beat(&fleet, "other"));
    let got_term =
        || fleet.ledger().read().of_run(&running.run).any(|entry| entry.mark == crate::support::ledger::Mark::Term);
    eventually_some("the job has received SIGTERM", WAIT_TIMEOUT, || got_term().then_some(()));
    let reason = refusal_reason(&daemon);
    assert!(reason.contains("1 run still starting, stopping or being recorded"), "{reason}");
    assert_still_running(&fleet, &database, &other);
    database.wait_for_run("job", "is killed", |run| run.id == running.run && run.is_final());
    upgrade(&fleet, &daemon);
    finish_first_runs(&fleet);
    database.wait_for_run("other", "ends", |run| run.id == other.run && run.state == "succeeded");
    assert_eq!(fleet.ledger().read().runs_by_host().len(), 1);
}
