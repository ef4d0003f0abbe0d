//! A daemon takes up what a release since 0.2.0 left in its database: stored output, idempotency keys, undelivered
//! notifications, lock queues and slots. Each check first asserts that the fixture has its subject.

use std::fs;

use serde_json::{Value, json};

use super::build::Build;
use super::fixture::Restored;
use super::json::differences;
use super::release::{Release, for_each_release_since};
use super::scenario::ApiCall;
use super::stored_data::PROSE;
use crate::support::database::{Run, parse_timestamp};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
fn a_daemon_takes_it_up_on_sqlite() {
    for_each_release_since("0.2.0", |release| assert_is_taken_up(release, "sqlite"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_takes_it_up_on_postgres() {
    for_each_release_since("0.2.0", |release| assert_is_taken_up(release, "postgres"));
}

pub fn assert_is_taken_up(release: &Release, backend: &str) {
    let mut restored = Restored::new(release, backend);
    let (runs, notifications) = (restored.database.runs(), restored.rows("notifications"));
    let waiters = restored.rows("lock_waiters");
    // The notification command of the scenario fails until this directory exists.
    fs::create_dir(restored.fleet.folder().join("mail")).unwrap();
    restored.resume();
    api_calls_get_the_recorded_responses(&restored);
    output_is_shown(&restored);
    a_postponed_request_runs_once(&restored, &runs);
    a_recorded_run_can_be_repeated(&restored, &runs);
    notifications_are_delivered(&restored, &notifications);
    the_queue_is_served(&restored, &runs, &waiters);
    the_freed_slot_is_used(&restored, &runs);
}

#[track_caller]
pub fn recorded_run<'a>(runs: &'a [Run], job: &str, state: &str) -> &'a Run {
    let found = runs.iter().find(|run| run.job == job && run.state == state);
    found.unwrap_or_else(|| panic!("the fixture has no {state} run of {job}"))
}

#[track_caller]
pub fn wait_for_success(restored: &Restored<'_>, recorded: &Run) -> Run {
    restored.database.wait_for_run(&recorded.job, "succeeds", |run| run.id == recorded.id && run.state == "succeeded")
}

/// This covers idempotency keys, stored output and a cursor of the history.
fn api_calls_get_the_recorded_responses(restored: &Restored<'_>) {
    let parse = |line| serde_json::from_value::<ApiCall>(line).unwrap();
    let calls: Vec<_> = restored.json_lines("api.jsonl").into_iter().map(parse).collect();
    for (part, has_key) in [("/trigger", true), ("/rerun", true), ("/output", false), ("cursor=", false)] {
        let is_recorded = calls.iter().any(|call| call.path.contains(part) && call.key.is_some() == has_key);
        assert!(is_recorded, "the fixture has no call with {part}");
    }
    let requests = restored.rows("requests").len();
    for call in calls {
        let (reply, name) = (call.send(&restored.http()), format!("{} {} ", call.method, call.path));
        assert_eq!(reply.status, call.status, "{name}{}", reply.json());
        let changes = differences(&name, &call.response, &reply.json(), &PROSE);
        restored.release.assert_compatible("a response of the JSON API", &changes);
        if call.key.is_some() {
            assert_eq!(reply.header("idempotent-replayed"), Some("true"), "{name}");
            ApiCall { body: Some(json!({"reason": "another call"})), ..call }.send(&restored.http()).problem(422);
        }
    }
    assert_eq!(restored.rows("requests").len(), requests, "a repeated call stores no request");
}

/// The history keeps only the last 8 KiB of a run, and nothing of a lost one, so this comes from the stored chunks.
fn output_is_shown(restored: &Restored<'_>) {
    let logs = |job| Build::current().succeed(&restored.config, &format!("logs {job}")).stdout;
    let long = logs("prints");
    assert!(long.starts_with("first line\nrow 1\n"), "{long}");
    assert!(long.contains(" bytes omitted ...]\n") && long.ends_with("last line\n"), "{long}");
    assert_eq!(logs("crashes").trim_end(), "started\npartial", "the output of a lost run");
}

fn a_postponed_request_runs_once(restored: &Restored<'_>, runs: &[Run]) {
    assert!(runs.iter().all(|run| run.job != "postponed"), "the request is pending in the fixture");
    let run = restored.database.wait_for_run("postponed", "succeeds", |run| run.state == "succeeded");
    assert_eq!(run.row["output_tail"], "monday\n", "the request keeps its parameter");
    assert_eq!(restored.database.runs_of("postponed").len(), 1);
}

/// The repeated run is itself a rerun, so its parameter and its scheduled time come from two stored requests.
fn a_recorded_run_can_be_repeated(restored: &Restored<'_>, runs: &[Run]) {
    let rerun = restored.rows("requests").into_iter().find(|row| row["job"] == "reports" && !row["rerun_of"].is_null());
    let rerun = rerun.expect("the fixture has a rerun");
    let recorded = runs.iter().find(|run| run.row["origin"] == rerun["id"]).unwrap();
    let reply = restored.http().ask("POST", &format!("/api/v1/runs/{}/rerun", recorded.id), None);
    assert_eq!(reply.status, 202, "{}", reply.json());
    let is_new = |run: &Run| run.row["origin"] == reply.json()["request"];
    let repeated = restored.database.wait_for_run("reports", "is repeated", |run| is_new(run) && run.is_final());
    assert!(recorded.row["output_tail"].as_str().unwrap().starts_with("friday "), "{recorded:?}");
    assert_eq!(repeated.row["output_tail"], recorded.row["output_tail"]);
}

/// A failure and the recovery behind it were queued for a webhook, and the failure also for a command.
fn notifications_are_delivered(restored: &Restored<'_>, recorded: &[Value]) {
    let mut queued: Vec<_> = recorded.iter().filter(|row| row["job"] == "unreported").collect();
    queued.sort_by_key(|row| row["seq"].as_i64());
    let (webhook, command): (Vec<_>, Vec<_>) =
        queued.into_iter().partition(|row| row["destination"].as_str().unwrap().contains("ops"));
    assert_eq!(webhook.iter().map(|row| &row["event"]).collect::<Vec<_>>(), ["failure", "recovery"]);
    assert_eq!(command.iter().map(|row| &row["event"]).collect::<Vec<_>>(), ["failure"]);
    assert!([webhook[0], command[0]].iter().all(|row| row["tries"].as_i64() > Some(0)), "the release has tried them");

    eventually("the notifications are delivered", WAIT_TIMEOUT, || {
        restored.rows("notifications").iter().all(|row| row["job"] != "unreported" || !row["ended_at"].is_null())
    });
    let bodies = restored.webhook.accepted().into_iter().map(|request| request.json());
    let mut posted: Vec<_> = bodies.filter(|body| body["job"] == "unreported").collect();
    // Delivery is at least once.
    posted.dedup_by_key(|body| body["notification_id"].clone());
    assert_eq!(posted.len(), 2, "{posted:?}");
    let mailed = fs::read(restored.fleet.folder().join("mail/unreported.json")).unwrap();
    posted.push(serde_json::from_slice(&mailed).unwrap());
    for (row, body) in webhook.into_iter().chain(command).zip(posted) {
        assert_eq!((&body["notification_id"], &body["event"]), (&row["id"], &row["event"]));
        let exit_code = i32::from(row["event"] == "failure");
        assert_eq!((&body["exit_code"], &body["output_tail"]), (&json!(exit_code), &json!("checked\n")), "{body}");
    }
}

/// An HTTP client still holds the lock. A command that has died is first in its queue, and two runs follow.
fn the_queue_is_served(restored: &Restored<'_>, runs: &[Run], waiters: &[Value]) {
    let is_command = |row: &Value| row["lock"] == "deploy" && !row["command"].is_null();
    assert!(waiters.iter().any(is_command), "the fixture has a waiting command");
    let queued = ["queues-early", "queues-behind"].map(|job| recorded_run(runs, job, "waiting"));
    let order = || {
        let rows = restored.rows("lock_waiters").into_iter().filter(|row| row["lock"] == "deploy" && !is_command(row));
        let mut rows: Vec<_> = rows.collect();
        rows.sort_by_key(|row| parse_timestamp(&row["since"]));
        rows
    };
    let is_confirmed = |row: &Value| waiters.iter().all(|old| old["seen_at"] != row["seen_at"]);
    eventually("the daemon confirms the places", WAIT_TIMEOUT, || order().iter().all(is_confirmed));
    for (row, run) in order().iter().zip(queued) {
        let place = waiters.iter().find(|old| old["waiter"] == *run.id).expect("the run is in the fixture's queue");
        assert_eq!((&row["waiter"], &row["since"]), (&place["waiter"], &place["since"]), "the run keeps its place");
    }
    assert_eq!(order().len(), 2);
    assert_eq!(restored.http().ask("DELETE", "/locks/deploy", Some(&json!({"owner": "deployer"}))).status, 204);
    for run in queued {
        wait_for_success(restored, run);
    }
}

/// An HTTP client still holds slot 1. The holder of slot 2 has crashed, so its rerun and a waiting run share that.
fn the_freed_slot_is_used(restored: &Restored<'_>, runs: &[Run]) {
    let holder = recorded_run(runs, "holds-slot", "running");
    assert_eq!(holder.row["resource"], "pool#slot2");
    let waiter = wait_for_success(restored, recorded_run(runs, "waits-for-slot", "waiting"));
    let rerun = restored.database.wait_for_run("holds-slot", "is rerun", |run| run.state == "succeeded");
    assert_eq!((rerun.scheduled_at, rerun.attempt), (holder.scheduled_at, 2));
    for run in [waiter, rerun] {
        assert_eq!(run.row["resource"], "pool#slot2");
        assert!(run.token > holder.token, "{run:?}");
    }
    assert_eq!(restored.http().ask("GET", "/locks/pool", None).json()["owner"], "deployer");
}
