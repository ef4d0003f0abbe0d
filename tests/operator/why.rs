//! `why` for stopped daemons, for whole days, and without a time.

use std::path::{Path, PathBuf};

use chrono::{DateTime, SubsecRound, TimeDelta, Utc};
use rustix::process::Signal;
use serde_json::json;

use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

fn output(config: &Path, arguments: &[&str]) -> String {
    let result = run_cli(config, arguments);
    assert_eq!(result.code, 0, "{result:?}");
    result.stdout
}

fn check_a_stop_of_eight_days(database: &Database, fleet: &mut Fleet) {
    let now = Utc::now().trunc_subsecs(0);
    // The latest trigger was half a day ago, so none is due during the test.
    let latest = (now - TimeDelta::hours(12)).format("%S %M %H * * *").to_string();
    let schedule = Schedule::new(fleet, database).job("daily", &latest, "true", &["catch_up_max_age = \"1d\""]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    assert!(output(&config, &["why", "daily"]).starts_with("No trigger of daily is on record since "));
    assert!(output(&config, &["status"]).starts_with("OK: No problems (1 job on 1 host)\n"));
    fleet["a"].signal(Signal::TERM);
    fleet["a"].wait_exit(WAIT_TIMEOUT);
    let stopped = now - TimeDelta::days(8);
    let stored = stopped.format("'%Y-%m-%dT%H:%M:%S.000Z'");
    database.execute(&format!(
        "UPDATE former_daemons SET started_at = {stored}, seen_at = {stored}, removed_at = {stored};
         UPDATE job_progress SET caught_up_through = {stored}"
    ));
    let period = format!("daemon was running from {} to ", stopped.format("%Y-%m-%d %H:%M:%SZ"));
    let while_stopped = output(&config, &["why", "daily"]);
    assert!(while_stopped.ends_with(&format!("\nNo {period}now.\n")), "{while_stopped}");
    let findings = run_cli(&config, &["why", "daily", "--json"]).objects();
    assert_eq!(findings.last().unwrap()["kind"], "daemon_down");

    fleet.launch("a");
    let late = database.wait_for_run("daily", "is caught up", |run| run.state == "succeeded");
    let range = eventually_some("the rest is missed", WAIT_TIMEOUT, || database.missed_ranges("daily").pop());
    let after_restart = output(&config, &["why", "daily"]);
    assert!(after_restart.contains(&late.id) && after_restart.contains(&format!("\nNo {period}2")), "{after_restart}");
    let findings = run_cli(&config, &["why", "daily", &range.from.to_rfc3339(), "--json"]).objects();
    assert_eq!((&findings[0]["reason"], &findings[1]["kind"]), (&json!("superseded"), &json!("no_daemon")));
    assert_eq!(findings[1]["down_from"].as_str().unwrap().parse::<DateTime<Utc>>().unwrap(), stopped);
    let earlier = output(&config, &["why", "daily", &(range.from - TimeDelta::days(1)).to_rfc3339()]);
    assert!(earlier.contains("It is unknown whether a daemon was running"), "{earlier}");
    let listing = output(&config, &["runs"]);
    assert_eq!(listing.matches(&format!("no {period}")).count(), 2, "{listing}");
    let listed = run_cli(&config, &["runs", "--state", "missed", "--json"]).objects();
    assert_eq!(listed[0]["reason"], "superseded");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_clean_stop_is_named_as_the_cause_on_postgres() {
    check_a_stop_of_eight_days(&Database::postgres(), &mut Fleet::new());
}

#[test]
fn a_clean_stop_is_named_as_the_cause_on_sqlite() {
    let mut fleet = Fleet::new();
    check_a_stop_of_eight_days(&Database::sqlite_in(fleet.folder()), &mut fleet);
}

#[test]
fn the_listed_start_of_a_job_with_splay_finds_its_trigger() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    fleet.configure("a", &Schedule::new(&fleet, &database).job("j", "0 3 1 1 *", "true", &["splay = \"50m\""]).on("a"));
    let config = fleet.config_path("a");
    output(&config, &["migrate"]);
    let job = run_cli(&config, &["jobs", "--json"]).objects().remove(0);
    let start = job["next_start_at"].as_str().unwrap();
    assert!(!start.ends_with(":00:00Z"), "{job}");
    let why = output(&config, &["why", "j", &format!("{}Z", &start[..19])]);
    assert!(why.contains(":00:00") && !why.contains("not a scheduled time"), "{why}");
}

#[test]
fn a_crashed_host_is_named_for_the_jobs_that_need_it() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("pinned", EVERY_SECOND, "true", &["hosts = [\"b\"]"]).job(
        "each",
        EVERY_SECOND,
        "true",
        &["run_on = \"every\""],
    );
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    fleet["b"].kill9();
    let after = Utc::now() + TimeDelta::seconds(1);
    let at = database.wait_for_run("each", "runs on a", |run| run.scheduled_at > after).scheduled_at.to_rfc3339();
    let why = |job| output(&fleet.config_path("a"), &["why", job, &at]);
    eventually("b counts as down", WAIT_TIMEOUT, || why("each").contains("No daemon was running on b from "));
    let pinned = why("pinned");
    assert!(pinned.contains("No daemon was running on a host that may run the job from "), "{pinned}");
    assert!(pinned.contains("the last heartbeat of the daemon on b"), "{pinned}");
}

