//! `alert_on_output`.

use serde_json::Value;

use super::cluster_alerts::Hook;
use super::notifications::notifications;
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

on_both_databases! {
    each_success_that_printed_is_sent_with_its_output,
}

const ALERTS: [&str; 2] = ["alert_on_output = true", "notify = ['hook']"];

fn each_success_that_printed_is_sent_with_its_output(mut fleet: Fleet, database: &Database) {
    let (hook, to_file) = (Hook::new(), format!("output = '{}/job.log'", fleet.folder().display()));
    let schedule = Schedule::new(&fleet, database)
        .job("prints", NEVER, "false || echo 'disk full' >&2", &ALERTS)
        .job("silent", NEVER, "true", &ALERTS)
        .job("fails", NEVER, "echo broken; false", &ALERTS)
        .job("unwatched", NEVER, "echo normal", &["notify = ['hook']"])
        .job("muted", NEVER, "echo known", &ALERTS)
        .job("to-file", NEVER, "echo filed", &[ALERTS[0], ALERTS[1], &to_file])
        .job("discards", NEVER, "echo private", &[ALERTS[0], ALERTS[1], "output = 'discard'"])
        .job("mails", NEVER, "echo mailed", &[ALERTS[0], "on_failure = 'cat >> told'"]);
    fleet.start(&["a"], |host| hook.added_to(&schedule.on(host)));
    fleet.wait_until_up();
    let cli = |arguments: &[&str]| run_cli(&fleet.config_path("a"), arguments);
    assert_eq!(cli(&["mute", "muted", "--for", "1h"]).code, 0);
    for job in ["silent", "fails", "unwatched", "muted", "prints", "prints", "to-file", "discards", "mails"] {
        cli(&["trigger", job, "--wait"]);
    }
    eventually("everything is delivered", WAIT_TIMEOUT, || database.rows("notifications").is_empty());

    let summary = |alert: &Value| format!("{} {}", alert["incident"].as_str().unwrap(), alert["output_tail"]);
    let mut sent = Vec::from_iter(hook.alerts().iter().chain(&notifications(&fleet)).map(summary));
    sent.sort();
    let expected = [
        r#"job/fails "broken\n""#,
        "output/discards null",
        r#"output/mails "mailed\n""#,
        r#"output/prints "disk full\n""#,
        r#"output/prints "disk full\n""#,
        r#"output/to-file "filed\n""#,
    ];
    assert_eq!(sent, expected);
    let alert = hook.wait_for("output", "output/prints");
    assert!(alert["state"] == "succeeded" && alert["text"].as_str().unwrap().contains("disk full"), "{alert}");
}
