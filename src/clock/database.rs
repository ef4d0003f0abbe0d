//! Tracks the database server's clock and detects when it steps.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::BootInstant;

/// A sample that deviates from the extrapolated time by more than this indicates a clock step.
const STEP_TOLERANCE: Duration = Duration::from_secs(1);

/// A sample with a longer round trip is too imprecise to detect a step.
const MAX_ROUND_TRIP: Duration = Duration::from_secs(1);

/// One reading of the database clock.
#[derive(Clone, Copy, Debug)]
pub struct Sample {
    /// Local time just before the request was sent.
    pub sent: BootInstant,
    /// Local time at which the response arrived.
    pub received: BootInstant,
    /// The time that the database reported, read between `sent` and `received`.
    pub at: DateTime<Utc>,
}

/// The database time that this host expects. Evaluate it with [`Self::at()`] just before use.
#[derive(Clone, Copy, Debug)]
pub struct Expected {
    at: DateTime<Utc>,
    as_of: BootInstant,
}

impl Expected {
    /// Creates an expectation that the database clock currently reads `at`.
    pub fn new(at: DateTime<Utc>) -> Self {
        Self { at, as_of: BootInstant::now() }
    }

    /// Returns the expected database time at the local time `boot`.
    pub fn at(self, boot: BootInstant) -> DateTime<Utc> {
        extrapolate((self.as_of, self.at), boot)
    }
}

/// The result of comparing a new sample with the extrapolated time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trust {
    /// No new step was detected.
    Steady,
    /// The clock stepped by this many milliseconds (positive means forward). Takeovers of unreleased locks are
    /// suspended for the longest TTL.
    Stepped(i64),
}

/// An estimate of the database clock: the latest sample plus the time elapsed since.
///
/// Triggers fire by this clock, so hosts agree even if their system clocks differ. The scheduler and claims read it,
/// and every database call that returns a sample updates it.
#[derive(Debug, Default)]
pub struct DatabaseClock {
    state: Mutex<State>,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct State {
    /// The latest sample. Triggers fire by it.
    latest: Option<(BootInstant, DateTime<Utc>)>,
    /// The sample that takeovers are checked against. It is not updated while the clock is untrusted.
    trusted: Option<(BootInstant, DateTime<Utc>)>,
    /// Set when a step is detected. After this deadline, the next steady sample becomes trusted.
    untrusted_until: Option<BootInstant>,
}

impl DatabaseClock {
    /// Creates a clock without a sample.
    pub fn new() -> Self {
        Self::default()
    }

    /// Restores the clock after a live upgrade.
    pub fn from_snapshot(ClockSnapshot(state): ClockSnapshot) -> Self {
        Self { state: Mutex::new(state) }
    }

    /// Returns the state to hand over in a live upgrade.
    pub fn snapshot(&self) -> ClockSnapshot {
        ClockSnapshot(*self.state.lock())
    }

    /// Records a sample. If it reveals a step, the clock is untrusted for takeovers for `longest_ttl`.
    ///
    /// A sample with a round trip of more than a second is used only if there is no other.
    pub fn sample(&self, sample: Sample, longest_ttl: Duration) -> Trust {
        let round_trip = sample.received.since(sample.sent);
        let midpoint = sample.sent + round_trip / 2;
        let mut state = self.state.lock();
        if round_trip > MAX_ROUND_TRIP {
            state.latest.get_or_insert((midpoint, sample.at));
            return Trust::Steady;
        }
        let last = state.latest.replace((midpoint, sample.at));
        let is_continuous =
            last.is_none_or(|last| is_within_tolerance(sample.at - extrapolate(last, midpoint), round_trip));
        if is_continuous && state.untrusted_until.is_some_and(|until| until <= sample.received) {
            state.untrusted_until = None;
            state.trusted = None;
        }
        let Some(trusted) = state.trusted else {
            state.trusted = Some((midpoint, sample.at));
            return Trust::Steady;
        };
        let deviation = sample.at - extrapolate(trusted, midpoint);
        if is_within_tolerance(deviation, round_trip) {
            state.trusted = Some((midpoint, sample.at));
            state.untrusted_until = None;
            return Trust::Steady;
        }
        if is_continuous && state.untrusted_until.is_some() {
            return Trust::Steady;
        }
        let stepped = last.map_or(deviation, |last| sample.at - extrapolate(last, midpoint));
        // A further step restarts the wait.
        state.untrusted_until = Some(sample.received + longest_ttl);
        Trust::Stepped(stepped.num_milliseconds())
    }

    /// Returns whether the clock has stepped and is not yet trusted again.
    pub fn is_untrusted(&self) -> bool {
        self.state.lock().untrusted_until.is_some()
    }

    /// Returns the estimated database time, or the system time before the first sample.
    pub fn now(&self) -> DateTime<Utc> {
        let latest = self.state.lock().latest;
        latest.map_or_else(Utc::now, |trusted| extrapolate(trusted, BootInstant::now()))
    }

