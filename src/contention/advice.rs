//! Suggests settings that would have avoided a lock's skipped triggers.
//!
//! `replay` computes how long each job would have waited. Waiting cannot help a job that takes longer than its
//! interval, or a lock with more work than time; those get a longer interval or more slots instead. The advice uses
//! only the observed activity, because logs can be analyzed without the configuration.

mod replay;
mod suggestion;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::tally::elapsed;
use super::{BlockedTrigger, LockReport, WaitOutcome, times};
use crate::clock::{counted, human};
use crate::job::JobName;
use crate::lock::MAX_SLOTS;
use crate::trigger::RunState;
use replay::{HoldTimes, Outcome, Request, replay};
pub(super) use suggestion::reconcile;
pub(crate) use suggestion::{Change, Suggestion};

/// A shorter wait in a replay is attributed to clock skew and rounding.
const NOISE: Duration = Duration::from_millis(100);

/// A holder that was granted the lock less than this before it blocked another job only won a race.
const RACE: Duration = Duration::from_millis(500);

/// Fewer triggers do not show a job's interval.
const MIN_TRIGGERS: u32 = 3;

/// What happened on a lock.
pub(super) struct Activity<'a> {
    pub report: &'a LockReport,
    /// The highest slot that was seen.
    pub slots: usize,
    pub holds: Vec<Usage<'a>>,
    pub now: DateTime<Utc>,
}

/// One hold, in any slot.
pub(super) struct Usage<'a> {
    pub job: Option<&'a str>,
    pub runs: Vec<&'a str>,
    pub from: DateTime<Utc>,
    pub to: Option<DateTime<Utc>>,
}

/// What was observed about one job.
#[derive(Clone, Copy, Default)]
struct Observed {
    holds: HoldTimes,
    /// The mean time between its triggers.
    interval: Option<Duration>,
    skipped: usize,
    /// The skipped triggers that found an earlier one waiting.
    already_waiting: usize,
    /// The longest wait that its settings are known to allow.
    longest_wait: Duration,
    timed_out: bool,
    /// The total hold time of the jobs against which it won a race for the lock.
    rival: Option<Duration>,
}

impl Observed {
    fn outlasts_interval(&self) -> bool {
        self.skipped > 0 && self.interval.is_some_and(|interval| self.holds.mean() > interval)
    }
}

/// Returns whether a trigger was skipped because it could not get its lock.
pub(super) fn is_skip(trigger: &BlockedTrigger) -> bool {
    skip_reason(trigger).is_some_and(|reason| ["lock_held", "already_waiting", "wait_timed_out"].contains(&reason))
}

fn skip_reason(trigger: &BlockedTrigger) -> Option<&str> {
    match &trigger.became {
        WaitOutcome::Over { state: RunState::Skipped, reason } => Some(reason),
        _ => None,
    }
}

