use std::time::Duration;

use chrono::{DateTime, Utc};

use super::{at, event, human, ms};
use crate::job::JobName;
use crate::trigger::Target;

/// How long a job has not succeeded.
#[derive(Clone, Copy, Debug)]
pub struct SilenceLabel<'a> {
    /// Which job.
    pub job: &'a JobName,
    /// For whom.
    pub target: &'a Target,
    /// Its last success, if there was any since it is watched.
    pub last_success: Option<DateTime<Utc>>,
    /// How long it has been silent, without the time in which it was paused.
    pub quiet: Duration,
    /// How long it may be.
    pub alert_after: Duration,
}

impl SilenceLabel<'_> {
    /// `job`, or `job on host NAME`.
    fn subject(&self) -> String {
        match self.target.as_str() {
            "" => self.job.to_string(),
            host => format!("{} on host {host}", self.job),
        }
    }
}

/// A job has not succeeded for longer than it may. One host of all says so, once a silence.
pub fn job_overdue(label: SilenceLabel<'_>) {
    let last = label.last_success.map_or_else(|| "never".to_owned(), at);
    event!(error, "job.overdue", {
        job = label.job.as_str(), target = label.target.as_str(), last_success_at = label.last_success.map(at),
        quiet_ms = ms(label.quiet), alert_after_ms = ms(label.alert_after),
    }, "Job {} has not succeeded for {} (`alert_if_no_success` is {}). Last success: {last}. \
        Check its recent runs with `cronlatch runs {}`.",
        label.subject(), human(label.quiet), human(label.alert_after), label.job);
}

/// It has succeeded after that was said.
pub fn job_recovered(label: SilenceLabel<'_>) {
    event!(info, "job.recovered", {
        job = label.job.as_str(), target = label.target.as_str(), last_success_at = label.last_success.map(at),
        alert_after_ms = ms(label.alert_after),
    }, "Job {} has succeeded again and is no longer overdue.", label.subject());
}
