//! A trigger by hand that no host has taken is seen, can be taken back, and is refused at once where nobody may take it.

use chrono::{TimeDelta, Utc};
use rustix::process::Signal;

use crate::operator::{NEVER, ask, refused};
use crate::support::asking::command;
use crate::support::daemon::Daemon;
use crate::support::fleet::Fleet;
use crate::support::schedule::Schedule;
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually};

fn it_is_seen_and_taken_back(database: &Database, fleet: &mut Fleet) {
    let schedule = Schedule::new(fleet, database).timing(60_000, 15_000, 5_000).job("report", NEVER, "true", &[]).job(
        "brief",
        NEVER,
        "true",
        &["start_deadline = \"3s\""],
    );
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    // It lives by the tables, and takes nothing.
    database.stop_between_writes(fleet["a"].pid());
    for job in ["report", "brief"] {
        let asked = ask(&config, &["trigger", job, "--reason", "it was empty"]);
        assert!(asked.code == 0 && asked.stdout.contains("No host has claimed the run yet"), "{asked:?}");
    }
    let status = ask(&config, &["status"]).stdout;
    let line = status.lines().find(|line| line.starts_with("report ")).unwrap_or_else(|| panic!("{status}"));
    assert!(line.contains("requested") && line.contains("it was empty"), "{line}");
    let requests = || -> Vec<_> {
        let all = ask(&config, &["status", "--json"]).objects();
        all.into_iter().filter(|object| object["kind"] == "request").collect()
    };
    let request = requests().into_iter().find(|request| request["job"] == "report").unwrap();
    assert_eq!(request["asked_reason"], "it was empty");
    let id = request["id"].as_str().unwrap();
    assert!(line.contains(&id[id.len() - 8..]), "{line}");

    let back = ask(&config, &["cancel", &id[id.len() - 8..], "--reason", "a mistake"]);
    assert!(back.code == 0 && back.stdout.contains("Cancelled the request for job report"), "{back:?}");
    assert!(requests().iter().all(|request| request["job"] == "brief"));
    let said = refused(&config, &["cancel", "report"], 1);
    assert!(said.contains("job report has no active or waiting run"), "{said}");
    let run = database.wait_for_run("report", "is over", |run| run.state == "cancelled");
    assert!(run.reason.as_deref().unwrap().contains(": a mistake"), "{run:?}");

    let asked_at = database.rows("requests").into_iter().find(|row| row["job"] == "brief").unwrap();
    let asked_at = crate::support::tables::instant(&asked_at["made_at"]).unwrap();
    eventually("its time is over", PATIENCE, || Utc::now() - asked_at > TimeDelta::seconds(4));
    fleet["a"].signal(Signal::CONT);
    let missed = database.wait_for_run("brief", "is missed", |run| run.state == "missed");
    assert_eq!(missed.reason.as_deref(), Some("start_deadline"));
    fleet["a"].wait_for_event("run.missed", |event| event["run"] == missed.id.as_str());
    assert_eq!((database.runs_of("report").len(), database.runs_of("brief").len()), (1, 1), "neither runs");
    assert_eq!(requests(), [serde_json::Value::Null; 0]);
}

#[test]
fn a_trigger_that_no_host_has_taken_is_seen_taken_back_and_missed_in_the_end_on_postgres() {
    it_is_seen_and_taken_back(&Database::postgres(), &mut Fleet::new());
}

#[test]
fn a_trigger_that_no_host_has_taken_is_seen_taken_back_and_missed_in_the_end_on_sqlite() {
    let mut fleet = Fleet::new();
    it_is_seen_and_taken_back(&Database::sqlite_in(fleet.folder()), &mut fleet);
}

#[test]
fn a_host_that_may_not_take_a_trigger_is_refused_at_once() {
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
    for (job, host, able) in [("bound", "web-2", "web-1"), ("labelled", "web-1", "web-2")] {
        let said = refused(&config, &["trigger", job, "--host", host], 64);
        assert!(
            said.contains(&format!("cannot start job {job}: host {host} is not eligible")) && said.contains(able),
            "{said}"
        );
        assert_eq!(ask(&config, &["trigger", job, "--host", able, "--wait"]).code, 0);
    }
    let said = refused(&config, &["trigger", "bound", "--host", "web1"], 64);
    assert!(said.contains("no host \"web1\"") && said.contains("; did you mean \"web-"), "{said}");

    // Who asks from a host without the file hears it from the daemon.
    fleet.configure("bare", &Schedule::new(&fleet, &database).on("bare"));
    let said = ask(&fleet.config_path("bare"), &["trigger", "bound", "--host", "web-2"]);
    assert!(said.code == 1 && said.stderr.contains("no_host"), "{said:?}");

    fleet["web-2"].kill9();
    let dead = || ask(&config, &["trigger", "labelled", "--host", "web-2"]).code == 69;
    eventually("web-2 counts as dead", PATIENCE, dead);
    let said = refused(&config, &["trigger", "labelled", "--host", "web-2"], 69);
    assert!(said.contains("host \"web-2\" is down or unreachable (last seen "), "{said}");
}

#[test]
fn a_trigger_that_only_a_drained_host_may_take_is_refused_though_others_have_the_job() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("bound", NEVER, "true", &["hosts = [\"web-1\"]"]);
    fleet.start(&["web-1", "web-2"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("web-2");
    assert_eq!(ask(&config, &["hosts", "drain", "web-1", "--reason", "new disks"]).code, 0);
    let said = refused(&config, &["trigger", "bound"], 69);
    assert!(
        said.contains("cannot start job bound: every host that could run it is drained")
            && said.contains("web-1 is drained by "),
        "{said}"
    );
    assert_eq!(ask(&config, &["hosts", "undrain", "web-1"]).code, 0);
    assert_eq!(ask(&config, &["trigger", "bound", "--wait"]).code, 0);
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

    let unclaimed = ask(&config, &["trigger", "report"]);
    assert!(unclaimed.code == 0 && unclaimed.stdout.contains(FIX), "{unclaimed:?}");

    let waiting = Daemon::from_command("trigger", &command(&config, &["trigger", "report", "--wait"]));
    eventually("--wait explains the wait", PATIENCE, || waiting.log().stray_lines().concat().contains(FIX));
    drop(waiting);

    fleet.drain(PATIENCE);
    let without_daemon = refused(&config, &["trigger", "report"], 69);
    assert!(without_daemon.contains(FIX), "{without_daemon}");

    std::fs::write(&config, schedule.job("new", NEVER, "true", &[]).on("a")).unwrap();
    let unregistered = refused(&config, &["trigger", "new"], 64);
    assert!(unregistered.contains(FIX), "{unregistered}");
}
