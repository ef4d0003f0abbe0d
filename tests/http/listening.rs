//! The listening socket during startup, shutdown and restart after a crash.

use std::fs;

use rustix::process::Signal;
use serde_json::json;

use crate::http::fixtures::Fixture;
use crate::support::client::Endpoint;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
fn a_stale_socket_is_replaced_but_one_in_use_is_not() {
    let mut stage = Fixture::sqlite();
    let Endpoint::Unix(socket) = stage.listener.clone() else { unreachable!("it is a socket") };
    stage.fleet["web-1"].kill9();
    assert!(socket.exists());
    stage.fleet.launch("web-1");
    stage.fleet["web-1"].wait_for_event("http.listening", |_| true);
    stage.fleet.wait_until_up();
    stage.take("report", "a", 60);

    stage.fleet.configure("web-2", &fs::read_to_string(stage.fleet.config_path("web-1")).unwrap());
    stage.fleet.launch("web-2");
    let status = stage.fleet["web-2"].wait_exit(WAIT_TIMEOUT);
    assert_eq!(status.code(), Some(78));
    assert_eq!(stage.get("report").status, 200, "the first daemon still serves requests");
}

#[test]
fn shutdown_closes_idle_connections_and_removes_the_socket() {
    let mut stage = Fixture::sqlite();
    let Endpoint::Unix(socket) = stage.listener.clone() else { unreachable!("it is a socket") };
    let mut idle = stage.listener.connect();
    assert_eq!(idle.ask("POST", "/locks/report", &[], Some(&json!({"owner": "a", "ttl_seconds": 60}))).status, 200);
    stage.fleet["web-1"].signal(Signal::TERM);
    let status = stage.fleet["web-1"].wait_exit(WAIT_TIMEOUT);
    assert!(status.success());
    assert!(idle.read("GET").is_none(), "an idle connection is closed");
    assert!(!socket.exists());
    assert!(!stage.database.lock("report").unwrap().is_released, "a client's lock outlives the daemon");
}

#[test]
fn locks_are_released_while_the_daemon_drains() {
    let fleet = crate::support::fleet::Fleet::new();
    let database = crate::support::database::Database::sqlite_in(fleet.folder());
    let mut stage = Fixture::with(fleet, database, |schedule| {
        let schedule = schedule.drain(WAIT_TIMEOUT);
        schedule.job(
            "long",
            crate::support::schedule::EVERY_SECOND,
            "touch up; while test ! -e end; do sleep 0.02; done",
            &[],
        )
    });
    eventually("a job runs", WAIT_TIMEOUT, || stage.fleet.folder().join("up").exists());
    stage.take("report", "a", 60);
    stage.fleet["web-1"].signal(Signal::TERM);
    stage.fleet["web-1"].wait_for_event("daemon.draining", |_| true);
    assert_eq!(stage.release("report", "a").status, 204);
    fs::write(stage.fleet.folder().join("end"), "").unwrap();
    assert!(stage.fleet["web-1"].wait_exit(WAIT_TIMEOUT).success());
}
