//! The default log destination. An unwritable log loses its lines and affects nothing else.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

/// Starts a daemon with `stderr` as its standard error and with extra environment variables.
fn daemon(fleet: &Fleet, stderr: File, environment: &[(&str, &str)]) -> std::process::Child {
    let mut command = Command::new(binary());
    command.args(["daemon", "--config"]).arg(fleet.config_path("a")).current_dir(fleet.folder());
    command.env("STATE_DIRECTORY", fleet.folder().join("state-a"));
    command.envs(environment.iter().copied()).stdout(Stdio::null()).stderr(stderr).spawn().unwrap()
}

#[test]
fn a_full_log_disk_stops_neither_jobs_nor_a_clean_shutdown() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("chatty", EVERY_SECOND, "seq 1000", &[]);
    fleet.configure("a", &schedule.on("a"));
    let full = File::options().write(true).open("/dev/full").unwrap();
    let mut daemon = daemon(&fleet, full, &[]);
    let ended = || database.runs_of("chatty").iter().filter(|run| run.state == "succeeded").count();
    eventually("two runs have succeeded", WAIT_TIMEOUT, || ended() >= 2);
    kill_process(Pid::from_child(&daemon), Signal::TERM).unwrap();
    let status = eventually_some("the daemon exits", WAIT_TIMEOUT, || daemon.try_wait().unwrap());
    assert!(status.success(), "{status}");
}

#[test]
fn the_log_is_json_if_journal_stream_names_a_different_stream() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]);
    fleet.configure("a", &schedule.on("a"));
    let path = fleet.folder().join("log");
    let elsewhere = fs::metadata("/dev/null").unwrap();
    let other = format!("{}:{}", elsewhere.dev(), elsewhere.ino());
    let mut daemon = daemon(&fleet, File::create(&path).unwrap(), &[("JOURNAL_STREAM", &other)]);
    eventually("the daemon starts", WAIT_TIMEOUT, || fs::read_to_string(&path).unwrap().contains("daemon.started"));
    daemon.kill().unwrap();
    daemon.wait().unwrap();
    let log = fs::read_to_string(&path).unwrap();
    assert!(log.lines().all(|line| line.starts_with("{\"timestamp\"")), "{log}");
}

#[test]
#[ignore = "needs a host without journald"]
fn the_daemon_refuses_to_start_if_journald_is_requested_but_absent() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    fleet.configure("a", &Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]).on("a"));
    let mut command = Command::new(binary());
    command.args(["daemon", "--config"]).arg(fleet.config_path("a")).env("CRONLATCH_LOG_FORMAT", "journald");
    let output = command.stdin(Stdio::null()).output().unwrap();
    assert_eq!(output.status.code(), Some(78));
    let text = String::from_utf8(output.stderr).unwrap();
    assert!(text.contains("/run/systemd/journal/socket") && text.contains("use \"auto\""), "{text}");
}
