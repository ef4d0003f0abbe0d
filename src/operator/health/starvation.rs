//! Finds jobs whose triggers keep being skipped or replaced. An occasional one is how `overlap` is meant to work.

use chrono::{DateTime, TimeDelta, Utc};

use super::runs::Latest;
use super::{Kind, Occasion, Problem, argument, subject};
use crate::clock::counted;
use crate::operator::run_details::describe_holder;
use crate::store::{Attempt, RunRow};
use crate::trigger::{Reason, ReasonCode, RunState, SkipReason, TriggerKind};

/// This many triggers in a row are a problem for any job.
pub(super) const STREAK: u32 = 5;

/// Two triggers in a row are a problem once the first is this old, so a daily job is reported at its second.
const LONG: TimeDelta = TimeDelta::hours(1);

/// One scheduled trigger is a problem once it is this old. A daily job has had another by then, even across a clock
/// change.
const VERY_LONG: TimeDelta = TimeDelta::hours(26);

/// Whether another run or lock holder kept this run from finishing its work.
pub(super) fn is_displaced(run: &RunRow) -> bool {
    run.state == RunState::Skipped && !run.is_declined() || is_replaced(run)
}

fn is_replaced(run: &RunRow) -> bool {
    match (run.state, run.reason.as_deref()) {
        (RunState::Cancelled, Some(reason)) => Reason::parse(reason).begins_with(ReasonCode::Replaced),
        (RunState::Skipped, Some(reason)) => reason == SkipReason::Superseded.as_str(),
        _ => false,
    }
}

fn is_blocked_by_own_job(run: &Attempt) -> bool {
    !is_replaced(&run.row) && run.held.as_ref().is_some_and(|held| held.job.as_ref() == Some(&run.row.job))
}

/// A downstream run is skipped without a look at the lock if an earlier one is waiting.
fn is_behind_waiting_run(run: &Attempt) -> bool {
    run.held.is_none() && run.row.reason.as_deref() == Some(SkipReason::AlreadyWaiting.as_str())
}

pub(super) fn problem(latest: &Latest<'_>, now: DateTime<Utc>) -> Option<Problem> {
    // A run that waited for its lock started after newer triggers were skipped, and ends their streak.
    let last_claim = latest.outcome.and_then(|run| run.claimed_at);
    let since = latest.displaced.iter().copied().filter(|run| run.row.finished_at >= last_claim);
    let active = latest.open.iter().find(|run| run.state != RunState::Waiting);
    let is_own = |run: &&Attempt| is_blocked_by_own_job(run) || active.is_some() && is_behind_waiting_run(run);
    let streak: Vec<_> = since.filter(|run| !is_own(run)).collect();
    match (streak.first(), active) {
        (Some(newest), _) if is_replaced(&newest.row) => is_lasting(&streak, now).then(|| replaced(newest, &streak)),
        (Some(newest), None) => is_lasting(&streak, now).then(|| starved(newest, &streak)),
        // A job with an active run is working, unless that run is hung.
        _ => None,
    }
}

/// `streak` is ordered newest first.
fn is_lasting(streak: &[&Attempt], now: DateTime<Utc>) -> bool {
    match streak {
        [] => false,
        [only] => only.row.kind != TriggerKind::Manual && now - only.row.scheduled_at >= VERY_LONG,
        [.., first] => streak.len() >= STREAK as usize || now - first.row.scheduled_at >= LONG,
    }
}

fn starved(newest: &Attempt, streak: &[&Attempt]) -> Problem {
    let run = &newest.row;
    let name = subject(&run.job, run.target.as_str());
    let state = match &newest.held {
        Some(held) if held.is_waiter() => format!("reserved for {}, which waited for all slots", describe_holder(held)),
        Some(held) => format!("held by {}", describe_holder(held)),
        None => "held".to_owned(),
    };
    let (triggers, lock) = (counted(streak.len(), "trigger"), argument(&run.resource));
    let (cause, further_advice) = match is_behind_waiting_run(newest) {
        true => ("an earlier run was still waiting for a host or its lock".to_owned(), ""),
        false => (
            format!("lock {} was {state}", run.resource),
            ", and change the schedules or let the job wait with `overlap` and `wait_for`",
        ),
    };
    let opening = format!("Job {name} skipped its last {triggers} because ");
    Problem::new(Kind::Starved, format!("{name} is starved"), opening, cause)
        .on(Occasion::Due(run.scheduled_at))
        .advising(format!("Check `cronlatch locks {lock}`{further_advice}."))
        .of_job(&run.job)
}

fn replaced(newest: &Attempt, streak: &[&Attempt]) -> Problem {
    let run = &newest.row;
    let name = subject(&run.job, run.target.as_str());
    let cause =
        format!("Newer triggers replaced the last {} of {name} before completion", counted(streak.len(), "run"));
    Problem::new(Kind::Replaced, format!("{name} is always replaced"), "", cause)
        .advising("Schedule the job less often, or change `overlap = \"replace\"`.")
        .of_job(&run.job)
}
