//! A daemon takes up what a release since 0.3.0 left in its database: owed cleanups, exclusive locks, a backfill,
//! planned pauses and open incidents. Each check first asserts that the fixture has its subject.

use std::fs;

use chrono::TimeDelta;
use serde_json::{Value, json};

use super::build::Build;
use super::fixture::{Restored, WINDOW_DELAY};
use super::pending_work::{recorded_run, wait_for_success};
use super::release::{Release, for_each_release_since};
use super::scenario::{CRASHED_HOST, MAIN_HOST};
use crate::support::database::{Run, parse_timestamp};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
fn a_daemon_takes_them_up_on_sqlite() {
    for_each_release_since("0.3.0", |release| assert_are_taken_up(release, "sqlite"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_takes_them_up_on_postgres() {
    for_each_release_since("0.3.0", |release| assert_are_taken_up(release, "postgres"));
}

pub fn assert_are_taken_up(release: &Release, backend: &str) {
    let mut restored = Restored::new(release, backend);
    let runs = restored.database.runs();
    let [cleanups, waiters, windows, notifications] =
        ["cleanups", "lock_waiters", "pause_windows", "notifications"].map(|table| restored.rows(table));
    // The `on_stop` of the job `fails-to-clean` fails until this directory exists.
    fs::create_dir(restored.fleet.folder().join("engine")).unwrap();
    restored.resume();
    an_exclusive_holder_keeps_all_slots(&restored, &runs);
    an_exclusive_waiter_needs_all_slots(&restored, &runs, &waiters);
    the_backfill_runs_in_order(&restored, &runs);
    a_planned_pause_has_started(&restored, &windows);
    a_failed_cleanup_is_repeated_before_the_next_run(&restored, &runs, &cleanups);
    a_lost_run_is_cleaned_up(&restored, &runs, &cleanups);

    restored.start_host(CRASHED_HOST);
    the_returning_host_repeats_its_cleanup(&restored, &runs, &cleanups);
    the_incident_ends(&restored, &notifications);

    for host in [MAIN_HOST, CRASHED_HOST] {
        restored.fleet[host].kill9();
    }
    restored.resume_after(WINDOW_DELAY + TimeDelta::minutes(1));
    the_maintenance_window_has_started(&restored, &windows);
}

/// The holder's lease outlasts the downtime, and the second slot has no holder of its own.
fn an_exclusive_holder_keeps_all_slots(restored: &Restored<'_>, runs: &[Run]) {
    assert!(is_true(&recorded_run(runs, "holds-all-slots", "running").row["exclusive"]));
    let answer = Build::current().run(&restored.config, "lock archive -- true");
    assert_eq!(answer.code, 75, "{answer:?}");
}

/// An HTTP client holds one of the two slots.
fn an_exclusive_waiter_needs_all_slots(restored: &Restored<'_>, runs: &[Run], waiters: &[Value]) {
    let waiter = recorded_run(runs, "waits-for-all-slots", "waiting");
    let place = recorded_row(waiters, "waiter", &waiter.id);
    eventually("the daemon confirms the place", WAIT_TIMEOUT, || {
        let is_confirmed = |row: &Value| row["waiter"] == place["waiter"] && row["seen_at"] != place["seen_at"];
        restored.rows("lock_waiters").iter().any(is_confirmed)
    });
    release_http_lock(restored, "tables");
    let run = wait_for_success(restored, waiter);
    assert!(is_true(&run.row["exclusive"]), "{run:?}");
    let holds = restored.rows("holds");
    let hold = holds.iter().find(|row| row["resource"] == "tables" && row["owner"] == "deployer").unwrap();
    assert!(run.claimed_at.unwrap() >= parse_timestamp(&hold["ended_at"]).unwrap(), "{run:?} overlaps with {hold}");
}

/// Three days wait for a lock that an HTTP client holds. The fourth was cancelled.
fn the_backfill_runs_in_order(restored: &Restored<'_>, runs: &[Run]) {
    let days = ["2020-01-01", "2020-01-02", "2020-01-03"];
    let queued: Vec<_> = runs.iter().filter(|run| run.job == "backfills" && run.state == "waiting").collect();
    assert_eq!(queued.len(), days.len(), "the fixture has a backfill");
    release_http_lock(restored, "ledger");
    let mut finished: Vec<_> = queued.into_iter().map(|run| wait_for_success(restored, run)).collect();
    finished.sort_by_key(|run| run.token);
    for (run, day) in finished.iter().zip(days) {
        assert!(run.row["output_tail"].as_str().unwrap().starts_with(day), "{run:?} is not for {day}");
        restored.database.wait_for_run("follows-backfill", &format!("succeeds for {day}"), |run| {
            run.scheduled_at.date_naive().to_string() == day && run.state == "succeeded"
        });
    }
    assert_eq!(restored.database.runs_of("follows-backfill").len(), days.len());
}

fn a_planned_pause_has_started(restored: &Restored<'_>, windows: &[Value]) {
    assert_is_paused_by(restored, "pauses-later", "audit", windows);
}

fn the_maintenance_window_has_started(restored: &Restored<'_>, windows: &[Value]) {
    assert_is_paused_by(restored, "succeeds", "upgrade", windows);
    Build::current().succeed(&restored.config, "resume --window");
    Build::current().succeed(&restored.config, "trigger succeeds --wait");
}

/// Requires the daemon to apply the job's recorded window that has this reason.
fn assert_is_paused_by(restored: &Restored<'_>, job: &str, reason: &str, windows: &[Value]) {
    let is_planned = |row: &&Value| row["job"] == job && row["reason"] == reason && !is_true(&row["is_applied"]);
    let window = windows.iter().find(is_planned).expect("the fixture has the planned pause");
    eventually(format!("{job} is paused for the planned period"), WAIT_TIMEOUT, || {
        restored.rows("pauses").iter().any(|row| {
            row["job"] == job && row["paused_from"] == window["starts_at"] && row["paused_until"] == window["ends_at"]
        })
    });
    let answer = Build::current().run(&restored.config, &format!("trigger {job}"));
    assert!(answer.code == 1 && answer.stderr.contains(reason), "{answer:?}");
}

/// The waiting run prints what `on_stop` has written about the cancelled one.
fn a_failed_cleanup_is_repeated_before_the_next_run(restored: &Restored<'_>, runs: &[Run], cleanups: &[Value]) {
    let stopped = recorded_run(runs, "fails-to-clean", "cancelled");
    assert!(recorded_row(cleanups, "run", &stopped.id)["error"].is_string(), "the release has tried it");
    let next = wait_for_success(restored, recorded_run(runs, "awaits-cleanup", "waiting"));
    assert_eq!(next.row["output_tail"], format!("{} cancelled friday\n", stopped.id));
}

fn a_lost_run_is_cleaned_up(restored: &Restored<'_>, runs: &[Run], cleanups: &[Value]) {
    let run = recorded_run(runs, "leaves-work", "running");
    assert_eq!(recorded_row(cleanups, "run", &run.id)["tries"], 0);
    wait_for_cleanup(restored, run, "cleaned after lost");
}

fn the_returning_host_repeats_its_cleanup(restored: &Restored<'_>, runs: &[Run], cleanups: &[Value]) {
    let run = recorded_run(runs, "tuned", "lost");
    assert!(is_true(&recorded_row(cleanups, "run", &run.id)["is_for_own_host"]), "another host has stood in");
    wait_for_cleanup(restored, run, &format!("cleaned on {CRASHED_HOST}"));
}

/// Waits until the run has this output of its `on_stop`, and nothing is owed for it.
#[track_caller]
pub fn wait_for_cleanup(restored: &Restored<'_>, recorded: &Run, output: &str) {
    restored.database.wait_for_run(&recorded.job, &format!("has the cleanup output {output:?}"), |run| {
        run.id == recorded.id && run.row["cleanup_output"].as_str().is_some_and(|text| text.contains(output))
    });
    eventually("the cleanup is settled", WAIT_TIMEOUT, || {
        restored.rows("cleanups").iter().all(|row| row["run"] != *recorded.id)
    });
}

/// The webhook gets the alert that it had refused, no second one, and then the end of the incident.
fn the_incident_ends(restored: &Restored<'_>, notifications: &[Value]) {
    let incident = format!("host/{CRASHED_HOST}");
    let queued = recorded_row(notifications, "event", "host_down");
    let alerts = restored.wait_for_alerts(&incident, "host_up");
    assert_eq!(alerts.iter().map(|body| &body["event"]).collect::<Vec<_>>(), ["host_down", "host_up"]);
    assert_eq!(alerts[0]["notification_id"], queued["id"]);
    eventually("the incident is closed", WAIT_TIMEOUT, || {
        restored.rows("incidents").iter().all(|row| row["name"] != incident)
    });
}

#[track_caller]
pub fn recorded_row<'a>(rows: &'a [Value], column: &str, value: &str) -> &'a Value {
    let found = rows.iter().find(|row| row[column] == value);
    found.unwrap_or_else(|| panic!("the fixture has no row whose {column} is {value}"))
}

/// SQLite stores a boolean as a number.
pub fn is_true(value: &Value) -> bool {
    *value == true || *value == 1
}

pub fn release_http_lock(restored: &Restored<'_>, lock: &str) {
    let reply = restored.http().ask("DELETE", &format!("/locks/{lock}"), Some(&json!({"owner": "deployer"})));
    assert_eq!(reply.status, 204, "{lock}");
}
