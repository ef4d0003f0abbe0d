//! Cancelling runs.

use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::daemon::commands::cronlatch;
use crate::daemon::final_output::wait_for_pre_exec_process;
use crate::daemon::jobs::{first_run_holds, first_run_ignores_term, wait_for_beat};
use crate::daemon::stalled_start::StalledStart;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::ledger::Mark;
use crate::support::machine::is_alive;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Far below the 30 s start timeout, which would end a hanging start even if the cancel had no effect.
const CANCEL_BOUND: Duration = Duration::from_secs(8);

/// Waits for the job's first beat and returns the run that wrote it.
fn wait_for_active_run(fleet: &Fleet, database: &Database, job: &str) -> Run {
    let beat = wait_for_beat(fleet, job);
    database.wait_for_run(job, "is running", |run| run.id == beat.run)
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_cancel_from_another_host_stops_the_run_with_sigterm() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &first_run_holds(&fleet, "job"), &[]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let run = wait_for_active_run(&fleet, &database, "job");
    let other = if run.host.as_deref() == Some("a") { "b" } else { "a" };
    let requested_at = Instant::now();
    let answer = cronlatch(&fleet.config_path(other), &["cancel", &run.id, "--reason", "it hangs", "--wait"]);
    let took = requested_at.elapsed();
    assert_eq!((answer.code, answer.stderr.as_str()), (0, ""), "{answer:?}");
    assert!(answer.stdout.contains(&run.id) && answer.stdout.contains("has ended: cancelled by "), "{answer:?}");
    assert!(took < CANCEL_BOUND, "it took {took:?}");
    let ended = database.wait_for_run("job", "is cancelled", |other| other.id == run.id && other.is_final());
    assert_eq!((ended.state.as_str(), ended.signal), ("cancelled", Some(15)), "{ended:#?}");
    let reason = ended.reason.as_deref().unwrap();
    assert!(reason.starts_with("cancelled by ") && reason.ends_with(": it hangs"), "{reason}");
    let host = run.host.as_deref().unwrap();
    fleet[host].wait_for_event("run.stop_asked", |event| event["run"] == run.id.as_str());
    let cancelled = fleet[host].wait_for_event("run.cancelled", |event| event["run"] == run.id.as_str());
    assert_eq!(cancelled["reason"], reason);
    database.wait_for_run("job", "runs again", |next| next.state == "succeeded");
    let answered = || database.rows("requests").iter().all(|request| request["outcome"] == "told");
    eventually("the request is answered", WAIT_TIMEOUT, answered);
    let again = cronlatch(&fleet.config_path(other), &["cancel", &run.id]);
    assert_eq!(again.code, 1, "{again:?}");
    assert!(again.stderr.contains("has already ended (cancelled)"), "{again:?}");
    fleet.ledger().read().assert_locks_held();
}

#[test]
fn a_run_cancelled_before_its_process_starts_executes_nothing() {
    let held = StalledStart::new();
    let requested_at = Instant::now();
    let answer = cronlatch(&held.config(), &["cancel", &held.run.id, "--wait"]);
    assert_eq!(answer.code, 0, "{answer:?}");
    let took = requested_at.elapsed();
    assert!(took < CANCEL_BOUND, "it took {took:?}, so the cancel waited for the start");
    held.executes_nothing();
}

#[test]
fn a_run_whose_preparation_hangs_is_cancelled_and_executes_nothing() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let fifo = fleet.folder().join("fifo");
    nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::from_bits_truncate(0o600)).unwrap();
    let timed = Schedule::new(&fleet, &database).timing(60_000, 2_000, 500);
    let schedule = timed.job("job", NEVER, "touch happened", &[&format!("env_file = {fifo:?}")]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    let run = database.wait_for_run("job", "is claimed", |run| run.state == "claimed");
    wait_for_pre_exec_process(&fleet["a"]);
    let requested_at = Instant::now();
    let answer = cronlatch(&fleet.config_path("a"), &["cancel", &run.id, "--wait"]);
    let took = requested_at.elapsed();
    assert!(answer.code == 0 && took < CANCEL_BOUND, "it took {took:?}: {answer:?}");
    let ended = database.wait_for_run("job", "ends", Run::is_final);
    assert_eq!((ended.state.as_str(), ended.started_at), ("cancelled", None), "{ended:#?}");
    fleet.drain(WAIT_TIMEOUT);
    assert!(!fleet.folder().join("happened").exists());
}

#[test]
fn a_job_name_selects_its_only_active_run() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database)
        .job("job", EVERY_SECOND, &first_run_holds(&fleet, "job"), &["overlap = \"wait\"", "wait_for = \"1h\""])
        .job("each", EVERY_SECOND, "sleep 60", &["run_on = \"every\""]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let config = fleet.config_path("a");
    let run = wait_for_active_run(&fleet, &database, "job");
    database.wait_for_run("job", "waits", |run| run.state == "waiting");
    let answer = cronlatch(&config, &["cancel", "job", "--wait"]);
    assert_eq!(answer.code, 0, "{answer:?}");
    let ended = database.wait_for_run("job", "is cancelled", |other| other.id == run.id && other.is_final());
    assert_eq!(ended.state, "cancelled", "{ended:#?}");

    let on = |host: &str| {
        let is_running_on_host = |run: &Run| run.state == "running" && run.host.as_deref() == Some(host);
        database.wait_for_run("each", &format!("runs on {host}"), is_running_on_host)
    };
    let each = [on("a"), on("b")];
    let answer = cronlatch(&config, &["cancel", "each"]);
    assert_eq!(answer.code, 64, "{answer:?}");
    for run in &each {
        assert!(answer.stderr.contains(&format!("\n  {}  each at ", run.id)), "{answer:?}");
    }
    let answer = cronlatch(&config, &["cancel", &each[1].id[28..], "--wait"]);
    assert_eq!(answer.code, 0, "{answer:?}");
    database.wait_for_run("each", "is cancelled", |run| run.id == each[1].id && run.state == "cancelled");

    let answer = cronlatch(&config, &["cancel", "nobody"]);
    assert!(answer.code == 64 && answer.stderr.contains("no run or job \"nobody\" in the history"), "{answer:?}");
}

