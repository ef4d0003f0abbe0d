//! Finds the smallest shift of a job's start times that removes a clash.
//!
//! Either job of a clash can move; for a downstream job, the job at the head of its chain does. The candidates are the
//! nearest shifts, earlier and later, at which all of the job's runs fit between the holds of the other jobs. A replay then
//! confirms that one removes the clash and blocks no further job. Each shift allows for those before it.
//!
//! Jobs that affect each other get suggestions only if they have at most 200,000 runs together.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use chrono::{DateTime, TimeDelta, Utc};

use super::plan::Plan;
use super::situation::{Pace, Situation};
use super::tally::Tally;
use super::triggers::Trigger;
use crate::contention::replay::Run;
use crate::job::{Job, JobName};

/// The largest shift. The search also looks this far beyond the period, where a later start could meet another job.
const MAX_SHIFT: TimeDelta = TimeDelta::hours(12);

/// The time that is left between two holds.
const CLEARANCE: TimeDelta = TimeDelta::seconds(1);

/// A job that is due less often than this is shifted by whole minutes, and any other by seconds.
const MINUTES_FROM: TimeDelta = TimeDelta::minutes(10);

/// The runs that all replays of one search may play. This limits its time to a fraction of a second.
const MAX_WORK: usize = 600_000;

/// Related jobs with more triggers are not searched, because confirming one shift takes three replays.
const MAX_TRIGGERS: usize = MAX_WORK / 3;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Shift {
    pub job: JobName,
    /// Positive for a later start.
    pub by: TimeDelta,
    /// The first start that it moves.
    pub first_start: DateTime<Utc>,
    /// The clash that it removes.
    pub blocked: String,
    pub blocker: String,
    /// The durations for which it does so.
    pub pace: Pace,
}

/// A blocked job and its blocker.
type Clash<'a> = (&'a str, &'a str);

/// Returns shifts for the clashes in `tallies`, beginning with those that skip the most. `groups` are related jobs.
pub(super) fn suggest(
    groups: &[Vec<&Job>],
    situation: &Situation,
    until: DateTime<Utc>,
    tallies: [&Tally; 2],
) -> Vec<Shift> {
    let mut counts: BTreeMap<Clash<'_>, (usize, usize)> = BTreeMap::new();
    for (job, clashes) in tallies.into_iter().flat_map(Tally::clashes) {
        for (blocker, blocked) in clashes.blockers.iter().filter(|(blocker, _)| *blocker != job) {
            let (skips, all) = counts.entry((job, blocker)).or_default();
            (*skips, *all) = (*skips + blocked.skips, *all + blocked.all);
        }
    }
    let mut clashes = Vec::from_iter(counts);
    clashes.sort_by_key(|(_, counts)| Reverse(*counts));
    let group_of =
        groups.iter().enumerate().flat_map(|(number, jobs)| jobs.iter().map(move |job| (job.name.as_str(), number)));
    let group_of: HashMap<_, _> = group_of.collect();
    let (mut plans, mut shifts, mut work) = (HashMap::new(), Vec::<Shift>::new(), MAX_WORK);
    for (clash, _) in clashes {
        let Some(group) = group_of.get(clash.0).filter(|_| work > 0) else { continue };
        // Open work is left out: it does not recur, so it is no reason to change a schedule.
        let plan = |until| plan_triggers(&groups[*group], situation, until);
        let planned = plans.entry(*group).or_insert_with(|| plan(until + MAX_SHIFT).or_else(|| plan(until)));
        let Some((plan, triggers)) = planned else { continue };
        let found = [Pace::Slow, Pace::Typical]
            .into_iter()
            .find_map(|pace| Search { plan, triggers, pace, work: &mut work }.remove(clash, &shifts));
        if let Some((shift, shifted)) = found {
            *triggers = shifted;
            shifts.push(shift);
        }
    }
    shifts
}

/// Returns `None` if the jobs have too many triggers.
fn plan_triggers<'j>(
    jobs: &[&'j Job],
    situation: &Situation,
    until: DateTime<Utc>,
) -> Option<(Plan<'j>, Vec<Trigger>)> {
    let plan = Plan::new(jobs, situation, until);
    let actors = 0..plan.actors.len();
    if actors.clone().filter_map(|actor| plan.count_triggers(actor)).sum::<usize>() > MAX_TRIGGERS {
        return None;
    }
    let triggers = Vec::from_iter(plan.triggers(actors).take(MAX_TRIGGERS + 1));
    (triggers.len() <= MAX_TRIGGERS).then_some((plan, triggers))
}

