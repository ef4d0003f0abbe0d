//! Processes that outlive the main process get time to finish.

use std::fs;
use std::time::Duration;

use cronlatch::clock::BootInstant;
use cronlatch::shim::Exit;

use crate::shim::fixtures::{Fixture, wait_for_end};
use crate::support::length::is_long;

#[tokio::test]
async fn tee_in_a_process_substitution_writes_the_last_line() {
    let runs = if is_long() { 1_000 } else { 20 };
    let stage = Fixture::new();
    let request = stage.request("exec bash -c 'exec > >(tee -a log); echo last'");
    for _ in 0..runs {
        stage.run(&request).await;
    }
    assert_eq!(fs::read_to_string(stage.file("log")).unwrap_or_default().lines().count(), runs);
}

#[tokio::test]
async fn the_run_ends_as_soon_as_the_leftovers_exit_and_keeps_its_exit_code() {
    let stage = Fixture::new();
    let request = stage.lingering("(sleep 0.2; echo late; exit 9) & exit 3", Duration::from_secs(3_600));
    let (ended, output) = stage.run(&request).await;
    assert_eq!((ended.exit, output.as_str()), (Exit::Code(3), "late\n"));
}

#[tokio::test]
async fn the_lease_deadline_ends_the_wait_and_does_not_change_the_result() {
    let stage = Fixture::new();
    let mut request = stage.lingering("trap '' TERM; sleep 600 &", Duration::from_secs(3_600));
    request.deadline = BootInstant::now() + Duration::from_secs(4);
    let outcome = wait_for_end(&mut stage.spawn(&request).await.unwrap()).await;
    let ended = outcome.ended.unwrap();
    assert_eq!((ended.exit, ended.by_itself), (Exit::Code(0), None));
    assert_eq!(outcome.left_behind.unwrap().names, ["sleep"]);
    assert_eq!(stage.population(), 0);
}
