//! Reconstructs a lock's requests, and [replays](crate::contention::replay) them as if every job waited for as long as it
//! takes. A trigger is then skipped only if an earlier one of its job is still waiting.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, HashMap, HashSet};
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::{Activity, Usage, is_skip};
use crate::contention::replay::{self as engine, Actor, Entry, Replay, Run};
use crate::contention::sharing::Sharing;
use crate::contention::tally::elapsed;
use crate::contention::{BlockedTrigger, WaitOutcome};
use crate::trigger::{TriggerKind, WaitPolicy};

/// The clocks of two hosts are assumed to differ by less than this.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(1);

/// Requests that arrive less than this apart could have been served in any order.
const RACE: Duration = Duration::from_millis(500);

/// A hold that took place, or that a blocked trigger needed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Request<'a> {
    pub job: Option<&'a str>,
    /// Set if the job runs on every host under this lock, so that only runs on the same host exclude each other.
    pub host: Option<&'a str>,
    pub is_exclusive: bool,
    pub arrival: DateTime<Utc>,
    pub duration: Duration,
    pub was_granted: bool,
    /// Whether the hold may last longer than `duration`.
    pub is_open: bool,
}

impl<'a> Request<'a> {
    /// The request of a run that was not granted its lock.
    fn new(sharing: &'a Sharing, job: Option<&'a str>, run: Option<&str>, arrival: DateTime<Utc>) -> Self {
        let (host, is_exclusive) =
            (run.and_then(|run| sharing.host_of(run)), job.is_some_and(|job| sharing.is_exclusive_job(job)));
        Self { job, host, is_exclusive, arrival, duration: Duration::ZERO, was_granted: false, is_open: false }
    }
}

/// The finished holds of one job.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct HoldTimes {
    pub count: u32,
    total: Duration,
    pub longest: Duration,
}

impl HoldTimes {
    /// Zero if no hold has finished.
    pub(super) fn mean(self) -> Duration {
        self.total / self.count.max(1)
    }
}

/// What happens to one job in a replay.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Outcome {
    pub longest_wait: Duration,
    /// The triggers that are skipped because an earlier one is waiting.
    pub skipped: usize,
    /// Whether the job waited behind a hold whose end is unknown.
    pub is_lower_bound: bool,
    /// Whether the job competed for a slot with requests that arrived at the same time.
    pub can_lose_race: bool,
}

pub(super) fn hold_times<'a>(holds: &[Usage<'a>]) -> HashMap<&'a str, HoldTimes> {
    let mut jobs: HashMap<&str, HoldTimes> = HashMap::new();
    for (job, held) in holds.iter().filter_map(|hold| Some((hold.job?, elapsed(hold.from, hold.to?)))) {
        let times = jobs.entry(job).or_default();
        *times = HoldTimes { count: times.count + 1, total: times.total + held, longest: times.longest.max(held) };
    }
    jobs
}

