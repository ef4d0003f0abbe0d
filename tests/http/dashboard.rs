//! The summary panels of the example dashboard, evaluated by Prometheus's `promtool`.

use serde_json::{Value, json};

use super::alert_rules::assert_passes;
use crate::docs::page;

/// The panels that are green at zero.
const COUNTS: [&str; 4] = ["Overdue jobs", "Jobs with lost runs (24h)", "Disconnected hosts", "Misconfigured hosts"];

fn panels() -> Vec<Value> {
    let dashboard: Value = serde_json::from_str(&page("config/grafana-dashboard.json")).unwrap();
    dashboard["panels"].as_array().unwrap().clone()
}

fn expect(title: &str, minute: u32, value: Option<u32>) -> Value {
    let panel = panels().into_iter().find(|panel| panel["title"] == title).unwrap();
    json!({
        "expr": panel["targets"][0]["expr"],
        "eval_time": format!("{minute}m"),
        "exp_samples": Vec::from_iter(value.map(|value| json!({"labels": "{}", "value": value}))),
    })
}

#[test]
#[ignore = "needs Prometheus"]
fn the_counts_are_zero_only_while_a_daemon_reports() {
    // The only daemon is healthy at minute 0, has each problem at minute 1, and is down from minute 2 on.
    let series = [
        ("cronlatch_database_up", "1 0 stale"),
        ("cronlatch_config_valid", "1 0 stale"),
        ("cronlatch_live_daemons", "1 1 stale"),
        (r#"cronlatch_job_overdue{job_name="backup"}"#, "_ 1 stale"),
        (r#"cronlatch_last_lost_timestamp_seconds{job_name="backup"}"#, "-90000 60 stale"),
    ];
    let counts = COUNTS.map(|title| [expect(title, 0, Some(0)), expect(title, 1, Some(1)), expect(title, 2, None)]);
    let live = vec![expect("Live daemons", 0, Some(1)), expect("Live daemons", 2, Some(0))];
    assert_passes(&[json!({
        "interval": "1m",
        "input_series": series.map(|(series, values)| json!({"series": series, "values": values})),
        "promql_expr_test": ([counts.concat(), live].concat()),
    })]);
}

#[test]
fn no_panel_is_green_without_data() {
    // Without a mapping for null, Grafana gives "No data" the color of the lowest threshold.
    let is_green = |panel: &Value| panel["fieldConfig"]["defaults"]["thresholds"]["steps"][0]["color"] == "green";
    let green: Vec<_> = panels().into_iter().filter(is_green).collect();
    assert!(green.len() >= COUNTS.len());
    for panel in green {
        let mapping = &panel["fieldConfig"]["defaults"]["mappings"][0]["options"];
        assert!(mapping["match"] == "null" && mapping["result"]["color"] == "orange", "{}", panel["title"]);
    }
}
