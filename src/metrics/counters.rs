//! The process-wide counters and histograms, and the functions that update them.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime};

use prometheus_client::metrics::histogram::Histogram;

use super::jobs::{DURATION_BUCKETS, JobTable, Outcome};
use super::window_min::WindowMin;

/// Lateness buckets in seconds, from an uncontended claim to a catch-up run a day late.
const LATENESS_BUCKETS: [f64; 12] = [0.01, 0.05, 0.1, 0.5, 1.0, 5.0, 15.0, 60.0, 300.0, 900.0, 3_600.0, 86_400.0];

/// Renewal buckets in seconds. A renewal is one statement, limited to a quarter of the heartbeat interval.
const RENEWAL_BUCKETS: [f64; 10] = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1.0, 2.5, 5.0, 10.0];

/// The time left on a lease when a renewal succeeded or failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Margin {
    /// The time until the job is stopped or, if it continues without its lease, until the lock can be taken over.
    pub left: Duration,
    /// What `left` would be for a punctual renewal with an immediate response.
    pub on_time: Duration,
}

/// Why a database call failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DatabaseFailure {
    /// A row or the database file was locked, or all connections were in use.
    Busy,
    /// The connection could not be opened, or it broke.
    Unreachable,
    /// No response arrived in time.
    TimedOut,
    /// The database does not accept writes.
    ReadOnly,
    /// The database rejected the call.
    Refused,
}

#[derive(Debug)]
pub(super) struct Counters {
    pub(super) started_at: SystemTime,
    since: Instant,
    pub(super) jobs: JobTable,
    pub(super) lateness: Histogram,
    pub(super) holds: Histogram,
    pub(super) losses: AtomicU64,
    pub(super) renewals: Histogram,
    pub(super) failed_renewals: AtomicU64,
    margins: WindowMin,
    margin_ratios: WindowMin,
    database_failures: [AtomicU64; DatabaseFailure::ALL.len()],
}

pub(super) static COUNTERS: LazyLock<Counters> = LazyLock::new(|| Counters {
    started_at: SystemTime::now(),
    since: Instant::now(),
    jobs: JobTable::default(),
    lateness: Histogram::new(LATENESS_BUCKETS),
    holds: Histogram::new(DURATION_BUCKETS),
    losses: AtomicU64::default(),
    renewals: Histogram::new(RENEWAL_BUCKETS),
    failed_renewals: AtomicU64::default(),
    margins: WindowMin::default(),
    margin_ratios: WindowMin::default(),
    database_failures: Default::default(),
});

/// Sets the jobs that have their own series, and drops the series of all others.
pub fn set_jobs<'a>(names: impl Iterator<Item = &'a str>) {
    COUNTERS.jobs.set(names);
}

/// Records the start of a run. `late` is the delay after the scheduled time, and `None` for a retry.
pub fn run_started(late: Option<Duration>) {
    late.into_iter().for_each(|late| COUNTERS.lateness.observe(late.as_secs_f64()));
}

/// Records the end of a run. `took` is how long its process ran, if it had one.
pub fn run_ended(job: &str, outcome: Outcome, took: Option<Duration>) {
    let job = COUNTERS.jobs.get(job);
    job.add(outcome, 1);
    took.into_iter().for_each(|took| job.observe_duration(took));
}

/// Records `count` missed triggers.
pub fn triggers_missed(job: &str, count: u64) {
    COUNTERS.jobs.get(job).add(Outcome::Missed, count);
}

/// Records a lock grant. In all lock metrics, `job` is `""` for a client that is not a job.
pub fn lock_granted(job: &str) {
    increment(&COUNTERS.jobs.get(job).grants);
}

/// Records the grant of a lock that its previous holder had let expire.
pub fn lock_taken_over(job: &str) {
    let job = COUNTERS.jobs.get(job);
    increment(&job.grants);
    increment(&job.takeovers);
}

/// Records that a job was blocked by a held lock.
pub fn lock_contended(job: &str) {
    increment(&COUNTERS.jobs.get(job).contentions);
}

/// Records how long a released lock was held.
pub fn lock_held(held: Duration) {
    COUNTERS.holds.observe(held.as_secs_f64());
}

/// Records that a holder lost a lock that it still needed.
pub fn lock_lost() {
    increment(&COUNTERS.losses);
}

/// Records a successful renewal and its duration.
pub fn lease_renewed(took: Duration, margin: Margin) {
    COUNTERS.renewals.observe(took.as_secs_f64());
    COUNTERS.observe_margin(margin);
}

/// Records a renewal that got no response for this lease.
pub fn lease_not_renewed(margin: Margin) {
    increment(&COUNTERS.failed_renewals);
    COUNTERS.observe_margin(margin);
}

/// Counts a failed database call. Logging the consequence is left to the caller.
pub fn database_failed(why: DatabaseFailure) {
    increment(&COUNTERS.database_failures[why as usize]);
}

fn increment(count: &AtomicU64) {
    count.fetch_add(1, Ordering::Relaxed);
}

impl Counters {
    fn observe_margin(&self, margin: Margin) {
        let minute = self.minute();
        self.margins.observe(minute, margin.left.as_secs_f64());
        self.margin_ratios.observe(minute, margin.ratio());
    }

    /// Returns the smallest recent renewal margin, in seconds and as a fraction of the on-time margin.
    pub(super) fn min_margin(&self) -> Option<(f64, f64)> {
        let minute = self.minute();
        self.margins.min(minute).zip(self.margin_ratios.min(minute))
    }

    fn minute(&self) -> u64 {
        self.since.elapsed().as_secs() / 60
    }

    pub(super) fn database_failures(&self) -> [(DatabaseFailure, u64); DatabaseFailure::ALL.len()] {
        DatabaseFailure::ALL.map(|why| (why, self.database_failures[why as usize].load(Ordering::Relaxed)))
    }
}

impl Margin {
    /// Clamped because leases are renewed in batches, so some are renewed slightly early.
    fn ratio(self) -> f64 {
        (self.left.as_secs_f64() / self.on_time.as_secs_f64()).clamp(0.0, 1.0)
    }
}

impl DatabaseFailure {
    /// Every variant, in discriminant order.
    const ALL: [Self; 5] = [Self::Busy, Self::Unreachable, Self::TimedOut, Self::ReadOnly, Self::Refused];

    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Busy => "busy",
            Self::Unreachable => "unreachable",
            Self::TimedOut => "timed_out",
            Self::ReadOnly => "read_only",
            Self::Refused => "refused",
        }
    }
}