/// Returns at most one suggestion for the lock and one for each job, so that all of them can be applied together.
pub(super) fn suggest(activity: &Activity<'_>) -> Vec<Suggestion> {
    let hold_times = replay::hold_times(&activity.holds);
    let mut requests = replay::requests(activity, &hold_times);
    let jobs = observe(activity, &requests, &hold_times);
    // With a longer interval, such a job runs about as often as it did.
    requests.retain(|request| request.was_granted || request.job.is_none_or(|job| !jobs[job].outlasts_interval()));
    let load = load(&requests, &jobs);
    let mut outcomes = replay(&requests, activity.slots);
    let is_overloaded = load > activity.slots as f64 && outcomes.len() > 1;
    let slots = more_slots(activity, &requests, load, &outcomes);
    if let Some(slots) = slots.filter(|_| is_overloaded) {
        outcomes = replay(&requests, slots);
    }
    let mut by_skips: Vec<_> = jobs.iter().collect();
    by_skips.sort_by_key(|(_, seen)| std::cmp::Reverse(seen.skipped));
    let for_jobs = by_skips.into_iter().filter_map(|(job, seen)| {
        let outcome = outcomes.get(job).copied().unwrap_or_default();
        for_job(job, seen, outcome)
    });
    let mut suggestions: Vec<_> = for_jobs.collect();
    if let Some(slots) = slots {
        // The other suggestions for an overloaded lock depend on this one, so it comes first.
        let position = if is_overloaded { 0 } else { suggestions.len() };
        suggestions.insert(position, for_lock(activity, slots, is_overloaded.then_some(load)));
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
    for (job, at) in requests.iter().filter_map(|request| Some((request.job?, request.arrival))) {
        let (first, count) = arrivals.entry(job).or_insert((at, 0));
        *count += 1;
        let interval = (*count >= MIN_TRIGGERS).then(|| elapsed(*first, at) / (*count - 1));
        jobs.insert(job, Observed { holds: holds(job), interval, ..Observed::default() });
    }
    let mut races = HashSet::new();
    for trigger in &activity.report.held_off {
        let Some(seen) = jobs.get_mut(trigger.job.as_str()) else { continue };
        seen.skipped += usize::from(is_skip(trigger));
        seen.already_waiting += usize::from(skip_reason(trigger) == Some("already_waiting"));
        seen.timed_out |= skip_reason(trigger) == Some("wait_timed_out");
        seen.longest_wait = seen.longest_wait.max(trigger.waited);
        if skip_reason(trigger) == Some("lock_held")
            && trigger.by.held.is_some_and(|held| held < RACE)
            && let Some(winner) = trigger.by.job.as_deref().filter(|winner| *winner != trigger.job)
            && races.insert((winner, &trigger.job))
            && let Some(winner) = jobs.get_mut(winner)
        {
            // A job that always lost has no hold times, so it is assumed to take as long as the winner.
            let loser = hold_times.get(trigger.job.as_str()).unwrap_or(&winner.holds).longest;
            winner.rival = Some(winner.rival.unwrap_or_default() + loser);
        }
    }
    jobs
}

/// Returns how many slots the recurring jobs need on average.
fn load(requests: &[Request<'_>], jobs: &BTreeMap<&str, Observed>) -> f64 {
    let recurring = || requests.iter().filter_map(|request| Some((request, jobs[request.job?].interval?)));
    let start = recurring().map(|(request, _)| request.arrival).min();
    let end = recurring().map(|(request, interval)| request.arrival + interval).max();
    let work: Duration = recurring().map(|(request, _)| request.duration).sum();
    let period = start.zip(end).map(|(start, end)| elapsed(start, end)).filter(|period| !period.is_zero());
    period.map_or(0.0, |period| work.div_duration_f64(period))
}

/// Returns the fewest slots that carry the load and avoid all the skips that slots can, if that is more than now.
fn more_slots(
    activity: &Activity<'_>,
    requests: &[Request<'_>],
    load: f64,
    current: &BTreeMap<&str, Outcome>,
) -> Option<usize> {
    let skipped = |outcomes: &BTreeMap<&str, Outcome>| outcomes.values().map(|outcome| outcome.skipped).sum::<usize>();
    // A job uses one slot at a time.
    let users = current.len() + activity.slots * usize::from(requests.iter().any(|request| request.job.is_none()));
    let choices: Vec<_> = (activity.slots..=users.min(MAX_SLOTS as usize)).collect();
    let most = *choices.last().filter(|_| !activity.report.lock.starts_with(JobName::LOCK_PREFIX))?;
    let unavoidable = skipped(&replay(requests, most));
    let too_few = |slots: &usize| (*slots as f64) < load || skipped(&replay(requests, *slots)) > unavoidable;
    let slots = choices.get(choices.partition_point(too_few)).copied().unwrap_or(most);
    (slots > activity.slots).then_some(slots)
}

fn for_lock(activity: &Activity<'_>, slots: usize, overload: Option<f64>) -> Suggestion {
    let LockReport { lock, hosts, .. } = activity.report;
    // The lock `NAME@HOST` of a job that runs on every host is configured as `NAME`.
    let name = lock.rsplit_once('@').filter(|(_, host)| hosts.iter().any(|share| share.host == *host));
    let cause = match overload {
        Some(load) => format!(
            "Waiting cannot help, because the jobs need {:.0}% of the time that the lock has. Run them less often",
            (load / activity.slots as f64 * 100.0).ceil()
        ),
        None => "Waiting cannot avoid every skip. Shorten the longest holds".to_owned(),
    };
    let message = format!("{cause} or, if {slots} holders can safely run at once, add slots.");
    let change = Change::Slots { lock: name.map_or(lock.as_str(), |(name, _)| name).to_owned(), slots };
    Suggestion { change, message, is_lower_bound: false }
}

fn for_job(job: &str, seen: &Observed, outcome: Outcome) -> Option<Suggestion> {
    let wait = outcome.longest_wait;
    let avoided = seen.skipped.saturating_sub(outcome.skipped);
    let was_refused = seen.timed_out || seen.skipped > seen.already_waiting;
    let (change, mut message) = if let Some(interval) = seen.interval.filter(|_| seen.outlasts_interval()) {
        let (mean, interval) = (human(seen.holds.mean()), human(interval + NOISE / 2));
        let message = format!(
            "{job} blocks itself: it takes {mean} on average but is due every {interval}. Waiting and slots cannot \
             help, so run it less often."
        );
        (Change::interval(job, seen.holds.longest), message)
    } else if was_refused {
        let wait = wait.max(seen.longest_wait);
        let mut message =
            format!("{job} was skipped {}. It would have waited up to {}.", times(seen.skipped), human(wait));
        if outcome.skipped > 0 {
            let left = counted(outcome.skipped, "trigger");
            message += &format!(" Only one of its triggers can wait at a time, so {left} would still be skipped.");
        }
        (Change::wait(job, wait.max(seen.rival.unwrap_or_default())), message)
    } else if seen.skipped > 0 && avoided == 0 {
        let message = format!(
            "{job} was skipped {} because it was due again while it waited, for up to {}. A longer `wait_for` cannot \
             help, so run it less often.",
            times(seen.skipped),
            human(wait)
        );
        (Change::interval(job, wait + seen.holds.longest), message)
    } else if wait > seen.longest_wait + NOISE {
        let message = format!("{job} would have waited up to {} if the skipped triggers had run.", human(wait));
        (Change::wait(job, wait.max(seen.rival.unwrap_or_default())), message)
    } else if seen.skipped > 0 {
        let message = format!("{job} already waits. With the other changes, it needs up to {}.", human(wait));
        (Change::wait(job, wait.max(seen.longest_wait)), message)
    } else {
        let rival = seen.rival.filter(|rival| seen.longest_wait.is_zero() || *rival > seen.longest_wait)?;
        (
            Change::wait(job, rival),
            format!("{job} was due together with a skipped job, and can lose the race next time."),
        )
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
