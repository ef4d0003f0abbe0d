//! `status --check` gives monitoring systems a one-line summary and an exit code.

use std::time::{Duration, Instant};

use crate::operator::{NEVER, run_cli};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::Schedule;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Asserts the exit code, the first line without its performance data, and a substring of the remaining lines.
#[track_caller]
fn assert_check(output: &CommandOutput, code: i32, first: &str, below: &str) {
    let (line, rest) = output.stdout.split_once('\n').unwrap_or_else(|| panic!("no line: {output:?}"));
    assert_eq!((output.code, output.stderr.as_str()), (code, ""), "{output:?}");
    assert_eq!(line.split(" | ").next().unwrap(), format!("CRONLATCH {first}"), "{output:?}");
    assert!(rest.contains(below), "{below:?} is missing in {output:?}");
}

/// Returns the performance data from the first line.
fn performance_data(output: &CommandOutput) -> Vec<String> {
    let line = output.stdout.lines().next().unwrap();
    line.split_once(" | ").unwrap().1.split(' ').map(str::to_owned).collect()
}

fn check_severity_order(database: &Database, fleet: &mut Fleet) {
    let schedule = Schedule::new(fleet, database).job("good", NEVER, "true", &[]).job("bad", NEVER, "false", &[]).job(
        "backup",
        NEVER,
        "true",
        &["alert_if_no_success = \"30s\""],
    );
    fleet.configure("a", &schedule.on("a"));
    let config = fleet.config_path("a");
    let check = |more: &[&str]| run_cli(&config, &[&["status", "--check"], more].concat());
    assert_eq!(run_cli(&config, &["migrate"]).code, 0);
    assert_check(
        &check(&[]),
        2,
        "CRITICAL - no daemon is running",
        "CRITICAL: No daemon is running, so no jobs will run",
    );

    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    for job in ["good", "backup"] {
        assert_eq!(run_cli(&config, &["trigger", job, "--wait"]).code, 0);
    }
    assert_check(&check(&[]), 0, "OK - 3 jobs on 2 hosts", "");
    let expected = "hosts=2;;1: dead_hosts=0;0 jobs=3 overdue=0;;0 failed=0;0 paused=0 running=0 waiting=0";
    assert_eq!(performance_data(&check(&[])).join(" "), expected);

    assert_eq!(run_cli(&config, &["trigger", "bad", "--wait"]).code, 1);
    assert_check(&check(&[]), 1, "WARNING - bad failed", "WARNING: The last run of bad on ");
    assert_check(&check(&["--job", "good"]), 0, "OK - 1 job on 2 hosts", "");
    assert_check(&check(&["--job", "good", "--job", "bad"]), 1, "WARNING - bad failed", "exit code 1");
    assert_check(
        &check(&["--job", "odd"]),
        3,
        "UNKNOWN - no host has loaded a job named \"odd\"; `cronlatch next` lists the jobs on this host",
        "",
    );
    // A paused job's failure is no warning: the operator who paused it already knows.
    assert_eq!(run_cli(&config, &["pause", "bad", "--reason", "new disks"]).code, 0);
    assert_check(&check(&[]), 0, "OK - 3 jobs on 2 hosts", "paused: bad by ");

    fleet["b"].kill9();
    database.wait_until_dead("b");
    assert_check(&check(&[]), 1, "WARNING - b is dead", "The daemon on b stopped sending heartbeats");
    eventually("the backup is overdue", WAIT_TIMEOUT, || {
        !database.query("SELECT job FROM cronlatch_silences WHERE quiet_ms > alert_after_ms").is_empty()
    });
    let output = check(&[]);
    assert_check(
        &output,
        2,
        "CRITICAL - backup is overdue, b is dead",
        "(`alert_if_no_success` is 30s). Its last success was at ",
    );
    assert!(output.stdout.find("CRITICAL: ") < output.stdout.find("WARNING: "), "{output:?}");
    assert!(performance_data(&output).contains(&"overdue=1;;0".to_owned()), "{output:?}");

    // Other commands report the overdue job too.
    let status = run_cli(&config, &["status"]);
    assert!(status.stdout.contains("\nOVERDUE  LAST SUCCESS"), "{status:?}");
    let objects = run_cli(&config, &["status", "--json"]).objects();
    let overdue: Vec<_> = objects.iter().filter(|object| object["kind"] == "overdue").collect();
    assert!(
        overdue.len() == 1 && overdue[0]["job"] == "backup" && overdue[0]["last_success_at"].is_string(),
        "{overdue:?}"
    );
    let why = run_cli(&config, &["why", "backup", "2026-01-01T00:00:00Z"]);
    assert!(why.stdout.contains("(`alert_if_no_success` is 30s)"), "{why:?}");

    assert_eq!(run_cli(&config, &["hosts", "drain", "a"]).code, 0);
    assert_check(
        &check(&["--job", "good"]),
        2,
        "CRITICAL - every host is drained, b is dead",
        "drained: a drained by ",
    );
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_first_line_reports_the_most_severe_status_on_postgres() {
    check_severity_order(&Database::postgres(), &mut Fleet::new());
}

#[test]
fn the_first_line_reports_the_most_severe_status_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    check_severity_order(&database, &mut fleet);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_unreachable_or_hung_database_is_critical_within_ten_seconds() {
    let mut cluster = Cluster::start();
    let fleet = Fleet::new();
    let database = Database::postgres_in(&cluster);
    let proxy = Proxy::to_port(cluster.port());
    let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url())).job("job", NEVER, "true", &[]);
    fleet.configure("a", &schedule.on("a"));
    let config = fleet.config_path("a");
    let check = || run_cli(&config, &["status", "--check"]);
    let first = check();
    assert_eq!((first.code, first.stdout.contains("run `cronlatch migrate`")), (2, true), "{first:?}");
    assert_eq!(run_cli(&config, &["migrate"]).code, 0);
    proxy.set(Mode::Stall);
    let began = Instant::now();
    let output = check();
    assert!(began.elapsed() < Duration::from_secs(10), "{:?}", began.elapsed());
    assert!(output.code == 2 && output.stdout.starts_with("CRONLATCH CRITICAL - "), "{output:?}");
    proxy.set(Mode::Ok);
    cluster.stop(Shutdown::Fast);
    let output = check();
    assert!(output.code == 2 && output.stdout.starts_with("CRONLATCH CRITICAL - "), "{output:?}");
    assert_eq!(output.stdout.lines().count(), 1, "{output:?}");
}