    /// Returns the time that a claim sends for the database to compare with its own clock, or `None` before the first
    /// precise sample.
    pub fn expected(&self) -> Option<Expected> {
        let trusted = self.state.lock().trusted;
        trusted.map(|(as_of, at)| Expected { at, as_of })
    }

    /// Returns the system time minus the database time, or `None` before the first sample.
    pub fn offset(&self) -> Option<TimeDelta> {
        let latest = self.state.lock().latest;
        latest.map(|trusted| Utc::now() - extrapolate(trusted, BootInstant::now()))
    }
}

/// The state of a [`DatabaseClock`], serialized for a live upgrade.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct ClockSnapshot(State);

fn is_within_tolerance(deviation: TimeDelta, round_trip: Duration) -> bool {
    deviation.abs().to_std().unwrap_or_default() <= STEP_TOLERANCE + round_trip / 2
}

fn extrapolate((boot, at): (BootInstant, DateTime<Utc>), now: BootInstant) -> DateTime<Utc> {
    let forward = TimeDelta::from_std(now.since(boot)).unwrap_or(TimeDelta::MAX);
    let backward = TimeDelta::from_std(boot.since(now)).unwrap_or(TimeDelta::MAX);
    at.checked_add_signed(forward - backward).unwrap_or(at)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TTL: Duration = Duration::from_secs(60);

    fn sample(boot: BootInstant, at: DateTime<Utc>) -> Sample {
        Sample { sent: boot, received: boot, at }
    }

    #[test]
    fn now_follows_the_database_and_not_the_system_clock() {
        let clock = DatabaseClock::new();
        let ahead = Utc::now() + TimeDelta::hours(3);
        clock.sample(sample(BootInstant::now(), ahead), TTL);
        let deviation = clock.now() - ahead;
        assert!(deviation >= TimeDelta::zero() && deviation < TimeDelta::seconds(5), "{deviation}");
        assert!(clock.offset().is_some_and(|deviation| deviation < TimeDelta::hours(-2)));
    }

    #[test]
    fn a_step_is_untrusted_for_one_ttl() {
        let clock = DatabaseClock::new();
        let boot = BootInstant::now();
        let at = Utc::now();
        assert_eq!(clock.sample(sample(boot, at), TTL), Trust::Steady);
        let stepped = at + TimeDelta::minutes(10);
        let later = boot + Duration::from_secs(1);
        assert_eq!(clock.sample(sample(later, stepped), TTL), Trust::Stepped(599_000));
        let expected = clock.expected().expect("there was a sample").at(later);
        assert!(expected - at < TimeDelta::minutes(1), "{expected}");
        let past = later + TTL;
        clock.sample(sample(past, stepped + TimeDelta::seconds(60)), TTL);
        let expected = clock.expected().expect("there was a sample").at(past);
        assert!((expected - stepped).abs() < TimeDelta::minutes(2), "{expected}");
    }

    #[test]
    fn a_second_step_restarts_the_wait() {
        let clock = DatabaseClock::new();
        let boot = BootInstant::now();
        let at = Utc::now();
        let read = |after: u64, deviation: i64| {
            let after = Duration::from_secs(after);
            let on = at + TimeDelta::from_std(after).expect("short") + TimeDelta::seconds(deviation);
            clock.sample(sample(boot + after, on), TTL)
        };
        assert_eq!(read(0, 0), Trust::Steady);
        assert_eq!(read(10, 600), Trust::Stepped(600_000));
        assert_eq!(read(20, 600), Trust::Steady);
        assert_eq!(read(50, 1_200), Trust::Stepped(600_000));
        assert_eq!(read(80, 1_200), Trust::Steady);
        assert!(clock.is_untrusted(), "one TTL after the first step is not enough");
        assert_eq!(read(111, 1_200), Trust::Steady);
        assert!(!clock.is_untrusted());
    }

    #[test]
    fn a_slow_sample_is_used_only_if_there_is_no_other() {
        let clock = DatabaseClock::new();
        let sent = BootInstant::now();
        let slow = |at| Sample { sent, received: sent + Duration::from_secs(4), at };
        clock.sample(slow(Utc::now() + TimeDelta::hours(3)), TTL);
        assert!(
            clock.offset().is_some_and(|deviation| deviation < TimeDelta::hours(-2)),
            "preferred to the system clock"
        );
        assert!(clock.expected().is_none(), "not used for takeovers");
        clock.sample(sample(sent, Utc::now()), TTL);
        clock.sample(slow(Utc::now() + TimeDelta::hours(3)), TTL);
        assert!(clock.offset().is_some_and(|deviation| deviation.abs() < TimeDelta::minutes(1)));
        assert!(!clock.is_untrusted());
    }
}
