//! The fork server: a single-threaded process that forks shims for the daemon.
//!
//! It is small, so forking it is cheap. It knows nothing about runs, because each shim gets its requests over its own
//! channel. It is also the subreaper of the shims: if one dies before its process tree, the fork server inherits the
//! tree and kills it. After the daemon has exited, the fork server stays until the last shim has.

use std::collections::HashSet;
use std::io;
use std::os::fd::OwnedFd;
use std::process::ExitCode;

use nix::sys::signalfd::SignalFd;
use rustix::event::{PollFd, PollFlags};
use rustix::process::{Pid, Signal, getpid, kill_process};

use super::cgroup::DelegatedCgroup;
use super::socket::{self, Received};
use super::supervisor;
use super::sys::{self, signals};
use super::tree::{self, KillLoop};
use super::wire::{Exit, NotStarted, Report, encode};

/// The first argument of a process that is to run as a fork server.
const FORK_SERVER_ARGUMENT: &str = "fork-server-of-a-daemon";

/// The optional second argument, which selects [`Session::Callers`].
const IN_SESSION_ARGUMENT: &str = "in-session";

/// The daemon's request for a new shim. It carries the shim's end of the channel.
pub(super) const FORK_REQUEST: &[u8] = b"fork 1";

/// The session in which shims run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Session {
    /// Each shim creates its own, without a terminal.
    Own,
    /// The session of the spawner's process, so that jobs can share its terminal.
    Callers,
}

impl Session {
    /// Returns the command-line arguments of a fork server.
    pub(super) fn arguments(self) -> &'static [&'static str] {
        match self {
            Self::Own => &[FORK_SERVER_ARGUMENT],
            Self::Callers => &[FORK_SERVER_ARGUMENT, IN_SESSION_ARGUMENT],
        }
    }
}

struct ForkServer {
    /// `None` once the daemon is gone.
    socket: Option<OwnedFd>,
    session: Session,
    sigchld: SignalFd,
    shims: HashSet<Pid>,
    delegated: Option<DelegatedCgroup>,
    /// Shims that died and may have left processes to kill.
    dead_shims: Vec<Pid>,
    /// Present while such processes may exist.
    kill_loop: Option<KillLoop>,
}

