//! Fixtures that spawn jobs through the real binary and collect their results.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cronlatch::clock::BootInstant;
use cronlatch::job::ProcessSetup;
use cronlatch::shim::{
    Child, ChildEvent, Ended, Executable, Program, RunOptions, SpawnError, SpawnRequest, Spawner, Survivors,
};
use tokio::io::AsyncReadExt;

use crate::support::daemon::binary;
use crate::support::scratch::{CleanupSignal, Scratch};
use crate::support::wait::WAIT_TIMEOUT;

/// A C program that starts chains of processes, each of which creates a session, forks the next and exits. A process
/// found by a scan is usually gone before it can be killed. The chains end by themselves after 40 seconds.
const FORK_CHAINS: &str = r#"
#include <fcntl.h>
#include <time.h>
#include <unistd.h>
int main(void) {
    time_t until = time(0) + 40;
    for (int chain = 0; chain < 8; chain++) {
        if (fork()) continue;
        while (time(0) < until) { if (fork()) _exit(0); setsid(); }
        _exit(0);
    }
    close(open("up", O_CREAT | O_WRONLY, 0600));
    sleep(600);
}
"#;

/// A spawner and a directory whose processes are killed when the test ends.
pub struct Fixture {
    pub spawner: Spawner,
    scratch: Scratch,
}

/// The events that a child reported until it ended.
#[derive(Debug, Default)]
pub struct Outcome {
    pub ended: Option<Ended>,
    pub left_behind: Option<Survivors>,
}

impl Fixture {
    pub fn new() -> Self {
        let executable = Executable::at(Path::new(binary())).expect("the binary exists");
        let spawner = Spawner::start(executable).expect("the fork server starts");
        Self { spawner, scratch: Scratch::new("shim", CleanupSignal::Kill) }
    }

    pub fn folder(&self) -> &Path {
        self.scratch.path()
    }

    pub fn file(&self, name: &str) -> PathBuf {
        self.folder().join(name)
    }

    /// Builds a request for a shell script with a distant deadline.
    pub fn request(&self, shell: &str) -> SpawnRequest {
        SpawnRequest {
            program: Program::Execute(["/bin/sh", "-c", shell].map(str::to_owned).to_vec()),
            base_env: vec![("PATH".to_owned(), "/usr/bin:/bin".to_owned())],
            env: Vec::new(),
            directory: Some(self.folder().to_owned()),
            setup: ProcessSetup::default(),
            deadline: BootInstant::now() + 10 * WAIT_TIMEOUT,
            kill_grace: Duration::from_millis(300),
            start_within: WAIT_TIMEOUT,
            options: RunOptions::default(),
        }
    }

    /// A request whose leftover processes get `linger` to finish.
    pub fn lingering(&self, shell: &str, linger: Duration) -> SpawnRequest {
        let env = vec![("CRONLATCH_LINGER_MS".to_owned(), linger.as_millis().to_string())];
        SpawnRequest { env, ..self.request(shell) }
    }

    pub async fn spawn(&self, request: &SpawnRequest) -> Result<Child, SpawnError> {
        let spawned = self.spawner.spawn(request, std::future::pending());
        tokio::time::timeout(WAIT_TIMEOUT, spawned).await.expect("the spawner responds")
    }

    pub async fn start(&self, shell: &str) -> Child {
        self.spawn(&self.request(shell)).await.expect("the job starts")
    }

    /// Runs a request to completion and returns its result and output.
    pub async fn run(&self, request: &SpawnRequest) -> (Ended, String) {
        let mut child = self.spawn(request).await.unwrap_or_else(|error| panic!("{request:?}: {error}"));
        let mut output = child.take_output().expect("the output was not taken yet");
        let outcome = wait_for_end(&mut child).await;
        let mut text = String::new();
        output.stdout.read_to_string(&mut text).await.expect("the output is UTF-8");
        output.stderr.read_to_string(&mut text).await.expect("the output is UTF-8");
        (outcome.ended.expect("the shim reports a result"), text)
    }

    /// Compiles [`FORK_CHAINS`] in the directory and returns a shell command that executes it.
    pub fn hoppers(&self) -> String {
        fs::write(self.file("hoppers.c"), FORK_CHAINS).expect("the source file is written");
        let mut compiler = std::process::Command::new("cc");
        compiler.current_dir(self.folder()).args(["-O1", "-o", "hoppers", "hoppers.c"]);
        assert!(compiler.status().expect("a C compiler is installed, as Rust requires").success());
        "exec ./hoppers".to_owned()
    }

    /// Counts the processes whose working directory is in the fixture's directory.
    pub fn population(&self) -> usize {
        let is_inside = |link: PathBuf| fs::read_link(link).is_ok_and(|cwd| cwd.starts_with(self.folder()));
        let entries = fs::read_dir("/proc").expect("/proc is mounted").filter_map(Result::ok);
        entries.filter(|entry| is_inside(entry.path().join("cwd"))).count()
    }
}

/// Collects a child's events until its process tree or its shim is gone.
pub async fn wait_for_end(child: &mut Child) -> Outcome {
    let mut outcome = Outcome::default();
    loop {
        match tokio::time::timeout(WAIT_TIMEOUT, child.next()).await.expect("the child ends") {
            ChildEvent::LeftBehind(survivors) => outcome.left_behind = Some(survivors),
            // Some processes are only slow to die. `Ended` confirms that they did.
            ChildEvent::Unkillable(_) => {}
            ChildEvent::Ended(ended) => {
                outcome.ended = Some(ended);
                return outcome;
            }
            ChildEvent::Vanished => return outcome,
        }
    }
}
