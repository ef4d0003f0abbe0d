//! Per-job policies for overlaps, crashes, missed triggers, failures, lost leases and start delays.

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher13;

use super::JobName;
use crate::fleet::HostName;

/// What to do with a trigger whose lock is held by another run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "overlap", content = "wait_for")]
pub enum Overlap {
    /// Skip the trigger and record the holder that blocked it.
    Skip,
    /// Wait up to this long for the lock. At most one trigger per job waits.
    Wait(Duration),
    /// Stop the job's current run and wait up to this long for its lock. If anything else holds the lock, skip the
    /// trigger.
    Replace(Duration),
}

/// What to do with a run whose host died.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "on_crash")]
pub enum OnCrash {
    /// Record the run as lost (at-most-once execution).
    Record,
    /// Run the trigger again (at-least-once execution).
    Rerun {
        /// The maximum number of reruns per trigger.
        #[serde(rename = "max_reruns")]
        max: u32,
    },
}

/// What to do with triggers that no host could run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "catch_up")]
pub enum CatchUp {
    /// Run the most recent trigger late and record the others as missed.
    Latest,
    /// Run the most recent `max_runs` triggers late, oldest first, and record the others as missed.
    All {
        /// The maximum number of late runs; at least 1.
        #[serde(rename = "catch_up_max_runs")]
        max_runs: u32,
        /// The minimum time between the starts of two late runs.
        #[serde(rename = "catch_up_spacing")]
        spacing: Duration,
    },
    /// Record all of them as missed.
    None,
}

/// The retry policy for failed runs. All attempts share one lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retries {
    /// The maximum number of attempts after the first.
    #[serde(rename = "retries")]
    pub most: u32,
    /// The delay before the first retry. It doubles with each retry, and jitter is added.
    #[serde(rename = "retry_delay")]
    pub delay: Duration,
    /// The upper bound of the delay.
    #[serde(rename = "retry_max_delay")]
    pub longest_delay: Duration,
}

impl Default for Retries {
    fn default() -> Self {
        Self { most: 0, delay: Duration::from_secs(10), longest_delay: Duration::from_secs(600) }
    }
}

/// The exit codes that count as success. The default is 0 only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SuccessCodes(BTreeSet<u8>);

impl SuccessCodes {
    /// Returns `None` if `codes` is empty.
    pub fn new(codes: BTreeSet<u8>) -> Option<Self> {
        (!codes.is_empty()).then_some(Self(codes))
    }

    /// Whether `code` counts as success.
    pub fn has(&self, code: i32) -> bool {
        u8::try_from(code).is_ok_and(|code| self.0.contains(&code))
    }

    /// Returns the codes in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = u8> + '_ {
        self.0.iter().copied()
    }
}

impl Default for SuccessCodes {
    fn default() -> Self {
        Self(BTreeSet::from([0]))
    }
}

/// What to do with a running job whose lease is lost or cannot be renewed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnLeaseLost {
    /// Kill its processes before another host can take the lock.
    #[default]
    Kill,
    /// Let it continue, although another host may then run the job concurrently. This is safe only if the job checks
    /// the fencing token or tolerates overlap.
    Continue,
}

/// Returns the delay between a job's scheduled time and its start: a whole number of seconds less than `splay`.
///
/// The delay is derived from the job name, so it is the same on all hosts, after restarts and in every version.
pub fn start_delay(job: &JobName, splay: Duration) -> Duration {
    hashed_delay(job.as_str(), splay)
}

/// Like [`start_delay`], for `splay_by_host`. The delay is derived from the job and host names.
pub(crate) fn host_start_delay(job: &JobName, host: &HostName, splay: Duration) -> Duration {
    hashed_delay(&format!("{job}@{host}"), splay)
}

fn hashed_delay(name: &str, splay: Duration) -> Duration {
    let Some(seconds) = std::num::NonZero::new(splay.as_secs()) else { return Duration::ZERO };
    let mut hasher = SipHasher13::new_with_keys(0x7370_6c61_7900_0000, 0x0000_6372_6f6e);
    name.hash(&mut hasher);
    Duration::from_secs(hasher.finish() % seconds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_are_stable_below_the_splay_and_spread() {
        let splay = Duration::from_secs(600);
        let name = |n: u32| JobName::new(format!("job-{n}")).expect("a name");
        assert_eq!(start_delay(&name(1), splay), Duration::from_secs(87), "never change it");
        assert_eq!(start_delay(&name(1), Duration::ZERO), Duration::ZERO);
        let mut tenths = [0_u32; 10];
        for n in 0..1_000 {
            let delay = start_delay(&name(n), splay);
            assert!(delay < splay);
            tenths[usize::try_from(delay.as_secs() / 60).expect("below ten")] += 1;
        }
        assert!(tenths.iter().all(|tenth| (60..150).contains(tenth)), "{tenths:?}");
    }
}

/// The range in which the duration of a run is normal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExpectedDuration {
    pub min: Option<Duration>,
    pub max: Option<Duration>,
}

/// What it means that processes were killed after the main process of a run had succeeded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum OnBackgroundKill {
    /// Like `Fail` if one of them was still in the job's session, and otherwise like `Warn`.
    #[default]
    BySession,
    /// The run succeeds, and `status` warns.
    Warn,
    Ignore,
    Fail,
}

impl OnBackgroundKill {
    /// `is_in_session` says whether one of the killed processes was still in the job's session.
    pub(crate) fn fails_run(self, is_in_session: bool) -> bool {
        match self {
            Self::BySession => is_in_session,
            Self::Warn | Self::Ignore => false,
            Self::Fail => true,
        }
    }
}
