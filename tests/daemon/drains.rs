//! `cronlatch hosts drain` and `undrain`.

use std::process::{Command, Stdio};

use chrono::{TimeDelta, Utc};

use crate::daemon::commands::cronlatch;
use crate::daemon::jobs::{finish_first_runs, first_run_holds, short, wait_for_beat};
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

fn cli(fleet: &Fleet, arguments: &[&str]) -> CommandOutput {
    cronlatch(&fleet.config_path("a"), arguments)
}

fn assert_drain_survives_restart(fleet: &mut Fleet, database: &Database) {
    let schedule = Schedule::new(fleet, database).job("tick", EVERY_SECOND, &short(fleet), &[]).job(
        "each",
        EVERY_SECOND,
        "true",
        &["run_on = \"every\""],
    );
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    database.wait_for_run("tick", "runs on a", |run| run.host.as_deref() == Some("a"));
    let answer = cli(fleet, &["hosts", "drain", "a", "--reason", "new disks"]);
    assert!(answer.code == 0 && answer.stdout.starts_with("Host a is drained as of "), "{answer:?}");
    assert!(answer.stdout.contains("their triggers may be missed: each"), "{answer:?}");
    let drained_at = Utc::now();
    let refused = cli(fleet, &["trigger", "each", "--host", "a"]);
    assert!(refused.code == 69 && refused.stderr.contains("a is drained by "), "{refused:?}");
    assert!(refused.stderr.contains("because \"new disks\""), "{refused:?}");
    let drained = fleet["a"].wait_for_event("host.drained", |_| true);
    assert_eq!(drained["reason"], "new disks", "{drained}");
    let on_time = |after| {
        move |run: &crate::support::database::Run| {
            run.scheduled_at > after + TimeDelta::seconds(3) && run.state == "succeeded" && run.trigger == "schedule"
        }
    };
    database.wait_for_run("tick", "keeps running", on_time(drained_at));
    fleet["a"].kill9();
    fleet.launch("a");
    fleet["a"].wait_for_event("daemon.started", |_| true);
    fleet["a"].wait_for_event("host.drained", |event| event["reason"] == "new disks");
    let restarted_at = Utc::now();
    database.wait_for_run("tick", "keeps running", on_time(restarted_at));
    let on_a = |run: &crate::support::database::Run| {
        run.host.as_deref() == Some("a") && run.claimed_at.is_some_and(|at| at > drained_at)
    };
    let claimed: Vec<_> = database.runs().into_iter().filter(on_a).collect();
    assert!(claimed.is_empty(), "{claimed:#?}");

    assert_drain_is_reported(fleet);
    let ran_on_b = |run: &crate::support::database::Run| run.target == "b" && run.state == "succeeded";
    let why = database.runs_of("each").into_iter().rfind(ran_on_b).unwrap().scheduled_at;
    let why = cli(fleet, &["why", "each", &why.to_rfc3339()]);
    let stdout = why.stdout.replace("\n ", " ");
    assert!(stdout.contains("Ran on b") && names_the_drain(&stdout), "{why:?}");

    let answer = cli(fleet, &["hosts", "undrain", "a"]);
    assert!(answer.stdout.contains("because \"new disks\""), "{answer:?}");
    fleet["a"].wait_for_event("host.undrained", |_| true);
    let undrained_at = Utc::now();
    database.wait_for_run("tick", "runs on a again", |run| on_a(run) && run.claimed_at > Some(undrained_at));
    fleet.drain(WAIT_TIMEOUT);
    fleet.ledger().read().assert_each_trigger_ran_once();
}

/// Whether the output of `why` gives the drain as the cause.
fn names_the_drain(why: &str) -> bool {
    why.lines().any(|line| line.starts_with("Host a was not available from ") && line.contains("it was drained by "))
}

fn assert_drain_is_reported(fleet: &Fleet) {
    let hosts = cli(fleet, &["hosts", "--json"]).objects();
    let a = hosts.iter().find(|host| host["host"] == "a").unwrap();
    assert_eq!((&a["drained"], &a["drained_reason"]), (&true.into(), &"new disks".into()), "{a}");
    assert_eq!(a["version"], env!("CARGO_PKG_VERSION"));
    let table = cli(fleet, &["hosts"]).stdout;
    let is_drained_host = |line: &str| line.contains("new disks") && line.ends_with(env!("CARGO_PKG_VERSION"));
    assert!(table.lines().any(is_drained_host), "{table}");
    let status = cli(fleet, &["status"]).stdout;
    assert!(status.lines().any(|line| line.starts_with("a ") && line.contains("new disks")), "{status}");
    let status = cli(fleet, &["status", "--json"]).objects();
    assert!(status.iter().any(|object| object["kind"] == "drain" && object["host"] == "a"), "{status:?}");
    let doctor = cli(fleet, &["doctor", "--json"]).objects();
    let check = doctor.iter().find(|check| check["check"] == "drains").unwrap();
    assert_eq!(check["status"], "warn", "{check}");
    let unknown = cli(fleet, &["hosts", "drain", "web-9"]);
    assert!(unknown.code == 64 && unknown.stderr.contains("known hosts: a, b"), "{unknown:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_drained_host_claims_nothing_even_after_a_restart_on_postgres() {
    let mut fleet = Fleet::new();
    assert_drain_survives_restart(&mut fleet, &Database::postgres());
}

#[test]
fn a_drained_host_claims_nothing_even_after_a_restart_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    assert_drain_survives_restart(&mut fleet, &database);
}

#[test]
fn drain_with_wait_returns_when_active_runs_have_finished() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("long", EVERY_SECOND, &first_run_holds(&fleet, "long"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    wait_for_beat(&fleet, "long");
    let mut command = Command::new(binary());
    command.args(["hosts", "drain", "a", "--wait", "--config"]).arg(fleet.config_path("a"));
    let mut waiting = command.stdout(Stdio::piped()).spawn().unwrap();
    // The count includes the claim of the next trigger while that is in flight.
    fleet["a"].wait_for_event("host.drained", |event| event["running"] == 1 || event["running"] == 2);
    assert!(waiting.try_wait().unwrap().is_none(), "the command returned while a run was active");
    finish_first_runs(&fleet);
    let mut ended = None;
    eventually("the drain returns", WAIT_TIMEOUT, || {
        ended = waiting.try_wait().unwrap();
        ended.is_some()
    });
    assert!(ended.unwrap().success());
    let runs = database.runs_of("long");
    assert!(runs.iter().all(|run| run.state != "running" && run.state != "claimed"), "{runs:#?}");
    // All of the job's hosts are drained, and `why` reports that for later triggers.
    let later = database.runs_of("long").last().unwrap().scheduled_at + TimeDelta::seconds(3);
    eventually("later triggers are due", WAIT_TIMEOUT, || Utc::now() > later + TimeDelta::seconds(1));
    let why = cli(&fleet, &["why", "long", &later.to_rfc3339()]);
    assert!(names_the_drain(&why.stdout), "{why:?}");
    fleet.drain(WAIT_TIMEOUT);
}
