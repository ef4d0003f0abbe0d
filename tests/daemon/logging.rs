//! Where the log goes by itself, and what a log that can't be written costs: nothing but its lines.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::support::daemon::BINARY;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually, eventually_some};

/// A daemon whose standard error is a file, of which `environment` says what it pleases.
fn daemon(fleet: &Fleet, stderr: File, environment: &[(&str, &str)]) -> std::process::Child {
    let mut command = Command::new(BINARY);
    command.args(["daemon", "--config"]).arg(fleet.config_path("a")).current_dir(fleet.folder());
    command.env("STATE_DIRECTORY", fleet.folder().join("state-a"));
    command.envs(environment.iter().copied()).stdout(Stdio::null()).stderr(stderr).spawn().unwrap()
}

#[test]
fn a_full_disk_below_the_log_stops_no_job_and_no_orderly_end() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("chatty", EVERY_SECOND, "seq 1000", &[]);
    fleet.configure("a", &schedule.on("a"));
    let full = File::options().write(true).open("/dev/full").unwrap();
    let mut daemon = daemon(&fleet, full, &[]);
    let ended = || database.runs_of("chatty").iter().filter(|run| run.state == "succeeded").count();
    eventually("two runs are over", PATIENCE, || ended() >= 2);
    kill_process(Pid::from_child(&daemon), Signal::TERM).unwrap();
    let status = eventually_some("it ends", PATIENCE, || daemon.try_wait().unwrap());
    assert!(status.success(), "{status}");
}

#[test]
fn a_stream_that_is_not_the_journal_gets_json_whatever_a_variable_that_was_inherited_says() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]);
    fleet.configure("a", &schedule.on("a"));
    let path = fleet.folder().join("log");
    let elsewhere = fs::metadata("/dev/null").unwrap();
    let other = format!("{}:{}", elsewhere.dev(), elsewhere.ino());
    let mut daemon = daemon(&fleet, File::create(&path).unwrap(), &[("JOURNAL_STREAM", &other)]);
    eventually("it starts", PATIENCE, || fs::read_to_string(&path).unwrap().contains("daemon.started"));
    daemon.kill().unwrap();
    daemon.wait().unwrap();
    let said = fs::read_to_string(&path).unwrap();
    assert!(said.lines().all(|line| line.starts_with("{\"timestamp\"")), "{said}");
}

#[test]
#[ignore = "needs a host without journald"]
fn a_journal_that_was_asked_for_by_name_and_is_not_there_refuses_the_start() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    fleet.configure("a", &Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]).on("a"));
    let mut command = Command::new(BINARY);
    command.args(["daemon", "--config"]).arg(fleet.config_path("a")).env("CRONLATCH_LOG_FORMAT", "journald");
    let said = command.stdin(Stdio::null()).output().unwrap();
    assert_eq!(said.status.code(), Some(78));
    let text = String::from_utf8(said.stderr).unwrap();
    assert!(text.contains("/run/systemd/journal/socket") && text.contains("use \"auto\""), "{text}");
}
