//! The TTL of a lock and the intervals derived from it.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::clock::human;

/// How long a lock stays valid after a grant or renewal: between 1 ms and seven days.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Ttl(Duration);

/// The reason why a duration is not a valid [`Ttl`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTtl {
    /// The duration is less than one millisecond, the database's resolution.
    #[error("A TTL must be at least 1ms.")]
    TooShort,
    /// The duration exceeds [`Ttl::MAX`].
    #[error("A TTL can be at most 7d, but this one is {}.", human(*.0))]
    TooLong(Duration),
}

impl Ttl {
    /// The maximum TTL.
    pub const MAX: Duration = Duration::from_secs(7 * 24 * 60 * 60);

    /// Validates a duration and truncates it to whole milliseconds.
    pub fn new(ttl: Duration) -> Result<Self, InvalidTtl> {
        if ttl > Self::MAX {
            return Err(InvalidTtl::TooLong(ttl));
        }
        let millis = u64::try_from(ttl.as_millis()).expect("seven days in milliseconds fit in 64 bits");
        if millis == 0 {
            return Err(InvalidTtl::TooShort);
        }
        Ok(Self(Duration::from_millis(millis)))
    }

    /// Returns the TTL as a duration.
    pub fn get(self) -> Duration {
        self.0
    }

    /// Returns the TTL in milliseconds, as the database stores it.
    pub fn as_millis(self) -> i64 {
        i64::try_from(self.0.as_millis()).expect("seven days in milliseconds fit in 64 bits")
    }
}

/// The TTL, renewal interval and kill grace period of a lease, validated so that a job cannot outlive its lock.
///
/// Unless the lease is renewed, the job receives `SIGTERM` at `slack + kill_grace` before the lock expires, and
/// `SIGKILL` at `slack` before. In a job with `on_stop`, both come earlier by `on_stop_timeout`. The TTL must leave time
/// for two failed renewals before that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseTiming {
    ttl: Ttl,
    heartbeat: Duration,
    kill_grace: Duration,
    #[serde(rename = "on_stop_timeout", default, skip_serializing_if = "Duration::is_zero")]
    stop_timeout: Duration,
}

/// The reason why three durations are not a valid [`LeaseTiming`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTiming {
    /// The TTL is out of range.
    #[error(transparent)]
    Ttl(#[from] InvalidTtl),
    /// The heartbeat interval is less than 10 ms.
    #[error("The heartbeat must be at least 10ms, but it is {}.", human(*.0))]
    HeartbeatTooShort(Duration),
    /// The TTL is less than `3 * heartbeat + kill_grace + ttl / 12`.
    #[error(
        "The TTL is too short: 3 * heartbeat ({}) + kill_grace ({}) + ttl / 12 ({}) = {}, which exceeds ttl ({}). \
         Raise `ttl` to {} or more, or shorten `heartbeat` or `kill_grace`.",
        human(*.heartbeat), human(*.kill_grace), human(ttl.get() / 12),
        human(*.heartbeat * 3 + *.kill_grace + ttl.get() / 12), human(ttl.get()),
        human(min_ttl(*.heartbeat, *.kill_grace))
    )]
    NoRoom {
        /// The requested TTL.
        ttl: Ttl,
        /// The requested interval between renewals.
        heartbeat: Duration,
        /// The requested time between `SIGTERM` and `SIGKILL`.
        kill_grace: Duration,
    },
}

/// Returns the shortest valid TTL, rounded up to the smallest unit that [`human`] prints for it.
fn min_ttl(heartbeat: Duration, kill_grace: Duration) -> Duration {
    let min = (heartbeat * 3 + kill_grace) * 12 / 11;
    let seconds = min.as_secs() + u64::from(min.subsec_nanos() > 0);
    let unit = match seconds {
        ..3_600 => 1,
        3_600..86_400 => 60,
        _ => 3_600,
    };
    Duration::from_secs(seconds.next_multiple_of(unit))
}

impl LeaseTiming {
    /// Validates the timing: `3 * heartbeat + kill_grace + ttl / 12` must not exceed `ttl`.
    pub fn new(ttl: Duration, heartbeat: Duration, kill_grace: Duration) -> Result<Self, InvalidTiming> {
        let ttl = Ttl::new(ttl)?;
        if heartbeat < Duration::from_millis(10) {
            return Err(InvalidTiming::HeartbeatTooShort(heartbeat));
        }
        let timing = Self { ttl, heartbeat, kill_grace, stop_timeout: Duration::ZERO };
        let needed = heartbeat.checked_mul(3).and_then(|three| three.checked_add(kill_grace));
        if needed.is_none_or(|needed| needed + timing.slack() > ttl.get()) {
            let (heartbeat, kill_grace) = (heartbeat.min(Ttl::MAX), kill_grace.min(Ttl::MAX));
            return Err(InvalidTiming::NoRoom { ttl, heartbeat, kill_grace });
        }
        Ok(timing)
    }

