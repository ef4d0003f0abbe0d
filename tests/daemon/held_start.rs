//! A run that is claimed, and whose process can't be started yet.

use std::path::PathBuf;

use nix::sys::ptrace;
use nix::sys::wait::waitpid;
use nix::unistd::Pid;

use crate::support::fleet::Fleet;
use crate::support::machine::children_of;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::tables::{Database, Run};
use crate::support::wait::PATIENCE;

/// A daemon whose fork server stands still, with a claimed run that waits for it.
pub struct HeldStart {
    fleet: Fleet,
    database: Database,
    server: Pid,
    pub run: Run,
}

impl HeldStart {
    pub fn new() -> Self {
        let mut fleet = Fleet::new();
        let database = Database::sqlite_in(fleet.folder());
        // The process that writes its files is started before it, by a fork server that stands still.
        let output = format!("output = \"{}/job.log\"", fleet.folder().display());
        let keys = [output.as_str()];
        // The TTL is long, so that nothing but what is asked for ends it in time.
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

    /// Lets the fork server go on: the run is cancelled, and nothing of it was executed.
    #[track_caller]
    pub fn executes_nothing(mut self) {
        let ended = self.database.wait_for_run("job", "is cancelled", Run::is_final);
        assert_eq!((ended.state.as_str(), ended.started_at), ("cancelled", None), "{ended:#?}");
        waitpid(self.server, None).unwrap();
        ptrace::detach(self.server, None).unwrap();
        self.fleet.drain(PATIENCE);
        assert!(!self.fleet.folder().join("happened").exists());
    }
}
