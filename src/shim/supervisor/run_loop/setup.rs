//! Follows the main process from its creation until it has executed its program.

use std::io;

use super::{Action, Phase, RunLoop};
use crate::clock::BootInstant;
use crate::shim::socket::{self, Received};
use crate::shim::wire::setup::{EXECUTING, GO, READY, VARIABLES};
use crate::shim::wire::{Cause, Exit, NotStarted, Report, decode};
use crate::trigger::TerminationSignal;

impl RunLoop<'_, '_> {
    pub(super) fn on_main_exit(&mut self, exit: Exit) {
        if matches!(self.phase, Phase::Preparing(_)) {
            let status = match exit {
                Exit::Code(code) => format!("exit code {code}"),
                Exit::Signal(signal) => TerminationSignal(signal).to_string(),
            };
            let message = format!(
                "cannot start the process: it ended during setup with {status}; check whether the job's `limits` are \
                 too low"
            );
            self.setup_failure.get_or_insert(NotStarted { cause: Cause::Job, message });
        } else {
            // It may have been killed just before `execve`, but must be assumed to have run.
            self.mark_running();
        }
    }

    fn mark_running(&mut self) {
        if matches!(self.phase, Phase::Executing(_)) {
            self.phase = Phase::Running;
            self.shim.report(&Report::Started { pid: self.main_pid.as_raw_pid() });
        }
    }

    /// Handles the messages on the setup socket.
    pub(super) fn handle_setup_messages(&mut self) {
        while let Some(setup_socket) = self.phase.setup_socket() {
            match socket::receive(setup_socket) {
                Ok(Received::Nothing) => return,
                Ok(Received::Message(message, _)) if message == VARIABLES => self.shim.pass_on_variables(),
                Ok(Received::Message(message, _)) if message == READY => self.approve_or_abort(),
                Ok(Received::Message(message, _)) if message == EXECUTING => self.mark_executing(),
                Ok(Received::Message(message, _)) => {
                    let garbled = |error: io::Error| NotStarted { cause: Cause::Job, message: error.to_string() };
                    self.phase = Phase::Failed(decode(&message).unwrap_or_else(garbled));
                }
                // If the process was still preparing, its exit status will explain the failure.
                Ok(Received::Closed) | Err(_) => {
                    self.mark_running();
                    return;
                }
            }
        }
    }

    fn mark_executing(&mut self) {
        let phase = std::mem::replace(&mut self.phase, Phase::Running);
        self.phase = match phase {
            Phase::Preparing(setup_socket) => Phase::Executing(setup_socket),
            other => other,
        };
    }

    /// A control message may have arrived during setup. Applies it, then allows or aborts the start.
    fn approve_or_abort(&mut self) {
        let handled = self.handle_control_messages();
        let is_stopping = handled.is_err()
            || self.lifetime.advance(BootInstant::now()) != Action::Nothing
            || self.lifetime.is_stopping();
        match &self.phase {
            _ if is_stopping => self.abort_setup(NotStarted::too_late()),
            // If the process is gone, reaping will detect that.
            Phase::Preparing(setup_socket) => socket::send(setup_socket, GO, &[]).ok().unwrap_or_default(),
            _ => {}
        }
    }
}
