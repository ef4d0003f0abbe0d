//! Replays a lock's requests as if every job waited for as long as it takes.
//!
//! The replay follows the daemon's rules: waiters are served in order of arrival, a job never overlaps with itself, and
//! a trigger is skipped if an earlier one of its job is still waiting.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::{Activity, Usage, is_skip};
use crate::contention::tally::elapsed;
use crate::contention::{BlockedTrigger, WaitOutcome};

/// The clocks of two hosts are assumed to differ by less than this.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(1);

/// Requests that arrive less than this apart could have been served in any order.
const RACE: Duration = Duration::from_millis(500);

/// A hold that took place, or that a blocked trigger needed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Request<'a> {
    pub job: Option<&'a str>,
    pub arrival: DateTime<Utc>,
    pub duration: Duration,
    pub was_granted: bool,
    /// Whether the hold may last longer than `duration`.
    pub is_open: bool,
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
        Request { job: hold.job, arrival, duration, was_granted: true, is_open: hold.to.is_none() }
    });
    let unserved = blocked.iter().filter(|trigger| is_skip(trigger) || trigger.became == WaitOutcome::Waiting);
    let unserved = unserved.map(|trigger| {
        let job = Some(trigger.job.as_str());
        Request { job, arrival: trigger.at, duration: times_of(job).mean(), was_granted: false, is_open: false }
    });
    let mut requests: Vec<_> = granted.chain(unrecorded_holds(activity)).chain(unserved).collect();
    requests.sort_by_key(|request| (request.arrival, !request.was_granted));
    requests
}

fn blocker_start(trigger: &BlockedTrigger) -> DateTime<Utc> {
    trigger.at - trigger.by.held.unwrap_or_default()
}

/// Reconstructs the holds that are known only from the triggers that they blocked, such as those of a host whose log
/// is missing. Each lasted at least until the last of these was skipped.
fn unrecorded_holds<'a>(activity: &Activity<'a>) -> Vec<Request<'a>> {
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
    for trigger in activity.report.held_off.iter().filter(|trigger| !is_recorded(trigger)) {
        let (holder, arrival) = ((&trigger.by.run, &trigger.by.host), blocker_start(trigger));
        let is_same = |index: &usize| elapsed(holds[*index].arrival, arrival) <= CLOCK_TOLERANCE;
        let index = latest.get(&holder).copied().filter(is_same).unwrap_or(holds.len());
        if index == holds.len() {
            let job = trigger.by.job.as_deref();
            holds.push(Request { job, arrival, duration: Duration::ZERO, was_granted: true, is_open: true });
            latest.insert(holder, index);
        }
        let until = trigger.at + if is_skip(trigger) { trigger.waited } else { Duration::ZERO };
        holds[index].duration = holds[index].duration.max(elapsed(holds[index].arrival, until));
    }
    holds
}

/// The last hold of a slot or of a job.
#[derive(Clone, Copy)]
struct Grant {
    from: DateTime<Utc>,
    to: DateTime<Utc>,
    /// Whether `to` depends on a hold whose end is unknown.
    is_open: bool,
}

const NEVER: Grant = Grant { from: DateTime::<Utc>::MIN_UTC, to: DateTime::<Utc>::MIN_UTC, is_open: false };

/// Returns the outcome for each job. `requests` are in order of arrival.
pub(super) fn replay<'a>(mut requests: &[Request<'a>], slots: usize) -> BTreeMap<&'a str, Outcome> {
    let mut lock = Lock { slots: vec![NEVER; slots], jobs: BTreeMap::new() };
    while let Some(first) = requests.first() {
        let (together, later) = requests.split_at(requests.partition_point(|it| it.arrival < first.arrival + RACE));
        lock.serve_together(together);
        requests = later;
    }
    lock.jobs.into_iter().map(|(job, (_, outcome))| (job, outcome)).collect()
}

struct Lock<'a> {
    slots: Vec<Grant>,
    jobs: BTreeMap<&'a str, (Grant, Outcome)>,
}

impl<'a> Lock<'a> {
    fn first_free(&self) -> Grant {
        self.slots.iter().copied().min_by_key(|slot| slot.to).unwrap_or(NEVER)
    }

    /// Serves requests that arrived together. If they compete for a slot, each gets the wait of being the last.
    fn serve_together(&mut self, requests: &[Request<'a>]) {
        let free_before = self.first_free().to;
        let served: Vec<_> = requests.iter().filter_map(|request| Some((request, self.serve(request)?))).collect();
        if served.len() < 2 || !served.iter().any(|(_, found_no_slot)| *found_no_slot) {
            return;
        }
        // A job that always lost has no hold time, so it is assumed to take as long as the slowest of the others.
        let slowest = served.iter().map(|(request, _)| request.duration).max().unwrap_or_default();
        let duration = |request: &Request<'_>| if request.duration.is_zero() { slowest } else { request.duration };
        let total: Duration = served.iter().map(|(request, _)| duration(request)).sum();
        let free_after = self.first_free().to;
        for (request, _) in served {
            let Some((_, outcome)) = request.job.and_then(|job| self.jobs.get_mut(job)) else { continue };
            let after_the_others = free_before.max(requests[0].arrival) + total.saturating_sub(duration(request));
            outcome.longest_wait = outcome.longest_wait.max(elapsed(request.arrival, after_the_others.min(free_after)));
            outcome.can_lose_race = true;
        }
    }

    /// Returns whether the request had to wait for a slot, or `None` if it is skipped.
    fn serve(&mut self, request: &Request<'a>) -> Option<bool> {
        let first_free = self.first_free();
        let mut command = (NEVER, Outcome::default());
        let (previous, outcome) = match request.job {
            Some(job) => self.jobs.entry(job).or_insert(command),
            None => &mut command,
        };
        if previous.from > request.arrival {
            outcome.skipped += 1;
            return None;
        }
        let found_no_slot = first_free.to > previous.to.max(request.arrival);
        let awaited = if previous.to > first_free.to { *previous } else { first_free };
        let from = awaited.to.max(request.arrival);
        let is_lower_bound = awaited.is_open && awaited.to >= request.arrival;
        *previous = Grant { from, to: from + request.duration, is_open: request.is_open || is_lower_bound };
        // Take the slot that became free last, so that the others stay available to jobs that need not wait as long.
        if let Some(slot) = self.slots.iter_mut().filter(|slot| slot.to <= from).max_by_key(|slot| slot.to) {
            *slot = *previous;
        }
        outcome.longest_wait = outcome.longest_wait.max(elapsed(request.arrival, from));
        outcome.is_lower_bound |= is_lower_bound;
        Some(found_no_slot)
    }
}
