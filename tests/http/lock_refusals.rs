//! Refused acquires appear in the default log and in `contention`, without a line or a row for each.

use std::fs;

use rustix::process::Signal;
use serde_json::{Value, json};

use super::lock_clients::{acquire_as, output, report};
use crate::http::fixtures::{Fixture, on_both};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

on_both!(a_polling_client_is_counted_up_to_its_last_request);

fn poll(stage: &Fixture, times: u32) {
    for attempt in 0..times {
        assert_eq!(acquire_as(stage, "db", &format!("owner-{attempt}"), "billing").json()["acquired"], false);
    }
}

fn a_polling_client_is_counted_up_to_its_last_request(stage: &Fixture) {
    let daemon = &stage.fleet["web-1"];
    acquire_as(stage, "db", "holder-1", "backup");
    poll(stage, 28);
    let first = daemon.wait_for_event("hold.contended", |event| event["level"] == "INFO");
    assert_eq!([&first["label"], &first["holder_job"]], ["billing", "HTTP client backup"]);
    eventually("the refusals are stored", WAIT_TIMEOUT, || report(stage, &["db"])[0]["refused"] == 28);

    poll(stage, 100);
    daemon.signal(Signal::TERM);
    let lines = || Vec::from_iter(daemon.log().events("hold.contended").into_iter().filter(|it| it["level"] == "INFO"));
    let logged = || lines().iter().filter_map(|line| line["count"].as_u64()).sum::<u64>();
    eventually("all refusals are logged", WAIT_TIMEOUT, || logged() == 128);
    eventually("all refusals are stored", WAIT_TIMEOUT, || report(stage, &["db"])[0]["refused"] == 128);
    assert!(lines().len() < 10 && stage.database.rows("lock_refusals").len() == 1, "{:?}", lines());
    let text = output(stage, "contention");
    for part in ["128 HTTP requests refused", "HTTP client billing was refused 128 times", "lock held by http: backup"]
    {
        assert!(text.contains(part), "{text}");
    }

    let log = stage.fleet.folder().join("copy.jsonl");
    fs::write(&log, Vec::from_iter(daemon.log().lines().iter().map(Value::to_string)).join("\n")).unwrap();
    let log = log.to_str().unwrap();
    let client = &report(stage, &["--from-log", log, log])[0]["refused_clients"][0];
    assert_eq!(
        [&client["client"], &client["count"], &client["holder_host"]],
        [&json!("billing"), &json!(128), &json!("backup")]
    );
}
