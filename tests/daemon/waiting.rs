//! The commands for runs that wait: `cancel --all`, `pause --wait`, `pause --from` and `why`.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use chrono::{TimeDelta, Utc};

use crate::daemon::jobs::{finish_first_runs, first_run_holds, wait_for_beat};
use crate::support::cli::{command, run_cli};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

on_both_databases! {
    cancel_all_stops_the_active_and_the_waiting_runs,
    cancel_prefers_the_active_run_to_planned_requests,
    a_window_waits_for_the_run_and_holds_the_rest_of_its_chain,
    a_window_waits_for_the_run_of_a_removed_job,
    pause_reports_a_waiting_retry,
    why_names_a_waiting_retry_and_a_blackout,
    why_explains_a_retry_that_keeps_its_lock,
    why_gives_the_present_cause_of_a_wait,
    why_blames_no_retry_that_is_for_another_host,
}

#[track_caller]
pub fn succeeds(fleet: &Fleet, arguments: &[&str]) -> String {
    let output = run_cli(&fleet.config_path("a"), arguments);
    assert_eq!(output.code, 0, "{arguments:?}: {output:?}");
    output.stdout + &output.stderr
}

pub fn reload(fleet: &mut Fleet, host: &str, schedule: &Schedule) {
    fleet.configure(host, &schedule.on(host));
    fleet[host].signal(rustix::process::Signal::HUP);
    eventually("the daemon has reloaded", WAIT_TIMEOUT, || !fleet[host].log().events("daemon.reloaded").is_empty());
}

fn states(database: &Database, job: &str) -> Vec<String> {
    database.runs_of(job).into_iter().map(|run| run.state).collect()
}

/// Waits until `why` gives this cause for a waiting run, and returns its sentence.
#[track_caller]
pub fn wait_for_cause(fleet: &Fleet, job: &str, cause: &str) -> String {
    eventually_some(format!("a run of {job} waits for {cause}"), WAIT_TIMEOUT, || {
        let findings = run_cli(&fleet.config_path("a"), &["why", job, "--json"]).objects();
        let finding = findings.iter().find(|finding| finding["cause"] == cause)?;
        Some(finding["sentence"].as_str().unwrap().to_owned())
    })
}

