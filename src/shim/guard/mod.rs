//! The shim itself: a process with one thread between the daemon and one job.
//!
//! It is the subreaper of the job's whole tree, has a channel of its own to the daemon, and knows the
//! deadline. It ends when no process of the tree is left, and says so; as long as it lives, the tree may
//! live. Whatever happens to daemon and fork server, it acts by itself: TERM `kill_grace` before the deadline or
//! when the channel closes, KILL at the deadline at the latest. Its clock is `CLOCK_BOOTTIME`, which goes
//! on while the machine sleeps.

mod lifetime;
mod terminating;
mod watch;

use std::io;
use std::mem::ManuallyDrop;
use std::os::fd::{AsFd, OwnedFd};

use nix::sys::signalfd::SignalFd;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::process::{Pid, PidfdFlags, getpid, pidfd_open};

use super::cgroup::{Delegated, RunGroup};
use super::executable::Session;
use super::fork::fork;
use super::launch::{self, Plan, Streams};
use super::share::{Stack, share};
use super::signals;
use super::socket::{self, Received};
use super::wire::{self, Handed, NotStarted, Report, ToShim, decode, encode};
use crate::clock::Timer;
use watch::Watch;

/// The whole life of a shim. Its exit code is 0 if it has seen all of its trees to their ends; with any other,
/// its reaper has to.
pub(super) fn main(channel: OwnedFd, delegated: Option<&Delegated>, session: Session) -> i32 {
    match serve(channel, delegated, session) {
        Ok(()) => 0,
        Err(_) => 1,
    }
}

/// One run after the other, until the daemon closes the channel: a shim that has seen a tree to its end is as good
/// as a new one, and forking one costs half of a short run (measured).
fn serve(channel: OwnedFd, delegated: Option<&Delegated>, session: Session) -> io::Result<()> {
    // An error means that the kernel has no name for it.
    rustix::thread::set_name(c"cronlatch-shim").ok();
    match session {
        Session::Own => drop(rustix::process::setsid()?),
        // What the terminal says to whoever is in its foreground is not for a guard.
        Session::Callers => rustix::process::setpgid(None, None)?,
    }
    let children = signals::block_all_but_children()?;
    let timer = Timer::new()?;
    rustix::process::set_child_subreaper(Some(getpid()))?;
    let itself = pidfd_open(getpid(), PidfdFlags::empty())?;
    // What a daemon has not heard of does nothing: it may have given the start up by now, or taken it for one that
    // never was.
    let ready = Report::Ready { pid: getpid().as_raw_nonzero().get() };
    socket::send(&channel, &encode(&ready), &[itself.as_fd()])?;
    drop(itself);
    let mut shim = Shim { channel: Some(channel), children, timer, delegated, group: None, stack: None };
    while let Some(open) = &shim.channel {
        match socket::receive(open)? {
            Received::Nothing => wait_for(open)?,
            Received::Closed => return Ok(()),
            Received::Message(message, descriptors) => match decode(&message)? {
                ToShim::Spawn(handed) => shim.run(handed, descriptors)?,
                // Ordered for a run that has ended meanwhile.
                ToShim::Order(_) => {}
            },
        }
    }
    Ok(())
}

/// A job's own process, on its way to its program.
struct Started {
    job: Pid,
    /// Closes when its program is executed.
    link: OwnedFd,
    /// Whether it goes the short way, and may ask for the long one.
    is_direct: bool,
}

/// What outlives a run.
struct Shim<'a> {
    /// `None` once the daemon is gone.
    channel: Option<OwnedFd>,
    children: SignalFd,
    timer: Timer,
    delegated: Option<&'a Delegated>,
    /// Where the processes of its runs are, where there are cgroups.
    group: Option<RunGroup>,
    /// Where its runs' own processes begin, once one has needed it.
    stack: Option<Stack>,
}

