//! Changes of definition are recorded once for the cluster, and failures refer to them.

use rustix::process::Signal;
use serde_json::{Value, json};

use super::cluster_alerts::Hook;
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

on_both_databases!(
    each_change_is_recorded_once,
    hosts_that_come_and_go_record_only_real_changes,
    a_failure_names_the_change_since_the_last_success,
);

#[track_caller]
fn cli(fleet: &Fleet, arguments: &[&str]) -> String {
    let output = run_cli(&fleet.config_path("a"), arguments);
    assert_eq!(output.code, 0, "{output:?}");
    output.stdout
}

/// Returns the action, job and keys of each change, sorted.
fn changes(fleet: &Fleet) -> Vec<String> {
    let entries = run_cli(&fleet.config_path("a"), &["activity", "--json"]).objects();
    let changes = entries.iter().filter(|entry| entry["author"].as_str().unwrap().starts_with("daemon@"));
    let describe =
        |entry: &Value| format!("{} {} {}", entry["action"], entry["job"], entry["changed_keys"]).replace('"', "");
    let mut changes = Vec::from_iter(changes.map(describe));
    changes.sort();
    changes
}

/// Returns the event once the database has the new jobs.
fn reload(fleet: &Fleet, database: &Database, host: &str, config: &str) -> Value {
    fleet.configure(host, config);
    let mark = fleet[host].log().mark();
    fleet[host].signal(Signal::HUP);
    let event = fleet[host].wait_for_event_after(mark, "daemon.reloaded", |_| true);
    let is_current = |row: &Value| row["name"] == host && row["schedule_digest"] == event["schedule_digest"];
    eventually("the jobs are registered", WAIT_TIMEOUT, || database.rows("hosts").iter().any(is_current));
    event
}

fn restart(fleet: &mut Fleet, host: &str) {
    fleet[host].signal(Signal::TERM);
    fleet[host].wait_exit(WAIT_TIMEOUT);
    fleet.launch(host);
    fleet.wait_until_up();
}

fn each_change_is_recorded_once(mut fleet: Fleet, database: &Database) {
    let jobs = || Schedule::new(&fleet, database).job("kept", NEVER, "true", &[]);
    let first = jobs().job("edited", NEVER, "echo one", &[]).job("old", NEVER, "true", &[]);
    let second = jobs().job("edited", NEVER, "echo hunter2", &["timeout = '1h'"]).job("new", NEVER, "true", &[]);
    let third = second.on("a").replace("'1h'", "'2h'");
    fleet.start(&["a", "b"], |host| first.on(host));
    fleet.wait_until_up();
    let mut expected = vec!["added edited []", "added kept []", "added old []"];
    assert_eq!(changes(&fleet), expected);

    fleet.configure("a", &second.on("a"));
    let details = cli(&fleet, &["jobs", "edited"]);
    assert!(details.contains("not loaded on a, b, where another one runs (it differs in shell, timeout)"), "{details}");
    assert!(cli(&fleet, &["jobs", "new"]).contains("not loaded on any running daemon"));
    assert!(!cli(&fleet, &["jobs", "kept"]).contains("not loaded"));

    let event = reload(&fleet, database, "a", &second.on("a"));
    assert_eq!(
        json!([event["added"], event["removed"], event["changed"]]),
        json!(["new", "old", "edited (shell, timeout)"])
    );
    assert!(cli(&fleet, &["jobs", "edited"]).contains("not loaded on b,"));
    // A restart with the outdated file changes nothing, and that host still has the old job.
    restart(&mut fleet, "b");
    expected.extend(["added new []", "changed edited [shell,timeout]"]);
    expected.sort_unstable();
    assert_eq!(changes(&fleet), expected);

    reload(&fleet, database, "b", &second.on("b"));
    expected.push("removed old []");
    assert_eq!(changes(&fleet), expected);
    let details = cli(&fleet, &["jobs", "edited"]);
    assert!(!details.contains("not loaded") && details.contains("Latest activity:"), "{details}");

    fleet.configure("a", &third);
    restart(&mut fleet, "a");
    expected.insert(5, "changed edited [timeout]");
    assert_eq!(changes(&fleet), expected);
    let stored = json!([database.rows("activity"), database.rows("definition_hashes")]).to_string();
    assert!(!stored.contains("hunter2"), "{stored}");
}

fn hosts_that_come_and_go_record_only_real_changes(mut fleet: Fleet, database: &Database) {
    let first = Schedule::new(&fleet, database).job("edited", NEVER, "echo one", &[]).job("old", NEVER, "true", &[]);
    let second = Schedule::new(&fleet, database).job("edited", NEVER, "echo two", &[]);
    let stop = |fleet: &mut Fleet, host: &str| {
        fleet[host].signal(Signal::TERM);
        fleet[host].wait_exit(WAIT_TIMEOUT);
    };
    let start = |fleet: &mut Fleet, host: &str, config: &str| {
        fleet.configure(host, config);
        fleet.launch(host);
        fleet[host].wait_for_event("daemon.started", |_| true);
    };
    let edits = |fleet: &Fleet| changes(fleet).iter().filter(|change| change.starts_with("changed")).count();
    fleet.start(&["a", "b"], |host| first.on(host));
    fleet.wait_until_up();

    // A host misses a deployment, and returns with its old files.
    stop(&mut fleet, "b");
    reload(&fleet, database, "a", &second.on("a"));
    eventually("the removal is recorded", WAIT_TIMEOUT, || changes(&fleet).contains(&"removed old []".to_owned()));
    start(&mut fleet, "b", &first.on("b"));
    reload(&fleet, database, "b", &second.on("b"));
    assert_eq!(edits(&fleet), 1);

    // A new host brings an edit, and is replaced by one without it.
    start(&mut fleet, "canary", &second.on("canary").replace("echo two", "echo three"));
    assert_eq!(edits(&fleet), 2);
    stop(&mut fleet, "canary");
    start(&mut fleet, "c", &second.on("c"));
    assert_eq!(edits(&fleet), 3);
}

fn a_failure_names_the_change_since_the_last_success(mut fleet: Fleet, database: &Database) {
    let hook = Hook::new();
    let config = hook.added_to(
        &Schedule::new(&fleet, database).job("job", NEVER, "test ! -e broken", &["notify = ['hook']"]).on("a"),
    );
    fleet.start(&["a"], |_| config.clone());
    fleet.wait_until_up();
    let run = || run_cli(&fleet.config_path("a"), &["trigger", "job", "--wait"]).code;
    let reports = || [cli(&fleet, &["runs", "show", "job"]), cli(&fleet, &["why", "job"])];
    assert_eq!(run(), 0);

    reload(&fleet, database, "a", &config.replace("test ! -e broken", "test -e fixed -a ! -e broken"));
    assert_eq!(run(), 1);
    let alert = hook.wait_for("failure", "job/job")["text"].as_str().unwrap().to_owned();
    for text in reports().iter().chain([&alert]) {
        assert!(text.contains("changed since the last success, at ") && text.contains(": shell"), "{text}");
    }
    let shown = run_cli(&fleet.config_path("a"), &["runs", "show", "job", "--json"]).objects().remove(0);
    assert!(shown["changed_keys"] == json!(["shell"]) && shown["definition_changed_at"].is_string(), "{shown}");

    // The definition has succeeded, so it does not explain the next failure.
    std::fs::write(fleet.folder().join("fixed"), "").unwrap();
    assert_eq!(run(), 0);
    std::fs::write(fleet.folder().join("broken"), "").unwrap();
    assert_eq!(run(), 1);
    assert!(reports().iter().all(|text| !text.contains("since the last success")), "{:?}", reports());
}
