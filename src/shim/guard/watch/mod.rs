mod starting;

use std::collections::HashSet;
use std::io;
use std::os::fd::OwnedFd;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::process::{Pid, Signal, kill_process};

use super::lifetime::{Act, Lifetime};
use super::terminating::Terminating;
use super::{Shim, Started};
use crate::clock::{BootInstant, human};
use crate::shim::killing::Killing;
use crate::shim::launch::Streams;
use crate::shim::signals;
use crate::shim::socket::{self, Received};
use crate::shim::tree::{self, Usage};
use crate::shim::wire::{Cause, Ended, Exit, Handed, NotStarted, Order, Report, ToShim, decode};

/// How long killed processes may take to die before it is said.
const UNKILLABLE_AFTER: Duration = Duration::from_secs(2);

/// How far the job's own process has come.
enum Phase {
    /// It prepares. Nothing is executed as long as it doesn't say so.
    Preparing { link: OwnedFd },
    /// It has said that it executes its program; the link closes when that is done.
    Executing { link: OwnedFd },
    /// Its program is executed.
    Running,
    /// Its program could not be executed.
    Failed(NotStarted),
}

/// The watch over one run.
pub(super) struct Watch<'a, 'd> {
    shim: &'a mut Shim<'d>,
    handed: &'a Handed,
    /// Until the program is executed, in case that it has to be tried again.
    streams: Option<Streams>,
    lifetime: Lifetime,
    phase: Phase,
    /// When one that still prepares is given up.
    prepared_by: BootInstant,
    /// Whether the job's own process went the short way.
    is_direct: bool,
    /// Why a process that prepares is killed.
    refusal: Option<NotStarted>,
    job: Pid,
    exit: Option<Exit>,
    usage: Usage,
    terminating: Option<Terminating>,
    killing: Option<Killing>,
    said_unkillable: bool,
}

/// What there is to look at.
#[derive(Clone, Copy)]
struct Ready {
    children: bool,
    daemon: bool,
    job: bool,
}

impl<'a, 'd> Watch<'a, 'd> {
    pub(super) fn new(shim: &'a mut Shim<'d>, handed: &'a Handed, streams: Streams, started: Started) -> Self {
        let request = &handed.request;
        let Started { job, link, is_direct } = started;
        Self {
            shim,
            handed,
            streams: Some(streams),
            is_direct,
            lifetime: Lifetime::new(request.deadline, request.kill_grace, request.linger()),
            phase: Phase::Preparing { link },
            prepared_by: BootInstant::now() + request.start_within,
            refusal: None,
            job,
            exit: None,
            usage: Usage::default(),
            terminating: None,
            killing: None,
            said_unkillable: false,
        }
    }

    /// Everything that can happen, until no process of the tree is left.
    pub(super) fn see_out(mut self) -> io::Result<()> {
        loop {
            let act = self.lifetime.look(BootInstant::now());
            self.act(act);
            if let Some(terminating) = &mut self.terminating {
                terminating.poll();
            }
            let ready = self.wait()?;
            if ready.daemon {
                self.hear_daemon()?;
            }
            if ready.job {
                self.hear_job();
            }
            self.give_up_if_hung();
            if ready.children {
                signals::drain(&self.shim.children);
                if self.reap()? {
                    return Ok(());
                }
            }
        }
    }

    fn act(&mut self, act: Act) {
        let prepares = matches!(self.phase, Phase::Preparing { .. });
        match act {
            Act::Nothing => {}
            // A process that prepares has nothing of the job's to end in peace.
            Act::Terminate | Act::Kill if prepares => self.refuse(NotStarted::too_late()),
            Act::Terminate => {
                if self.lifetime.exited_before_stop() {
                    self.say_left_behind();
                }
                self.terminating = Some(Terminating::start());
            }
            Act::Kill => self.kill(),
        }
    }

    /// Kills the tree, now and as long as anything of it lives.
    fn kill(&mut self) {
        self.terminating = None;
        let killing = self.killing.get_or_insert_with(Killing::new);
        if !killing.again_at().has_passed() {
            return;
        }
        if let Some(group) = &mut self.shim.group {
            group.kill();
        }
        killing.walk(&HashSet::new());
        if !self.said_unkillable && BootInstant::now().since(killing.since()) > UNKILLABLE_AFTER {
            let survivors = tree::unreaped();
            if survivors.count > 0 {
                self.said_unkillable = true;
                self.shim.report(&Report::Unkillable(survivors));
            }
        }
    }

    /// Kills a process that prepares. Whether it was faster is known when it is reaped.
    fn refuse(&mut self, why: NotStarted) {
        self.refusal.get_or_insert(why);
        self.lifetime.kill();
        self.kill();
    }

