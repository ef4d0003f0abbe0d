//! All commands accept the same time and run ID formats, including those that listings print.

use chrono::{Days, Utc};

use crate::operator::{NEVER, refused, run_cli};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};

fn check_why_by_second_and_day(database: &Database, fleet: &mut Fleet) {
    let schedule = Schedule::new(fleet, database).job("report", NEVER, "true", &[]).job("future", NEVER, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    for _ in 0..2 {
        assert_eq!(run_cli(&config, &["trigger", "report", "--wait"]).code, 0);
    }
    for run in database.runs_of("report") {
        let shown = run.scheduled_at.format("%Y-%m-%d %H:%M:%SZ").to_string();
        assert!(run_cli(&config, &["runs"]).stdout.contains(&shown));
        let by_second = run_cli(&config, &["why", "report", &shown]);
        assert!(by_second.stdout.contains(&format!("run {}", run.id)), "{by_second:?}");
        let by_json = run_cli(&config, &["why", "report", &shown, "--json"]).objects();
        assert!(by_json.iter().any(|finding| finding["run"] == run.id.as_str()), "{by_json:?}");
    }
    let day = database.runs_of("report")[0].scheduled_at.date_naive();
    let by_day = run_cli(&config, &["why", "report", &day.to_string()]);
    for run in database.runs_of("report").iter().filter(|run| run.scheduled_at.date_naive() == day) {
        assert!(by_day.stdout.contains(&format!("run {}", run.id)), "{by_day:?}");
    }
    let none = run_cli(&config, &["why", "future", "2026-03-04"]);
    assert!(none.code == 0 && none.stdout.contains("not a scheduled time of the job"), "{none:?}");
    let whole = run_cli(&config, &["why", "future", "2099-01-01"]);
    assert!(whole.stdout.starts_with("future at 2099-01-01 00:00:00Z"), "{whole:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn why_finds_manual_triggers_by_second_or_day_on_postgres() {
    check_why_by_second_and_day(&Database::postgres(), &mut Fleet::new());
}

#[test]
fn why_finds_manual_triggers_by_second_or_day_on_sqlite() {
    let mut fleet = Fleet::new();
    check_why_by_second_and_day(&Database::sqlite_in(fleet.folder()), &mut fleet);
}

#[test]
fn all_commands_accept_the_same_time_and_id_formats() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("fails", EVERY_SECOND, "exit 3", &[]).job(
        "works",
        EVERY_SECOND,
        "true",
        &[],
    );
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("fails", "ends", |run| run.state == "failed");
    database.wait_for_run("works", "ends", |run| run.state == "succeeded");
    let tomorrow = run_cli(&fleet.config_path("a"), &["why", "works", "tomorrow"]).stdout;
    assert!(
        tomorrow.starts_with("works, 86400 triggers from ") && tomorrow.contains(": 86400 not due yet.\n"),
        "{tomorrow}"
    );
    let config = fleet.config_path("a");
    let day = Utc::now().date_naive();
    let later_day = day.checked_add_days(Days::new(2)).unwrap().to_string();
    for time in ["00:00", "today 00:00", "today", "yesterday 08:00", "24h", "24h ago", "2026-01-01", "now"] {
        let since = |command: &str| run_cli(&config, &[command, "--since", time]).code;
        assert_eq!((since("runs"), since("contention")), (0, 0), "{time}");
    }
    for time in ["23:59:59", "tomorrow 08:00", "tomorrow", "in 2h", "2h", &later_day] {
        assert_eq!(run_cli(&config, &["pause", "works", "--until", time]).code, 0, "{time}");
        assert_eq!(run_cli(&config, &["next", "works", "--from", time]).code, 0, "{time}");
    }
    assert_eq!(run_cli(&config, &["resume", "works"]).code, 0);
    assert_eq!(run_cli(&config, &["pause", "works"]).code, 0);
    let status = run_cli(&config, &["status"]).stdout;
    let line = status.lines().skip_while(|line| !line.starts_with("PAUSED")).nth(1).unwrap();
    assert!(line.contains("  indefinite  "), "{line}");
    assert_eq!(run_cli(&config, &["resume", "works"]).code, 0);
    for arguments in [
        ["runs", "--since", "noon"].as_slice(),
        &["contention", "--since", "noon"],
        &["next", "--from", "noon"],
        &["pause", "works", "--until", "noon"],
        &["why", "works", "noon"],
    ] {
        let stderr = refused(&config, arguments, 64);
        assert!(stderr.contains("\"noon\"") && stderr.contains("yesterday 08:00"), "{stderr}");
    }

    let run = database.wait_for_run("fails", "ends", |run| run.state == "failed").id;
    let digits = &run[run.len() - 8..];
    let whole = run_cli(&config, &["runs", "--before", &run, "--json"]).objects();
    assert_eq!(run_cli(&config, &["runs", "--before", digits, "--json"]).objects(), whole);
    let stderr = refused(&config, &["runs", "--before", "nothing"], 64);
    assert!(stderr.contains("no run \"nothing\""), "{stderr}");

    let states = |arguments: &[&str]| {
        let objects = run_cli(&config, arguments).objects();
        let mut states: Vec<_> = objects.iter().map(|run| run["state"].as_str().unwrap().to_owned()).collect();
        let ids: Vec<_> = objects.iter().map(|run| run["id"].as_str().unwrap().to_owned()).collect();
        assert!(ids.is_sorted_by(|a, b| a > b), "newest first: {ids:?}");
        states.sort();
        states.dedup();
        states
    };
    assert_eq!(states(&["runs", "--state", "failed,succeeded", "--json", "-n", "1000"]), ["failed", "succeeded"]);
    assert_eq!(states(&["runs", "--state", "failed,lost", "--json"]), ["failed"]);
    assert_eq!(states(&["runs", "fails", "--state", "succeeded,lost", "--json"]), [""; 0]);
}