impl Shim<'_> {
    /// One run, from its request to the end of its tree.
    fn run(&mut self, handed: Option<Box<Handed>>, descriptors: Vec<OwnedFd>) -> io::Result<()> {
        let mut descriptors = descriptors.into_iter();
        let mut next =
            || descriptors.next().ok_or_else(|| io::Error::other("the request is missing a file descriptor"));
        let handed = match handed {
            Some(handed) => *handed,
            None => wire::read(next()?)?,
        };
        let _kept = if handed.keeps { Some(next()?) } else { None };
        // Held so that a daemon that dies does not break the pipes. SIGPIPE would end a script's current command before
        // TERM reaches its shell, which would then run the next one.
        let _read_ends = if handed.private_pipes { Some((next()?, next()?)) } else { None };
        let (stdout, stderr) = (next()?, next()?);
        let streams = Streams { stdin: next().ok(), stdout, stderr };
        self.prepare_group();
        // Left in place unless its reader is surely gone.
        let mut plan = ManuallyDrop::new(None);
        match self.start(&handed, &streams, &mut plan) {
            Ok(started) => Watch::new(self, &handed, streams, started).see_out()?,
            Err(why) => self.report(&Report::NotStarted(why)),
        }
        drop(ManuallyDrop::into_inner(plan));
        Ok(())
    }

    /// Without a group the tree is killed by walking it.
    fn prepare_group(&mut self) {
        if !self.group.as_ref().is_some_and(RunGroup::is_fresh) {
            // Removed before its name is used again.
            self.group = None;
            self.group = self.delegated.and_then(|delegated| delegated.make(getpid()).ok());
        }
    }

    /// Starts the job's process: in the short way, by a plan that has to stay until that has executed its program or is
    /// reaped, or else in the long one.
    fn start(
        &mut self,
        handed: &Handed,
        streams: &Streams,
        plan: &mut Option<Box<Plan>>,
    ) -> Result<Started, NotStarted> {
        if handed.request.deadline.has_passed() {
            return Err(NotStarted::too_late());
        }
        match self.share(handed, streams, plan) {
            Some(started) => Ok(started),
            None => self.fork(handed, streams),
        }
    }

    fn share(&mut self, handed: &Handed, streams: &Streams, plan: &mut Option<Box<Plan>>) -> Option<Started> {
        let (link, theirs) = socket::pair().ok()?;
        let plan = plan.insert(Box::new(Plan::of(handed, streams, &theirs, self.channel.as_ref()?)?));
        let stack = match &mut self.stack {
            Some(stack) => stack,
            none => none.insert(Stack::new().ok()?),
        };
        let group = self.group.as_ref().map(AsFd::as_fd);
        // SAFETY: the plan stays in its box, which is not dropped before the tree is gone, and so does the stack, which
        // is one tree's at a time.
        #[expect(unsafe_code, reason = "the child has this process's memory")]
        let job = unsafe { share(group, stack, plan.as_ref()) };
        Some(Started { job: job.ok()?, link, is_direct: true })
    }

    fn fork(&self, handed: &Handed, streams: &Streams) -> Result<Started, NotStarted> {
        let forked = socket::pair().and_then(|(link, theirs)| {
            // The child's copies of everything that is only ours are closed on exec.
            let group = self.group.as_ref().map(AsFd::as_fd);
            let job = fork(group, || launch::main(handed, streams, theirs, self.channel.as_ref()))?;
            Ok(Started { job, link, is_direct: false })
        });
        forked.map_err(|error| NotStarted::exhausted("start a process", &error))
    }

    /// Says something to the daemon. One that doesn't read has been told enough; one that is gone is noticed
    /// where it is listened to.
    fn report(&self, report: &Report) {
        if let Some(channel) = &self.channel {
            socket::send(channel, &encode(report), &[]).ok();
        }
    }
}

fn wait_for(channel: &OwnedFd) -> io::Result<()> {
    match poll(&mut [PollFd::new(channel, PollFlags::IN)], None) {
        Ok(_) | Err(rustix::io::Errno::INTR) => Ok(()),
        Err(error) => Err(error.into()),
    }
}
