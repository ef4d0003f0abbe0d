//! Suggests settings that would have avoided a lock's skipped triggers.
//!
//! `replay` computes how long each job would have waited. Waiting cannot help a job that takes longer than its
//! interval, or a lock with more work than time; those get a longer interval or more slots instead. The advice uses
//! only the observed activity, because logs can be analyzed without the configuration.

mod replay;
mod suggestion;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::sharing::Sharing;
use super::tally::elapsed;
use super::{BlockedTrigger, LockReport, WaitOutcome, times};
use crate::clock::{counted, human};
use crate::job::JobName;
use crate::lock::MAX_SLOTS;
use crate::trigger::{RunState, SkipReason};
use replay::{HoldTimes, Outcome, Request, replay};
pub(super) use suggestion::reconcile;
use suggestion::with_margin;
pub(crate) use suggestion::{Change, Suggestion};

/// A shorter wait in a replay is attributed to clock skew and rounding.
const NOISE: Duration = Duration::from_millis(100);

/// Fewer triggers do not show a job's interval.
const MIN_TRIGGERS: u32 = 3;

/// What happened on a lock.
pub(super) struct Activity<'a> {
    pub report: &'a LockReport,
    /// The highest slot that was seen.
    pub slots: usize,
    pub holds: Vec<Usage<'a>>,
    pub sharing: &'a Sharing,
    pub now: DateTime<Utc>,
}

/// One hold, in any slot.
pub(super) struct Usage<'a> {
    pub job: Option<&'a str>,
    pub runs: Vec<&'a str>,
    pub token: i64,
    pub from: DateTime<Utc>,
    pub to: Option<DateTime<Utc>>,
}

/// What was observed about one job.
#[derive(Clone, Copy, Default)]
struct Observed {
    holds: HoldTimes,
    /// The times of its first and last trigger.
    first: DateTime<Utc>,
    last: DateTime<Utc>,
    /// The mean time between its triggers on one host.
    interval: Option<Duration>,
    /// The number of its runs that can hold slots at once: one, or one for each host.
    hosts: usize,
    is_exclusive: bool,
    skipped: usize,
    /// The skipped triggers that found an earlier one waiting.
    already_waiting: usize,
    /// The longest wait that its settings are known to allow.
    longest_wait: Duration,
    timed_out: bool,
}

impl Observed {
    /// Returns the interval to suggest if the job takes longer than its present one.
    fn longer_interval(&self) -> Option<Duration> {
        let blocks_itself = self.skipped > 0 && self.interval.is_some_and(|interval| self.holds.mean() > interval);
        blocks_itself.then(|| with_margin(self.holds.longest))
    }
}

/// Returns whether a trigger was skipped because it could not get its lock.
pub(super) fn is_skip(trigger: &BlockedTrigger) -> bool {
    !trigger.by.is_waiting_retry()
        && matches!(
            skip_reason(trigger),
            Some(SkipReason::LockHeld | SkipReason::AlreadyWaiting | SkipReason::WaitTimedOut)
        )
}

/// Returns whether a hold is known only from the triggers that it blocked.
pub(super) fn lacks_a_blocker(activity: &Activity<'_>) -> bool {
    !replay::unrecorded_holds(activity).is_empty()
}

fn skip_reason(trigger: &BlockedTrigger) -> Option<SkipReason> {
    match &trigger.became {
        WaitOutcome::Over { state: RunState::Skipped, reason } => SkipReason::from_column(reason),
        _ => None,
    }
}

/// Returns suggestions that can be applied together. Each allows for those before it: first the intervals of jobs that
/// block themselves, then the slots of an overloaded lock, then the waits.
pub(super) fn suggest(activity: &Activity<'_>) -> Vec<Suggestion> {
    let hold_times = replay::hold_times(&activity.holds);
    let mut requests = replay::requests(activity, &hold_times);
    let jobs = observe(activity, &requests, &hold_times);
    let mut suggestions: Vec<_> = jobs.iter().filter_map(|(job, seen)| for_self_blocking_job(job, seen)).collect();
    apply_longer_intervals(&mut requests, &jobs);
    let load = load(&jobs);
    let mut outcomes = replay(&requests, activity.slots);
    let is_overloaded = load > activity.slots as f64 && jobs.values().map(|seen| seen.hosts).sum::<usize>() > 1;
    let slots = more_slots(activity, &requests, load);
    if let Some(slots) = slots.filter(|_| is_overloaded) {
        outcomes = replay(&requests, slots);
        let percent = (load / activity.slots as f64 * 100.0).round().max(101.0);
        let even = if suggestions.is_empty() { "" } else { ", even with the changes above" };
        let cause = format!(
            "Waiting alone cannot help, because the jobs need {percent}% of the time that the lock has{even}. Run them \
             less often"
        );
        suggestions.push(for_lock(activity, slots, &cause));
    }
    let is_changed = !suggestions.is_empty();
    let mut by_skips: Vec<_> = jobs.iter().collect();
    by_skips.sort_by_key(|(_, seen)| std::cmp::Reverse(seen.skipped));
    for (job, seen) in by_skips {
        suggestions.extend(for_job(job, seen, outcomes.get(job).copied().unwrap_or_default(), is_changed));
    }
    if let Some(slots) = slots.filter(|_| !is_overloaded) {
        suggestions.push(for_lock(activity, slots, "Waiting cannot avoid every skip. Shorten the longest holds"));
    }
    suggestions
}

