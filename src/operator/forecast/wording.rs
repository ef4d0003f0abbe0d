//! Describes a forecast in words.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

use chrono::{DateTime, Utc};

use crate::clock::human;
use crate::contention::forecast::{
    Clashes, ExpectedBlocker, ExpectedRun, Forecast, Outcome, Pace, Shift, Stop, Subject, Tally,
};
use crate::contention::times;
use crate::job::Tz;
use crate::job::schedule::join_list;
use crate::job::tzdata::local_time;
use crate::operator::timestamp::display_in;
use crate::trigger::{MissedReason, SkipReason};

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)?;
        self.host.iter().try_for_each(|host| write!(f, " on {host}"))
    }
}

impl Pace {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Typical => "typical",
            Self::Slow => "slow",
        }
    }
}

/// Leaves out the day if it is that of `near`.
fn time_near(at: DateTime<Utc>, near: DateTime<Utc>, zone: Tz) -> String {
    let (time, day) = (display_in(at, zone), format!("{} ", local_time(near, zone).date_naive()));
    time.trim_prefix(&day).to_owned()
}

/// Says what becomes of a run, such as `skipped: lock db is held by backup until 02:40:00Z`.
pub(crate) fn describe_run(run: &ExpectedRun, zone: Tz) -> String {
    let time = |at| time_near(at, run.due_at, zone);
    let cause = run.blocker.as_ref().filter(|_| run.is_clash()).map(|blocker| describe_blocker(run, blocker, zone));
    let outcome = match run.outcome {
        Outcome::Runs { .. } if run.subject.is_command => format!("holds lock {} for an unknown time", run.lock),
        Outcome::Runs { from, to, stop, .. } => {
            let start = match run.cause {
                "running" => "is running".to_owned(),
                _ if run.is_clash() => format!("waits {}, then runs", human(run.waited())),
                _ => "runs".to_owned(),
            };
            let alone = if run.is_exclusive { " alone" } else { "" };
            let length = human((to - from).to_std().unwrap_or_default());
            let end = match stop {
                Some(Stop::Replaced) => "its next run replaces it at ",
                Some(Stop::Timeout) => "it times out at ",
                None => "",
            };
            format!("{start}{alone} until {end}{} ({length})", time(to))
        }
        Outcome::Dropped { reason, .. } if reason == SkipReason::Superseded.as_str() => {
            "replaced by its next run".to_owned()
        }
        Outcome::Dropped { reason, .. } if reason == SkipReason::AlreadyWaiting.as_str() => {
            "skipped, because its previous run is still waiting".to_owned()
        }
        Outcome::Dropped { reason, .. } if reason == MissedReason::Paused.as_str() => {
            format!("waits {}, until a pause ends its wait", human(run.waited()))
        }
        Outcome::Dropped { reason, .. } if reason == MissedReason::Blackout.as_str() => {
            format!("waits {}, until a blackout ends its wait", human(run.waited()))
        }
        Outcome::Dropped { state, .. } if run.waited().is_zero() => state.to_string(),
        Outcome::Dropped { state, .. } => format!("{state} after waiting {}", human(run.waited())),
    };
    cause.map_or(outcome.clone(), |cause| format!("{outcome}: {cause}"))
}

fn describe_blocker(run: &ExpectedRun, blocker: &ExpectedBlocker, zone: Tz) -> String {
    let (lock, other) = (&run.lock, &blocker.subject);
    let until = blocker.until.map_or_default(|at| format!(" until {}", time_near(at, run.due_at, zone)));
    match blocker {
        _ if blocker.is_waiting => format!("{other} waits for all slots of lock {lock}"),
        _ if *other == run.subject => format!("the previous run of {other} holds lock {lock}{until}"),
        _ if blocker.is_race => {
            format!("lock {lock} is held by {other}{until} (both are due at once, so either may win)")
        }
        _ if other.is_command => format!("lock {lock} is held by {other} for an unknown time"),
        _ => format!("lock {lock} is held by {other}{until}"),
    }
}

