//! The daemon's handle to a running job.

use rustix::process::Pid;
use serde::{Deserialize, Serialize};
use tokio::net::unix::pipe;

use super::channel::ShimChannel;
use super::monitor::ServerSocket;
use super::pool::ShimPool;
use crate::clock::BootInstant;
use crate::shim::wire::{Control, Ended, Report, Survivors};
use crate::shim::{ChildVariables, DescriptorNumber, Descriptors, Remarks, StopReason};

/// A job's main process and all its descendants. Dropping it before the run has ended kills them.
#[derive(Debug)]
pub struct Child {
    pub(super) shim: ShimHandle,
    pub(super) pid: Pid,
    pub(super) output: Option<Output>,
    pub(super) input: Option<pipe::Sender>,
    exited_before_stop: bool,
    /// The processes that were stopped after the main process had exited.
    pub(crate) left_behind: Option<Survivors>,
    /// Complete after [`ChildEvent::Ended`].
    pub(crate) remarks: Remarks,
}

/// A shim that is assigned to a run.
#[derive(Debug)]
pub(super) struct ShimHandle {
    /// `None` once the shim is back in the pool, or gone.
    pub(super) channel: Option<ShimChannel>,
    /// `None` if the shim was inherited in an upgrade, in which case it is not reused.
    pub(super) server: Option<ServerSocket>,
    pub(super) pool: ShimPool,
    #[cfg(test)]
    pub(super) stand_in: Option<super::test_support::Process>,
}

/// The state of a [`Child`] that is passed on during an upgrade.
#[derive(Debug, Serialize, Deserialize)]
pub struct ChildSnapshot {
    pub(super) pid: i32,
    pub(super) shim: i32,
    pub(super) channel: DescriptorNumber,
    pub(super) left_behind: Option<Survivors>,
    pub(super) on_stop_memfd: Option<DescriptorNumber>,
}

/// The read ends of a job's output pipes.
#[derive(Debug)]
pub struct Output {
    /// Standard output.
    pub stdout: pipe::Receiver,
    /// Standard error.
    pub stderr: pipe::Receiver,
}

/// An event in the life of a [`Child`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChildEvent {
    /// Processes outlived the main process and its linger time. They are sent TERM.
    LeftBehind(Survivors),
    /// Processes have survived KILL. The run continues until [`ChildEvent::Ended`].
    Unkillable(Survivors),
    /// No process of the tree is left.
    Ended(Ended),
    /// The shim died without a final report. The fork server, or the daemon if that is gone too, kills the remaining
    /// processes. No event reports when that is complete.
    Vanished,
}

impl Child {
    pub(super) fn new(shim: ShimHandle, pid: Pid, output: Option<Output>, input: Option<pipe::Sender>) -> Self {
        Self { shim, pid, output, input, exited_before_stop: false, left_behind: None, remarks: Remarks::default() }
    }

    /// Returns the PID of the main process, for display only. Signals are sent through the shim.
    pub fn pid(&self) -> i32 {
        self.pid.as_raw_pid()
    }

    /// Returns the variables that the request and `env_file` have set. They are unknown after the run. An adopted
    /// child has only those of its `on_stop`.
    pub(crate) fn variables(&self) -> ChildVariables {
        self.shim.channel.as_ref().map_or_default(|channel| channel.variables.clone())
    }

    /// Takes the output pipes. Returns `None` if they were already taken or the child uses the caller's streams.
    pub fn take_output(&mut self) -> Option<Output> {
        self.output.take()
    }

    /// Takes the standard input of a [`Program::WriteFiles`](crate::shim::Program::WriteFiles).
    pub fn take_input(&mut self) -> Option<pipe::Sender> {
        self.input.take()
    }

