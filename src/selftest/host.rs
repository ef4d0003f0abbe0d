//! Starts, stops and signals the daemon of one test host.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use chrono::{DateTime, Utc};
use rustix::process::{Signal, pidfd_send_signal};

use super::proxy::{Mode, Proxy};
use crate::shim::{DaemonProcess, Executable, ProcessRole};

const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Much longer than `drain` plus `kill_grace`.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);

/// A local daemon that acts as one host.
#[derive(Debug)]
pub(super) struct TestHost {
    pub(super) name: String,
    config: PathBuf,
    state: PathBuf,
    log: PathBuf,
    /// The proxy in front of its database connections, if the database is reached through a socket.
    proxy: Option<Proxy>,
    service: Option<DaemonProcess>,
}

impl TestHost {
    /// Creates the host's directory in `folder` and writes `config` to its configuration file.
    pub(super) fn new(folder: &Path, name: &str, config: &str, proxy: Option<Proxy>) -> io::Result<Self> {
        let folder = folder.join(name);
        fs::create_dir(&folder)?;
        let [path, state, log] = ["cronlatch.toml", "state", "log"].map(|name| folder.join(name));
        fs::write(&path, config)?;
        Ok(Self { name: name.to_owned(), config: path, state, log, proxy, service: None })
    }

    /// Returns the host's name without the suffix that all test hosts share.
    pub(super) fn letter(&self) -> &str {
        self.name.split('-').next().unwrap_or_default()
    }

    /// Starts the daemon unless it is already running.
    pub(super) fn start(&mut self) -> io::Result<()> {
        if self.service.as_mut().is_some_and(|service| service.exit_status().is_none()) {
            return Ok(());
        }
        let log = File::options().create(true).append(true).open(&self.log)?;
        self.service = Some(DaemonProcess::start(&Executable::own()?, &self.config, &self.state, &log)?);
        Ok(())
    }

    /// Leaves the jobs without triggers after `at`, from the daemon's next start on.
    pub(super) fn end_schedules(&self, at: DateTime<Utc>) -> io::Result<()> {
        let defaults = format!("[defaults]\nactive_until = \"{}\"\n", (at + Duration::from_secs(1)).format("%FT%TZ"));
        fs::write(&self.config, fs::read_to_string(&self.config)?.replacen("[defaults]\n", &defaults, 1))
    }

    pub(super) fn kill(&mut self) {
        drop(self.service.take());
    }

    /// Sends SIGTERM and waits for the daemon to exit. Returns `false` if that timed out and the daemon was killed.
    pub(super) async fn stop(&mut self) -> bool {
        let Some(mut service) = self.service.take() else { return true };
        service.signal(Signal::TERM);
        let ended = async {
            while service.exit_status().is_none() {
                tokio::time::sleep(EXIT_POLL_INTERVAL).await;
            }
        };
        tokio::time::timeout(STOP_TIMEOUT, ended).await.is_ok()
    }

    pub(super) fn signal(&self, signal: Signal) {
        self.service.iter().for_each(|service| service.signal(signal));
    }

    /// Signals one of the host's processes of the given kind, and sends SIGCONT after `resume_after` if that is set.
    /// Returns `false` if there is no such process.
    pub(super) async fn signal_process(
        &self,
        part: ProcessRole,
        choose: impl FnOnce(usize) -> usize,
        signal: Signal,
        resume_after: Option<Duration>,
    ) -> bool {
        let service = self.service.as_ref();
        let Some(process) = service.and_then(|service| service.signal_descendant(part, choose, signal)) else {
            return false;
        };
        if let Some(resume_after) = resume_after {
            tokio::time::sleep(resume_after).await;
            // An error means that the process has exited.
            pidfd_send_signal(&process, Signal::CONT).ok();
        }
        true
    }

    pub(super) fn set_network_mode(&self, mode: Mode) {
        self.proxy.iter().for_each(|proxy| proxy.set(mode));
    }

    /// Returns the last five lines of the daemon's log.
    pub(super) fn log_tail(&self) -> String {
        let log = fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<_> = log.lines().rev().take(5).collect();
        lines.into_iter().rev().collect::<Vec<_>>().join("\n")
    }
}
