//! Snapshots of the values that are exported as gauges.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

/// A snapshot of this host.
#[derive(Clone, Debug)]
pub struct HostState {
    /// The number of configured jobs.
    pub jobs: usize,
    /// Whether the configuration files were valid when they were last read.
    pub is_config_valid: bool,
    /// The number of active runs.
    pub running_jobs: usize,
    /// The limit on active runs.
    pub max_running_jobs: u32,
    /// The number of triggers waiting for a run slot.
    pub waiting_triggers: usize,
    /// The number of runs in the cluster that are waiting for a lock or a host, as of about a second ago.
    pub waiting_runs: usize,
    /// The number of live daemons in the cluster, as of this daemon's last heartbeat.
    pub live_daemons: usize,
    /// Whether the database is reachable.
    pub is_database_up: bool,
    /// Whether the database lacks commits that this host has seen, in which case no run is claimed.
    pub is_database_behind: bool,
    /// This host's wall clock minus the database clock, in seconds. `None` until the database clock has been read.
    pub clock_offset: Option<f64>,
}

/// A snapshot of the job state in the database.
#[derive(Clone, Debug)]
pub struct ClusterState {
    /// When the snapshot was read, by this host's clock.
    pub read_at: SystemTime,
    /// One entry for each job.
    pub jobs: Vec<JobState>,
}

/// The last success of a job, and whether the job is overdue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobState {
    /// The name of the job.
    pub name: String,
    /// The Unix time at which the last successful run ended, if any.
    pub last_success: Option<Duration>,
    /// Whether the job is overdue. `None` if it has no `alert_if_no_success`.
    pub is_overdue: Option<bool>,
}

/// The result of a health check.
#[derive(Clone, Debug, Default)]
pub(crate) struct HealthState {
    /// The exit code of `status --check`.
    pub status: u8,
    /// The number of problems of each kind, including kinds that have none.
    pub problems: Vec<(&'static str, usize)>,
    /// The jobs that have a problem, with its kind.
    pub job_problems: BTreeSet<(String, &'static str)>,
    /// The number of notifications that are late or were recently abandoned.
    pub undelivered: u64,
    /// The jobs that have recently lost a run, with the Unix time of the latest loss.
    pub losses: Vec<(String, Duration)>,
}
