//! Describes a forecast in words.

use std::collections::BTreeMap;
use std::fmt;

use chrono::{DateTime, Utc};
use chrono_tz::Tz;

use crate::clock::human;
use crate::contention::forecast::{ExpectedBlocker, ExpectedRun, Forecast, Outcome, Pace, Shift, Stop, Subject};
use crate::contention::times;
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
    time.strip_prefix(&day).unwrap_or(&time).to_owned()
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
    let until = blocker.until.map(|at| format!(" until {}", time_near(at, run.due_at, zone))).unwrap_or_default();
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

/// Returns one sentence for each blocked job, lock and blocker, beginning with those that cause the most skips.
pub(crate) fn describe_clashes(runs: &[ExpectedRun], zone: Tz) -> Vec<String> {
    let mut clashes: BTreeMap<_, Vec<&ExpectedRun>> = BTreeMap::new();
    for run in runs.iter().filter(|run| run.is_clash()) {
        let blocker = run.blocker.as_ref().map(|blocker| blocker.subject.name.as_str());
        clashes.entry((run.subject.name.as_str(), run.lock.as_str(), blocker)).or_default().push(run);
    }
    let describe = |((job, lock, blocker), runs): ((&str, &str, Option<&str>), Vec<&ExpectedRun>)| {
        let first = display_in(runs[0].due_at, zone);
        let when = if runs.len() == 1 { "on" } else { "first on" };
        let (skips, waits): (Vec<_>, Vec<_>) = runs.into_iter().partition(|run| run.is_skipped());
        let skipped = (!skips.is_empty()).then(|| format!("is skipped {}", times(skips.len())));
        let (mut waits, mut ends) = (waits, Vec::new());
        for (cause, name) in [(MissedReason::Paused, "pause"), (MissedReason::Blackout, "blackout")] {
            let before = waits.len();
            waits.retain(|run| !matches!(run.outcome, Outcome::Dropped { reason, .. } if reason == cause.as_str()));
            let count = before - waits.len();
            ends.extend((count > 0).then(|| format!("waits into a {name} and does not run {}", times(count))));
        }
        let longest = waits.iter().map(|run| run.waited()).max();
        let waited = longest.map(|longest| format!("waits {} (up to {})", times(waits.len()), human(longest)));
        let effects = join_list(&Vec::from_iter(skipped.into_iter().chain(ends).chain(waited)));
        let blocker = blocker.map_or("an earlier run", |blocker| if blocker == job { "its own runs" } else { blocker });
        (skips.len(), format!("{job} {effects} because of {blocker} on lock {lock}, {when} {first}."))
    };
    let mut sentences: Vec<_> = clashes.into_iter().map(describe).collect();
    sentences.sort_by_key(|(skips, _)| std::cmp::Reverse(*skips));
    sentences.into_iter().map(|(_, sentence)| sentence).collect()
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
    let unknown = unknown.map(|(job, durations)| format!("{job} ({} assumed)", human(durations.typical)));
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
        .map(|(name, jobs)| format!("{name}: {}.", jobs.join(", ")))
        .collect()
}