fn observe<'a>(
    activity: &Activity<'a>,
    requests: &[Request<'a>],
    hold_times: &HashMap<&str, HoldTimes>,
) -> BTreeMap<&'a str, Observed> {
    let holds = |job: &str| hold_times.get(job).copied().unwrap_or_default();
    let mut arrivals = HashMap::new();
    let mut jobs: BTreeMap<&str, Observed> = BTreeMap::new();
    for (job, request) in requests.iter().filter_map(|request| Some((request.job?, request))) {
        let Request { arrival: at, host, is_exclusive, .. } = *request;
        let (first, count) = arrivals.entry((job, host)).or_insert((at, 0));
        let seen =
            jobs.entry(job).or_insert(Observed { holds: holds(job), first: at, is_exclusive, ..Observed::default() });
        (seen.last, seen.hosts, *count) = (at, seen.hosts + usize::from(*count == 0), *count + 1);
        seen.interval = (*count >= MIN_TRIGGERS).then(|| elapsed(*first, at) / (*count - 1)).or(seen.interval);
    }
    for trigger in &activity.report.held_off {
        let Some(seen) = jobs.get_mut(trigger.job.as_str()) else { continue };
        seen.skipped += usize::from(is_skip(trigger));
        seen.already_waiting += usize::from(skip_reason(trigger) == Some(SkipReason::AlreadyWaiting));
        seen.timed_out |= skip_reason(trigger) == Some(SkipReason::WaitTimedOut);
        seen.longest_wait = seen.longest_wait.max(trigger.waited);
    }
    jobs
}

/// Replaces the requests of each job that blocks itself with those of its suggested interval.
fn apply_longer_intervals<'a>(requests: &mut Vec<Request<'a>>, jobs: &BTreeMap<&'a str, Observed>) {
    let is_replaced = |request: &mut Request<'a>| request.job.is_some_and(|job| jobs[job].longer_interval().is_some());
    let replaced: BTreeSet<_> =
        requests.extract_if(.., is_replaced).filter_map(|it| Some((it.job?, it.host))).collect();
    for (job, host) in replaced {
        let seen = &jobs[job];
        let Some(every) = seen.longer_interval() else { continue };
        // `every` is due at the multiples of its interval since the Unix epoch.
        let first = seen.first.timestamp() - seen.first.timestamp().rem_euclid(every.as_secs().cast_signed());
        let arrivals = std::iter::successors(DateTime::from_timestamp(first, 0), |at| Some(*at + every));
        requests.extend(arrivals.take_while(|at| *at <= seen.last).map(|arrival| Request {
            job: Some(job),
            host,
            is_exclusive: seen.is_exclusive,
            arrival,
            duration: seen.holds.mean(),
            was_granted: false,
            is_open: false,
        }));
    }
    requests.sort_by_key(|request| request.arrival);
}

/// Returns how many slots the recurring jobs need on average, with their suggested intervals.
fn load(jobs: &BTreeMap<&str, Observed>) -> f64 {
    let recurring = || jobs.values().filter_map(|seen| Some((seen, seen.longer_interval().or(seen.interval)?)));
    let recurring = || recurring().filter(|(_, interval)| !interval.is_zero());
    let start = recurring().map(|(seen, _)| seen.first).min().unwrap_or_default();
    let end = recurring().map(|(seen, _)| seen.last).max().unwrap_or_default();
    let share = |(seen, interval): (&Observed, Duration)| {
        // A job that missed no trigger counts for the whole period, wherever the period cuts its schedule.
        let active = elapsed(start.max(seen.first - interval), end.min(seen.last + interval));
        seen.hosts as f64 * seen.holds.mean().div_duration_f64(interval) * active.div_duration_f64(elapsed(start, end))
    };
    let [shared, exclusive] =
        [false, true].map(|mode| recurring().filter(|(seen, _)| seen.is_exclusive == mode).map(share).sum::<f64>());
    // The other jobs must fit into the time that the exclusive ones leave.
    shared / (1.0 - exclusive).max(0.01)
}