    fn give_up_if_hung(&mut self) {
        if matches!(self.phase, Phase::Preparing { .. }) && self.prepared_by.has_passed() {
            let within = human(self.handed.request.start_within);
            let message = format!(
                "cannot start the process: setup timed out after {within}; check for a hung file system or name service"
            );
            self.refuse(NotStarted { cause: Cause::Hung, message });
        }
    }

    /// Reaps who has ended; true once nobody is left and that is said.
    fn reap(&mut self) -> io::Result<bool> {
        let reaping = tree::reap()?;
        reaping.ended.iter().for_each(|ended| self.usage.add(&ended.usage));
        if let (Some(killing), false) = (&mut self.killing, reaping.ended.is_empty()) {
            killing.somebody_ended();
        }
        // Once it is reaped, its number may become a grandchild's.
        if let (None, Some(own)) = (self.exit, reaping.ended.iter().find(|ended| ended.pid == self.job)) {
            // What it said before its end comes first; then another may have its part.
            if !self.hear_job() {
                self.exit = Some(own.exit);
                self.own_process_ended(own.exit);
            }
        }
        if reaping.is_alone && self.exit.is_some() {
            self.say_end();
            return Ok(true);
        }
        if self.exit.is_some() {
            self.lifetime.main_exited(BootInstant::now());
        }
        Ok(false)
    }

    fn say_left_behind(&self) {
        let survivors = tree::survivors(&HashSet::new());
        if survivors.count > 0 {
            self.shim.report(&Report::LeftBehind(survivors));
        }
    }

    fn say_end(&mut self) {
        let not_executed = match &self.phase {
            Phase::Preparing { .. } => self.refusal.clone(),
            Phase::Failed(why) => Some(why.clone()),
            Phase::Executing { .. } | Phase::Running => None,
        };
        let last = not_executed.map_or_else(
            || {
                Report::Ended(Ended {
                    // Its own process was our child, and no child is left.
                    exit: self.exit.unwrap_or(Exit::Signal(Signal::KILL.as_raw())),
                    by_itself: self.lifetime.by_itself(),
                    cpu: self.usage.cpu,
                    memory_peak_kib: self.usage.memory_peak_kib,
                })
            },
            Report::NotStarted,
        );
        if self.lifetime.exited_before_stop() {
            self.shim.report(&Report::ExitedBeforeStop);
        }
        self.shim.report(&last);
    }

    /// Sleeps until something happens or is due.
    fn wait(&mut self) -> io::Result<Ready> {
        let give_up = match &self.phase {
            Phase::Preparing { .. } if self.refusal.is_none() => Some(self.prepared_by),
            _ => None,
        };
        let again = self.killing.as_ref().map(Killing::again_at);
        let poll_at = self.terminating.as_ref().map(Terminating::next_poll);
        self.shim.timer.set([self.lifetime.next(), give_up, again, poll_at].into_iter().flatten().min())?;
        let mut sources =
            vec![PollFd::new(&self.shim.timer, PollFlags::IN), PollFd::new(&self.shim.children, PollFlags::IN)];
        let channel = self.shim.channel.as_ref().map(|channel| {
            sources.push(PollFd::new(channel, PollFlags::IN));
            sources.len() - 1
        });
        let link = match &self.phase {
            Phase::Preparing { link } | Phase::Executing { link } => {
                sources.push(PollFd::new(link, PollFlags::IN));
                Some(sources.len() - 1)
            }
            Phase::Running | Phase::Failed(_) => None,
        };
        match poll(&mut sources, None) {
            Ok(_) | Err(rustix::io::Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
        let is_ready = |index: usize| !sources[index].revents().is_empty();
        Ok(Ready { children: is_ready(1), daemon: channel.is_some_and(is_ready), job: link.is_some_and(is_ready) })
    }

    /// Takes the daemon's orders in.
    fn hear_daemon(&mut self) -> io::Result<()> {
        while let Some(channel) = &self.shim.channel {
            let act = match socket::receive(channel) {
                Ok(Received::Message(message, _)) => match decode(&message)? {
                    ToShim::Order(order) => {
                        if let Order::Signal(signal) = order {
                            self.pass_on(signal);
                        }
                        self.lifetime.obey(order)
                    }
                    // One run at a time: the daemon knows.
                    ToShim::Spawn(_) => Act::Nothing,
                },
                Ok(Received::Nothing) => return Ok(()),
                Ok(Received::Closed) | Err(_) => {
                    self.shim.channel = None;
                    self.lifetime.daemon_gone(BootInstant::now())
                }
            };
            self.act(act);
        }
        Ok(())
    }

    /// Hands a signal to the job's own process, if that is still there.
    fn pass_on(&self, signal: i32) {
        if let (None, Some(signal)) = (self.exit, Signal::from_named_raw(signal)) {
            // Our own child, not reaped yet: the number is its own.
            kill_process(self.job, signal).ok();
        }
    }
}
