//! Per-job counters.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::RwLock;
use prometheus_client::metrics::histogram::Histogram;

/// Duration buckets in seconds, from a script with nothing to do to a backup that takes a weekend.
pub(super) const DURATION_BUCKETS: [f64; 13] =
    [0.01, 0.1, 1.0, 5.0, 15.0, 60.0, 300.0, 900.0, 3_600.0, 14_400.0, 43_200.0, 86_400.0, 259_200.0];

/// The outcome of a run, or of a trigger that never ran.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The run succeeded.
    Succeeded,
    /// The run failed or could not be started.
    Failed,
    /// The run exceeded its `timeout`.
    TimedOut,
    /// The run was cancelled.
    Cancelled,
    /// The lease ended before the run did, or the host died.
    Lost,
    /// The trigger was blocked and skipped.
    Skipped,
    /// No host could claim the trigger in time.
    Missed,
}

#[derive(Debug, Default)]
pub(super) struct JobCounters {
    outcomes: [AtomicU64; Outcome::ALL.len()],
    pub(super) grants: AtomicU64,
    pub(super) contentions: AtomicU64,
    pub(super) takeovers: AtomicU64,
    /// Allocated when the job's first process ends.
    pub(super) durations: OnceLock<Histogram>,
}

type ByName = BTreeMap<Arc<str>, Arc<JobCounters>>;

/// The counters of each configured job, and one shared set for all other jobs.
#[derive(Debug, Default)]
pub(super) struct JobTable {
    /// Replaced on each configuration load. A scrape clones the `Arc`, so that it never blocks counting.
    named: RwLock<Arc<ByName>>,
    others: Arc<JobCounters>,
}

impl Outcome {
    /// Every variant, in discriminant order.
    pub(super) const ALL: [Self; 7] =
        [Self::Succeeded, Self::Failed, Self::TimedOut, Self::Cancelled, Self::Lost, Self::Skipped, Self::Missed];

    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::TimedOut => "timed_out",
            Self::Cancelled => "cancelled",
            Self::Lost => "lost",
            Self::Skipped => "skipped",
            Self::Missed => "missed",
        }
    }
}

impl JobCounters {
    pub(super) fn add(&self, outcome: Outcome, count: u64) {
        self.outcomes[outcome as usize].fetch_add(count, Ordering::Relaxed);
    }

    pub(super) fn count(&self, outcome: Outcome) -> u64 {
        self.outcomes[outcome as usize].load(Ordering::Relaxed)
    }

    pub(super) fn observe_duration(&self, duration: Duration) {
        self.durations.get_or_init(|| Histogram::new(DURATION_BUCKETS)).observe(duration.as_secs_f64());
    }
}

impl JobTable {
    /// Replaces the set of jobs. Jobs that remain keep their counts.
    pub(super) fn set<'a>(&self, names: impl Iterator<Item = &'a str>) {
        let mut named = self.named.write();
        let known = |name: &str| named.get_key_value(name).map(|(name, job)| (name.clone(), job.clone()));
        *named = Arc::new(names.map(|name| known(name).unwrap_or_else(|| (name.into(), Arc::default()))).collect());
    }

    pub(super) fn get(&self, name: &str) -> Arc<JobCounters> {
        self.named.read().get(name).unwrap_or(&self.others).clone()
    }

    /// Returns the shared counters, named `""`, followed by those of each job in name order.
    pub(super) fn all(&self) -> Vec<(Arc<str>, Arc<JobCounters>)> {
        let named = self.named.read().clone();
        let named = named.iter().map(|(name, job)| (name.clone(), job.clone()));
        std::iter::once(("".into(), self.others.clone())).chain(named).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unconfigured_jobs_are_counted_together() {
        let jobs = JobTable::default();
        jobs.set(["backup", "report"].into_iter());
        for name in ["backup", "report", "foreign", "left"] {
            jobs.get(name).add(Outcome::Failed, 1);
        }
        jobs.set(["new", "backup"].into_iter());
        jobs.get("report").add(Outcome::Failed, 1);
        let all = jobs.all();
        let counted: Vec<_> = all.iter().map(|(name, job)| (&**name, job.count(Outcome::Failed))).collect();
        assert_eq!(counted, [("", 3), ("backup", 1), ("new", 0)]);
    }

    #[test]
    fn each_outcome_has_its_own_counter() {
        let job = JobCounters::default();
        for (times, outcome) in (1..).zip(Outcome::ALL) {
            job.add(outcome, times);
        }
        assert_eq!(Outcome::ALL.map(|outcome| job.count(outcome)), [1, 2, 3, 4, 5, 6, 7]);
    }
}
