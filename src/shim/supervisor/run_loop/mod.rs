//! The shim's event loop for one run. It waits on the daemon's channel, the setup socket, `SIGCHLD` and a timer.

mod setup;

use std::collections::HashSet;
use std::io;
use std::os::fd::OwnedFd;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags};
use rustix::process::{Pid, Signal, kill_process};

use super::lifetime::{Action, Lifetime};
use super::terminating::Terminating;
use super::{MainProcess, Shim};
use crate::clock::{BootInstant, human};
use crate::shim::socket::{self, Received};
use crate::shim::sys::signals;
use crate::shim::tree::{self, KillLoop, Usage};
use crate::shim::wire::{Cause, Control, Ended, Exit, NotStarted, Report, SpawnMessage, ToShim, decode};

/// Processes that survive KILL for this long are reported.
const UNKILLABLE_AFTER: Duration = Duration::from_secs(2);

/// The progress of the main process. The first two phases hold the setup socket.
enum Phase {
    /// It is setting itself up, and has executed nothing.
    Preparing(OwnedFd),
    /// It has announced `execve`. The socket closes when the call succeeds.
    Executing(OwnedFd),
    Running,
    /// The program could not be executed.
    Failed(NotStarted),
}

impl Phase {
    fn setup_socket(&self) -> Option<&OwnedFd> {
        match self {
            Self::Preparing(socket) | Self::Executing(socket) => Some(socket),
            Self::Running | Self::Failed(_) => None,
        }
    }
}

pub(super) struct RunLoop<'a, 'd> {
    shim: &'a mut Shim<'d>,
    spawn: &'a SpawnMessage,
    pub(super) lifetime: Lifetime,
    phase: Phase,
    setup_deadline: BootInstant,
    /// Why setup was aborted or failed.
    setup_failure: Option<NotStarted>,
    main_pid: Pid,
    exit: Option<Exit>,
    usage: Usage,
    terminating: Option<Terminating>,
    kill_loop: Option<KillLoop>,
    has_reported_unkillable: bool,
}

/// Which event sources are ready.
#[derive(Clone, Copy)]
struct Ready {
    sigchld: bool,
    daemon: bool,
    setup: bool,
}

impl<'a, 'd> RunLoop<'a, 'd> {
    pub(super) fn new(shim: &'a mut Shim<'d>, spawn: &'a SpawnMessage, process: MainProcess) -> Self {
        let request = &spawn.request;
        let MainProcess { pid, setup_socket } = process;
        Self {
            shim,
            spawn,
            lifetime: Lifetime::new(request.deadline, request.kill_grace, request.linger()),
            phase: Phase::Preparing(setup_socket),
            setup_deadline: BootInstant::now() + request.start_within,
            setup_failure: None,
            main_pid: pid,
            exit: None,
            usage: Usage::default(),
            terminating: None,
            kill_loop: None,
            has_reported_unkillable: false,
        }
    }

    /// Handles events until no process of the tree is left.
    pub(super) fn run(mut self) -> io::Result<(Result<Ended, NotStarted>, Lifetime)> {
        loop {
            let action = self.lifetime.advance(BootInstant::now());
            self.perform(action);
            if let Some(terminating) = &mut self.terminating {
                terminating.poll();
            }
            let ready = self.wait()?;
            if ready.daemon {
                self.handle_control_messages()?;
            }
            if ready.setup {
                self.handle_setup_messages();
            }
            self.abort_setup_if_hung();
            if ready.sigchld {
                signals::drain(&self.shim.sigchld);
                if self.reap()? {
                    return Ok((self.outcome(), self.lifetime));
                }
            }
        }
    }

    fn perform(&mut self, action: Action) {
        let is_preparing = matches!(self.phase, Phase::Preparing(_));
        match action {
            Action::Nothing => {}
            // The job's program has not started, so it needs no grace period.
            Action::Terminate | Action::Kill if is_preparing => self.abort_setup(NotStarted::too_late()),
            Action::Terminate => {
                if self.lifetime.exited_before_stop() {
                    self.report_left_behind();
                }
                self.terminating = Some(Terminating::start());
            }
            Action::Kill => {
                let is_first_signal = self.terminating.is_none() && self.kill_loop.is_none();
                if is_first_signal && self.lifetime.exited_before_stop() {
                    self.report_left_behind();
                }
                self.kill();
            }
        }
    }

    /// Makes a kill pass if one is due.
    fn kill(&mut self) {
        self.terminating = None;
        let kill_loop = self.kill_loop.get_or_insert_with(KillLoop::new);
        if !kill_loop.next_pass_at().has_passed() {
            return;
        }
        if let Some(cgroup) = &mut self.shim.cgroup {
            cgroup.kill();
        }
        kill_loop.kill_all_except(&HashSet::new());
        if !self.has_reported_unkillable && BootInstant::now().since(kill_loop.started_at()) > UNKILLABLE_AFTER {
            let survivors = tree::unreaped();
            if survivors.count > 0 {
                self.has_reported_unkillable = true;
                self.shim.report(&Report::Unkillable(survivors));
            }
        }
    }

