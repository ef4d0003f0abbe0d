//! Predicts what will run, wait and be skipped, by playing the schedule forward with the jobs' past durations.
//!
//! `plan` turns the jobs and the present [`Situation`] into requests for the [replay](super::replay), which is played once
//! with typical and once with slow durations. `shift` looks for start times that avoid the clashes.
//!
//! Every run is assumed to succeed unless it exceeds its `timeout`, and every host to stay up and have room.

mod plan;
mod shift;
mod situation;

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::replay::{Entry, Fate, Replay, Run, TooManyRuns};
use crate::job::{JobName, TypedJob};
use crate::trigger::{MissedReason, RunState, SkipReason};
use plan::{Plan, related_jobs};
pub(crate) use shift::Shift;
pub(crate) use situation::{Durations, ForecastHost, HolderKind, OpenWork, Pace, Progress, Situation};

/// The most runs in one forecast. This takes about 100 MB with the output.
pub(crate) const MAX_RUNS: usize = 200_000;
pub(crate) const MAX_PERIOD: Duration = Duration::from_secs(366 * 24 * 3_600);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refused {
    #[error("the period must be between 1s and 366d")]
    Period,
    #[error("the forecast would have more than 200,000 runs; choose a shorter period or fewer jobs")]
    TooManyRuns,
}

