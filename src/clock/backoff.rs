//! Exponential backoff for retry loops.

use std::time::Duration;

/// A delay that doubles after each use, up to a maximum.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Backoff {
    first: Duration,
    max: Duration,
    next: Duration,
}

impl Backoff {
    pub(crate) const fn new(first: Duration, max: Duration) -> Self {
        Self { first, max, next: first }
    }

    /// Returns the current delay and doubles the next one.
    pub(crate) fn next_delay(&mut self) -> Duration {
        let doubled = self.next.saturating_mul(2).min(self.max);
        std::mem::replace(&mut self.next, doubled)
    }

    /// Returns 50% to 100% of [`Self::next_delay`], so that hosts that failed together do not retry together.
    pub(crate) fn next_jittered(&mut self) -> Duration {
        self.next_delay().mul_f64(0.5 + fastrand::f64() / 2.0)
    }

    /// Skips to the maximum delay.
    pub(crate) fn saturate(&mut self) {
        self.next = self.max;
    }

    pub(crate) fn reset(&mut self) {
        self.next = self.first;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_doubles_up_to_the_maximum_and_starts_again_after_a_reset() {
        let mut backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));
        assert_eq!([(); 5].map(|()| backoff.next_delay().as_secs()), [1, 2, 4, 5, 5]);
        assert!((2_500..=5_000).contains(&backoff.next_jittered().as_millis()));
        backoff.reset();
        assert_eq!(backoff.next_delay().as_secs(), 1);
    }
}
