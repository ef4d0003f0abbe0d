//! Query commands: their JSON, tables and exit codes.

use std::path::Path;

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::store::SCHEMA_VERSION;
use serde_json::Value;

use crate::daemon::jobs::{first_run_holds, short, wait_for_beat};
pub use crate::support::cli::run_cli as cronlatch;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::schedule::{EVERY_SECOND, Schedule};

/// Asserts that the command succeeded without warnings, and returns its JSON objects.
#[track_caller]
fn objects(answer: &CommandOutput) -> Vec<Value> {
    assert_eq!((answer.code, answer.stderr.as_str()), (0, ""), "{answer:?}");
    answer.objects()
}

#[test]
fn locks_and_runs_show_the_current_state() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database)
        .job("holder", EVERY_SECOND, &first_run_holds(&fleet, "holder"), &["lock = \"shared\""])
        .job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    let held = wait_for_beat(&fleet, "holder");
    database.wait_for_run("holder", "is blocked", |run| run.state == "skipped");
    let ticked = database.wait_for_run("tick", "ends", |run| run.state == "succeeded");
    let config = fleet.config_path("a");
    let cli = |arguments: &[&str]| cronlatch(&config, arguments);

    let locks = objects(&cli(&["locks", "shared", "--json"]));
    let lock = &locks[0];
    assert_eq!((locks.len(), &lock["resource"], &lock["host"]), (1, &"shared".into(), &"a".into()));
    assert_eq!(
        (&lock["state"], &lock["token"], &lock["run"]),
        (&"held".into(), &held.token.into(), &held.run.as_str().into())
    );
    let (held_ms, remaining_ms) = (lock["held_ms"].as_u64().unwrap(), lock["remaining_ms"].as_u64().unwrap());
    assert!(held_ms > 0 && remaining_ms > 0 && remaining_ms <= 8_000, "{lock}");
    for name in ["acquired_at", "renewed_at", "expires_at"] {
        parse_timestamp(&lock[name]);
    }
    assert!(objects(&cli(&["locks", "--json"])).iter().any(|lock| lock["resource"] == "shared"));
    let table = cli(&["locks", "shared"]).stdout;
    assert!(table.starts_with("LOCK") && table.contains("shared") && !table.contains('\x1b'), "{table}");

    let runs = objects(&cli(&["runs", "tick", "--json", "-n", "1000"]));
    let run = runs.iter().find(|run| run["id"] == ticked.id.as_str()).unwrap();
    assert_eq!((&run["job"], &run["state"], &run["host"]), (&"tick".into(), &"succeeded".into(), &"a".into()));
    assert_eq!((&run["attempt"], &run["exit_code"], &run["trigger"]), (&1.into(), &0.into(), &"schedule".into()));
    assert_eq!(parse_timestamp(&run["scheduled_at"]), ticked.scheduled_at);
    assert!(runs.iter().all(|run| run["job"] == "tick"));
    assert!(runs.is_sorted_by(|a, b| a["id"].as_str() > b["id"].as_str()), "newest first");
    let skipped = objects(&cli(&["runs", "holder", "--state", "skipped", "--json"]));
    assert!(!skipped.is_empty() && skipped.iter().all(|run| run["blocked_by"] == held.run.as_str()), "{skipped:?}");
    assert_eq!(objects(&cli(&["runs", "--json", "-n", "2"])).len(), 2);
    assert_eq!(objects(&cli(&["runs", "tick", "--since", "2999-01-01T00:00:00Z", "--json"])), Vec::<Value>::new());
    assert!(cli(&["runs"]).stdout.starts_with("JOB"));
    assert_eq!(cli(&["runs", "--state", "odd"]).code, 64);
}

#[test]
fn next_lists_scheduled_times_with_and_without_a_config_file() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]).job(
        "daily",
        "0 3 * * *",
        "true",
        &["timezone = \"Europe/Berlin\""],
    );
    fleet.configure("a", &schedule.on("a"));
    let cli = |arguments: &[&str]| cronlatch(&fleet.config_path("a"), arguments);

    let before = Utc::now();
    let ticks = objects(&cli(&["next", "tick", "-n", "3", "--json"]));
    let times: Vec<_> = ticks.iter().map(|tick| parse_timestamp(&tick["at"])).collect();
    assert_eq!(times.len(), 3);
    assert!(times[0] > before && times[0] <= Utc::now() + TimeDelta::seconds(1), "{times:?}");
    assert!(times.windows(2).all(|pair| pair[1] - pair[0] == TimeDelta::seconds(1)), "{times:?}");
    let from = ["next", "daily", "-n", "1", "--from", "2026-07-01T12:00:00Z", "--json"];
    assert_eq!(objects(&cli(&from))[0]["at"], "2026-07-02T01:00:00Z");
    let expression = ["next", "--expr", "30 4 * * 1", "--from", "2026-12-02T00:00:00Z", "-n", "1", "--json"];
    assert_eq!(objects(&cronlatch(Path::new("/no/such/file"), &expression))[0]["at"], "2026-12-07T04:30:00Z");
    for wrong in [&["next", "unknown"][..], &["next", "--expr", "61 * * * *"], &["next", "-n", "0"]] {
        let answer = cli(wrong);
        assert_eq!((answer.code, answer.stdout.as_str()), (64, ""), "{wrong:?}: {answer:?}");
        assert!(!answer.stderr.is_empty());
    }
}

