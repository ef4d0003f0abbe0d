//! What a job writes last is in its file, whatever becomes of its next attempt; and a file that takes long holds up
//! nobody who wants the run stopped.

use std::fs;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use crate::daemon::commands::cronlatch;
use crate::support::daemon::Daemon;
use crate::support::fleet::Fleet;
use crate::support::machine::{children_of, is_alive, parent_of};
use crate::support::schedule::{NEVER, Schedule};
use crate::support::tables::{Database, Run};
use crate::support::wait::{PATIENCE, eventually, eventually_some, stays};

/// A process of a run that has executed no program: the one that writes its files, or its own while it prepares.
pub fn unexecuted(daemon: &Daemon) -> i32 {
    let is_shims =
        |pid: &i32| fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name == "cronlatch-shim\n");
    eventually_some("there is such a process", PATIENCE, || {
        let shims = children_of(daemon.pid()).into_iter().flat_map(children_of);
        shims.flat_map(children_of).find(is_shims)
    })
}

/// A job whose first attempt has written its last words, which its file doesn't have yet: whoever writes it stands still.
struct Stage {
    fleet: Fleet,
    database: Database,
    writer: i32,
}

impl Stage {
    /// `then`: what the job does behind its last words.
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
        eventually("it runs", PATIENCE, || fleet.folder().join("up").exists());
        let writer = unexecuted(&fleet["a"]);
        let stage = Self { fleet, database, writer };
        stage.tell_writer(Signal::STOP);
        fs::write(stage.fleet.folder().join("go"), "").unwrap();
        eventually("it has said all", PATIENCE, || stage.fleet.folder().join("said").exists());
        stage
    }

    fn tell_writer(&self, signal: Signal) {
        kill_process(Pid::from_raw(self.writer).unwrap(), signal).unwrap();
    }

    #[track_caller]
    fn wait_for_second(&self, state: &str) -> Run {
        self.database.wait_for_run("job", &format!("the second attempt is {state}"), |run| {
            run.attempt == 2 && run.state == state
        })
    }

    #[track_caller]
    fn is_written_in_the_end(&self) {
        stays("its writer is waited for", Duration::from_millis(500), || is_alive(self.writer));
        self.tell_writer(Signal::CONT);
        let written = || fs::read_to_string(self.fleet.folder().join("job.log"));
        eventually("all is written", PATIENCE, || written().is_ok_and(|written| written == "last words"));
    }
}

#[test]
fn a_drain_in_the_pause_before_the_next_attempt_loses_nothing_of_the_last_one() {
    let mut stage = Stage::new("exit 4", "60s");
    stage.wait_for_second("claimed");
    stage.fleet["a"].signal(Signal::TERM);
    stage.wait_for_second("waiting");
    stage.is_written_in_the_end();
    assert!(stage.fleet["a"].wait_exit(PATIENCE).success());
}

#[test]
fn a_run_whose_shim_was_killed_has_its_last_words_in_its_file() {
    // Without `exec`, the shell can outlive its child and add "Killed" to the output.
    let stage = Stage::new("exec sleep 600", "60s");
    let started = stage.fleet["a"].wait_for_event("run.started", |_| true);
    let shim = parent_of(started["pid"].as_i64().unwrap().try_into().unwrap());
    kill_process(Pid::from_raw(shim).unwrap(), Signal::KILL).unwrap();
    stage.fleet["a"].wait_for_event("run.abandoned", |_| true);
    stage.is_written_in_the_end();
}

#[test]
fn a_cancel_is_obeyed_while_the_files_of_the_attempt_before_are_written() {
    let mut stage = Stage::new("exit 4", "0s");
    let second = stage.wait_for_second("claimed");
    let asked = Instant::now();
    let said = cronlatch(&stage.fleet.config_path("a"), &["cancel", &second.id, "--wait"]);
    let took = asked.elapsed();
    assert!(said.code == 0 && took < Duration::from_secs(2) + PATIENCE / 5, "it took {took:?}: {said:?}");
    assert_eq!(stage.wait_for_second("cancelled").started_at, None);
    stage.is_written_in_the_end();
    stage.fleet.drain(PATIENCE);
}
