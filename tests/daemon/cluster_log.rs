//! The lines that one daemon logs for the whole cluster.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::{Value, json};

use super::host_choice::wait_until_acquainted;
use crate::support::cli::run_cli;
use crate::support::client::Endpoint;
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

on_both_databases! {
    actions_and_blocked_triggers_are_logged_once_across_a_change_of_leader,
    a_pause_is_logged_while_it_lasts_and_folded,
    a_blocked_join_and_a_paused_downstream_job_are_logged_once,
    a_report_from_logs_has_the_long_hold_of_a_busy_client,
}

fn logged(fleet: &Fleet, event: &str) -> Vec<Value> {
    fleet.daemons().flat_map(|daemon| daemon.log().events(event)).collect()
}

#[track_caller]
fn wait_for(fleet: &Fleet, event: &str, field: &str, value: &str) -> Value {
    eventually_some(format!("{event} with {value}"), WAIT_TIMEOUT, || {
        logged(fleet, event).into_iter().find(|line| line[field] == value)
    })
}

#[track_caller]
fn command(fleet: &Fleet, arguments: &[&str]) {
    let output = run_cli(&fleet.config_path("a"), arguments);
    assert_eq!(output.code, 0, "{output:?}");
}

fn stop(fleet: &mut Fleet, host: &str) {
    fleet[host].signal(Signal::TERM);
    fleet[host].wait_for_event("daemon.stopped", |_| true);
    fleet[host].wait_exit(WAIT_TIMEOUT);
}

