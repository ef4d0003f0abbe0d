//! Shims, fork servers and their callers that die or stand still.

use std::time::Duration;

use cronlatch::clock::BootInstant;
use cronlatch::job::OutputRetention;
use cronlatch::shim::{Exit, Program, SpawnRequest};
use nix::sys::ptrace;
use nix::sys::wait::{WaitStatus, waitpid};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::AsyncWriteExt;

use crate::shim::fixtures::{Stage, to_the_end};
use crate::support::machine::{is_stopped, parent_of};
use crate::support::wait::{PATIENCE, eventually_async};

fn send(pid: i32, signal: Signal) {
    kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
}

const FAMILY: &str = "trap '' TERM; setsid sleep 600 & (sleep 600 &); touch up; while :; do sleep 1; done";

async fn start_family(stage: &Stage) -> cronlatch::shim::Child {
    let child = stage.start(FAMILY).await;
    eventually_async("it is up", PATIENCE, async || stage.file("up").exists() && stage.population() >= 3).await;
    child
}

#[tokio::test]
async fn a_shim_that_is_killed_leaves_no_process_and_says_no_end() {
    let stage = Stage::new();
    let mut child = start_family(&stage).await;
    send(parent_of(child.pid()), Signal::KILL);
    assert!(to_the_end(&mut child).await.ended.is_none());
    eventually_async("the fork server has killed the tree", PATIENCE, async || stage.population() == 0).await;
    let (ended, text) = stage.run(&stage.request("echo next")).await;
    assert_eq!((ended.exit, text.as_str()), (Exit::Code(0), "next\n"));
}

#[tokio::test]
async fn a_shim_that_is_killed_takes_no_other_run_with_it() {
    let stage = Stage::new();
    let mut other = stage.start("until test -e go; do sleep 0.02; done").await;
    let mut child = start_family(&stage).await;
    send(parent_of(child.pid()), Signal::KILL);
    assert!(to_the_end(&mut child).await.ended.is_none());
    eventually_async("the tree is gone", PATIENCE, async || stage.population() <= 2).await;
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(to_the_end(&mut other).await.ended.unwrap().exit, Exit::Code(0));
}

#[tokio::test]
async fn what_a_killed_shim_leaves_is_killed_however_fast_it_hops_while_another_run_goes_on() {
    let stage = Stage::new();
    let mut other = stage.start("until test -e go; do sleep 0.02; done").await;
    let mut child = stage.start(&stage.hoppers()).await;
    eventually_async("they hop", PATIENCE, async || stage.file("up").exists()).await;
    send(parent_of(child.pid()), Signal::KILL);
    assert!(to_the_end(&mut child).await.ended.is_none());
    // Seen many times: one look misses whoever is just being born.
    let mut empty_looks = 0;
    eventually_async("they are gone", PATIENCE, async || {
        empty_looks = if stage.population() <= 2 { empty_looks + 1 } else { 0 };
        empty_looks == 20
    })
    .await;
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(to_the_end(&mut other).await.ended.unwrap().exit, Exit::Code(0));
}

#[tokio::test]
async fn a_shim_and_a_fork_server_that_somebody_stops_go_on() {
    let stage = Stage::new();
    let mut child = stage.start("until test -e go; do sleep 0.02; done").await;
    let shim = parent_of(child.pid());
    for stopped in [vec![shim], vec![parent_of(shim)], vec![parent_of(shim), shim]] {
        stopped.iter().for_each(|pid| send(*pid, Signal::STOP));
        let go_on = async || !stopped.iter().any(|pid| is_stopped(*pid));
        eventually_async("they go on", PATIENCE, go_on).await;
    }
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(to_the_end(&mut child).await.ended.unwrap().exit, Exit::Code(0));
}

