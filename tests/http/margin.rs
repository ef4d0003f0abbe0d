//! Requests delay no heartbeat. How little they do is measured by `benches/http.rs`.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::{Value, json};

use crate::http::stage::Stage;
use crate::support::client::Door;
use crate::support::fleet::Fleet;
use crate::support::schedule::EVERY_SECOND;
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually};

const HEARTBEAT: Duration = Duration::from_millis(800);

/// Renewals that are looked at, without load and with it.
const BEATS: usize = 6;

const CLIENTS: usize = 4;

/// Fewer cycles are no load.
const CYCLES: u32 = 100;

const ROUNDS: usize = 5;

#[test]
fn locks_over_http_delay_no_heartbeat_on_postgres() {
    delay_no_heartbeat(Fleet::new(), Database::postgres());
}

#[test]
fn locks_over_http_delay_no_heartbeat_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    delay_no_heartbeat(fleet, database);
}

fn delay_no_heartbeat(fleet: Fleet, database: Database) {
    let heartbeat = u64::try_from(HEARTBEAT.as_millis()).unwrap();
    let stage = Stage::with(fleet, database, |schedule| {
        let schedule = schedule.timing(10 * heartbeat, heartbeat, 500).log_all();
        schedule.job("long", EVERY_SECOND, "exec sleep 600", &["overlap = \"skip\""])
    });
    let most = TimeDelta::from_std(HEARTBEAT / 2).unwrap();
    // What requests delay is late in each round, and what a machine delays that has others to serve is not.
    let mut fell = Vec::new();
    while fell.last().is_none_or(|fell| *fell >= most) {
        assert!(fell.len() < ROUNDS, "the least margin falls under load, each time: by {fell:?}");
        let quiet = least_margin(&stage, || true);
        fell.push(quiet - least_margin_under_load(&stage));
    }
    assert_eq!(stage.fleet["web-1"].log().events("lock.lost"), Vec::<Value>::new());
}

fn least_margin_under_load(stage: &Stage) -> TimeDelta {
    let (over, cycles) = (AtomicBool::new(false), AtomicU32::new(0));
    std::thread::scope(|scope| {
        for client in 0..CLIENTS {
            let (door, over, cycles) = (&stage.door, &over, &cycles);
            scope.spawn(move || cycle_until(door, client, over, cycles));
        }
        let loaded = least_margin(stage, || cycles.load(Ordering::Relaxed) > CYCLES);
        over.store(true, Ordering::Relaxed);
        loaded
    })
}

/// Acquires and releases a lock again and again over one connection, and counts how often.
fn cycle_until(door: &Door, client: usize, over: &AtomicBool, cycles: &AtomicU32) {
    let (mut connection, path) = (door.connect(), format!("/locks/lock-{client}"));
    while !over.load(Ordering::Relaxed) {
        let taken = connection.ask("POST", &path, &[], Some(&json!({"owner": "a", "ttl_seconds": 60})));
        assert_eq!(taken.json()["acquired"], true);
        assert_eq!(connection.ask("DELETE", &path, &[], Some(&json!({"owner": "a"}))).status, 204);
        cycles.fetch_add(1, Ordering::Relaxed);
    }
}

/// What was left of a lease when it was renewed, at least, over the next renewals, and until there was enough besides.
fn least_margin(stage: &Stage, is_enough: impl Fn() -> bool) -> TimeDelta {
    let log = stage.fleet["web-1"].log();
    let mark = log.mark();
    let renewals = || log.events_after(mark, "lock.renewed");
    eventually("it was renewed often enough", PATIENCE, || renewals().len() > BEATS && is_enough());
    let at = |event: &Value| event["timestamp"].as_str().unwrap().parse::<DateTime<Utc>>().unwrap();
    let until = |event: &Value| at(event) + TimeDelta::milliseconds(event["remaining_ms"].as_i64().unwrap());
    renewals().windows(2).map(|pair| until(&pair[0]) - at(&pair[1])).min().unwrap()
}