    /// Kills the main process during setup. Whether it executed its program first is known once it has been reaped.
    fn abort_setup(&mut self, failure: NotStarted) {
        self.setup_failure.get_or_insert(failure);
        self.lifetime.kill();
        self.kill();
    }

    fn abort_setup_if_hung(&mut self) {
        if matches!(self.phase, Phase::Preparing(_)) && self.setup_deadline.has_passed() {
            let within = human(self.spawn.request.start_within);
            let message = format!(
                "cannot start the process: setup timed out after {within}; check for a hung file system or name service"
            );
            self.abort_setup(NotStarted { cause: Cause::Hung, message });
        }
    }

    /// Reaps exited children. Returns true once none is left.
    fn reap(&mut self) -> io::Result<bool> {
        let reaped = tree::reap()?;
        reaped.ended.iter().for_each(|ended| self.usage.add(&ended.usage));
        if let (Some(kill_loop), false) = (&mut self.kill_loop, reaped.ended.is_empty()) {
            kill_loop.on_process_exit();
        }
        // Match only once: after the main process has been reaped, a descendant may reuse its PID.
        if let (None, Some(main)) = (self.exit, reaped.ended.iter().find(|ended| ended.pid == self.main_pid)) {
            // Its last messages show whether it has executed its program.
            self.handle_setup_messages();
            self.exit = Some(main.exit);
            self.on_main_exit(main.exit);
        }
        if reaped.no_children_left && self.exit.is_some() {
            return Ok(true);
        }
        if self.exit.is_some() {
            self.lifetime.main_exited(BootInstant::now());
        }
        Ok(false)
    }

    fn report_left_behind(&self) {
        // The main process of a job leads its session.
        let survivors = tree::survivors(&HashSet::new(), Some(self.main_pid));
        if survivors.count > 0 {
            self.shim.report(&Report::LeftBehind(survivors));
        }
    }

    fn outcome(&self) -> Result<Ended, NotStarted> {
        match (&self.phase, &self.setup_failure) {
            (Phase::Preparing(_), Some(failure)) | (Phase::Failed(failure), _) => Err(failure.clone()),
            _ => Ok(Ended {
                // The main process was a child of the shim and no child is left, so `exit` is set.
                exit: self.exit.unwrap_or(Exit::Signal(Signal::KILL.as_raw())),
                by_itself: self.lifetime.stop_cause(),
                cpu: self.usage.cpu,
                memory_peak_kib: self.usage.memory_peak_kib,
            }),
        }
    }

    /// Blocks until an event source is ready or a timer is due.
    fn wait(&mut self) -> io::Result<Ready> {
        let setup_timeout = match &self.phase {
            Phase::Preparing(_) if self.setup_failure.is_none() => Some(self.setup_deadline),
            _ => None,
        };
        let kill_at = self.kill_loop.as_ref().map(KillLoop::next_pass_at);
        let poll_at = self.terminating.as_ref().map(Terminating::next_poll);
        self.shim.timer.set([self.lifetime.next_due(), setup_timeout, kill_at, poll_at].into_iter().flatten().min())?;
        let mut sources =
            vec![PollFd::new(&self.shim.timer, PollFlags::IN), PollFd::new(&self.shim.sigchld, PollFlags::IN)];
        let [channel, setup] = [self.shim.channel.as_ref(), self.phase.setup_socket()].map(|source| {
            sources.push(PollFd::new(source?, PollFlags::IN));
            Some(sources.len() - 1)
        });
        socket::wait_any(&mut sources, None)?;
        let is_ready = |index: usize| !sources[index].revents().is_empty();
        Ok(Ready { sigchld: is_ready(1), daemon: channel.is_some_and(is_ready), setup: setup.is_some_and(is_ready) })
    }

    fn handle_control_messages(&mut self) -> io::Result<()> {
        while let Some(channel) = &self.shim.channel {
            let action = match socket::receive(channel) {
                Ok(Received::Message(message, _)) => match decode(&message)? {
                    ToShim::Control(control) => {
                        if let Control::Signal(signal) = control {
                            self.forward_signal(signal);
                        }
                        self.lifetime.apply(control)
                    }
                    // The daemon never sends this during a run.
                    ToShim::Spawn(_) => Action::Nothing,
                },
                Ok(Received::Nothing) => return Ok(()),
                Ok(Received::Closed) | Err(_) => {
                    self.shim.channel = None;
                    self.lifetime.daemon_gone(BootInstant::now())
                }
            };
            self.perform(action);
        }
        Ok(())
    }

    /// Sends a signal to the main process, unless it has been reaped or is `on_stop`.
    fn forward_signal(&self, signal: i32) {
        if let (None, Some(signal), false) = (self.exit, Signal::from_named_raw(signal), self.lifetime.is_fixed) {
            // The PID cannot have been reused, because this child has not been reaped.
            kill_process(self.main_pid, signal).ok();
        }
    }
}
