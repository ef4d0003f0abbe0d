//! A machine that has no descriptor or process left for a job says so; what it could not start waits, and runs once.

use std::path::Path;
use std::process::Command;

use rustix::process::{Pid, Resource, Signal, geteuid, getrlimit, kill_process};

use crate::daemon::jobs::short;
use crate::support::daemon::{BINARY, Daemon};
use crate::support::fleet::Fleet;
use crate::support::machine::children_of;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::tables::Database;
use crate::support::wait::PATIENCE;

/// A command of somebody who is not root, which has no limit of processes; who may read and write what is root's.
fn mortal(program: &str) -> Command {
    if !geteuid().is_root() {
        return Command::new(program);
    }
    let mut command = Command::new("setpriv");
    command.args(["--reuid", "games", "--regid", "games", "--clear-groups"]);
    command.args(["--inh-caps", "+dac_override", "--ambient-caps", "+dac_override", program]);
    command
}

/// Sets the limit that a process of theirs has now; `None` for the one that it was started with.
fn limit(pid: i32, resource: Resource, most: Option<u64>) {
    let most = most.or(getrlimit(resource).current).map_or("unlimited".to_owned(), |most| most.to_string());
    let name = if resource == Resource::Nofile { "nofile" } else { "nproc" };
    let done = mortal("prlimit").args(["--pid", &pid.to_string(), &format!("--{name}={most}:")]).status();
    assert!(done.unwrap().success());
}

/// A daemon whose job runs each second.
struct Stage {
    fleet: Fleet,
    database: Database,
    daemon: Daemon,
}

impl Stage {
    fn new() -> Self {
        let fleet = Fleet::new();
        let database = Database::postgres();
        let keys = ["overlap = \"wait\"", "wait_for = \"2m\""];
        let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &short(&fleet), &keys);
        fleet.configure("a", &schedule.on("a"));
        let mut command = mortal(BINARY);
        command.args(["daemon", "--config"]).arg(fleet.config_path("a")).current_dir(fleet.folder());
        let daemon = Daemon::from_command("a", &command);
        let stage = Self { fleet, database, daemon };
        stage.runs();
        stage
    }

    #[track_caller]
    fn runs(&self) {
        let now = chrono::Utc::now();
        self.database.wait_for_run("job", "runs", |run| run.finished_at > Some(now) && run.state == "succeeded");
    }

    /// Waits until a run is given back for this reason.
    #[track_caller]
    fn gives_back(&self, reason: &str) {
        let mark = self.daemon.log().mark();
        let is_it = |event: &serde_json::Value| event["reason"].as_str().unwrap().contains(reason);
        self.daemon.wait_for_event_after(mark, "run.given_back", is_it);
    }

    fn all_ran_once(mut self) {
        self.runs();
        self.daemon.signal(Signal::TERM);
        assert!(self.daemon.wait_exit(PATIENCE).success());
        let odd: Vec<_> = self
            .database
            .runs()
            .into_iter()
            .filter(|run| run.started_at.is_some() && run.state != "succeeded")
            .collect();
        assert!(odd.is_empty(), "{odd:#?}");
        self.fleet.ledger().read().assert_each_trigger_ran_once();
    }
}

#[test]
fn a_run_for_which_no_descriptor_is_left_waits_for_one() {
    let stage = Stage::new();
    let pid = stage.daemon.pid();
    let is_free = |number: &u64| !Path::new(&format!("/proc/{pid}/fd/{number}")).exists();
    limit(pid, Resource::Nofile, (0..).find(is_free));
    stage.gives_back(
        "Too many open files (os error 24); the daemon reached its open file limit, so raise `LimitNOFILE`",
    );
    limit(pid, Resource::Nofile, None);
    stage.all_ran_once();
}

#[test]
fn a_run_for_which_no_process_is_left_waits_for_one() {
    let stage = Stage::new();
    let server = children_of(stage.daemon.pid())[0];
    limit(server, Resource::Nproc, Some(1));
    children_of(server).into_iter().for_each(|shim| limit(shim, Resource::Nproc, Some(1)));
    stage.gives_back("cannot start a process: Resource temporarily unavailable");
    for shim in children_of(server) {
        kill_process(Pid::from_raw(shim).unwrap(), Signal::KILL).unwrap();
    }
    // Now it lacks the process that would guard the job's.
    stage.gives_back("cannot start a process: Resource temporarily unavailable");
    limit(server, Resource::Nproc, None);
    stage.all_ran_once();
}