/// Returns one sentence for each blocked job, beginning with those that are skipped the most.
pub(crate) fn describe_clashes(tally: &Tally, zone: Tz) -> Vec<String> {
    let mut jobs = Vec::from_iter(tally.clashes());
    jobs.sort_by_key(|(_, clashes)| Reverse((clashes.skips, clashes.waits)));
    jobs.into_iter().map(|(job, clashes)| describe_clashes_of(job, clashes, zone)).collect()
}

fn describe_clashes_of(job: &str, clashes: &Clashes, zone: Tz) -> String {
    let Clashes { first, ref locks, ref blockers, skips, paused, blacked_out, waits, longest_wait } = *clashes;
    let effects = [
        (skips, format!("is skipped {}", times(skips))),
        (paused, format!("waits into a pause and does not run {}", times(paused))),
        (blacked_out, format!("waits into a blackout and does not run {}", times(blacked_out))),
        (waits, format!("waits {} (up to {})", times(waits), human(longest_wait))),
    ];
    let effects = join_list(&Vec::from_iter(effects.into_iter().filter(|(count, _)| *count > 0).map(|(_, text)| text)));
    let mut blockers = Vec::from_iter(blockers);
    blockers.sort_by_key(|(_, blocked)| Reverse(**blocked));
    let names = blockers.iter().map(|(name, _)| if *name == job { "its own runs" } else { name.as_str() });
    let blockers = if blockers.is_empty() { "an earlier run".to_owned() } else { short_list(names) };
    let noun = if locks.len() == 1 { "lock" } else { "locks" };
    let locks = short_list(locks.iter().map(String::as_str));
    let when = if skips + paused + blacked_out + waits == 1 { "on" } else { "first on" };
    format!("{job} {effects} because of {blockers} on {noun} {locks}, {when} {}.", display_in(first, zone))
}

/// Lists the first few names, and counts the others.
fn short_list<'a>(names: impl ExactSizeIterator<Item = &'a str>) -> String {
    const MAX_NAMES: usize = 3;
    let others = names.len().saturating_sub(MAX_NAMES);
    let others = (others > 0).then(|| format!("{others} more"));
    join_list(&Vec::from_iter(names.take(MAX_NAMES).map(str::to_owned).chain(others)))
}

pub(crate) fn describe_shift(shift: &Shift, zone: Tz) -> String {
    let Shift { job, by, first_start, blocked, blocker, pace } = shift;
    // `human` would round a long shift.
    let amount = humantime::format_duration(by.abs().to_std().unwrap_or_default());
    let direction = if by.num_seconds() > 0 { "later" } else { "earlier" };
    let [old, new] = [*first_start, *first_start + *by].map(|at| local_time(at, zone).format("%H:%M:%S"));
    let caveat = if *pace == Pace::Slow { "" } else { " unless runs are slow" };
    format!(
        "Start {job} {amount} {direction} ({new} instead of {old}), and {blocker} no longer blocks {blocked}{caveat}."
    )
}

/// Returns a sentence about each group of jobs that the forecast leaves out or has to guess about.
pub(crate) fn describe_gaps(forecast: &Forecast, zone: Tz) -> Vec<String> {
    let unknown = forecast.durations.iter().filter(|(_, durations)| durations.samples == 0);
    let mut by_assumption: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    unknown.for_each(|(job, durations)| by_assumption.entry(durations.typical).or_default().push(job.as_str()));
    let unknown = by_assumption
        .into_iter()
        .map(|(time, jobs)| format!("{} ({} assumed)", short_list(jobs.into_iter()), human(time)));
    let paused = forecast.paused.iter().map(|(job, until)| match until {
        Some(until) => format!("{job} (until {})", display_in(*until, zone)),
        None => job.to_string(),
    });
    let groups: [(&str, Vec<String>); 3] = [
        ("No history", unknown.collect()),
        ("Paused", paused.collect()),
        ("No available host may run", forecast.without_host.iter().map(ToString::to_string).collect()),
    ];
    groups
        .into_iter()
        .filter(|(_, jobs)| !jobs.is_empty())
        .map(|(name, jobs)| format!("{name}: {}.", short_list(jobs.iter().map(String::as_str))))
        .collect()
}
