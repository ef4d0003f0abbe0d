//! An upgrade that can't be leaves everything as it was.

use std::fs;
use std::time::{Duration, Instant};

use chrono::Utc;
use rustix::process::{Pid, Signal, kill_process};

use crate::daemon::jobs::{first_run_endures, first_run_holds, let_go, short, wait_for_beat};
use crate::daemon::upgrade::{launch, upgrade};
use crate::support::asking::ask;
use crate::support::daemon::Daemon;
use crate::support::fleet::Fleet;
use crate::support::ledger::Entry;
use crate::support::machine::{children_of, is_alive, parent_of};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::tables::{Database, Run};
use crate::support::wait::{PATIENCE, eventually, eventually_some};

/// Puts a script in the place of the program.
fn replace_by_script(fleet: &Fleet, text: &str) {
    let script = fleet.folder().join("script");
    fs::write(&script, format!("#!/bin/sh\n{text}\n")).unwrap();
    fleet.install("a", &script);
}

/// Asks for an upgrade, and gives why it is refused.
#[track_caller]
fn refused(daemon: &Daemon) -> String {
    let mark = daemon.log().mark();
    daemon.signal(Signal::USR2);
    let said = daemon.wait_for_event_after(mark, "daemon.upgrade_refused", |_| true);
    said["reason"].as_str().unwrap().to_owned()
}

/// That all goes on: the job under way, and the clock.
#[track_caller]
fn assert_goes_on(fleet: &Fleet, database: &Database, running: &Entry) {
    let last = database.runs_of("tick").into_iter().map(|run| run.scheduled_at).max().unwrap();
    database.wait_for_run("tick", "goes on", |run| run.scheduled_at > last && run.state == "succeeded");
    assert!(is_alive(running.pid));
    let beats = fleet.ledger().read().of_run(&running.run).count();
    let more = || (fleet.ledger().read().of_run(&running.run).count() > beats).then_some(());
    eventually_some("the job beats", PATIENCE, more);
}

/// Pauses a short job and waits for its last run, so that the next upgrade hands over a known number of runs.
#[track_caller]
fn pause(fleet: &Fleet, database: &Database, job: &str) {
    assert_eq!(ask(&fleet.config_path("a"), &["pause", job]).code, 0);
    eventually("the paused job has no active run", PATIENCE, || database.runs_of(job).iter().all(Run::is_final));
}

struct Stage {
    fleet: Fleet,
    database: Database,
    schedule: Schedule,
    daemon: Daemon,
    running: Entry,
}

/// A daemon with a job under way.
fn stage() -> Stage {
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
    Stage { fleet, database, schedule, daemon, running }
}

#[test]
fn a_program_that_is_broken_does_not_take_over_and_a_good_one_does_after_it() {
    let Stage { fleet, database, schedule, daemon, running } = stage();
    replace_by_script(&fleet, "echo starting; echo 'no good' >&2; exit 1");
    let reason = refused(&daemon);
    assert!(
        reason.contains(&fleet.program("a").display().to_string()) && reason.contains("exit code 1: no good"),
        "{reason}"
    );
    assert_goes_on(&fleet, &database, &running);
    fs::remove_file(fleet.program("a")).unwrap();
    assert!(refused(&daemon).contains("No such file"), "a program that is gone");
    fleet.configure("a", &schedule.job("new", EVERY_SECOND, &short(&fleet), &[]).on("a"));
    daemon.signal(Signal::HUP);
    daemon.wait_for_event("daemon.reloaded", |_| true);
    // It passes, and can't be executed: the daemon has let go of all then, and takes it up again, by the newest schedule.
    replace_by_script(&fleet, "exit 0");
    let reason = refused(&daemon);
    let refused_at = Utc::now();
    assert!(reason.contains("cannot execute the new binary"), "{reason}");
    assert_goes_on(&fleet, &database, &running);
    database.wait_for_run("new", "goes on", |run| run.scheduled_at > refused_at && run.state == "succeeded");
    assert!(daemon.log().events("daemon.upgraded").is_empty(), "nobody has taken over");
    pause(&fleet, &database, "tick");
    pause(&fleet, &database, "new");
    assert_eq!(upgrade(&fleet, &daemon)["runs"], 1);
    let_go(&fleet);
    database.wait_for_run("job", "ends", |run| run.id == running.run && run.state == "succeeded");
    fleet.ledger().read().assert_each_trigger_ran_once();
    fleet.ledger().read().assert_locks_held();
}

#[test]
fn a_program_that_hangs_holds_nothing_up_and_a_stop_is_obeyed_meanwhile() {
    let Stage { fleet, database, mut daemon, running, .. } = stage();
    replace_by_script(&fleet, "echo $$ >hangs; exec sleep 600");
    let hangs = || fs::read_to_string(fleet.folder().join("hangs")).ok()?.trim().parse::<i32>().ok();
    daemon.signal(Signal::USR2);
    let first = eventually_some("it hangs", PATIENCE, hangs);
    assert_goes_on(&fleet, &database, &running);
    let mark = daemon.log().mark();
    kill_process(Pid::from_raw(first).unwrap(), Signal::KILL).unwrap();
    let said = daemon.wait_for_event_after(mark, "daemon.upgrade_refused", |_| true);
    assert!(said["reason"].as_str().unwrap().contains("signal 9"), "{said}");
    fs::remove_file(fleet.folder().join("hangs")).unwrap();
    daemon.signal(Signal::USR2);
    let second = eventually_some("it hangs", PATIENCE, hangs);
    daemon.signal(Signal::TERM);
    daemon.wait_for_event("daemon.draining", |_| true);
    let_go(&fleet);
    assert!(daemon.wait_exit(PATIENCE).success());
    assert!(!is_alive(second));
    database.wait_for_run("job", "ends", |run| run.id == running.run && run.state == "succeeded");
}

