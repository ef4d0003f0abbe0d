//! The problems that a job's latest triggers show. Each is cleared by a later success, such as that of a rerun.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};

use super::placement::Definitions;
use super::{Action, HealthInputs, Kind, Occasion, Problem, next_step, starvation, subject};
use crate::clock::human;
use crate::operator::history::Entry;
use crate::operator::history::line::Line;
use crate::operator::run_details::{describe_cause, describe_miss};
use crate::operator::why::describe_missed_reason;
use crate::operator::{ClusterStatus, failure_streaks, timestamp};
use crate::store::{Attempt, RunRow};
use crate::trigger::{MissedReason, ReasonCode, RunState};

/// The latest triggers of one job and target.
#[derive(Default)]
pub(super) struct Latest<'a> {
    pub outcome: Option<&'a RunRow>,
    /// Newest first.
    pub displaced: Vec<&'a Attempt>,
    pub open: Vec<&'a RunRow>,
    miss: Option<&'a Line>,
}

pub(super) fn problems(
    status: &ClusterStatus,
    inputs: &HealthInputs,
    definitions: &Definitions<'_>,
    now: DateTime<Utc>,
) -> Vec<Problem> {
    fn key(run: &RunRow) -> (&str, &str) {
        (&run.job, run.target.as_str())
    }
    let mut jobs: BTreeMap<(&str, &str), Latest<'_>> = BTreeMap::new();
    inputs.outcomes.iter().for_each(|run| jobs.entry(key(run)).or_default().outcome = Some(run));
    inputs.displaced.iter().for_each(|run| jobs.entry(key(&run.row)).or_default().displaced.push(run));
    status.open.iter().for_each(|run| jobs.entry(key(run)).or_default().open.push(run));
    inputs
        .missed
        .iter()
        .for_each(|line| jobs.entry((line.job(), line.target().as_str())).or_default().miss = Some(line));
    let mut problems = Vec::new();
    for ((job, target), latest) in &jobs {
        let streak = streak_sentence(inputs, job, target);
        let miss = latest
            .miss
            .map(|line| missed(line, latest.outcome.filter(|run| run.started_at.is_some())).noting(streak.clone()));
        problems.extend(miss.or_else(|| outcome_problem(latest.outcome?, streak, definitions, now)));
        problems.extend(latest.open.iter().filter_map(|run| too_long(run, definitions, now)));
        problems.extend(starvation::problem(latest, now));
    }
    problems
}

/// Returns a sentence about repeated failures, if there are any.
fn streak_sentence(inputs: &HealthInputs, job: &str, target: &str) -> Option<String> {
    let streak = inputs.failure_streaks.get(job)?.iter().find(|it| it.target.as_str() == target)?;
    Some(format!("The job {}.", failure_streaks::describe(streak)))
}

