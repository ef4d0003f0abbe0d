//! Describes jobs that have not succeeded within `alert_if_no_success`.

use super::timestamp;
use crate::clock::human;
use crate::store::Silence;

/// Names the job, and the host if the job has to succeed on every host.
pub fn subject(silence: &Silence) -> String {
    match silence.target.as_str() {
        "" => silence.job.clone(),
        host => format!("{} on {host}", silence.job),
    }
}

/// States that the job is overdue and when it last succeeded.
pub fn sentence(silence: &Silence) -> String {
    format!("Job {} {}. {}", subject(silence), cause(silence), last_success(silence))
}

pub(super) fn cause(silence: &Silence) -> String {
    format!("has not succeeded for {} (`alert_if_no_success` is {})", human(silence.quiet), human(silence.alert_after))
}

pub(super) fn last_success(silence: &Silence) -> String {
    match silence.last_success {
        Some(at) => format!("Its last success was at {}.", timestamp::display(at)),
        None => {
            format!("It has had no successful run since it was first seen at {}.", timestamp::display(silence.since))
        }
    }
}
