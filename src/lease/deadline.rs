//! The times at which a job is stopped unless its lease is renewed.

use std::time::Duration;

use crate::clock::BootInstant;
use crate::lock::LeaseTiming;
use crate::store::Loss;

/// The times, on this host's monotonic clock, at which a job is stopped unless its lease is renewed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deadline {
    /// When the job receives `SIGTERM`: `kill_grace` before `kill_at`.
    pub term_at: BootInstant,
    /// When the job receives `SIGKILL`: [`LeaseTiming::slack`] and any `on_stop_timeout` before the lock can expire.
    pub kill_at: BootInstant,
}

/// The state of a lease after its most recent renewal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaseState {
    /// No renewal has reported a loss. The holder may act until the deadline, which may already have passed.
    Held(Deadline),
    /// The database has reported the lock as lost. Carries the last deadline. This state is final.
    Lost(Loss, Deadline),
}

impl Deadline {
    /// Computes the deadline for a grant or renewal that is valid until `valid_until`.
    pub fn of(valid_until: BootInstant, timing: &LeaseTiming) -> Self {
        let kill_at = valid_until - timing.slack() - timing.stop_timeout();
        Self { term_at: kill_at - timing.kill_grace(), kill_at }
    }

    /// Returns the end of the grant. This is the inverse of [`Self::of`].
    pub fn valid_until(&self, timing: &LeaseTiming) -> BootInstant {
        self.kill_at + timing.stop_timeout() + timing.slack()
    }

    /// Returns when to kill a job that receives `SIGTERM` at `now`: after `grace`, but no later than `kill_at`.
    pub fn kill_after(&self, now: BootInstant, grace: Duration) -> BootInstant {
        self.kill_at.min(now + grace)
    }
}

impl LeaseState {
    /// Returns the current deadline, or the last one if the lease is lost.
    pub fn deadline(&self) -> Deadline {
        match self {
            Self::Held(deadline) | Self::Lost(_, deadline) => *deadline,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn secs(n: u64) -> Duration {
        Duration::from_secs(n)
    }

    #[test]
    fn both_signals_precede_the_locks_expiry() {
        let timing = LeaseTiming::new(secs(60), secs(15), secs(10)).expect("a valid timing");
        let sent = BootInstant::now();
        let deadline = Deadline::of(sent + secs(60), &timing);
        assert_eq!(deadline.kill_at, sent + secs(55));
        assert_eq!(deadline.term_at, sent + secs(45));
        assert_eq!(deadline.valid_until(&timing), sent + secs(60));
    }

    #[test]
    fn the_grace_period_is_capped_at_the_kill_time() {
        let timing = LeaseTiming::new(secs(60), secs(15), secs(10)).expect("a valid timing");
        let sent = BootInstant::now();
        let deadline = Deadline::of(sent + secs(60), &timing);
        assert_eq!(deadline.kill_after(sent, secs(10)), sent + secs(10));
        assert_eq!(deadline.kill_after(sent + secs(50), secs(10)), sent + secs(55));
    }
}
