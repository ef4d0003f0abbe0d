//! The per-lock statistics that a [`Tally`](super::Tally) produces.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::fact::{Blocker, Command, Loss};
use crate::trigger::RunState;

/// The statistics of one lock in a time window.
#[derive(Clone, Debug, PartialEq)]
pub struct LockReport {
    /// The lock's name.
    pub lock: String,
    /// How often it was granted.
    pub grants: usize,
    /// The hosts it was granted to, most grants first.
    pub hosts: Vec<HostShare>,
    /// The durations of the holds that have ended.
    pub held: DurationStats,
    /// The fraction of the window in which it was held, from 0 to 1.
    pub share: f64,
    /// The same fraction for each part of the window.
    pub parts: Vec<f64>,
    /// The current holder.
    pub holder: Option<Holder>,
    /// The blocked triggers, oldest first.
    pub held_off: Vec<BlockedTrigger>,
    /// The wait times of the blocked triggers, except those that were skipped immediately.
    pub waits: DurationStats,
    /// How often a lease expired.
    pub expired: usize,
    /// How often an expired lock was taken over.
    pub taken_over: usize,
    /// The runs lost while holding it, in order of detection.
    pub lost: Vec<Loss>,
}

/// The holder of a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    /// The holder's host.
    pub host: Option<String>,
    /// The job, if a run holds the lock.
    pub job: Option<String>,
    /// The command, if an ad hoc command holds the lock.
    pub command: Option<Command>,
    /// The ID of the latest attempt.
    pub run: Option<String>,
    /// When the hold began.
    pub since: DateTime<Utc>,
}

/// One host's use of a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostShare {
    /// The host's name.
    pub host: String,
    /// How often it was granted the lock.
    pub grants: usize,
    /// The total time held. An open hold counts until the end of the window.
    pub held: Duration,
}

/// A blocked trigger and its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockedTrigger {
    /// The run ID.
    pub run: String,
    /// The job's name.
    pub job: String,
    /// The scheduled time.
    pub scheduled_at: Option<DateTime<Utc>>,
    /// When it was blocked.
    pub at: DateTime<Utc>,
    /// The lock's holder at that time.
    pub by: Blocker,
    /// The outcome.
    pub became: WaitOutcome,
    /// The time until it ran or ended, or until the end of the window. Zero if it was skipped immediately.
    pub waited: Duration,
}

/// The outcome of a blocked trigger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WaitOutcome {
    /// It got the lock after waiting.
    Ran,
    /// It is still waiting.
    Waiting,
    /// It ended without running.
    Over {
        /// Its final state.
        state: RunState,
        /// The reason code.
        reason: String,
    },
}

impl WaitOutcome {
    /// Returns `ran`, `waiting`, or the final state, such as `skipped`.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Ran => "ran",
            Self::Waiting => "waiting",
            Self::Over { state, .. } => state.as_str(),
        }
    }
}

/// Summary statistics of a set of durations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DurationStats {
    /// The number of durations.
    pub count: usize,
    /// The 50th percentile.
    pub median: Duration,
    /// The 99th percentile.
    pub p99: Duration,
    /// The maximum.
    pub longest: Duration,
    /// The sum.
    pub total: Duration,
}

impl DurationStats {
    /// Computes nearest-rank percentiles, so each is one of the inputs. All values are zero for an empty input.
    pub fn of(mut durations: Vec<Duration>) -> Self {
        durations.sort_unstable();
        let count = durations.len();
        let Some(longest) = durations.last().copied() else { return Self::default() };
        let percentile = |percent: usize| durations[(count * percent).div_ceil(100).max(1) - 1];
        Self { count, median: percentile(50), p99: percentile(99), longest, total: durations.iter().sum() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds(seconds: impl IntoIterator<Item = u64>) -> Vec<Duration> {
        seconds.into_iter().map(Duration::from_secs).collect()
    }

    #[test]
    fn percentiles_use_the_nearest_rank() {
        let figures = |stats: DurationStats| {
            let all = [stats.median, stats.p99, stats.longest, stats.total];
            all.map(|duration| duration.as_secs())
        };
        assert_eq!(DurationStats::of(vec![]), DurationStats::default());
        assert_eq!(figures(DurationStats::of(seconds([7]))), [7, 7, 7, 7]);
        assert_eq!(figures(DurationStats::of(seconds([1, 9, 4]))), [4, 9, 9, 14]);
        assert_eq!(figures(DurationStats::of(seconds((1..=200).rev()))), [100, 198, 200, 20_100]);
    }
}
