//! Contention reports match the run history, whether built from the database or from logs, and name blocking commands.

use std::fs;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::operator::run_cli;
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually_some};

/// Returns a blocked trigger as `contention` reports it from the database and from one daemon's log.
fn blocked_trigger_reports(fleet: &Fleet, daemon: &Daemon, run: &str) -> [Option<Value>; 2] {
    let config = fleet.config_path("a");
    let log = fleet.folder().join("a.log");
    fs::write(&log, daemon.log().lines().iter().map(|line| format!("{line}\n")).collect::<String>()).unwrap();
    let find_in = |arguments: &[&str]| {
        let reports = run_cli(&config, arguments).objects();
        let all = reports.iter().flat_map(|report| report["held_off_triggers"].as_array().unwrap().clone());
        all.into_iter().find(|blocked| blocked["run"] == run)
    };
    [find_in(&["contention", "--json"]), find_in(&["contention", "--json", "--from-log", log.to_str().unwrap()])]
}

/// Starts a command on `web-1` that holds the lock `shared`. Returns the process and its row in `holds`.
fn hold(fleet: &Fleet, database: &Database) -> (Child, Value) {
    fleet.configure("web-1", &Schedule::new(fleet, database).on("web-1"));
    let config = fleet.config_path("web-1");
    assert_eq!(run_cli(&config, &["migrate"]).code, 0);
    let mut holder = Command::new(binary());
    holder.env("CRONLATCH_CONFIG", config).args(["lock", "shared", "--", "sleep", "300"]).stdin(Stdio::null());
    let holder = holder.stdout(Stdio::null()).spawn().unwrap();
    let recorded = || database.rows("holds").into_iter().find(|hold| !hold["pid"].is_null());
    (holder, eventually_some("the pid is recorded", WAIT_TIMEOUT, recorded))
}

fn end(mut holder: Child) {
    kill_process(Pid::from_child(&holder), Signal::TERM).unwrap();
    holder.wait().unwrap();
}

