//! Events about notifications and pings.

use super::event;
use super::folding::{Failure, log_or_count};
use super::wording::with_period;
use crate::job::JobName;

/// An `on_failure` or `on_recovery` command succeeded.
pub fn notice_sent(job: &JobName, what: &str) {
    event!(info, "notice.sent", { job = job.as_str(), notice = what, }, "Ran the `{what}` command of job {job}.");
}

/// A webhook accepted a notification.
pub(crate) fn webhook_sent(job: &JobName, webhook: &str, what: &str) {
    event!(info, "notice.sent", {
        job = job.as_str(), notice = format!("notify.{webhook}"),
    }, "Sent the {what} notification of job {job} to webhook {webhook}.");
}

/// A notification will not be tried again.
pub(crate) fn notice_abandoned(job: &str, destination: &str, tries: i64, reason: &str) {
    event!(error, "notice.abandoned", {
        job, destination, tries, reason,
    }, "Gave up on a notification for job {job}: {}", with_period(reason));
}

/// A run took longer or shorter than `expect_duration`. Only one host logs this.
pub(crate) fn unexpected_duration(job: &JobName, run: &str, kind: &str, text: &str) {
    event!(warn, "job.unexpected_duration", { job = job.as_str(), run, kind, }, "{text}");
}

/// A notification failed. Repeats are summarized.
pub fn notice_failed(job: &JobName, why: &str) {
    log_or_count(Failure::Notice { job: job.to_string(), reason: why.to_owned() });
}

/// Too many notifications of a job were queued, so the oldest was dropped.
pub fn notice_dropped(job: &JobName) {
    event!(error, "notice.dropped", {
        job = job.as_str(),
    }, "Dropped the oldest notification for job {job} because too many are queued. Check whether its `on_failure` or \
        `on_recovery` command is slow.");
}

/// A ping failed. Repeats are summarized. `service` must be only the host, because the rest of the URL is a secret.
pub fn ping_failed(job: &JobName, service: &str, why: &str) {
    log_or_count(Failure::Ping { job: job.to_string(), service: service.to_owned(), reason: why.to_owned() });
}
