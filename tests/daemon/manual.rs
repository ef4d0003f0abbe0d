//! Manual triggers.

use std::process::{Command, Stdio};
use std::thread;

use chrono::{TimeDelta, Utc};
use rustix::process::Signal;

use crate::daemon::commands::cronlatch;
use crate::daemon::jobs::{finish_first_runs, first_run_holds, short, wait_for_beat};
use crate::support::daemon::binary;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

fn manual_runs(database: &Database, job: &str) -> Vec<Run> {
    database.runs_of(job).into_iter().filter(|run| run.trigger == "manual").collect()
}

#[track_caller]
fn wait_until_answered(database: &Database) {
    let answered = || database.rows("requests").iter().all(|request| !request["done_at"].is_null());
    eventually("all requests are answered", WAIT_TIMEOUT, answered);
}

fn assert_manual_trigger_runs_once(fleet: &mut Fleet, database: &Database) {
    let script = format!("echo done; {}", short(fleet));
    let schedule = Schedule::new(fleet, database).job("report", NEVER, &script, &[]).job("fails", NEVER, "exit 3", &[]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    let answer = cronlatch(&config, &["trigger", "report", "--wait", "--reason", "it was empty"]);
    assert_eq!((answer.code, answer.stdout.as_str()), (0, "done\n"), "{answer:?}");
    let run = &manual_runs(database, "report")[0];
    let host = run.host.as_deref().unwrap();
    assert!(answer.stderr.contains(&format!("Run {} succeeded on {host}", run.id)), "{answer:?}");
    assert_eq!((run.state.as_str(), run.attempt), ("succeeded", 1), "{run:#?}");
    let requested = fleet[host].wait_for_event("run.requested", |event| event["run"] == run.id.as_str());
    assert_eq!(requested["reason"], "it was empty");
    let shown = cronlatch(&config, &["runs", "show", &run.id]).stdout;
    assert!(shown.contains("trigger      manual\nrequested by ") && shown.contains(": it was empty\n"), "{shown}");
    wait_until_answered(database);

    let answer = cronlatch(&config, &["start", "fails", "--wait", "--json"]);
    assert_eq!((answer.code, answer.stderr.as_str()), (1, ""), "{answer:?}");
    assert_eq!((&answer.objects()[0]["state"], &answer.objects()[0]["exit_code"]), (&"failed".into(), &3.into()));
    let answer = cronlatch(&config, &["trigger", "fails"]);
    assert!(answer.code == 0 && answer.stderr.contains("\nRun "), "{answer:?}");
    fleet.drain(WAIT_TIMEOUT);
    assert_eq!(database.runs_of("report").len(), 1);
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_manual_trigger_runs_once_and_is_waited_for_on_postgres() {
    assert_manual_trigger_runs_once(&mut Fleet::new(), &Database::postgres());
}

#[test]
fn a_manual_trigger_runs_once_and_is_waited_for_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    assert_manual_trigger_runs_once(&mut fleet, &database);
}

#[test]
fn a_trigger_that_no_host_can_run_is_refused_with_the_reason() {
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
        let answer = cronlatch(&config, arguments);
        assert_eq!((answer.code, answer.stdout.as_str()), (code, ""), "{answer:?}");
        assert!(parts.iter().all(|part| answer.stderr.contains(part)), "{answer:?}");
    };
    refused(&["trigger", "typo"], 64, &["\"typo\"", "no daemon has ever loaded it"]);
    refused(&["trigger", "new"], 64, &["\"new\"", "start or reload a daemon"]);
    refused(&["trigger", "off"], 64, &["enabled = false"]);
    refused(&["trigger", "elsewhere"], 64, &["labels gpu", "live hosts: a"]);
    refused(&["trigger", "report", "--host", "b"], 64, &["no host \"b\"", "live hosts with this job: a"]);
    // Host b's configuration does not define `elsewhere`.
    fleet.start(&["b"], |host| schedule.on(host));
    fleet["b"].wait_for_event("daemon.started", |_| true);
    fleet["a"].kill9();
    database.wait_until_dead("a");
    refused(&["trigger", "elsewhere"], 64, &["job elsewhere: no live host has loaded it", "live hosts: b"]);
    fleet["b"].signal(Signal::TERM);
    assert!(fleet["b"].wait_exit(WAIT_TIMEOUT).success());
    refused(&["trigger", "report"], 69, &["no daemon is running"]);
    fleet.configure("ours", &ours.job("broken", "not a schedule", "true", &[]).on("ours"));
    refused(&["trigger", "new"], 64, &["\"new\"", "prevent a reload", "cronlatch check"]);
    assert!(database.rows("requests").is_empty());
}

