use rustix::process::Pid;
use serde::{Deserialize, Serialize};
use tokio::net::unix::pipe;

use super::descriptors::{Descriptors, Number};
use super::link::Link;
use super::pool::Pool;
use super::server::ServerSocket;
use super::wire::{Ended, Order, Report, Survivors};
use crate::clock::BootInstant;

/// A job's process and its whole tree, as the daemon has them. Dropped before it has ended, the tree is
/// killed.
#[derive(Debug)]
pub struct Child {
    pub(super) shim: Shim,
    pub(super) pid: Pid,
    pub(super) output: Option<Output>,
    pub(super) input: Option<pipe::Sender>,
    pub(super) exited_before_stop: bool,
}

/// A shim at work, until it is free for the next run.
#[derive(Debug)]
pub(super) struct Shim {
    /// `None` once it is given back, or gone.
    pub(super) link: Option<Link>,
    /// `None` if it is of a program before this one: then it takes no other run.
    pub(super) server: Option<ServerSocket>,
    pub(super) pool: Pool,
}

/// A child on its way to the program that comes after this one.
#[derive(Debug, Serialize, Deserialize)]
pub struct CarriedChild {
    pid: i32,
    shim: i32,
    channel: Number,
}

/// Where the job's output comes from.
#[derive(Debug)]
pub struct Output {
    /// Its standard output.
    pub stdout: pipe::Receiver,
    /// Its standard error.
    pub stderr: pipe::Receiver,
}

/// What happens to a child.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChildEvent {
    /// Processes outlived the main process and its linger time. They are sent TERM.
    LeftBehind(Survivors),
    /// Killed processes don't die. Their tree is not gone until [`ChildEvent::Ended`].
    Unkillable(Survivors),
    /// No process of its tree is left.
    Ended(Ended),
    /// Its shim is gone without a word; whatever is left of the tree is killed by the fork server, or
    /// the daemon if that is gone, and nobody says when that is done.
    Vanished,
}

impl Child {
    /// The number of the job's own process, to be shown: it is never signalled by it.
    pub fn pid(&self) -> i32 {
        self.pid.as_raw_nonzero().get()
    }

    /// The output, to be taken once; none of what has the streams of its caller.
    pub fn take_output(&mut self) -> Option<Output> {
        self.output.take()
    }

    /// The standard input of a [`Program::WriteFiles`](super::Program::WriteFiles), to be taken once.
    pub fn take_input(&mut self) -> Option<pipe::Sender> {
        self.input.take()
    }

    /// Waits for what happens next. After [`ChildEvent::Ended`] or [`ChildEvent::Vanished`] it is over, and
    /// this answers [`ChildEvent::Vanished`].
    ///
    /// # Cancel safety
    /// Safe: an event is taken or it is not.
    pub async fn next(&mut self) -> ChildEvent {
        loop {
            let Some(link) = &mut self.shim.link else { return ChildEvent::Vanished };
            let event = match link.next().await {
                Ok(Some(Report::LeftBehind(survivors))) => ChildEvent::LeftBehind(survivors),
                Ok(Some(Report::Unkillable(survivors))) => ChildEvent::Unkillable(survivors),
                Ok(Some(Report::ExitedBeforeStop)) => {
                    self.exited_before_stop = true;
                    continue;
                }
                Ok(Some(Report::Ended(ended))) => {
                    self.shim.give_back();
                    ChildEvent::Ended(ended)
                }
                Ok(None) | Err(_) => {
                    // If it is there after all, its channel is all that failed.
                    self.shim.order(Order::Kill);
                    self.shim.link = None;
                    ChildEvent::Vanished
                }
                // Said before the child was handed out.
                Ok(Some(Report::Ready { .. } | Report::Started { .. } | Report::NotStarted(_))) => continue,
            };
            return event;
        }
    }

    /// After [`ChildEvent::Ended`]: whether a stop, if there was one, affected only leftover processes. The exit status
    /// of the main process then decides the result.
    pub(crate) fn exited_before_stop(&self) -> bool {
        self.exited_before_stop
    }

    /// Tells the whole tree to end: TERM now, and CONT for those that are stopped; KILL at `kill_at`, or at
    /// the deadline if that comes first.
    pub fn terminate(&self, kill_at: BootInstant) {
        self.shim.order(Order::Terminate(kill_at));
    }

    /// Kills the whole tree.
    pub fn kill(&self) {
        self.shim.order(Order::Kill);
    }

    /// Sends a signal to the job's main process only, as `kill PID` would. After HUP, INT, QUIT or TERM,
    /// leftover processes get no linger time.
    pub fn signal(&self, signal: i32) {
        self.shim.order(Order::Signal(signal));
    }

    /// Moves the deadline. It only rises, and not once killing began.
    pub fn move_deadline(&self, to: BootInstant) {
        self.shim.order(Order::Deadline(to));
    }

    /// Kills a shim that does not do its work, because somebody has stopped it; the fork server kills
    /// what it leaves.
    pub fn kill_shim(&self) {
        self.shim.kill();
    }

    /// Leaves it to the program that comes after this one: nothing of its tree notices. What it has said and nobody
    /// has heard is still to be heard there. `None` if its shim is gone.
    pub fn leave(mut self, to: &mut Descriptors) -> Option<CarriedChild> {
        let (channel, shim) = self.shim.link.take()?.leave()?;
        let [pid, shim] = [self.pid, shim].map(|pid| pid.as_raw_nonzero().get());
        Some(CarriedChild { pid, shim, channel: to.keep(channel) })
    }

    /// Closes the channel as the end of the daemon would: the shim acts by itself from now on.
    pub fn close_channel(mut self) {
        self.shim.link = None;
    }
}

impl CarriedChild {
    /// The numbers of its own process and of its shim.
    pub(super) fn pids(&self) -> Option<[Pid; 2]> {
        Some([Pid::from_raw(self.pid)?, Pid::from_raw(self.shim)?])
    }

    /// Its channel.
    pub(super) fn channel(&self) -> Number {
        self.channel
    }
}

impl Shim {
    fn order(&self, order: Order) {
        if let Some(link) = &self.link {
            link.order(order);
        }
    }

    pub(super) fn kill(&self) {
        if let Some(link) = &self.link {
            link.kill_shim();
        }
    }

    /// It is let go, or, if it has nothing to do any more, gets the next run.
    pub(super) fn give_back(&mut self) {
        if let (Some(link), Some(server)) = (self.link.take_if(|link| link.is_free()), &self.server) {
            self.pool.give_back(link, server.clone());
        }
    }
}

impl Drop for Shim {
    fn drop(&mut self) {
        self.order(Order::Kill);
    }
}
