//! The example alert rules, evaluated by Prometheus's `promtool`.

use std::fs;
use std::process::Command;

use regex::Regex;
use serde_json::{Value, json};

use crate::docs::page;
use crate::support::client::Endpoint;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually_some};

const RULES: &str = "config/prometheus-alerts.yml";
const LAST_LOST: &str = r#"cronlatch_last_lost_timestamp_seconds{job_name="backup"}"#;

/// A test of one series with a sample each minute, and of whether `alert` is firing at certain minutes.
fn case(alert: &str, series: &str, values: &str, expected: &[(u32, bool)]) -> Value {
    let check = |(minute, is_firing): &(u32, bool)| {
        json!({
            "expr": format!(r#"count(ALERTS{{alertname="{alert}",alertstate="firing"}}) or vector(0)"#),
            "eval_time": format!("{minute}m"),
            "exp_samples": [{"labels": "{}", "value": u8::from(*is_firing)}],
        })
    };
    json!({
        "interval": "1m",
        "input_series": [{"series": series, "values": values}],
        "promql_expr_test": Vec::from_iter(expected.iter().map(check)),
    })
}

#[track_caller]
pub(super) fn assert_passes(cases: &[Value]) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("rules.yml"), page(RULES)).unwrap();
    // JSON is valid YAML.
    fs::write(folder.path().join("tests.yml"), json!({"rule_files": ["rules.yml"], "tests": cases}).to_string())
        .unwrap();
    let promtool = std::env::var_os("CRONLATCH_TEST_PROMTOOL").expect("tests/run sets CRONLATCH_TEST_PROMTOOL");
    for arguments in [["check", "rules", "rules.yml"], ["test", "rules", "tests.yml"]] {
        let output = Command::new(&promtool).args(arguments).current_dir(folder.path()).output().unwrap();
        let printed = [output.stdout, output.stderr].concat();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&printed));
    }
}

#[test]
#[ignore = "needs Prometheus"]
fn every_rule_is_quiet_at_first_and_fires_after_its_problem_starts() {
    // The series is healthy until minute 40, and the rule must fire by the given minute.
    let rules = [
        ("CronlatchDown", r#"up{job="cronlatch"}"#, "1x40 0x40", 46),
        ("CronlatchJobOverdue", r#"cronlatch_job_problem{job_name="a",kind="overdue"}"#, "0x40 1x40", 41),
        ("CronlatchRunLost", LAST_LOST, "_x41 2460x40", 41),
        ("CronlatchLockLost", "cronlatch_lock_losses_total", "0x40 1x40", 41),
        ("CronlatchJobFailing", r#"cronlatch_job_problem{job_name="a",kind="failed"}"#, "_x41 1x40", 46),
        ("CronlatchAllHostsDrained", r#"cronlatch_problems{kind="all_drained"}"#, "0x40 1x40", 46),
        ("CronlatchUnhealthy", "cronlatch_health_status", "0x40 1x40", 71),
        ("CronlatchDatabaseAway", "cronlatch_database_up", "1x40 0x40", 42),
        ("CronlatchDatabaseBehind", "cronlatch_database_behind", "0x40 1x40", 41),
        ("CronlatchMarginSmall", "cronlatch_lock_least_margin_ratio", "1x40 0.4x40", 41),
        ("CronlatchClockSkewed", "cronlatch_clock_offset_seconds", "0.5x40 -2x40", 51),
        ("CronlatchConfigInvalid", "cronlatch_config_valid", "1x40 0x40", 51),
        ("CronlatchHostFull", "cronlatch_waiting_triggers", "0x40 3x40", 51),
    ];
    let (file, name) = (page(RULES), Regex::new(r"- alert: (\w+)").unwrap());
    let names: Vec<_> = name.captures_iter(&file).map(|found| found[1].to_owned()).collect();
    assert_eq!(names, rules.map(|(alert, ..)| alert));
    assert_passes(
        &rules.map(|(alert, series, values, at)| case(alert, series, values, &[(at - 1, false), (at, true)])),
    );
}

#[test]
#[ignore = "needs Prometheus"]
fn a_second_lost_run_fires_again_after_a_restart() {
    // Runs are lost at minutes 1 and 31, and the daemon is down just before each.
    let expected = [(1, true), (15, true), (16, false), (30, false), (31, true), (46, false)];
    assert_passes(&[case("CronlatchRunLost", LAST_LOST, "_ 60x28 stale 1860x20", &expected)]);
}

#[test]
#[ignore = "needs --long"]
fn each_crash_of_a_single_daemon_advances_the_time_of_the_last_loss() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let socket = fleet.folder().join("http.sock");
    let schedule = Schedule::new(&fleet, &database).job("backup", NEVER, "sleep 600", &[]);
    fleet.start(&["a"], |host| format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on(host), socket.display()));
    let (endpoint, mut last_lost) = (Endpoint::Unix(socket), 0.0);
    for _ in 0..2 {
        fleet.trigger("a", "backup");
        fleet["a"].wait_for_event("run.started", |_| true);
        fleet["a"].kill9();
        fleet.launch("a");
        fleet.wait_until_up();
        last_lost = eventually_some("the loss is reported", WAIT_TIMEOUT, || {
            let scrape = String::from_utf8(endpoint.ask("GET", "/metrics", None).body).unwrap();
            let value = scrape.lines().find_map(|line| line.strip_prefix(LAST_LOST))?;
            Some(value.trim().parse::<f64>().unwrap()).filter(|at| *at > last_lost)
        });
        let age = chrono::Utc::now().timestamp() as f64 - last_lost;
        assert!((-1.0..900.0).contains(&age), "the rule would not fire for a loss {age} s ago");
    }
}

#[test]
#[ignore = "needs Prometheus"]
fn each_cluster_has_its_own_alerts() {
    let in_three_clusters = |(alert, metric, labels): (&str, &str, &str)| {
        let clusters = [r#"job="a",cluster="east""#, r#"job="a",cluster="west""#, r#"job="b",cluster="west""#];
        let values = if alert == "CronlatchRunLost" { "2400x40" } else { "1x40" };
        let mut case = case(alert, "", "", &[(40, true)]);
        case["input_series"] =
            json!(clusters.map(|it| json!({"series": format!("{metric}{{{it},{labels}}}"), "values": values})));
        case["promql_expr_test"][0]["exp_samples"][0]["value"] = json!(3);
        case
    };
    let rules = [
        ("CronlatchJobOverdue", "cronlatch_job_problem", r#"kind="overdue""#),
        ("CronlatchRunLost", "cronlatch_last_lost_timestamp_seconds", ""),
        ("CronlatchJobFailing", "cronlatch_job_problem", r#"kind="failed""#),
        ("CronlatchAllHostsDrained", "cronlatch_problems", r#"kind="all_drained""#),
        ("CronlatchUnhealthy", "cronlatch_health_status", ""),
        ("CronlatchDatabaseBehind", "cronlatch_database_behind", ""),
    ];
    assert_passes(&rules.map(in_three_clusters));
}
