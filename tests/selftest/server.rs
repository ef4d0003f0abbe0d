//! What befalls the database itself, or all clocks, while hosts work.

use std::process::Child;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use sqlx::{AssertSqlSafe, Connection, PgConnection};
use tokio::runtime::Runtime;

use cronlatch::store::Server;

use crate::selftest::corner::{Corner, kept};
use crate::support::machine::libfaketime;
use crate::support::postgres::{Cluster, Setup, Shutdown};
use crate::support::proxy::Proxy;
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually};

/// How many the server gives.
const CONNECTIONS: usize = 50;

/// Starts one that goes on until it is [`judged`].
pub fn start(corner: &Corner, env: &[(&str, &str)]) -> Child {
    let command = corner.start(&["--for", "10m", "--json"], env);
    corner.wait_for_work();
    command
}

/// Ends one, and what it found. Jobs work for a while before: there has to be something to judge.
#[track_caller]
pub fn judged(corner: &Corner, command: Child) {
    wait_for_a_while(corner);
    kill_process(Pid::from_child(&command), Signal::INT).unwrap();
    kept(&command.wait_with_output().unwrap());
    assert_eq!(corner.left(), Vec::<String>::new());
}

/// Waits until jobs have done what takes them some seconds.
#[track_caller]
fn wait_for_a_while(corner: &Corner) {
    let written = corner.written();
    eventually("jobs work for a while", PATIENCE, || corner.written() > written + 200_000);
}

/// Waits until no job writes any more.
#[track_caller]
pub fn wait_for_silence(corner: &Corner) {
    let mut last = (0, Instant::now());
    eventually("no job works", PATIENCE, || {
        let written = corner.written();
        if written != last.0 {
            last = (written, Instant::now());
        }
        last.1.elapsed() > Duration::from_secs(2)
    });
}

#[test]
fn promises_are_kept_whatever_the_server_does() {
    let settings = vec![("max_connections".to_owned(), CONNECTIONS.to_string())];
    let mut cluster = Cluster::start_with(Setup { settings, ..Setup::default() });
    let corner = Corner::new(|_| Database::postgres_in(&cluster));
    let command = start(&corner, &[]);
    for how in [Shutdown::Fast, Shutdown::Immediate] {
        cluster.restart(how);
        corner.wait_for_work();
    }
    cluster.kill9();
    // Longer than a lease: the hosts end everything by themselves.
    wait_for_silence(&corner);
    cluster.start_again();
    corner.wait_for_work();
    let paused = cluster.pause_all();
    wait_for_silence(&corner);
    paused.resume();
    corner.wait_for_work();
    let runtime = Runtime::new().unwrap();
    // What a standby says, or a full disk.
    runtime.block_on(write(&cluster, false));
    wait_for_silence(&corner);
    runtime.block_on(write(&cluster, true));
    corner.wait_for_work();
    let others = runtime.block_on(take_all_connections(&cluster));
    wait_for_silence(&corner);
    drop(others);
    corner.wait_for_work();
    judged(&corner, command);
}

/// Lets sessions write, or none.
async fn write(cluster: &Cluster, may: bool) {
    let url = format!("{}&options[default_transaction_read_only]=off", cluster.url("postgres"));
    let mut connection = PgConnection::connect(&url).await.unwrap();
    let set = format!("ALTER SYSTEM SET default_transaction_read_only = {}", if may { "off" } else { "on" });
    for statement in [set.as_str(), "SELECT pg_reload_conf()"] {
        sqlx::raw_sql(AssertSqlSafe(statement.to_owned())).execute(&mut connection).await.unwrap();
    }
}

/// Has every connection that the server gives, those of the hosts, too.
async fn take_all_connections(cluster: &Cluster) -> Vec<PgConnection> {
    let url = format!("{}&application_name=taker", cluster.url("postgres"));
    let mut own = vec![PgConnection::connect(&url).await.unwrap()];
    // Whoever was thrown out may be faster to take the place than we are, and isn't seen until it has it.
    let throw_out = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
                     WHERE backend_type = 'client backend' AND application_name <> 'taker'";
    let until = Instant::now() + PATIENCE;
    while own.len() < CONNECTIONS {
        assert!(Instant::now() < until, "hosts have connections again and again");
        sqlx::query(throw_out).execute(&mut own[0]).await.unwrap();
        while let Ok(one) = PgConnection::connect(&url).await {
            own.push(one);
        }
    }
    own
}

/// Nothing that was answered is lost: the other server had it before.
#[test]
fn promises_are_kept_when_a_synchronous_standby_takes_over() {
    let runtime = Runtime::new().unwrap();
    let mut first = Cluster::start();
    let corner = Corner::new(|_| Database::postgres_in(&first));
    let second = runtime.block_on(first.start_standby());
    let way = Proxy::to_port(first.port());
    corner.lead_to(&way.url(corner.database.url()));
    let command = start(&corner, &[]);
    wait_for_a_while(&corner);
    first.kill9();
    runtime.block_on(second.promote());
    way.redirect(Server::Tcp("127.0.0.1".to_owned(), second.port()));
    wait_for_a_while(&corner);
    kill_process(Pid::from_child(&command), Signal::INT).unwrap();
    kept(&command.wait_with_output().unwrap());
}

#[test]
fn promises_are_kept_where_the_hosts_clocks_are_an_hour_off_and_run_too_fast() {
    let corner = Corner::new(|_| Database::postgres());
    let library = libfaketime();
    for offset in ["+1h x1.01", "-1h x0.99"] {
        let env = [
            ("LD_PRELOAD", library.to_str().unwrap()),
            ("FAKETIME", offset),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            ("NO_FAKE_STAT", "1"),
        ];
        let command = start(&corner, &env);
        judged(&corner, command);
    }
}
