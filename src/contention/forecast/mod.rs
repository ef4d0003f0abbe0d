//! Predicts what will run, wait and be skipped, by playing the schedule forward with the jobs' past durations.
//!
//! `plan` turns the jobs and the present [`Situation`] into the actors of a [replay](super::replay), and `triggers` feeds
//! it. `expect` plays it once with typical and once with slow durations, and counts the runs in a [`Tally`] as they end.
//! `shift` looks for start times that avoid the clashes.
//!
//! Every run is assumed to succeed unless it exceeds its `timeout`, and every host to stay up and have room.
//!
//! If jobs are due together and one order of them ends in a skip, the forecast shows that order. A run whose wait a
//! planned pause ends is listed as not starting, but does not fail `--check`.

mod expect;
mod plan;
mod shift;
mod situation;
mod tally;
mod triggers;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::replay::Rank;
use crate::job::{Job, JobName};
use crate::lock::Resource;
use crate::trigger::{MissedReason, RunState, SkipReason};
use expect::{Detail, Expectation, Expectations};
use plan::{Plan, related_jobs};
pub(crate) use shift::Shift;
pub(crate) use situation::{Durations, ForecastHost, HolderKind, OpenWork, Pace, Progress, Situation};
pub(crate) use tally::{Clashes, JobTally, Tally};

pub(crate) const MAX_PERIOD: Duration = Duration::from_secs(366 * 24 * 3_600);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refused {
    #[error("the period must be between 1s and 366d")]
    Period,
    #[error("the forecast would list more than 200,000 runs; choose a shorter period or fewer jobs")]
    TooManyRuns,
    #[error("the jobs that can clash have too many runs to play; choose a shorter period or fewer jobs")]
    TooMuchWork,
}

/// What to predict.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Question<'a> {
    pub period: Duration,
    /// The jobs to report on, or all if empty. The jobs that can affect them are played too.
    pub jobs: &'a [JobName],
    pub pace: Pace,
    /// Whether to look for shifts and for the clashes that only slow runs cause.
    pub with_advice: bool,
}

#[derive(Debug)]
pub(crate) struct Forecast {
    pub from: DateTime<Utc>,
    pub until: DateTime<Utc>,
    pub pace: Pace,
    /// Counts the runs that are open now or due in the period.
    pub tally: Tally,
    /// Counts the blocked runs with slow durations that fare better in `tally`.
    pub slow_tally: Tally,
    /// The runs in `tally`, in order of their due times. Empty in a [summary](summarize).
    pub runs: Vec<ExpectedRun>,
    /// The same for `slow_tally`.
    pub slow_clashes: Vec<ExpectedRun>,
    /// The jobs that were asked about, by name, each with its lock and its duration at `pace`.
    pub jobs: Vec<(JobName, Resource, Duration)>,
    pub shifts: Vec<Shift>,
    /// The durations of the jobs that have runs or block one, by name.
    pub durations: Vec<(JobName, Durations)>,
    /// The jobs that are paused now, each with the end of its pause.
    pub paused: Vec<(JobName, Option<DateTime<Utc>>)>,
    /// The jobs that no available host may run.
    pub without_host: Vec<JobName>,
}

/// A job, on one host if it runs on every host, or a command.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Subject {
    pub name: String,
    pub host: Option<String>,
    pub is_command: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct ExpectedRun {
    pub subject: Arc<Subject>,
    pub lock: String,
    pub is_exclusive: bool,
    /// `schedule`, `manual`, `after`, `waiting` or `running`.
    pub cause: &'static str,
    pub scheduled_at: DateTime<Utc>,
    /// When it asks for its lock: after its splay, its upstream runs, or a pause or blackout that holds it.
    pub due_at: DateTime<Utc>,
    pub outcome: Outcome,
    pub blocker: Option<ExpectedBlocker>,
    rank: Rank,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Runs {
        from: DateTime<Utc>,
        to: DateTime<Utc>,
        slot: u32,
        stop: Option<Stop>,
    },
    /// `state` is `Skipped` or `Missed`.
    Dropped {
        at: DateTime<Utc>,
        state: RunState,
        reason: &'static str,
    },
}

/// Why a run does not reach its own end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    Replaced,
    Timeout,
}

#[derive(Clone, Debug)]
pub(crate) struct ExpectedBlocker {
    pub subject: Arc<Subject>,
    pub scheduled_at: DateTime<Utc>,
    /// When its hold ends. `None` if it never gets the lock.
    pub until: Option<DateTime<Utc>>,
    /// Whether it does not hold the lock, but waits for all its slots.
    pub is_waiting: bool,
    /// Whether it is due in the same second, so that either of the two may get the lock.
    pub is_race: bool,
}

