//! A trigger that waited for a run slot or for the database honours what changed during the wait.

use std::fs;
use std::time::Duration;

use chrono::{TimeDelta, Utc};
use rustix::process::Signal;

use crate::daemon::jobs::{finish_first_runs, first_run_holds, wait_for_beat};
use crate::support::cli::{command, run_cli};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

fn with_one_slot(schedule: &Schedule, host: &str) -> String {
    schedule.on(host).replace("[daemon]\n", "[daemon]\nmax_running_jobs = 1\n")
}

fn reload(fleet: &Fleet, config: &str) {
    let mark = fleet["a"].log().mark();
    fleet.configure("a", config);
    fleet["a"].signal(Signal::HUP);
    fleet["a"].wait_for_event_after(mark, "daemon.reloaded", |_| true);
}

/// The jobs before and after a reload. Each appends a word to the file `ran`.
fn before_and_after(base: &Schedule, once: &str) -> (Schedule, Schedule) {
    let line = |word: &str| format!("echo {word} >> ran");
    let names = ["deleted", "disabled", "moved", "rescheduled", "edited", "splayed", "unchanged"];
    let before =
        names.iter().fold(base.clone(), |all, name| all.job(name, once, &line(name), &["catch_up = \"none\""]));
    let after = base
        .clone()
        .job("disabled", once, &line("disabled"), &["enabled = false"])
        .job("moved", once, &line("moved"), &["hosts = [\"b\"]"])
        .job("rescheduled", NEVER, &line("rescheduled"), &[])
        .job("edited", once, &line("new-command"), &["catch_up = \"none\"", "lock = \"new-lock\""])
        .job("splayed", once, &line("splayed"), &["splay = \"12h\""])
        .job("unchanged", once, &line("unchanged"), &["catch_up = \"none\""]);
    (before, after)
}

fn wait_for_dropped_triggers(fleet: &Fleet) {
    for job in ["deleted", "disabled", "moved", "rescheduled"] {
        fleet["a"].wait_for_event("trigger.dropped", |event| event["job"] == job);
    }
}

/// Waits for the runs that remain after the reload and for a later one, then returns what ran.
fn what_ran(fleet: &mut Fleet, database: &Database) -> Vec<String> {
    let edited = database.wait_for_run("edited", "succeeds", |run| run.state == "succeeded");
    assert_eq!(edited.row["resource"], "new-lock");
    database.wait_for_run("unchanged", "succeeds", |run| run.state == "succeeded");
    fleet.trigger("a", "last");
    database.wait_for_run("last", "succeeds", |run| run.state == "succeeded");
    wait_for_dropped_triggers(fleet);
    fleet.drain(WAIT_TIMEOUT);
    let mut ran: Vec<_> = fs::read_to_string(fleet.folder().join("ran")).unwrap().lines().map(String::from).collect();
    ran.sort();
    ran
}

#[test]
fn a_trigger_that_waits_for_a_slot_follows_a_reload() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let base = Schedule::new(&fleet, &database).job("long", NEVER, &first_run_holds(&fleet, "long"), &[]);
    fleet.start(&["a"], |host| with_one_slot(&base, host));
    fleet.trigger("a", "long");
    wait_for_beat(&fleet, "long");
    let (once, at) = once_in(Duration::from_secs(3));
    let (before, after) = before_and_after(&base.job("last", NEVER, "true", &[]), &once);
    let before = before.job("manual", NEVER, "echo old-manual >> ran", &[]);
    let after = after.job("manual", NEVER, "echo new-manual >> ran", &[]);
    reload(&fleet, &with_one_slot(&before, "a"));
    let mut manual = command(&fleet.config_path("a"), &["trigger", "manual"]).spawn().unwrap();
    let is_requested = || database.rows("requests").iter().any(|request| request["job"] == "manual");
    eventually("the manual trigger is requested", WAIT_TIMEOUT, is_requested);
    eventually("the triggers are due", WAIT_TIMEOUT, || Utc::now() > at + TimeDelta::seconds(1));
    reload(&fleet, &with_one_slot(&after, "a"));
    finish_first_runs(&fleet);
    database.wait_for_run("manual", "succeeds", |run| run.state == "succeeded");
    assert!(manual.wait().unwrap().success());
    assert_eq!(what_ran(&mut fleet, &database), ["new-command", "new-manual", "unchanged"]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_trigger_that_waits_for_the_database_follows_a_reload() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let base = Schedule::new(&fleet, &database).url(proxy.url(database.url())).job("last", NEVER, "true", &[]);
    fleet.start(&["a"], |host| base.on(host));
    fleet.wait_until_up();
    let (once, at) = once_in(Duration::from_secs(3));
    let (before, after) = before_and_after(&base, &once);
    reload(&fleet, &before.on("a"));
    let is_registered = || database.rows("job_progress").iter().any(|row| row["job"] == "unchanged");
    eventually("the jobs are registered", WAIT_TIMEOUT, is_registered);
    proxy.set(Mode::Reset);
    eventually("the triggers are due", WAIT_TIMEOUT, || Utc::now() > at + TimeDelta::seconds(1));
    // The first reload cannot be registered in the database. That must not delay the second.
    reload(&fleet, &before.job("interim", NEVER, "true", &[]).on("a"));
    reload(&fleet, &after.job("added", NEVER, "true", &[]).on("a"));
    // A claim that began before the reload would be granted if the database came back now. The next test covers that.
    wait_for_dropped_triggers(&fleet);
    proxy.set(Mode::Ok);
    let is_registered = || database.rows("job_progress").iter().any(|row| row["job"] == "added");
    eventually("the last reload is registered", WAIT_TIMEOUT, is_registered);
    assert_eq!(what_ran(&mut fleet, &database), ["new-command", "unchanged"]);
}

