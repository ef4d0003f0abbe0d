//! Reads the inputs of health whose size depends on the number of jobs.

use chrono::{DateTime, Utc};

use super::placement::jobs_of_stopped_hosts;
use super::starvation::{STREAK, is_displaced};
use crate::job::JobName;
use crate::job::outline::HostJobs;
use crate::operator::time_zones::host_versions;
use crate::store::outbox::Undelivered;
use crate::store::{Attempt, Extensions, HostTzdata, MissedRow, RunRow, SharedStore, StoreError};

/// What health needs besides [`ClusterStatus`](crate::operator::ClusterStatus). Reading it takes a fixed number of
/// queries, which return a few rows for each job.
///
/// Runs and ranges are left out for removed jobs, and for the per-host triggers of a host that has no daemon because it
/// was stopped or forgotten. They stay in the database and count again when that host returns.
#[derive(Clone, Debug, Default)]
pub(crate) struct HealthInputs {
    /// The database's time.
    pub read_at: DateTime<Utc>,
    /// The current jobs, sorted.
    pub names: Vec<JobName>,
    /// The latest outcome of each job and target.
    pub outcomes: Vec<RunRow>,
    /// The newest runs since that outcome that were skipped or replaced, newest first.
    pub displaced: Vec<Attempt>,
    /// The latest range of missed triggers of each job and target.
    pub missed: Vec<MissedRow>,
    /// The jobs that each host registered last.
    pub host_jobs: Vec<HostJobs>,
    /// The jobs that only a stopped host has, with that host.
    pub left_behind: Vec<(JobName, HostJobs)>,
    pub tzdata: Vec<HostTzdata>,
    /// Pairs of a job and one of its upstream jobs.
    pub dependencies: Vec<(String, String)>,
    pub undelivered: Vec<Undelivered>,
}

impl HealthInputs {
    /// Cancel safe.
    pub(crate) async fn read(store: &SharedStore) -> Result<Self, StoreError> {
        let extensions = Extensions::of(store);
        let records = extensions.health();
        let (mut names, mut former) = (store.job_names().await?, store.former_jobs().await?);
        let (host_jobs, read_at) = records.host_jobs().await?;
        let left_behind = jobs_of_stopped_hosts(&former, &host_jobs, &store.known_hosts().await?);
        former.retain(|name| left_behind.binary_search_by(|(job, _)| job.cmp(name)).is_err());
        let is_current = |job: &str| former.binary_search_by(|name| name.as_str().cmp(job)).is_err();
        names.retain(|name| is_current(name.as_str()));

        let runs = records.latest_runs(STREAK).await?.into_iter().filter(|run| is_current(&run.row.job));
        let (mut displaced, outcomes): (Vec<_>, Vec<_>) = runs.partition(|run| is_displaced(&run.row));
        displaced.sort_by_key(|run| std::cmp::Reverse(run.row.scheduled_at));
        let mut outcomes: Vec<_> = outcomes.into_iter().map(|run| run.row).collect();
        outcomes.sort_by(|a, b| (&a.job, a.target.as_str()).cmp(&(&b.job, b.target.as_str())));
        let mut missed = records.latest_missed_ranges().await?;
        missed.retain(|range| is_current(&range.job));
        let tzdata = host_versions(store).await?.hosts;
        let dependencies = extensions.chains().dependencies().await?;
        let dependencies =
            dependencies.into_iter().filter(|it| is_current(&it.job)).map(|it| (it.job, it.upstream)).collect();
        let undelivered = extensions.outbox().undelivered().await?;
        Ok(Self {
            read_at,
            names,
            outcomes,
            displaced,
            missed,
            host_jobs,
            left_behind,
            tzdata,
            dependencies,
            undelivered,
        })
    }

    pub(crate) fn has_job(&self, job: &str) -> bool {
        self.names.binary_search_by(|name| name.as_str().cmp(job)).is_ok()
    }
}
