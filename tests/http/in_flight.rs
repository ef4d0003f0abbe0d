//! In-flight requests during a client disconnect, a shutdown, an upgrade or an overload.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::http::fixtures::{Fixture, on_both};
use crate::support::client::{Connection, Reply};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const JSON: &[(&str, &str)] = &[("content-type", "application/json")];

fn send(connection: &mut Connection, method: &str, path: &str, body: &Value) {
    connection.send(method, path, JSON, body.to_string().as_bytes());
}

/// Repeats the check because the original bug appeared in only one of three attempts.
#[test]
fn a_release_completes_after_the_client_disconnects() {
    let stage = Fixture::sqlite();
    for _ in 0..20 {
        stage.take("report", "a", 600);
        let mut connection = stage.listener.connect();
        send(&mut connection, "DELETE", "/locks/report", &json!({"owner": "a"}));
        drop(connection);
        eventually("the lock is free", WAIT_TIMEOUT, || stage.get("report").status == 404);
    }
}

#[test]
fn a_release_completes_after_a_disconnect_while_the_database_is_busy() {
    let stage = Fixture::sqlite();
    stage.take("report", "a", 600);
    let writers = stage.database.hold_writers();
    let mut connection = stage.listener.connect();
    send(&mut connection, "DELETE", "/locks/report", &json!({"owner": "a"}));
    drop(connection);
    drop(writers);
    eventually("the lock is free", WAIT_TIMEOUT, || stage.get("report").status == 404);
}

#[test]
fn a_half_closed_connection_gets_a_response() {
    let stage = Fixture::sqlite();
    for _ in 0..20 {
        let mut connection = stage.listener.connect();
        send(&mut connection, "POST", "/locks/report", &json!({"owner": "a", "ttl_seconds": 600}));
        connection.close_writing();
        assert_eq!(connection.read("POST").expect("a response").json()["acquired"], true);
    }
}

#[test]
fn shutdown_waits_for_in_flight_requests() {
    let mut stage = Fixture::sqlite();
    let mut connection = stage.listener.connect();
    assert_eq!(connection.ask("GET", "/healthz", &[], None).status, 200);
    let writers = stage.database.hold_writers();
    send(&mut connection, "POST", "/locks/report", &json!({"owner": "a", "ttl_seconds": 600}));
    stage.fleet["web-1"].signal(Signal::TERM);
    stage.fleet["web-1"].wait_for_event("daemon.draining", |_| true);
    drop(writers);
    let answer = connection.read("POST").expect("a response");
    assert_eq!(answer.json()["acquired"], true);
    assert!(stage.fleet["web-1"].wait_exit(WAIT_TIMEOUT).success());
    assert!(!stage.database.lock("report").unwrap().is_released);
}

on_both!(requests_are_served_during_an_upgrade);

/// Retries until there is a response. An upgrade may close existing connections, but must not refuse new ones.
fn send_with_retry(stage: &Fixture, method: &str, path: &str, body: &Value) -> Reply {
    loop {
        let mut connection = stage.listener.connect();
        send(&mut connection, method, path, body);
        if let Some(answer) = connection.read(method) {
            return answer;
        }
    }
}

fn requests_are_served_during_an_upgrade(stage: &Fixture) {
    let daemon = &stage.fleet["web-1"];
    let done = AtomicBool::new(false);
    let cycle = |client: usize, number: u32| {
        let (path, owner) = (format!("/locks/lock-{client}"), format!("owner-{number}"));
        let answer = send_with_retry(stage, "POST", &path, &json!({"owner": owner, "ttl_seconds": 600})).json();
        assert_eq!(answer["acquired"], true, "{answer}");
        let release = json!({"owner": owner, "token": answer["lock"]["token"]});
        assert_eq!(send_with_retry(stage, "DELETE", &path, &release).status, 204);
    };
    std::thread::scope(|scope| {
        for client in 0..4 {
            let (done, cycle) = (&done, &cycle);
            scope.spawn(move || {
                (0..).take_while(|_| !done.load(Ordering::Relaxed)).for_each(|number| cycle(client, number))
            });
        }
        for _ in 0..3 {
            let mark = daemon.log().mark();
            daemon.signal(Signal::USR2);
            daemon.wait_for_event_after(mark, "daemon.upgraded", |_| true);
        }
        done.store(true, Ordering::Relaxed);
    });
    assert_eq!(daemon.log().events("http.not_listening"), Vec::<Value>::new());
    assert_eq!(daemon.log().events("http.listening").len(), 4);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_hung_database_causes_503_for_excess_requests_and_expired_grants() {
    const CONCURRENCY_LIMIT: usize = 64;
    const EXCESS: usize = 16;
    let mut cluster = Cluster::start();
    let stage = Fixture::with(Fleet::new(), Database::postgres_in(&cluster), |schedule| schedule);
    let paused = cluster.pause_all();
    let mut waiting: Vec<_> = (0..CONCURRENCY_LIMIT + EXCESS).map(|_| stage.listener.connect()).collect();
    waiting.iter_mut().for_each(|connection| connection.send("GET", "/locks/report", &[], &[]));
    assert_eq!(stage.listener.ask("GET", "/healthz", None).status, 200, "the liveness check still succeeds");
    let refusals = waiting.iter_mut().map(|connection| connection.read("GET").unwrap().problem(503));
    assert!(refusals.filter(|refusal| refusal.starts_with("Too many requests are in progress.")).count() >= EXCESS);
    drop(paused);
    eventually("requests are served again", WAIT_TIMEOUT, || stage.get("report").status == 404);

    let paused = cluster.pause_all();
    let (mut connection, began) = (stage.listener.connect(), Instant::now());
    send(&mut connection, "POST", "/locks/report", &json!({"owner": "a", "ttl_seconds": 1}));
    eventually("the lock's ttl has passed", WAIT_TIMEOUT, || began.elapsed() > Duration::from_millis(1_500));
    drop(paused);
    assert!(connection.read("POST").unwrap().problem(503).contains("granted but expired"));
}

#[test]
fn an_incomplete_body_times_out() {
    let stage = Fixture::sqlite();
    let mut connection = stage.listener.connect();
    let head = "POST /locks/report HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 40\r\n\r\n{";
    connection.raw(head.as_bytes()).unwrap();
    let refused = connection.read("POST").expect("a response");
    assert!(refused.problem(408).contains("did not arrive within 5s"));
    assert_eq!(connection.read_to_end(), b"", "the server closes: a late body would look like a new request");
}