/// Runs the fork server if this process was executed as one, and returns its exit code.
///
/// Call this first in `main`, before starting any thread or opening any descriptor. The fork server must be
/// single-threaded, and it closes every descriptor except the standard streams.
pub fn run_fork_server_if_requested() -> Option<ExitCode> {
    let has_argument = |index, expected: &str| std::env::args_os().nth(index).is_some_and(|found| found == expected);
    if !has_argument(1, FORK_SERVER_ARGUMENT) {
        return None;
    }
    let session = if has_argument(2, IN_SESSION_ARGUMENT) { Session::Callers } else { Session::Own };
    sys::close_inherited_descriptors();
    let result = take_socket().and_then(|socket| run(socket, session));
    // There is nowhere to report an error. The daemon notices the exit.
    Some(if result.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Moves the daemon's socket away from standard input, where jobs would inherit it.
fn take_socket() -> io::Result<OwnedFd> {
    let socket = rustix::io::fcntl_dupfd_cloexec(rustix::stdio::stdin(), 3)?;
    rustix::stdio::dup2_stdin(std::fs::File::options().read(true).write(true).open("/dev/null")?)?;
    Ok(socket)
}

fn run(socket: OwnedFd, session: Session) -> io::Result<()> {
    // The name is only informational.
    rustix::thread::set_name(c"cronlatch-fork").ok();
    let sigchld = signals::block_all_and_watch_children()?;
    signals::reset()?;
    rustix::process::set_child_subreaper(Some(getpid()))?;
    let mut server = ForkServer {
        socket: Some(socket),
        session,
        sigchld,
        shims: HashSet::new(),
        delegated: DelegatedCgroup::find(),
        dead_shims: Vec::new(),
        kill_loop: None,
    };
    server.serve()
}

impl ForkServer {
    fn serve(&mut self) -> io::Result<()> {
        loop {
            self.wait()?;
            signals::drain(&self.sigchld);
            let no_children_left = self.reap()?;
            self.kill_orphans();
            self.handle_requests()?;
            // The daemon may have requested another shim just before it exited.
            if self.socket.is_none() && no_children_left && self.shims.is_empty() {
                super::record::fork_server_ended();
                return Ok(());
            }
        }
    }

    fn wait(&self) -> io::Result<()> {
        let mut sources = vec![PollFd::new(&self.sigchld, PollFlags::IN)];
        sources.extend(self.socket.iter().map(|socket| PollFd::new(socket, PollFlags::IN)));
        // This timeout does not advance during suspend, but the orphans do not run then either.
        let timeout = self.kill_loop.as_ref().map(|kill_loop| kill_loop.next_pass_at().remaining());
        socket::wait_any(&mut sources, timeout.and_then(|timeout| timeout.try_into().ok()))
    }

    /// Reaps the children that have exited. Returns true if none is left.
    fn reap(&mut self) -> io::Result<bool> {
        let reaped = tree::reap()?;
        for ended in &reaped.ended {
            if self.shims.remove(&ended.pid) && ended.exit != Exit::Code(0) {
                self.dead_shims.push(ended.pid);
                self.kill_loop.get_or_insert_with(KillLoop::new);
            }
        }
        if let (Some(kill_loop), false) = (&mut self.kill_loop, reaped.ended.is_empty()) {
            kill_loop.on_process_exit();
        }
        self.resume_shims(&reaped.stopped);
        if self.kill_loop.is_some() && (reaped.no_children_left || tree::has_no_children_except(&self.shims)) {
            self.kill_orphaned_cgroups();
            self.dead_shims.clear();
            self.kill_loop = None;
        }
        Ok(reaped.no_children_left)
    }

    fn kill_orphans(&mut self) {
        if self.kill_loop.as_ref().is_some_and(|kill_loop| kill_loop.next_pass_at().has_passed()) {
            self.kill_orphaned_cgroups();
            if let Some(kill_loop) = &mut self.kill_loop {
                kill_loop.kill_all_except(&self.shims);
            }
        }
    }

    fn kill_orphaned_cgroups(&self) {
        if let Some(delegated) = &self.delegated {
            self.dead_shims.iter().for_each(|shim| delegated.kill_and_remove(*shim));
        }
    }

    /// A stopped shim would miss control messages, its deadline and the exit of its job.
    fn resume_shims(&self, stopped: &[Pid]) {
        for shim in stopped.iter().filter(|pid| self.shims.contains(pid)) {
            // The PID cannot have been reused, because this child has not been reaped.
            kill_process(*shim, Signal::CONT).ok();
        }
    }

    fn handle_requests(&mut self) -> io::Result<()> {
        while let Some(socket) = &self.socket {
            match socket::receive(socket)? {
                Received::Nothing => return Ok(()),
                Received::Closed => self.socket = None,
                Received::Message(message, descriptors) if message == FORK_REQUEST => self.fork(descriptors),
                // A request from another version. Dropping it closes the channel, so the daemon knows that nothing was
                // started.
                Received::Message(..) => {}
            }
        }
        Ok(())
    }

    /// Forks a shim. This process always closes its copy of the channel, or the daemon would never see it close.
    fn fork(&mut self, descriptors: Vec<OwnedFd>) {
        let Some(channel) = descriptors.into_iter().next() else { return };
        let mut channel = Some(channel);
        // The shim closes its copy of the fork server's socket.
        let socket = &mut self.socket;
        let (delegated, session) = (self.delegated.as_ref(), self.session);
        let forked = sys::fork(None, || {
            *socket = None;
            let channel = channel.take().expect("the channel is taken only once");
            // A non-zero exit code makes the shim's reaper kill any remaining job processes.
            i32::from(supervisor::serve(channel, delegated, session).is_err())
        });
        match forked {
            Ok(pid) => {
                self.shims.insert(pid);
                // PIDs are reused. Cleaning up after an earlier shim with this PID would kill the new shim's cgroup.
                self.dead_shims.retain(|dead| *dead != pid);
            }
            Err(error) => {
                let report = Report::NotStarted(NotStarted::exhausted("start a process", &error));
                // If this fails, the daemon sees the channel close without a shim.
                channel.map(|channel| socket::send(channel, &encode(&report), &[]).ok());
            }
        }
    }
}