    /// Reserves time for `on_stop` between `SIGKILL` and the safety margin. The error is the TTL that this needs.
    pub(crate) fn with_stop_timeout(self, stop_timeout: Duration) -> Result<Self, Duration> {
        let stopping = self.kill_grace + stop_timeout.min(Ttl::MAX);
        let valid = Self::new(self.ttl.get(), self.heartbeat, stopping);
        valid.map(|_| Self { stop_timeout, ..self }).map_err(|_| min_ttl(self.heartbeat, stopping))
    }

    /// Returns the time limit of `on_stop`, which is zero without that key.
    pub(crate) fn stop_timeout(&self) -> Duration {
        self.stop_timeout
    }

    /// Returns the longest time that stopping a job takes.
    pub(crate) fn stop_time(&self) -> Duration {
        self.kill_grace + self.stop_timeout
    }

    /// Returns how long the lock stays valid after a grant or renewal.
    pub fn ttl(&self) -> Ttl {
        self.ttl
    }

    /// Returns the interval between renewals.
    pub fn heartbeat(&self) -> Duration {
        self.heartbeat
    }

    /// Returns the time between `SIGTERM` and `SIGKILL`.
    pub fn kill_grace(&self) -> Duration {
        self.kill_grace
    }

    /// Returns the safety margin between `SIGKILL` and the lock's expiry. It covers clock drift, scheduling delays and
    /// the time that killing takes.
    pub fn slack(&self) -> Duration {
        self.ttl.get() / 12
    }

    /// Returns the minimum timeout of a renewal, including the wait for a connection. Retries may take longer.
    pub fn call_timeout(&self) -> Duration {
        self.heartbeat / 4
    }

    /// Returns the maximum delay before a failed renewal is retried.
    pub(crate) fn retry_pause(&self) -> Duration {
        self.heartbeat / 12
    }

    /// Returns the longest database outage that a running job is guaranteed to survive. In the worst case, the last
    /// renewal is one heartbeat old when the outage begins, and one more timeout and retry delay follow its end.
    pub fn survived_outage(&self) -> Duration {
        let one_attempt = self.call_timeout() + self.retry_pause();
        (self.ttl.get() - self.slack() - self.stop_time() - self.heartbeat).saturating_sub(one_attempt)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn secs(n: u64) -> Duration {
        Duration::from_secs(n)
    }

    #[test]
    fn the_suggested_ttl_is_valid_as_printed() {
        for heartbeat in [1, 100, 3_600, 30_001].map(secs) {
            let printed = humantime::parse_duration(&human(min_ttl(heartbeat, secs(15)))).unwrap();
            assert!(LeaseTiming::new(printed, heartbeat, secs(15)).is_ok(), "{heartbeat:?}");
        }
    }

    #[test]
    fn both_default_timings_are_valid() {
        let short = LeaseTiming::new(secs(60), secs(15), secs(10)).expect("60/15/10 is exactly at the limit");
        assert_eq!(short.slack(), secs(5));
        assert_eq!(short.survived_outage(), secs(25));
        let long = LeaseTiming::new(secs(180), secs(30), secs(15)).expect("180/30/15 is valid");
        assert_eq!(long.survived_outage(), secs(110));
    }

    #[test]
    fn the_error_shows_the_values_and_suggests_a_ttl() {
        let refused = LeaseTiming::new(secs(30), secs(15), secs(10)).expect_err("the TTL is too short");
        let text = refused.to_string();
        for part in ["(15s)", "(10s)", "(2.5s)", "57.5s", "Raise `ttl` to 1m"] {
            assert!(text.contains(part), "{part} is missing in: {text}");
        }
        assert!(LeaseTiming::new(secs(60), secs(15), secs(10)).is_ok());
    }

    #[test]
    fn a_ttl_out_of_range_is_refused() {
        assert_eq!(Ttl::new(Duration::ZERO), Err(InvalidTtl::TooShort));
        assert_eq!(Ttl::new(secs(700_000)), Err(InvalidTtl::TooLong(secs(700_000))));
        assert!(LeaseTiming::new(secs(60), Duration::MAX, secs(1)).is_err());
    }
}
