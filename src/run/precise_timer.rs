//! A precise timer, for starting runs on time.

use std::os::fd::OwnedFd;
use std::time::Duration;

use tokio::io::unix::AsyncFd;

use crate::clock::{BootInstant, Timer};
use crate::shim;

/// Sleeps on a kernel timer. Tokio's timers round up to whole milliseconds and fire up to 2 ms late.
///
/// `PreciseTimer::default()` uses only tokio's timers, which a test can pause.
#[derive(Debug, Default)]
pub(crate) struct PreciseTimer {
    /// `None` if the kernel timer could not be created.
    timer: Option<AsyncFd<OwnedFd>>,
}

impl PreciseTimer {
    /// Must be called within a tokio runtime.
    pub fn new() -> Self {
        #[cfg(test)]
        if shim::test_support::Machine::current().is_some() {
            return Self::default();
        }
        let timer = Timer::new().and_then(|timer| shim::register(timer.into()));
        Self { timer: timer.inspect_err(|error| tracing::debug!("Cannot create a kernel timer: {error}")).ok() }
    }

    /// Sleeps for `duration`, counting time in which the machine is suspended. Cancel safe.
    pub async fn sleep(&self, duration: Duration) {
        let at = BootInstant::now() + duration;
        if let Some(timer) = &self.timer
            && Timer::set_descriptor(timer.get_ref(), Some(at)).is_ok()
        {
            while !at.has_passed() {
                match timer.readable().await {
                    // The readiness may be left over from an earlier sleep, so check the time again.
                    Ok(mut ready) => ready.clear_ready(),
                    Err(_) => break,
                }
            }
        }
        at.reached().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn sleep_never_returns_early_and_works_after_a_cancelled_sleep() {
        let precise_timer = PreciseTimer::new();
        for _ in 0..3 {
            let start = BootInstant::now();
            precise_timer.sleep(Duration::from_millis(3)).await;
            assert!(BootInstant::now().since(start) >= Duration::from_millis(3));
            let cancelled =
                tokio::time::timeout(Duration::from_millis(1), precise_timer.sleep(Duration::from_secs(600))).await;
            assert!(cancelled.is_err());
            precise_timer.sleep(Duration::ZERO).await;
        }
    }
}
