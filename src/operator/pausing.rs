//! What came of a pause, or of its end, in words: a line each.

use chrono::{DateTime, Utc};

use super::when;
use crate::job::JobName;

/// That a job is paused, and until when; `None` until somebody does what `endless` says.
pub fn paused(
    job: &JobName,
    from: DateTime<Utc>,
    until: Option<DateTime<Utc>>,
    now: DateTime<Utc>,
    endless: &str,
) -> String {
    let end = match until {
        Some(until) => format!("until {} ({})", when::people(until), when::relative(until, now)),
        None => format!("until {endless}"),
    };
    format!("Job {job} is paused from {} {end}.\n", when::people(from))
}

/// That a job goes on.
pub fn resumed(job: &JobName, from: DateTime<Utc>) -> String {
    format!(
        "Resumed job {job}, which had been paused since {}. Runs due during the pause are not made up.\n",
        when::people(from)
    )
}

/// What runs on in a pause.
pub fn goes_on(under_way: u64) -> String {
    match under_way {
        0 => String::new(),
        1 => "1 run is in progress and will continue.\n".to_owned(),
        many => format!("{many} runs are in progress and will continue.\n"),
    }
}

/// What waited and is over for it.
pub fn closed(runs: u64) -> String {
    match runs {
        0 => String::new(),
        1 => "1 waiting run was recorded as missed.\n".to_owned(),
        many => format!("{many} waiting runs were recorded as missed.\n"),
    }
}
