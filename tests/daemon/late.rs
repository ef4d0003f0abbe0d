//! `late`, hung runs, and `overdue` for a stopped host. The simulator covers the limits that take hours.

use std::fs;
use std::time::Duration;

use chrono::{SecondsFormat, TimeDelta, Utc};
use rustix::process::Signal;

use super::cluster_alerts::Hook;
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

on_both_databases! {
    a_job_behind_a_run_is_late_only_once_that_run_is_hung,
    the_jobs_of_a_stopped_host_stay_watched,
    status_stops_blaming_a_host_that_has_returned,
    a_stopped_host_follows_a_deployment,
    a_frozen_host_follows_a_deployment_until_it_returns,
    the_jobs_of_an_invalid_file_stay_watched,
    only_an_operator_can_excuse_a_cancelled_run,
}

const NOTIFY: &str = "notify = ['hook']";
const UNTIL_RELEASED: &str = "while [ -e hold ]; do sleep 0.2; done";

fn status(fleet: &Fleet) -> String {
    run_cli(&fleet.config_path("a"), &["status", "--check"]).stdout
}

/// Waits until a job that is due has been checked three more times.
fn wait_for_checks(database: &Database, job: &str) {
    let revision = || {
        let watch = database.rows("start_watches").into_iter().find(|watch| watch["job"] == job)?;
        watch["revision"].as_i64().filter(|_| !watch["due_at"].is_null())
    };
    eventually(format!("{job} is due"), WAIT_TIMEOUT, || revision().is_some());
    let first = revision().unwrap();
    eventually(format!("{job} is checked"), WAIT_TIMEOUT, || revision() >= Some(first + 3));
}

fn a_job_behind_a_run_is_late_only_once_that_run_is_hung(mut fleet: Fleet, database: &Database) {
    let (hook, hold) = (Hook::new(), fleet.folder().join("hold"));
    let schedule = Schedule::new(&fleet, database)
        .job("backup", NEVER, UNTIL_RELEASED, &[NOTIFY, "lock = 'db'", "overlap = 'wait'"])
        .job("report", EVERY_SECOND, "true", &[NOTIFY, "lock = 'db'", "alert_if_late = '2s'"])
        .job("shortens-the-interval", NEVER, "true", &["expect_duration.max = '1s'"]);
    fleet.start(&["a"], |host| hook.added_to(&schedule.on(host)));
    fleet.wait_until_up();
    fleet.trigger("a", "backup");
    database.wait_for_run("backup", "it succeeds", |run| run.state == "succeeded");
    fs::write(&hold, "").unwrap();
    fleet.trigger("a", "backup");
    database.wait_for_run("backup", "it runs", |run| run.state == "running");
    wait_for_checks(database, "report");
    assert_eq!(hook.events("job/report"), [""; 0]);

    let earlier = (Utc::now() - TimeDelta::hours(2)).to_rfc3339_opts(SecondsFormat::Millis, true);
    database.execute(&format!(
        "UPDATE runs SET scheduled_at = '{earlier}', created_at = '{earlier}', started_at = '{earlier}'
         WHERE job = 'backup' AND state = 'running'"
    ));
    let hung = hook.wait_for("too_long", "too_long/backup");
    let late = hook.wait_for("late", "job/report");
    let holder = format!("by run {} of backup on a", hung["id"].as_str().unwrap());
    assert!(late["text"].as_str().unwrap().contains(&holder) && late["state"] == "late", "{late}");
    let problems = status(&fleet);
    assert!(problems.contains("Job report is late") && problems.contains("backup is running too long"), "{problems}");

    fs::remove_file(hold).unwrap();
    hook.wait_for("recovery", "job/report");
    assert!(!status(&fleet).contains("is late"));
    assert_eq!(hook.events("job/report"), ["late", "recovery"]);
    assert_eq!(fleet["a"].log().events("job.late").len(), 1);
}