fn outcome_problem(
    run: &RunRow,
    streak: Option<String>,
    definitions: &Definitions<'_>,
    now: DateTime<Utc>,
) -> Option<Problem> {
    let name = subject(&run.job, run.target.as_str());
    let ended_at = run.finished_at.unwrap_or(run.scheduled_at).min(now);
    let last_run = |what: &str| {
        let ended = timestamp::relative(ended_at, now);
        format!("The last run of {}{} {what} {ended} (run {})", run.job, on_host(run), run.run.short())
    };
    let problem = match run.state {
        RunState::Failed | RunState::Lost => {
            let verb = if run.state == RunState::Lost { "was lost" } else { "failed" };
            let cause = describe_cause(run).unwrap_or_else(|| "no cause is recorded".to_owned());
            Problem::new(Kind::Failed, format!("{name} {verb}"), last_run(verb) + ": ", cause)
                .noting(streak)
                .advising("Pass that ID to `cronlatch logs` to see the output, and to `cronlatch rerun` to try again.")
                .offering(Action::Rerun(run.run))
        }
        RunState::Cancelled => {
            let opening = last_run("was stopped by a shutdown") + " and was not rerun";
            Problem::new(Kind::Interrupted, format!("{name} was stopped by a shutdown"), opening, "")
                .noting(streak)
                .advising(next_step::repair(run)?)
                .offering(Action::Rerun(run.run))
        }
        RunState::Succeeded
            if run.reason_code() == Some(ReasonCode::BackgroundKilled) && !definitions.ignores_background_kill(run) =>
        {
            let title = format!("background work of {name} was killed");
            Problem::new(Kind::BackgroundKilled, title, last_run("succeeded") + ", but ", describe_cause(run)?).advising(
                "If they do the job's work, they need more time than the job's `linger` or `timeout` allows. If not, \
                 set `on_background_kill = \"ignore\"`.",
            )
        }
        RunState::Succeeded => {
            let took = (run.finished_at? - run.started_at?).to_std().unwrap_or_default();
            let min = definitions.expected_duration(run).min.filter(|min| took < *min)?;
            let cause = format!("after only {}, but `expect_duration.min` is {}", human(took), human(min));
            Problem::new(Kind::TooShort, format!("{name} finished too quickly"), last_run("succeeded") + " ", cause)
                .advising(next_step::check_work(run))
                .offering(Action::ReadOutput)
        }
        RunState::Waiting | RunState::Claimed | RunState::Running | RunState::Skipped | RunState::Missed => {
            return None;
        }
    };
    Some(problem.of_run(run).on(Occasion::Ended { at: ended_at, host: run.host.clone() }))
}

fn missed(line: &Line, last_run: Option<&RunRow>) -> Problem {
    let (job, target, at) = (line.job(), line.target().as_str(), line.counts_for());
    let name = subject(job, target);
    let why = match &line.entry {
        Entry::Run(run) => describe_miss(run).unwrap_or_default(),
        Entry::Range(range) => {
            MissedReason::from_column(&range.reason).map_or(&*range.reason, |it| describe_missed_reason(it)).to_owned()
        }
    };
    let reason = match &line.entry {
        Entry::Run(run) => run.reason.as_deref(),
        Entry::Range(range) => Some(range.reason.as_str()),
    };
    let next = next_step::make_up(job, at..=at, target, reason);
    let since =
        if last_run.is_some_and(|run| run.scheduled_at > line.counts_for()) { "" } else { " and has not run since" };
    let opening = format!("Job {name} missed its trigger at {}{since}: ", timestamp::display(at));
    let mut problem = Problem::new(Kind::Missed, format!("{name} was missed"), opening, why).of_job(job);
    problem.run = line.entry.id();
    let action = match problem.run {
        Some(run) => Action::Rerun(run),
        None => Action::RerunTime { job: job.to_owned(), target: line.target().clone(), at },
    };
    problem.on(Occasion::Due(at)).advising(next).offering(action)
}

fn too_long(run: &RunRow, definitions: &Definitions<'_>, now: DateTime<Utc>) -> Option<Problem> {
    let elapsed = (now - run.started_at.filter(|_| run.state == RunState::Running)?).to_std().ok()?;
    let max = definitions.expected_duration(run).max.filter(|max| elapsed > *max)?;
    let cause = format!("running for {}, but `expect_duration.max` is {}", human(elapsed), human(max));
    Some(running_too_long(run, cause).advising(next_step::cancel_if_hung(run)))
}

pub(super) fn running_too_long(run: &RunRow, cause: String) -> Problem {
    let title = format!("{} is running too long", subject(&run.job, run.target.as_str()));
    let opening = format!("Run {} of {}{} has been ", run.run.short(), run.job, on_host(run));
    Problem::new(Kind::TooLong, title, opening, cause).of_run(run).on(Occasion::Running { host: run.host.clone() })
}

fn on_host(run: &RunRow) -> String {
    run.host.as_deref().map_or_default(|host| format!(" on {host}"))
}
