//! The pauses of jobs that were renamed or removed, and the pauses and windows that were not ended.

use std::collections::HashSet;

use chrono::{DateTime, TimeDelta, Utc};

use super::{HealthInputs, Kind, Problem, argument};
use crate::operator::timestamp;
use crate::store::problems::FORGOTTEN_PAUSE;

/// A maintenance window without an end is planned work until it is this old.
pub(super) const FORGOTTEN_AFTER: TimeDelta = TimeDelta::days(1);

pub(super) fn endless_window(inputs: &HealthInputs, min_age: TimeDelta, now: DateTime<Utc>) -> Option<Problem> {
    let mut endless = inputs.pause_windows.iter().filter(|it| it.job.is_none() && it.until.is_none() && it.has_started);
    let window = endless.find(|window| now.max(window.from) - window.from >= min_age)?;
    let cause = format!("has paused all jobs since {}", timestamp::display(window.from));
    let opening = "A maintenance window without an end ";
    let advice = "Run `cronlatch resume --window`, or give it an end with `cronlatch pause --all --for DURATION`.";
    Some(Problem::new(Kind::EndlessWindow, "a maintenance window has no end", opening, cause).advising(advice))
}

/// Returns the pauses of enabled jobs that seem to be forgotten, oldest first.
pub(super) fn endless_pauses(inputs: &HealthInputs, now: DateTime<Utc>) -> impl Iterator<Item = Problem> {
    let old = inputs.pause_windows.iter().filter(move |it| it.until.is_none() && now - it.from >= FORGOTTEN_PAUSE);
    old.filter_map(move |pause| {
        let job = pause.job.as_deref().filter(|job| inputs.is_enabled_somewhere(job))?;
        let name = argument(job);
        let opening = format!("Job {job} has been paused without an end ");
        let cause = format!("since {}", timestamp::display(pause.from));
        let advice = format!(
            "Run `cronlatch resume {name}`, give the pause an end with `cronlatch pause {name} --for DURATION`, or set \
             `enabled = false`."
        );
        let problem = Problem::new(Kind::EndlessPause, format!("the pause of {job} has no end"), opening, cause);
        Some(problem.advising(advice).of_job(job))
    })
}

/// Adds the jobs that are downstream of `jobs`.
pub(super) fn with_downstream<'a>(mut jobs: HashSet<&'a str>, inputs: &'a HealthInputs) -> HashSet<&'a str> {
    loop {
        let before = jobs.len();
        for (job, upstream) in &inputs.dependencies {
            if jobs.contains(upstream.as_str()) {
                jobs.insert(job);
            }
        }
        if jobs.len() == before {
            return jobs;
        }
    }
}

pub(super) fn problems(inputs: &HealthInputs) -> Vec<Problem> {
    let mut jobs = Vec::from_iter(inputs.pause_windows.iter().filter_map(|window| window.job.as_deref()));
    jobs.sort_unstable();
    jobs.dedup();
    jobs.into_iter().filter_map(|job| inputs.pause_without_job(job)).collect()
}

impl HealthInputs {
    /// Returns a problem if the job has its own pause, in effect or planned, but no host defines it.
    pub(crate) fn pause_without_job(&self, job: &str) -> Option<Problem> {
        // A job that no host is eligible for can be missing from the names.
        if self.has_job(job) || self.host_jobs.iter().any(|host| !host.is_forgotten && host.jobs.get(job).is_some()) {
            return None;
        }
        let pause = self.pause_windows.iter().find(|window| window.job.as_deref() == Some(job))?;
        let (state, flag) = if pause.has_started { ("is paused", "") } else { ("has a planned pause", "--planned ") };
        let opening = format!("Job {job} {state}, but no host defines it");
        let problem = Problem::new(Kind::PauseWithoutJob, format!("no host defines paused job {job}"), opening, "")
            .noting(["If it was renamed, the pause does not apply to the new name.".to_owned()])
            .advising(format!("To remove the pause, run `cronlatch resume {flag}{}`.", argument(job)));
        Some(problem.of_job(job))
    }
}