/// Returns the requests in order of arrival. A trigger that did not run is given its job's mean hold time.
pub(super) fn requests<'a>(activity: &Activity<'a>, times: &HashMap<&str, HoldTimes>) -> Vec<Request<'a>> {
    let blocked = &activity.report.held_off;
    let times_of = |job: Option<&str>| job.and_then(|job| times.get(job)).copied().unwrap_or_default();
    // A log shows when a process started, which can be after its lock has already blocked a trigger.
    let mut arrivals: HashMap<&str, DateTime<Utc>> = HashMap::new();
    for trigger in blocked {
        let holder = trigger.by.run.as_deref().map(|run| (run, blocker_start(trigger)));
        for (run, at) in holder.into_iter().chain([(trigger.run.as_str(), trigger.at)]) {
            arrivals.entry(run).and_modify(|first| *first = at.min(*first)).or_insert(at);
        }
    }
    let granted = activity.holds.iter().map(|hold| {
        let known = hold.runs.iter().filter_map(|run| arrivals.get(run).copied());
        let so_far = elapsed(hold.from, hold.to.unwrap_or(activity.now));
        let duration = if hold.to.is_some() { so_far } else { so_far.max(times_of(hold.job).longest) };
        let arrival = known.fold(hold.from, Ord::min);
        let request = Request::new(activity.sharing, hold.job, hold.runs.first().copied(), arrival);
        let is_exclusive = request.is_exclusive || activity.sharing.is_exclusive_hold(hold.token);
        Request { is_exclusive, duration, was_granted: true, is_open: hold.to.is_none(), ..request }
    });
    let unserved = blocked.iter().filter(|trigger| is_skip(trigger) || trigger.became == WaitOutcome::Waiting);
    let unserved = unserved.map(|trigger| {
        let job = Some(trigger.job.as_str());
        Request {
            duration: times_of(job).mean(),
            ..Request::new(activity.sharing, job, Some(&trigger.run), trigger.at)
        }
    });
    let mut requests: Vec<_> = granted.chain(unrecorded_holds(activity)).chain(unserved).collect();
    requests.sort_by_key(|request| (request.arrival, !request.was_granted));
    requests
}

fn blocker_start(trigger: &BlockedTrigger) -> DateTime<Utc> {
    trigger.at - trigger.by.held.unwrap_or_default()
}

/// Reconstructs the holds that are known only from the triggers that they blocked, such as those that have been
/// pruned. Each lasted at least until the last of these was skipped.
pub(super) fn unrecorded_holds<'a>(activity: &Activity<'a>) -> Vec<Request<'a>> {
    let runs: HashSet<&str> = activity.holds.iter().flat_map(|hold| &hold.runs).copied().collect();
    let starts = activity.holds.iter().filter(|hold| hold.runs.is_empty()).map(|hold| hold.from);
    let mut starts: Vec<_> = starts.collect();
    starts.sort_unstable();
    let is_recorded = |trigger: &BlockedTrigger| match &trigger.by.run {
        Some(run) => runs.contains(run.as_str()),
        None => {
            let start = blocker_start(trigger);
            let next = starts.get(starts.partition_point(|from| *from < start - CLOCK_TOLERANCE));
            next.is_some_and(|from| *from <= start + CLOCK_TOLERANCE)
        }
    };
    let mut holds: Vec<Request<'a>> = Vec::new();
    let mut latest = HashMap::new();
    for trigger in activity
        .report
        .held_off
        .iter()
        .filter(|trigger| !trigger.by.is_waiter() && !trigger.by.is_waiting_retry() && !is_recorded(trigger))
    {
        let (holder, arrival) = ((&trigger.by.run, &trigger.by.host), blocker_start(trigger));
        let is_same = |index: &usize| elapsed(holds[*index].arrival, arrival) <= CLOCK_TOLERANCE;
        let index = latest.get(&holder).copied().filter(is_same).unwrap_or(holds.len());
        if index == holds.len() {
            let request = Request::new(activity.sharing, trigger.by.job.as_deref(), None, arrival);
            let is_per_host = request.job.is_some_and(|job| activity.sharing.is_per_host_job(job));
            let host = trigger.by.host.as_deref().filter(|_| is_per_host);
            holds.push(Request { host, was_granted: true, is_open: true, ..request });
            latest.insert(holder, index);
        }
        let until = trigger.at + if is_skip(trigger) { trigger.waited } else { Duration::ZERO };
        holds[index].duration = holds[index].duration.max(elapsed(holds[index].arrival, until));
    }
    holds
}

