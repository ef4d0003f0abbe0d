//! Requests that are under way when their client goes, the daemon stops, or too many others are.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::http::stage::{Stage, on_both};
use crate::support::client::{Connection, Reply};
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually};

const JSON: &[(&str, &str)] = &[("content-type", "application/json")];

fn send(connection: &mut Connection, method: &str, path: &str, body: &Value) {
    connection.send(method, path, JSON, body.to_string().as_bytes());
}

/// Often, for what was wrong once showed itself in one of three.
#[test]
fn a_lock_is_given_back_also_when_its_holder_does_not_wait_for_the_answer() {
    let stage = Stage::sqlite();
    for _ in 0..20 {
        stage.take("report", "a", 600);
        let mut connection = stage.door.connect();
        send(&mut connection, "DELETE", "/locks/report", &json!({"owner": "a"}));
        drop(connection);
        eventually("it is free", PATIENCE, || stage.get("report").status == 404);
    }
}

#[test]
fn a_lock_is_given_back_also_when_its_holder_goes_while_the_database_is_busy() {
    let stage = Stage::sqlite();
    stage.take("report", "a", 600);
    let writers = stage.database.hold_writers();
    let mut connection = stage.door.connect();
    send(&mut connection, "DELETE", "/locks/report", &json!({"owner": "a"}));
    drop(connection);
    drop(writers);
    eventually("it is free", PATIENCE, || stage.get("report").status == 404);
}

#[test]
fn whoever_has_said_all_is_still_answered() {
    let stage = Stage::sqlite();
    for _ in 0..20 {
        let mut connection = stage.door.connect();
        send(&mut connection, "POST", "/locks/report", &json!({"owner": "a", "ttl_seconds": 600}));
        connection.close_writing();
        assert_eq!(connection.read("POST").expect("an answer").json()["acquired"], true);
    }
}

#[test]
fn a_stop_waits_for_the_answer_to_what_is_under_way() {
    let mut stage = Stage::sqlite();
    let mut connection = stage.door.connect();
    assert_eq!(connection.ask("GET", "/healthz", &[], None).status, 200);
    let writers = stage.database.hold_writers();
    send(&mut connection, "POST", "/locks/report", &json!({"owner": "a", "ttl_seconds": 600}));
    stage.fleet["web-1"].signal(Signal::TERM);
    stage.fleet["web-1"].wait_for_event("daemon.draining", |_| true);
    drop(writers);
    let answer = connection.read("POST").expect("an answer");
    assert_eq!(answer.json()["acquired"], true);
    assert!(stage.fleet["web-1"].wait_exit(PATIENCE).success());
    assert!(!stage.database.lock("report").unwrap().is_released);
}

on_both!(whoever_comes_while_the_daemon_becomes_its_next_version_is_answered);

/// Asks until there is an answer. Whoever had connected before may be cut off; nobody is turned away.
fn persist(stage: &Stage, method: &str, path: &str, body: &Value) -> Reply {
    loop {
        let mut connection = stage.door.connect();
        send(&mut connection, method, path, body);
        if let Some(answer) = connection.read(method) {
            return answer;
        }
    }
}

fn whoever_comes_while_the_daemon_becomes_its_next_version_is_answered(stage: &Stage) {
    let daemon = &stage.fleet["web-1"];
    let over = AtomicBool::new(false);
    let cycle = |client: usize, number: u32| {
        let (path, owner) = (format!("/locks/lock-{client}"), format!("owner-{number}"));
        let answer = persist(stage, "POST", &path, &json!({"owner": owner, "ttl_seconds": 600})).json();
        assert_eq!(answer["acquired"], true, "{answer}");
        let release = json!({"owner": owner, "token": answer["lock"]["token"]});
        assert_eq!(persist(stage, "DELETE", &path, &release).status, 204);
    };
    std::thread::scope(|scope| {
        for client in 0..4 {
            let (over, cycle) = (&over, &cycle);
            scope.spawn(move || {
                (0..).take_while(|_| !over.load(Ordering::Relaxed)).for_each(|number| cycle(client, number))
            });
        }
        for _ in 0..3 {
            let mark = daemon.log().mark();
            daemon.signal(Signal::USR2);
            daemon.wait_for_event_after(mark, "daemon.upgraded", |_| true);
        }
        over.store(true, Ordering::Relaxed);
    });
    assert_eq!(daemon.log().events("http.not_listening"), Vec::<Value>::new());
    assert_eq!(daemon.log().events("http.listening").len(), 4);
}

#[test]
fn while_the_database_hangs_what_is_too_much_is_refused_at_once_and_a_grant_that_ran_out_is_none() {
    const WORKED_AT: usize = 64;
    const BEYOND: usize = 16;
    let mut cluster = Cluster::start();
    let stage = Stage::with(Fleet::new(), Database::postgres_in(&cluster), |schedule| schedule);
    let paused = cluster.pause_all();
    let mut waiting: Vec<_> = (0..WORKED_AT + BEYOND).map(|_| stage.door.connect()).collect();
    waiting.iter_mut().for_each(|connection| connection.send("GET", "/locks/report", &[], &[]));
    assert_eq!(stage.door.ask("GET", "/healthz", None).status, 200, "it says that it lives all the same");
    let refusals = waiting.iter_mut().map(|connection| connection.read("GET").unwrap().problem(503));
    assert!(refusals.filter(|refusal| refusal.starts_with("Too many requests are in progress.")).count() >= BEYOND);
    drop(paused);
    eventually("it serves again", PATIENCE, || stage.get("report").status == 404);

    let paused = cluster.pause_all();
    let (mut connection, began) = (stage.door.connect(), Instant::now());
    send(&mut connection, "POST", "/locks/report", &json!({"owner": "a", "ttl_seconds": 1}));
    eventually("the lock would have run out", PATIENCE, || began.elapsed() > Duration::from_millis(1_500));
    drop(paused);
    assert!(connection.read("POST").unwrap().problem(503).contains("granted but expired"));
}

#[test]
fn a_body_that_does_not_come_is_not_waited_for() {
    let stage = Stage::sqlite();
    let mut connection = stage.door.connect();
    let head = "POST /locks/report HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 40\r\n\r\n{";
    connection.raw(head.as_bytes()).unwrap();
    let refused = connection.read("POST").expect("an answer");
    assert!(refused.problem(408).contains("did not arrive within 5s"));
    assert_eq!(connection.read_to_end(), b"", "what may still come can't be told from a request: it closes");
}
