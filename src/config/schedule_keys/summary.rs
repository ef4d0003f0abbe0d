//! Describes when and where a job runs, for `cronlatch check`.

use std::path::PathBuf;
use std::time::Duration;

use super::raw::RawSchedule;
use crate::clock::human;
use crate::config::document::Location;
use crate::config::problem::Position;
use crate::job::{Job, JobName};

/// A description of when and where a job runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduleSummary {
    /// The job's name.
    pub job: JobName,
    /// The file that contains `key`.
    pub file: PathBuf,
    /// The position of `key`.
    pub position: Option<Position>,
    /// The dotted path of the key that triggers the job, or of the job's table if there is no such key.
    pub key: String,
    /// The value as written, truncated.
    pub value: Option<String>,
    /// The description, without an initial capital or a final period.
    pub words: String,
}

impl ScheduleSummary {
    pub(in crate::config) fn new(job: &Job, location: &Location, keys: &RawSchedule) -> Self {
        let location = keys.trigger.located().map_or(location, |trigger| &trigger.location);
        let shown = location.problem_from("");
        Self {
            job: job.name.clone(),
            file: shown.file,
            position: shown.position,
            key: location.path().to_owned(),
            value: shown.value,
            words: describe(job, keys),
        }
    }
}

fn describe(job: &Job, keys: &RawSchedule) -> String {
    let mut text = job.describe_schedule();
    let splay = keys.splay.value().filter(|splay| !splay.is_zero() && !job.schedule.is_manual());
    if let Some(splay) = splay {
        let start = match job.start_delay {
            Duration::ZERO => "immediately".to_owned(),
            delay => format!("{} later", human(delay)),
        };
        let here = if job.splay_by_host { " on this host" } else { "" };
        text.push_str(&format!(" + up to {} splay: starts {start}{here}", human(splay)));
    }
    if let Some(hosts) = job.placement.describe() {
        text.push_str(&format!("; {hosts}"));
    }
    text.extend(job.lock_remarks().flat_map(|remark| ["; ", remark]));
    if !job.enabled {
        text.push_str("; disabled");
    }
    text
}