fn cancel_all_stops_the_active_and_the_waiting_runs(mut fleet: Fleet, database: &Database) {
    let schedule = Schedule::new(&fleet, database).job("job", NEVER, "test -e done || exec sleep 600", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let done = fleet.folder().join("done");
    std::fs::write(&done, "").unwrap();
    for _ in 0..2 {
        succeeds(&fleet, &["start", "job", "--wait"]);
    }
    let finished = database.runs_of("job");
    std::fs::remove_file(done).unwrap();
    succeeds(&fleet, &["start", "job"]);
    database.wait_for_run("job", "is running", |run| run.state == "running");
    for run in &finished {
        succeeds(&fleet, &["rerun", &run.id]);
    }
    eventually("both reruns wait", WAIT_TIMEOUT, || states(database, "job")[3..] == ["waiting", "waiting"]);
    assert!(wait_for_cause(&fleet, "job", "older_run").contains("Waiting behind 1 older run"));
    let findings = run_cli(&fleet.config_path("a"), &["why", "job", "--json"]).objects();
    for finding in findings.iter().filter(|finding| finding["kind"] == "waiting") {
        let released = "reason host claimed_at finished_at holder_run holder_pid forced_by held_since remaining_ms";
        assert!(released.split(' ').all(|field| finding.get(field).is_some()), "{finding}");
    }

    let text = succeeds(&fleet, &["cancel", "job", "--all", "--wait"]);
    assert!(text.contains("Cancelled 2 waiting runs of job job.") && text.contains("has ended: cancelled"), "{text}");
    assert_eq!(states(database, "job")[2..], ["cancelled"; 3]);
    assert_eq!(database.rows("lock_waiters").len(), 0);
    let again = run_cli(&fleet.config_path("a"), &["cancel", "job", "--all"]);
    assert!(again.code != 0 && again.stderr.contains("nothing to cancel"), "{again:?}");
    fleet.drain(WAIT_TIMEOUT);
}

fn cancel_prefers_the_active_run_to_planned_requests(mut fleet: Fleet, database: &Database) {
    let schedule = Schedule::new(&fleet, database).job("job", NEVER, "exec sleep 600", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    database.wait_for_run("job", "is running", |run| run.state == "running");
    for time in ["+1h", "+2h"] {
        succeeds(&fleet, &["trigger", "job", "--at", time]);
    }
    succeeds(&fleet, &["cancel", "job", "--wait"]);
    assert_eq!(states(database, "job"), ["cancelled"]);
    fleet.drain(WAIT_TIMEOUT);
}

fn a_window_waits_for_the_run_and_holds_the_rest_of_its_chain(mut fleet: Fleet, database: &Database) {
    let schedule = Schedule::new(&fleet, database).job("dump", NEVER, &first_run_holds(&fleet, "dump"), &[]);
    let schedule = schedule.bare("upload", "true", &["after = 'dump'"]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "dump");
    wait_for_beat(&fleet, "dump");
    let mut pause = command(&fleet.config_path("a"), &["pause", "--all", "--for", "1h", "--wait"]);
    let mut pause = pause.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    eventually("the window is open", WAIT_TIMEOUT, || succeeds(&fleet, &["jobs"]).contains("paused"));
    assert_eq!(pause.try_wait().unwrap(), None);
    finish_first_runs(&fleet);
    assert!(pause.wait().unwrap().success());
    assert_eq!(states(database, "dump"), ["succeeded"]);

    assert!(wait_for_cause(&fleet, "upload", "pause").contains("Held until the pause ends at "));
    let forecast = run_cli(&fleet.config_path("a"), &["forecast", "upload", "--json"]).objects();
    let field = |name: &str| forecast.iter().filter(|it| it["job"] == "upload").find_map(|it| it.get(name)).unwrap();
    assert_eq!(field("due_at"), field("until"), "{forecast:?}");
    succeeds(&fleet, &["resume", "--window"]);
    database.wait_for_run("upload", "has succeeded", |run| run.state == "succeeded");
    fleet.drain(WAIT_TIMEOUT);
}

fn a_window_waits_for_the_run_of_a_removed_job(mut fleet: Fleet, database: &Database) {
    let without = Schedule::new(&fleet, database).job("other", NEVER, "true", &[]);
    let with = Schedule::new(&fleet, database).job("gone", NEVER, &first_run_holds(&fleet, "gone"), &[]);
    fleet.start(&["a"], |host| with.on(host));
    fleet.trigger("a", "gone");
    wait_for_beat(&fleet, "gone");
    reload(&mut fleet, "a", &without);
    eventually("the removal is registered", WAIT_TIMEOUT, || {
        succeeds(&fleet, &["pause", "--all"]).contains("No host has job gone any more.\n1 run is in progress")
    });
    let mut pause = command(&fleet.config_path("a"), &["pause", "--all", "--wait"]);
    let mut pause = pause.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut notices = BufReader::new(pause.stderr.take().unwrap()).lines();
    assert!(notices.any(|line| line.unwrap().contains("waiting for 1 run to end")));
    finish_first_runs(&fleet);
    assert!(pause.wait().unwrap().success());
    assert_eq!(states(database, "gone"), ["succeeded"]);
    fleet.drain(WAIT_TIMEOUT);
}

fn why_names_a_waiting_retry_and_a_blackout(mut fleet: Fleet, database: &Database) {
    let retries = ["retries = 1", "retry_delay = '1h'", "retry_max_delay = '1h'", "retry_on = 'other_host'"];
    let [from, until] = [-1, 1].map(|days| (Utc::now() + TimeDelta::days(days)).format("%F").to_string());
    let blackout = format!("blackouts = [{{ from = '{from}', until = '{until}' }}]");
    let schedule = Schedule::new(&fleet, database)
        .drain(std::time::Duration::from_secs(1))
        .job("fails", NEVER, "exit 1", &[&retries[..], &["overlap = 'wait'"]].concat())
        .job("long", NEVER, "exec sleep 600", &["on_crash = 'rerun'", &blackout]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "fails");
    wait_for_cause(&fleet, "fails", "delay");
    fleet.trigger("a", "fails");
    assert!(wait_for_cause(&fleet, "fails", "retry").contains("Waiting for the retry of an earlier run"));
    assert!(succeeds(&fleet, &["pause", "--all"]).contains("as missed"));
    succeeds(&fleet, &["resume", "--window"]);
    let text = succeeds(&fleet, &["why", "fails"]);
    assert!(!text.contains("on the waiting retry"), "{text}");

    fleet.trigger("a", "long");
    database.wait_for_run("long", "is running", |run| run.state == "running");
    fleet.drain(WAIT_TIMEOUT);
    assert!(wait_for_cause(&fleet, "long", "blackout").contains("Held until the blackout ends at "));
}

fn why_explains_a_retry_that_keeps_its_lock(mut fleet: Fleet, database: &Database) {
    let keys = ["retries = 1", "retry_delay = '1h'", "retry_max_delay = '1h'"];
    let schedule = Schedule::new(&fleet, database).job("job", NEVER, "exit 1", &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    assert!(wait_for_cause(&fleet, "job", "delay").contains("Host a keeps the lock meanwhile."));
    let time = run_cli(&fleet.config_path("a"), &["runs", "job", "--json"]).objects()[0]["scheduled_at"].clone();
    let text = succeeds(&fleet, &["why", "job", time.as_str().unwrap(), "--json"]);
    assert_eq!(text.matches("because of its retry delay").count(), 1, "{text}");
    fleet.drain(WAIT_TIMEOUT);
}

fn why_blames_no_retry_that_is_for_another_host(mut fleet: Fleet, database: &Database) {
    let retries = ["retries = 1", "retry_delay = '1h'", "retry_max_delay = '1h'", "retry_on = 'other_host'"];
    let schedule = Schedule::new(&fleet, database)
        .job("holder", NEVER, &first_run_holds(&fleet, "holder"), &["lock = 'db'"])
        .job("job", NEVER, "exit 1", &[&retries[..], &["lock = 'db'", "overlap = 'wait'"]].concat());
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    succeeds(&fleet, &["start", "job", "--host", "a"]);
    wait_for_cause(&fleet, "job", "delay");
    fleet.trigger("a", "holder");
    wait_for_beat(&fleet, "holder");
    succeeds(&fleet, &["start", "job", "--host", "b"]);
    assert!(wait_for_cause(&fleet, "job", "lock").contains("holder"));
    succeeds(&fleet, &["cancel", "job", "--all"]);
    finish_first_runs(&fleet);
    fleet.drain(WAIT_TIMEOUT);
}

fn pause_reports_a_waiting_retry(mut fleet: Fleet, database: &Database) {
    let keys = ["retries = 1", "retry_delay = '1h'", "retry_max_delay = '1h'", "retry_on = 'other_host'"];
    let schedule = Schedule::new(&fleet, database).job("job", NEVER, "exit 1", &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    assert!(wait_for_cause(&fleet, "job", "delay").contains("because of its retry delay"));
    let text = succeeds(&fleet, &["pause", "job"]);
    assert!(
        text.contains("1 retry is waiting and will still start.") && text.contains("cronlatch cancel job"),
        "{text}"
    );
    succeeds(&fleet, &["cancel", "job", "--all"]);
    assert_eq!(states(database, "job"), ["failed", "cancelled"]);
    fleet.drain(WAIT_TIMEOUT);
}

fn why_gives_the_present_cause_of_a_wait(mut fleet: Fleet, database: &Database) {
    let schedule = Schedule::new(&fleet, database)
        .job("holder", NEVER, &first_run_holds(&fleet, "holder"), &["lock = 'db'"])
        .job("job", NEVER, "true", &["lock = 'db'", "overlap = 'wait'"]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "holder");
    wait_for_beat(&fleet, "holder");
    succeeds(&fleet, &["start", "job"]);
    assert!(wait_for_cause(&fleet, "job", "lock").contains("holder"));

    succeeds(&fleet, &["hosts", "drain", "a"]);
    eventually("the daemon has noticed", WAIT_TIMEOUT, || {
        fleet.daemons().all(|daemon| !daemon.log().events("host.drained").is_empty())
    });
    finish_first_runs(&fleet);
    database.wait_for_run("holder", "has succeeded", |run| run.state == "succeeded");
    let sentence = wait_for_cause(&fleet, "job", "no_host");
    assert!(sentence.contains("every eligible host is drained (a)") && !sentence.contains("holder"), "{sentence}");
    succeeds(&fleet, &["hosts", "undrain", "a"]);
    database.wait_for_run("job", "has succeeded", |run| run.state == "succeeded");
    fleet.drain(WAIT_TIMEOUT);
}

#[test]
fn a_window_whose_start_has_just_passed_comes_with_the_command_that_opens_it() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let from = (Utc::now() - TimeDelta::minutes(3)).format("%H:%M").to_string();
    let text = succeeds(&fleet, &["pause", "--all", "--from", &from, "--for", "2h"]);
    let advice = text.split_once("To start it now, run `cronlatch ").and_then(|(_, rest)| rest.split_once('`'));
    assert!(!succeeds(&fleet, &["jobs"]).contains("paused"));
    succeeds(&fleet, &Vec::from_iter(advice.expect(&text).0.split(' ')));
    assert!(succeeds(&fleet, &["jobs"]).contains("paused"));
    fleet.drain(WAIT_TIMEOUT);
}

#[test]
fn why_finds_no_trigger_at_a_past_time_of_a_new_schedule() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let with = |fleet: &Fleet, schedule: &str| Schedule::new(fleet, &database).job("job", schedule, "true", &[]);
    let schedule = with(&fleet, NEVER);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let (once, time) = once_in(std::time::Duration::from_secs(1));
    eventually("the time has passed", WAIT_TIMEOUT, || Utc::now() > time + TimeDelta::seconds(1));
    let schedule = with(&fleet, &once);
    reload(&mut fleet, "a", &schedule);
    eventually("the edit is registered", WAIT_TIMEOUT, || !database.rows("job_progress")[0]["edited_at"].is_null());
    for arguments in [&["why", "job", "--json"][..], &["why", "job", &time.to_rfc3339(), "--json"]] {
        let findings = run_cli(&fleet.config_path("a"), arguments).objects();
        assert!(
            !findings.is_empty() && findings.iter().all(|it| it["kind"].as_str().unwrap() != "open"),
            "{findings:?}"
        );
    }
    fleet.drain(WAIT_TIMEOUT);
}
