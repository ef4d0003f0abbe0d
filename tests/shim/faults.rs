//! Shims, fork servers and daemons that die or are suspended.

use std::assert_matches;
use std::time::Duration;

use cronlatch::clock::BootInstant;
use cronlatch::job::OutputRetention;
use cronlatch::shim::{Exit, Program, SpawnRequest};
use nix::sys::ptrace;
use nix::sys::wait::{WaitStatus, waitpid};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::AsyncWriteExt;

use crate::shim::fixtures::{Fixture, wait_for_end};
use crate::support::machine::{is_stopped, parent_of};
use crate::support::wait::{WAIT_TIMEOUT, eventually_async};

fn send(pid: i32, signal: Signal) {
    kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
}

const PROCESS_TREE: &str = "trap '' TERM; setsid sleep 600 & (sleep 600 &); touch up; while :; do sleep 1; done";

async fn start_tree(stage: &Fixture) -> cronlatch::shim::Child {
    let child = stage.start(PROCESS_TREE).await;
    eventually_async("the tree starts", WAIT_TIMEOUT, async || stage.file("up").exists() && stage.population() >= 3)
        .await;
    child
}

#[tokio::test]
async fn a_killed_shim_leaves_no_process_and_reports_no_result() {
    let stage = Fixture::new();
    let mut child = start_tree(&stage).await;
    send(parent_of(child.pid()), Signal::KILL);
    assert!(wait_for_end(&mut child).await.ended.is_none());
    eventually_async("the fork server has killed the tree", WAIT_TIMEOUT, async || stage.population() == 0).await;
    let (ended, text) = stage.run(&stage.request("echo next")).await;
    assert_eq!((ended.exit, text.as_str()), (Exit::Code(0), "next\n"));
}

#[tokio::test]
async fn a_killed_shim_does_not_affect_other_runs() {
    let stage = Fixture::new();
    let mut other = stage.start("until test -e go; do sleep 0.02; done").await;
    let mut child = start_tree(&stage).await;
    send(parent_of(child.pid()), Signal::KILL);
    assert!(wait_for_end(&mut child).await.ended.is_none());
    eventually_async("the tree is gone", WAIT_TIMEOUT, async || stage.population() <= 2).await;
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(wait_for_end(&mut other).await.ended.unwrap().exit, Exit::Code(0));
}

#[tokio::test]
async fn a_killed_shims_fork_chains_are_killed_while_another_run_continues() {
    let stage = Fixture::new();
    let mut other = stage.start("until test -e go; do sleep 0.02; done").await;
    let mut child = stage.start(&stage.hoppers()).await;
    eventually_async("the fork chains start", WAIT_TIMEOUT, async || stage.file("up").exists()).await;
    send(parent_of(child.pid()), Signal::KILL);
    assert!(wait_for_end(&mut child).await.ended.is_none());
    // Scan repeatedly, because one scan can miss a process that is being forked.
    let mut empty_scans = 0;
    eventually_async("the fork chains are gone", WAIT_TIMEOUT, async || {
        empty_scans = if stage.population() <= 2 { empty_scans + 1 } else { 0 };
        empty_scans == 20
    })
    .await;
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(wait_for_end(&mut other).await.ended.unwrap().exit, Exit::Code(0));
}

#[tokio::test]
async fn a_suspended_shim_and_fork_server_are_resumed() {
    let stage = Fixture::new();
    let mut child = stage.start("until test -e go; do sleep 0.02; done").await;
    let shim = parent_of(child.pid());
    for stopped in [vec![shim], vec![parent_of(shim)], vec![parent_of(shim), shim]] {
        stopped.iter().for_each(|pid| send(*pid, Signal::STOP));
        let resumed = async || !stopped.iter().any(|pid| is_stopped(*pid));
        eventually_async("the processes are resumed", WAIT_TIMEOUT, resumed).await;
    }
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(wait_for_end(&mut child).await.ended.unwrap().exit, Exit::Code(0));
}

