//! Starts the fork server, restarts it when it dies, and does the spawner's periodic maintenance.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::process::{Child as Process, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use rustix::process::{Pid, PidfdFlags, Signal, kill_process, pidfd_open};
use tokio::io::unix::AsyncFd;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::pool::ShimPool;
use super::reaper::Reaper;
use super::registry::ShimRegistry;
use crate::clock::{Backoff, BootInstant};
use crate::events;
use crate::shim::fork_server::Session;
use crate::shim::sys::register;
use crate::shim::{DaemonRecord, Executable, socket};

/// The pause before a restart doubles while fork servers keep dying early.
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// A fork server that has run for this long resets the pause.
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// How often idle shims are expired and the fork server is sent CONT.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(1);

/// The daemon's socket to one fork server.
pub(super) type ServerSocket = Arc<AsyncFd<OwnedFd>>;

/// Owns the task that keeps a fork server running.
#[derive(Debug)]
pub(super) struct ForkServerMonitor {
    /// `None` while the fork server is being restarted.
    current: watch::Receiver<Option<ServerSocket>>,
    task: JoinHandle<()>,
}

struct ForkServerProcess {
    process: Process,
    pidfd: AsyncFd<OwnedFd>,
    socket: ServerSocket,
}

impl ForkServerMonitor {
    /// Waits until a fork server is running. Returns `None` if the task has exited.
    pub(super) async fn socket(&self) -> Option<ServerSocket> {
        let mut current = self.current.clone();
        current.wait_for(Option::is_some).await.ok()?.clone()
    }

    /// Waits until `dead` is no longer the current fork server.
    pub(super) async fn wait_for_replacement(&self, dead: &ServerSocket) {
        let mut current = self.current.clone();
        let is_replaced = |now: &Option<ServerSocket>| now.as_ref().is_none_or(|now| !Arc::ptr_eq(now, dead));
        // An error means that the task has exited, which the next call to `socket` reports.
        current.wait_for(is_replaced).await.map(drop).ok();
    }

    /// Waits until the task has exited, which happens only if it panics.
    pub(super) async fn exited(&self) {
        let mut current = self.current.clone();
        while current.changed().await.is_ok() {}
    }
}

impl Drop for ForkServerMonitor {
    fn drop(&mut self) {
        self.task.abort();
    }
}

pub(super) struct MonitorTask {
    pub(super) executable: Executable,
    pub(super) session: Session,
    pub(super) record: Arc<DaemonRecord>,
    pub(super) pool: ShimPool,
    pub(super) shims: ShimRegistry,
    /// `None` unless this process is a subreaper.
    pub(super) reaper: Option<Reaper>,
}

impl MonitorTask {
    /// Starts the first fork server, and spawns the task.
    #[expect(clippy::disallowed_methods, reason = "`ForkServerMonitor` keeps the handle and aborts the task on drop")]
    pub(super) fn start(mut self) -> io::Result<ForkServerMonitor> {
        let server = match self.start_server() {
            // After a handover, an error would stop the inherited jobs, which may be what has used up the processes.
            Err(_) if !self.shims.alive().is_empty() => None,
            started => Some(started?),
        };
        let (sender, current) = watch::channel(server.as_ref().map(|server| server.socket.clone()));
        Ok(ForkServerMonitor { current, task: tokio::spawn(async move { self.run(server, sender).await }) })
    }

    /// Restarts the fork server whenever it dies. Running jobs are unaffected, because they have their own channels.
    async fn run(&mut self, mut first: Option<ForkServerProcess>, current: watch::Sender<Option<ServerSocket>>) {
        let mut backoff = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
        // The initial start counts as the first attempt.
        backoff.next_delay();
        loop {
            let mut server = match first.take() {
                Some(server) => server,
                None => self.restart_server(&mut backoff).await,
            };
            current.send_replace(Some(server.socket.clone()));
            let started_at = tokio::time::Instant::now();
            let status = self.maintain_until_exit(&mut server).await;
            current.send_replace(None);
            self.pool.clear();
            if started_at.elapsed() > STABLE_AFTER {
                backoff.reset();
            }
            events::fork_server_died(&status);
        }
    }