struct Search<'a, 'j> {
    plan: &'a Plan<'j>,
    /// In order of arrival, with the shifts so far.
    triggers: &'a [Trigger],
    pace: Pace,
    work: &'a mut usize,
}

struct Hold {
    actor: usize,
    limit: u32,
    from: DateTime<Utc>,
    to: DateTime<Utc>,
}

impl<'a> Search<'a, '_> {
    /// Returns the shift and the triggers with it. The jobs of the `earlier` shifts stay where they are.
    fn remove(&mut self, clash: Clash<'_>, earlier: &[Shift]) -> Option<(Shift, Vec<Trigger>)> {
        let before = self.clashes(self.triggers).filter(|before| before.contains(&clash))?;
        let heads = [clash.0, clash.1].into_iter().filter_map(|name| self.head_of(name));
        let heads: Vec<_> = heads.filter(|job| earlier.iter().all(|shift| shift.job != **job)).collect();
        let mut candidates = Vec::new();
        for job in heads {
            candidates.extend(self.free_shifts(job).into_iter().flatten().map(|by| (job, by)));
        }
        candidates.sort_by_key(|(_, by)| by.abs());
        candidates.into_iter().find_map(|(job, by)| {
            let first_start = self.triggers.iter().find(|it| self.name(it.actor) == job.as_str())?.arrival;
            let triggers = self.shifted(job, by);
            let after = self.clashes(&triggers)?;
            let was_blocked = |(job, _): &Clash<'_>| before.range((*job, "")..).next().is_some_and(|it| it.0 == *job);
            let (blocked, blocker, pace) = (clash.0.to_owned(), clash.1.to_owned(), self.pace);
            let shift = Shift { job: job.clone(), by, first_start, blocked, blocker, pace };
            (!after.contains(&clash) && after.iter().all(was_blocked)).then_some((shift, triggers))
        })
    }

    fn name(&self, actor: usize) -> &'a str {
        &self.plan.subjects[actor].name
    }

    fn play(&mut self, triggers: impl Iterator<Item = Trigger>, report: impl FnMut(&Run, Option<&Run>)) -> Option<()> {
        self.spend(0)?;
        let runs = self.plan.play(self.pace, triggers, MAX_TRIGGERS, report).ok();
        self.spend(self.plan.actors.len() + runs.unwrap_or(MAX_TRIGGERS))?;
        runs.map(drop)
    }

    /// Returns `None` once the search has used up its work.
    fn spend(&mut self, work: usize) -> Option<()> {
        *self.work = self.work.saturating_sub(work);
        (*self.work > 0).then_some(())
    }

    fn clashes(&mut self, triggers: &[Trigger]) -> Option<BTreeSet<Clash<'a>>> {
        let mut actors = HashSet::new();
        self.play(triggers.iter().copied(), |run, other| {
            actors.extend(other.map(|other| (run.request.actor, other.request.actor)));
        })?;
        Some(actors.into_iter().map(|(blocked, blocker)| (self.name(blocked), self.name(blocker))).collect())
    }

    /// Plays the triggers that `is_included` accepts, and returns the holds of each lock.
    fn holds(&mut self, is_included: impl Fn(&&Trigger) -> bool) -> Option<HashMap<usize, Vec<Hold>>> {
        let mut holds: HashMap<usize, Vec<Hold>> = HashMap::new();
        self.play(self.triggers.iter().filter(is_included).copied(), |run, _| {
            let hold = |(from, to)| Hold { actor: run.request.actor, limit: run.limit, from, to };
            holds.entry(run.lock).or_default().extend(run.hold().map(hold));
        })?;
        Some(holds)
    }

    /// Follows `after` to the job that has a schedule. `None` if several do, because they would have to move together.
    fn head_of(&self, name: &str) -> Option<&'a JobName> {
        let find =
            |name: &str| self.plan.jobs.iter().flatten().map(|(job, _)| *job).find(|job| job.name.as_str() == name);
        let mut job = find(name)?;
        while let [upstream] = job.after.as_slice() {
            job = find(upstream.as_str())?;
        }
        job.after.is_empty().then_some(&job.name)
    }

    /// The scheduled times move too, so a join with another job's runs is lost, as it would be in reality.
    fn shifted(&self, job: &JobName, by: TimeDelta) -> Vec<Trigger> {
        let mut triggers = self.triggers.to_vec();
        for trigger in triggers.iter_mut().filter(|trigger| self.name(trigger.actor) == job.as_str()) {
            (trigger.arrival, trigger.scheduled_at) = (trigger.arrival + by, trigger.scheduled_at + by);
        }
        triggers.sort_by_key(|trigger| trigger.arrival);
        triggers
    }

    /// Returns the nearest later and earlier shifts at which the job and its chain fit between the other holds.
    fn free_shifts(&mut self, job: &JobName) -> Option<Vec<TimeDelta>> {
        let Plan { subjects, actors, .. } = self.plan;
        let is_own = |trigger: &&Trigger| subjects[trigger.actor].name == job.as_str();
        let first = self.triggers.iter().find(is_own)?.actor;
        let times: Vec<_> = self.triggers.iter().filter(|it| it.actor == first).map(|it| it.arrival).collect();
        let interval = times.windows(2).map(|pair| pair[1] - pair[0]).fold(MAX_SHIFT, Ord::min);
        let (own, others) = (self.holds(is_own)?, self.holds(|trigger| !is_own(trigger))?);
        let feeds_join = |hold: &Hold| actors[hold.actor].downstream.iter().any(|it| actors[*it].upstreams > 1);
        if own.values().flatten().any(feeds_join) {
            return None;
        }
        let (mut busy, mut forbidden) = (HashMap::new(), Vec::new());
        for &Hold { actor, limit, from, to } in own.values().flatten() {
            let lock = actors[actor].lock;
            let holds = others.get(&lock).map_or(&[][..], Vec::as_slice);
            let busy = busy.entry((lock, limit)).or_insert_with(|| busy_periods(holds, limit));
            let near = busy[busy.partition_point(|(_, end)| *end + CLEARANCE < from - interval)..].iter();
            let near = near.take_while(|(start, _)| *start - CLEARANCE <= to + interval);
            // These intervals cost far less than a run in a replay.
            self.spend(near.clone().count() / 4)?;
            forbidden.extend(near.map(|(start, end)| (*start - to - CLEARANCE, *end - from + CLEARANCE)));
        }
        let step = if interval >= MINUTES_FROM { 60 } else { 1 };
        let mirrored = forbidden.iter().map(|(from, to)| (-*to, -*from)).collect();
        let shifts = [first_outside(forbidden, step), -first_outside(mirrored, step)];
        Some(shifts.into_iter().filter(|by| by.abs() < interval).collect())
    }
}