#[test]
fn a_trigger_for_a_host_that_differs_in_run_on_is_refused_with_the_reason() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database);
    let with = |run_on: &str| schedule.clone().job("job", NEVER, "true", &[&format!("run_on = {run_on:?}")]);
    fleet.start(&["b"], |host| with("one").on(host));
    fleet.wait_until_up();
    fleet.start(&["a"], |host| with("every").on(host));
    fleet.wait_until_up();
    let answer = cronlatch(&fleet.config_path("a"), &["trigger", "job", "--host", "b"]);
    assert_eq!(answer.code, 64, "{answer:?}");
    assert!(answer.stderr.contains("on a, but host \"b\" has no run of its own"), "{answer:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn one_of_two_concurrent_triggers_runs_and_the_other_names_the_lock_holder() {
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
    let blocked = database.wait_for_run("job", "is blocked", |run| run.state == "skipped");
    finish_first_runs(&fleet);
    let answers: Vec<CommandOutput> = both.map(|one| one.join().unwrap()).into();
    let mut codes: Vec<_> = answers.iter().map(|answer| answer.code).collect();
    codes.sort_unstable();
    assert_eq!(codes, [0, 75], "{answers:?}");
    let blocker = blocked.blocked_by.as_deref().unwrap();
    assert!(
        answers
            .iter()
            .any(|answer| answer.stderr.contains(&format!("was skipped (lock_held), blocked by run {blocker}"))),
        "{answers:?}"
    );
    assert_eq!(manual_runs(&database, "job").len(), 2);
    fleet.ledger().read().assert_locks_held();
}

