//! Job notifications: `on_failure` and `on_recovery` commands.

use std::fs;
use std::time::Duration;

use serde_json::Value;

use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::receiver::Receiver;
use crate::support::schedule::{EVERY_SECOND, Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

/// Fails until the file `well` exists.
const FAILS: &str = "echo at work; test -e well";

/// Returns the notifications delivered so far, which are stored as one JSON object per line.
pub fn notifications(fleet: &Fleet) -> Vec<Value> {
    let text = fs::read_to_string(fleet.folder().join("told")).unwrap_or_default();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_failure_streak_and_its_recovery_are_each_notified_once() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let keys = [
        "failures_before_notice = 3",
        "on_failure = [\"/bin/sh\", \"-c\", \"cat >> told; echo $CRONLATCH_STATE $CRONLATCH_JOB $CRONLATCH_FAILURES_IN_A_ROW > last\"]",
        "on_recovery = \"cat >> told\"",
    ];
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, FAILS, &keys);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let failed = || database.runs_of("job").into_iter().filter(|run| run.state == "failed").count();
    eventually("the job has failed repeatedly", WAIT_TIMEOUT, || failed() >= 14 && !notifications(&fleet).is_empty());
    let failures = notifications(&fleet);
    assert_eq!(failures.len(), 1, "{failures:#?}");
    let failure = &failures[0];
    assert_eq!((&failure["event"], &failure["state"]), (&"failure".into(), &"failed".into()));
    assert_eq!((&failure["failures_in_a_row"], &failure["exit_code"]), (&3.into(), &1.into()));
    assert_eq!(failure["output_tail"], "at work\n");
    eventually("the command has recorded its environment", WAIT_TIMEOUT, || {
        fs::read_to_string(fleet.folder().join("last")).is_ok_and(|last| last == "failed job 3\n")
    });
    let third = database.runs_of("job").into_iter().filter(|run| run.state == "failed").nth(2).unwrap();
    assert_eq!(failure["id"], third.id.as_str());

    fs::write(fleet.folder().join("well"), "").unwrap();
    eventually("the recovery is notified", WAIT_TIMEOUT, || notifications(&fleet).len() >= 2);
    database.wait_for_run("job", "succeeds", |run| run.state == "succeeded");
    let recovery = notifications(&fleet).remove(1);
    assert_eq!((&recovery["event"], &recovery["state"]), (&"recovery".into(), &"succeeded".into()));
    assert_eq!(recovery["failures_in_a_row"].as_u64(), u64::try_from(failed()).ok(), "{recovery}");
    fleet.drain(WAIT_TIMEOUT);
    assert_eq!(notifications(&fleet).len(), 2, "{:#?}", notifications(&fleet));
}

#[test]
fn a_hanging_or_failing_notification_holds_no_lock_and_delays_no_run() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database)
        .job("hangs", EVERY_SECOND, FAILS, &["on_failure = \"touch hung; sleep 600\""])
        .job("fails", EVERY_SECOND, FAILS, &["on_failure = \"echo no mail today >&2; exit 4\""]);
    fleet.start(&["a"], |host| schedule.on(host));
    eventually("the notification command hangs", WAIT_TIMEOUT, || fleet.folder().join("hung").exists());
    let failed = || database.runs_of("hangs").into_iter().filter(|run| run.state == "failed").count();
    let before = failed();
    eventually("the job keeps running", WAIT_TIMEOUT, || failed() >= before + 3);
    let logged = fleet["a"].wait_for_event("notice.failed", |event| event["job"] == "fails");
    assert!(logged["reason"].as_str().unwrap().contains("exit code 4: no mail today"), "{logged}");
    fleet.drain(WAIT_TIMEOUT);
}

/// A notification command that blocks until the file `go` exists.
const BLOCKING_NOTIFIER: &str =
    "on_failure = \"echo $CRONLATCH_TOLD_BY >> telling; until test -e go; do sleep 0.1; done; cat >> told\"";

#[test]
#[ignore = "needs PostgreSQL"]
fn other_hosts_do_not_notify_while_a_notification_is_in_progress() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, FAILS, &[BLOCKING_NOTIFIER]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let senders_file = fleet.folder().join("telling");
    let senders = || fs::read_to_string(&senders_file).unwrap_or_default();
    eventually("the notification is in progress", WAIT_TIMEOUT, || !senders().is_empty());
    let known = database.runs_of("job").len();
    let by_both = || {
        let runs = database.runs_of("job").into_iter().skip(known).filter(|run| run.state == "failed");
        let hosts: std::collections::BTreeSet<_> = runs.filter_map(|run| run.host).collect();
        hosts.len() == 2
    };
    eventually("it fails on both hosts", WAIT_TIMEOUT, by_both);
    fs::write(fleet.folder().join("go"), "").unwrap();
    eventually("a notification is delivered", WAIT_TIMEOUT, || !notifications(&fleet).is_empty());
    let known = database.runs_of("job").len();
    eventually("the job keeps failing", WAIT_TIMEOUT, || database.runs_of("job").len() >= known + 4);
    assert_eq!((notifications(&fleet).len(), senders().lines().count()), (1, 1), "{:#?}", notifications(&fleet));
    fleet.drain(WAIT_TIMEOUT);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_recovery_notification_waits_for_another_hosts_failure_notification() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    // The job fails once on one host. On the other it succeeds once and then hangs.
    let (once, _) = once_in(Duration::from_secs(2));
    let fails = Schedule::new(&fleet, &database).job("job", &once, FAILS, &[BLOCKING_NOTIFIER]);
    let line = "mkdir well 2>/dev/null || exec sleep 600";
    let recovers = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, line, &["on_recovery = \"cat >> told\""]);
    fleet.start(&["a"], |host| fails.on(host));
    eventually("the failure notification is in progress", WAIT_TIMEOUT, || fleet.folder().join("telling").exists());
    fleet.start(&["b"], |host| recovers.on(host));
    database.wait_for_run("job", "succeeds", |run| run.state == "succeeded");
    database.wait_for_run("job", "hangs", |run| run.state == "running");
    fs::write(fleet.folder().join("go"), "").unwrap();
    eventually("the failure and the recovery are notified", WAIT_TIMEOUT, || notifications(&fleet).len() >= 2);
    fleet.drain(WAIT_TIMEOUT);
    let notifications = notifications(&fleet);
    let senders: Vec<_> = notifications.iter().map(|notice| (&notice["event"], &notice["told_by"])).collect();
    assert_eq!(senders, [(&"failure".into(), &"a".into()), (&"recovery".into(), &"b".into())], "{notifications:#?}");
    assert_eq!(notifications[1]["failures_in_a_row"], 1, "{notifications:#?}");
}

