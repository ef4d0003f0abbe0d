//! A fixture with a claimed run whose process cannot start yet.

use std::path::PathBuf;

use nix::sys::ptrace;
use nix::sys::wait::waitpid;
use nix::unistd::Pid;

use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::machine::children_of;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::WAIT_TIMEOUT;

/// A daemon with a suspended fork server and a claimed run that waits for it.
pub struct StalledStart {
    fleet: Fleet,
    database: Database,
    server: Pid,
    pub run: Run,
}

impl StalledStart {
    pub fn new() -> Self {
        let mut fleet = Fleet::new();
        let database = Database::sqlite_in(fleet.folder());
        // The output writer is started before the job, so its start is the one that hangs.
        let output = format!("output = \"{}/job.log\"", fleet.folder().display());
        let keys = [output.as_str()];
        // The TTL is long, so only the action under test can end the run in time.
        let timed = Schedule::new(&fleet, &database).timing(60_000, 2_000, 500);
        let schedule = timed.job("job", NEVER, "touch happened", &keys);
        fleet.start(&["a"], |host| schedule.on(host));
        fleet.wait_until_up();
        let server = Pid::from_raw(children_of(fleet["a"].pid())[0]);
        ptrace::seize(server, ptrace::Options::empty()).unwrap();
        ptrace::interrupt(server).unwrap();
        fleet.trigger("a", "job");
        let run = database.wait_for_run("job", "is claimed", |run| run.state == "claimed");
        Self { fleet, database, server, run }
    }

    pub fn config(&self) -> PathBuf {
        self.fleet.config_path("a")
    }

    /// Asserts that the run is cancelled, and that it executes nothing once the fork server resumes.
    #[track_caller]
    pub fn executes_nothing(mut self) {
        let ended = self.database.wait_for_run("job", "is cancelled", Run::is_final);
        assert_eq!((ended.state.as_str(), ended.started_at), ("cancelled", None), "{ended:#?}");
        waitpid(self.server, None).unwrap();
        ptrace::detach(self.server, None).unwrap();
        self.fleet.drain(WAIT_TIMEOUT);
        assert!(!self.fleet.folder().join("happened").exists());
    }
}
