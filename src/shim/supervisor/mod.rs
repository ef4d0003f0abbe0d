//! The shim process, which supervises one run at a time.
//!
//! A shim is single-threaded, is the subreaper of the job's process tree, and has its own channel to the daemon. It
//! reports the end of a run only when no process of the tree is left. It depends on neither the daemon nor the fork
//! server: it sends TERM `kill_grace` before the deadline or when the channel closes, and KILL no later than the
//! deadline. Its clock is `CLOCK_BOOTTIME`, which keeps running during suspend.

mod lifetime;
mod run_loop;
mod terminating;

use std::io;
use std::os::fd::{AsFd, OwnedFd};

use nix::sys::signalfd::SignalFd;
use rustix::process::{Pid, PidfdFlags, getpid, pidfd_open};

use super::cgroup::{DelegatedCgroup, RunCgroup};
use super::fork_server::Session;
use super::launch::{self, Streams};
use super::socket;
use super::sys::shared_vm::{ChildFds, Launcher};
use super::sys::{self, signals};
use super::wire::{self, NotStarted, Report, SpawnMessage, ToShim, decode, encode};
use crate::clock::Timer;
use run_loop::RunLoop;

/// Runs a shim, which serves runs until the daemon closes the channel. Shims are reused, because forking one costs half
/// as much as a short run. After an error, job processes may remain.
pub(super) fn serve(channel: OwnedFd, delegated: Option<&DelegatedCgroup>, session: Session) -> io::Result<()> {
    // The name is only informational.
    rustix::thread::set_name(c"cronlatch-shim").ok();
    match session {
        Session::Own => drop(rustix::process::setsid()?),
        // Leave the foreground process group, whose terminal signals are not meant for the shim.
        Session::Callers => rustix::process::setpgid(None, None)?,
    }
    let sigchld = signals::block_all_and_watch_children()?;
    let timer = Timer::new()?;
    rustix::process::set_child_subreaper(Some(getpid()))?;
    let pidfd = pidfd_open(getpid(), PidfdFlags::empty())?;
    // Exit if this fails: the daemon may have cancelled the start, or concluded that no shim was forked.
    let ready = Report::Ready { pid: getpid().as_raw_pid() };
    socket::send(&channel, &encode(&ready), &[pidfd.as_fd()])?;
    drop(pidfd);
    let mut shim =
        Shim { channel: Some(channel), sigchld, timer, delegated, cgroup: None, launcher: Launcher::default() };
    while let Some(channel) = &shim.channel
        && let Some((message, descriptors)) = socket::receive_blocking(channel)?
    {
        // A control message is ignored here, because it was meant for a run that has since ended.
        if let ToShim::Spawn(spawn) = decode(&message)? {
            shim.run(spawn, descriptors)?;
        }
    }
    Ok(())
}

/// A main process that has not yet executed its program.
struct MainProcess {
    pid: Pid,
    /// Carries the [`wire::setup`] messages, and closes when the program is executed.
    setup_socket: OwnedFd,
    /// Whether it was started by the fast launcher, and may therefore request a retry.
    is_fast: bool,
}

/// The state that a shim keeps between runs.
struct Shim<'a> {
    /// `None` once the daemon is gone.
    channel: Option<OwnedFd>,
    sigchld: SignalFd,
    timer: Timer,
    delegated: Option<&'a DelegatedCgroup>,
    cgroup: Option<RunCgroup>,
    launcher: Launcher,
}

impl Shim<'_> {
    /// Starts a request and supervises it until its process tree is gone.
    fn run(&mut self, spawn: Option<Box<SpawnMessage>>, descriptors: Vec<OwnedFd>) -> io::Result<()> {
        let mut descriptors = descriptors.into_iter();
        let mut next =
            || descriptors.next().ok_or_else(|| io::Error::other("the request is missing a file descriptor"));
        let spawn = match spawn {
            Some(spawn) => *spawn,
            None => wire::read_spawn(next()?)?,
        };
        let _kept = if spawn.has_kept_descriptor { Some(next()?) } else { None };
        // Held so that a daemon that dies does not break the pipes. SIGPIPE would end a script's current command before
        // TERM reaches its shell, which would then run the next one.
        let _read_ends = if spawn.private_pipes { Some((next()?, next()?)) } else { None };
        let (stdout, stderr) = (next()?, next()?);
        let streams = Streams { stdin: next().ok(), stdout, stderr };
        self.prepare_cgroup();
        match self.start(&spawn, &streams) {
            Ok(process) => RunLoop::new(self, &spawn, streams, process).run()?,
            Err(failure) => self.report(&Report::NotStarted(failure)),
        }
        self.launcher.free_if_reaped();
        Ok(())
    }

    /// If no cgroup can be created, the tree is killed only by walking it.
    fn prepare_cgroup(&mut self) {
        if !self.cgroup.as_ref().is_some_and(RunCgroup::is_reusable) {
            // Remove the old cgroup first, because the new one has the same name.
            self.cgroup = None;
            self.cgroup = self.delegated.and_then(|delegated| delegated.create(getpid()).ok());
        }
    }

    /// Starts the main process with the fast launcher if possible, and by forking otherwise.
    fn start(&mut self, spawn: &SpawnMessage, streams: &Streams) -> Result<MainProcess, NotStarted> {
        if spawn.request.deadline.has_passed() {
            return Err(NotStarted::too_late());
        }
        self.start_fast(spawn, streams).map_or_else(|| self.fork(spawn, streams), Ok)
    }

    fn start_fast(&mut self, spawn: &SpawnMessage, streams: &Streams) -> Option<MainProcess> {
        let (setup_socket, theirs) = socket::pair().ok()?;
        let plan = launch::fast_plan(spawn, streams)?;
        let fds = ChildFds {
            stdout: streams.stdout.as_fd(),
            stderr: streams.stderr.as_fd(),
            setup_socket: theirs.as_fd(),
            channel: self.channel.as_ref()?.as_fd(),
        };
        let pid = self.launcher.spawn(plan, &fds, self.cgroup.as_ref().map(AsFd::as_fd)).ok()?;
        Some(MainProcess { pid, setup_socket, is_fast: true })
    }

    fn fork(&self, spawn: &SpawnMessage, streams: &Streams) -> Result<MainProcess, NotStarted> {
        let forked = socket::pair().and_then(|(setup_socket, theirs)| {
            // The shim's other descriptors are closed when the child executes its program.
            let cgroup = self.cgroup.as_ref().map(AsFd::as_fd);
            let pid = sys::fork(cgroup, || launch::main(spawn, streams, theirs, self.channel.as_ref()))?;
            Ok(MainProcess { pid, setup_socket, is_fast: false })
        });
        forked.map_err(|error| NotStarted::exhausted("start a process", &error))
    }

    /// Sends a report to the daemon. Errors are ignored: the shim must not wait for a daemon that does not read, and it
    /// detects a closed channel when receiving.
    fn report(&self, report: &Report) {
        if let Some(channel) = &self.channel {
            socket::send(channel, &encode(report), &[]).ok();
        }
    }
}