#[test]
fn a_claim_that_is_granted_after_a_reload_does_not_start_the_old_job() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    // No heartbeat fails while the writers are held.
    let base = Schedule::new(&fleet, &database).timing(3_600_000, 600_000, 500).job("idle", NEVER, "true", &[]);
    fleet.start(&["a"], |host| base.on(host));
    fleet.wait_until_up();
    let (once, at) = once_in(Duration::from_secs(3));
    let before = base.clone().job("deleted", &once, "echo deleted >> ran", &[]);
    reload(&fleet, &before.job("edited", &once, "echo old-command >> ran", &[]).on("a"));
    let is_registered = || database.rows("job_progress").iter().any(|row| row["job"] == "edited");
    eventually("the jobs are registered", WAIT_TIMEOUT, is_registered);
    eventually("the triggers are nearly due", WAIT_TIMEOUT, || Utc::now() > at - TimeDelta::seconds(5));
    let writers = database.hold_writers();
    eventually("the claims wait", WAIT_TIMEOUT, || Utc::now() > at + TimeDelta::seconds(1));
    reload(&fleet, &base.job("edited", &once, "echo new-command >> ran", &[]).on("a"));
    drop(writers);
    database.wait_for_run("edited", "succeeds", |run| run.state == "succeeded");
    fleet.drain(WAIT_TIMEOUT);
    assert_eq!(fs::read_to_string(fleet.folder().join("ran")).unwrap(), "new-command\n");
}

#[test]
fn a_full_host_skips_a_trigger_whose_lock_is_held() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database)
        .job("long", EVERY_SECOND, &first_run_holds(&fleet, "long"), &["lock = \"shared\""])
        .job("other", NEVER, "true", &["lock = \"shared\""])
        .job("patient", NEVER, "true", &["lock = \"shared\"", "overlap = \"wait\""]);
    fleet.start(&["a"], |host| with_one_slot(&schedule, host));
    let holder = wait_for_beat(&fleet, "long");
    let skipped = database.wait_for_run("long", "is skipped", |run| run.state == "skipped");
    assert_eq!((skipped.reason.as_deref(), skipped.blocked_by), (Some("lock_held"), Some(holder.run)));
    for (job, state) in [("other", "skipped"), ("patient", "waiting")] {
        run_cli(&fleet.config_path("a"), &["trigger", job]);
        database.wait_for_run(job, "finds its lock held", |run| run.state == state);
    }
    finish_first_runs(&fleet);
    database.wait_for_run("patient", "succeeds", |run| run.state == "succeeded");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_waiting_run_still_starts_when_its_time_leaves_the_schedule() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let base = Schedule::new(&fleet, &database).job("long", NEVER, &first_run_holds(&fleet, "long"), &["lock = \"x\""]);
    let with = |schedule| base.clone().job("patient", schedule, "true", &["lock = \"x\"", "overlap = \"wait\""]);
    fleet.start(&["a"], |host| base.on(host));
    fleet.trigger("a", "long");
    wait_for_beat(&fleet, "long");
    fleet.configure("a", &with(EVERY_SECOND).on("a"));
    fleet["a"].signal(Signal::HUP);
    let waiting = database.wait_for_run("patient", "waits", |run| run.state == "waiting");
    reload(&fleet, &with(NEVER).on("a"));
    finish_first_runs(&fleet);
    let ended = database.wait_for_run("patient", "ends", |run| run.id == waiting.id && run.is_final());
    assert_eq!(ended.state, "succeeded");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_host_that_has_not_reloaded_keeps_the_new_schedules_waiting_runs() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    // No heartbeat announces the reload during the test.
    let base = Schedule::new(&fleet, &database).timing(3_600_000, 600_000, 500);
    let base = base.job("long", NEVER, &first_run_holds(&fleet, "long"), &["lock = \"x\""]);
    let with = |schedule| base.clone().job("patient", schedule, "true", &["lock = \"x\"", "overlap = \"wait\""]);
    fleet.start(&["a", "b"], |host| with(NEVER).on(host));
    fleet.trigger("a", "long");
    wait_for_beat(&fleet, "long");
    fleet.wait_until_up();
    let started = Utc::now();
    eventually("the edit is later than the start", WAIT_TIMEOUT, || Utc::now() > started + TimeDelta::seconds(2));
    fleet.configure("a", &with(EVERY_SECOND).on("a"));
    fleet["a"].signal(Signal::HUP);
    eventually("both hosts have seen it wait", WAIT_TIMEOUT, || database.runs_of("patient").len() >= 3);
    // As after a database outage: the other host is back before this one has sent its next heartbeat.
    database.execute("UPDATE hosts SET seen_at = now() - interval '2 hours' WHERE name = 'a'");
    let seen = database.runs_of("patient").len();
    eventually("both hosts have looked again", WAIT_TIMEOUT, || database.runs_of("patient").len() >= seen + 3);
    finish_first_runs(&fleet);
    let run = database.wait_for_run("patient", "succeeds", |run| run.state == "succeeded");
    assert_eq!(run.host.as_deref(), Some("a"));
    assert!(database.runs_of("patient").iter().all(|run| run.state != "cancelled"));
}