impl Forecast {
    /// Whether a trigger is expected not to run, for a reason other than a pause, a blackout or a newer trigger.
    pub(crate) fn loses_runs(&self) -> bool {
        self.tally.jobs.values().any(|job| job.skips > 0) || !self.without_host.is_empty()
    }

    /// Returns the number of runs that start or are running, of those that wait first, and of the skips.
    pub(crate) fn counts(&self) -> (usize, usize, usize) {
        let jobs = self.tally.jobs.values();
        jobs.fold((0, 0, 0), |(runs, waits, skips), job| (runs + job.runs, waits + job.waits, skips + job.skips))
    }
}

impl ExpectedRun {
    /// Whether the run will not start. A run that a pause, a blackout or a newer trigger ends does not count.
    pub(crate) fn is_skipped(&self) -> bool {
        let excused = [SkipReason::Superseded.as_str(), MissedReason::Paused.as_str(), MissedReason::Blackout.as_str()];
        matches!(self.outcome, Outcome::Dropped { reason, .. } if !excused.contains(&reason))
    }

    pub(crate) fn waited(&self) -> Duration {
        let (Outcome::Runs { from: until, .. } | Outcome::Dropped { at: until, .. }) = self.outcome;
        (until - self.due_at).to_std().unwrap_or_default()
    }

    /// Whether the run waits or is skipped.
    pub(crate) fn is_clash(&self) -> bool {
        self.is_skipped() || self.blocker.is_some() && !self.waited().is_zero()
    }
}

/// Predicts and lists the runs of the enabled `jobs`. Time and memory grow linearly with the number of runs.
pub(crate) fn forecast(jobs: &[&Job], situation: &Situation, question: Question<'_>) -> Result<Forecast, Refused> {
    predict(jobs, situation, question, Detail::Runs)
}

/// Like [`forecast`], but only counts the runs, which allows for far more of them.
pub(crate) fn summarize(jobs: &[&Job], situation: &Situation, question: Question<'_>) -> Result<Forecast, Refused> {
    predict(jobs, situation, question, Detail::Counts)
}

fn predict(jobs: &[&Job], situation: &Situation, question: Question<'_>, detail: Detail) -> Result<Forecast, Refused> {
    if !(Duration::from_secs(1)..=MAX_PERIOD).contains(&question.period) {
        return Err(Refused::Period);
    }
    let (from, until, pace) = (situation.now, situation.now + question.period, question.pace);
    let selected: BTreeSet<&str> = question.jobs.iter().map(JobName::as_str).collect();
    let is_selected = |name: &str| selected.is_empty() || selected.contains(name);
    let mut groups = related_jobs(jobs);
    groups.retain(|group| group.iter().any(|job| is_selected(job.name.as_str())));
    let mut played = groups.concat();
    played.sort_by_key(|job| &job.name);

    let plan = Plan::new(&played, situation, until).with_open_work(situation);
    let Expectations { main, slow, involved } = Expectations::of(&plan, question, detail, is_selected)?;
    let (Expectation { tally, runs }, Expectation { tally: slow_tally, runs: slow_clashes }) = (main, slow);
    let shifts = if question.with_advice {
        shift::suggest(&groups, situation, until, [&tally, &slow_tally])
    } else {
        Vec::new()
    };

    let durations = played.iter().filter(|job| involved.contains(job.name.as_str()));
    let reported = || played.iter().filter(|job| is_selected(job.name.as_str()));
    let paused = reported().filter_map(|job| Some((job.name.clone(), *situation.pauses.get(job.name.as_str())?)));
    let is_automatic = |job: &Job| !job.schedule.is_manual() || !job.after.is_empty();
    let without_host = reported().filter(|job| is_automatic(job) && situation.hosts_of(job).next().is_none());
    let jobs = reported().map(|job| (job.name.clone(), job.resource.clone(), situation.durations_of(job).at(pace)));
    Ok(Forecast {
        from,
        until,
        pace,
        tally,
        slow_tally,
        runs,
        slow_clashes,
        jobs: jobs.collect(),
        shifts,
        durations: durations.map(|job| (job.name.clone(), situation.durations_of(job))).collect(),
        paused: paused.collect(),
        without_host: without_host.map(|job| job.name.clone()).collect(),
    })
}
