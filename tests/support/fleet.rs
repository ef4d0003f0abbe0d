//! Several daemons on this machine that act as different hosts.

use std::collections::BTreeMap;
use std::fs;
use std::ops::{Index, IndexMut};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;

use rustix::process::Signal;

use super::cli::run_cli;
use super::daemon::{Daemon, binary};
use super::ledger::Ledger;
use super::machine::copy_program;
use super::scratch::{CleanupSignal, Scratch};

/// Daemons by host name, each with its own directory and configuration, and one shared ledger.
///
/// Every process whose working directory is inside [`Self::folder`], including jobs, is killed when the fleet is
/// dropped or the test process dies.
#[derive(Debug)]
pub struct Fleet {
    /// Declared first, so that its guard kills the remaining processes before the daemons are waited for.
    scratch: Scratch,
    daemons: BTreeMap<String, Daemon>,
    ledger: Ledger,
}

impl Fleet {
    /// Creates the directory and the ledger without starting a daemon.
    pub fn new() -> Self {
        let scratch = Scratch::new("fleet", CleanupSignal::Kill);
        let ledger = Ledger::new(scratch.path());
        Self { scratch, daemons: BTreeMap::new(), ledger }
    }

    /// Starts a daemon for each host with the configuration that `config` returns, which must set `[daemon] host`.
    pub fn start(&mut self, hosts: &[&str], config: impl Fn(&str) -> String) {
        for host in hosts {
            self.configure(host, &config(host));
            self.launch(host);
        }
    }

    /// Writes a host's configuration, for its next start or reload.
    pub fn configure(&self, host: &str, config: &str) {
        let path = self.config_path(host);
        fs::create_dir_all(path.parent().expect("the file has a parent directory"))
            .expect("the test directory is writable");
        // Rename into place, so that a reload never reads a partial file.
        let written = path.with_extension("new");
        fs::write(&written, config).expect("the test directory is writable");
        fs::rename(&written, &path).expect("the test directory is writable");
    }

    /// Starts a host's daemon with its existing configuration. A running daemon is killed first.
    pub fn launch(&mut self, host: &str) {
        self.launch_with(host, &[]);
    }

    /// Like [`Self::launch`], with additional environment variables.
    pub fn launch_with(&mut self, host: &str, env: &[(&str, &str)]) {
        self.daemons.remove(host);
        let daemon = Daemon::start_with(host, &self.config_path(host), env);
        self.daemons.insert(host.to_owned(), daemon);
    }

    /// The path of a host's own copy of the binary.
    pub fn program(&self, host: &str) -> PathBuf {
        self.folder().join(host).join("cronlatch")
    }

    /// Replaces a configured host's binary by a rename, as a package manager does.
    pub fn install(&self, host: &str, program: &Path) {
        let new = self.program(host).with_file_name("new");
        if program == Path::new(binary()) {
            fs::hard_link(shared_binary_other_than(&self.program(host)), &new).expect("both are on one filesystem");
        } else {
            copy_program(program, &new);
        }
        fs::rename(new, self.program(host)).expect("the test directory is writable");
    }

    /// Starts the installed binary and waits until it is up. The caller owns the daemon.
    pub fn start_installed(&self, host: &str, env: &[(&str, &str)]) -> Daemon {
        let mut command = Command::new(self.program(host));
        command.args(["daemon", "--config"]).arg(self.config_path(host));
        command.current_dir(self.folder()).envs(env.iter().copied());
        let daemon = Daemon::from_command(host, &command);
        daemon.wait_for_event("daemon.started", |_| true);
        daemon
    }

    /// Waits until every daemon has logged `daemon.started`.
    #[track_caller]
    pub fn wait_until_up(&self) {
        self.daemons.values().for_each(|daemon| drop(daemon.wait_for_event("daemon.started", |_| true)));
    }

    /// Triggers a job once the daemons are up, and returns when one of them has claimed it.
    #[track_caller]
    pub fn trigger(&self, host: &str, job: &str) {
        self.wait_until_up();
        let answer = run_cli(&self.config_path(host), &["trigger", job]);
        assert_eq!(answer.code, 0, "{answer:?}");
    }

    /// Sends SIGTERM to all daemons and waits until they have drained.
    pub fn drain(&mut self, timeout: Duration) {
        self.drain_and_keep(timeout);
        self.daemons.clear();
    }

    /// Like [`Self::drain`], but keeps the daemons' logs available.
    pub fn drain_and_keep(&mut self, timeout: Duration) {
        self.daemons.values().for_each(|daemon| daemon.signal(Signal::TERM));
        for daemon in self.daemons.values_mut() {
            let status = daemon.wait_exit(timeout);
            assert!(status.success(), "{} exited with {status}", daemon.host());
        }
    }

    /// The daemons that were started, by host.
    pub fn daemons(&self) -> impl Iterator<Item = &Daemon> {
        self.daemons.values()
    }

    /// The ledger that the jobs write to.
    pub fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// The fleet's directory, which can also hold a SQLite file.
    pub fn folder(&self) -> &Path {
        self.scratch.path()
    }

    pub fn config_path(&self, host: &str) -> PathBuf {
        self.folder().join(host).join("cronlatch.toml")
    }
}

impl Index<&str> for Fleet {
    type Output = Daemon;

    fn index(&self, host: &str) -> &Daemon {
        self.daemons.get(host).unwrap_or_else(|| panic!("no daemon was started for {host}"))
    }
}

impl IndexMut<&str> for Fleet {
    fn index_mut(&mut self, host: &str) -> &mut Daemon {
        self.daemons.get_mut(host).unwrap_or_else(|| panic!("no daemon was started for {host}"))
    }
}

/// Returns a copy of the current binary that is a different file from `installed`.
///
/// A process makes at most two copies. One per upgrade would write gigabytes and delay SQLite's fsync until leases expire.
fn shared_binary_other_than(installed: &Path) -> PathBuf {
    fn copy() -> Scratch {
        let scratch = Scratch::new("binary", CleanupSignal::Kill);
        copy_program(Path::new(binary()), &scratch.path().join("cronlatch"));
        scratch
    }
    static COPIES: [LazyLock<Scratch>; 2] = [LazyLock::new(copy), LazyLock::new(copy)];
    let inode = |path: &Path| fs::metadata(path).ok().map(|file| file.ino());
    let mut copies = COPIES.iter().map(|scratch| scratch.path().join("cronlatch"));
    copies.find(|copy| inode(copy) != inode(installed)).expect("the two copies are different files")
}
