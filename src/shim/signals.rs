//! Receives the signals that control the daemon.

use std::io;

use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use tokio::io::unix::AsyncFd;

const HANDLED: [Signal; 6] =
    [Signal::SIGTERM, Signal::SIGINT, Signal::SIGQUIT, Signal::SIGHUP, Signal::SIGUSR1, Signal::SIGUSR2];

/// The signals that the daemon handles.
///
/// They stay blocked and are read from a signalfd one at a time, so a signal that is pending during an upgrade is still
/// pending, and blocked, in the new program.
#[derive(Debug)]
pub struct Signals(AsyncFd<SignalFd>);

impl Signals {
    /// Blocks the signals in this thread and in threads that it starts. Call it before starting any thread.
    pub fn block() -> io::Result<()> {
        Ok(handled_set().thread_block()?)
    }

    /// Starts listening. Must be called inside a runtime.
    pub fn listen() -> io::Result<Self> {
        let signals = SignalFd::with_flags(&handled_set(), SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?;
        Ok(Self(super::sys::register_signalfd(signals)?))
    }

    /// Waits for the next signal. After an error, no further signal can be read. Cancel safe.
    pub async fn next(&self) -> io::Result<Signal> {
        loop {
            let mut ready = self.0.readable().await?;
            match ready.get_inner().read_signal()? {
                Some(info) => {
                    let number = i32::try_from(info.ssi_signo).map_err(io::Error::other)?;
                    return Ok(Signal::try_from(number)?);
                }
                None => ready.clear_ready(),
            }
        }
    }
}

fn handled_set() -> SigSet {
    HANDLED.into_iter().collect()
}