fn the_jobs_of_a_stopped_host_stay_watched(mut fleet: Fleet, database: &Database) {
    let hook = Hook::new();
    let keys = [NOTIFY, "hosts = ['b']", "start_deadline = '3s'", "failures_before_notice = 1000"];
    let config = |host: &str| {
        let every = [NOTIFY, "run_on = 'every'", "alert_if_no_success = '6s'"];
        let shared = Schedule::new(&fleet, database).job("pinned", EVERY_SECOND, "true", &keys);
        let shared = shared.job("backup", EVERY_SECOND, "true", &every);
        hook.added_to(&if host == "b" { shared.job("own", EVERY_SECOND, "true", &keys) } else { shared }.on(host))
    };
    let [a, b] = ["a", "b"].map(config);
    fleet.start(&["b", "a"], |host| if host == "a" { a.clone() } else { b.clone() });
    fleet.wait_until_up();
    let on_a = fleet.config_path("a");
    let hosts = |action| assert_eq!(run_cli(&on_a, &["hosts", action, "b"]).code, 0);
    hosts("drain");
    // The stop would requeue a run that is only claimed, and a drain does not excuse a time that was due before it.
    fleet["b"].wait_for_event("host.drained", |_| true);
    eventually("b has no open run", WAIT_TIMEOUT, || {
        database.query("SELECT job FROM runs WHERE host = 'b' AND finished_at IS NULL").is_empty()
    });
    fleet["b"].signal(Signal::TERM);
    fleet["b"].wait_exit(WAIT_TIMEOUT);
    wait_for_checks(database, "pinned");
    let incidents = ["job/pinned", "job/own", "job/backup/b"];
    assert_eq!(incidents.map(|incident| hook.events(incident).len()), [0; 3], "the drain is expected");

    hosts("undrain");
    let late = hook.wait_for("late", "job/pinned");
    assert!(late["reason"].as_str().unwrap().contains("b has no running daemon"), "{late}");
    hook.wait_for("late", "job/own");
    assert_eq!(hook.wait_for("overdue", "job/backup/b")["told_by"], "a");
    assert!(status(&fleet).contains("backup on b is overdue"));
    fleet.launch("b");
    for incident in incidents {
        hook.wait_for("recovery", incident);
    }
}

fn status_stops_blaming_a_host_that_has_returned(mut fleet: Fleet, database: &Database) {
    let keys = ["after = 'dump'", "hosts = ['b']", "start_deadline = '2s'"];
    let schedule = Schedule::new(&fleet, database).job("dump", NEVER, "true", &[]).bare("upload", "true", &keys);
    fleet.start(&["b", "a"], |host| schedule.on(host));
    fleet.wait_until_up();
    fleet["b"].signal(Signal::TERM);
    fleet["b"].wait_exit(WAIT_TIMEOUT);
    fleet.trigger("a", "dump");
    database.wait_for_run("upload", "is missed", |run| run.state == "missed");
    let expect_cause = |fleet: &Fleet, cause: &str| {
        eventually(format!("the stored cause is {cause:?}"), WAIT_TIMEOUT, || {
            database.query("SELECT cause FROM start_watches WHERE job = 'upload'").concat().contains(cause)
        });
        let status = status(fleet);
        assert!(status.lines().any(|line| line.contains("upload is late") && line.contains(cause)), "{status}");
    };
    expect_cause(&fleet, "b has no running daemon");
    fleet.launch("b");
    expect_cause(&fleet, "That run was missed: it could not start within");
}

fn a_stopped_host_follows_a_deployment(mut fleet: Fleet, database: &Database) {
    let hook = Hook::new();
    let (every, watched) = ("run_on = 'every'", "alert_if_no_success = '1s'");
    let before = Schedule::new(&fleet, database)
        .job("removed", EVERY_SECOND, "false", &[NOTIFY])
        .job("disabled", NEVER, "true", &[NOTIFY, every, watched])
        .job("moved", NEVER, "true", &[NOTIFY, every, watched])
        .job("unwatched", NEVER, "true", &[NOTIFY, every, watched]);
    let after = Schedule::new(&fleet, database)
        .job("disabled", NEVER, "true", &[NOTIFY, every, watched, "enabled = false"])
        .bare("downstream", "true", &[NOTIFY, every, watched, "after = ['disabled']"])
        .job("moved", NEVER, "true", &[NOTIFY, every, watched, "hosts = ['a']"])
        .job("unwatched", NEVER, "true", &[NOTIFY, every]);
    fleet.start(&["a", "b"], |host| hook.added_to(&before.on(host)));
    let incidents = ["job/removed", "job/disabled/b", "job/moved/b", "job/unwatched/b"];
    eventually("all incidents are open", WAIT_TIMEOUT, || incidents.iter().all(|it| !hook.events(it).is_empty()));
    fleet.drain(WAIT_TIMEOUT);
    fleet.start(&["a"], |host| hook.added_to(&after.on(host)));
    for incident in incidents {
        assert_eq!(hook.wait_for("recovery", incident)["reason"], incident.split('/').nth(1).unwrap());
    }
    assert!(status(&fleet).contains("moved on a is overdue"));
    assert_eq!(run_cli(&fleet.config_path("a"), &["mute", "moved", "--for", "1h"]).code, 0);
    stays("nothing else is overdue", Duration::from_millis(1_500), || !status(&fleet).contains("is overdue"));
}

