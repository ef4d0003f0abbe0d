//! Jobs that somebody triggers by hand.

use std::process::{Command, Stdio};
use std::thread;

use chrono::{TimeDelta, Utc};
use rustix::process::Signal;

use crate::daemon::commands::cronlatch;
use crate::daemon::jobs::{first_run_holds, let_go, short, wait_for_beat};
use crate::support::answer::Answer;
use crate::support::daemon::BINARY;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::tables::{Database, Run};
use crate::support::wait::{PATIENCE, eventually};

fn by_hand(database: &Database, job: &str) -> Vec<Run> {
    database.runs_of(job).into_iter().filter(|run| run.trigger == "manual").collect()
}

/// Waits until no request is open.
#[track_caller]
fn wait_until_answered(database: &Database) {
    let answered = || database.rows("requests").iter().all(|request| !request["done_at"].is_null());
    eventually("all requests are answered", PATIENCE, answered);
}

fn a_trigger_runs_once_and_is_waited_for(fleet: &mut Fleet, database: &Database) {
    let speaks = format!("echo done; {}", short(fleet));
    let schedule = Schedule::new(fleet, database).job("report", NEVER, &speaks, &[]).job("fails", NEVER, "exit 3", &[]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    let said = cronlatch(&config, &["trigger", "report", "--wait", "--reason", "it was empty"]);
    assert_eq!((said.code, said.stdout.as_str()), (0, "done\n"), "{said:?}");
    let run = &by_hand(database, "report")[0];
    let host = run.host.as_deref().unwrap();
    assert!(said.stderr.contains(&format!("Run {} succeeded on {host}", run.id)), "{said:?}");
    assert_eq!((run.state.as_str(), run.attempt), ("succeeded", 1), "{run:#?}");
    let requested = fleet[host].wait_for_event("run.requested", |event| event["run"] == run.id.as_str());
    assert_eq!(requested["reason"], "it was empty");
    let shown = cronlatch(&config, &["runs", "show", &run.id]).stdout;
    assert!(shown.contains("trigger      manual\nrequested by ") && shown.contains(": it was empty\n"), "{shown}");
    wait_until_answered(database);

    let said = cronlatch(&config, &["start", "fails", "--wait", "--json"]);
    assert_eq!((said.code, said.stderr.as_str()), (1, ""), "{said:?}");
    assert_eq!((&said.objects()[0]["state"], &said.objects()[0]["exit_code"]), (&"failed".into(), &3.into()));
    let said = cronlatch(&config, &["trigger", "fails"]);
    assert!(said.code == 0 && said.stderr.contains("\nRun "), "{said:?}");
    fleet.drain(PATIENCE);
    assert_eq!(database.runs_of("report").len(), 1);
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
fn a_trigger_by_hand_runs_once_and_is_waited_for_on_postgres() {
    a_trigger_runs_once_and_is_waited_for(&mut Fleet::new(), &Database::postgres());
}

#[test]
fn a_trigger_by_hand_runs_once_and_is_waited_for_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    a_trigger_runs_once_and_is_waited_for(&mut fleet, &database);
}

#[test]
fn who_can_not_be_heard_is_told_so_at_once() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("report", NEVER, "true", &[]);
    let bound = schedule.clone().job("elsewhere", NEVER, "true", &["labels = [\"gpu\"]"]);
    let ours = bound.clone().job("off", NEVER, "true", &["enabled = false"]).job("new", NEVER, "true", &[]);
    fleet.start(&["a"], |host| bound.clone().job("off", NEVER, "true", &[]).on(host));
    fleet.wait_until_up();
    fleet.configure("ours", &ours.on("ours"));
    let config = fleet.config_path("ours");
    let refused = |arguments: &[&str], code: i32, parts: &[&str]| {
        let said = cronlatch(&config, arguments);
        assert_eq!((said.code, said.stdout.as_str()), (code, ""), "{said:?}");
        assert!(parts.iter().all(|part| said.stderr.contains(part)), "{said:?}");
    };
    refused(&["trigger", "typo"], 64, &["\"typo\"", "no daemon has ever loaded it"]);
    refused(&["trigger", "new"], 64, &["\"new\"", "start or reload a daemon"]);
    refused(&["trigger", "off"], 64, &["enabled = false"]);
    refused(&["trigger", "elsewhere"], 64, &["labels gpu", "live hosts: a"]);
    refused(&["trigger", "report", "--host", "b"], 64, &["no host \"b\"", "live hosts with this job: a"]);
    // Another's schedule has it no more.
    fleet.start(&["b"], |host| schedule.on(host));
    fleet["b"].wait_for_event("daemon.started", |_| true);
    fleet["a"].kill9();
    let alone =
        || cronlatch(&config, &["status", "--json"]).objects().iter().filter(|o| o["kind"] == "host").count() == 1;
    eventually("a counts as dead", PATIENCE, alone);
    refused(&["trigger", "elsewhere"], 64, &["job elsewhere: no live host has loaded it", "live hosts: b"]);
    fleet["b"].signal(Signal::TERM);
    assert!(fleet["b"].wait_exit(PATIENCE).success());
    refused(&["trigger", "report"], 69, &["no daemon is running"]);
    assert!(database.rows("requests").is_empty());
}

