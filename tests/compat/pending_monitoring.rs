//! A daemon takes up what a release since 0.4.0 left in its database: a mute, a late job, declined and requeued runs,
//! lock refusals and the activity log. Each check first asserts that the fixture has its subject.

use serde_json::{Value, json};

use super::build::Build;
use super::fixture::Restored;
use super::pending_operations::{is_true, recorded_row, release_http_lock};
use super::pending_work::{recorded_run, wait_for_success};
use super::release::{Release, for_each_release_since};
use super::scenario::{MAIN_HOST, STOPPED_HOST};
use crate::support::database::Run;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
fn a_daemon_continues_it_on_sqlite() {
    for_each_release_since("0.4.0", |release| assert_is_continued(release, "sqlite"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_continues_it_on_postgres() {
    for_each_release_since("0.4.0", |release| assert_is_continued(release, "postgres"));
}

pub fn assert_is_continued(release: &Release, backend: &str) {
    let mut restored = Restored::new(release, backend);
    let runs = restored.database.runs();
    let incidents = restored.rows("incidents");
    let notifications = restored.rows("notifications");
    restored.resume();
    refusals_are_added_to_the_recorded_ones(&restored);
    the_late_job_recovers(&restored, &runs, &notifications);
    the_muted_failure_is_sent_after_the_mute(&restored, &runs, &incidents);
    the_activity_log_continues(&restored);

    restored.start_host(STOPPED_HOST);
    the_declined_trigger_goes_to_the_remaining_host(&restored, &runs);
    the_requeued_retry_runs(&restored, &runs);
}

fn refusals_are_added_to_the_recorded_ones(restored: &Restored<'_>) {
    let refusals = || -> i64 {
        let rows = restored.rows("lock_refusals").into_iter().filter(|row| row["resource"] == "invoices");
        rows.map(|row| row["count"].as_i64().unwrap()).sum()
    };
    assert_eq!(refusals(), 1, "the fixture has a refusal");
    let lease = json!({"owner": "worker-8", "label": "billing", "ttl_seconds": 60});
    assert_eq!(restored.http().ask("POST", "/locks/invoices", Some(&lease)).json()["acquired"], false);
    eventually("both refusals are counted", WAIT_TIMEOUT, || refusals() == 2);
}

/// The webhook gets the alert that it had refused, no second one, and then the recovery.
fn the_late_job_recovers(restored: &Restored<'_>, runs: &[Run], notifications: &[Value]) {
    let queued = recorded_row(notifications, "job", "late");
    release_http_lock(restored, "invoices");
    wait_for_success(restored, recorded_run(runs, "late", "waiting"));
    let alerts = restored.wait_for_alerts("job/late", "recovery");
    assert_eq!(alerts.iter().map(|body| &body["event"]).collect::<Vec<_>>(), ["late", "recovery"]);
    assert_eq!(alerts[0]["notification_id"], queued["id"]);
}

fn the_muted_failure_is_sent_after_the_mute(restored: &Restored<'_>, runs: &[Run], incidents: &[Value]) {
    assert!(is_true(&recorded_row(incidents, "job", "muted")["is_held"]), "the fixture has a held alert");
    assert!(restored.webhook.requests().iter().all(|request| request.json()["job"] != "muted"));
    Build::current().succeed(&restored.config, "unmute muted");
    let alerts = restored.wait_for_alerts("job/muted", "failure");
    assert_eq!(alerts[0]["id"], recorded_run(runs, "muted", "failed").id);
}

/// The job is not listed as added or changed again.
fn the_activity_log_continues(restored: &Restored<'_>) {
    let entries = Build::current().succeed(&restored.config, "activity muted --json").objects();
    let own = entries.iter().filter(|entry| entry["job"] == "muted");
    let actions: Vec<_> = own.map(|entry| &entry["action"]).collect();
    assert_eq!(actions, ["unmute", "trigger", "mute", "unmute", "mute", "added"]);
}

fn the_declined_trigger_goes_to_the_remaining_host(restored: &Restored<'_>, runs: &[Run]) {
    let declined = recorded_run(runs, "declines", "skipped");
    assert_eq!((declined.reason.as_deref(), declined.host.as_deref()), (Some("declined"), Some(MAIN_HOST)));
    let run = wait_for_success(restored, recorded_run(runs, "declines", "waiting"));
    assert_eq!((run.attempt, run.host.as_deref()), (2, Some(STOPPED_HOST)));
}

fn the_requeued_retry_runs(restored: &Restored<'_>, runs: &[Run]) {
    let requeued = recorded_run(runs, "requeued", "waiting");
    assert_eq!(requeued.reason.as_deref(), Some("draining"));
    assert_eq!(wait_for_success(restored, requeued).row["output_tail"], "friday\n", "it keeps its parameter");
}