#[test]
fn cancelling_a_job_without_an_active_or_waiting_run_fails() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    database.wait_for_run("job", "ends", Run::is_final);
    let answer = cronlatch(&fleet.config_path("a"), &["cancel", "job"]);
    assert!(answer.code == 1 && answer.stderr.contains("job job has no active or waiting run"), "{answer:?}");
}

#[test]
fn a_run_that_ignores_sigterm_is_killed_after_the_grace_period() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).timing(12_000, 2_000, 4_000);
    let schedule = schedule.job("job", EVERY_SECOND, &first_run_ignores_term(&fleet, "job"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    let beat = wait_for_beat(&fleet, "job");
    let answer = cronlatch(&fleet.config_path("a"), &["cancel", &beat.run]);
    assert_eq!(answer.code, 0, "{answer:?}");
    let ended = database.wait_for_run("job", "is killed", |run| run.id == beat.run && run.is_final());
    assert_eq!((ended.state.as_str(), ended.signal), ("cancelled", Some(9)), "{ended:#?}");
    assert!(!is_alive(beat.pid));
    let entries = fleet.ledger().read();
    let term = entries.of_run(&beat.run).find(|entry| entry.mark == Mark::Term).unwrap().at;
    let grace = entries.of_run(&beat.run).last().unwrap().at.saturating_sub(term);
    assert!(grace >= schedule.kill_grace() / 4, "KILL came after {grace:?}");
}

#[test]
fn a_run_is_cancelled_while_its_daemon_drains() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).drain(10 * WAIT_TIMEOUT).job(
        "job",
        EVERY_SECOND,
        &first_run_holds(&fleet, "job"),
        &[],
    );
    fleet.start(&["a"], |host| schedule.on(host));
    let run = wait_for_active_run(&fleet, &database, "job");
    fleet["a"].signal(Signal::TERM);
    fleet["a"].wait_for_event("daemon.draining", |_| true);
    assert_eq!(cronlatch(&fleet.config_path("a"), &["cancel", &run.id]).code, 0);
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
    let ended = database.wait_for_run("job", "is cancelled", |other| other.id == run.id);
    assert_eq!(ended.state, "cancelled", "{ended:#?}");
}

#[test]
fn a_waiting_run_is_cancelled_without_a_daemon() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let shared = "lock = \"shared\"";
    let schedule = Schedule::new(&fleet, &database)
        .job("holder", EVERY_SECOND, &first_run_holds(&fleet, "holder"), &[shared])
        .job("patient", EVERY_SECOND, "true", &[shared, "overlap = \"wait\"", "wait_for = \"60s\""]);
    fleet.start(&["a"], |host| schedule.on(host));
    wait_for_beat(&fleet, "holder");
    let waiting = database.wait_for_run("patient", "waits", |run| run.state == "waiting");
    fleet["a"].kill9();
    let answer = cronlatch(&fleet.config_path("a"), &["cancel", &waiting.id]);
    assert!(answer.code == 0 && answer.stdout.contains("Cancelled waiting run"), "{answer:?}");
    let ended = database.wait_for_run("patient", "ends", |run| run.id == waiting.id);
    assert_eq!(ended.state, "cancelled");
    let requests = database.rows("requests");
    assert!(requests.len() == 1 && !requests[0]["done_at"].is_null(), "nothing is left to a daemon: {requests:?}");
}

#[test]
fn a_unique_id_prefix_selects_a_run() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &first_run_holds(&fleet, "job"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    let run = wait_for_active_run(&fleet, &database, "job");
    database.wait_for_run("job", "is blocked", |run| run.state == "skipped");
    let config = fleet.config_path("a");
    let cancel = |id: &str| cronlatch(&config, &["cancel", id, "--wait"]);
    let whole: &str = &run.id;
    let several = cancel(&whole[..6]);
    assert!(several.code == 64 && several.stderr.contains("several runs"), "{several:?}");
    for unknown in ["ffffffff", &whole[..5], "not-an-id"] {
        let answer = cancel(unknown);
        assert!(answer.code == 64 && answer.stderr.contains("no run"), "{answer:?}");
    }
    let answer = cancel(&whole[..whole.len() - 4]);
    assert!(answer.code == 0 && answer.stdout.contains("has ended: cancelled"), "{answer:?}");
    let shown = cronlatch(&config, &["runs", "show", &whole[..whole.len() - 4], "--json"]).objects();
    assert_eq!(shown[0]["state"], "cancelled");
}