fn check_paused_and_cancelled_waits(database: &Database, fleet: &mut Fleet) {
    let wait_keys = ["lock = \"shared\"", "overlap = \"wait\"", "wait_for = \"5m\""];
    let (holder, _) = hold(fleet, database);
    let schedule = Schedule::new(fleet, database).job("paused", EVERY_SECOND, "true", &wait_keys).job(
        "cancelled",
        EVERY_SECOND,
        "true",
        &wait_keys,
    );
    fleet.start(&["a"], |host| schedule.on(host));
    let config = fleet.config_path("a");
    for (job, act, state, reason) in
        [("paused", "pause", "missed", "paused"), ("cancelled", "cancel", "cancelled", "cancelled by ")]
    {
        let run = database.wait_for_run(job, "waits", |run| run.state == "waiting");
        assert_eq!(run_cli(&config, &[act, job]).code, 0);
        let ended = fleet["a"].wait_for_event(&format!("run.{state}"), |event| event["run"] == run.id.as_str());
        assert!(ended["reason"].as_str().unwrap().starts_with(reason), "{ended}");
        let row = database.runs_of(job).into_iter().find(|row| row.id == run.id).unwrap();
        assert_eq!(row.state, state);
        for blocked in blocked_trigger_reports(fleet, &fleet["a"], &run.id) {
            let blocked = blocked.unwrap();
            assert_eq!(blocked["became"], state, "{blocked}");
            assert_eq!(blocked["reason"].as_str(), row.reason.as_deref(), "{blocked}");
        }
    }
    end(holder);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn paused_and_cancelled_waiting_runs_are_reported_as_ended_on_postgres() {
    check_paused_and_cancelled_waits(&Database::postgres(), &mut Fleet::new());
}

#[test]
fn paused_and_cancelled_waiting_runs_are_reported_as_ended_on_sqlite() {
    let mut fleet = Fleet::new();
    check_paused_and_cancelled_waits(&Database::sqlite_in(fleet.folder()), &mut fleet);
}

fn check_blocking_command_is_named(database: &Database, fleet: &mut Fleet) {
    let schedule = Schedule::new(fleet, database).job("report", EVERY_SECOND, "true", &["lock = \"shared\""]);
    let (holder, hold) = hold(fleet, database);
    fleet.start(&["a"], |host| schedule.on(host));
    let skipped = database.wait_for_run("report", "is blocked", |run| run.state == "skipped");
    let config = fleet.config_path("a");
    let pid = hold["pid"].to_string();
    let holder_text = format!(": sleep, pid {pid} on web-1");
    let shown = skipped.scheduled_at.format("%Y-%m-%d %H:%M:%SZ").to_string();
    let why = run_cli(&config, &["why", "report", &shown]).stdout;
    let named = why.split_once("lock shared was held by ").map(|(_, rest)| rest.split(" since ").next().unwrap());
    assert!(named.is_some_and(|named| named.ends_with(&holder_text)), "{why}");
    let show = run_cli(&config, &["runs", "show", &skipped.id]).stdout;
    assert!(show.lines().any(|line| line.starts_with("blocked by") && line.contains(&holder_text)), "{show}");
    let text = run_cli(&config, &["contention", "shared"]).stdout;
    assert!(text.contains(": sleep on web-1: ") && text.contains(&format!("by pid {pid}")), "{text}");
    assert!(text.contains(&format!(": sleep on web-1 (pid {pid}) since ")), "{text}");
    let reports = [
        run_cli(&config, &["contention", "shared", "--json"]).objects()[0]["held_off_triggers"][0].clone(),
        run_cli(&config, &["why", "report", &shown, "--json"]).objects()[0].clone(),
        run_cli(&config, &["runs", "show", &skipped.id, "--json"]).objects()[0].clone(),
    ];
    for report in reports {
        assert_eq!((&report["holder_command"], &report["holder_host"]), (&"sleep".into(), &"web-1".into()), "{report}");
        assert_eq!(report["holder_pid"], hold["pid"], "{report}");
    }
    end(holder);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn all_reports_name_the_blocking_command_on_postgres() {
    check_blocking_command_is_named(&Database::postgres(), &mut Fleet::new());
}

#[test]
fn all_reports_name_the_blocking_command_on_sqlite() {
    let mut fleet = Fleet::new();
    check_blocking_command_is_named(&Database::sqlite_in(fleet.folder()), &mut fleet);
}

#[test]
fn a_force_released_lock_shows_who_released_it_and_no_owner_or_host() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let ignores_sigterm = "trap '' TERM; while :; do sleep 0.1; done";
    let keys = ["lock = \"shared\"", "kill_grace = \"1s\""];
    let schedule = Schedule::new(&fleet, &database).job("deaf", EVERY_SECOND, ignores_sigterm, &keys).job(
        "report",
        EVERY_SECOND,
        "true",
        &["lock = \"shared\""],
    );
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("deaf", "is running", |run| run.state == "running");
    let config = fleet.config_path("a");
    database.stop_between_writes(fleet["a"].pid());
    let forced = run_cli(&config, &["locks", "release", "shared", "--force", "--reason", "it hangs"]);
    assert_eq!(forced.code, 0, "{forced:?}");
    let lock = run_cli(&config, &["locks", "shared", "--json"]).objects()[0].clone();
    assert_eq!((&lock["state"], &lock["owner"], &lock["host"]), (&"forced".into(), &Value::Null, &Value::Null));
    assert!(lock["forced_by"].as_str().unwrap().contains('@'), "{lock}");
    let table = run_cli(&config, &["locks"]).stdout;
    assert!(!table.contains("by force") && table.contains("force-released by "), "{table}");
    let mut refused = Command::new(binary());
    let refused = refused.env("CRONLATCH_CONFIG", &config).args(["lock", "shared", "--", "true"]).output();
    let refused = CommandOutput::from(refused.unwrap());
    assert!(refused.code == 75 && refused.stderr.contains("no host (force-released by "), "{refused:?}");
    assert!(refused.stderr.lines().all(|line| line.chars().count() <= 80), "{refused:?}");
    fleet["a"].signal(Signal::CONT);
}

/// Checks the report on lock `db`, whose two slots were held together.
fn assert_two_slots(report: &[Value]) {
    let [report] = report else { panic!("{report:#?}") };
    assert_eq!((&report["lock"], &report["grants"], &report["peak_holders"]), (&"db".into(), &2.into(), &2.into()));
    let slots: Vec<_> = report["slots"].as_array().unwrap().iter().map(|slot| &slot["lock"]).collect();
    assert_eq!(slots, ["db", "db#slot2"]);
}

fn check_a_lock_is_selected_with_its_slots(database: &Database, fleet: &Fleet) {
    fleet.configure("web-1", &Schedule::new(fleet, database).on("web-1"));
    let config = fleet.config_path("web-1");
    assert_eq!(run_cli(&config, &["migrate"]).code, 0);
    // A slot is an ordinary lock, so a command can hold it by name.
    for arguments in
        [["lock", "db", "--", binary(), "lock", "db#slot2", "--", "true"].as_slice(), &["lock", "db2", "--", "true"]]
    {
        assert!(Command::new(binary()).env("CRONLATCH_CONFIG", &config).args(arguments).status().unwrap().success());
    }
    for name in ["db", "db#slot2"] {
        assert_two_slots(&run_cli(&config, &["contention", name, "--json"]).objects());
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_lock_is_selected_with_its_slots_on_postgres() {
    check_a_lock_is_selected_with_its_slots(&Database::postgres(), &Fleet::new());
}

#[test]
fn a_lock_is_selected_with_its_slots_on_sqlite() {
    let fleet = Fleet::new();
    check_a_lock_is_selected_with_its_slots(&Database::sqlite_in(fleet.folder()), &fleet);
}

#[test]
fn a_report_from_logs_combines_slots_and_ends_with_suggestions() {
    let events = [
        (20, r#""daemon.started""#),
        (25, r#""lock.contended","job":"c.d","run":"r3","lock":"db","holder_run":"r2","held_ms":5000"#),
        (25, r#""run.skipped","job":"c.d","run":"r3","lock":"db","reason":"lock_held""#),
        (32, r#""run.succeeded","job":"b","run":"r2","lock":"db#slot2","token":2,"duration_ms":12000"#),
        (59, r#""run.succeeded","job":"a","run":"r1","lock":"db","token":1,"duration_ms":39000"#),
    ];
    let line = |(second, rest)| format!("{{\"timestamp\":\"2027-01-01T03:00:{second}Z\",\"event\":{rest}}}\n");
    let folder = tempfile::tempdir().unwrap();
    let (config, log) = (folder.path().join("none.toml"), folder.path().join("a.log"));
    fs::write(&log, events.map(line).concat()).unwrap();
    let arguments = ["contention", "db", "--from-log", log.to_str().unwrap(), "--json"];
    let reports = run_cli(&config, &arguments).objects();
    assert_two_slots(&reports);
    assert_eq!(
        (&reports[0]["held_share"], &reports[0]["held_off_triggers"][0]["holder_job"]),
        (&1.0.into(), &"b".into())
    );
    let suggestion = &reports[0]["suggestions"][0];
    assert_eq!((&suggestion["kind"], &suggestion["wait_for_ms"]), (&"wait".into(), &10_000.into()), "{suggestion}");
    let text = run_cli(&config, &arguments[..4]).stdout;
    assert!(text.contains("At most 2 holders at once.") && text.contains("slot 2: once, held 31%"), "{text}");
    assert!(text.ends_with("    [jobs.\"c.d\"]\n    overlap = \"wait\"\n    wait_for = \"10s\"\n"), "{text}");
}