/// Returns the outcome for each job. `requests` are in order of arrival.
pub(super) fn replay<'a>(requests: &[Request<'a>], slots: usize) -> BTreeMap<&'a str, Outcome> {
    let (mut actors, mut numbers) = (Vec::new(), HashMap::new());
    let request = |it: &Request<'a>| {
        let actor = it.job.map_or(actors.len(), |job| *numbers.entry((job, it.host)).or_insert(actors.len()));
        if actor == actors.len() {
            let limit = if it.is_exclusive { 1 } else { u32::try_from(slots).unwrap_or(u32::MAX) };
            actors.push(Actor { limit, ..Actor::plain(WaitPolicy::PATIENT) });
        }
        let (entry, duration) = (Entry::Scheduled, Some(it.duration));
        engine::Request {
            actor,
            entry,
            scheduled_at: it.arrival,
            arrival: it.arrival,
            duration,
            kind: TriggerKind::Schedule,
            ignores_pauses: true,
        }
    };
    let played: Vec<_> = requests.iter().map(request).collect();
    let Ok(Replay { runs, grants }) = engine::play(&actors, &played, &[], usize::MAX) else { return BTreeMap::new() };

    let mut is_lower_bound = vec![false; runs.len()];
    for run in grants {
        is_lower_bound[run] = runs[run].released_by.is_some_and(|by| requests[by].is_open || is_lower_bound[by]);
    }
    let mut outcomes: BTreeMap<&str, Outcome> = BTreeMap::new();
    for ((request, run), is_lower_bound) in requests.iter().zip(&runs).zip(is_lower_bound) {
        let Some(outcome) = request.job.map(|job| outcomes.entry(job).or_default()) else { continue };
        match run.hold() {
            Some((from, _)) => outcome.longest_wait = outcome.longest_wait.max(elapsed(request.arrival, from)),
            None => outcome.skipped += 1,
        }
        outcome.is_lower_bound |= is_lower_bound;
    }
    allow_for_races(requests, &runs, slots, &mut outcomes);
    outcomes
}

/// If requests that arrived together compete for a slot, gives each the wait of being the last.
fn allow_for_races(requests: &[Request<'_>], runs: &[Run], slots: usize, outcomes: &mut BTreeMap<&str, Outcome>) {
    // When each slot becomes free, after the requests so far.
    let mut free_at = BinaryHeap::from(vec![Reverse(DateTime::<Utc>::MIN_UTC); slots]);
    let first_free = |free_at: &BinaryHeap<Reverse<DateTime<Utc>>>| free_at.peek().map_or_default(|at| at.0);
    let mut start = 0;
    while let Some(first) = requests.get(start) {
        let together = start..start + requests[start..].partition_point(|it| it.arrival < first.arrival + RACE);
        start = together.end;
        let served: Vec<_> = together.filter_map(|it| Some((&requests[it], &runs[it], runs[it].hold()?))).collect();
        let free_before = first_free(&free_at);
        for (request, _, (_, to)) in &served {
            for _ in 0..if request.is_exclusive { slots } else { 1 } {
                free_at.push(Reverse(*to));
                free_at.pop();
            }
        }
        let found_no_slot = |(request, run, (from, _)): &(&Request<'_>, &Run, (DateTime<Utc>, _))| {
            *from > request.arrival && run.released_by.is_some_and(|by| runs[by].request.actor != run.request.actor)
        };
        if served.len() < 2 || !served.iter().any(found_no_slot) {
            continue;
        }
        // A job that always lost has no hold time, so it is assumed to take as long as the slowest of the others.
        let slowest = served.iter().map(|(request, ..)| request.duration).max().unwrap_or_default();
        let duration = |request: &Request<'_>| if request.duration.is_zero() { slowest } else { request.duration };
        let total: Duration = served.iter().map(|(request, ..)| duration(request)).sum();
        for (request, ..) in served {
            let Some(outcome) = request.job.and_then(|job| outcomes.get_mut(job)) else { continue };
            let after_the_others = free_before.max(first.arrival) + total.saturating_sub(duration(request));
            let wait = elapsed(request.arrival, after_the_others.min(first_free(&free_at)));
            (outcome.longest_wait, outcome.can_lose_race) = (outcome.longest_wait.max(wait), true);
        }
    }
}