/// Records a run of `tick` for each minute of a past day. Returns the configuration file and that day.
fn record_a_day(fleet: &Fleet, database: &Database) -> (PathBuf, String) {
    fleet.configure("a", &Schedule::new(fleet, database).job("tick", "* * * * *", "true", &[]).on("a"));
    let config = fleet.config_path("a");
    output(&config, &["migrate"]);
    let day = (Utc::now() - TimeDelta::days(2)).date_naive().to_string();
    database.execute(&format!(
        "WITH RECURSIVE numbers (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM numbers WHERE n < 1439), \
         times AS (SELECT n, printf('{day}T%02d:%02d:00.000Z', n / 60, n % 60) AS at FROM numbers) \
         INSERT INTO runs (id, job, scheduled_at, trigger, state, created_at, claimed_at, resource, start_deadline_ms, start_by) \
         SELECT printf('00000000-%04x-7000-8000-000000000000', n), 'tick', at, 'schedule', 'succeeded', at, at, 'l', 1, at \
         FROM times"
    ));
    (config, day)
}

#[test]
fn a_day_is_summarized_and_its_exceptions_are_grouped_by_cause() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (config, day) = record_a_day(&fleet, &database);
    let whole_day = format!("1440 triggers from {day} 00:00:00Z to {day} 23:59:00Z");
    assert_eq!(output(&config, &["why", "tick", &day]), format!("tick, {whole_day}: 1440 ran on time.\n"));
    let none = output(&config, &["why", "tick"]);
    assert!(none.starts_with("No trigger of tick was late or left out among those examined: "), "{none}");

    database.execute(&format!(
        "UPDATE runs SET state = 'failed', exit_code = 3 WHERE scheduled_at GLOB '*T23:[15]0:*' OR scheduled_at GLOB '*T23:11:*';
         UPDATE runs SET state = 'failed', reason = 'timeout' WHERE scheduled_at GLOB '*T23:12:*';
         UPDATE runs SET claimed_at = '{day}T22:00:45.000Z' WHERE scheduled_at GLOB '*T22:00:*';
         DELETE FROM runs WHERE scheduled_at GLOB '*T17:*';
         INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at)
         VALUES ('tick', 'missed', 'too_old', '{day}T17:00:00.000Z', '{day}T17:59:00.000Z', 60, '{day}T18:00:00.000Z')"
    ));
    let text = output(&config, &["why", "tick", &day]);
    for part in [
        format!("tick, {whole_day}: 1375 ran on time, 1 ran late, 60 missed, 4 failed.\n"),
        format!("\n60 triggers missed from {day} 17:00:00Z to {day} 17:59:00Z\nThe last of them:\nMissed: "),
        format!("\n1 trigger ran late at {day} 22:00:00Z\n"),
        format!("\n3 triggers failed\n  2 from {day} 23:10:00Z to {day} 23:11:00Z\n  1 at {day} 23:50:00Z\n"),
        format!("\n1 trigger failed at {day} 23:12:00Z\n"),
    ] {
        assert!(text.contains(&part), "{part} is missing in:\n{text}");
    }
    let findings = run_cli(&config, &["why", "tick", &day, "--json"]).objects();
    let summary = findings.last().unwrap();
    assert_eq!(findings.len(), 50 + 4 + 1);
    assert_eq!(summary["counts"], json!({ "on_time": 1375, "late": 1, "missed": 60, "failed": 4 }));
    let missed = json!([{ "from": format!("{day}T17:00:00Z"), "to": format!("{day}T17:59:00Z"), "count": 60 }]);
    assert_eq!(summary["exceptions"][0]["ranges"], missed);
    let latest = output(&config, &["why", "tick"]);
    assert!(latest.contains(&format!("wrong:\ntick at {day} 23:50:00Z")) && latest.contains("exit code 3"), "{latest}");
    database.execute("UPDATE runs SET state = 'succeeded' WHERE state = 'failed'");
    let latest = output(&config, &["why", "tick"]);
    assert!(latest.contains(&format!("wrong:\ntick at {day} 22:00:00Z")), "{latest}");
    database.execute(
        "UPDATE runs SET trigger = 'manual', state = 'skipped', reason = 'lock_held', claimed_at = NULL
         WHERE scheduled_at GLOB '*T23:30:*'",
    );
    let latest = output(&config, &["why", "tick"]);
    assert!(latest.contains(&format!("wrong:\ntick at {day} 23:30:00Z")), "{latest}");
    assert_eq!(run_cli(&config, &["why", "tock"]).code, 64);
}