fn a_frozen_host_follows_a_deployment_until_it_returns(mut fleet: Fleet, database: &Database) {
    let hook = Hook::new();
    let schedule = |enabled| {
        let keys = [NOTIFY, "run_on = 'every'", "alert_if_no_success = '1s'", enabled];
        Schedule::new(&fleet, database).job("backup", NEVER, "true", &keys)
    };
    let [before, after] = ["enabled = true", "enabled = false"].map(schedule);
    fleet.start(&["a", "b"], |host| hook.added_to(&before.on(host)));
    hook.wait_for("overdue", "job/backup/b");
    database.stop_between_writes(fleet["b"].pid());
    hook.wait_for("host_down", "host/b");
    fs::write(fleet.config_path("a"), hook.added_to(&after.on("a"))).unwrap();
    fleet["a"].signal(Signal::HUP);
    assert_eq!(hook.wait_for("recovery", "job/backup/b")["reason"], "disabled");
    fleet["b"].signal(Signal::CONT);
    eventually("the job that b still has is watched again", WAIT_TIMEOUT, || {
        hook.events("job/backup/b").ends_with(&["recovery".to_owned(), "overdue".to_owned()])
    });
}

fn the_jobs_of_an_invalid_file_stay_watched(mut fleet: Fleet, database: &Database) {
    let hook = Hook::new();
    let schedule = Schedule::new(&fleet, database).job(
        "shortens-the-interval",
        EVERY_SECOND,
        "true",
        &["expect_duration.max = '8s'", "alert_if_late = '8s'"],
    );
    let job = |name, keys| format!("[jobs.{name}]\nevery = '1s'\nuser = '@daemon'\nshell = 'true'\n{NOTIFY}\n{keys}\n");
    let jobs = job("report", "start_deadline = '3s'") + &job("backup", "run_on = 'every'\nalert_if_no_success = '6s'");
    let file = fleet.config_path("a").with_file_name("jobs.d").join("team.toml");
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    fs::write(&file, &jobs).unwrap();
    fleet.start(&["a"], |host| hook.added_to(&schedule.on(host)));
    database.wait_for_run("report", "it succeeds", |run| run.state == "succeeded");
    fleet.drain(WAIT_TIMEOUT);
    // A run that the stop has requeued would be missed, and its `failure` would take the place of `late`.
    database.execute("DELETE FROM runs WHERE state = 'waiting'");
    fs::write(&file, "[jobs").unwrap();
    fleet.launch("a");
    let late = hook.wait_for("late", "job/report");
    assert!(late["reason"].as_str().unwrap().contains("a has an invalid file"), "{late}");
    hook.wait_for("overdue", "job/backup/a");
    let problems = status(&fleet);
    for problem in ["report is late", "backup on a is overdue", "Host a has an invalid file"] {
        assert!(problems.contains(problem), "{problems}");
    }

    fs::write(&file, job("report", "start_deadline = '1m'")).unwrap();
    fleet["a"].signal(Signal::HUP);
    assert_eq!(hook.wait_for("recovery", "job/report")["state"], "succeeded");
    assert_eq!(hook.wait_for("recovery", "job/backup/a")["reason"], "removed");
}

/// The two downstream runs end with the same state and reason.
fn only_an_operator_can_excuse_a_cancelled_run(mut fleet: Fleet, database: &Database) {
    let (hook, hold) = (Hook::new(), fleet.folder().join("hold"));
    let keys = [NOTIFY, "after = ['dump']", "lock = 'db'", "alert_if_late = '2s'"];
    let schedule = Schedule::new(&fleet, database)
        .job("holder", NEVER, UNTIL_RELEASED, &["lock = 'db'"])
        .job("dump", NEVER, "true", &[])
        .bare("cancelled", "true", &keys)
        .bare("dropped", "exit 1", &keys);
    fs::write(&hold, "").unwrap();
    fleet.start(&["a"], |host| hook.added_to(&schedule.on(host)));
    fleet.wait_until_up();
    fleet.trigger("a", "holder");
    database.wait_for_run("holder", "it runs", |run| run.state == "running");
    fleet.trigger("a", "dump");
    let waiting = database.wait_for_run("cancelled", "it waits", |run| run.state == "waiting");
    assert_eq!(run_cli(&fleet.config_path("a"), &["cancel", &waiting.id]).code, 0);
    database.execute(
        "UPDATE runs SET (state, reason, finished_at) = (SELECT state, reason, finished_at FROM runs WHERE job = 'cancelled')
         WHERE job = 'dropped'",
    );
    fs::remove_file(hold).unwrap();
    hook.wait_for("late", "job/dropped");
    stays("the cancelled run is excused", Duration::from_secs(3), || hook.events("job/cancelled").is_empty());
    fleet.trigger("a", "dump");
    hook.wait_for("failure", "job/dropped");
}
