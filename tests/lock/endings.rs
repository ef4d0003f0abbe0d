//! Nothing of a command lives when another can have its lock.

use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal};

use crate::lock::stage::{BEATS, Stage};
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::wait::{PATIENCE, eventually, stays};

/// The beats come from a process that has forked twice and has a session of its own.
fn hidden() -> String {
    format!("(setsid sh -c '{BEATS}' < /dev/null > /dev/null 2>&1 &); echo > up; while :; do sleep 0.1; done")
}

fn the_exit_code_is_the_commands_own(stage: &Stage) {
    for (shell, code) in [("exit 0", 0), ("exit 5", 5), ("kill -TERM $$", 143), ("kill -KILL $$", 137)] {
        assert_eq!(stage.lock(&[], shell).code, code, "{shell}");
    }
    let absent = stage.ask(&["lock", "shared", "--", "no-such-program"]);
    assert_eq!(absent.code, 127, "{absent:?}");
    assert!(absent.stderr.contains("cannot execute \"no-such-program\""), "{absent:?}");
    let folder = stage.ask(&["lock", "shared", "--", "/tmp"]);
    assert_eq!(folder.code, 126, "{folder:?}");
    assert!(folder.stderr.contains("Permission denied"), "{folder:?}");
    assert_eq!(stage.lock(&[], "true").code, 0, "each has given the lock back");
}

fn what_a_command_leaves_behind_ends_before_its_lock_is_free(stage: &Stage) {
    let left = stage.lock(
        &["--linger", "100ms"],
        &format!("(setsid sh -c '{BEATS}' > /dev/null 2>&1 &); until test -s beats; do sleep 0.01; done"),
    );
    assert_eq!(left.code, 0, "{left:?}");
    assert!(left.stderr.contains("terminating the processes that sh left running"), "{left:?}");
    stage.assert_taken_after_the_last_beat();
}

fn a_command_whose_cronlatch_is_killed_ends_before_another_has_the_lock(stage: &Stage) {
    let held = stage.start(&[], &hidden());
    stage.wait_for("up");
    stage.wait_for("beats");
    held.kill9();
    stage.assert_taken_after_the_last_beat();
}

fn a_command_whose_cronlatch_is_stopped_ends_before_another_has_the_lock(stage: &Stage) {
    let mut held = stage.start(&[], &hidden());
    stage.wait_for("up");
    stage.wait_for("beats");
    stage.database.stop_between_writes(held.pid().as_raw_nonzero().get());
    let stopped = Instant::now();
    stage.assert_taken_after_the_last_beat();
    stays("it stands still", (3 * stage.schedule.ttl()).saturating_sub(stopped.elapsed()), || held.is_running());
    held.signal(Signal::CONT);
    let answer = held.answer(PATIENCE);
    assert_eq!(answer.code, 76, "{answer:?}");
    assert!(answer.stderr.contains("lock shared was lost before the command ended"), "{answer:?}");
}

fn a_command_whose_guards_are_killed_both_ends_before_another_has_the_lock(stage: &Stage) {
    let held = stage.start(&[], &hidden());
    stage.wait_for("up");
    stage.wait_for("beats");
    let server = only_child(held.pid());
    let shim = only_child(server);
    for guard in [server, shim] {
        rustix::process::kill_process(guard, Signal::KILL).unwrap();
    }
    let answer = held.answer(PATIENCE);
    assert_eq!(answer.code, 70, "{answer:?}");
    let last = stage.last_beat();
    stays("nothing of it is left", stage.schedule.heartbeat(), || stage.last_beat() == last);
    stage.assert_taken_after_the_last_beat();
}

fn only_child(of: Pid) -> Pid {
    let said = std::process::Command::new("pgrep").args(["-P", &of.as_raw_nonzero().to_string()]).output().unwrap();
    Pid::from_raw(String::from_utf8(said.stdout).unwrap().trim().parse().unwrap()).unwrap()
}

on_both_databases!(
    the_exit_code_is_the_commands_own,
    what_a_command_leaves_behind_ends_before_its_lock_is_free,
    a_command_whose_cronlatch_is_killed_ends_before_another_has_the_lock,
    a_command_whose_cronlatch_is_stopped_ends_before_another_has_the_lock,
    a_command_whose_guards_are_killed_both_ends_before_another_has_the_lock,
);

#[test]
fn an_outage_that_is_too_long_ends_the_command_in_time() {
    let mut cluster = Cluster::start();
    let stage = Stage::in_cluster(&cluster);
    let held = stage.start(&[], &hidden());
    stage.wait_for("up");
    stage.wait_for("beats");
    let expires_at = stage.database.lock("shared").unwrap().expires_at;
    cluster.stop(Shutdown::Fast);
    let answer = held.answer(PATIENCE);
    assert_eq!(answer.code, 76, "{answer:?}");
    assert!(answer.stderr.contains("lost lock shared (lease_not_renewed); terminating sh"), "{answer:?}");
    assert!(answer.stderr.contains("cannot release lock shared"), "{answer:?}");
    let last = stage.last_beat();
    // The last renewal may have come after the look.
    let latest = (expires_at + stage.schedule.heartbeat()).timestamp_nanos_opt().unwrap();
    assert!(last < u128::try_from(latest).unwrap(), "a beat at {last}, and the lock ran out before {latest}");
    cluster.start_again();
    stage.assert_taken_after_the_last_beat();
}

