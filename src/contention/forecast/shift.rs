//! Finds the smallest shift of a job's start times that removes a clash.
//!
//! Either job of a clash can move; for a downstream job, the job at the head of its chain does. The candidates are the
//! nearest shifts, earlier and later, at which all of the job's runs fit between the holds of the other jobs. A replay then
//! confirms that one removes the clash and blocks no further job. Each shift allows for those before it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use chrono::{DateTime, TimeDelta, Utc};

use super::plan::Plan;
use super::situation::{Pace, Situation};
use super::{ExpectedRun, MAX_RUNS};
use crate::contention::replay::{Replay, Request, Run};
use crate::job::{JobName, TypedJob};

/// The largest shift. The search also looks this far beyond the period, where a later start could meet another job.
const MAX_SHIFT: TimeDelta = TimeDelta::hours(12);

/// The time that is left between two holds.
const CLEARANCE: TimeDelta = TimeDelta::seconds(1);

/// A job that is due less often than this is shifted by whole minutes, and any other by seconds.
const MINUTES_FROM: TimeDelta = TimeDelta::minutes(10);

/// The runs that all replays of one search may play. This limits its time to a fraction of a second.
const MAX_WORK: usize = 600_000;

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

/// Returns shifts for the clashes among `runs`, beginning with those that skip the most. `groups` are related jobs.
pub(super) fn suggest<'a>(
    groups: &[Vec<&TypedJob>],
    situation: &Situation,
    until: DateTime<Utc>,
    runs: impl Iterator<Item = &'a ExpectedRun>,
) -> Vec<Shift> {
    let mut counts: BTreeMap<Clash<'_>, (usize, usize)> = BTreeMap::new();
    for run in runs.filter(|run| run.is_clash()) {
        if let Some(blocker) = run.blocker.as_ref().filter(|blocker| blocker.subject.name != run.subject.name) {
            let (skips, all) = counts.entry((&run.subject.name, &blocker.subject.name)).or_default();
            (*skips, *all) = (*skips + usize::from(run.is_skipped()), *all + 1);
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
        let plan = |until| Plan::new(&groups[*group], situation, until).ok();
        let Some(plan) = plans.entry(*group).or_insert_with(|| plan(until + MAX_SHIFT).or_else(|| plan(until))) else {
            continue;
        };
        let found = [Pace::Slow, Pace::Typical]
            .into_iter()
            .find_map(|pace| Search { plan, pace, work: &mut work }.remove(clash, &shifts));
        if let Some((shift, requests)) = found {
            plan.requests = requests;
            shifts.push(shift);
        }
    }
    shifts
}

struct Search<'a, 'j> {
    plan: &'a Plan<'j>,
    pace: Pace,
    work: &'a mut usize,
}

impl<'a> Search<'a, '_> {
    /// Returns the shift and the requests with it. The jobs of the `earlier` shifts stay where they are.
    fn remove(&mut self, clash: Clash<'_>, earlier: &[Shift]) -> Option<(Shift, Vec<Request>)> {
        let before = self.clashes(self.plan.requests.clone()).filter(|before| before.contains(&clash))?;
        let heads = [clash.0, clash.1].into_iter().filter_map(|name| self.head_of(name));
        let heads: Vec<_> = heads.filter(|job| earlier.iter().all(|shift| shift.job != **job)).collect();
        let mut candidates = Vec::new();
        for job in heads {
            candidates.extend(self.free_shifts(job).into_iter().flatten().map(|by| (job, by)));
        }
        candidates.sort_by_key(|(_, by)| by.abs());
        candidates.into_iter().find_map(|(job, by)| {
            let first_start = self.plan.requests.iter().find(|request| self.name(request) == job.as_str())?.arrival;
            let requests = self.shifted(job, by);
            let after = self.clashes(requests.clone())?;
            let was_blocked = |(job, _): &Clash<'_>| before.range((*job, "")..).next().is_some_and(|it| it.0 == *job);
            let (blocked, blocker, pace) = (clash.0.to_owned(), clash.1.to_owned(), self.pace);
            let shift = Shift { job: job.clone(), by, first_start, blocked, blocker, pace };
            (!after.contains(&clash) && after.iter().all(was_blocked)).then_some((shift, requests))
        })
    }

    fn name(&self, request: &Request) -> &'a str {
        &self.plan.subjects[request.actor].name
    }

    fn play(&mut self, requests: Vec<Request>) -> Option<Replay> {
        self.spend(0)?;
        let replay = self.plan.play_requests(self.pace, requests).ok();
        self.spend(self.plan.actors.len() + replay.as_ref().map_or(MAX_RUNS, |replay| replay.runs.len()))?;
        replay
    }

    /// Returns `None` once the search has used up its work.
    fn spend(&mut self, work: usize) -> Option<()> {
        *self.work = self.work.saturating_sub(work);
        (*self.work > 0).then_some(())
    }

    fn clashes(&mut self, requests: Vec<Request>) -> Option<BTreeSet<Clash<'a>>> {
        let runs = self.play(requests)?.runs;
        let clash = |run: &Run| Some((self.name(&run.request), self.name(&runs[run.behind.or(run.blocker)?].request)));
        Some(runs.iter().filter_map(clash).collect())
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
    fn shifted(&self, job: &JobName, by: TimeDelta) -> Vec<Request> {
        let mut requests = self.plan.requests.clone();
        for request in requests.iter_mut().filter(|request| self.name(request) == job.as_str()) {
            (request.arrival, request.scheduled_at) = (request.arrival + by, request.scheduled_at + by);
        }
        requests.sort_by_key(|request| request.arrival);
        requests
    }

    /// Returns the nearest later and earlier shifts at which the job and its chain fit between the other holds.
    fn free_shifts(&mut self, job: &JobName) -> Option<Vec<TimeDelta>> {
        let (own, others): (Vec<Request>, Vec<Request>) =
            self.plan.requests.iter().partition(|it| self.name(it) == job.as_str());
        let first = own.first()?.actor;
        let times: Vec<_> = own.iter().filter(|it| it.actor == first).map(|it| it.arrival).collect();
        let interval = times.windows(2).map(|pair| pair[1] - pair[0]).fold(MAX_SHIFT, Ord::min);
        let (own, others) = (self.play(own)?.runs, self.play(others)?.runs);
        let feeds_join = |run: &Run| {
            self.plan.actors[run.request.actor].downstream.iter().any(|it| self.plan.actors[*it].upstreams > 1)
        };
        if own.iter().any(feeds_join) {
            return None;
        }
        let mut on_lock: HashMap<usize, Vec<&Run>> = HashMap::new();
        others.iter().for_each(|run| on_lock.entry(run.lock).or_default().push(run));
        let (mut busy, mut forbidden) = (HashMap::new(), Vec::new());
        for (run, (from, to)) in own.iter().filter_map(|run| Some((run, run.hold()?))) {
            let holds = on_lock.get(&run.lock).map_or(&[][..], Vec::as_slice);
            let busy = busy.entry((run.lock, run.limit)).or_insert_with(|| busy_periods(holds, run.limit));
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

/// Returns the periods in which `runs` leave no slot for a caller with this limit, in order.
fn busy_periods(runs: &[&Run], limit: u32) -> Vec<(DateTime<Utc>, DateTime<Utc>)> {
    let mut changes: BTreeMap<DateTime<Utc>, i64> = BTreeMap::new();
    for (run, (from, to)) in runs.iter().filter_map(|run| Some((run, run.hold()?))) {
        let weight = if run.limit == 1 { i64::from(limit) } else { 1 };
        *changes.entry(from).or_default() += weight;
        *changes.entry(to).or_default() -= weight;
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