#[tokio::test]
async fn a_stopped_shim_can_be_killed_and_its_tree_with_it() {
    let stage = Stage::new();
    let mut child = start_family(&stage).await;
    send(parent_of(child.pid()), Signal::STOP);
    child.kill_shim();
    assert!(to_the_end(&mut child).await.ended.is_none());
    eventually_async("the fork server has killed the tree", PATIENCE, async || stage.population() == 0).await;
}

#[tokio::test]
async fn a_fork_server_that_dies_is_started_again_and_running_jobs_do_not_notice() {
    let stage = Stage::new();
    let mut child = stage.start("until test -e go; do sleep 0.02; done; echo fine").await;
    for _ in 0..2 {
        // Orphans of the killed server are init's; new starts go to the next one.
        let probe = stage.start("until test -e go; do sleep 0.02; done").await;
        send(parent_of(parent_of(probe.pid())), Signal::KILL);
        let (ended, text) = stage.run(&stage.request("echo again")).await;
        assert_eq!((ended.exit, text.as_str()), (Exit::Code(0), "again\n"));
        drop(probe);
    }
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(to_the_end(&mut child).await.ended.unwrap().exit, Exit::Code(0));
}

#[tokio::test]
async fn a_job_whose_channel_closes_gets_term_then_kill() {
    let stage = Stage::new();
    let mut request = stage.request("trap 'touch told' TERM; touch up; while :; do sleep 0.05; done");
    request.kill_grace = Duration::from_millis(500);
    let mut child = stage.spawn(&request).await.unwrap();
    // A shell that says what it was told would be ended by a broken pipe.
    let _output = child.take_output();
    eventually_async("it is up", PATIENCE, async || stage.file("up").exists()).await;
    child.close_channel();
    eventually_async("it is gone", PATIENCE, async || stage.population() == 0).await;
    assert!(stage.file("told").exists());
}

#[tokio::test]
async fn what_a_daemon_has_written_when_it_dies_is_in_the_jobs_file() {
    let stage = Stage::new();
    let path = stage.file("job.log");
    let keep = OutputRetention { size: 1 << 20, files: 1, age: None };
    let program = Program::WriteFiles(path.clone(), keep);
    let mut child = stage.spawn(&SpawnRequest { program, kill_grace: PATIENCE, ..stage.request("") }).await.unwrap();
    let mut input = child.take_input().unwrap();
    send(child.pid(), Signal::STOP);
    input.write_all(b"last words").await.unwrap();
    child.close_channel();
    drop(input);
    let written = || std::fs::read_to_string(&path).is_ok_and(|written| written == "last words");
    eventually_async("it is written", PATIENCE, async || written()).await;
}

#[tokio::test]
async fn a_start_that_is_given_up_while_the_fork_server_stands_still_never_happens() {
    let stage = Stage::new();
    let mut probe = stage.start("exec sleep 600").await;
    // In the hands of a debugger: one that a signal stopped is told to go on each second, perhaps just now.
    let server = nix::unistd::Pid::from_raw(parent_of(parent_of(probe.pid())));
    ptrace::seize(server, ptrace::Options::empty()).unwrap();
    ptrace::interrupt(server).unwrap();
    assert!(matches!(waitpid(server, None).unwrap(), WaitStatus::PtraceEvent(..)));
    let request = stage.request("touch happened");
    let given_up = stage.spawner.spawn(&request, async { tokio::time::sleep(Duration::from_millis(100)).await }).await;
    assert!(given_up.is_err(), "{given_up:?}");
    ptrace::detach(server, None).unwrap();
    // A later start is served after it.
    stage.run(&stage.request("true")).await;
    assert!(!stage.file("happened").exists());
    probe.kill();
    to_the_end(&mut probe).await;
}

#[tokio::test]
async fn a_deadline_that_has_passed_starts_nothing() {
    let stage = Stage::new();
    let mut request = stage.request("touch happened");
    request.deadline = BootInstant::now();
    let error = stage.spawn(&request).await.unwrap_err();
    assert!(matches!(error, cronlatch::shim::SpawnError::TooLate), "{error}");
    assert!(!stage.file("happened").exists());
}