/// Returns the fewest slots that carry the load and avoid all the skips that slots can, if that is more than now.
fn more_slots(activity: &Activity<'_>, requests: &[Request<'_>], load: f64) -> Option<usize> {
    let skipped = |outcomes: &BTreeMap<&str, Outcome>| outcomes.values().map(|outcome| outcome.skipped).sum::<usize>();
    // A job uses one slot at a time on each of its hosts.
    let users: BTreeSet<_> = requests.iter().filter_map(|request| Some((request.job?, request.host))).collect();
    let users = users.len() + activity.slots * usize::from(requests.iter().any(|request| request.job.is_none()));
    let choices: Vec<_> = (activity.slots..=users.min(MAX_SLOTS as usize)).collect();
    let most = *choices.last().filter(|_| !activity.report.lock.starts_with(JobName::LOCK_PREFIX))?;
    let unavoidable = skipped(&replay(requests, most));
    let too_few = |slots: &usize| (*slots as f64) < load || skipped(&replay(requests, *slots)) > unavoidable;
    let slots = choices.get(choices.partition_point(too_few)).copied().unwrap_or(most);
    (slots > activity.slots).then_some(slots)
}

fn for_lock(activity: &Activity<'_>, slots: usize, cause: &str) -> Suggestion {
    let LockReport { lock, hosts, .. } = activity.report;
    // The lock `NAME@HOST` of a job that runs on every host is configured as `NAME`.
    let name = lock.rsplit_once('@').filter(|(_, host)| hosts.iter().any(|share| share.host == *host));
    let message = format!("{cause} or, if {slots} holders can safely run at once, add slots.");
    let change = Change::Slots { lock: name.map_or(lock.as_str(), |(name, _)| name).to_owned(), slots };
    Suggestion { change, message, is_lower_bound: false }
}

fn for_self_blocking_job(job: &str, seen: &Observed) -> Option<Suggestion> {
    let change = Change::Interval { job: job.to_owned(), every: seen.longer_interval()? };
    let [mean, longest, interval] = [seen.holds.mean(), seen.holds.longest, seen.interval? + NOISE / 2].map(human);
    let message = format!(
        "{job} blocks itself: it takes {mean} on average and up to {longest}, but is due every {interval}. A job never \
         overlaps with itself, so run it less often."
    );
    Some(Suggestion { change, message, is_lower_bound: false })
}

/// `is_changed` is whether the replay used longer intervals or more slots.
fn for_job(job: &str, seen: &Observed, outcome: Outcome, is_changed: bool) -> Option<Suggestion> {
    let wait = outcome.longest_wait;
    if is_changed && wait.is_zero() && !outcome.is_lower_bound {
        return None;
    }
    let it = if is_changed { "With the changes above, it" } else { "It" };
    let (change, mut message) = if seen.timed_out || seen.skipped > seen.already_waiting {
        let wait = wait.max(seen.longest_wait);
        let mut message =
            format!("{job} was skipped {}. {it} would have waited up to {}.", times(seen.skipped), human(wait));
        if outcome.skipped > 0 {
            let left = counted(outcome.skipped, "trigger");
            message += &format!(" Only one of its triggers can wait at a time, so {left} would still be skipped.");
        }
        (Change::wait(job, wait), message)
    } else if (1..=outcome.skipped).contains(&seen.skipped) && seen.longer_interval().is_none() {
        let needed = wait + seen.holds.longest;
        let message = format!(
            "{job} was skipped {} because it was due again while it waited. It needs up to {} to wait and run. A \
             longer `wait_for` cannot help, so run it less often.",
            times(seen.skipped),
            human(needed)
        );
        (Change::Interval { job: job.to_owned(), every: with_margin(needed) }, message)
    } else if outcome.can_lose_race && seen.longest_wait.is_zero() && !wait.is_zero() {
        let message = format!(
            "{job} is due together with another job and can lose the race. {it} would have waited up to {}.",
            human(wait)
        );
        (Change::wait(job, wait), message)
    } else if wait > seen.longest_wait + NOISE {
        let message =
            format!("{job} is delayed if the skipped triggers run. {it} would have waited up to {}.", human(wait));
        (Change::wait(job, wait), message)
    } else {
        return None;
    };
    if outcome.is_lower_bound {
        message += " The end of a blocking hold is not known, so this value may be too low.";
    } else if seen.holds.count == 0 && seen.skipped > 0 {
        message += " No run of it finished in this period, so the suggestions do not allow for its hold time.";
    }
    Some(Suggestion { change, message, is_lower_bound: outcome.is_lower_bound })
}

#[cfg(test)]
mod tests;
