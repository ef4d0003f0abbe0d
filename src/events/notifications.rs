//! Events about notifications and pings.

use super::event;
use super::folding::{Failure, log_or_count};
use crate::job::JobName;

/// An `on_failure` or `on_recovery` command succeeded.
pub fn notice_sent(job: &JobName, what: &str) {
    event!(info, "notice.sent", { job = job.as_str(), notice = what, }, "Ran the `{what}` command of job {job}.");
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
