//! A fixture with a database and a configuration without jobs, for running commands under a lock.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::postgres::Cluster;
use crate::support::schedule::Schedule;
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some, stays};

/// A shell loop that appends the time to the file `beats` forever.
pub const BEATS: &str = "while :; do date +%s%N >> beats; sleep 0.02; done";

/// A directory with a configuration. Commands run in it and are killed when it is dropped.
pub struct Fixture {
    pub fleet: Fleet,
    pub database: Database,
    pub schedule: Schedule,
}

/// A running `cronlatch lock`.
pub struct LockProcess {
    child: Child,
}

impl Fixture {
    pub fn postgres() -> Self {
        Self::on(Fleet::new(), Database::postgres())
    }

    pub fn in_cluster(cluster: &Cluster) -> Self {
        Self::on(Fleet::new(), Database::postgres_in(cluster))
    }

    pub fn sqlite() -> Self {
        let fleet = Fleet::new();
        let database = Database::sqlite_in(fleet.folder());
        Self::on(fleet, database)
    }

    fn on(fleet: Fleet, database: Database) -> Self {
        let schedule = Schedule::new(&fleet, &database);
        fleet.configure("web-1", &schedule.on("web-1"));
        let stage = Self { fleet, database, schedule };
        assert_eq!(stage.ask(&["migrate"]).code, 0);
        stage
    }

    /// Builds a cronlatch command for host `web-1`.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(binary());
        command.env("CRONLATCH_CONFIG", self.fleet.config_path("web-1")).args(arguments);
        command.current_dir(self.fleet.folder()).stdin(Stdio::null()).process_group(0);
        command
    }

    pub fn ask(&self, arguments: &[&str]) -> CommandOutput {
        self.command(arguments).output().unwrap().into()
    }

    /// Runs a shell script to completion under the lock `shared`.
    pub fn lock(&self, options: &[&str], shell: &str) -> CommandOutput {
        let arguments = [&["lock", "shared"][..], options, &["--", "sh", "-c", shell]].concat();
        self.ask(&arguments)
    }

    /// Starts a shell script under the lock `shared`.
    pub fn start(&self, options: &[&str], shell: &str) -> LockProcess {
        let arguments = [&["lock", "shared"][..], options, &["--", "sh", "-c", shell]].concat();
        let mut command = self.command(&arguments);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        LockProcess { child: command.spawn().unwrap() }
    }

    pub fn file(&self, name: &str) -> PathBuf {
        self.fleet.folder().join(name)
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.file(name)).unwrap_or_default()
    }

    /// Waits until the file ends with a complete line, and returns its contents.
    #[track_caller]
    pub fn wait_for(&self, name: &str) -> String {
        eventually_some(format!("file {name}"), WAIT_TIMEOUT, || {
            Some(self.read(name)).filter(|text| text.ends_with('\n'))
        })
    }

    /// The last timestamp that [`BEATS`] wrote.
    pub fn last_beat(&self) -> u128 {
        self.read("beats").lines().last().and_then(|line| line.parse().ok()).expect("a beat was written")
    }

    /// Asserts that a waiter acquires the lock, and only after the last beat.
    #[track_caller]
    pub fn assert_taken_after_the_last_beat(&self) {
        let taken = self.lock(&["--wait", "30s"], "date +%s%N");
        assert_eq!(taken.code, 0, "{taken:?}");
        let at: u128 = taken.stdout.trim().parse().unwrap();
        let last = self.last_beat();
        assert!(at > last, "taken at {at}, and a beat at {last}");
        // A surviving process may not have written its next beat yet.
        stays("no beat follows", Duration::from_millis(300), || self.last_beat() == last);
    }

    /// Waits until the lock is released.
    #[track_caller]
    pub fn wait_until_free(&self) {
        let is_free = || self.database.lock("shared").is_some_and(|lock| lock.is_released);
        eventually("the lock is released", WAIT_TIMEOUT, is_free);
    }
}

impl LockProcess {
    pub fn pid(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(self.pid(), signal).unwrap();
    }

    pub fn is_running(&mut self) -> bool {
        self.child.try_wait().unwrap().is_none()
    }

    /// Waits for the process to exit and returns its output.
    #[track_caller]
    pub fn answer(mut self, within: Duration) -> CommandOutput {
        eventually("cronlatch exits", within, || !self.is_running());
        self.child.wait_with_output().unwrap().into()
    }

    /// Waits for the process to exit and returns the signal that ended it.
    #[track_caller]
    pub fn end_signal(mut self) -> Option<i32> {
        use std::os::unix::process::ExitStatusExt;
        eventually_some("cronlatch exits", WAIT_TIMEOUT, || self.child.try_wait().unwrap()).signal()
    }

    pub fn kill9(mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}
