//! Events about notifications and pings.

use super::event;
use super::folding::{Failure, log_or_count};
use super::wording::with_period;
use crate::job::{CLUSTER, JobName};

/// An `on_failure` or `on_recovery` command succeeded.
pub fn notice_sent(job: &JobName, what: &str) {
    event!(info, "notice.sent", { job = job.as_str(), notice = what, }, "Ran the `{what}` command of job {job}.");
}

/// A webhook accepted a notification.
pub(crate) fn webhook_sent(job: &str, webhook: &str, what: &str) {
    event!(info, "notice.sent", {
        job, notice = format!("notify.{webhook}"),
    }, "Sent the {what} notification of {} to webhook {webhook}.", subject(job));
}

/// A notification will not be tried again.
pub(crate) fn notice_abandoned(job: &str, destination: &str, tries: i64, reason: &str) {
    event!(error, "notice.abandoned", {
        job, destination, tries, reason,
    }, "Gave up on a notification for {}: {}", subject(job), with_period(reason));
}

/// A run took longer or shorter than `expect_duration`. Only one host logs this.
pub(crate) fn unexpected_duration(job: &JobName, run: &str, kind: &str, text: &str) {
    event!(warn, "job.unexpected_duration", { job = job.as_str(), run, kind, }, "{text}");
}

/// A notification of a job or the cluster failed. Repeats are summarized.
pub(crate) fn delivery_failed(job: &str, why: &str) {
    log_or_count(Failure::Notice { job: job.to_owned(), reason: why.to_owned() });
}

/// Another host has sent no heartbeat for `alert_after`. Only one host logs this.
pub(crate) fn host_down(peer: &str, text: &str) {
    event!(error, "host.down", { peer, }, "{text}");
}

/// A host that was reported as down is back, or was forgotten. Only one host logs this.
pub(crate) fn host_up(peer: &str, text: &str) {
    event!(info, "host.up", { peer, }, "{text}");
}

pub(super) fn subject(job: &str) -> String {
    if job == CLUSTER { "the cluster".to_owned() } else { format!("job {job}") }
}

/// A ping failed. Repeats are summarized. `service` must be only the host, because the rest of the URL is a secret.
pub fn ping_failed(job: &JobName, service: &str, why: &str) {
    log_or_count(Failure::Ping { job: job.to_string(), service: service.to_owned(), reason: why.to_owned() });
}
