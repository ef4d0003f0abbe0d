//! The job's own process, from its start until its program is executed.

use std::io;

use super::{Act, Phase, Watch};
use crate::clock::BootInstant;
use crate::shim::guard::Started;
use crate::shim::launch::{AGAIN, EXECUTING, GO, READY};
use crate::shim::socket::{self, Received};
use crate::shim::wire::{Cause, Exit, NotStarted, Report, decode};

impl Watch<'_, '_> {
    pub(super) fn own_process_ended(&mut self, exit: Exit) {
        if matches!(self.phase, Phase::Preparing { .. }) {
            let how = match exit {
                Exit::Code(code) => format!("exit code {code}"),
                Exit::Signal(signal) => format!("signal {signal}"),
            };
            let message = format!(
                "cannot start the process: it ended during setup with {how}; check whether the job's `limits` are too \
                 low"
            );
            self.refusal.get_or_insert(NotStarted { cause: Cause::Job, message });
        } else {
            // Nobody knows whether its program was executed before it was killed.
            self.executed();
        }
    }

    fn executed(&mut self) {
        if matches!(self.phase, Phase::Executing { .. }) {
            self.phase = Phase::Running;
            self.streams = None;
            self.shim.report(&Report::Started { pid: self.job.as_raw_nonzero().get() });
        }
    }

    /// Takes in what the job's process says before it becomes its program; true if another has taken its place.
    pub(super) fn hear_job(&mut self) -> bool {
        loop {
            let link = match &self.phase {
                Phase::Preparing { link } | Phase::Executing { link } => link,
                Phase::Running | Phase::Failed(_) => return false,
            };
            match socket::receive(link) {
                Ok(Received::Nothing) => return false,
                Ok(Received::Message(message, _)) if message == AGAIN && self.is_direct => {
                    if self.start_again() {
                        return true;
                    }
                }
                Ok(Received::Message(message, _)) if message == READY => self.let_go(),
                Ok(Received::Message(message, _)) if message == EXECUTING => self.executing(),
                Ok(Received::Message(message, _)) => {
                    let garbled = |error: io::Error| NotStarted { cause: Cause::Job, message: error.to_string() };
                    self.phase = Phase::Failed(decode(&message).unwrap_or_else(garbled));
                }
                // Of one that prepared, more is known when it is reaped.
                Ok(Received::Closed) | Err(_) => {
                    self.executed();
                    return false;
                }
            }
        }
    }

    /// The job's own process has executed nothing in the short way, and goes: another one goes the long way.
    /// False if there is none.
    fn start_again(&mut self) -> bool {
        self.is_direct = false;
        if let Some(why) = self.refusal.take().or_else(|| self.lifetime.is_over().then(NotStarted::too_late)) {
            self.phase = Phase::Failed(why);
            return false;
        }
        let Some(streams) = &self.streams else { return false };
        match self.shim.fork(self.handed, streams) {
            Ok(Started { job, link, .. }) => {
                self.job = job;
                self.phase = Phase::Preparing { link };
                true
            }
            Err(why) => {
                self.phase = Phase::Failed(why);
                false
            }
        }
    }

    fn executing(&mut self) {
        let phase = std::mem::replace(&mut self.phase, Phase::Running);
        self.phase = match phase {
            Phase::Preparing { link } => Phase::Executing { link },
            other => other,
        };
    }

    /// The daemon has ordered something while the process prepared: the last look before its program is executed is
    /// ours.
    fn let_go(&mut self) {
        let heard = self.hear_daemon();
        let is_over =
            heard.is_err() || self.lifetime.look(BootInstant::now()) != Act::Nothing || self.lifetime.is_over();
        match &self.phase {
            _ if is_over => self.refuse(NotStarted::too_late()),
            // If it is gone, that is heard of when it is reaped.
            Phase::Preparing { link } => socket::send(link, GO, &[]).ok().unwrap_or_default(),
            _ => {}
        }
    }
}
