//! Runs a daemon as a child process, for `cronlatch selftest` and `cronlatch demo`.

use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_process, pidfd_send_signal};

use super::{Executable, tree};
use crate::config::{HOST_VARIABLE, URL_VARIABLE};

/// A daemon that runs as a child of this process, and is killed on drop.
///
/// Unlike a service manager, this does not clean up the processes that the daemon leaves behind, so a test can observe
/// what happens to them.
#[derive(Debug)]
pub struct DaemonProcess {
    child: Child,
}

/// The role of one of a daemon's descendants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessRole {
    /// The process that forks shims.
    ForkServer,
    /// A process that supervises one run at a time.
    Shim,
    /// The main process of a job.
    Job,
}

impl DaemonProcess {
    /// Starts a daemon with the given configuration file and state directory. It logs to `log` in JSON.
    pub fn start(executable: &Executable, config: &Path, state: &Path, log: &File) -> io::Result<Self> {
        Self::start_with(executable, &["daemon"], config, state, log)
    }

    /// Like [`Self::start`], with `arguments` in place of the `daemon` command.
    pub(crate) fn start_with(
        executable: &Executable,
        arguments: &[&str],
        config: &Path,
        state: &Path,
        log: &File,
    ) -> io::Result<Self> {
        let mut command = Command::new(executable.path());
        command.arg0("cronlatch").args(arguments).arg("--config").arg(config);
        command.env("STATE_DIRECTORY", state).env("CRONLATCH_LOG_FORMAT", "json").process_group(0);
        command.env_remove("NOTIFY_SOCKET").env_remove("WATCHDOG_USEC");
        // These would override the configuration file and connect a test daemon to the real cluster.
        command.env_remove(URL_VARIABLE).env_remove(HOST_VARIABLE);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log.try_clone()?);
        Ok(Self { child: command.spawn()? })
    }

    /// Returns the exit status if the daemon has exited.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        // An error means that there is no such child.
        self.child.try_wait().unwrap_or_default()
    }

    /// Sends a signal to the daemon process only.
    pub fn signal(&self, signal: Signal) {
        // An error means that the daemon has exited.
        kill_process(Pid::from_child(&self.child), signal).ok();
    }

    /// Kills the daemon process only, and waits for it to exit.
    pub fn kill(&mut self) {
        self.child.kill().and_then(|()| self.child.wait()).ok();
    }

    /// Signals one descendant with the given role and returns its pidfd, or `None` if there is none. `choose` receives
    /// the number of candidates and returns an index.
    pub fn signal_descendant(
        &self,
        role: ProcessRole,
        choose: impl FnOnce(usize) -> usize,
        signal: Signal,
    ) -> Option<OwnedFd> {
        let all = tree::live_descendants_of(Pid::from_child(&self.child).as_raw_pid());
        let mut candidates: Vec<_> =
            all.into_iter().filter(|(_, name, parent)| ProcessRole::from_names(name, parent) == Some(role)).collect();
        if candidates.is_empty() {
            return None;
        }
        let (process, ..) = candidates.swap_remove(choose(candidates.len()) % candidates.len());
        pidfd_send_signal(&process, signal).ok()?;
        Some(process)
    }
}

impl ProcessRole {
    fn from_names(name: &str, parent: &str) -> Option<Self> {
        match (name, parent) {
            ("cronlatch-fork", _) => Some(Self::ForkServer),
            ("cronlatch-shim", _) => Some(Self::Shim),
            (_, "cronlatch-shim") => Some(Self::Job),
            _ => None,
        }
    }
}

impl Drop for DaemonProcess {
    fn drop(&mut self) {
        self.kill();
    }
}
