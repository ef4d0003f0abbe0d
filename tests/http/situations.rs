//! The commands, their JSON and the pages tell the same story about a run.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use rustix::process::Signal;

use crate::http::browser::Browser;
use crate::http::fixtures::Fixture;
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

fn start(jobs: impl FnOnce(Schedule) -> Schedule) -> Fixture {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    Fixture::with(fleet, database, jobs)
}

fn output(fleet: &Fleet, command: &str) -> String {
    let output = run_cli(&fleet.config_path("web-1"), &Vec::from_iter(command.split(' ')));
    output.stdout + &output.stderr
}

#[track_caller]
fn assert_says(fleet: &Fleet, command: &str, text: &str) {
    let output = output(fleet, command);
    assert!(output.contains(text), "`{command}` lacks {text:?}:\n{output}");
}

#[test]
fn a_run_on_a_dead_host_is_explained_before_and_after_its_loss() {
    let mut stage = start(|schedule| schedule.job("backup", NEVER, "exec sleep 600", &[]));
    stage.fleet.trigger("web-1", "backup");
    stage.database.wait_for_run("backup", "runs", |run| run.state == "running");
    assert_says(&stage.fleet, "why backup", "No trigger of backup was late");
    stage.fleet["web-1"].kill9();
    stage.database.wait_until_dead("web-1");
    for command in ["status", "runs", "runs show backup", "jobs", "jobs backup"] {
        assert_says(&stage.fleet, command, "host dead");
        assert_says(&stage.fleet, &format!("{command} --json"), "\"host_dead\": true");
        assert_says(&stage.fleet, &format!("{command} --json"), "\"state\": \"running\"");
    }
    assert_says(&stage.fleet, "why backup", "its host is dead: its daemon was last seen");
    stage.fleet.launch("web-1");
    stage.database.wait_for_run("backup", "is lost", |run| run.state == "lost");
    assert_says(&stage.fleet, "why backup", "and was lost");
}

#[test]
fn a_declined_trigger_shows_when_it_gives_up() {
    let jobs =
        |schedule: Schedule| schedule.job("job", NEVER, "exit 75", &["decline_codes = [75]", "start_deadline = '10m'"]);
    let mut stage = start(jobs);
    stage.fleet.configure("web-2", &jobs(Schedule::new(&stage.fleet, &stage.database)).on("web-2"));
    stage.fleet.launch("web-2");
    stage.fleet.wait_until_up();
    output(&stage.fleet, "hosts drain web-2");
    stage.fleet.trigger("web-1", "job");
    let run = stage.database.wait_for_run("job", "waits", |run| run.state == "waiting" && run.attempt == 2).id;
    let row = stage.database.rows("runs").into_iter().find(|row| row["state"] == "waiting").unwrap();
    let deadline = row["created_at"].as_str().unwrap().parse::<DateTime<Utc>>().unwrap() + TimeDelta::minutes(10);
    let exact = &deadline.format("%FT%T").to_string();
    assert_says(&stage.fleet, &format!("runs show {run} --utc"), &deadline.format("%F %T").to_string());
    assert_says(&stage.fleet, "why job --utc", &deadline.format("deadline %F %T").to_string());
    let mut browser = Browser::new(&stage.listener);
    eventually("the overview has the deadline", WAIT_TIMEOUT, || browser.read("/").text.contains(exact));
    browser.read(&format!("/runs/{run}")).has(exact).has("declined on web-1");
}

#[test]
fn a_trigger_behind_a_waiting_retry_names_it() {
    let stage = start(|schedule| {
        schedule.job("job", EVERY_SECOND, "false", &["retries = 1", "retry_delay = '1h'", "retry_on = 'other_host'"])
    });
    let names_retry =
        |line: &serde_json::Value| line["message"].as_str().unwrap().contains("a retry of the job was waiting");
    let skipped = stage.fleet["web-1"].wait_for_event("run.skipped", names_retry);
    assert_eq!(skipped["reason"], "lock_held");
    let run = skipped["run"].as_str().unwrap();
    assert_says(&stage.fleet, "contention", "by a waiting retry of job");
    assert_says(&stage.fleet, "runs job", "behind a waiting retry (run ");
    assert_says(&stage.fleet, &format!("runs show {run}"), "behind a waiting retry (run ");
    Browser::new(&stage.listener)
        .read(&format!("/runs/{run}"))
        .has("behind a waiting retry")
        .lacks("its lock was held");
}

