//! A pollable timer on `CLOCK_BOOTTIME`.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::fs::Timespec;
use rustix::time::{Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, timerfd_create, timerfd_settime};

use super::BootInstant;

/// A timerfd that becomes readable at a [`BootInstant`]. Unlike a `poll(2)` timeout, it counts time in suspend.
#[derive(Debug)]
pub struct Timer(OwnedFd);

impl Timer {
    /// Creates a disarmed timer.
    pub fn new() -> io::Result<Self> {
        Ok(Self(timerfd_create(TimerfdClockId::Boottime, TimerfdFlags::CLOEXEC | TimerfdFlags::NONBLOCK)?))
    }

    /// Sets the deadline. `None` or [`BootInstant::NEVER`] disarms the timer.
    pub fn set(&self, at: Option<BootInstant>) -> io::Result<()> {
        Self::set_descriptor(&self.0, at)
    }

    /// Like [`Self::set`], for a timerfd that is owned elsewhere.
    pub fn set_descriptor(timer: impl AsFd, at: Option<BootInstant>) -> io::Result<()> {
        const ZERO: Timespec = Timespec { tv_sec: 0, tv_nsec: 0 };
        let spec = |at: BootInstant| {
            let since = at.since_boot();
            // `NEVER` overflows `i64`, which disarms the timer.
            let tv_sec = i64::try_from(since.as_secs()).ok()?;
            // An all-zero value would disarm it too.
            Some(Timespec { tv_sec, tv_nsec: i64::from(since.subsec_nanos()).max(1) })
        };
        let it_value = at.and_then(spec).unwrap_or(ZERO);
        timerfd_settime(timer, TimerfdTimerFlags::ABSTIME, &Itimerspec { it_interval: ZERO, it_value })?;
        Ok(())
    }
}

impl AsFd for Timer {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl From<Timer> for OwnedFd {
    fn from(timer: Timer) -> Self {
        timer.0
    }
}
