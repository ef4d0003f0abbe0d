//! Leftover processes get time to finish under the job's lock, and with `on_background_kill = "warn"` never change
//! its result. `left_behind.rs` has the other settings.

use std::fs;

use rustix::process::Signal;

use crate::support::cli::run_cli;
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// A daemon whose job has exited with code 0 and left a process that runs until the file `go` exists.
struct Lingering {
    daemon: Daemon,
    database: Database,
    fleet: Fleet,
}

impl Lingering {
    fn start(keys: &[&str]) -> Self {
        let fleet = Fleet::new();
        let database = Database::sqlite_in(fleet.folder());
        let script = "(while test -e /proc/$$; do sleep 0.02; done; touch exited; \
                      until test -e go; do sleep 0.05; done; echo late; exit 9) &";
        let keys = [keys, &["linger = \"1h\"", "on_background_kill = \"warn\""]].concat();
        fleet.configure("a", &Schedule::new(&fleet, &database).job("job", NEVER, script, &keys).on("a"));
        fleet.install("a", binary().as_ref());
        let this = Self { daemon: fleet.start_installed("a", &[]), database, fleet };
        this.command(&["trigger", "job"]);
        eventually("the main process is reaped", WAIT_TIMEOUT, || this.fleet.folder().join("exited").exists());
        this
    }

    fn command(&self, arguments: &[&str]) {
        let answer = run_cli(&self.fleet.config_path("a"), arguments);
        assert_eq!(answer.code, 0, "{answer:?}");
    }

    #[track_caller]
    fn assert_succeeds(&self, output: Option<&str>) {
        let run = self.database.wait_for_run("job", "ends", |run| run.is_final());
        assert_eq!((run.state.as_str(), run.exit_code), ("succeeded", Some(0)), "{run:#?}");
        let tail = run.row["output_tail"].as_str();
        assert_eq!(tail.filter(|tail| tail.contains("late")), output);
    }
}

#[test]
fn the_lock_is_renewed_until_the_leftovers_finish() {
    let job = Lingering::start(&[]);
    let first = job.database.lock("job:job").unwrap();
    let is_renewed = || job.database.lock("job:job").is_some_and(|lock| lock.expires_at > first.expires_at);
    eventually("the lock is renewed", WAIT_TIMEOUT, is_renewed);
    assert!(!job.database.lock("job:job").unwrap().is_released);
    fs::write(job.fleet.folder().join("go"), "").unwrap();
    job.assert_succeeds(Some("late\n"));
    assert!(job.daemon.log().events("run.left_behind").is_empty());
}

#[test]
fn a_timeout_ends_the_wait() {
    let job = Lingering::start(&["timeout = \"6s\""]);
    job.assert_succeeds(None);
    job.daemon.wait_for_event("run.left_behind", |_| true);
}

#[test]
fn a_cancel_ends_the_wait() {
    let job = Lingering::start(&[]);
    job.command(&["cancel", "job"]);
    job.assert_succeeds(None);
}

#[test]
fn the_end_of_a_drain_ends_the_wait() {
    let mut job = Lingering::start(&[]);
    job.daemon.signal(Signal::TERM);
    assert!(job.daemon.wait_exit(WAIT_TIMEOUT).success());
    job.assert_succeeds(None);
}

#[test]
fn a_lost_lease_ends_the_wait() {
    let job = Lingering::start(&[]);
    job.command(&["locks", "release", "job:job", "--force", "--reason", "test"]);
    job.assert_succeeds(None);
}

#[test]
fn the_result_survives_an_upgrade_during_the_wait() {
    let job = Lingering::start(&[]);
    job.fleet.install("a", binary().as_ref());
    job.daemon.signal(Signal::USR2);
    job.daemon.wait_for_event("daemon.upgraded", |_| true);
    job.command(&["cancel", "job"]);
    job.assert_succeeds(None);
}
