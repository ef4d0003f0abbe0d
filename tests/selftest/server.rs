//! Runs the self-test during database server faults and with skewed host clocks.

use std::process::Child;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use sqlx::{AssertSqlSafe, Connection, PgConnection};
use tokio::runtime::Runtime;

use cronlatch::store::Server;

use crate::selftest::fixtures::{Fixture, assert_passed};
use crate::support::database::Database;
use crate::support::machine::libfaketime;
use crate::support::postgres::{Cluster, Setup, Shutdown};
use crate::support::proxy::Proxy;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// The server's `max_connections`.
const CONNECTIONS: usize = 50;

/// Starts a self-test that runs until [`stop_and_verify`] stops it.
pub fn start(corner: &Fixture, env: &[(&str, &str)]) -> Child {
    let command = corner.start(&["--for", "10m", "--json"], env);
    corner.wait_for_work();
    corner.wait_for_all_hosts();
    command
}

/// Stops a self-test and asserts that it passed and cleaned up. Jobs run for a while first, to give it data to check.
#[track_caller]
pub fn stop_and_verify(corner: &Fixture, command: Child) {
    wait_for_a_while(corner);
    kill_process(Pid::from_child(&command), Signal::INT).unwrap();
    assert_passed(&command.wait_with_output().unwrap());
    assert_eq!(corner.left(), Vec::<String>::new());
}

/// Waits until jobs have done several seconds of work.
#[track_caller]
fn wait_for_a_while(corner: &Fixture) {
    let written = corner.written();
    // A few long runs write as much as many short ones, and the report counts triggers.
    corner.wait_for_new_triggers(20);
    // The timeout applies to each step, so that it requires progress and not a fast machine.
    while corner.written() <= written + 200_000 {
        corner.wait_for_work();
    }
}

/// Waits until jobs have stopped writing.
#[track_caller]
pub fn wait_until_jobs_stop(corner: &Fixture) {
    let mut last = (0, Instant::now());
    eventually("jobs stop writing", WAIT_TIMEOUT, || {
        let written = corner.written();
        if written != last.0 {
            last = (written, Instant::now());
        }
        last.1.elapsed() > Duration::from_secs(2)
    });
}

#[test]
#[ignore = "needs PostgreSQL"]
fn guarantees_hold_under_database_server_faults() {
    let settings = vec![("max_connections".to_owned(), CONNECTIONS.to_string())];
    let mut cluster = Cluster::start_with(Setup { settings, ..Setup::default() });
    let corner = Fixture::new(|_| Database::postgres_in(&cluster));
    let command = start(&corner, &[]);
    for how in [Shutdown::Fast, Shutdown::Immediate] {
        cluster.restart(how);
        corner.wait_for_work();
    }
    cluster.kill9();
    // The outage outlasts a lease, so the hosts must stop their jobs without the database.
    wait_until_jobs_stop(&corner);
    cluster.start_again();
    corner.wait_for_work();
    let paused = cluster.pause_all();
    wait_until_jobs_stop(&corner);
    paused.resume();
    corner.wait_for_work();
    let runtime = Runtime::new().unwrap();
    // Reject writes, as a standby or a server with a full disk would.
    runtime.block_on(set_writable(&cluster, false));
    wait_until_jobs_stop(&corner);
    runtime.block_on(set_writable(&cluster, true));
    corner.wait_for_work();
    let others = runtime.block_on(take_all_connections(&cluster));
    wait_until_jobs_stop(&corner);
    drop(others);
    corner.wait_for_work();
    stop_and_verify(&corner, command);
}

/// Allows or forbids writes in all sessions.
async fn set_writable(cluster: &Cluster, writable: bool) {
    let url = format!("{}&options[default_transaction_read_only]=off", cluster.url("postgres"));
    let mut connection = PgConnection::connect(&url).await.unwrap();
    let set = format!("ALTER SYSTEM SET default_transaction_read_only = {}", if writable { "off" } else { "on" });
    for statement in [set.as_str(), "SELECT pg_reload_conf()"] {
        sqlx::raw_sql(AssertSqlSafe(statement.to_owned())).execute(&mut connection).await.unwrap();
    }
}

/// Occupies every connection slot of the server, including those that the hosts were using.
async fn take_all_connections(cluster: &Cluster) -> Vec<PgConnection> {
    let url = format!("{}&application_name=taker", cluster.url("postgres"));
    let mut own = vec![PgConnection::connect(&url).await.unwrap()];
    // Repeat, because a terminated client may reconnect before we take its slot and is not visible until it has.
    let terminate_others = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
                     WHERE backend_type = 'client backend' AND application_name <> 'taker'";
    let until = Instant::now() + WAIT_TIMEOUT;
    while own.len() < CONNECTIONS {
        assert!(Instant::now() < until, "the hosts keep reconnecting");
        sqlx::query(terminate_others).execute(&mut own[0]).await.unwrap();
        while let Ok(one) = PgConnection::connect(&url).await {
            own.push(one);
        }
    }
    own
}

/// No acknowledged commit is lost, because the standby received it first.
#[test]
#[ignore = "needs PostgreSQL"]
fn guarantees_hold_when_a_synchronous_standby_takes_over() {
    let runtime = Runtime::new().unwrap();
    let mut primary = Cluster::start();
    let corner = Fixture::new(|_| Database::postgres_in(&primary));
    let standby = runtime.block_on(primary.start_standby());
    let proxy = Proxy::to_port(primary.port());
    corner.lead_to(&proxy.url(corner.database.url()));
    let command = start(&corner, &[]);
    wait_for_a_while(&corner);
    primary.kill9();
    runtime.block_on(standby.promote());
    proxy.redirect(Server::Tcp("127.0.0.1".to_owned(), standby.port()));
    wait_for_a_while(&corner);
    kill_process(Pid::from_child(&command), Signal::INT).unwrap();
    assert_passed(&command.wait_with_output().unwrap());
}

#[test]
#[ignore = "needs PostgreSQL and libfaketime"]
fn guarantees_hold_when_host_clocks_are_an_hour_off_and_drift() {
    let corner = Fixture::new(|_| Database::empty_postgres());
    let library = libfaketime();
    for offset in ["+1h x1.01", "-1h x0.99"] {
        let env = [
            ("LD_PRELOAD", library.to_str().unwrap()),
            ("FAKETIME", offset),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            ("NO_FAKE_STAT", "1"),
        ];
        let command = start(&corner, &env);
        stop_and_verify(&corner, command);
    }
}