    async fn restart_server(&mut self, backoff: &mut Backoff) -> ForkServerProcess {
        loop {
            tokio::time::sleep(backoff.next_delay()).await;
            match self.start_server() {
                Ok(server) => break server,
                Err(error) => {
                    events::fork_server_died(&format!("restart failed: {error}"));
                    self.sweep_orphans();
                }
            }
        }
    }

    fn start_server(&mut self) -> io::Result<ForkServerProcess> {
        let server = ForkServerProcess::start(&self.executable, self.session, &self.record)?;
        if let Some(reaper) = &mut self.reaper {
            reaper.server_started(Pid::from_child(&server.process));
        }
        Ok(server)
    }

    /// Does maintenance until the fork server exits, then returns a description of the exit.
    async fn maintain_until_exit(&mut self, server: &mut ForkServerProcess) -> String {
        let mut next = BootInstant::now() + MAINTENANCE_INTERVAL;
        loop {
            let now = BootInstant::now();
            let at = self.reaper.as_ref().and_then(Reaper::next_pass_at).map_or(next, |pass| pass.min(next));
            tokio::select! {
                status = server.wait() => {
                    if let Some(reaper) = &mut self.reaper {
                        reaper.server_died();
                    }
                    return status;
                }
                () = tokio::time::sleep(at.since(now)) => {}
            }
            self.sweep_orphans();
            if next.has_passed() {
                server.resume();
                self.pool.expire();
                self.shims.remove_exited();
                next = BootInstant::now() + MAINTENANCE_INTERVAL;
            }
        }
    }

    fn sweep_orphans(&mut self) {
        if let Some(reaper) = &mut self.reaper {
            tokio::task::block_in_place(|| reaper.sweep());
        }
    }
}

impl ForkServerProcess {
    fn start(executable: &Executable, session: Session, record: &DaemonRecord) -> io::Result<Self> {
        let (ours, theirs) = socket::pair()?;
        let socket = Arc::new(register(ours)?);
        // The daemon's environment may contain passwords. Its streams are not passed on either, so that a pipe that
        // receives its log closes when the daemon exits.
        let mut command = Command::new(executable.path());
        command.arg0("cronlatch").args(session.arguments()).env_clear().current_dir("/").process_group(0);
        command.stdin(Stdio::from(theirs)).stdout(record.open_fork_server()).stderr(Stdio::null());
        let mut process = command.spawn()?;
        let pidfd = pidfd_open(Pid::from_child(&process), PidfdFlags::NONBLOCK);
        match pidfd.map_err(io::Error::from).and_then(register) {
            Ok(pidfd) => Ok(Self { process, pidfd, socket }),
            Err(error) => {
                // It has no shims yet, and exits by itself once its socket closes, so errors are ignored.
                process.kill().and_then(|()| process.wait()).ok();
                Err(error)
            }
        }
    }

    /// A stopped fork server would start no shims and kill no orphans.
    fn resume(&self) {
        // The PID cannot have been reused, because this child has not been reaped.
        kill_process(Pid::from_child(&self.process), Signal::CONT).ok();
    }

    /// Waits for the process to exit, and returns a description of the exit.
    async fn wait(&mut self) -> String {
        if let Err(error) = self.pidfd.readable().await {
            self.process.kill().ok();
            return format!("killed because it cannot be monitored: {error}");
        }
        self.process.wait().map_or_else(|error| error.to_string(), |status| status.to_string())
    }
}

#[cfg(test)]
impl ForkServerMonitor {
    /// Returns a monitor that never starts a fork server.
    #[expect(clippy::disallowed_methods, reason = "the task is aborted on drop")]
    pub(super) fn idle() -> Self {
        let (sender, current) = watch::channel(None);
        Self { current, task: tokio::spawn(async move { sender.closed().await }) }
    }
}
