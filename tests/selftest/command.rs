//! The `selftest` command's fault injection, cleanup and error handling.

use std::fs;

use rustix::process::{Pid, Signal, kill_process};

use crate::selftest::fixtures::{Fixture, assert_passed};
use crate::support::database::Database;
use crate::support::length::is_long;
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

/// Returns the self-test's duration, which is longer with `tests/run --long`.
fn duration() -> &'static str {
    if is_long() { "15m" } else { "45s" }
}

#[track_caller]
fn check_guarantees_under_faults(corner: &Fixture, seed: &str) {
    let command = corner.start(&["--chaos", "--for", duration(), "--seed", seed, "--json"], &[]);
    let outcome = assert_passed(&command.wait_with_output().unwrap());
    assert!(outcome["faults"]["daemon killed (-9)"].as_u64().unwrap() > 1, "{outcome:#}");
    assert_eq!(corner.left(), Vec::<String>::new());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn guarantees_hold_under_faults_on_postgresql() {
    check_guarantees_under_faults(&Fixture::new(|_| Database::empty_postgres()), "3");
}

#[test]
fn guarantees_hold_under_faults_on_sqlite() {
    check_guarantees_under_faults(&Fixture::new(Database::empty_sqlite_in), "4");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn selftest_cleans_up_on_sigterm() {
    let corner = Fixture::new(|_| Database::empty_postgres());
    let mut command = corner.start(&["--for", "10m"], &[]);
    corner.wait_for_second_slot();
    kill_process(Pid::from_child(&command), Signal::TERM).unwrap();
    assert_eq!(command.wait().unwrap().code(), Some(128 + Signal::TERM.as_raw()));
    assert_eq!(corner.left(), Vec::<String>::new());
}

#[test]
fn no_daemon_survives_when_selftest_is_killed() {
    let corner = Fixture::new(Database::empty_sqlite_in);
    let mut command = corner.start(&["--for", "10m"], &[]);
    corner.wait_for_second_slot();
    let folder = corner.scratch.path().to_str().unwrap().to_owned();
    let is_daemon = |command: &String| command.contains("\0daemon\0") && command.contains(&folder);
    assert!(commands().iter().any(is_daemon));
    command.kill().unwrap();
    command.wait().unwrap();
    eventually("no daemon is left", WAIT_TIMEOUT, || !commands().iter().any(is_daemon));
}

/// The command lines of all processes.
fn commands() -> Vec<String> {
    let all = fs::read_dir("/proc").unwrap().filter_map(Result::ok);
    let lines = all.filter_map(|process| fs::read(process.path().join("cmdline")).ok());
    lines.map(|line| String::from_utf8_lossy(&line).into_owned()).collect()
}

#[test]
fn selftest_gives_up_on_an_unresponsive_database() {
    let silent = std::net::TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let corner = Fixture::new(Database::empty_sqlite_in);
    corner.lead_to(&format!("postgres://nobody@{}/none", silent.local_addr().unwrap()));
    let mut command = corner.start(&[], &[]);
    let status = eventually_some("selftest exits", WAIT_TIMEOUT, || command.try_wait().unwrap());
    assert_eq!(status.code(), Some(69));
    assert_eq!(corner.left(), Vec::<String>::new());
}

#[test]
fn selftest_reports_an_unreachable_database() {
    let corner = Fixture::new(Database::empty_sqlite_in);
    corner.lead_to("postgres://nobody@127.0.0.1:1/none");
    let output = corner.start(&[], &[]).wait_with_output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(
        (output.status.code(), stderr.contains("cannot use the temporary schema")),
        (Some(69), true),
        "{stderr}"
    );
    assert_eq!(corner.left(), Vec::<String>::new());
}
