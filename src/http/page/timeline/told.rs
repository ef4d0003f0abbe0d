//! What there is to say of what is drawn: the titles of the picture and the rows of the table are made of the same.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::layout::{Bar, Brief, Shown};
use super::seen::SeenLock;
use super::span::Span;
use super::who::host_of;
use crate::clock::{counted, human};
use crate::contention::{Ended, HeldOffTrigger, Lane, LaneHold, fates, times, who};
use crate::operator::when::people;
use crate::operator::why::in_words;

/// All about a bar.
#[derive(Debug)]
pub struct Told {
    /// When the first of its holds began.
    pub from: DateTime<Utc>,
    /// When the last one ended; `None` while it goes on.
    pub to: Option<DateTime<Utc>>,
    /// How many holds these are.
    pub count: usize,
    /// How long the lock was held in all.
    pub held: Duration,
    /// On which host, if they were on one of ours alone.
    pub host: Option<String>,
    /// What for.
    pub what: Option<String>,
    /// The page that has more.
    pub run: Option<String>,
    /// What else happened, a sentence each.
    pub came_of_it: Vec<String>,
}

impl Told {
    /// Of a bar.
    pub fn of(bar: &Bar, lock: &SeenLock, span: Span) -> Self {
        match &bar.shown {
            Shown::Hold(place) => Self::hold(&lock.lane.holds[*place], &lock.lane, span),
            Shown::Brief(brief) => Self::brief(brief, &lock.lane),
        }
    }

    /// Of one hold.
    pub fn hold(hold: &LaneHold, lane: &Lane, span: Span) -> Self {
        let mut came_of_it = happened(hold);
        came_of_it.extend(held_off(hold.held_off.iter().map(|place| &lane.held_off[*place])));
        Self {
            from: hold.holder.since,
            to: hold.to,
            count: 1,
            held: (hold.to.unwrap_or(span.to) - hold.holder.since).to_std().unwrap_or_default(),
            host: host_of(&hold.holder).map(str::to_owned),
            what: hold.holder.what(),
            run: hold.holder.run.clone(),
            came_of_it,
        }
    }

    fn brief(brief: &Brief, lane: &Lane) -> Self {
        let many = (brief.count > 1)
            .then(|| format!("{}, {} in total", counted(brief.count, "short hold"), human(brief.held)));
        let telling = || brief.telling.iter().map(|place| &lane.holds[*place]);
        let happened = telling().flat_map(happened).collect::<BTreeSet<_>>();
        let held_off = held_off(telling().flat_map(|hold| &hold.held_off).map(|place| &lane.held_off[*place]));
        Self {
            from: brief.from,
            to: Some(brief.to),
            count: brief.count,
            held: brief.held,
            host: brief.host.clone(),
            what: brief.what.clone(),
            run: brief.run.clone(),
            came_of_it: many.into_iter().chain(happened).chain(held_off).collect(),
        }
    }

    /// A line each.
    pub fn lines(&self) -> Vec<String> {
        let who = match (&self.what, &self.host) {
            (None, None) if self.count > 1 => "several jobs on several hosts".to_owned(),
            (what, host) => who(what.as_deref(), host.as_deref()),
        };
        let when = match self.to {
            Some(to) => format!("{}, {}", from_to(self.from, to), human((to - self.from).to_std().unwrap_or_default())),
            None => format!("since {}, {} so far", people(self.from), human(self.held)),
        };
        [who, when].into_iter().chain(self.came_of_it.iter().cloned()).collect()
    }
}

/// From one instant to another, the day said once.
pub fn from_to(from: DateTime<Utc>, to: DateTime<Utc>) -> String {
    let same_day = from.date_naive() == to.date_naive();
    let until = if same_day { to.format("%H:%M:%SZ").to_string() } else { people(to) };
    format!("{} to {until}", people(from))
}

/// How long something was of what there is, in percent.
pub fn share(part: Duration, of: Duration) -> String {
    let percent = 100.0 * part.as_secs_f64() / of.as_secs_f64().max(0.001);
    match percent {
        _ if part.is_zero() => "0%".to_owned(),
        ..1.0 => "under 1%".to_owned(),
        _ => format!("{percent:.0}%"),
    }
}

/// What happened at the ends of a hold.
pub fn happened(hold: &LaneHold) -> Vec<String> {
    let taken = hold.taken_from.as_ref().map(|from| match &from.host {
        Some(host) => format!("taken over from {host} after its lease expired"),
        None => "taken over after the previous owner's lease expired".to_owned(),
    });
    let ended = match &hold.ended {
        Ended::Well => None,
        Ended::Expired => Some("expired: not renewed in time".to_owned()),
        Ended::Lost { reason } => Some(format!("run lost: {}", in_words(reason))),
        Ended::TakenAway { why } if why.is_empty() => Some("force-released".to_owned()),
        Ended::TakenAway { why } => Some(why.clone()),
    };
    taken.into_iter().chain(ended).collect()
}

/// Which jobs were held off, how often, and what became of that: a sentence each.
pub fn held_off<'a>(triggers: impl Iterator<Item = &'a HeldOffTrigger>) -> Vec<String> {
    let mut jobs: BTreeMap<&str, Vec<&HeldOffTrigger>> = BTreeMap::new();
    triggers.for_each(|off| jobs.entry(&off.job).or_default().push(off));
    let line = |(job, triggers): (&str, Vec<&HeldOffTrigger>)| {
        let longest = triggers.iter().map(|off| off.waited).max().filter(|waited| !waited.is_zero());
        let waited = longest.map(|longest| format!(", longest wait {}", human(longest))).unwrap_or_default();
        format!("blocked {job} {}: {}{waited}", times(triggers.len()), fates(triggers))
    };
    jobs.into_iter().map(line).collect()
}

/// The same of triggers whose holder is not among the holds: a short one, or one that ended before.
pub fn held_off_by_others(lane: &Lane) -> Vec<String> {
    let told: BTreeSet<usize> = lane.holds.iter().flat_map(|hold| hold.held_off.iter().copied()).collect();
    let others = || lane.held_off.iter().enumerate().filter(|(place, _)| !told.contains(place)).map(|(_, off)| off);
    let mut holders: Vec<String> = others().map(|off| off.by.in_words()).collect();
    holders.sort_unstable();
    holders.dedup();
    let by = |holder: String| {
        let lines = held_off(others().filter(|off| off.by.in_words() == holder));
        lines.into_iter().map(move |line| format!("{holder} {line}"))
    };
    holders.into_iter().flat_map(by).collect()
}