    /// Waits for the next event. After [`ChildEvent::Ended`] or [`ChildEvent::Vanished`], it always returns
    /// [`ChildEvent::Vanished`]. Cancel safe.
    pub async fn next(&mut self) -> ChildEvent {
        #[cfg(test)]
        if let Some(process) = &mut self.shim.stand_in {
            let (event, remarks) = process.end().await;
            (self.remarks, self.left_behind) = (remarks, process.left_behind(&event));
            return event;
        }
        loop {
            let Some(channel) = &mut self.shim.channel else { return ChildEvent::Vanished };
            return match channel.next().await {
                Ok(Some(Report::LeftBehind(survivors))) => {
                    // A second report concerns the processes of `on_stop`.
                    self.left_behind.get_or_insert_with(|| survivors.clone());
                    ChildEvent::LeftBehind(survivors)
                }
                Ok(Some(Report::Unkillable(survivors))) => ChildEvent::Unkillable(survivors),
                Ok(Some(Report::ExitedBeforeStop)) => {
                    self.exited_before_stop = true;
                    continue;
                }
                Ok(Some(Report::Remarks(remarks))) => {
                    self.remarks = remarks;
                    continue;
                }
                Ok(Some(Report::Ended(ended))) => {
                    self.shim.return_to_pool();
                    ChildEvent::Ended(ended)
                }
                Ok(None) | Err(_) => {
                    // The shim may still be alive if only the channel failed.
                    self.shim.send_control(Control::Kill);
                    self.shim.channel = None;
                    ChildEvent::Vanished
                }
                // These are sent before the `Child` exists, or concern its `on_stop`.
                Ok(Some(Report::Ready { .. } | Report::Variables | Report::Started { .. } | Report::NotStarted(_))) => {
                    continue;
                }
            };
        }
    }

    /// After [`ChildEvent::Ended`]: whether a stop, if there was one, affected only leftover processes. The exit status
    /// of the main process then decides the result.
    pub(crate) fn exited_before_stop(&self) -> bool {
        self.exited_before_stop
    }

    /// Sends TERM and CONT to the whole tree, then KILL at `kill_at` or at the deadline, whichever is earlier.
    pub fn terminate(&self, kill_at: BootInstant) {
        self.shim.send_control(Control::Terminate(kill_at));
    }

    /// Gives the reason for the next stop. Only for a job with `on_stop`.
    pub(crate) fn explain_stop(&self, reason: StopReason) {
        self.shim.send_control(Control::Reason(reason));
    }

    /// Kills the whole tree.
    pub fn kill(&self) {
        self.shim.send_control(Control::Kill);
    }

    /// Sends a signal to the job's main process only, as `kill PID` would. After HUP, INT, QUIT or TERM,
    /// leftover processes get no linger time.
    pub fn signal(&self, signal: i32) {
        self.shim.send_control(Control::Signal(signal));
    }

    /// Extends the deadline. Has no effect if `to` is earlier or killing has begun.
    pub fn move_deadline(&self, to: BootInstant) {
        self.shim.send_control(Control::Deadline(to));
    }

    /// Kills a shim that does not respond, for example because it was stopped. The fork server then kills its tree.
    pub fn kill_shim(&self) {
        if let Some(channel) = &self.shim.channel {
            channel.kill_shim();
        }
    }

    /// Detaches the child for an upgrade, without affecting its processes. Unread reports stay in the channel for the
    /// new daemon. Returns `None` if the shim is gone.
    pub(crate) fn into_snapshot(mut self, to: &mut Descriptors) -> Option<ChildSnapshot> {
        #[cfg(test)]
        if self.shim.stand_in.take().is_some() {
            return Some(super::test_support::snapshot(self.pid(), to));
        }
        let on_stop_memfd = self.variables().take_on_stop_memfd().map(|memfd| to.keep(memfd));
        let (channel, shim) = self.shim.channel.take()?.into_parts()?;
        let [pid, shim] = [self.pid, shim].map(|pid| pid.as_raw_pid());
        Some(ChildSnapshot {
            pid,
            shim,
            channel: to.keep(channel),
            left_behind: self.left_behind.take(),
            on_stop_memfd,
        })
    }

    /// Closes the channel as if the daemon had died, so that the shim stops the job by itself.
    pub fn close_channel(mut self) {
        self.shim.channel = None;
    }
}

impl ShimHandle {
    pub(super) fn new(channel: ShimChannel, server: Option<ServerSocket>, pool: ShimPool) -> Self {
        Self {
            channel: Some(channel),
            server,
            pool,
            #[cfg(test)]
            stand_in: None,
        }
    }

    fn send_control(&self, control: Control) {
        #[cfg(test)]
        if let Some(process) = &self.stand_in {
            process.send(control);
        }
        if let Some(channel) = &self.channel {
            channel.send_control(control);
        }
    }

    /// Returns an idle shim to the pool. An inherited one is dropped instead, which makes it exit.
    pub(super) fn return_to_pool(&mut self) {
        if let (Some(channel), Some(server)) = (self.channel.take_if(|channel| channel.is_idle()), &self.server) {
            self.pool.put(channel, server.clone());
        }
    }
}

impl Drop for ShimHandle {
    fn drop(&mut self) {
        self.send_control(Control::Kill);
    }
}
