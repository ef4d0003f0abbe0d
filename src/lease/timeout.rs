//! How long a renewal may take.
//!
//! A renewal without an answer has two possible causes. If the connection is dead, it should be abandoned early, so
//! that a new one can be tried. If the database is slow, it should be waited for. The first attempt therefore has a
//! short timeout, and a retry may use half of the time that remains, which always leaves time for another.
//!
//! Connecting takes several round trips, so a retry may never succeed on a slow link. On PostgreSQL, the first attempt
//! therefore continues after its timeout, and whichever call succeeds first counts.

use std::time::Duration;

use crate::lock::LeaseTiming;

/// A renewal may take this many times as long as the previous one before it is retried.
const HEADROOM: u32 = 3;

/// The outcome of the most recent renewal call, for any lease.
#[derive(Clone, Copy, Debug)]
pub(super) enum LastCall {
    Took(Duration),
    Failed,
}

/// The timeout of a call on behalf of a lease whose job is stopped after `remaining`.
pub(super) fn renewal_timeout(timing: &LeaseTiming, remaining: Duration, last: LastCall) -> Duration {
    let wanted = match last {
        LastCall::Took(took) => took * HEADROOM,
        LastCall::Failed => Duration::MAX,
    };
    wanted.min(remaining / 2).max(timing.call_timeout())
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(n: u64) -> Duration {
        Duration::from_millis(n)
    }

    fn timing() -> LeaseTiming {
        LeaseTiming::new(ms(30_000), ms(2_000), ms(1_000)).expect("a valid timing")
    }

    #[test]
    fn the_timeout_follows_the_previous_call_and_the_remaining_lease() {
        for (remaining, last, expected) in [
            (24_000, LastCall::Took(ms(2)), 500),
            (24_000, LastCall::Took(ms(700)), 2_100),
            (3_000, LastCall::Took(ms(700)), 1_500),
            (24_000, LastCall::Failed, 12_000),
            (600, LastCall::Failed, 500),
        ] {
            assert_eq!(renewal_timeout(&timing(), ms(remaining), last), ms(expected));
        }
    }

    #[test]
    fn an_attempt_starts_in_time_after_the_longest_advertised_outage() {
        let timing = timing();
        // The outage begins just before a renewal is due, and every call made during it hangs until its timeout.
        let lease = timing.ttl().get() - timing.slack() - timing.kill_grace() - timing.heartbeat();
        for outage in (0..=100).map(|percent| timing.survived_outage() * percent / 100) {
            let (mut elapsed, mut last) = (Duration::ZERO, LastCall::Took(ms(2)));
            while elapsed < outage {
                elapsed += renewal_timeout(&timing, lease - elapsed, last) + timing.retry_pause();
                last = LastCall::Failed;
            }
            assert!(elapsed <= lease, "an outage of {outage:?}");
        }
    }
}
