//! Unclaimed manual triggers are listed and can be cancelled. A trigger that no host can run is refused immediately.

use chrono::{TimeDelta, Utc};
use rustix::process::Signal;

use crate::operator::{NEVER, refused, run_cli};
use crate::support::cli::command;
use crate::support::daemon::Daemon;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::Schedule;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

fn check_unclaimed_triggers(database: &Database, fleet: &mut Fleet) {
    let schedule = Schedule::new(fleet, database).timing(60_000, 15_000, 5_000).job("report", NEVER, "true", &[]).job(
        "brief",
        NEVER,
        "true",
        &["start_deadline = \"3s\""],
    );
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    // The stopped daemon still looks alive in the database, but claims nothing.
    database.stop_between_writes(fleet["a"].pid());
    for job in ["report", "brief"] {
        let triggered = run_cli(&config, &["trigger", job, "--reason", "it was empty"]);
        assert!(triggered.code == 0 && triggered.stdout.contains("No host has claimed the run yet"), "{triggered:?}");
    }
    let status = run_cli(&config, &["status"]).stdout;
    let line = status.lines().find(|line| line.starts_with("report ")).unwrap_or_else(|| panic!("{status}"));
    assert!(line.contains("requested") && line.contains("it was empty"), "{line}");
    let requests = || -> Vec<_> {
        let all = run_cli(&config, &["status", "--json"]).objects();
        all.into_iter().filter(|object| object["kind"] == "request").collect()
    };
    let request = requests().into_iter().find(|request| request["job"] == "report").unwrap();
    assert_eq!(request["asked_reason"], "it was empty");
    let id = request["id"].as_str().unwrap();
    assert!(line.contains(&id[id.len() - 8..]), "{line}");

    let cancelled = run_cli(&config, &["cancel", &id[id.len() - 8..], "--reason", "a mistake"]);
    assert!(cancelled.code == 0 && cancelled.stdout.contains("Cancelled the request for job report"), "{cancelled:?}");
    assert!(requests().iter().all(|request| request["job"] == "brief"));
    let output = refused(&config, &["cancel", "report"], 1);
    assert!(output.contains("job report has no active or waiting run"), "{output}");
    let run = database.wait_for_run("report", "has ended", |run| run.state == "cancelled");
    assert!(run.reason.as_deref().unwrap().contains(": a mistake"), "{run:?}");

    let requested_at = database.rows("requests").into_iter().find(|row| row["job"] == "brief").unwrap();
    let requested_at = crate::support::database::parse_timestamp(&requested_at["made_at"]).unwrap();
    eventually("the start deadline has passed", WAIT_TIMEOUT, || Utc::now() - requested_at > TimeDelta::seconds(4));
    fleet["a"].signal(Signal::CONT);
    let missed = database.wait_for_run("brief", "is missed", |run| run.state == "missed");
    assert_eq!(missed.reason.as_deref(), Some("start_deadline"));
    fleet["a"].wait_for_event("run.missed", |event| event["run"] == missed.id.as_str());
    assert_eq!((database.runs_of("report").len(), database.runs_of("brief").len()), (1, 1), "neither runs");
    assert_eq!(requests(), [serde_json::Value::Null; 0]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn unclaimed_triggers_are_listed_then_cancelled_or_missed_on_postgres() {
    check_unclaimed_triggers(&Database::postgres(), &mut Fleet::new());
}

#[test]
fn unclaimed_triggers_are_listed_then_cancelled_or_missed_on_sqlite() {
    let mut fleet = Fleet::new();
    check_unclaimed_triggers(&Database::sqlite_in(fleet.folder()), &mut fleet);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_trigger_for_an_ineligible_host_is_refused_immediately() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job("bound", NEVER, "true", &["hosts = [\"web-1\"]"]).job(
        "labelled",
        NEVER,
        "true",
        &["labels = [\"gpu\"]"],
    );
    fleet.start(&["web-1", "web-2"], |host| {
        if host == "web-2" { schedule.on_labelled(host, &["gpu"]) } else { schedule.on(host) }
    });
    fleet.wait_until_up();
    let config = fleet.config_path("web-1");
    for (job, host, eligible) in [("bound", "web-2", "web-1"), ("labelled", "web-1", "web-2")] {
        let output = refused(&config, &["trigger", job, "--host", host], 64);
        assert!(
            output.contains(&format!("cannot start job {job}: host {host} is not eligible"))
                && output.contains(eligible),
            "{output}"
        );
        assert_eq!(run_cli(&config, &["trigger", job, "--host", eligible, "--wait"]).code, 0);
    }
    let output = refused(&config, &["trigger", "bound", "--host", "web1"], 64);
    assert!(output.contains("no host \"web1\"") && output.contains("; did you mean \"web-"), "{output}");

    // A host without the job definition cannot check eligibility, so the refusal comes from the daemon.
    fleet.configure("bare", &Schedule::new(&fleet, &database).on("bare"));
    let output = run_cli(&fleet.config_path("bare"), &["trigger", "bound", "--host", "web-2"]);
    assert!(output.code == 1 && output.stderr.contains("no_host"), "{output:?}");

    fleet["web-2"].kill9();
    database.wait_until_dead("web-2");
    let output = refused(&config, &["trigger", "labelled", "--host", "web-2"], 69);
    assert!(output.contains("host \"web-2\" is down or unreachable (last seen "), "{output}");
}

#[test]
fn a_trigger_is_refused_if_its_only_eligible_host_is_drained() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("bound", NEVER, "true", &["hosts = [\"web-1\"]"]);
    fleet.start(&["web-1", "web-2"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("web-2");
    assert_eq!(run_cli(&config, &["hosts", "drain", "web-1", "--reason", "new disks"]).code, 0);
    let output = refused(&config, &["trigger", "bound"], 69);
    assert!(
        output.contains("cannot start job bound: every host that could run it is drained")
            && output.contains("web-1 is drained by "),
        "{output}"
    );
    assert_eq!(run_cli(&config, &["hosts", "undrain", "web-1"]).code, 0);
    assert_eq!(run_cli(&config, &["trigger", "bound", "--wait"]).code, 0);
}

#[test]
fn trigger_names_the_fix_while_the_database_is_behind() {
    const FIX: &str = "has already seen fencing token 1000; run `cronlatch migrate --after-restore`";
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("report", NEVER, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    database.execute("INSERT INTO restores (noticed_at, seen_token) VALUES ('2026-01-01T00:00:00.000Z', 1000)");

    let unclaimed = run_cli(&config, &["trigger", "report"]);
    assert!(unclaimed.code == 0 && unclaimed.stdout.contains(FIX), "{unclaimed:?}");

    let waiting = Daemon::from_command("trigger", &command(&config, &["trigger", "report", "--wait"]));
    eventually("--wait explains the wait", WAIT_TIMEOUT, || waiting.log().stray_lines().concat().contains(FIX));
    drop(waiting);

    fleet.drain(WAIT_TIMEOUT);
    let without_daemon = refused(&config, &["trigger", "report"], 69);
    assert!(without_daemon.contains(FIX), "{without_daemon}");

    std::fs::write(&config, schedule.job("new", NEVER, "true", &[]).on("a")).unwrap();
    let unregistered = refused(&config, &["trigger", "new"], 64);
    assert!(unregistered.contains(FIX), "{unregistered}");
}
