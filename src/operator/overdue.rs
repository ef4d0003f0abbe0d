//! Jobs that have not succeeded for longer than they may.

use super::when;
use crate::clock::human;
use crate::store::Silence;

/// The job, and its host if it has to succeed on each.
pub fn subject(silence: &Silence) -> String {
    match silence.target.as_str() {
        "" => silence.job.clone(),
        host => format!("{} on {host}", silence.job),
    }
}

/// That it is overdue, and since when.
pub fn sentence(silence: &Silence) -> String {
    let last = match silence.last_success {
        Some(at) => format!("Its last success was at {}.", when::people(at)),
        None => format!("It has had no successful run since it was first seen at {}.", when::people(silence.since)),
    };
    format!(
        "Job {} has not succeeded for {} (`alert_if_no_success` is {}). {last}",
        subject(silence),
        human(silence.quiet),
        human(silence.alert_after)
    )
}
