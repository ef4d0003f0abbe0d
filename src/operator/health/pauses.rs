//! The pauses of jobs that were renamed or removed.

use super::{HealthInputs, Kind, Problem, argument};

pub(super) fn problems(inputs: &HealthInputs) -> Vec<Problem> {
    let mut jobs = Vec::from_iter(inputs.pause_windows.iter().filter_map(|window| window.job.as_deref()));
    jobs.sort_unstable();
    jobs.dedup();
    let problem = |job| {
        let text = inputs.pause_without_job(job)?;
        Some(Problem::new(Kind::PauseWithoutJob, format!("no host defines paused job {job}"), text).of_job(job))
    };
    jobs.into_iter().filter_map(problem).collect()
}

impl HealthInputs {
    /// Returns a warning if the job has its own pause, in effect or planned, but no host defines it.
    pub(crate) fn pause_without_job(&self, job: &str) -> Option<String> {
        // A job that no host is eligible for can be missing from the names.
        if self.has_job(job) || self.host_jobs.iter().any(|host| !host.is_forgotten && host.jobs.get(job).is_some()) {
            return None;
        }
        let pause = self.pause_windows.iter().find(|window| window.job.as_deref() == Some(job))?;
        let (state, flag) = if pause.has_started { ("is paused", "") } else { ("has a planned pause", "--planned ") };
        Some(format!(
            "Job {job} {state}, but no host defines it. If it was renamed, the pause does not apply to the new name. \
             To remove the pause, run `cronlatch resume {flag}{}`.",
            argument(job)
        ))
    }
}
