//! `cronlatch forecast` and its HTTP forms use the durations in the database and the schedule in the files.

use std::time::Duration;

use serde_json::Value;

use crate::http::fixtures::Fixture;
use crate::operator::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{Schedule, once_in};

/// The job holds its lock for a long time only because of its retry delay.
const RETRIES: [&str; 3] = ["lock = \"db\"", "retries = 1", "retry_delay = \"3s\""];

fn of_kind<'a>(objects: &'a [Value], kind: &str) -> Vec<&'a Value> {
    objects.iter().filter(|object| object["kind"] == kind).collect()
}

fn check_forecast(fleet: Fleet, database: Database) {
    let ((expression, at), hour) = (once_in(Duration::from_secs(3_600)), Duration::from_secs(3_600));
    let later = |by: Duration| (at + by).format("%S %M %H * * *").to_string();
    let jobs = |schedule: Schedule, delay: Duration| {
        let schedule = schedule.job("backup", &expression, "test $CRONLATCH_ATTEMPT = 2", &RETRIES);
        schedule.job("report", &later(delay), "true", &["lock = \"db\""])
    };
    let stage = Fixture::with(fleet, database, |schedule| jobs(schedule, Duration::from_secs(1)));
    let host = stage.fleet.daemons().next().unwrap().host();
    let config = stage.fleet.config_path(host);
    let before = run_cli(&config, &["forecast", "--check"]);
    assert!(before.code == 0 && before.stdout.contains("No history: backup"), "{before:?}");
    assert_eq!(run_cli(&config, &["trigger", "backup", "--wait"]).code, 0);

    let text = run_cli(&config, &["forecast"]);
    let row = |job| text.stdout.lines().find(|line| line.starts_with(job)).unwrap().split_whitespace();
    assert_eq!(Vec::from_iter(row("report")), ["report", "db", "500ms", "0", "0", "1", "-"], "{text:?}");
    assert!(text.stdout.contains("report is skipped once because of backup on lock db"), "{text:?}");
    let text = run_cli(&config, &["forecast", "--runs"]);
    assert!(text.code == 0 && text.stdout.contains("report  skipped: lock db is held by backup until"), "{text:?}");
    assert!(text.stdout.contains("Start report 1m later") && text.stdout.contains("No history: report"), "{text:?}");
    let codes = [&["--check"][..], &["--check", "backup"], &["--check", "--for", "30m"], &["reprot"], &["--for", "2y"]];
    assert_eq!(codes.map(|arguments| run_cli(&config, &[&["forecast"], arguments].concat()).code), [1, 0, 0, 64, 64]);

    let from_api = stage.listener.ask("GET", "/api/v1/forecast?job=report", None).json();
    for objects in [&run_cli(&config, &["forecast", "--json", "report"]).objects(), from_api.as_array().unwrap()] {
        let [run] = of_kind(objects, "run")[..] else { panic!("{objects:?}") };
        assert!(run["outcome"] == "skipped" && run["blocked_by"]["job"] == "backup", "{run}");
        assert_eq!((&objects[0]["skips"], &of_kind(objects, "shift")[0]["by_ms"]), (&1.into(), &60_000.into()));
    }
    for (query, status) in [("job=reprot", 404), ("for=2y", 422), ("for=soon", 422), ("slow=2", 422)] {
        stage.listener.ask("GET", &format!("/api/v1/forecast?{query}"), None).problem(status);
    }
    let page =
        |query: &str| String::from_utf8(stage.listener.ask("GET", &format!("/timeline?{query}"), None).body).unwrap();
    let clash = "report is skipped once because of backup on lock db";
    assert!(!page("").contains(clash), "the span fits the short history");
    assert!(
        page("since=24h").contains(clash)
            && page("since=1m&ahead=2h").contains(clash)
            && !page("since=1h").contains(clash)
    );

    stage.fleet.configure("edited", &jobs(Schedule::new(&stage.fleet, &stage.database), hour).on("edited"));
    assert_eq!(run_cli(&stage.fleet.config_path("edited"), &["forecast", "--check"]).code, 0);
    assert_eq!(run_cli(&config, &["pause", "backup"]).code, 0);
    let paused = run_cli(&config, &["forecast", "--check"]);
    assert!(paused.code == 0 && paused.stdout.contains("Paused: backup."), "{paused:?}");

    for flags in [&["--at", "10m"][..], &["--at", "20m", "--even-if-paused"]] {
        assert_eq!(run_cli(&config, &[&["trigger", "backup"], flags].concat()).code, 0);
    }
    let runs_within =
        |period| of_kind(&run_cli(&config, &["forecast", "--json", "--for", period, "backup"]).objects(), "run").len();
    assert_eq!(["15m", "25m"].map(runs_within), [0, 1]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_clash_is_predicted_from_the_history_on_postgres() {
    check_forecast(Fleet::new(), Database::postgres());
}

#[test]
fn a_clash_is_predicted_from_the_history_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    check_forecast(fleet, database);
}

#[test]
fn a_week_of_minutely_jobs_can_be_checked_but_not_listed() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let forecast = |keys: &[&str], flags: &[&str]| {
        let add = |all: Schedule, number| all.job(&format!("job-{number}"), "* * * * *", "true", keys);
        fleet.configure("a", &(0..20).fold(Schedule::new(&fleet, &database), add).on("a"));
        run_cli(&fleet.config_path("a"), &[&["forecast", "--contents-only", "--for", "7d"], flags].concat())
    };
    let (apart, together) = (forecast(&[], &[]), forecast(&["lock = \"db\""], &["--check"]));
    assert!(apart.stdout.contains("201600 runs, 0 waits, 0 skips") && apart.stdout.lines().count() < 30, "{apart:?}");
    assert!(together.code == 1 && together.stdout.contains("10080 runs, 0 waits, 191520 skips"), "{together:?}");
    let checked = forecast(&[], &["--check", "--json"]);
    assert!(checked.code == 0 && checked.stderr.contains("too many runs to list"), "{checked:?}");
    assert_eq!(checked.objects()[0]["runs"], 201_600);
    for flag in ["--runs", "--json"] {
        let refused = forecast(&[], &[flag]);
        assert!(refused.code == 64 && refused.stderr.contains(&format!("or omit `{flag}`")), "{refused:?}");
    }
}

#[test]
fn a_long_response_is_complete_and_a_client_that_leaves_frees_the_worker() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let stage = Fixture::with(fleet, database, |schedule| {
        let later = (chrono::Utc::now() + Duration::from_secs(3_600)).format("active_from = \"%FT%TZ\"").to_string();
        schedule.job("tick", "* * * * *", "true", &[&later])
    });
    let path = "/api/v1/forecast?for=73h";
    let mut leaver = stage.listener.connect();
    leaver.send("GET", path, &[], b"");
    assert_eq!(leaver.read("HEAD").unwrap().status, 200);
    drop(leaver);
    let objects = stage.listener.ask("GET", path, None).json();
    let runs = of_kind(objects.as_array().unwrap(), "run").len();
    assert!(runs >= 72 * 60 && objects[0]["runs"] == runs, "{runs} runs, {}", objects[0]);
}
