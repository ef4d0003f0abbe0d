//! A host that runs out of file descriptors or processes logs the cause and requeues the run, which later runs once.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rustix::process::{Pid, Resource, Signal, geteuid, getrlimit, kill_process};

use crate::daemon::jobs::short;
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::machine::children_of;
use crate::support::schedule::{EVERY_SECOND, Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Builds a command that runs as a non-root user, because root is exempt from the process limit. The user keeps access
/// to root's files.
fn unprivileged(program: &str) -> Command {
    if !geteuid().is_root() {
        return Command::new(program);
    }
    let mut command = Command::new("setpriv");
    command.args(["--reuid", "games", "--regid", "games", "--clear-groups"]);
    command.args(["--inh-caps", "+dac_override", "--ambient-caps", "+dac_override", program]);
    command
}

/// Sets a soft limit of an unprivileged process. `None` restores the initial limit.
fn limit(pid: i32, resource: Resource, value: Option<u64>) {
    let value = value.or(getrlimit(resource).current).map_or("unlimited".to_owned(), |value| value.to_string());
    let name = if resource == Resource::Nofile { "nofile" } else { "nproc" };
    let done = unprivileged("prlimit").args(["--pid", &pid.to_string(), &format!("--{name}={value}:")]).status();
    assert!(done.unwrap().success());
}

/// A daemon with a job that runs every second.
struct Fixture {
    fleet: Fleet,
    database: Database,
    daemon: Daemon,
}

impl Fixture {
    fn new() -> Self {
        let fleet = Fleet::new();
        let database = Database::postgres();
        let keys = ["overlap = \"wait\"", "wait_for = \"2m\""];
        let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &short(&fleet), &keys);
        fleet.configure("a", &schedule.on("a"));
        let mut command = unprivileged(binary());
        command.args(["daemon", "--config"]).arg(fleet.config_path("a")).current_dir(fleet.folder());
        let daemon = Daemon::from_command("a", &command);
        let fixture = Self { fleet, database, daemon };
        fixture.wait_for_success();
        fixture
    }

    #[track_caller]
    fn wait_for_success(&self) {
        let now = chrono::Utc::now();
        self.database.wait_for_run("job", "runs", |run| run.finished_at > Some(now) && run.state == "succeeded");
    }

    /// Waits until a run is requeued for `reason`.
    #[track_caller]
    fn wait_for_requeue(&self, reason: &str) {
        let mark = self.daemon.log().mark();
        let has_reason = |event: &serde_json::Value| event["reason"].as_str().unwrap().contains(reason);
        self.daemon.wait_for_event_after(mark, "run.given_back", has_reason);
    }

    fn assert_all_ran_once(mut self) {
        self.wait_for_success();
        self.daemon.signal(Signal::TERM);
        assert!(self.daemon.wait_exit(WAIT_TIMEOUT).success());
        let unexpected: Vec<_> = self
            .database
            .runs()
            .into_iter()
            .filter(|run| run.started_at.is_some() && run.state != "succeeded")
            .collect();
        assert!(unexpected.is_empty(), "{unexpected:#?}");
        self.fleet.ledger().read().assert_each_trigger_ran_once();
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_run_is_requeued_until_a_file_descriptor_is_available() {
    let fixture = Fixture::new();
    let pid = fixture.daemon.pid();
    let is_free = |number: &u64| !Path::new(&format!("/proc/{pid}/fd/{number}")).exists();
    limit(pid, Resource::Nofile, (0..).find(is_free));
    fixture.wait_for_requeue(
        "Too many open files (os error 24); the daemon reached its open file limit, so raise `LimitNOFILE`",
    );
    limit(pid, Resource::Nofile, None);
    fixture.assert_all_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_run_is_requeued_until_a_process_can_be_created() {
    let fixture = Fixture::new();
    let server = children_of(fixture.daemon.pid())[0];
    limit(server, Resource::Nproc, Some(1));
    children_of(server).into_iter().for_each(|shim| limit(shim, Resource::Nproc, Some(1)));
    fixture.wait_for_requeue("cannot start a process: Resource temporarily unavailable");
    for shim in children_of(server) {
        kill_process(Pid::from_raw(shim).unwrap(), Signal::KILL).unwrap();
    }
    // Now the shim itself cannot be forked.
    fixture.wait_for_requeue("cannot start a process: Resource temporarily unavailable");
    limit(server, Resource::Nproc, None);
    fixture.assert_all_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn no_job_of_a_burst_is_killed_for_lack_of_descriptors() {
    assert_burst_survives(&Fleet::new(), &[]);
}

/// Such a job needs one more descriptor for as long as it runs.
#[test]
#[ignore = "needs PostgreSQL"]
fn no_job_with_on_stop_and_an_env_file_is_killed_for_lack_of_descriptors() {
    let fleet = Fleet::new();
    let path = fleet.folder().join("job.env");
    std::fs::write(&path, "REGION=eu\n").unwrap();
    assert_burst_survives(&fleet, &[&format!("env_file = {path:?}"), "on_stop = 'true'", "ttl = '2m'"]);
}

fn assert_burst_survives(fleet: &Fleet, keys: &[&str]) {
    let database = Database::postgres();
    let keys = [keys, &["overlap = 'wait'", "wait_for = '2m'"]].concat();
    let (once, _) = once_in(Duration::from_secs(1));
    let add_job = |schedule: Schedule, number| schedule.job(&format!("job-{number}"), &once, "sleep 0.5", &keys);
    fleet.configure("a", &(0..30).fold(Schedule::new(fleet, &database), add_job).on("a"));
    let mut command = Command::new("prlimit");
    command
        .args(["--nofile=64", binary(), "daemon", "--config"])
        .arg(fleet.config_path("a"))
        .current_dir(fleet.folder());
    let daemon = Daemon::from_command("a", &command);
    daemon.wait_for_event("run.given_back", |_| true);
    let ended = || database.runs().into_iter().filter(|run| run.is_final());
    eventually("all runs end", 2 * WAIT_TIMEOUT, || ended().count() == 30);
    let failed: Vec<_> = ended().filter(|run| run.state != "succeeded").collect();
    assert!(failed.is_empty(), "{failed:#?}");
}