#[tokio::test]
async fn a_suspended_shim_can_be_killed_with_its_tree() {
    let stage = Fixture::new();
    let mut child = start_tree(&stage).await;
    send(parent_of(child.pid()), Signal::STOP);
    child.kill_shim();
    assert!(wait_for_end(&mut child).await.ended.is_none());
    eventually_async("the fork server has killed the tree", WAIT_TIMEOUT, async || stage.population() == 0).await;
}

#[tokio::test]
async fn a_dead_fork_server_is_restarted_without_affecting_running_jobs() {
    let stage = Fixture::new();
    let mut child = stage.start("until test -e go; do sleep 0.02; done; echo fine").await;
    for _ in 0..2 {
        // Init adopts the killed server's children. New requests go to its replacement.
        let probe = stage.start("until test -e go; do sleep 0.02; done").await;
        send(parent_of(parent_of(probe.pid())), Signal::KILL);
        let (ended, text) = stage.run(&stage.request("echo again")).await;
        assert_eq!((ended.exit, text.as_str()), (Exit::Code(0), "again\n"));
        drop(probe);
    }
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(wait_for_end(&mut child).await.ended.unwrap().exit, Exit::Code(0));
}

#[tokio::test]
async fn a_job_whose_channel_closes_gets_term_then_kill() {
    let stage = Fixture::new();
    let mut request = stage.request("trap 'touch told' TERM; touch up; while :; do sleep 0.05; done");
    request.kill_grace = Duration::from_millis(500);
    let mut child = stage.spawn(&request).await.unwrap();
    // Keep the pipes open, or the shell would die of SIGPIPE when it reports the signal.
    let _output = child.take_output();
    eventually_async("the job starts", WAIT_TIMEOUT, async || stage.file("up").exists()).await;
    child.close_channel();
    eventually_async("the job is gone", WAIT_TIMEOUT, async || stage.population() == 0).await;
    assert!(stage.file("told").exists());
}

#[tokio::test]
async fn output_sent_before_the_daemon_dies_reaches_the_file() {
    let stage = Fixture::new();
    let path = stage.file("job.log");
    let keep = OutputRetention { size: 1 << 20, files: 1, age: None, rotates_in_run: true };
    let program = Program::WriteFiles(path.clone(), keep);
    let mut child =
        stage.spawn(&SpawnRequest { program, kill_grace: WAIT_TIMEOUT, ..stage.request("") }).await.unwrap();
    let mut input = child.take_input().unwrap();
    send(child.pid(), Signal::STOP);
    input.write_all(b"last words").await.unwrap();
    child.close_channel();
    drop(input);
    let written = || std::fs::read_to_string(&path).is_ok_and(|written| written == "last words");
    eventually_async("the output is in the file", WAIT_TIMEOUT, async || written()).await;
}

#[tokio::test]
async fn a_start_abandoned_while_the_fork_server_is_suspended_never_happens() {
    let stage = Fixture::new();
    let mut probe = stage.start("exec sleep 600").await;
    // Use ptrace: a server stopped by a signal is resumed every second, which could happen at any moment.
    let server = nix::unistd::Pid::from_raw(parent_of(parent_of(probe.pid())));
    ptrace::seize(server, ptrace::Options::empty()).unwrap();
    ptrace::interrupt(server).unwrap();
    assert_matches!(waitpid(server, None).unwrap(), WaitStatus::PtraceEvent(..));
    let request = stage.request("touch happened");
    let abandoned = stage.spawner.spawn(&request, async { tokio::time::sleep(Duration::from_millis(100)).await }).await;
    assert!(abandoned.is_err(), "{abandoned:?}");
    ptrace::detach(server, None).unwrap();
    // Requests are served in order, so the abandoned one has been handled once this one finishes.
    stage.run(&stage.request("true")).await;
    assert!(!stage.file("happened").exists());
    probe.kill();
    wait_for_end(&mut probe).await;
}

#[tokio::test]
async fn an_expired_deadline_starts_nothing() {
    let stage = Fixture::new();
    let mut request = stage.request("touch happened");
    request.deadline = BootInstant::now();
    let error = stage.spawn(&request).await.unwrap_err();
    assert!(matches!(error, cronlatch::shim::SpawnError::TooLate), "{error}");
    assert!(!stage.file("happened").exists());
}
