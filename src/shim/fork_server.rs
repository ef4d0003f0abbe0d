//! The fork server: a process with one thread, executed once at the daemon's start, that forks shims. It is
//! small, so that a fork costs little, and knows nothing of runs: a shim hears over its own channel what it is to
//! do.
//!
//! It is the subreaper of its shims: one that ends in any other way than seeing its tree to the end leaves
//! that tree to the fork server, which kills it. When the daemon is gone it stays until all shims are.

use std::collections::HashSet;
use std::io;
use std::os::fd::OwnedFd;

use nix::sys::signalfd::SignalFd;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::fs::Timespec;
use rustix::process::{Pid, Signal, getpid, kill_process};

use super::cgroup::Delegated;
use super::executable::Session;
use super::fork::fork;
use super::guard;
use super::killing::Killing;
use super::socket::{self, Received};
use super::wire::{Exit, NotStarted, Report, encode};
use super::{signals, tree};

/// What the daemon sends with a shim's end of its channel.
pub(super) const FORK: &[u8] = b"fork 1";

struct ForkServer {
    /// `None` once the daemon is gone.
    socket: Option<OwnedFd>,
    /// Where its shims are.
    session: Session,
    children: SignalFd,
    shims: HashSet<Pid>,
    delegated: Option<Delegated>,
    /// Shims that may have left processes, which are ours to kill.
    orphans_of: Vec<Pid>,
    /// While there may be any.
    killing: Option<Killing>,
}

/// The whole life of the fork server. `socket` leads to the daemon.
pub(super) fn main(socket: OwnedFd, session: Session) -> io::Result<()> {
    // An error means that the kernel has no name for it.
    rustix::thread::set_name(c"cronlatch-fork").ok();
    let children = signals::block_all_but_children()?;
    signals::reset()?;
    rustix::process::set_child_subreaper(Some(getpid()))?;
    let mut server = ForkServer {
        socket: Some(socket),
        session,
        children,
        shims: HashSet::new(),
        delegated: Delegated::find(),
        orphans_of: Vec::new(),
        killing: None,
    };
    server.serve()
}

impl ForkServer {
    fn serve(&mut self) -> io::Result<()> {
        loop {
            self.wait()?;
            signals::drain(&self.children);
            let is_alone = self.reap()?;
            self.kill_orphans();
            self.hear_daemon()?;
            // It may have asked for one more before it went.
            if self.socket.is_none() && is_alone && self.shims.is_empty() {
                return Ok(());
            }
        }
    }

    fn wait(&self) -> io::Result<()> {
        let mut sources = vec![PollFd::new(&self.children, PollFlags::IN)];
        sources.extend(self.socket.iter().map(|socket| PollFd::new(socket, PollFlags::IN)));
        // They stand still while the machine sleeps, and so do orphans.
        let timeout = self.killing.as_ref().map(|killing| killing.again_at().remaining());
        let timeout = timeout.map(|timeout| Timespec {
            tv_sec: timeout.as_secs().try_into().unwrap_or(1),
            tv_nsec: timeout.subsec_nanos().into(),
        });
        match poll(&mut sources, timeout.as_ref()) {
            Ok(_) | Err(rustix::io::Errno::INTR) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Reaps who has ended; whether no child is left.
    fn reap(&mut self) -> io::Result<bool> {
        let reaping = tree::reap()?;
        for ended in &reaping.ended {
            if self.shims.remove(&ended.pid) && ended.exit != Exit::Code(0) {
                self.orphans_of.push(ended.pid);
                self.killing.get_or_insert_with(Killing::new);
            }
        }
        if let (Some(killing), false) = (&mut self.killing, reaping.ended.is_empty()) {
            killing.somebody_ended();
        }
        self.let_go_on(&reaping.stopped);
        if self.killing.is_some() && (reaping.is_alone || tree::is_alone_but_for(&self.shims)) {
            self.clear_groups();
            self.orphans_of.clear();
            self.killing = None;
        }
        Ok(reaping.is_alone)
    }

    fn kill_orphans(&mut self) {
        if self.killing.as_ref().is_some_and(|killing| killing.again_at().has_passed()) {
            self.clear_groups();
            if let Some(killing) = &mut self.killing {
                killing.walk(&self.shims);
            }
        }
    }

    fn clear_groups(&self) {
        if let Some(delegated) = &self.delegated {
            self.orphans_of.iter().for_each(|shim| delegated.clear(*shim));
        }
    }

    /// A stopped shim sees neither orders nor its deadline, nor the end of its job.
    fn let_go_on(&self, stopped: &[Pid]) {
        for shim in stopped.iter().filter(|pid| self.shims.contains(pid)) {
            // Our own child, not reaped yet: the number is its own.
            kill_process(*shim, Signal::CONT).ok();
        }
    }

    fn hear_daemon(&mut self) -> io::Result<()> {
        while let Some(socket) = &self.socket {
            match socket::receive(socket)? {
                Received::Nothing => return Ok(()),
                Received::Closed => self.socket = None,
                Received::Message(message, descriptors) if message == FORK => self.fork(descriptors),
                // Of another version: its channel closes, which the daemon takes for a start that never was.
                Received::Message(..) => {}
            }
        }
        Ok(())
    }

    /// Forks a shim. Its channel is closed here in any case, or nobody would ever see its end.
    fn fork(&mut self, descriptors: Vec<OwnedFd>) {
        let Some(channel) = descriptors.into_iter().next() else { return };
        let mut channel = Some(channel);
        // Nor does a shim keep what is the fork server's.
        let socket = &mut self.socket;
        let (delegated, session) = (self.delegated.as_ref(), self.session);
        let forked = fork(None, || {
            *socket = None;
            guard::main(channel.take().expect("the channel is taken only once"), delegated, session)
        });
        match forked {
            Ok(pid) => {
                self.shims.insert(pid);
                // Numbers come again: what an earlier shim of this one has left must not cost this one its runs.
                self.orphans_of.retain(|gone| *gone != pid);
            }
            Err(error) => {
                let why = Report::NotStarted(NotStarted::exhausted("start a process", &error));
                // A daemon that doesn't hear it sees the channel close without a shim.
                channel.map(|channel| socket::send(channel, &encode(&why), &[]).ok());
            }
        }
    }
}