fn actions_and_blocked_triggers_are_logged_once_across_a_change_of_leader(mut fleet: Fleet, database: &Database) {
    let schedule = Schedule::new(&fleet, database)
        .job("dump", NEVER, "until test -e go; do sleep 0.1; done; false", &["retries = 1", "retry_delay = '0s'"])
        .bare("upload", "true", &["after = ['dump']"])
        .bare("verify", "true", &["after = ['upload']"]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    wait_until_acquainted(&fleet, database);
    command(&fleet, &["trigger", "dump", "--reason", "a test"]);
    assert_eq!(wait_for(&fleet, "operator.acted", "action", "trigger")["reason"], "a test");
    fs::write(fleet.folder().join("go"), "").unwrap();
    let blocked = wait_for(&fleet, "trigger.blocked", "job", "verify");
    assert_eq!(blocked["upstream"], "dump");

    let leader = blocked["host"].as_str().unwrap();
    command(&fleet, &["mute", "dump", "--for", "1h"]);
    stop(&mut fleet, leader);
    command(&fleet, &["unmute", "dump"]);
    wait_for(&fleet, "operator.acted", "action", "unmute");
    stop(&mut fleet, if leader == "a" { "b" } else { "a" });
    assert_eq!(logged(&fleet, "operator.acted").len(), 3);
    assert_eq!(Vec::from_iter(logged(&fleet, "trigger.blocked").iter().map(|line| &line["count"])), [1, 1]);

    command(&fleet, &["pause", "dump"]);
    fleet.launch("a");
    assert_eq!(fleet["a"].wait_for_event("operator.acted", |_| true)["action"], "pause");
}

fn a_pause_is_logged_while_it_lasts_and_folded(mut fleet: Fleet, database: &Database) {
    let schedule = Schedule::new(&fleet, database).job("tick", EVERY_SECOND, "true", &[]).bare(
        "next",
        "true",
        &["after = ['tick']"],
    );
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    command(&fleet, &["pause", "tick", "--reason", "migration"]);
    let first = wait_for(&fleet, "trigger.paused", "reason", "migration");
    assert_eq!(first["by"], wait_for(&fleet, "operator.acted", "action", "pause")["by"]);
    assert_eq!(first["downstream"], "next");
    // The line about this action comes at least two scheduled times later.
    command(&fleet, &["mute", "tick", "--for", "1h"]);
    wait_for(&fleet, "operator.acted", "action", "mute");
    assert_eq!(logged(&fleet, "trigger.paused").len(), 1);
    stop(&mut fleet, "a");
    let summary = logged(&fleet, "trigger.paused").remove(1);
    assert!(summary["count"].as_u64() >= Some(2) && summary["from"].as_str() > first["to"].as_str(), "{summary}");
}

fn a_blocked_join_and_a_paused_downstream_job_are_logged_once(mut fleet: Fleet, database: &Database) {
    let schedule = Schedule::new(&fleet, database)
        .job("first", NEVER, "true", &[])
        .bare("left", "until test -e go; do sleep 0.1; done; false", &["after = ['first']"])
        .bare("right", "false", &["after = ['first']"])
        .bare("join", "true", &["after = ['left', 'right']"])
        .bare("paused", "true", &["after = ['first']"]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    command(&fleet, &["pause", "paused"]);
    command(&fleet, &["trigger", "first"]);
    wait_for(&fleet, "trigger.blocked", "upstream", "right");
    fs::write(fleet.folder().join("go"), "").unwrap();
    database.wait_for_run("left", "fails", |run| run.state == "failed");
    stop(&mut fleet, "a");
    assert_eq!(logged(&fleet, "trigger.blocked").len(), 1);
    assert_eq!(Vec::from_iter(logged(&fleet, "trigger.paused").iter().map(|line| &line["job"])), ["paused"]);
}

fn a_report_from_logs_has_the_long_hold_of_a_busy_client(mut fleet: Fleet, database: &Database) {
    let socket = fleet.folder().join("http.sock");
    let schedule = Schedule::new(&fleet, database).job("report", EVERY_SECOND, "true", &["lock = 'db'"]);
    fleet.start(&["a"], |host| format!("{}\n[http]\nlisten = 'unix:{}'\n", schedule.on(host), socket.display()));
    fleet.wait_until_up();
    let api = Endpoint::Unix(socket);
    let acquire =
        |path| api.ask("POST", path, Some(&json!({"owner": "shop", "ttl_seconds": 600}))).json()["acquired"] == true;
    let release = |path| assert_eq!(api.ask("DELETE", path, Some(&json!({"owner": "shop"}))).status, 204);
    eventually("the client has the lock", WAIT_TIMEOUT, || acquire("/locks/db"));
    let acquired_at = Instant::now();
    // The leader nearly always finds one of these short holds open.
    for _ in 0..30 {
        assert!(acquire("/locks/busy"));
        let since = Instant::now();
        eventually("the hold has lasted a moment", WAIT_TIMEOUT, || since.elapsed() > Duration::from_millis(100));
        release("/locks/busy");
    }
    wait_for(&fleet, "run.skipped", "holder_job", "HTTP client shop");
    eventually("the hold outlasts a period", WAIT_TIMEOUT, || acquired_at.elapsed() > Duration::from_secs(4));

    let file = fleet.folder().join("a.jsonl");
    let report = |source: &[&str]| {
        fs::write(&file, String::from_iter(fleet["a"].log().lines().iter().map(|line| format!("{line}\n")))).unwrap();
        run_cli(&fleet.config_path("a"), &[&["contention", "db", "--json"], source].concat()).objects().remove(0)
    };
    let from_log = ["--from-log", file.to_str().unwrap()];
    assert_eq!(report(&from_log)["suggestions"], json!([]), "the hold is not in the log yet");
    release("/locks/db");
    wait_for(&fleet, "hold.ended", "lock", "db");
    assert_eq!(report(&from_log)["held_longest_ms"], report(&[])["held_longest_ms"].as_u64().unwrap());
    assert_ne!(report(&from_log)["suggestions"], json!([]));
    assert!(logged(&fleet, "hold.ended").iter().all(|line| line["held_ms"].as_u64() >= Some(1_000)));
}

#[test]
fn the_text_format_has_one_line_for_a_skip() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let config = Schedule::new(&fleet, &database).job("slow", EVERY_SECOND, "exec sleep 600", &[]).on("a");
    fleet.configure("a", &config);
    let log = fleet.folder().join("text.log");
    let mut command = Command::new("sh");
    command.args(["-c", "CRONLATCH_LOG_FORMAT=text exec \"$0\" daemon --config \"$1\" 2>\"$2\"", binary()]);
    let _daemon = Daemon::from_command("a", command.arg(fleet.config_path("a")).arg(&log).current_dir(fleet.folder()));
    let count = |event: &str| fs::read_to_string(&log).unwrap_or_default().matches(event).count();
    eventually("two triggers are skipped", WAIT_TIMEOUT, || count("event=lock.contended") >= 2);
    assert_eq!(count("event=run.skipped"), 0);
}
