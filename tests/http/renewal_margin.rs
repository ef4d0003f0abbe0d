//! HTTP load does not delay lease renewals. `benches/http.rs` measures the exact effect.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::{Value, json};

use crate::http::fixtures::Fixture;
use crate::support::client::Endpoint;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::EVERY_SECOND;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const HEARTBEAT: Duration = Duration::from_millis(800);

/// Renewals to sample, both with and without load.
const BEATS: usize = 6;

const CLIENTS: usize = 4;

/// The minimum number of acquire and release cycles that counts as load.
const CYCLES: u32 = 100;

const ROUNDS: usize = 5;

#[test]
#[ignore = "needs PostgreSQL"]
fn lock_requests_do_not_delay_heartbeats_on_postgres() {
    check_renewal_margin(Fleet::new(), Database::postgres());
}

#[test]
fn lock_requests_do_not_delay_heartbeats_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    check_renewal_margin(fleet, database);
}

fn check_renewal_margin(fleet: Fleet, database: Database) {
    let heartbeat = u64::try_from(HEARTBEAT.as_millis()).unwrap();
    let stage = Fixture::with(fleet, database, |schedule| {
        let schedule = schedule.timing(10 * heartbeat, heartbeat, 500).log_all();
        schedule.job("long", EVERY_SECOND, "exec sleep 600", &["overlap = \"skip\""])
    });
    let max_drop = TimeDelta::from_std(HEARTBEAT / 2).unwrap();
    // A delay caused by requests appears in every round; one caused by a busy machine does not.
    let mut drops = Vec::new();
    while drops.last().is_none_or(|margin_drop| *margin_drop >= max_drop) {
        assert!(drops.len() < ROUNDS, "load reduced the minimum margin in every round, by {drops:?}");
        let quiet = least_margin(&stage, || true);
        drops.push(quiet - least_margin_under_load(&stage));
    }
    assert_eq!(stage.fleet["web-1"].log().events("lock.lost"), Vec::<Value>::new());
}

fn least_margin_under_load(stage: &Fixture) -> TimeDelta {
    let (done, cycles) = (AtomicBool::new(false), AtomicU32::new(0));
    std::thread::scope(|scope| {
        for client in 0..CLIENTS {
            let (listener, done, cycles) = (&stage.listener, &done, &cycles);
            scope.spawn(move || cycle_until(listener, client, done, cycles));
        }
        let loaded = least_margin(stage, || cycles.load(Ordering::Relaxed) > CYCLES);
        done.store(true, Ordering::Relaxed);
        loaded
    })
}

/// Repeatedly acquires and releases a lock on one connection, and counts the cycles.
fn cycle_until(listener: &Endpoint, client: usize, done: &AtomicBool, cycles: &AtomicU32) {
    let (mut connection, path) = (listener.connect(), format!("/locks/lock-{client}"));
    while !done.load(Ordering::Relaxed) {
        let taken = connection.ask("POST", &path, &[], Some(&json!({"owner": "a", "ttl_seconds": 60})));
        assert_eq!(taken.json()["acquired"], true);
        assert_eq!(connection.ask("DELETE", &path, &[], Some(&json!({"owner": "a"}))).status, 204);
        cycles.fetch_add(1, Ordering::Relaxed);
    }
}

/// Returns the smallest lease time remaining at a renewal. Samples at least `BEATS` renewals, until `is_enough` holds.
fn least_margin(stage: &Fixture, is_enough: impl Fn() -> bool) -> TimeDelta {
    let log = stage.fleet["web-1"].log();
    let mark = log.mark();
    let renewals = || log.events_after(mark, "lock.renewed");
    eventually("enough renewals are logged", WAIT_TIMEOUT, || renewals().len() > BEATS && is_enough());
    let at = |event: &Value| event["timestamp"].as_str().unwrap().parse::<DateTime<Utc>>().unwrap();
    let until = |event: &Value| at(event) + TimeDelta::milliseconds(event["remaining_ms"].as_i64().unwrap());
    renewals().windows(2).map(|pair| until(&pair[0]) - at(&pair[1])).min().unwrap()
}