impl From<TooManyRuns> for Refused {
    fn from(_: TooManyRuns) -> Self {
        Self::TooManyRuns
    }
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
    /// The runs that are open now or due in the period, in order of their due times.
    pub runs: Vec<ExpectedRun>,
    /// The blocked runs with slow durations that fare better in `runs`.
    pub slow_clashes: Vec<ExpectedRun>,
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
    pub subject: Subject,
    pub lock: String,
    pub is_exclusive: bool,
    /// `schedule`, `manual`, `after`, `waiting` or `running`.
    pub cause: &'static str,
    pub scheduled_at: DateTime<Utc>,
    /// When it asks for its lock: after its splay, its upstream runs, or a pause or blackout that holds it.
    pub due_at: DateTime<Utc>,
    pub outcome: Outcome,
    pub blocker: Option<ExpectedBlocker>,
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
    pub subject: Subject,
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
        self.runs.iter().any(ExpectedRun::is_skipped) || !self.without_host.is_empty()
    }

    /// Returns the number of runs that start or are running, of those that wait first, and of the skips.
    pub(crate) fn counts(&self) -> (usize, usize, usize) {
        let starts = || self.runs.iter().filter(|run| matches!(run.outcome, Outcome::Runs { .. }));
        let skips = self.runs.iter().filter(|run| run.is_skipped()).count();
        (starts().count(), starts().filter(|run| run.is_clash()).count(), skips)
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

/// Predicts the runs of the enabled `jobs`. The time grows linearly with the number of runs.
pub(crate) fn forecast(jobs: &[&TypedJob], situation: &Situation, question: Question<'_>) -> Result<Forecast, Refused> {
    if !(Duration::from_secs(1)..=MAX_PERIOD).contains(&question.period) {
        return Err(Refused::Period);
    }
    let (from, until) = (situation.now, situation.now + question.period);
    let selected: BTreeSet<&str> = question.jobs.iter().map(JobName::as_str).collect();
    let is_selected = |name: &str| selected.is_empty() || selected.contains(name);
    let mut groups = related_jobs(jobs);
    groups.retain(|group| group.iter().any(|job| is_selected(job.name.as_str())));
    let mut played = groups.concat();
    played.sort_by_key(|job| &job.name);

    let plan = Plan::new(&played, situation, until)?.with_open_work(situation, until);
    let expect = |pace| plan.play(pace).map(|replay| expected_runs(&plan, &replay, until, is_selected));
    let (runs, mut slow_clashes) = (expect(question.pace)?, Vec::new());
    if question.with_advice && question.pace == Pace::Typical {
        let severity = |run: &ExpectedRun| u8::from(run.is_clash()) + u8::from(run.is_skipped());
        let typical: HashMap<_, _> = runs.iter().map(|run| ((&run.subject, run.scheduled_at), severity(run))).collect();
        slow_clashes = expect(Pace::Slow)?;
        slow_clashes.retain(|run| severity(run) > typical.get(&(&run.subject, run.scheduled_at)).copied().unwrap_or(0));
    }
    let all = || runs.iter().chain(&slow_clashes);
    let shifts = if question.with_advice { shift::suggest(&groups, situation, until, all()) } else { Vec::new() };

    let subjects = all().flat_map(|run| run.blocker.iter().map(|it| &it.subject).chain([&run.subject]));
    let involved: BTreeSet<&str> = subjects.map(|subject| subject.name.as_str()).collect();
    let durations = played.iter().filter(|job| involved.contains(job.name.as_str()));
    let durations = durations.map(|job| (job.name.clone(), situation.durations_of(job))).collect();
    let reported = || played.iter().filter(|job| is_selected(job.name.as_str()));
    let paused = reported().filter_map(|job| Some((job.name.clone(), *situation.pauses.get(job.name.as_str())?)));
    let is_automatic = |job: &TypedJob| !job.schedule.is_manual() || !job.after.is_empty();
    let without_host = reported().filter(|job| is_automatic(job) && situation.hosts_of(job).next().is_none());
    let (paused, without_host) = (paused.collect(), without_host.map(|job| job.name.clone()).collect());
    Ok(Forecast { from, until, pace: question.pace, runs, slow_clashes, shifts, durations, paused, without_host })
}

fn expected_runs(
    plan: &Plan<'_>,
    Replay { runs, .. }: &Replay,
    until: DateTime<Utc>,
    is_selected: impl Fn(&str) -> bool,
) -> Vec<ExpectedRun> {
    let subject = |run: &Run| &plan.subjects[run.request.actor];
    let expected = |run: &Run| {
        let outcome = match run.fate {
            Fate::Held { from, to, slot, is_replaced } => {
                let timeout = plan.jobs[run.request.actor].and_then(|(job, _)| job.timeout);
                let has_timed_out = timeout.is_some_and(|timeout| from + timeout <= to);
                let stop = if is_replaced { Some(Stop::Replaced) } else { has_timed_out.then_some(Stop::Timeout) };
                Outcome::Runs { from, to, slot, stop }
            }
            Fate::Skipped { at, reason } => Outcome::Dropped { at, state: RunState::Skipped, reason: reason.as_str() },
            Fate::Missed { at, reason } => Outcome::Dropped { at, state: RunState::Missed, reason: reason.as_str() },
            Fate::Waiting => return None,
        };
        let blocker = run.behind.or(run.blocker).map(|other| &runs[other]).map(|other| ExpectedBlocker {
            subject: subject(other).clone(),
            scheduled_at: other.request.scheduled_at,
            until: other.hold().map(|(_, to)| to),
            is_waiting: run.behind.is_some(),
            is_race: other.request.arrival == run.request.arrival && other.request.entry == run.request.entry,
        });
        Some(ExpectedRun {
            subject: subject(run).clone(),
            lock: plan.locks[run.lock].clone(),
            is_exclusive: plan.is_exclusive(run),
            cause: match run.request.entry {
                Entry::Scheduled => "schedule",
                Entry::Manual(_) => "manual",
                Entry::Downstream { .. } => "after",
                Entry::Waiting { .. } => "waiting",
                Entry::Holding { .. } => "running",
            },
            scheduled_at: run.request.scheduled_at,
            due_at: match (run.resumed_at, run.request.entry) {
                (Some(resumed_at), _) => resumed_at,
                (None, Entry::Waiting { since, .. }) => since,
                (None, _) => run.request.arrival,
            },
            outcome,
            blocker,
        })
    };
    let reported = runs.iter().filter(|run| run.request.arrival <= until && is_selected(&subject(run).name));
    let mut reported: Vec<_> = reported.filter_map(expected).collect();
    reported.sort_by_cached_key(|run| run.due_at);
    reported
}
