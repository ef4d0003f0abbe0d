//! A monotonic clock that keeps running while the machine is suspended.

use std::ops::{Add, Sub};
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};

/// A reading of `CLOCK_BOOTTIME`, which is monotonic and keeps running during suspend.
///
/// Values are comparable between the processes of one machine, but not across machines or reboots. Subtraction
/// saturates at zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BootInstant(Duration);

impl BootInstant {
    /// Returns the current time.
    #[cfg(not(test))]
    pub fn now() -> Self {
        Self::read_kernel_clock()
    }

    /// In unit tests the clock follows tokio's, so that pausing the runtime also pauses deadlines.
    #[cfg(test)]
    pub fn now() -> Self {
        use std::sync::LazyLock;
        use std::time::Instant;

        static ORIGIN: LazyLock<(Instant, BootInstant)> =
            LazyLock::new(|| (Instant::now(), BootInstant::read_kernel_clock()));
        let (origin, boot) = *ORIGIN;
        let now = tokio::time::Instant::now().into_std();
        boot + now.saturating_duration_since(origin) - origin.saturating_duration_since(now)
    }

    fn read_kernel_clock() -> Self {
        let now = clock_gettime(ClockId::Boottime);
        let secs = u64::try_from(now.tv_sec).expect("CLOCK_BOOTTIME counts up from zero");
        let nanos = u32::try_from(now.tv_nsec).expect("nanoseconds are less than one second");
        Self(Duration::new(secs, nanos))
    }

    /// A deadline that is never reached.
    pub const NEVER: Self = Self(Duration::MAX);

    /// Returns the time elapsed between boot and `self`.
    pub fn since_boot(self) -> Duration {
        self.0
    }

    /// Returns the time elapsed from `earlier` to `self`, or zero if `earlier` is later.
    pub fn since(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }

    /// Returns the time left until `self`, or zero if it has passed.
    pub fn remaining(self) -> Duration {
        self.since(Self::now())
    }

    /// Returns whether `self` has been reached.
    pub fn has_passed(self) -> bool {
        self <= Self::now()
    }

    /// Waits until `self` is reached. Cancel safe.
    ///
    /// Tokio's timers stop during suspend, so this sleeps for at most one second at a time.
    pub async fn reached(self) {
        loop {
            let left = self.remaining();
            if left.is_zero() {
                return;
            }
            tokio::time::sleep(left.min(Duration::from_secs(1))).await;
        }
    }
}

impl Add<Duration> for BootInstant {
    type Output = Self;

    fn add(self, by: Duration) -> Self {
        Self(self.0.saturating_add(by))
    }
}

impl Sub<Duration> for BootInstant {
    type Output = Self;

    fn sub(self, by: Duration) -> Self {
        Self(self.0.saturating_sub(by))
    }
}
