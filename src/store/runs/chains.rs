//! The `after` dependencies between jobs, and the queries that show where a chain of jobs has stopped.
//!
//! A trigger that an upstream failure blocks has no row. Readers derive it from the upstream runs, so it disappears as
//! soon as a retry or rerun is pending, whichever version of the daemon recorded that.

use std::ops::Range;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use crate::job::JobName;
use crate::store::rows::{self, Row, column};
use crate::store::{MissedRow, RunRow, StoreError};

/// One entry in the `after` setting of a job.
#[derive(Clone, Debug)]
pub struct Dependency {
    pub job: String,
    pub upstream: String,
    /// When a daemon first registered the entry.
    pub since: DateTime<Utc>,
    /// The time up to which the history of `job` has been pruned.
    pub pruned_through: Option<DateTime<Utc>>,
}

/// Operations on chains of jobs.
#[async_trait]
pub trait Chains: Send + Sync {
    /// Replaces the upstream jobs of each given job, which must be registered. Idempotent.
    async fn register_upstreams(&self, jobs: &[(&JobName, &[JobName])]) -> Result<(), StoreError>;

    /// Returns the dependencies of all registered jobs.
    async fn dependencies(&self) -> Result<Vec<Dependency>, StoreError>;

    /// Returns the job and scheduled time of the latest `limit` triggers of `jobs` that have an attempt that ended
    /// without success, and none that succeeded. A trigger is included even if a rerun has repaired it.
    async fn failed_triggers(
        &self,
        jobs: &[&str],
        within: &Range<DateTime<Utc>>,
        limit: u32,
    ) -> Result<Vec<(String, DateTime<Utc>)>, StoreError>;

    /// Returns the latest 1,000 missed or paused ranges of `jobs` that overlap `within`, newest first, each with the
    /// stored schedule of its job.
    async fn unrun_ranges(
        &self,
        jobs: &[&str],
        within: &Range<DateTime<Utc>>,
    ) -> Result<Vec<(MissedRow, Option<String>)>, StoreError>;

    /// Returns the runs for each job and scheduled time, with that time and without output. A manual rerun counts for
    /// the time that it repeats, not for the time in its own row.
    async fn runs_for(&self, triggers: &[(&str, DateTime<Utc>)]) -> Result<Vec<(DateTime<Utc>, RunRow)>, StoreError>;
}

/// Returns the names of `jobs`, and one pair of job and upstream job for each dependency.
pub fn names_and_dependencies<'a>(jobs: &[(&'a JobName, &'a [JobName])]) -> (Vec<&'a str>, Vec<(&'a str, &'a str)>) {
    let pairs =
        jobs.iter().flat_map(|&(job, after)| after.iter().map(move |upstream| (job.as_str(), upstream.as_str())));
    (jobs.iter().map(|&(job, _)| job.as_str()).collect(), pairs.collect())
}

pub fn dependency(row: &impl Row) -> Result<Dependency, StoreError> {
    Ok(Dependency {
        job: column(row, "job")?,
        upstream: column(row, "upstream")?,
        since: column(row, "since")?,
        pruned_through: column(row, "pruned_through")?,
    })
}

pub fn failed_trigger(row: &impl Row) -> Result<(String, DateTime<Utc>), StoreError> {
    Ok((column(row, "job")?, column(row, "scheduled_at")?))
}

pub fn unrun_range(row: &impl Row) -> Result<(MissedRow, Option<String>), StoreError> {
    Ok((rows::missed_row(row)?, column(row, "schedule")?))
}

pub fn run_for(row: &impl Row) -> Result<(DateTime<Utc>, RunRow), StoreError> {
    Ok((column(row, "counts_for")?, rows::run_row(row)?))
}
