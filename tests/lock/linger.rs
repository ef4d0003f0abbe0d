//! Leftover processes of `cronlatch lock` and `cronlatch run`.

use rustix::process::Signal;

use crate::lock::fixtures::Fixture;
use crate::support::schedule::NEVER;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Exits with code 3 and leaves a process that runs until the file `go` exists.
const LEAVES_A_PROCESS: &str = "(until test -e go; do sleep 0.02; done; echo late) & echo $$ > main; exit 3";

fn wait_for_main_exit(stage: &Fixture) {
    let main: i32 = stage.wait_for("main").trim().parse().unwrap();
    eventually("the main process is reaped", WAIT_TIMEOUT, || !std::fs::exists(format!("/proc/{main}")).unwrap());
}

#[test]
fn the_lock_is_held_until_the_leftovers_finish() {
    let stage = Fixture::sqlite();
    let held = stage.start(&["--linger", "1h"], LEAVES_A_PROCESS);
    wait_for_main_exit(&stage);
    assert_eq!(stage.lock(&[], "true").code, 75);
    std::fs::write(stage.file("go"), "").unwrap();
    let answer = held.answer(WAIT_TIMEOUT);
    assert_eq!((answer.code, answer.stdout.as_str(), answer.stderr.as_str()), (3, "late\n", ""));
}

#[test]
fn a_linger_time_over_a_day_is_refused() {
    let stage = Fixture::sqlite();
    assert_eq!(stage.lock(&["--linger", "25h"], "true").code, 64);
    stage
        .fleet
        .configure("web-1", &stage.schedule.clone().job("job", NEVER, "true", &["linger = \"25h\""]).on("web-1"));
    let answer = stage.ask(&["run", "job"]);
    assert!(answer.code != 0 && answer.stderr.contains("The duration must be at most 1d."), "{answer:?}");
}

#[test]
fn a_signal_ends_the_wait_and_keeps_the_exit_code() {
    let stage = Fixture::sqlite();
    let held = stage.start(&["--linger", "1h"], LEAVES_A_PROCESS);
    wait_for_main_exit(&stage);
    held.signal(Signal::TERM);
    assert_eq!(held.answer(WAIT_TIMEOUT).code, 3);
}

#[test]
fn a_command_that_was_signalled_does_not_wait_for_its_leftovers() {
    let stage = Fixture::sqlite();
    let held = stage.start(&["--linger", "1h"], "sleep 600 & echo > up; wait");
    stage.wait_for("up");
    held.signal(Signal::TERM);
    assert_eq!(held.answer(WAIT_TIMEOUT).code, 143);
}

#[test]
fn leftovers_finish_by_default_and_a_timeout_keeps_the_exit_code() {
    let stage = Fixture::sqlite();
    let late = "(sleep 0.2; echo late) &";
    assert_eq!(stage.lock(&[], late).stdout, "late\n");
    let endless = ["linger = \"1h\"", "timeout = \"1s\""];
    let schedule =
        stage.schedule.clone().job("late", NEVER, late, &[]).job("endless", NEVER, LEAVES_A_PROCESS, &endless);
    stage.fleet.configure("web-1", &schedule.on("web-1"));
    for run in [&["run"][..], &["run", "--no-lock"]] {
        assert_eq!(stage.ask(&[run, &["late"]].concat()).stdout, "late\n");
        let answer = stage.ask(&[run, &["endless"]].concat());
        assert_eq!(answer.code, 3, "{answer:?}");
    }
}