#[test]
fn a_manual_trigger_survives_a_daemon_crash_but_its_lost_run_is_not_rerun() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).timing(16_000, 4_000, 500);
    let schedule = schedule.job("job", NEVER, &first_run_holds(&fleet, "job"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    // The host still counts as alive for three heartbeats.
    fleet["a"].kill9();
    let waiter = {
        let config = config.clone();
        thread::spawn(move || cronlatch(&config, &["trigger", "job", "--wait"]))
    };
    eventually("the request is stored", WAIT_TIMEOUT, || database.rows("requests").len() == 1);
    fleet.launch("a");
    let beat = wait_for_beat(&fleet, "job");
    wait_until_answered(&database);
    fleet["a"].kill9();
    fleet.launch("a");
    let lost = database.wait_for_run("job", "is lost", |run| run.id == beat.run && run.is_final());
    assert_eq!((lost.state.as_str(), lost.trigger.as_str()), ("lost", "manual"), "{lost:#?}");
    let answer = waiter.join().unwrap();
    assert!(answer.code == 1 && answer.stderr.contains("was lost"), "{answer:?}");
    let again = cronlatch(&config, &["trigger", "job", "--wait"]);
    assert_eq!(again.code, 0, "{again:?}");
    assert_eq!(database.runs_of("job").len(), 2);
}

#[test]
fn a_paused_job_runs_manually_only_with_even_if_paused() {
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
    let cli = |arguments: &[&str]| cronlatch(&config, arguments);
    let paused = cli(&["pause", "job", "--reason", "the disk is full", "--for", "1h"]);
    assert!(paused.code == 0 && paused.stdout.contains("Job job is paused from ") && paused.stdout.contains("(in 1h)"));
    let refused = cli(&["trigger", "job"]);
    assert_eq!(refused.code, 1, "{refused:?}");
    for part in ["job job: it was paused by ", "(the disk is full)", "resume it", "--even-if-paused"] {
        assert!(refused.stderr.contains(part), "{part}: {refused:?}");
    }
    assert_eq!(cli(&["trigger", "job", "--even-if-paused", "--wait"]).code, 0);
    let resumed = cli(&["resume", "job"]);
    assert!(resumed.stdout.contains("Resumed job job"), "{resumed:?}");
    assert_eq!(cli(&["resume", "job"]).stdout, "Job job is not paused.\n");

    // Pause the job while it waits for a run slot.
    assert_eq!(cli(&["trigger", "holder"]).code, 0);
    wait_for_beat(&fleet, "holder");
    let queued = cli(&["trigger", "job"]);
    // A full host claims the run and then requeues it. The command returns with whichever state it sees first.
    let is_reported = ["was claimed by a", "is waiting (no_room)"].iter().any(|state| queued.stderr.contains(state));
    assert!(queued.code == 0 && is_reported, "{queued:?}");
    database.wait_for_run("job", "waits", |run| run.state == "waiting" && run.reason.as_deref() == Some("no_room"));
    assert_eq!(cli(&["pause", "job"]).code, 0);
    finish_first_runs(&fleet);
    let missed = database.wait_for_run("job", "is missed", |run| run.state == "missed");
    assert_eq!((missed.trigger.as_str(), missed.reason.as_deref()), ("manual", Some("paused")), "{missed:#?}");
    wait_until_answered(&database);
    assert_eq!(manual_runs(&database, "job").len(), 2);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_every_host_job_is_triggered_on_all_hosts_or_on_one() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job("rotate", NEVER, &short(&fleet), &["run_on = \"every\""]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    assert_eq!(cronlatch(&config, &["trigger", "rotate", "--wait"]).code, 0);
    let targets = || manual_runs(&database, "rotate").into_iter().map(|run| run.target).collect::<Vec<_>>();
    let mut both = targets();
    both.sort();
    assert_eq!(both, ["a", "b"]);
    assert_eq!(cronlatch(&config, &["trigger", "rotate", "--host", "b", "--wait"]).code, 0);
    assert_eq!(targets().iter().filter(|target| *target == "b").count(), 2);
    assert_eq!(targets().len(), 3);
    fleet.drain(WAIT_TIMEOUT);
}

#[test]
fn pause_and_resume_reject_invalid_arguments() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("one", NEVER, "true", &[]).job("two", NEVER, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    let cli = |arguments: &[&str]| cronlatch(&config, arguments);
    let partly_unknown = cli(&["pause", "one", "typo"]);
    assert!(partly_unknown.code == 64 && partly_unknown.stderr.contains("\"typo\""), "{partly_unknown:?}");
    assert_eq!(cli(&["resume", "one"]).stdout, "Job one is not paused.\n", "the command had no partial effect");
    let expired = cli(&["pause", "one", "--until", "2020-01-01T00:00:00Z"]);
    assert!(expired.code == 64 && expired.stderr.contains("is in the past"), "{expired:?}");
    for wrong in [&["pause"][..], &["pause", "one", "--all"], &["pause", "one", "--for", "soon"], &["resume"]] {
        assert_eq!(cli(wrong).code, 64, "{wrong:?}");
    }
    let all = cli(&["pause", "--all"]);
    assert!(all.code == 0 && all.stdout.lines().count() == 2, "{all:?}");
    let all = cli(&["resume", "--all"]);
    assert!(all.code == 0 && all.stdout.lines().count() == 2, "{all:?}");
    assert_eq!(cli(&["resume", "--all"]).stdout, "No jobs are paused.\n");
    let closed =
        Command::new(binary()).arg("--config").arg(&config).args(["pause", "one"]).stdout(Stdio::null()).status();
    assert!(closed.unwrap().success());
}

#[test]
fn a_queued_manual_trigger_is_not_superseded_by_scheduled_triggers() {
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
    // A scheduled trigger that waited this long would be too late to dispatch.
    let late = Utc::now() + TimeDelta::seconds(6);
    eventually("later triggers are due", WAIT_TIMEOUT, || Utc::now() > late);
    finish_first_runs(&fleet);
    eventually("the manual run succeeds", WAIT_TIMEOUT, || {
        manual_runs(&database, "tick").iter().any(|run| run.state == "succeeded")
    });
}