#[test]
fn an_unusable_config_is_unknown_and_an_invalid_job_file_is_a_warning() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    let jobs = config.with_file_name("jobs.d");
    std::fs::create_dir(&jobs).unwrap();
    std::fs::write(jobs.join("odd.toml"), "[jobs.odd]\nschedule = \"odd\"\nshell = \"true\"\n").unwrap();
    let output = run_cli(&config, &["status", "--check"]);
    assert_check(&output, 1, "WARNING - configuration has 1 problem", "Run `cronlatch check`");
    fleet.configure("a", "[database]\nurl = \"odd\"\n");
    let output = run_cli(&config, &["status", "--check"]);
    assert!(output.code == 3 && output.stdout.starts_with("CRONLATCH UNKNOWN - "), "{output:?}");
    let output = run_cli(&fleet.folder().join("nowhere.toml"), &["status", "--check"]);
    assert!(output.code == 3 && output.stdout.contains("Cannot read the file"), "{output:?}");
}

#[test]
fn a_job_removed_while_the_daemon_was_down_causes_no_warning() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let kept = Schedule::new(&fleet, &database).slow_heartbeat().job("kept", NEVER, "true", &[]);
    let both = Schedule::new(&fleet, &database).slow_heartbeat().job("kept", NEVER, "true", &[]).job(
        "old",
        NEVER,
        "false",
        &[],
    );
    fleet.start(&["a"], |host| both.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    let check = || run_cli(&config, &["status", "--check"]);
    assert_eq!(run_cli(&config, &["trigger", "old", "--wait"]).code, 1);
    assert_check(&check(), 1, "WARNING - old failed", "WARNING: The last run of old on ");
    fleet.drain(WAIT_TIMEOUT);
    fleet.start(&["a"], |host| kept.on(host));
    fleet.wait_until_up();
    assert_check(&check(), 0, "OK - 1 job on 1 host", "");
}