/// Returns the periods in which `holds` leave no slot for a caller with this limit, in order.
fn busy_periods(holds: &[Hold], limit: u32) -> Vec<(DateTime<Utc>, DateTime<Utc>)> {
    let mut changes: BTreeMap<DateTime<Utc>, i64> = BTreeMap::new();
    for hold in holds {
        let weight = if hold.limit == 1 { i64::from(limit) } else { 1 };
        *changes.entry(hold.from).or_default() += weight;
        *changes.entry(hold.to).or_default() -= weight;
    }
    let (mut periods, mut holders, mut since) = (Vec::new(), 0, None);
    for (at, change) in changes {
        holders += change;
        if holders >= i64::from(limit) {
            since.get_or_insert(at);
        } else {
            periods.extend(since.take().map(|since| (since, at)));
        }
    }
    periods
}

/// Returns the lowest positive multiple of `step` seconds that is in none of the open intervals.
fn first_outside(mut intervals: Vec<(TimeDelta, TimeDelta)>, step: u64) -> TimeDelta {
    let round_up = |delta: TimeDelta| {
        let seconds = delta.num_milliseconds().unsigned_abs().div_ceil(1_000).next_multiple_of(step);
        TimeDelta::seconds(seconds.cast_signed())
    };
    intervals.sort_unstable();
    let first = round_up(TimeDelta::seconds(1));
    intervals.into_iter().fold(first, |shift, (from, to)| if from < shift && shift < to { round_up(to) } else { shift })
}
