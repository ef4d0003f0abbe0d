//! Tests of the `Daemon` and `Fleet` helpers.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::json;

use crate::support::daemon::{Daemon, Log};
use crate::support::fleet::Fleet;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Starts a shell script in place of a daemon.
fn fake_daemon(script: &str) -> Daemon {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", script]);
    Daemon::from_command("web-1", &command)
}

#[test]
fn logged_events_are_found_by_name_and_fields() {
    let mut daemon = fake_daemon(
        r#"echo '{"event":"run.started","job":"a"}'; echo '{"event":"run.started","job":"b","run":7}' >&2; echo oops"#,
    );
    let found = daemon.wait_for_event("run.started", |event| event["job"] == "b");
    assert_eq!(found["run"], json!(7));
    assert!(daemon.wait_exit(WAIT_TIMEOUT).success());
    assert_eq!(daemon.log().events("run.started").len(), 2);
    assert_eq!(daemon.log().stray_lines(), ["oops"]);
    assert!(daemon.log().events_after(1, "run.started").iter().all(|event| event["job"] == "b"));
}

#[test]
#[should_panic(expected = "no event called \"triggers.missed\"")]
fn an_unknown_event_name_is_rejected() {
    Log::default().events("triggers.missed");
}

#[test]
fn a_daemon_receives_signals_and_reports_its_exit_status() {
    let mut daemon =
        fake_daemon(r#"trap 'exit 5' HUP; echo '{"event":"daemon.started"}'; while :; do sleep 0.01; done"#);
    daemon.wait_for_event("daemon.started", |_| true);
    daemon.signal(Signal::HUP);
    assert_eq!(daemon.wait_exit(WAIT_TIMEOUT).code(), Some(5));
}

#[test]
fn a_timeout_shows_the_daemon_log() {
    let mut daemon = fake_daemon("echo '{\"event\":\"daemon.stopped\"}'; exec sleep 600");
    daemon.wait_for_event("daemon.stopped", |_| true);
    let wait = || daemon.wait_exit(Duration::from_millis(50));
    let message = catch_unwind(AssertUnwindSafe(wait)).unwrap_err().downcast::<String>().unwrap();
    assert!(message.contains("web-1") && message.contains("daemon.stopped"), "{message}");
}

#[test]
fn dropping_a_daemon_kills_it() {
    let daemon = fake_daemon("exec sleep 600");
    let proc = format!("/proc/{}", daemon.pid());
    assert!(std::path::Path::new(&proc).exists());
    drop(daemon);
    assert!(!std::path::Path::new(&proc).exists());
}

#[test]
fn a_fleet_writes_a_configuration_for_each_host_and_runs_the_real_binary() {
    let mut fleet = Fleet::new();
    fleet.start(&["a", "b"], |host| format!("[daemon]\nhost = {host:?}\n"));
    for host in ["a", "b"] {
        let config = std::fs::read_to_string(fleet.config_path(host)).unwrap();
        assert_eq!(config, format!("[daemon]\nhost = \"{host}\"\n"));
        assert_eq!(fleet[host].host(), host);
        fleet[host].kill9();
    }
}

#[test]
fn dropping_a_fleet_kills_the_processes_in_its_directory() {
    let fleet = Fleet::new();
    let mut left = Command::new("sleep").arg("600").current_dir(fleet.folder()).spawn().unwrap();
    drop(fleet);
    eventually("the process exits", WAIT_TIMEOUT, || left.try_wait().unwrap().is_some());
}