#[test]
fn of_two_triggers_at_once_one_runs_and_the_other_says_who_has_the_lock() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, &first_run_holds(&fleet, "job"), &[]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    let trigger = || {
        let config = config.clone();
        thread::spawn(move || cronlatch(&config, &["trigger", "job", "--wait"]))
    };
    let both = [trigger(), trigger()];
    wait_for_beat(&fleet, "job");
    let held_off = database.wait_for_run("job", "is held off", |run| run.state == "skipped");
    let_go(&fleet);
    let said: Vec<Answer> = both.map(|one| one.join().unwrap()).into();
    let mut codes: Vec<_> = said.iter().map(|said| said.code).collect();
    codes.sort_unstable();
    assert_eq!(codes, [0, 75], "{said:?}");
    let blocker = held_off.blocked_by.as_deref().unwrap();
    assert!(
        said.iter().any(|said| said.stderr.contains(&format!("was skipped (lock_held), blocked by run {blocker}"))),
        "{said:?}"
    );
    assert_eq!(by_hand(&database, "job").len(), 2);
    fleet.ledger().read().assert_locks_held();
}

#[test]
fn a_trigger_outlives_the_death_of_every_daemon_and_a_run_that_died_is_not_run_again() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).timing(16_000, 4_000, 500);
    let schedule = schedule.job("job", NEVER, &first_run_holds(&fleet, "job"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    // Dead, and not known to be for three heartbeats.
    fleet["a"].kill9();
    let waits = {
        let config = config.clone();
        thread::spawn(move || cronlatch(&config, &["trigger", "job", "--wait"]))
    };
    eventually("it is asked for", PATIENCE, || database.rows("requests").len() == 1);
    fleet.launch("a");
    let beat = wait_for_beat(&fleet, "job");
    wait_until_answered(&database);
    fleet["a"].kill9();
    fleet.launch("a");
    let lost = database.wait_for_run("job", "is lost", |run| run.id == beat.run && run.is_final());
    assert_eq!((lost.state.as_str(), lost.trigger.as_str()), ("lost", "manual"), "{lost:#?}");
    let said = waits.join().unwrap();
    assert!(said.code == 1 && said.stderr.contains("was lost"), "{said:?}");
    let again = cronlatch(&config, &["trigger", "job", "--wait"]);
    assert_eq!(again.code, 0, "{again:?}");
    assert_eq!(database.runs_of("job").len(), 2);
}

#[test]
fn a_paused_job_runs_by_hand_only_if_that_is_said() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "true", &[]).job(
        "holder",
        NEVER,
        &first_run_holds(&fleet, "holder"),
        &[],
    );
    let full = |host: &str| schedule.on(host).replacen("[daemon]\n", "[daemon]\nmax_running_jobs = 1\n", 1);
    fleet.start(&["a"], full);
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    let ask = |arguments: &[&str]| cronlatch(&config, arguments);
    let paused = ask(&["pause", "job", "--reason", "the disk is full", "--for", "1h"]);
    assert!(paused.code == 0 && paused.stdout.contains("Job job is paused from ") && paused.stdout.contains("(in 1h)"));
    let refused = ask(&["trigger", "job"]);
    assert_eq!(refused.code, 1, "{refused:?}");
    for part in ["job job: it was paused by ", "(the disk is full)", "resume it", "--even-if-paused"] {
        assert!(refused.stderr.contains(part), "{part}: {refused:?}");
    }
    assert_eq!(ask(&["trigger", "job", "--even-if-paused", "--wait"]).code, 0);
    let resumed = ask(&["resume", "job"]);
    assert!(resumed.stdout.contains("Resumed job job"), "{resumed:?}");
    assert_eq!(ask(&["resume", "job"]).stdout, "Job job is not paused.\n");

    // Paused while it waits for room.
    assert_eq!(ask(&["trigger", "holder"]).code, 0);
    wait_for_beat(&fleet, "holder");
    let waits = ask(&["trigger", "job"]);
    assert!(waits.code == 0 && waits.stdout.contains("No host has claimed the run yet"), "{waits:?}");
    assert_eq!(ask(&["pause", "job"]).code, 0);
    let_go(&fleet);
    let missed = database.wait_for_run("job", "is missed", |run| run.state == "missed");
    assert_eq!((missed.trigger.as_str(), missed.reason.as_deref()), ("manual", Some("paused")), "{missed:#?}");
    wait_until_answered(&database);
    assert_eq!(by_hand(&database, "job").len(), 2);
}

