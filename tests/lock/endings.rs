//! All of a command's processes have exited before anyone else can acquire its lock.

use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal};

use crate::lock::fixtures::{BEATS, Fixture};
use crate::support::machine::children_of;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// A script whose beats come from a double-forked process in its own session.
fn detached_beats() -> String {
    format!("(setsid sh -c '{BEATS}' < /dev/null > /dev/null 2>&1 &); echo > up; while :; do sleep 0.1; done")
}

fn the_commands_exit_code_is_returned(stage: &Fixture) {
    for (shell, code) in [("exit 0", 0), ("exit 5", 5), ("kill -TERM $$", 143), ("kill -KILL $$", 137)] {
        assert_eq!(stage.lock(&[], shell).code, code, "{shell}");
    }
    let absent = stage.ask(&["lock", "shared", "--", "no-such-program"]);
    assert_eq!(absent.code, 127, "{absent:?}");
    assert!(absent.stderr.contains("cannot execute \"no-such-program\""), "{absent:?}");
    let folder = stage.ask(&["lock", "shared", "--", "/tmp"]);
    assert_eq!(folder.code, 126, "{folder:?}");
    assert!(folder.stderr.contains("Permission denied"), "{folder:?}");
    assert_eq!(stage.lock(&[], "true").code, 0, "every command released the lock");
}

fn leftover_processes_end_before_the_lock_is_released(stage: &Fixture) {
    let left = stage.lock(
        &["--linger", "100ms"],
        &format!("(setsid sh -c '{BEATS}' > /dev/null 2>&1 &); until test -s beats; do sleep 0.01; done"),
    );
    assert_eq!(left.code, 0, "{left:?}");
    assert!(left.stderr.contains("terminating the processes that sh left running"), "{left:?}");
    stage.assert_taken_after_the_last_beat();
}

fn the_command_ends_before_a_takeover_if_cronlatch_is_killed(stage: &Fixture) {
    let held = stage.start(&[], &detached_beats());
    stage.wait_for("up");
    stage.wait_for("beats");
    held.kill9();
    stage.assert_taken_after_the_last_beat();
}

fn the_command_ends_before_a_takeover_if_cronlatch_is_suspended(stage: &Fixture) {
    let mut held = stage.start(&[], &detached_beats());
    stage.wait_for("up");
    stage.wait_for("beats");
    stage.database.stop_between_writes(held.pid().as_raw_nonzero().get());
    let stopped = Instant::now();
    stage.assert_taken_after_the_last_beat();
    stays("cronlatch stays suspended", (3 * stage.schedule.ttl()).saturating_sub(stopped.elapsed()), || {
        held.is_running()
    });
    held.signal(Signal::CONT);
    let answer = held.answer(WAIT_TIMEOUT);
    assert_eq!(answer.code, 76, "{answer:?}");
    assert!(answer.stderr.contains("lock shared was lost before the command ended"), "{answer:?}");
}

fn the_command_ends_before_a_takeover_if_shim_and_fork_server_are_killed(stage: &Fixture) {
    let held = stage.start(&[], &detached_beats());
    stage.wait_for("up");
    stage.wait_for("beats");
    let server = only_child(held.pid());
    let shim = only_child(server);
    for supervisor in [server, shim] {
        rustix::process::kill_process(supervisor, Signal::KILL).unwrap();
    }
    let answer = held.answer(WAIT_TIMEOUT);
    assert_eq!(answer.code, 70, "{answer:?}");
    let last = stage.last_beat();
    stays("no process of the command remains", stage.schedule.heartbeat(), || stage.last_beat() == last);
    stage.assert_taken_after_the_last_beat();
}

fn only_child(parent: Pid) -> Pid {
    let children = children_of(parent.as_raw_nonzero().get());
    assert_eq!(children.len(), 1, "{children:?}");
    Pid::from_raw(children[0]).unwrap()
}

on_both_databases!(
    the_commands_exit_code_is_returned,
    leftover_processes_end_before_the_lock_is_released,
    the_command_ends_before_a_takeover_if_cronlatch_is_killed,
    the_command_ends_before_a_takeover_if_cronlatch_is_suspended,
    the_command_ends_before_a_takeover_if_shim_and_fork_server_are_killed,
);

