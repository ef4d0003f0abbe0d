//! A run ends only when every process in its tree has exited.

use std::time::{Duration, Instant};

use cronlatch::clock::BootInstant;
use cronlatch::shim::{Exit, ShimStopCause};

use crate::shim::fixtures::{Fixture, wait_for_end};
use crate::support::wait::{WAIT_TIMEOUT, eventually_async};

/// A process tree that only SIGKILL ends. Its processes ignore SIGTERM, and are double-forked, in their own session,
/// immune to SIGHUP or suspended.
const IGNORES_TERM: &str = "trap '' TERM; \
    (sh -c 'trap \"\" TERM; while :; do sleep 1; done' &) ; \
    setsid sh -c 'trap \"\" TERM; setsid sh -c \"trap : TERM; while :; do sleep 1; done\" & while :; do sleep 1; done' & \
    nohup sh -c 'trap \"\" TERM; while :; do sleep 1; done' >/dev/null 2>&1 & \
    sh -c 'kill -STOP $$; sleep 600' & \
    touch up; while :; do sleep 1; done";

#[tokio::test]
async fn leftover_processes_are_killed_after_the_main_process_exits() {
    let stage = Fixture::new();
    let began = Instant::now();
    let request = stage.lingering("sleep 600 & setsid sleep 600 & (sleep 600 &); exit 7", Duration::from_millis(100));
    let mut child = stage.spawn(&request).await.unwrap();
    let outcome = wait_for_end(&mut child).await;
    assert_eq!(outcome.ended.unwrap().exit, Exit::Code(7));
    assert_eq!(outcome.ended.unwrap().by_itself, None);
    let left = outcome.left_behind.expect("the leftovers are reported");
    // The processes may or may not have called `exec` yet.
    let is_known = |name: &String| ["sleep", "sh", "setsid"].contains(&name.as_str());
    assert!((1..=3).contains(&left.count) && left.names.iter().all(is_known), "{left:?}");
    assert_eq!(stage.population(), 0);
    assert!(began.elapsed() < WAIT_TIMEOUT / 3, "it took {:?}", began.elapsed());
}

#[tokio::test]
async fn a_job_without_leftovers_reports_none() {
    let stage = Fixture::new();
    let mut child = stage.start("echo one | cat; true").await;
    let outcome = wait_for_end(&mut child).await;
    assert_eq!(outcome.left_behind, None);
    assert_eq!(outcome.ended.unwrap().exit, Exit::Code(0));
}

#[tokio::test]
async fn a_tree_that_ignores_sigterm_is_dead_when_its_end_is_reported() {
    let stage = Fixture::new();
    let mut child = stage.start(IGNORES_TERM).await;
    eventually_async("the tree is up", WAIT_TIMEOUT, async || stage.file("up").exists() && stage.population() >= 6)
        .await;
    child.terminate(BootInstant::now() + Duration::from_millis(200));
    let outcome = wait_for_end(&mut child).await;
    assert_eq!(stage.population(), 0);
    assert_eq!(outcome.ended.unwrap().exit, Exit::Signal(9));
}

#[tokio::test]
async fn the_shim_enforces_the_deadline_without_the_daemon() {
    let stage = Fixture::new();
    let mut request = stage.request(IGNORES_TERM);
    request.deadline = BootInstant::now() + Duration::from_secs(5);
    let mut child = stage.spawn(&request).await.unwrap();
    let outcome = wait_for_end(&mut child).await;
    assert_eq!(stage.population(), 0);
    assert_eq!(outcome.ended.unwrap().by_itself, Some(ShimStopCause::Deadline));
    let late = BootInstant::now().since(request.deadline);
    assert!(late < WAIT_TIMEOUT / 3, "it took {late:?} longer");
}

#[tokio::test]
async fn sigterm_is_sent_one_grace_period_before_the_deadline() {
    let stage = Fixture::new();
    let mut request = stage.request("trap 'touch told; exit 3' TERM; touch up; while :; do sleep 0.05; done");
    request.kill_grace = WAIT_TIMEOUT;
    request.deadline = BootInstant::now() + WAIT_TIMEOUT + Duration::from_secs(5);
    let mut child = stage.spawn(&request).await.unwrap();
    let outcome = wait_for_end(&mut child).await;
    assert!(stage.file("told").exists());
    assert_eq!(outcome.ended.unwrap().exit, Exit::Code(3));
    assert!(!request.deadline.has_passed());
}

#[tokio::test]
async fn an_extended_deadline_lets_the_job_continue() {
    let stage = Fixture::new();
    let mut request = stage.request("touch up; until test -e go; do sleep 0.02; done");
    request.deadline = BootInstant::now() + Duration::from_secs(5);
    let mut child = stage.spawn(&request).await.unwrap();
    child.move_deadline(BootInstant::now() + 2 * WAIT_TIMEOUT);
    tokio::time::sleep(request.deadline.remaining()).await;
    std::fs::write(stage.file("go"), "").unwrap();
    let outcome = wait_for_end(&mut child).await;
    assert_eq!((outcome.ended.unwrap().exit, outcome.ended.unwrap().by_itself), (Exit::Code(0), None));
}

#[tokio::test]
async fn a_suspended_job_still_handles_sigterm() {
    let stage = Fixture::new();
    let mut child = stage.start("trap 'exit 5' TERM; touch up; kill -STOP $$; while :; do sleep 0.05; done").await;
    eventually_async("the job starts", WAIT_TIMEOUT, async || stage.file("up").exists()).await;
    child.terminate(BootInstant::now() + WAIT_TIMEOUT);
    assert_eq!(wait_for_end(&mut child).await.ended.unwrap().exit, Exit::Code(5));
}

#[tokio::test]
async fn a_rapidly_forking_job_is_killed_completely() {
    let stage = Fixture::new();
    let line = "touch up; while :; do (setsid sh -c 'sleep 600 & sleep 600 &' &); sleep 600 & done";
    let mut request = stage.request(line);
    request.kill_grace = Duration::ZERO;
    let mut child = stage.spawn(&request).await.unwrap();
    eventually_async("the job has many processes", WAIT_TIMEOUT, async || stage.population() > 50).await;
    child.kill();
    wait_for_end(&mut child).await.ended.expect("the shim reports a result");
    assert_eq!(stage.population(), 0);
}

#[tokio::test]
async fn processes_that_fork_and_exit_faster_than_a_scan_are_killed_promptly() {
    let stage = Fixture::new();
    let mut child = stage.start(&stage.hoppers()).await;
    eventually_async("the fork chains start", WAIT_TIMEOUT, async || stage.file("up").exists()).await;
    let killed_at = Instant::now();
    child.kill();
    wait_for_end(&mut child).await.ended.expect("the shim reports a result");
    assert_eq!(stage.population(), 0);
    let took = killed_at.elapsed();
    assert!(took < WAIT_TIMEOUT / 3, "it took {took:?}");
}

#[tokio::test]
async fn resource_usage_covers_the_whole_tree() {
    let stage = Fixture::new();
    let line = "sh -c 'i=0; while test $i -lt 200000; do i=$((i+1)); done' | cat; x=$(head -c 20000000 /dev/zero | tr '\\0' x)";
    let (ended, _) = stage.run(&stage.request(line)).await;
    assert!(ended.cpu > Duration::from_millis(20), "{ended:?}");
    assert!(ended.memory_peak_kib > 15_000, "{ended:?}");
}
