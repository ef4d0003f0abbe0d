use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_process, pidfd_send_signal};

use super::{Executable, tree};

/// A daemon of its own as a service manager runs it, but for this: nobody looks after what it leaves behind. For whoever
/// wants to see what becomes of that. Dropped, it is killed.
#[derive(Debug)]
pub struct Service {
    child: Child,
}

/// What a process below a daemon is to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// It makes shims.
    ForkServer,
    /// It guards one run at a time.
    Shim,
    /// The first process of a job.
    Job,
}

impl Service {
    /// Starts a daemon for a schedule file, with a folder for its state. What it says goes to `log`, as JSON.
    ///
    /// # Errors
    /// It can't be executed.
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
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log.try_clone()?);
        Ok(Self { child: command.spawn()? })
    }

    /// How it has ended, if it has.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        // An error means that it isn't there.
        self.child.try_wait().unwrap_or_default()
    }

    /// Sends a signal to the daemon alone.
    pub fn signal(&self, signal: Signal) {
        // An error means that it has ended.
        kill_process(Pid::from_child(&self.child), signal).ok();
    }

    /// Kills the daemon alone, and waits until it is dead.
    pub fn kill(&mut self) {
        self.child.kill().and_then(|()| self.child.wait()).ok();
    }

    /// Sends a signal to one process below it, of those that are such a part of it the one that `choose` says of so many;
    /// `None` if there is none.
    pub fn signal_part(&self, part: Part, choose: impl FnOnce(usize) -> usize, signal: Signal) -> Option<OwnedFd> {
        let all = tree::below(Pid::from_child(&self.child).as_raw_nonzero().get());
        let mut parts: Vec<_> =
            all.into_iter().filter(|(_, name, parent)| Part::of(name, parent) == Some(part)).collect();
        if parts.is_empty() {
            return None;
        }
        let (process, ..) = parts.swap_remove(choose(parts.len()) % parts.len());
        pidfd_send_signal(&process, signal).ok()?;
        Some(process)
    }
}

impl Part {
    fn of(name: &str, parent: &str) -> Option<Self> {
        match (name, parent) {
            ("cronlatch-fork", _) => Some(Self::ForkServer),
            ("cronlatch-shim", _) => Some(Self::Shim),
            (_, "cronlatch-shim") => Some(Self::Job),
            _ => None,
        }
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        self.kill();
    }
}