#[test]
fn a_failure_is_notified_even_if_its_retries_are_always_replaced() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    // The retry delay is longer than the time until the next trigger.
    let keys = ["overlap = \"replace\"", "retries = 3", "retry_delay = \"30s\"", "on_failure = \"cat >> told\""];
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, FAILS, &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    let replaced =
        || database.runs_of("job").into_iter().filter(|run| run.reason.as_deref() == Some("replaced")).count();
    eventually("a notification is delivered", WAIT_TIMEOUT, || !notifications(&fleet).is_empty());
    eventually("several retries were replaced", WAIT_TIMEOUT, || replaced() >= 3);
    fleet.drain(WAIT_TIMEOUT);
    let notifications = notifications(&fleet);
    assert_eq!(notifications.len(), 1, "{notifications:#?}");
    // The notification describes the failed attempt, not the retry that was replaced before it started.
    assert_eq!(
        (&notifications[0]["state"], &notifications[0]["exit_code"], &notifications[0]["attempt"]),
        (&"failed".into(), &1.into(), &1.into())
    );
}

#[test]
fn a_start_failure_is_notified_despite_a_bad_directory_and_env_file() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let notifications_file = fleet.folder().join("told");
    let notice = format!("on_failure = {:?}", format!("test $PWD = / && cat >> {}", notifications_file.display()));
    let keys = ["env_file = \"/nowhere/env\"", "directory = \"/nowhere\"", notice.as_str()];
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, "true", &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    eventually("a notification is delivered", WAIT_TIMEOUT, || !notifications(&fleet).is_empty());
    let failure = notifications(&fleet).remove(0);
    assert_eq!(failure["state"], "failed", "{failure}");
    assert!(failure["reason"].as_str().unwrap().contains("/nowhere"), "{failure}");
    fleet.drain(WAIT_TIMEOUT);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_host_that_recovers_a_lost_run_sends_the_notification() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let line = crate::daemon::jobs::first_run_holds(&fleet, "job");
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &line, &["on_failure = \"cat >> told\""]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let held = crate::daemon::jobs::wait_for_beat(&fleet, "job");
    fleet[&*held.host].kill9();
    let lost = || notifications(&fleet).into_iter().find(|notice| notice["state"] == "lost");
    let lost = eventually_some("the lost run is notified", WAIT_TIMEOUT, lost);
    assert_eq!((&lost["id"], &lost["host"]), (&held.run.as_str().into(), &held.host.as_str().into()));
}

/// The run's host is partitioned, then reconnects and also reports the run as lost.
#[test]
#[ignore = "needs PostgreSQL"]
fn a_lost_run_is_notified_once_even_if_its_host_reconnects() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let service = Receiver::start(|_, _| 200);
    let ping_url = format!("ping_url = {:?}", service.url);
    let keys = ["on_failure = \"cat >> told\"", &*ping_url];
    let line = crate::daemon::jobs::first_run_holds(&fleet, "job");
    let (once, _) = once_in(std::time::Duration::from_secs(2));
    let job = |url: &str| Schedule::new(&fleet, &database).url(url.to_owned()).job("job", &once, &line, &keys);
    let (partitioned, others) = (job(&proxy.url(database.url())), job(database.url()));
    fleet.start(&["a"], |host| partitioned.on(host));
    let held = crate::daemon::jobs::wait_for_beat(&fleet, "job");
    fleet.start(&["b"], |host| others.on(host));
    proxy.set(Mode::Reset);
    eventually("the lost run is notified", WAIT_TIMEOUT, || {
        notifications(&fleet).iter().any(|notice| notice["id"] == held.run.as_str())
    });
    proxy.set(Mode::Ok);
    database.wait_for_run("job", "has the result reported by its host", |run| {
        run.state == "lost" && !(run.row["signal"].is_null() && run.row["exit_code"].is_null())
    });
    // Daemons deliver pending notifications before they exit.
    fleet.drain(WAIT_TIMEOUT);
    assert_eq!(notifications(&fleet).len(), 1, "{:#?}", notifications(&fleet));
    let pings: Vec<_> = service.requests().into_iter().filter(|request| request.path.contains("/fail")).collect();
    assert_eq!(pings.len(), 1, "{pings:?}");
}
