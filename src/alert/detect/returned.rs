//! Finds the times that a downstream job missed while it was in no host's files, which would otherwise leave no trace.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};

use crate::alert::LoadedJobs;
use crate::events;
use crate::job::Job;
use crate::store::watches::Subject;
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::host::Host;
use crate::trigger::{MissedReason, RunState, Target};

/// Each missed time gets a run and delays the registration, so only the newest are recorded.
const MAX_TIMES: u32 = 1_000;

/// A downstream job that no daemon has, and that is about to be registered again.
pub(crate) struct ReturningJob<'a> {
    job: &'a Job,
    target: Target,
    removed_at: DateTime<Utc>,
}

impl<'a> ReturningJob<'a> {
    /// Call it before the registration, which erases the time of the removal.
    pub(crate) async fn find(store: &Store, jobs: &'a dyn LoadedJobs, host: &Host) -> Result<Vec<Self>, StoreError> {
        let downstream = jobs.enabled_jobs().filter(|job| !job.after.is_empty() && host.accounts_for(job));
        let mut names = Vec::from_iter(downstream.map(|job| job.name.as_str()));
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let (records, _) = store.host_jobs().await?;
        if let Some(own) = records.iter().find(|record| record.host == host.name) {
            names.retain(|name| own.jobs.get(*name).is_none_or(|job| job.not_loaded));
        }
        let elsewhere = BTreeSet::from_iter(store.loaded_among(&names).await?);
        let returning = |(Subject { job, target }, removed_at)| {
            let job = jobs.job(&job).filter(|job| host.target(job) == target)?;
            let was_missing = !target.as_str().is_empty() || !elsewhere.contains(job.name.as_str());
            was_missing.then_some(Self { job, target, removed_at })
        };
        Ok(store.recent_removals(&names).await?.into_iter().filter_map(returning).collect())
    }

    /// Call it after the job is subscribed, so that the records cause an alert. Safe to repeat.
    pub(crate) async fn record_missed_times(&self, store: &Store) -> Result<(), StoreError> {
        let name = self.job.name.as_str();
        let upstream = || self.job.after.iter().map(|job| job.as_str());
        let since = Vec::from_iter(upstream().map(|job| (Subject::new(job, &self.target), self.removed_at)));
        let recent = store.started_runs(&since, MAX_TIMES).await?;
        let times =
            BTreeSet::from_iter(recent.values().flatten().filter(|run| run.has_succeeded).map(|run| run.counts_for));
        let mut recorded = Vec::new();
        for at in times {
            let triggers = Vec::from_iter(upstream().chain([name]).map(|job| (job, at)));
            let runs = store.runs_for(&triggers).await?;
            if let Some(success) = self.unanswered_success(&runs)
                && store.record_unqueued(name, at, success).await?
            {
                recorded.push(at);
            }
        }
        if let Some((first, last)) = recorded.first().zip(recorded.last()) {
            events::triggers_missed(&self.job.name, *first, *last, recorded.len() as u64, MissedReason::Edited);
        }
        Ok(())
    }

    /// Among the runs for one time, returns the success that would have queued the job's, if that is missing.
    fn unanswered_success<'r>(&self, runs: &'r [(DateTime<Utc>, RunRow)]) -> Option<&'r RunRow> {
        let runs = || runs.iter().map(|(_, run)| run).filter(|run| run.target == self.target);
        let first_success = |job: &str| {
            runs().filter(|run| run.job == job && run.state == RunState::Succeeded).min_by_key(|run| run.finished_at)
        };
        let successes: Option<Vec<_>> = self.job.after.iter().map(|job| first_success(job.as_str())).collect();
        let last = successes?.into_iter().max_by_key(|run| (run.finished_at, run.run))?;
        (last.finished_at > Some(self.removed_at) && runs().all(|run| run.job != self.job.name.as_str()))
            .then_some(last)
    }
}
