//! The daemon's end of the channel to a shim.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::Arc;

use rustix::process::{Pid, Signal, pidfd_send_signal};
use tokio::io::unix::AsyncFd;

use super::registry::ShimRegistry;
use crate::shim::socket::{self, Received};
use crate::shim::sys::register;
use crate::shim::variables::{self, ChildVariables};
use crate::shim::wire::{Control, Report, ToShim, decode, encode};

#[derive(Debug)]
pub(super) struct ShimChannel {
    socket: AsyncFd<OwnedFd>,
    /// The shim's pidfd and PID, known once it has reported `Ready`.
    pidfd: Option<Arc<OwnedFd>>,
    pid: Option<Pid>,
    shims: ShimRegistry,
    /// Whether the shim has reported the end of its last run.
    is_idle: bool,
    /// Those of the current run.
    pub(super) variables: ChildVariables,
}

impl ShimChannel {
    /// Wraps a channel whose other end was sent to the fork server. The shim is added to `shims` when it reports
    /// `Ready`.
    pub(super) fn new(socket: OwnedFd, shims: ShimRegistry) -> io::Result<Self> {
        Ok(Self {
            socket: register(socket)?,
            pidfd: None,
            pid: None,
            shims,
            is_idle: false,
            variables: ChildVariables::default(),
        })
    }

    /// Wraps the channel of a shim that was inherited in an upgrade and is already in `shims`.
    pub(super) fn inherited(socket: OwnedFd, pid: Pid, shims: ShimRegistry) -> io::Result<Self> {
        let pidfd = shims.get(pid).ok_or_else(|| io::Error::other("the run's shim process is unknown"))?;
        let socket = register(socket)?;
        Ok(Self {
            socket,
            pidfd: Some(pidfd),
            pid: Some(pid),
            shims,
            is_idle: false,
            variables: ChildVariables::default(),
        })
    }

    /// Returns the socket and the shim's PID, or `None` if the shim has not reported `Ready`.
    pub(super) fn into_parts(self) -> Option<(OwnedFd, Pid)> {
        let pid = self.pid?;
        Some((self.socket.into_inner(), pid))
    }

    /// Waits for the next report. Returns `None` once the channel is closed. Cancel safe.
    ///
    /// # Errors
    /// A message could not be received. The shim is alive, and the channel may still work. The error kind is
    /// `InvalidData` if the message was truncated, for example because this process could not open its descriptor.
    pub(super) async fn next(&mut self) -> io::Result<Option<Report>> {
        loop {
            let mut ready = self.socket.readable().await?;
            match socket::receive(ready.get_inner()) {
                Ok(Received::Nothing) => ready.clear_ready(),
                Ok(Received::Message(message, descriptors)) => {
                    let report = decode(&message);
                    match (&report, descriptors.into_iter().next()) {
                        (Ok(Report::Variables), Some(memfd)) => {
                            self.variables.add(variables::from_memfd(&memfd.into()).unwrap_or_default());
                        }
                        (_, Some(pidfd)) => self.pidfd = Some(Arc::new(pidfd)),
                        (_, None) => {}
                    }
                    // A garbled message, or one of another version, is skipped.
                    if let Ok(report) = report {
                        self.register_if_ready(&report);
                        let is_final = matches!(report, Report::Ended(_) | Report::NotStarted(_));
                        self.is_idle = is_final && self.pidfd.is_some();
                        if is_final {
                            // An idle shim must not keep the run's memfd open. The run's reader has its own handle.
                            self.variables = ChildVariables::default();
                        }
                        return Ok(Some(report));
                    }
                }
                Ok(Received::Closed) => return Ok(None),
                Err(error) => return Err(error),
            }
        }
    }

    fn register_if_ready(&mut self, report: &Report) {
        if let (Report::Ready { pid }, Some(pidfd)) = (report, &self.pidfd)
            && let Some(pid) = Pid::from_raw(*pid)
        {
            self.pid = Some(pid);
            self.shims.add(pid, pidfd.clone());
        }
    }

    /// Whether the shim has reported `Ready`.
    pub(super) fn is_ready(&self) -> bool {
        self.pid.is_some()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.is_idle
    }

    /// Sends a spawn message with its descriptors. Returns false if the shim is gone.
    pub(super) fn send_spawn(&mut self, message: &[u8], descriptors: &[OwnedFd]) -> io::Result<bool> {
        self.is_idle = false;
        let borrowed: Vec<_> = descriptors.iter().map(AsFd::as_fd).collect();
        match socket::send(self.socket.get_ref(), message, &borrowed) {
            Ok(()) => Ok(true),
            Err(error) if socket::is_disconnected(&error) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Errors are ignored: a dead shim needs no message, and one that does not read still enforces its last deadline.
    pub(super) fn send_control(&self, control: Control) {
        socket::send(self.socket.get_ref(), &encode(&ToShim::Control(control)), &[]).ok();
    }

    /// Kills the shim, which leaves its tree to the fork server.
    pub(super) fn kill_shim(&self) {
        if let Some(pidfd) = &self.pidfd {
            // An error means that the shim is gone.
            pidfd_send_signal(pidfd, Signal::KILL).ok();
        }
    }
}
