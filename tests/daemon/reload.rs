//! Reloading on SIGHUP, and invalid configuration files.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use chrono::{TimeDelta, Utc};
use rustix::process::Signal;

use crate::daemon::jobs::{finish_first_runs, first_run_holds, short, wait_for_beat};
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{CLAIM_LEAD, EVERY_SECOND, NEVER, Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// A configuration with three separate errors.
const BROKEN: &str = "[database]\nurl = \"sqlite:///tmp/never-made.db\"\n[lock]\nttl = \"1s\"\n\
                      [jobs.one]\nschedule = \"61 * * * *\"\ncommand = [\"true\"]\n\
                      [jobs.two]\nschedule = \"* * * * *\"\ncomand = [\"true\"]\n";

#[test]
fn an_invalid_config_at_startup_is_refused_with_all_its_problems() {
    let fleet = Fleet::new();
    fleet.configure("a", BROKEN);
    let mut daemon = Command::new(binary());
    daemon.args(["daemon", "--config"]).arg(fleet.config_path("a")).stdin(Stdio::null());
    let output = daemon.output().unwrap();
    assert_eq!(output.status.code(), Some(78));
    let stderr = String::from_utf8(output.stderr).unwrap();
    for part in ["lock.ttl = \"1s\"", "jobs.one.schedule = \"61 * * * *\"", "jobs.two.comand"] {
        assert!(stderr.contains(part), "{part} is missing in:\n{stderr}");
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_invalid_config_at_sighup_is_logged_and_changes_nothing() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("tick", "ends", |run| run.is_final());

    fleet.configure("a", BROKEN);
    fleet["a"].signal(Signal::HUP);
    let refused = fleet["a"].wait_for_event("daemon.reload_refused", |_| true);
    let refused_at = Utc::now();
    let problems = fleet["a"].log().events("schedule.problem");
    assert!(problems.len() >= 3 && refused["problems"] == problems.len(), "{refused}, {problems:?}");
    database
        .wait_for_run("tick", "by the old schedule", |run| run.scheduled_at > refused_at && run.state == "succeeded");

    // A missing file is refused too.
    fs::remove_file(fleet.config_path("a")).unwrap();
    let mark = fleet["a"].log().mark();
    fleet["a"].signal(Signal::HUP);
    fleet["a"].wait_for_event_after(mark, "daemon.reload_refused", |_| true);
    let refused_at = Utc::now();
    database
        .wait_for_run("tick", "by the old schedule", |run| run.scheduled_at > refused_at && run.state == "succeeded");
    assert!(fleet["a"].log().events("daemon.reloaded").is_empty());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_valid_config_at_sighup_is_applied_and_running_jobs_continue() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let empty = Schedule::new(&fleet, &database);
    let before = empty.clone().job("long", EVERY_SECOND, &first_run_holds(&fleet, "long"), &[]).job(
        "old",
        EVERY_SECOND,
        &short(&fleet),
        &[],
    );
    fleet.start(&["a"], |host| before.on(host));
    let long = wait_for_beat(&fleet, "long");
    database.wait_for_run("old", "ends", |run| run.is_final());

    // Due a minute ago, and then in a year.
    let past = (Utc::now() - TimeDelta::minutes(1)).format("%-S %-M %-H %-d %-m *").to_string();
    let after = empty.job("new", EVERY_SECOND, &short(&fleet), &[]).job("past", &past, &short(&fleet), &[]);
    fleet.configure("a", &after.on("a"));
    let requested_at = Utc::now();
    fleet["a"].signal(Signal::HUP);
    let reloaded = fleet["a"].wait_for_event("daemon.reloaded", |_| true);
    let reloaded_at = Utc::now();
    assert_eq!(reloaded["jobs"], 2);

    // Long enough for a catch-up scan.
    let enough = reloaded_at + TimeDelta::seconds(9);
    database.wait_for_run("new", "some time after the reload", |run| run.scheduled_at > enough && run.is_final());
    let new = database.runs_of("new");
    assert!(new.iter().all(|run| run.scheduled_at >= requested_at), "ran for a time before the reload: {new:#?}");
    assert!(database.runs_of("past").is_empty());
    let gone =
        |job| database.runs_of(job).into_iter().filter(|run| run.scheduled_at > reloaded_at + CLAIM_LEAD).count();
    assert_eq!((gone("old"), gone("long")), (0, 0), "jobs that were removed");
    let running = database.wait_for_run("long", "continues", |run| run.id == long.run);
    assert_eq!(running.state, "running");
    finish_first_runs(&fleet);
    let ended = database.wait_for_run("long", "ends", |run| run.id == long.run && run.is_final());
    assert_eq!(ended.state, "succeeded");
}

#[test]
fn an_edit_records_no_trigger_that_the_job_never_had() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let common = Schedule::new(&fleet, &database).job("other", EVERY_SECOND, "true", &[]);
    let before =
        common.clone().job("moved", NEVER, "true", &[]).job("enabled", EVERY_SECOND, "true", &["enabled = false"]);
    // The new definitions match every second, including those before the reload.
    let after = common.job("moved", EVERY_SECOND, "true", &[]).job("enabled", EVERY_SECOND, "true", &[]);
    fleet.start(&["a"], |host| before.on(host));
    let first = database.wait_for_run("other", "ends", |run| run.is_final()).scheduled_at;
    // Catch-up leaves the latest seconds to in-flight claims. Wait until that window begins after the daemon's start.
    database.wait_for_run("other", "some seconds later", |run| run.scheduled_at > first + TimeDelta::seconds(12));
    fleet.configure("a", &after.on("a"));
    let requested_at = Utc::now();
    fleet["a"].signal(Signal::HUP);
    fleet["a"].wait_for_event("daemon.reloaded", |_| true);
    // Long enough for a catch-up scan.
    let enough = Utc::now() + TimeDelta::seconds(12);
    for job in ["moved", "enabled"] {
        database.wait_for_run(job, "some time after the reload", |run| run.scheduled_at > enough && run.is_final());
        let spurious: Vec<_> =
            database.missed_ranges(job).into_iter().filter(|range| range.from < requested_at).collect();
        assert!(spurious.is_empty(), "{job}: {spurious:#?}");
    }
    fleet.drain(WAIT_TIMEOUT);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn missed_triggers_are_recorded_for_a_job_edited_while_the_daemon_was_down() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let each_minute = format!("{} * * * * *", (Utc::now() + TimeDelta::seconds(40)).format("%-S"));
    let before = Schedule::new(&fleet, &database).job("edited", &each_minute, "true", &[]);
    let after = Schedule::new(&fleet, &database).job("edited", NEVER, "true", &[]);
    fleet.start(&["a"], |host| before.on(host));
    fleet.wait_until_up();
    fleet.drain(WAIT_TIMEOUT);
    // Simulate an hour of downtime.
    database.query("UPDATE job_progress SET caught_up_through = caught_up_through - interval '1 hour'");
    fleet.configure("a", &after.on("a"));
    fleet.launch("a");
    let missed = fleet["a"].wait_for_event("run.missed", |event| event["job"] == "edited");
    assert_eq!(missed["reason"], "edited", "{missed}");
    fleet.drain(WAIT_TIMEOUT);
    let ranges = database.missed_ranges("edited");
    let [range] = &ranges[..] else { panic!("one row, not {ranges:#?}") };
    assert_eq!((range.reason.as_str(), range.count), ("edited", 60), "{range:#?}");
    assert!(database.runs_of("edited").is_empty(), "an edited job doesn't catch up");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_job_added_during_an_outage_is_accounted_for_from_the_reload() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let before = Schedule::new(&fleet, &database).url(proxy.url(database.url())).job("never", NEVER, "true", &[]);
    fleet.start(&["a"], |host| before.on(host));
    fleet.wait_until_up();
    proxy.set(Mode::Reset);
    let (once, at) = once_in(Duration::ZERO);
    let lost = ["catch_up = \"none\"", "start_deadline = \"1s\""];
    fleet.configure("a", &before.job("new", &once, "true", &lost).on("a"));
    fleet["a"].signal(Signal::HUP);
    fleet["a"].wait_for_event("daemon.reloaded", |_| true);
    eventually("it is too late to start", WAIT_TIMEOUT, || Utc::now() > at + TimeDelta::seconds(2));
    proxy.set(Mode::Ok);
    let missed = fleet["a"].wait_for_event("run.missed", |event| event["job"] == "new");
    assert_eq!(missed["reason"], "no_catch_up", "{missed}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_reload_during_a_host_heartbeat_does_not_block_the_daemon() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job("old", NEVER, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    // Host heartbeats stay in flight while the test holds this advisory lock.
    database.query("SELECT pg_advisory_lock(1)::text");
    database.execute(
        "CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql SET lock_timeout = 0 \
         AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END'; \
         CREATE TRIGGER hold BEFORE INSERT OR UPDATE ON hosts EXECUTE FUNCTION hold()",
    );
    let blocked =
        "SELECT pid::text FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'";
    eventually("a heartbeat is in flight", WAIT_TIMEOUT, || !database.query(blocked).is_empty());

    // Reloads are applied in order, so the second event shows that the first reload has finished.
    fleet.configure("a", &schedule.job("new", EVERY_SECOND, "true", &[]).on("a"));
    for _ in 0..2 {
        let mark = fleet["a"].log().mark();
        fleet["a"].signal(Signal::HUP);
        fleet["a"].wait_for_event_after(mark, "daemon.reloaded", |_| true);
    }
    database.query("SELECT pg_advisory_unlock(1)::text");
    database.wait_for_run("new", "succeeds", |run| run.state == "succeeded");
    fleet.drain(WAIT_TIMEOUT);
}
