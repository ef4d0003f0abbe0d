//! The problems that a job's latest triggers show. Each is cleared by a later success, such as that of a rerun.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};

use super::placement::Definitions;
use super::{HealthInputs, Kind, Problem, next_step, starvation, subject};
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
        let miss = latest.miss.map(|line| missed(line, latest.outcome.filter(|run| run.started_at.is_some()), &streak));
        problems.extend(miss.or_else(|| outcome_problem(latest.outcome?, &streak, definitions, now)));
        problems.extend(latest.open.iter().filter_map(|run| too_long(run, definitions, now)));
        problems.extend(starvation::problem(latest, now));
    }
    problems
}

/// Returns a space and a sentence about repeated failures, or nothing.
fn streak_sentence(inputs: &HealthInputs, job: &str, target: &str) -> String {
    let streak = inputs.failure_streaks.get(job).into_iter().flatten().find(|it| it.target.as_str() == target);
    streak.map(|streak| format!(" The job {}.", failure_streaks::describe(streak))).unwrap_or_default()
}

fn outcome_problem(run: &RunRow, streak: &str, definitions: &Definitions<'_>, now: DateTime<Utc>) -> Option<Problem> {
    let (job, target, id) = (&run.job, run.target.as_str(), run.run.short());
    let name = subject(job, target);
    let last_run = |what: &str| {
        let ended = timestamp::relative(run.finished_at.unwrap_or(run.scheduled_at).min(now), now);
        format!("The last run of {job}{} {what} {ended} (run {id})", on_host(run))
    };
    let problem = match run.state {
        RunState::Failed | RunState::Lost => {
            let verb = if run.state == RunState::Lost { "was lost" } else { "failed" };
            let next = "Pass that ID to `cronlatch logs` to see the output, and to `cronlatch rerun` to try again.";
            let text = format!("{}{}.{streak} {next}", last_run(verb), cause(run));
            Problem::new(Kind::Failed, format!("{name} {verb}"), text)
        }
        RunState::Cancelled => {
            let what = last_run("was stopped by a shutdown");
            let text = format!("{what} and was not rerun.{streak} {}", next_step::repair(run)?);
            Problem::new(Kind::Interrupted, format!("{name} was stopped by a shutdown"), text)
        }
        RunState::Succeeded
            if run.reason_code() == Some(ReasonCode::BackgroundKilled) && !definitions.ignores_background_kill(run) =>
        {
            let text = format!(
                "{}, but {}. If they do the job's work, they need more time than the job's `linger` or `timeout` \
                 allows. If not, set `on_background_kill = \"ignore\"`.",
                last_run("succeeded"),
                describe_cause(run)?
            );
            Problem::new(Kind::BackgroundKilled, format!("background work of {name} was killed"), text)
        }
        RunState::Succeeded => {
            let took = (run.finished_at? - run.started_at?).to_std().unwrap_or_default();
            let min = definitions.expected_duration(run).min.filter(|min| took < *min)?;
            let text = format!(
                "{} after only {}, but `expect_duration.min` is {}. {}",
                last_run("succeeded"),
                human(took),
                human(min),
                next_step::check_work(run)
            );
            Problem::new(Kind::TooShort, format!("{name} finished too quickly"), text)
        }
        RunState::Waiting | RunState::Claimed | RunState::Running | RunState::Skipped | RunState::Missed => {
            return None;
        }
    };
    Some(problem.of_run(run))
}

fn missed(line: &Line, last_run: Option<&RunRow>, streak: &str) -> Problem {
    let (job, target, at) = (line.job(), line.target().as_str(), line.counts_for());
    let name = subject(job, target);
    let at = timestamp::display(at);
    let why = match &line.entry {
        Entry::Run(run) => describe_miss(run).unwrap_or_default(),
        Entry::Range(range) => {
            MissedReason::from_column(&range.reason).map_or(&*range.reason, |it| describe_missed_reason(it)).to_owned()
        }
    };
    let next = next_step::make_up(job, line.counts_for()..=line.counts_for(), target);
    let since =
        if last_run.is_some_and(|run| run.scheduled_at > line.counts_for()) { "" } else { " and has not run since" };
    let text = format!("Job {name} missed its trigger at {at}{since}: {why}.{streak} {next}");
    let mut problem = Problem::new(Kind::Missed, format!("{name} was missed"), text).of_job(job);
    problem.finding.run = line.entry.id();
    problem
}

fn too_long(run: &RunRow, definitions: &Definitions<'_>, now: DateTime<Utc>) -> Option<Problem> {
    let elapsed = (now - run.started_at.filter(|_| run.state == RunState::Running)?).to_std().ok()?;
    let max = definitions.expected_duration(run).max.filter(|max| elapsed > *max)?;
    let id = run.run.short();
    let text = format!(
        "Run {id} of {}{} has been running for {}, but `expect_duration.max` is {}. {}",
        run.job,
        on_host(run),
        human(elapsed),
        human(max),
        next_step::cancel_if_hung(run)
    );
    let short = format!("{} is running too long", subject(&run.job, run.target.as_str()));
    Some(Problem::new(Kind::TooLong, short, text).of_run(run))
}

fn on_host(run: &RunRow) -> String {
    run.host.as_deref().map(|host| format!(" on {host}")).unwrap_or_default()
}

fn cause(run: &RunRow) -> String {
    describe_cause(run).map(|cause| format!(": {cause}")).unwrap_or_default()
}
