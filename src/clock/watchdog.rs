//! Detects long-running loops that have stalled.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

/// How late an iteration may be. Allows for a loaded machine or a database call that slightly overruns its timeout.
const GRACE: Duration = Duration::from_secs(10);

/// A watchdog for a loop that must keep running. Before each wait, the loop declares when it will run next.
///
/// Like tokio's timers it uses `CLOCK_MONOTONIC`, so a suspend does not count as a stall. Clones share their state.
#[derive(Clone, Debug)]
pub struct LoopWatchdog(Arc<AtomicU64>);

impl Default for LoopWatchdog {
    fn default() -> Self {
        Self::new()
    }
}

impl LoopWatchdog {
    /// Creates a watchdog for a loop that is about to start.
    pub fn new() -> Self {
        let watchdog = Self(Arc::default());
        watchdog.expect_within(Duration::ZERO);
        watchdog
    }

    /// Creates a watchdog for a loop that starts at an unknown time.
    pub(crate) fn suspended() -> Self {
        let watchdog = Self::new();
        watchdog.suspend();
        watchdog
    }

    /// Declares that the loop is not meant to run, until the next call of [`Self::expect_within`].
    pub(crate) fn suspend(&self) {
        self.expect_within(Duration::MAX);
    }

    /// Declares that the next iteration starts within this time. Call it in every iteration.
    pub fn expect_within(&self, within: Duration) {
        self.0.store(since_origin().saturating_add(millis(within)), Ordering::Relaxed);
    }

    /// Returns whether the next iteration is more than ten seconds overdue.
    pub fn has_stalled(&self) -> bool {
        since_origin() > self.0.load(Ordering::Relaxed).saturating_add(millis(GRACE))
    }

    /// Simulates the passage of time since the last iteration.
    #[cfg(test)]
    pub fn age(&self, by: Duration) {
        self.0.fetch_sub(millis(by), Ordering::Relaxed);
    }
}

/// Returns the milliseconds since the first call, plus one day so that tests can move a deadline into the past.
fn since_origin() -> u64 {
    static ORIGIN: OnceLock<Instant> = OnceLock::new();
    const DAY: Duration = Duration::from_secs(24 * 3_600);
    millis(ORIGIN.get_or_init(Instant::now).elapsed() + DAY)
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loop_stalls_only_after_its_deadline_and_the_grace_period() {
        let watchdog = LoopWatchdog::new();
        assert!(!watchdog.has_stalled());
        watchdog.expect_within(Duration::from_secs(60));
        watchdog.age(Duration::from_secs(60));
        assert!(!watchdog.has_stalled());
        watchdog.age(GRACE + Duration::from_millis(1));
        assert!(watchdog.has_stalled());
        watchdog.clone().expect_within(Duration::ZERO);
        assert!(!watchdog.has_stalled());
        watchdog.expect_within(Duration::MAX);
        assert!(!watchdog.has_stalled());
    }

    #[test]
    fn a_suspended_loop_can_stall_only_once_it_has_run() {
        let watchdog = LoopWatchdog::suspended();
        watchdog.age(2 * GRACE);
        assert!(!watchdog.has_stalled());
        watchdog.expect_within(Duration::ZERO);
        watchdog.age(2 * GRACE);
        assert!(watchdog.has_stalled());
    }
}