#[test]
fn a_short_outage_ends_nothing() {
    let mut cluster = Cluster::start();
    let stage = Stage::in_cluster(&cluster);
    // The server recovers first.
    let held = stage.start(&["--ttl", "20s"], "echo > up; until test -e go; do sleep 0.02; done; exit 7");
    stage.wait_for("up");
    cluster.restart(Shutdown::Immediate);
    let before = stage.database.lock("shared").unwrap().renewed_at;
    eventually("it is renewed", PATIENCE, || stage.database.lock("shared").unwrap().renewed_at > before);
    std::fs::write(stage.file("go"), "").unwrap();
    let answer = held.answer(PATIENCE);
    assert_eq!((answer.code, answer.stderr.as_str()), (7, ""));
    stage.wait_until_free();
}

#[test]
fn a_lock_that_was_given_back_without_an_answer_is_not_told_as_lost() {
    let stage = Stage::postgres();
    let held = stage.start(&[], "echo > up; until test -e go; do sleep 0.02; done; exit 7");
    stage.wait_for("up");
    // Longer than a call waits for its answer.
    dawdle(&stage, "UPDATE", "NEW.ended_at IS NOT NULL", "PERFORM pg_sleep(6);");
    std::fs::write(stage.file("go"), "").unwrap();
    let answer = held.answer(PATIENCE);
    assert_eq!((answer.code, answer.stderr.as_str()), (7, ""));
    assert_eq!(endings(&stage), ["released"]);
}

#[test]
fn whoever_is_interrupted_before_it_hears_of_its_lock_gives_it_back() {
    let stage = Stage::postgres();
    // The answer comes a moment after it is let go, which is less than the second that is waited for it.
    let answering =
        "WHILE NOT pg_try_advisory_xact_lock(7) LOOP PERFORM pg_sleep(0.01); END LOOP; PERFORM pg_sleep(0.3);";
    dawdle(&stage, "INSERT", "true", answering);
    assert_eq!(stage.database.query("SELECT pg_try_advisory_lock(7)::text"), ["true"]);
    let held = stage.start(&[], "touch happened");
    let sleeps = "SELECT pid::text FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND query LIKE '%cronlatch_hold_v1%' \
                  AND datname = current_database()";
    eventually("it is being granted", PATIENCE, || !stage.database.query(sleeps).is_empty());
    held.signal(Signal::TERM);
    eventually("it has heard", PATIENCE, || !is_pending(held.pid(), Signal::TERM));
    assert_eq!(stage.database.query("SELECT pg_advisory_unlock(7)::text"), ["true"]);
    assert_eq!(held.answer(PATIENCE).code, 143);
    assert!(!stage.file("happened").exists());
    assert_eq!(endings(&stage), ["released"]);
}

/// Whether a process has not taken a signal yet that was sent to it.
fn is_pending(pid: Pid, signal: Signal) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{}/status", pid.as_raw_nonzero())).unwrap();
    let pending = status.lines().find_map(|line| line.strip_prefix("ShdPnd:")).unwrap();
    u64::from_str_radix(pending.trim(), 16).unwrap() & (1 << (signal.as_raw() - 1)) != 0
}

/// Makes the database take its time, by statements of PL/pgSQL, to write down a hold.
fn dawdle(stage: &Stage, when: &str, which: &str, statements: &str) {
    stage.database.query(&format!(
        "CREATE FUNCTION dawdle() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN {statements} RETURN NULL; END'"
    ));
    stage.database.query(&format!(
        "CREATE TRIGGER dawdles AFTER {when} ON holds FOR EACH ROW WHEN ({which}) EXECUTE FUNCTION dawdle()"
    ));
}

fn endings(stage: &Stage) -> Vec<serde_json::Value> {
    stage.database.rows("holds").iter().map(|hold| hold["ending"].clone()).collect()
}

#[test]
fn a_command_may_go_on_without_its_lock_if_that_is_said() {
    let mut cluster = Cluster::start();
    let stage = Stage::in_cluster(&cluster);
    let held =
        stage.start(&["--on-lease-lost", "continue"], "echo > up; until test -e go; do sleep 0.02; done; exit 7");
    stage.wait_for("up");
    cluster.stop(Shutdown::Fast);
    let mut held = held;
    stays("it goes on", stage.schedule.ttl() + Duration::from_secs(1), || held.is_running());
    cluster.start_again();
    assert_eq!(stage.lock(&["--wait", "20s"], "true").code, 0, "another has the lock");
    std::fs::write(stage.file("go"), "").unwrap();
    let answer = held.answer(PATIENCE);
    assert_eq!(answer.code, 7, "{answer:?}");
    assert!(answer.stderr.contains("lock shared was lost before the command ended"), "{answer:?}");
}

#[test]
fn a_database_that_is_away_is_exit_69_and_nothing_is_executed() {
    let mut cluster = Cluster::start();
    let stage = Stage::in_cluster(&cluster);
    cluster.stop(Shutdown::Fast);
    for options in [&[][..], &["--wait", "1s"]] {
        let answer = stage.lock(options, "touch happened");
        assert_eq!(answer.code, 69, "{answer:?}");
        assert!(answer.stderr.contains("the database is unreachable"), "{answer:?}");
    }
    let waits = stage.start(&["--wait", "60s"], "echo > up");
    cluster.start_again();
    assert_eq!(waits.answer(PATIENCE).code, 0, "one that waits for the lock waits for the database, too");
    assert!(!stage.file("happened").exists());
}