#[test]
fn a_trigger_that_waits_for_a_slot_names_the_full_host_and_a_pause_stops_it() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("backup", NEVER, "exec sleep 600", &[]).job(
        "tick",
        EVERY_SECOND,
        "true",
        &["start_deadline = '10m'"],
    );
    fleet.start(&["web-1"], |host| schedule.on(host).replace("[daemon]\n", "[daemon]\nmax_running_jobs = 1\n"));
    fleet.wait_until_up();
    fleet.trigger("web-1", "backup");
    database.wait_for_run("backup", "runs", |run| run.state == "running");
    let full_since = Utc::now();
    eventually("a trigger is due", WAIT_TIMEOUT, || Utc::now() > full_since + Duration::from_secs(1));
    for command in ["why tick", "cancel tick", "cancel tick --all"] {
        assert_says(&fleet, command, "web-1 is full (`max_running_jobs = 1`) with backup (run ");
    }
    assert_says(&fleet, "cancel tick", "`cronlatch pause tick`");
    output(&fleet, "pause tick");
    output(&fleet, "cancel backup --wait");
    // Slots are granted in order, so the triggers have had their turn when this one runs.
    fleet.trigger("web-1", "backup");
    database.wait_for_run("backup", "runs again", |run| run.state == "running");
    assert!(!database.runs_of("tick").iter().any(|run| run.scheduled_at > full_since && run.has_run()));
}

#[test]
fn a_lock_service_does_not_count_as_a_host_for_jobs() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let service = Schedule::new(&fleet, &database).on("locks");
    fleet.configure("locks", &format!("{service}\n[http]\nlisten = 'unix:{}/http.sock'\n", fleet.folder().display()));
    fleet.launch("locks");
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]);
    fleet.start(&["web-1"], |host| schedule.on(host));
    fleet.wait_until_up();
    assert_says(&fleet, "status", "1 job on 1 host, 1 lock service");
    output(&fleet, "hosts drain web-1");
    assert_says(&fleet, "status --check", "every host is drained");
    fleet["web-1"].signal(Signal::TERM);
    fleet["web-1"].wait_exit(WAIT_TIMEOUT);
    let due = Utc::now() + Duration::from_secs(1);
    eventually("a trigger is due", WAIT_TIMEOUT, || Utc::now() > due);
    let why = due.format("why tick %FT%TZ").to_string();
    assert_says(&fleet, &why, "No daemon was running on a host that may run the job");
    fleet["locks"].signal(Signal::TERM);
    fleet["locks"].wait_exit(WAIT_TIMEOUT);
    assert_says(&fleet, &why, "No daemon was running on a host that may run the job");
}

#[test]
fn a_job_page_leads_with_its_output_and_offers_to_repair_a_chain() {
    let stage = start(|schedule| {
        schedule.job("dump", NEVER, "seq 101 120; false", &[]).bare("upload", "true", &["after = ['dump']"])
    });
    output(&stage.fleet, "trigger dump --wait");
    let mut browser = Browser::new(&stage.listener);
    let page = browser.read("/jobs/dump");
    page.has("119\n120").lacks("101\n102");
    assert!(
        ["job", "latest-output", "runs", "activity"]
            .map(|id| page.text.find(&format!("id=\"{id}\"")).unwrap())
            .is_sorted()
    );
    browser.act("/jobs/upload", "rerun", &[]);
    eventually("the upstream job is rerun", WAIT_TIMEOUT, || stage.database.runs_of("dump").len() == 2);
}
