//! Plays a plan, and turns the runs of the replay into the counts and lists of a forecast.

use std::collections::BTreeSet;

use super::plan::Plan;
use super::{ExpectedBlocker, ExpectedRun, Outcome, Pace, Question, Refused, Stop, Tally};
use crate::contention::replay::{Entry, Fate, Run};
use crate::trigger::RunState;

/// The most runs in a forecast that lists them. They take about 40 MB.
const MAX_LISTED: usize = 200_000;

/// The most runs that are played only to count them. This limits the time to some seconds.
/// Jobs that cannot clash are not played: those that are in no chain, always find a free slot, and end well before they
/// are due again.
const MAX_COUNTED: usize = 5_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Detail {
    Counts,
    Runs,
}

#[derive(Default)]
pub(super) struct Expectation {
    pub tally: Tally,
    /// In order of their due times. Empty with [`Detail::Counts`].
    pub runs: Vec<ExpectedRun>,
}

pub(super) struct Expectations<'p> {
    /// All runs, at the pace of the question.
    pub main: Expectation,
    /// The runs that fare worse at the slow pace.
    pub slow: Expectation,
    /// The names of the jobs that have one of these runs or block one.
    pub involved: BTreeSet<&'p str>,
}

impl<'p> Expectations<'p> {
    pub(super) fn of(
        plan: &'p Plan<'_>,
        question: Question<'_>,
        detail: Detail,
        is_selected: impl Fn(&str) -> bool,
    ) -> Result<Self, Refused> {
        let is_selected = plan.subjects.iter().map(|subject| is_selected(&subject.name)).collect();
        let mut player = Player { plan, detail, is_selected, is_involved: vec![false; plan.actors.len()] };
        let can_be_slower = plan.jobs.iter().flatten().any(|(_, durations)| durations.slow > durations.typical);
        let compares = question.with_advice && question.pace == Pace::Typical && can_be_slower;
        // The scheduled time and the severity of each actor's clashes. There can be millions.
        let mut typical = vec![Vec::new(); plan.actors.len()];
        let (mut main, unplayed) = player.play(question.pace, |actor, run| {
            typical[actor].extend((compares && run.is_clash()).then(|| (run.scheduled_at, severity(run))));
            true
        })?;
        for (actor, count) in unplayed.into_iter().filter(|(actor, _)| player.is_selected[*actor]) {
            let job = main.tally.jobs.entry(plan.subjects[actor].name.clone()).or_default();
            job.add_starts(count, plan.first_trigger(actor).map(|trigger| trigger.arrival));
            player.is_involved[actor] = true;
        }
        typical.iter_mut().for_each(|clashes| clashes.sort_unstable());
        let is_worse = |actor: usize, run: &ExpectedRun| {
            let clashes = &typical[actor];
            let as_bad = clashes.get(clashes.partition_point(|clash| *clash < (run.scheduled_at, severity(run))));
            run.is_clash() && as_bad.is_none_or(|(at, _)| *at != run.scheduled_at)
        };
        let slow = if compares { player.play(Pace::Slow, is_worse)?.0 } else { Expectation::default() };
        let involved = plan.subjects.iter().zip(player.is_involved).filter(|(_, is_involved)| *is_involved);
        Ok(Self { main, slow, involved: involved.map(|(subject, _)| subject.name.as_str()).collect() })
    }
}

fn severity(run: &ExpectedRun) -> u8 {
    u8::from(run.is_clash()) + u8::from(run.is_skipped())
}

/// The vectors are indexed by actor.
struct Player<'p, 'j> {
    plan: &'p Plan<'j>,
    detail: Detail,
    is_selected: Vec<bool>,
    is_involved: Vec<bool>,
}

impl Player<'_, '_> {
    /// Returns the runs of the selected actors that `keep` accepts. Also returns the actors whose triggers it has left
    /// out because they cannot clash, each with the number of those.
    fn play(
        &mut self,
        pace: Pace,
        mut keep: impl FnMut(usize, &ExpectedRun) -> bool,
    ) -> Result<(Expectation, Vec<(usize, usize)>), Refused> {
        let plan = self.plan;
        let (max_runs, refusal, can_count) = match self.detail {
            Detail::Runs => (MAX_LISTED, Refused::TooManyRuns, vec![false; plan.actors.len()]),
            Detail::Counts => (MAX_COUNTED, Refused::TooMuchWork, plan.cannot_clash(pace)),
        };
        let (mut played, mut unplayed) = (Vec::new(), Vec::new());
        for (actor, can_count) in can_count.into_iter().enumerate() {
            match can_count.then(|| plan.count_triggers(actor)).flatten() {
                Some(count) => unplayed.push((actor, count)),
                None => played.push(actor),
            }
        }
        if played.iter().filter_map(|actor| plan.count_triggers(*actor)).sum::<usize>() > max_runs {
            return Err(refusal);
        }
        let mut expectation = Expectation::default();
        let report = |run: &Run, other: Option<&Run>| {
            let actor = run.request.actor;
            if !self.is_selected[actor] || run.request.arrival > plan.until {
                return;
            }
            let Some(expected) = expected_run(plan, run, other).filter(|it| keep(actor, it)) else { return };
            other.into_iter().chain([run]).for_each(|run| self.is_involved[run.request.actor] = true);
            expectation.tally.add(&expected);
            expectation.runs.extend((self.detail == Detail::Runs).then_some(expected));
        };
        plan.play(pace, plan.triggers(played.into_iter()), max_runs, report).map_err(|_| refusal)?;
        expectation.runs.sort_unstable_by_key(|run| (run.due_at, run.rank));
        Ok((expectation, unplayed))
    }
}

/// `other` is the run in its way. Returns `None` for a run that a pause without an end holds.
fn expected_run(plan: &Plan<'_>, run: &Run, other: Option<&Run>) -> Option<ExpectedRun> {
    let blocker = other.map(|other| ExpectedBlocker {
        subject: plan.subjects[other.request.actor].clone(),
        scheduled_at: other.request.scheduled_at,
        until: other.hold().map(|(_, to)| to),
        is_waiting: run.behind.is_some(),
        is_race: other.request.arrival == run.request.arrival && other.request.entry == run.request.entry,
    });
    Some(ExpectedRun {
        subject: plan.subjects[run.request.actor].clone(),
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
        outcome: outcome(plan, run)?,
        blocker,
        rank: run.rank,
    })
}

fn outcome(plan: &Plan<'_>, run: &Run) -> Option<Outcome> {
    Some(match run.fate {
        Fate::Held { from, to, slot, is_replaced } => {
            let timeout = plan.jobs[run.request.actor].and_then(|(job, _)| job.timeout);
            let has_timed_out = timeout.is_some_and(|timeout| from + timeout <= to);
            let stop = if is_replaced { Some(Stop::Replaced) } else { has_timed_out.then_some(Stop::Timeout) };
            Outcome::Runs { from, to, slot, stop }
        }
        Fate::Skipped { at, reason } => Outcome::Dropped { at, state: RunState::Skipped, reason: reason.as_str() },
        Fate::Missed { at, reason } => Outcome::Dropped { at, state: RunState::Missed, reason: reason.as_str() },
        Fate::Waiting => return None,
    })
}
