//! Events about jobs that are late, or have not succeeded within `alert_if_no_success`.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::{at, event, human, ms};
use crate::job::JobName;
use crate::trigger::Target;

/// Identifies an overdue job and how long it has gone without a success.
#[derive(Clone, Copy, Debug)]
pub struct OverdueLabel<'a> {
    /// The name of the job.
    pub job: &'a JobName,
    /// The host, if the job runs on every host.
    pub target: &'a Target,
    /// The last success since monitoring began, if any.
    pub last_success: Option<DateTime<Utc>>,
    /// The time without a success, excluding the time in which the job was not meant to run.
    pub quiet: Duration,
    /// The job's `alert_if_no_success` period.
    pub alert_after: Duration,
}

impl OverdueLabel<'_> {
    /// `job`, or `job on host NAME`.
    fn subject(&self) -> String {
        match self.target.as_str() {
            "" => self.job.to_string(),
            host => format!("{} on host {host}", self.job),
        }
    }
}

/// A job became overdue. Only one host logs this, once for each overdue period.
pub fn job_overdue(label: OverdueLabel<'_>) {
    let last = label.last_success.map_or_else(|| "never".to_owned(), at);
    event!(error, "job.overdue", {
        job = label.job.as_str(), target = label.target.as_str(), last_success_at = label.last_success.map(at),
        quiet_ms = ms(label.quiet), alert_after_ms = ms(label.alert_after),
    }, "Job {} has not succeeded for {} (`alert_if_no_success` is {}). Last success: {last}. \
        Check its recent runs with `cronlatch runs {}`.",
        label.subject(), human(label.quiet), human(label.alert_after), label.job);
}

/// An overdue job succeeded.
pub fn job_recovered(label: OverdueLabel<'_>) {
    event!(info, "job.recovered", {
        job = label.job.as_str(), target = label.target.as_str(), last_success_at = label.last_success.map(at),
        alert_after_ms = ms(label.alert_after),
    }, "Job {} has succeeded again and is no longer overdue.", label.subject());
}

/// A job has started no run within `alert_if_late` of a due time. Only one host logs this.
pub(crate) fn job_late(job: &str, target: &Target, due_at: DateTime<Utc>, text: &str) {
    event!(warn, "job.late", { job = job, target = target.as_str(), due_at = at(due_at), }, "{text}");
}
