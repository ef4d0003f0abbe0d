//! Pausing and resuming jobs. This file has the messages, each of which ends with a newline or is empty.

mod actions;
mod period;

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

pub(crate) use self::actions::{Chosen, Outcome, end_window, pause_all, pause_job, resume_job, until_idle};
pub(crate) use self::period::{InvalidTime, PauseTimes, end_after};
use super::backfill::period_options;
use super::timestamp;
use super::why::rerun_with;
use crate::job::{Job, JobName};
use crate::store::pause_windows::PauseWindow;
use crate::store::waits::InProgress;
use crate::store::{PausedJob, Store, StoreError};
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

/// Returns the pauses that have not started and will apply to a job.
pub(crate) fn planned_for<'a>(windows: &'a [PauseWindow], job: &'a str) -> impl Iterator<Item = &'a PauseWindow> {
    windows.iter().filter(move |window| !window.has_started && window.job.as_deref().is_none_or(|own| own == job))
}

/// Returns the job's first scheduled time after `after` that falls neither in its `current` pause nor in a planned one.
pub(crate) fn next_outside_pauses(
    job: &Job,
    current: Option<&PausedJob>,
    windows: &[PauseWindow],
    after: DateTime<Utc>,
) -> Option<DateTime<Utc>> {
    // A trigger at the very end of a pause runs.
    let first_from = |end: DateTime<Utc>| job.schedule.next_after(after.max(end - TimeDelta::milliseconds(1)));
    let mut next = first_from(current.map_or(Some(after), |pause| pause.until)?)?;
    // The windows are ordered by start, so one pass is enough.
    for window in planned_for(windows, job.name.as_str()) {
        if window.contains(next) {
            next = first_from(window.until?)?;
        }
    }
    Some(next)
}

/// Describes a maintenance window or a planned pause in one sentence.
pub(crate) fn describe_window(window: &PauseWindow) -> String {
    let subject = match (&window.job, window.has_started) {
        (None, true) => "A maintenance window is in effect since".to_owned(),
        (None, false) => "A maintenance window will pause all jobs from".to_owned(),
        (Some(job), true) => format!("Job {job} is paused from"),
        (Some(job), false) => format!("Job {job} will be paused from"),
    };
    format!("{subject} {} {}.\n", timestamp::display(window.from), terms(window))
}

/// Returns the end, user and reason of a pause, as a phrase.
pub(crate) fn terms(window: &PauseWindow) -> String {
    let end = window.until.map_or_else(|| "further notice".to_owned(), timestamp::display);
    let origin = Vec::from_iter([&window.by, &window.reason].into_iter().flatten().map(String::as_str));
    if origin.is_empty() { format!("until {end}") } else { format!("until {end} ({})", origin.join(": ")) }
}

/// Reports how many runs continue during the pause.
pub fn still_running(runs: u64) -> String {
    match runs {
        0 => String::new(),
        1 => "1 run is in progress and will continue, including its retries.\n".to_owned(),
        many => format!("{many} runs are in progress and will continue, including their retries.\n"),
    }
}

/// Reports what continues during the pause, followed by a line with the command that stops it. Cancel safe.
pub(crate) async fn continuing(store: &Store, job: &JobName) -> Result<String, StoreError> {
    Ok(describe_continuing(job, &store.in_progress(&[job.as_str()]).await?))
}

/// Like [`continuing`], from a list that may include other jobs.
pub(crate) fn describe_continuing(job: &JobName, runs: &[InProgress]) -> String {
    let count = |is_waiting| runs.iter().filter(|it| it.trigger.job == *job && it.is_waiting == is_waiting).count();
    let retries = match count(true) {
        0 => String::new(),
        1 => "1 retry is waiting and will still start.\n".to_owned(),
        many => format!("{many} retries are waiting and will still start.\n"),
    };
    let stop = match count(false) + count(true) {
        0 => String::new(),
        1 => format!("To stop a run, use `cronlatch cancel {job}`.\n"),
        _ => format!("To stop them, use `cronlatch cancel {job} --all`.\n"),
    };
    still_running(count(false) as u64) + &retries + &stop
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

/// Gives one command for the period of several owed runs, such as those of a backfill.
pub(crate) fn owed_period(job: &JobName, runs: &[(RunId, DateTime<Utc>)]) -> String {
    let [(_, first), .., (_, last)] = runs else { return String::new() };
    let command = rerun_with(job.as_str(), &period_options(*first, *last));
    format!("To make up for all times in the period of the owed runs that have no success:\n  {command}\n")
}

/// Parses the length of a pause.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    const EXPECTED: &str = "expected a duration such as 30m, 2h or 1d";
    match crate::clock::parse_duration(text) {
        Ok(Duration::ZERO) => Err(EXPECTED.to_owned()),
        parsed => parsed.map_err(|error| error.explain(EXPECTED)),
    }
}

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