#[test]
fn a_job_of_every_host_is_triggered_on_all_or_on_one() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job("rotate", NEVER, &short(&fleet), &["run_on = \"every\""]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    assert_eq!(cronlatch(&config, &["trigger", "rotate", "--wait"]).code, 0);
    let targets = || by_hand(&database, "rotate").into_iter().map(|run| run.target).collect::<Vec<_>>();
    let mut both = targets();
    both.sort();
    assert_eq!(both, ["a", "b"]);
    assert_eq!(cronlatch(&config, &["trigger", "rotate", "--host", "b", "--wait"]).code, 0);
    assert_eq!(targets().iter().filter(|target| *target == "b").count(), 2);
    assert_eq!(targets().len(), 3);
    fleet.drain(PATIENCE);
}

#[test]
fn pausing_names_what_it_can_not_do() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("one", NEVER, "true", &[]).job("two", NEVER, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    let ask = |arguments: &[&str]| cronlatch(&config, arguments);
    let half = ask(&["pause", "one", "typo"]);
    assert!(half.code == 64 && half.stderr.contains("\"typo\""), "{half:?}");
    assert_eq!(ask(&["resume", "one"]).stdout, "Job one is not paused.\n", "nothing was done by half");
    let over = ask(&["pause", "one", "--until", "2020-01-01T00:00:00Z"]);
    assert!(over.code == 64 && over.stderr.contains("is in the past"), "{over:?}");
    for wrong in [&["pause"][..], &["pause", "one", "--all"], &["pause", "one", "--for", "soon"], &["resume"]] {
        assert_eq!(ask(wrong).code, 64, "{wrong:?}");
    }
    let all = ask(&["pause", "--all"]);
    assert!(all.code == 0 && all.stdout.lines().count() == 2, "{all:?}");
    let all = ask(&["resume", "--all"]);
    assert!(all.code == 0 && all.stdout.lines().count() == 2, "{all:?}");
    assert_eq!(ask(&["resume", "--all"]).stdout, "No jobs are paused.\n");
    let closed =
        Command::new(BINARY).arg("--config").arg(&config).args(["pause", "one"]).stdout(Stdio::null()).status();
    assert!(closed.unwrap().success());
}

#[test]
fn a_trigger_by_hand_of_a_job_that_ticks_meanwhile_is_not_passed_over() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]).job(
        "holder",
        NEVER,
        &first_run_holds(&fleet, "holder"),
        &[],
    );
    let full = |host: &str| schedule.on(host).replacen("[daemon]\n", "[daemon]\nmax_running_jobs = 1\n", 1);
    fleet.start(&["a"], full);
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    assert_eq!(cronlatch(&config, &["trigger", "holder"]).code, 0);
    wait_for_beat(&fleet, "holder");
    assert_eq!(cronlatch(&config, &["trigger", "tick"]).code, 0);
    // Triggers of the schedule that are as late are passed over.
    let late = Utc::now() + TimeDelta::seconds(6);
    eventually("later triggers have come", PATIENCE, || Utc::now() > late);
    let_go(&fleet);
    eventually("it runs", PATIENCE, || by_hand(&database, "tick").iter().any(|run| run.state == "succeeded"));
}
