//! A script that is stopped never runs its next command, as in `backup; rm old`.

use std::fs;

use cronlatch::clock::BootInstant;
use cronlatch::shim::{Child, Exit};
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;

use crate::shim::fixtures::{Fixture, wait_for_end};
use crate::support::length::is_long;
use crate::support::machine::write_script;
use crate::support::wait::WAIT_TIMEOUT;

/// `./slow` reports on standard error that it has started, then blocks. The next command is a shell builtin, which runs
/// much sooner than a program would.
const SCRIPTS: [&str; 8] = [
    "./slow; echo >> next",
    "sh -c 'bash -c \"./slow; echo >> next\"; echo >> next'; echo >> next",
    "( (./slow; echo >> next); echo >> next); echo >> next",
    "./slow | { read -r line; echo >> next; }",
    "result=$(./slow) || echo >> next",
    "./slow & wait; echo >> next",
    "setsid -w ./slow | setsid -w sh -c 'read -r line; echo >> next'; echo >> next",
    "bash -c 'set -m; ./slow | cat; echo >> next'; echo >> next",
];

async fn wait_for_output(stream: &mut pipe::Receiver) {
    tokio::time::timeout(WAIT_TIMEOUT, stream.read_u8()).await.expect("the script starts").unwrap();
}

/// Starts and stops the scripts in turn, and fails if any of them continued.
async fn assert_no_script_continues(prefix: &str, stop: impl Fn(Child) -> Option<Child>) {
    let stops = if is_long() { 1_000 } else { 40 };
    let stage = Fixture::new();
    write_script(&stage.file("slow"), "echo >&2; exec sleep 600");
    let mut continued = Vec::new();
    for script in SCRIPTS.iter().cycle().take(stops) {
        let mut child = stage.start(&format!("{prefix}{script}")).await;
        let mut output = child.take_output().unwrap();
        wait_for_output(&mut output.stderr).await;
        if let Some(mut child) = stop(child) {
            wait_for_end(&mut child).await;
        }
        let mut rest = Vec::new();
        let closed = tokio::time::timeout(WAIT_TIMEOUT, output.stderr.read_to_end(&mut rest)).await;
        closed.expect("every process exits").unwrap();
        if fs::remove_file(stage.file("next")).is_ok() {
            continued.push(script);
        }
    }
    assert!(continued.is_empty(), "{} of {stops} continued: {continued:#?}", continued.len());
}

#[tokio::test]
async fn after_term() {
    assert_no_script_continues("", |child| {
        // KILL comes after the test's timeout, so TERM alone must reach every process.
        child.terminate(BootInstant::now() + 2 * WAIT_TIMEOUT);
        Some(child)
    })
    .await;
}

#[tokio::test]
async fn after_kill() {
    assert_no_script_continues("trap '' TERM; ", |child| {
        child.terminate(BootInstant::now());
        Some(child)
    })
    .await;
}

#[tokio::test]
async fn after_the_shim_is_killed() {
    assert_no_script_continues("", |child| {
        child.kill_shim();
        Some(child)
    })
    .await;
}

#[tokio::test]
async fn after_the_daemon_is_gone() {
    assert_no_script_continues("", |child| {
        child.close_channel();
        None
    })
    .await;
}

/// A daemon that dies closes the output pipes. SIGPIPE would end the current command before the shell gets TERM.
#[tokio::test]
async fn closed_output_does_not_end_the_current_command() {
    let stage = Fixture::new();
    let mut child = stage.start("until test -e closed; do sleep 0.01; done; /bin/echo a && /bin/echo b >&2").await;
    drop(child.take_output());
    fs::write(stage.file("closed"), "").unwrap();
    assert_eq!(wait_for_end(&mut child).await.ended.unwrap().exit, Exit::Code(0));
}

/// The kernel sends HUP to a process group that loses its parent while it has suspended members.
#[tokio::test]
async fn a_handler_in_another_process_group_gets_one_term_and_no_hup() {
    let stage = Fixture::new();
    let handler = "trap 'echo HUP' HUP; trap 'echo TERM' TERM; sh -c 'echo >&2; exec sleep 600' & wait; wait";
    write_script(&stage.file("handler"), handler);
    for _ in 0..if is_long() { 1_000 } else { 20 } {
        let mut child = stage.start("exec bash -c 'set -m; ./handler; true'").await;
        let mut output = child.take_output().unwrap();
        wait_for_output(&mut output.stderr).await;
        child.terminate(BootInstant::now() + WAIT_TIMEOUT);
        wait_for_end(&mut child).await;
        let mut signals = String::new();
        output.stdout.read_to_string(&mut signals).await.unwrap();
        assert_eq!(signals, "TERM\n");
    }
}

/// The signals often arrive in the middle of a fork here. KILL comes after the test's timeout.
#[tokio::test]
async fn term_ends_a_script_that_forks_all_the_time() {
    let stage = Fixture::new();
    let busy = "echo >&2; while :; do /bin/true || echo >> next; (setsid -w /bin/true || echo >> next) | cat; done";
    write_script(&stage.file("busy"), busy);
    for _ in 0..if is_long() { 1_000 } else { 20 } {
        let mut child = stage.start("sh busy & sh busy; echo >> next").await;
        let mut output = child.take_output().unwrap();
        // dash blocks signals before it starts a command, which can therefore begin after TERM and last until KILL.
        // So both scripts must have started.
        wait_for_output(&mut output.stderr).await;
        wait_for_output(&mut output.stderr).await;
        child.terminate(BootInstant::now() + 2 * WAIT_TIMEOUT);
        wait_for_end(&mut child).await;
    }
    assert!(!stage.file("next").exists());
}

#[tokio::test]
async fn a_process_that_is_suspended_after_term_is_resumed() {
    let stage = Fixture::new();
    let mut child = stage.start("trap 'kill -STOP $$; exit 5' TERM; sh -c 'echo >&2; exec sleep 600' & wait").await;
    let mut output = child.take_output().unwrap();
    wait_for_output(&mut output.stderr).await;
    child.terminate(BootInstant::now() + WAIT_TIMEOUT / 2);
    assert_eq!(wait_for_end(&mut child).await.ended.unwrap().exit, Exit::Code(5));
}
