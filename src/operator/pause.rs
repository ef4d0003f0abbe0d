//! Messages about pausing and resuming a job. Each ends with a newline or is empty.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::timestamp;
use crate::job::JobName;
use crate::trigger::RunId;

/// Describes a pause. If `until` is `None`, the message ends with "until" and the `resume_hint`.
pub fn paused(
    job: &JobName,
    from: DateTime<Utc>,
    until: Option<DateTime<Utc>>,
    now: DateTime<Utc>,
    resume_hint: &str,
) -> String {
    let end = match until {
        Some(until) => format!("until {} ({})", timestamp::display(until), timestamp::relative(until, now)),
        None => format!("until {resume_hint}"),
    };
    format!("Job {job} is paused from {} {end}.\n", timestamp::display(from))
}

/// Reports that a job was resumed from a pause that began at `from`.
pub fn resumed(job: &JobName, from: DateTime<Utc>) -> String {
    format!(
        "Resumed job {job}, which had been paused since {}. Runs due during the pause are not made up.\n",
        timestamp::display(from)
    )
}

/// Reports how many runs continue during the pause.
pub fn still_running(runs: u64) -> String {
    match runs {
        0 => String::new(),
        1 => "1 run is in progress and will continue, including its retries.\n".to_owned(),
        many => format!("{many} runs are in progress and will continue, including their retries.\n"),
    }
}

/// Like [`still_running`], followed by a line with the command that stops the runs.
pub(crate) fn continuing(job: &JobName, runs: u64) -> String {
    if runs == 0 {
        return String::new();
    }
    format!("{}To stop a run, use `cronlatch cancel {job}`.\n", still_running(runs))
}

/// Reports how many waiting runs were recorded as missed because of the pause.
pub fn recorded_as_missed(runs: u64) -> String {
    match runs {
        0 => String::new(),
        1 => "1 waiting run was recorded as missed.\n".to_owned(),
        many => format!("{many} waiting runs were recorded as missed.\n"),
    }
}

/// Lists the commands that repeat the owed runs that a pause closed. Each run comes with its scheduled time.
pub(crate) fn owed_runs(runs: &[(RunId, DateTime<Utc>)]) -> String {
    if runs.is_empty() {
        return String::new();
    }
    let command = |(run, at): &(RunId, _)| format!("  cronlatch rerun {run}  # {}\n", timestamp::display(*at));
    format!("To make up for the owed runs after the pause:\n{}", runs.iter().map(command).collect::<String>())
}

/// Parses the length of a pause.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    match humantime::parse_duration(text) {
        Ok(duration) if !duration.is_zero() => Ok(duration),
        _ => Err("expected a duration such as 30m, 2h or 1d".to_owned()),
    }
}

#[doc(hidden)]
pub use recorded_as_missed as closed;
#[doc(hidden)]
pub use still_running as goes_on;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_owed_run_is_listed_with_its_command() {
        let run = RunId::generate();
        assert_eq!(owed_runs(&[]), "");
        let text = owed_runs(&[(run, DateTime::UNIX_EPOCH)]);
        assert!(text.ends_with(&format!(":\n  cronlatch rerun {run}  # 1970-01-01 00:00:00Z\n")), "{text}");
    }
}