#[test]
#[ignore = "needs PostgreSQL"]
fn a_long_outage_ends_the_command_before_the_lock_expires() {
    let mut cluster = Cluster::start();
    let stage = Fixture::in_cluster(&cluster);
    let held = stage.start(&[], &detached_beats());
    stage.wait_for("up");
    stage.wait_for("beats");
    let expires_at = stage.database.lock("shared").unwrap().expires_at;
    cluster.stop(Shutdown::Fast);
    let answer = held.answer(WAIT_TIMEOUT);
    assert_eq!(answer.code, 76, "{answer:?}");
    assert!(answer.stderr.contains("lost lock shared (lease_not_renewed); terminating sh"), "{answer:?}");
    assert!(answer.stderr.contains("cannot release lock shared"), "{answer:?}");
    let last = stage.last_beat();
    // The lock may have been renewed once more after `expires_at` was read.
    let latest = (expires_at + stage.schedule.heartbeat()).timestamp_nanos_opt().unwrap();
    assert!(last < u128::try_from(latest).unwrap(), "a beat at {last}, but the lock expired before {latest}");
    cluster.start_again();
    stage.assert_taken_after_the_last_beat();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_short_outage_does_not_end_the_command() {
    let mut cluster = Cluster::start();
    let stage = Fixture::in_cluster(&cluster);
    // The TTL leaves time for the server's crash recovery.
    let held = stage.start(&["--ttl", "20s"], "echo > up; until test -e go; do sleep 0.02; done; exit 7");
    stage.wait_for("up");
    cluster.restart(Shutdown::Immediate);
    let before = stage.database.lock("shared").unwrap().renewed_at;
    eventually("the lock is renewed", WAIT_TIMEOUT, || stage.database.lock("shared").unwrap().renewed_at > before);
    std::fs::write(stage.file("go"), "").unwrap();
    let answer = held.answer(WAIT_TIMEOUT);
    assert_eq!((answer.code, answer.stderr.as_str()), (7, ""));
    stage.wait_until_free();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_release_whose_response_times_out_is_not_reported_as_a_lost_lock() {
    let stage = Fixture::postgres();
    let held = stage.start(&[], "echo > up; until test -e go; do sleep 0.02; done; exit 7");
    stage.wait_for("up");
    // Longer than the call timeout.
    delay_hold_writes(&stage, "UPDATE", "NEW.ended_at IS NOT NULL", "PERFORM pg_sleep(6);");
    std::fs::write(stage.file("go"), "").unwrap();
    let answer = held.answer(WAIT_TIMEOUT);
    assert_eq!((answer.code, answer.stderr.as_str()), (7, ""));
    assert_eq!(endings(&stage), ["released"]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_lock_granted_after_an_interrupt_is_released() {
    let stage = Fixture::postgres();
    // The response comes 0.3 s after the advisory lock is released, within the second that cronlatch waits for it.
    let delay = "WHILE NOT pg_try_advisory_xact_lock(7) LOOP PERFORM pg_sleep(0.01); END LOOP; PERFORM pg_sleep(0.3);";
    delay_hold_writes(&stage, "INSERT", "true", delay);
    assert_eq!(stage.database.query("SELECT pg_try_advisory_lock(7)::text"), ["true"]);
    let held = stage.start(&[], "touch happened");
    let sleeps = "SELECT pid::text FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND query LIKE '%cronlatch_hold_in_turn%' \
                  AND datname = current_database()";
    eventually("the grant is in progress", WAIT_TIMEOUT, || !stage.database.query(sleeps).is_empty());
    held.signal(Signal::TERM);
    eventually("the signal is received", WAIT_TIMEOUT, || !is_pending(held.pid(), Signal::TERM));
    assert_eq!(stage.database.query("SELECT pg_advisory_unlock(7)::text"), ["true"]);
    assert_eq!(held.answer(WAIT_TIMEOUT).code, 143);
    assert!(!stage.file("happened").exists());
    assert_eq!(endings(&stage), ["released"]);
}

/// Whether `signal` was sent to the process but not yet received.
fn is_pending(pid: Pid, signal: Signal) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{}/status", pid.as_raw_nonzero())).unwrap();
    let pending = status.lines().find_map(|line| line.strip_prefix("ShdPnd:")).unwrap();
    u64::from_str_radix(pending.trim(), 16).unwrap() & (1 << (signal.as_raw() - 1)) != 0
}

/// Delays writes to `holds` with a trigger that runs the PL/pgSQL `statements`.
fn delay_hold_writes(stage: &Fixture, operation: &str, condition: &str, statements: &str) {
    stage.database.query(&format!(
        "CREATE FUNCTION dawdle() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN {statements} RETURN NULL; END'"
    ));
    stage.database.query(&format!(
        "CREATE TRIGGER dawdles AFTER {operation} ON holds FOR EACH ROW WHEN ({condition}) EXECUTE FUNCTION dawdle()"
    ));
}

fn endings(stage: &Fixture) -> Vec<serde_json::Value> {
    stage.database.rows("holds").iter().map(|hold| hold["ending"].clone()).collect()
}

#[test]
#[ignore = "needs PostgreSQL"]
fn on_lease_lost_continue_keeps_the_command_running() {
    let mut cluster = Cluster::start();
    let stage = Fixture::in_cluster(&cluster);
    let held =
        stage.start(&["--on-lease-lost", "continue"], "echo > up; until test -e go; do sleep 0.02; done; exit 7");
    stage.wait_for("up");
    cluster.stop(Shutdown::Fast);
    let mut held = held;
    stays("the command keeps running", stage.schedule.ttl() + Duration::from_secs(1), || held.is_running());
    cluster.start_again();
    assert_eq!(stage.lock(&["--wait", "20s"], "true").code, 0, "another command acquires the lock");
    std::fs::write(stage.file("go"), "").unwrap();
    let answer = held.answer(WAIT_TIMEOUT);
    assert_eq!(answer.code, 7, "{answer:?}");
    assert!(answer.stderr.contains("lock shared was lost before the command ended"), "{answer:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_unreachable_database_exits_with_69_and_executes_nothing() {
    let mut cluster = Cluster::start();
    let stage = Fixture::in_cluster(&cluster);
    cluster.stop(Shutdown::Fast);
    for options in [&[][..], &["--wait", "1s"]] {
        let answer = stage.lock(options, "touch happened");
        assert_eq!(answer.code, 69, "{answer:?}");
        assert!(answer.stderr.contains("the database is unreachable"), "{answer:?}");
    }
    let waiter = stage.start(&["--wait", "60s"], "echo > up");
    cluster.start_again();
    assert_eq!(waiter.answer(WAIT_TIMEOUT).code, 0, "`--wait` also waits for the database");
    assert!(!stage.file("happened").exists());
}
