//! Says how often a job has failed in a row, and when it last succeeded.
//!
//! Each streak takes its own queries, so they are read only for people, and only a few at a time.

use std::collections::{BTreeMap, HashSet};

use chrono::{DateTime, Utc};

use super::health::HealthInputs;
use super::timestamp;
use crate::job::JobName;
use crate::store::alerts::FailureStreak;
use crate::store::{Store, StoreError};
use crate::trigger::outcome::Verdict;

/// As many as the problems that `status` lists.
/// `jobs JOB` and `why JOB` count the failures of any other job.
const MAX_STREAKS: u32 = 20;

/// The streaks of each job, one for each failing target.
pub(crate) type FailureStreaks = BTreeMap<String, Vec<FailureStreak>>;

/// Reads the streaks of one job. Cancel safe.
pub(crate) async fn of_job(store: &Store, job: &JobName, now: DateTime<Utc>) -> Result<Vec<FailureStreak>, StoreError> {
    let mut streaks = Vec::new();
    for target in store.least_successful_targets(job, MAX_STREAKS).await? {
        streaks.extend(store.failure_streak(job, &target, now).await?);
    }
    Ok(streaks)
}

/// Reads the streaks of the first failing jobs among `selected`, or among all jobs if that is empty. Cancel safe.
pub(crate) async fn of_failing_jobs(
    store: &Store,
    inputs: &HealthInputs,
    selected: &[String],
) -> Result<FailureStreaks, StoreError> {
    let failed = inputs.outcomes.iter().filter(|run| run.verdict() == Verdict::Problem);
    let mut failing = Vec::from_iter(failed.map(|run| (run.job.as_str(), &run.target)));
    failing.extend(inputs.missed.iter().map(|line| (line.job(), line.target())));
    failing.retain(|(job, _)| selected.is_empty() || selected.iter().any(|name| name == job));
    let mut seen = HashSet::new();
    failing.retain(|subject| seen.insert(*subject));
    failing.truncate(MAX_STREAKS as usize);

    let mut streaks = FailureStreaks::new();
    for (job, target) in failing {
        let Ok(name) = JobName::new(job) else { continue };
        let streak = store.failure_streak(&name, target, inputs.read_at).await?;
        streaks.entry(job.to_owned()).or_default().extend(streak);
    }
    Ok(streaks)
}

/// For example `failed 12 times since TIME; its last success was at TIME`.
pub(crate) fn describe(streak: &FailureStreak) -> String {
    let verb = if streak.has_misses { "failed or was missed" } else { "failed" };
    let bound = if streak.is_partial { "at least " } else { "" };
    let host = match streak.target.as_str() {
        "" => String::new(),
        host => format!(" on {host}"),
    };
    let success = match streak.last_success {
        Some(at) => format!("its last success was at {}", timestamp::display(at)),
        None => "its recent history has no success".to_owned(),
    };
    format!("{verb} {bound}{} times since {}{host}; {success}", streak.failures, timestamp::display(streak.since))
}
