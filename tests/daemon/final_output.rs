//! A job's final output reaches its file whatever happens to the next attempt, and a slow file does not delay stopping
//! the run.

use std::fs;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use crate::daemon::commands::cronlatch;
use crate::support::daemon::Daemon;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::machine::{children_of, is_alive, parent_of};
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some, stays};

/// Waits for a child of a shim that has not called `exec`: the output writer, or a job that is still being set up.
pub fn wait_for_pre_exec_process(daemon: &Daemon) -> i32 {
    let has_shim_name =
        |pid: &i32| fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name == "cronlatch-shim\n");
    eventually_some("a shim has a child that has not called exec", WAIT_TIMEOUT, || {
        let shims = children_of(daemon.pid()).into_iter().flat_map(children_of);
        shims.flat_map(children_of).find(has_shim_name)
    })
}

/// A job whose first attempt has printed its final output, which is not in the file yet because the writer is
/// suspended.
struct Fixture {
    fleet: Fleet,
    database: Database,
    writer: i32,
}

impl Fixture {
    /// The job runs the shell command `then` after its final output.
    fn new(then: &str, retry_delay: &str) -> Self {
        let mut fleet = Fleet::new();
        let database = Database::sqlite_in(fleet.folder());
        let output = format!("output = \"{}/job.log\"", fleet.folder().display());
        let delay = format!("retry_delay = {retry_delay:?}");
        let line = format!("touch up; until test -e go; do sleep 0.02; done; printf 'last words'; : >said; {then}");
        let timed = Schedule::new(&fleet, &database).timing(60_000, 2_000, 500);
        let schedule = timed.job("job", NEVER, &line, &[&output, "retries = 1", &delay]);
        fleet.start(&["a"], |host| schedule.on(host));
        fleet.trigger("a", "job");
        eventually("the job starts", WAIT_TIMEOUT, || fleet.folder().join("up").exists());
        let writer = wait_for_pre_exec_process(&fleet["a"]);
        let fixture = Self { fleet, database, writer };
        fixture.signal_writer(Signal::STOP);
        fs::write(fixture.fleet.folder().join("go"), "").unwrap();
        eventually("the job has printed its output", WAIT_TIMEOUT, || fixture.fleet.folder().join("said").exists());
        fixture
    }

    fn signal_writer(&self, signal: Signal) {
        kill_process(Pid::from_raw(self.writer).unwrap(), signal).unwrap();
    }

    #[track_caller]
    fn wait_for_second_attempt(&self, state: &str) -> Run {
        self.database.wait_for_run("job", &format!("the second attempt is {state}"), |run| {
            run.attempt == 2 && run.state == state
        })
    }

    #[track_caller]
    fn assert_output_is_flushed(&self) {
        stays("the writer is not killed", Duration::from_millis(500), || is_alive(self.writer));
        self.signal_writer(Signal::CONT);
        let written = || fs::read_to_string(self.fleet.folder().join("job.log"));
        eventually("the output is in the file", WAIT_TIMEOUT, || {
            written().is_ok_and(|written| written == "last words")
        });
    }
}

#[test]
fn a_drain_during_the_retry_delay_loses_no_output() {
    let mut fixture = Fixture::new("exit 4", "60s");
    fixture.wait_for_second_attempt("claimed");
    fixture.fleet["a"].signal(Signal::TERM);
    fixture.wait_for_second_attempt("waiting");
    fixture.assert_output_is_flushed();
    assert!(fixture.fleet["a"].wait_exit(WAIT_TIMEOUT).success());
}

#[test]
fn final_output_is_written_after_the_shim_is_killed() {
    // Without `exec`, the shell can outlive its child and add "Killed" to the output.
    let fixture = Fixture::new("exec sleep 600", "60s");
    let started = fixture.fleet["a"].wait_for_event("run.started", |_| true);
    let shim = parent_of(started["pid"].as_i64().unwrap().try_into().unwrap());
    kill_process(Pid::from_raw(shim).unwrap(), Signal::KILL).unwrap();
    fixture.fleet["a"].wait_for_event("run.abandoned", |_| true);
    fixture.assert_output_is_flushed();
}

#[test]
fn a_cancel_is_not_delayed_by_the_previous_attempts_output() {
    let mut fixture = Fixture::new("exit 4", "0s");
    let second = fixture.wait_for_second_attempt("claimed");
    let requested_at = Instant::now();
    let answer = cronlatch(&fixture.fleet.config_path("a"), &["cancel", &second.id, "--wait"]);
    let took = requested_at.elapsed();
    assert!(answer.code == 0 && took < Duration::from_secs(2) + WAIT_TIMEOUT / 5, "it took {took:?}: {answer:?}");
    assert_eq!(fixture.wait_for_second_attempt("cancelled").started_at, None);
    fixture.assert_output_is_flushed();
    fixture.fleet.drain(WAIT_TIMEOUT);
}