#[test]
fn what_is_the_running_daemons_own_can_not_change_by_an_upgrade() {
    let Stage { fleet, database, schedule, daemon, running } = stage();
    let other = Database::sqlite_in(&fleet.folder().join("a"));
    for (config, word) in [
        (schedule.clone().url(other.url()).on("a"), "database.url"),
        (schedule.on("other"), "daemon.host"),
        (schedule.on("a").replace("* * * * * *", "61 * * * * *"), "the configuration on disk is invalid"),
    ] {
        fleet.configure("a", &config);
        let reason = refused(&daemon);
        assert!(reason.contains(word), "{word} is missing in: {reason}");
    }
    assert_goes_on(&fleet, &database, &running);
    fleet.configure("a", &schedule.on("a"));
    upgrade(&fleet, &daemon);
}

#[test]
fn what_was_let_go_of_is_taken_up_again_if_not_all_can_be() {
    let Stage { fleet, database, schedule, daemon, running } = stage();
    let path = fleet.folder().join("{job}.log");
    let line = "mkdir stuck || exit 0; echo $$ >stuck/pid; until test -e go; do echo a line that is not short at all; echo >>stuck/n; done";
    let schedule = schedule.job("stuck", EVERY_SECOND, line, &[&format!("output = {path:?}")]);
    fleet.configure("a", &schedule.on("a"));
    daemon.signal(Signal::HUP);
    let pid = || fs::read_to_string(fleet.folder().join("stuck/pid")).ok()?.trim().parse::<i32>().ok();
    let job = eventually_some("it runs", PATIENCE, pid);
    // Whoever writes its file takes nothing any more, and so what reads its output can't come to rest.
    let fork_server = parent_of(parent_of(job));
    let is_writer = |pid: &i32| {
        let mut descriptors = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
        descriptors.any(|fd| fs::read_link(fd.path()).is_ok_and(|file| file.ends_with("stuck.log")))
    };
    let find_writer = || children_of(fork_server).into_iter().flat_map(children_of).find(is_writer);
    let writer = Pid::from_raw(eventually_some("the output file is open", PATIENCE, find_writer)).unwrap();
    kill_process(writer, Signal::STOP).unwrap();
    let (mut seen, mut since) = (0, Instant::now());
    let waits = || {
        let lines = fs::metadata(fleet.folder().join("stuck/n")).map_or(0, |file| file.len());
        if std::mem::replace(&mut seen, lines) != lines {
            since = Instant::now();
        }
        (lines > 0 && since.elapsed() > Duration::from_millis(500)).then_some(())
    };
    eventually_some("it waits for its output to be taken", PATIENCE, waits);
    let reason = refused(&daemon);
    assert!(reason.contains("within 3s"), "{reason}");
    assert_goes_on(&fleet, &database, &running);
    kill_process(writer, Signal::CONT).unwrap();
    pause(&fleet, &database, "tick");
    assert_eq!(upgrade(&fleet, &daemon)["runs"], 2);
    let_go(&fleet);
    for (name, id) in [("job", Some(&running.run)), ("stuck", None)] {
        database.wait_for_run(name, "ends", |run| id.is_none_or(|id| run.id == *id) && run.state == "succeeded");
    }
    fleet.ledger().read().assert_each_trigger_ran_once();
    fleet.ledger().read().assert_locks_held();
}

#[test]
fn a_run_that_is_being_stopped_holds_an_upgrade_up_and_not_for_long() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database)
        .timing(60_000, 5_000, 20_000)
        .job("tick", EVERY_SECOND, &short(&fleet), &[])
        .job("other", EVERY_SECOND, &first_run_holds(&fleet, "other"), &[])
        .job("job", EVERY_SECOND, &first_run_endures(&fleet, "job"), &["timeout = \"2s\""]);
    let daemon = launch(&fleet, "a", &schedule.on("a"));
    let (running, other) = (wait_for_beat(&fleet, "job"), wait_for_beat(&fleet, "other"));
    let told =
        || fleet.ledger().read().of_run(&running.run).any(|entry| entry.mark == crate::support::ledger::Mark::Term);
    eventually_some("it is told to end", PATIENCE, || told().then_some(()));
    let reason = refused(&daemon);
    assert!(reason.contains("1 run still starting, stopping or being recorded"), "{reason}");
    assert_goes_on(&fleet, &database, &other);
    database.wait_for_run("job", "is killed", |run| run.id == running.run && run.is_final());
    upgrade(&fleet, &daemon);
    let_go(&fleet);
    database.wait_for_run("other", "ends", |run| run.id == other.run && run.state == "succeeded");
    assert_eq!(fleet.ledger().read().runs_by_host().len(), 1);
}