#[test]
fn check_reports_all_problems_without_a_database() {
    let fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    let good = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]);
    fleet.configure("a", &good.on("a"));
    let good = fleet.config_path("a");
    let answer = cronlatch(&good, &["check"]);
    assert_eq!((answer.code, answer.stderr.as_str()), (0, ""), "{answer:?}");
    assert!(answer.stdout.contains("1 job, no problems"), "{answer:?}");
    let findings = objects(&cronlatch(&good, &["check", "--json"]));
    assert!(findings.iter().all(|object| object["severity"] == "info") && findings.len() == 1, "{findings:?}");

    fleet.configure("b", "[jobs.one]\nschedule = \"61 * * * *\"\ncomand = [\"true\"]\n");
    for config in [fleet.config_path("b"), fleet.folder().join("missing.toml")] {
        let answer = cronlatch(&config, &["check", "--json"]);
        assert_eq!(answer.code, 78, "{answer:?}");
        let problems = answer.objects();
        assert!(!problems.is_empty() && problems.iter().all(|problem| problem["problem"].is_string()), "{answer:?}");
        let text = cronlatch(&config, &["check"]);
        assert_eq!((text.code, text.stdout.lines().count()), (78, problems.len()), "{text:?}");
        assert_eq!(cronlatch(&config, &["runs"]).code, 78);
    }
    assert!(!fleet.folder().join("cronlatch.db").exists(), "no command opened the database");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn migrate_creates_the_schema_once_on_postgresql() {
    migrate_twice(&Fleet::new(), &Database::empty_postgres());
}

#[test]
fn migrate_creates_the_schema_once_on_sqlite() {
    let fleet = Fleet::new();
    migrate_twice(&fleet, &Database::empty_sqlite_in(fleet.folder()));
}

fn migrate_twice(fleet: &Fleet, database: &Database) {
    let schedule = Schedule::new(fleet, database).job("tick", EVERY_SECOND, "true", &[]);
    fleet.configure("a", &schedule.on("a"));
    let cli = |arguments: &[&str]| cronlatch(&fleet.config_path("a"), arguments);
    let without_tables = cli(&["runs"]);
    assert_eq!(without_tables.code, 69, "{without_tables:?}");
    assert!(without_tables.stderr.contains("cronlatch migrate"), "{without_tables:?}");
    let first = cli(&["migrate"]);
    assert_eq!((first.code, first.stderr.as_str()), (0, ""), "{first:?}");
    assert!(first.stdout.contains(&format!("Created the schema (version {SCHEMA_VERSION})")), "{first:?}");
    assert!(cli(&["migrate"]).stdout.contains("is up to date"));
    assert_eq!(objects(&cli(&["runs", "--json"])), Vec::<Value>::new());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn commands_that_need_the_database_report_that_it_is_unreachable() {
    let mut cluster = Cluster::start();
    let fleet = Fleet::new();
    let database = Database::postgres_in(&cluster);
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]);
    fleet.configure("a", &schedule.on("a"));
    let cli = |arguments: &[&str]| cronlatch(&fleet.config_path("a"), arguments);
    cluster.stop(Shutdown::Fast);
    for arguments in [&["locks", "--json"][..], &["runs", "--json"], &["migrate"]] {
        let answer = cli(arguments);
        assert_eq!((answer.code, answer.stdout.as_str()), (69, ""), "{arguments:?}: {answer:?}");
        assert!(answer.stderr.starts_with("cronlatch: "), "{answer:?}");
    }
    assert_eq!(cli(&["next", "--json"]).code, 0);
    assert_eq!(cli(&["check", "--json"]).code, 0);
    assert_eq!(cli(&["no-such-command"]).code, 64);
    assert_eq!(cli(&["--version"]).code, 0);
}

/// Parses an RFC 3339 timestamp, which must be in UTC.
#[track_caller]
fn parse_timestamp(value: &Value) -> DateTime<Utc> {
    let text = value.as_str().unwrap_or_else(|| panic!("{value} is not a string"));
    assert!(text.ends_with('Z'), "{text}");
    text.parse().unwrap_or_else(|error| panic!("{text}: {error}"))
}
