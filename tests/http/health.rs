//! Liveness and readiness endpoints, including during a database outage.

use std::time::Duration;

use rustix::process::Signal;

use crate::http::fixtures::{Fixture, idle};
use crate::support::client::Endpoint;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// Longer than a loop may be overdue before it counts as stalled.
const STALL: Duration = Duration::from_secs(12);

#[test]
#[ignore = "needs PostgreSQL"]
fn a_database_outage_fails_readiness_and_lock_requests_but_not_liveness() {
    let mut cluster = Cluster::start();
    let stage = Fixture::with(Fleet::new(), Database::postgres_in(&cluster), |schedule| schedule);
    let status = |path: &str| stage.listener.ask("GET", path, None).status;
    assert_eq!((status("/healthz"), status("/readyz")), (200, 200));
    let paused = cluster.pause_all();
    // The readiness result may be up to a second old.
    eventually("the daemon is not ready", WAIT_TIMEOUT, || status("/readyz") == 503);
    let refused = stage.listener.ask("GET", "/readyz", None);
    assert_eq!(refused.problem(503), "The database is unreachable.");
    let refused = stage.acquire("report", "a", 60);
    refused.problem(503);
    assert_eq!(refused.header("retry-after"), Some("1"));
    assert_eq!(status("/healthz"), 200);
    drop(paused);
    eventually("the daemon is ready again", WAIT_TIMEOUT, || status("/readyz") == 200);
    assert_eq!(stage.acquire("report", "a", 60).json()["acquired"], true);
}

#[test]
fn the_daemon_listens_and_stays_live_while_waiting_for_the_database() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = idle(&fleet, &database);
    let socket = fleet.folder().join("http.sock");
    fleet.start(&["web-1"], |host| {
        let text = format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on(host), socket.display());
        text.replacen(database.url(), "postgres://nobody@127.0.0.1:1/none", 1)
    });
    fleet["web-1"].wait_for_event("http.listening", |_| true);
    let listener = Endpoint::Unix(socket);
    stays("the daemon is live", STALL, || listener.ask("GET", "/healthz", None).status == 200);
    listener.ask("GET", "/readyz", None).problem(503);
}

#[test]
fn the_daemon_stays_live_during_a_drain() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule =
        Schedule::new(&fleet, &database).job("long", NEVER, "sleep 600", &[]).drain(Duration::from_secs(600));
    let socket = fleet.folder().join("http.sock");
    fleet.start(&["web-1"], |host| format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on(host), socket.display()));
    fleet.trigger("web-1", "long");
    fleet["web-1"].wait_for_event("run.started", |_| true);
    fleet["web-1"].signal(Signal::TERM);
    fleet["web-1"].wait_for_event("daemon.draining", |_| true);
    let endpoint = Endpoint::Unix(socket);
    stays("the daemon is live", STALL, || endpoint.ask("GET", "/healthz", None).status == 200);
}
