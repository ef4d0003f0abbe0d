use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::Arc;

use rustix::net::Shutdown;
use rustix::process::{Pid, Signal, pidfd_send_signal};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use super::shims::Shims;
use super::socket::{self, Received};
use super::wire::{Order, Report, ToShim, decode, encode};

/// The daemon's end of the channel to one shim.
#[derive(Debug)]
pub(super) struct Link {
    channel: AsyncFd<OwnedFd>,
    /// The shim itself, once it has said that it is there.
    shim: Option<Arc<OwnedFd>>,
    /// Its number, then.
    pid: Option<Pid>,
    /// Where it is known then.
    shims: Shims,
    /// Whether anything was ever said, understood or not.
    has_spoken: bool,
    /// Whether its last run is over, as it said itself.
    is_free: bool,
}

impl Link {
    /// The end of a channel whose other end has gone to a fork server. The shim that says that it is there is added to
    /// `shims`.
    pub(super) fn new(channel: OwnedFd, shims: Shims) -> io::Result<Self> {
        Ok(Self { channel: register(channel)?, shim: None, pid: None, shims, has_spoken: false, is_free: false })
    }

    /// The end of a channel to a shim at work that a program before this one has left. It is known already.
    pub(super) fn inherited(channel: OwnedFd, pid: Pid, shims: Shims) -> io::Result<Self> {
        let shim = shims.of(pid).ok_or_else(|| io::Error::other("the run's shim process is unknown"))?;
        let channel = register(channel)?;
        Ok(Self { channel, shim: Some(shim), pid: Some(pid), shims, has_spoken: true, is_free: false })
    }

    /// The channel, for the program that comes after this one, and the number of the shim; `None` if that has not said
    /// that it is there.
    pub(super) fn leave(self) -> Option<(OwnedFd, Pid)> {
        let pid = self.pid?;
        Some((self.channel.into_inner(), pid))
    }

    /// The next report; `None` once the channel is closed, which is all that will ever come.
    ///
    /// # Errors
    /// When something was said that could not be taken: a shim lives, and the channel may. Of the kind `InvalidData` if
    /// its descriptor was what there was no room for.
    ///
    /// # Cancel safety
    /// Safe: a report is taken or it is not.
    pub(super) async fn next(&mut self) -> io::Result<Option<Report>> {
        loop {
            let mut ready = self.channel.readable().await?;
            match socket::receive(ready.get_inner()) {
                Ok(Received::Nothing) => ready.clear_ready(),
                Ok(Received::Message(message, descriptors)) => {
                    self.has_spoken = true;
                    if let Some(shim) = descriptors.into_iter().next() {
                        self.shim = Some(Arc::new(shim));
                    }
                    // Of another version, or garbled: as good as none.
                    if let Ok(report) = decode(&message) {
                        self.make_known(&report);
                        let is_over = matches!(report, Report::Ended(_) | Report::NotStarted(_));
                        self.is_free = is_over && self.shim.is_some();
                        return Ok(Some(report));
                    }
                }
                Ok(Received::Closed) => return Ok(None),
                Err(error) => {
                    self.has_spoken = true;
                    return Err(error);
                }
            }
        }
    }

    fn make_known(&mut self, report: &Report) {
        if let (Report::Ready { pid }, Some(itself)) = (report, &self.shim)
            && let Some(pid) = Pid::from_raw(*pid)
        {
            self.pid = Some(pid);
            self.shims.add(pid, itself.clone());
        }
    }

    /// Whether there is, or was, a shim at the other end. If there was none when the channel closed, nothing of what was
    /// handed over is ever done: a shim that can't say that it is there ends.
    pub(super) fn has_spoken(&self) -> bool {
        self.has_spoken
    }

    /// Hears nothing any more: true if nothing was ever said, and a shim that comes later ends at once (`shutdown(2)`).
    pub(super) fn shut_before_first_word(&mut self) -> bool {
        if rustix::net::shutdown(self.channel.get_ref(), Shutdown::Read).is_err() {
            return false;
        }
        // What was said before that is still there.
        let heard = socket::receive(self.channel.get_ref());
        self.has_spoken |= !matches!(heard, Ok(Received::Closed | Received::Nothing));
        !self.has_spoken
    }

    /// Whether its shim can have the next run.
    pub(super) fn is_free(&self) -> bool {
        self.is_free
    }

    /// Hands a run over, with its descriptors; false if the shim is gone.
    pub(super) fn hand_over(&mut self, message: &[u8], descriptors: &[OwnedFd]) -> io::Result<bool> {
        self.is_free = false;
        let borrowed: Vec<_> = descriptors.iter().map(AsFd::as_fd).collect();
        match socket::send(self.channel.get_ref(), message, &borrowed) {
            Ok(()) => Ok(true),
            Err(error) if matches!(error.kind(), io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset) => {
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    /// Sends an order. A shim that is gone needs none, and one that doesn't read acts by its last known
    /// deadline.
    pub(super) fn order(&self, order: Order) {
        socket::send(self.channel.get_ref(), &encode(&ToShim::Order(order)), &[]).ok();
    }

    /// Kills the shim itself, which leaves its tree to the fork server: for one that was stopped, and so
    /// can't act.
    pub(super) fn kill_shim(&self) {
        if let Some(shim) = &self.shim {
            // An error means that it is gone.
            pidfd_send_signal(shim, Signal::KILL).ok();
        }
    }
}

/// Registers a descriptor with the runtime.
pub(crate) fn register(descriptor: OwnedFd) -> io::Result<AsyncFd<OwnedFd>> {
    // SAFETY: the value owns its descriptor, and always answers with the same one until it is dropped,
    // which is after its registration.
    #[expect(unsafe_code, reason = "the caller has to promise that the descriptor stays open")]
    let registered = unsafe { AsyncFd::register_with_interest(descriptor, Interest::READABLE | Interest::WRITABLE) };
    registered.map_err(io::Error::from)
}
