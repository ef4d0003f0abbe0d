use std::os::fd::OwnedFd;
use std::time::Duration;

use tokio::io::unix::AsyncFd;

use crate::clock::{BootInstant, Timer};
use crate::shim;

/// Wakes to the moment. The runtime's own timers come up to two milliseconds late: they count whole ones, and round up.
///
/// `Alarm::default()` uses only the runtime's timers, which a test can pause.
#[derive(Debug, Default)]
pub(crate) struct Alarm {
    /// `None` where the kernel had no descriptor left.
    timer: Option<AsyncFd<OwnedFd>>,
}

impl Alarm {
    /// To be made in a runtime.
    pub fn new() -> Self {
        let timer = Timer::new().and_then(|timer| shim::register(timer.into()));
        Self { timer: timer.inspect_err(|error| tracing::debug!("Cannot create a kernel timer: {error}")).ok() }
    }

    /// Waits so long, the time in which the machine sleeps included.
    ///
    /// # Cancel safety
    /// Safe: the next wait has an end of its own.
    pub async fn sleep(&self, duration: Duration) {
        let at = BootInstant::now() + duration;
        if let Some(timer) = &self.timer
            && Timer::set_descriptor(timer.get_ref(), Some(at)).is_ok()
        {
            while !at.has_passed() {
                match timer.readable().await {
                    // An earlier wait may have left this behind.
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
    async fn an_alarm_never_rings_early_and_rings_after_one_that_nobody_waited_for() {
        let alarm = Alarm::new();
        for _ in 0..3 {
            let begun = BootInstant::now();
            alarm.sleep(Duration::from_millis(3)).await;
            assert!(BootInstant::now().since(begun) >= Duration::from_millis(3));
            let given_up = tokio::time::timeout(Duration::from_millis(1), alarm.sleep(Duration::from_secs(600))).await;
            assert!(given_up.is_err());
            alarm.sleep(Duration::ZERO).await;
        }
    }
}
