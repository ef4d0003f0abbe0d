//! Work that is tied to one host: `same_host`, `rerun --host` and `on_stop_local`.

use std::fs;

use crate::daemon::on_stop::{ON_STOP, WORK, lines, wait_for_line};
use crate::daemon::waiting::{reload, succeeds, wait_for_cause};
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

on_both_databases! {
    a_downstream_run_and_its_reruns_go_to_the_upstream_host,
    a_local_cleanup_waits_for_its_host_until_that_is_forgotten,
    a_cleanup_becomes_local_if_the_key_is_added_later,
    rerun_on_a_host_repeats_the_latest_trigger_of_that_host,
    work_for_a_host_that_has_left_is_reported,
    why_names_same_host_as_the_cause_of_a_miss,
}

fn a_downstream_run_and_its_reruns_go_to_the_upstream_host(mut fleet: Fleet, database: &Database) {
    let records = |file: &str| format!("echo $CRONLATCH_HOST >> {file}");
    let schedule = Schedule::new(&fleet, database).job("dump", NEVER, &records("dumps"), &[]);
    let schedule = schedule.bare("upload", &records("uploads"), &["after = 'dump'", "same_host = true"]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let wait_for_uploads = |count: usize| {
        let succeeded = || database.runs_of("upload").iter().filter(|run| run.state == "succeeded").count();
        eventually(format!("{count} uploads have succeeded"), WAIT_TIMEOUT, || succeeded() == count);
    };
    succeeds(&fleet, &["start", "dump", "--host", "b"]);
    wait_for_uploads(1);
    succeeds(&fleet, &["rerun", "upload"]);
    wait_for_uploads(2);
    succeeds(&fleet, &["rerun", "dump", "--host", "a", "--wait"]);
    succeeds(&fleet, &["rerun", "upload"]);
    wait_for_uploads(3);
    succeeds(&fleet, &["rerun", "upload", "--host", "b"]);
    wait_for_uploads(4);
    assert_eq!(lines(&fleet, "dumps"), ["b", "a"]);
    assert_eq!(lines(&fleet, "uploads"), ["b", "b", "a", "b"]);
    fleet.drain(WAIT_TIMEOUT);
}

fn work_for_a_host_that_has_left_is_reported(mut fleet: Fleet, database: &Database) {
    let keys = ["after = 'dump'", "same_host = true", "retries = 1", "retry_delay = '1h'", "retry_max_delay = '1h'"];
    let schedule = Schedule::new(&fleet, database).job("dump", NEVER, "true", &[]).bare("upload", "exit 1", &keys);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    succeeds(&fleet, &["start", "dump", "--host", "b"]);
    database.wait_for_run("upload", "has failed", |run| run.state == "failed");
    fleet["b"].signal(rustix::process::Signal::TERM);
    fleet["b"].wait_exit(WAIT_TIMEOUT);

    let forecast = run_cli(&fleet.config_path("a"), &["forecast", "--json"]).objects();
    assert!(forecast.iter().all(|it| it.get("due_at").is_none()), "{forecast:?}");
    assert!(wait_for_cause(&fleet, "upload", "delay").contains("because of its retry delay"));
    let refusal = run_cli(&fleet.config_path("a"), &["rerun", "dump", "--host", "b"]).stderr;
    assert!(refusal.contains("host \"b\" is stopped"), "{refusal}");
    let text = succeeds(&fleet, &["hosts", "forget", "b"]);
    assert!(text.contains("Job upload still has 1 waiting run that only b may take"), "{text}");
    succeeds(&fleet, &["cancel", "upload", "--wait"]);
    let refusal = run_cli(&fleet.config_path("a"), &["rerun", "upload"]).stderr;
    assert!(refusal.contains("`--host` chooses one of them") && refusal.contains("`same_host`"), "{refusal}");
    succeeds(&fleet, &["rerun", "upload", "--host", "a"]);
}

fn why_names_same_host_as_the_cause_of_a_miss(mut fleet: Fleet, database: &Database) {
    let keys = ["after = 'dump'", "same_host = true", "hosts = 'a'", "start_deadline = '1s'"];
    let schedule = Schedule::new(&fleet, database).job("dump", NEVER, "true", &[]).bare("upload", "true", &keys);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    succeeds(&fleet, &["start", "dump", "--host", "b"]);
    database.wait_for_run("upload", "is missed", |run| run.state == "missed");
    let text = succeeds(&fleet, &["why", "upload", "--json"]);
    assert!(text.contains("With `same_host`, only the host of its upstream run could take it."), "{text}");
    fleet.drain(WAIT_TIMEOUT);
}

fn rerun_on_a_host_repeats_the_latest_trigger_of_that_host(mut fleet: Fleet, database: &Database) {
    let shell = "echo $CRONLATCH_HOST $CRONLATCH_SCHEDULED_AT >> starts";
    let schedule = Schedule::new(&fleet, database).job("job", NEVER, shell, &["run_on = 'every'"]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    for (command, host) in [("start", "b"), ("start", "a"), ("rerun", "b")] {
        succeeds(&fleet, &[command, "job", "--host", host, "--wait"]);
    }
    let starts = lines(&fleet, "starts");
    assert_eq!(starts[2], starts[0]);
    fleet.drain(WAIT_TIMEOUT);
}

fn a_local_cleanup_waits_for_its_host_until_that_is_forgotten(fleet: Fleet, database: &Database) {
    check_local_cleanup(fleet, database, true);
}

fn a_cleanup_becomes_local_if_the_key_is_added_later(fleet: Fleet, database: &Database) {
    check_local_cleanup(fleet, database, false);
}

fn check_local_cleanup(mut fleet: Fleet, database: &Database, is_local_at_first: bool) {
    let [schedule, local] = [is_local_at_first, true].map(|is_local| {
        let keys = [ON_STOP[0], ON_STOP[1], &format!("on_stop_local = {is_local}")];
        Schedule::new(&fleet, database).job("job", NEVER, WORK, &keys)
    });
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let broken = fleet.folder().join("broken");
    fs::write(&broken, "").unwrap();
    succeeds(&fleet, &["start", "job", "--host", "b"]);
    wait_for_line(&fleet, "starts", 0);
    succeeds(&fleet, &["cancel", "job", "--wait"]);
    if !is_local_at_first {
        reload(&mut fleet, "a", &local);
    }
    fleet["b"].signal(rustix::process::Signal::TERM);
    fleet["b"].wait_exit(WAIT_TIMEOUT);
    fs::remove_file(broken).unwrap();

    let text = succeeds(&fleet, &["pause", "job", "--wait"]);
    assert!(text.lines().any(|line| line.contains("warning") && line.contains("on_stop")), "{text}");
    succeeds(&fleet, &["resume", "job"]);
    succeeds(&fleet, &["rerun", "job", "--host", "a"]);
    database.wait_for_run("job", "waits for the cleanup", |run| {
        run.state == "waiting" && run.row["held_by"] == "the unfinished on_stop of job job"
    });
    assert!(wait_for_cause(&fleet, "job", "on_stop").contains("`on_stop` of job job on b"));
    eventually("the cleanup is shown as local", WAIT_TIMEOUT, || {
        let findings = run_cli(&fleet.config_path("a"), &["why", "job", "--json"]).stdout;
        findings.contains("a daemon on b repeats it")
    });
    assert_eq!(lines(&fleet, "starts").len(), 1);
    succeeds(&fleet, &["hosts", "forget", "b"]);
    wait_for_line(&fleet, "starts", 1);
    let stops = lines(&fleet, "stops");
    assert!(stops.iter().all(|line| line.starts_with("cancelled b b ")), "{stops:?}");
}
