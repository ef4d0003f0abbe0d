//! Describes holds in text, for both the tooltips of the chart and the rows of the table.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::clock::{counted, human};
use crate::contention::{BlockedTrigger, HoldOutcome, LaneHold, format_holder, summarize_outcomes, times};
use crate::http::ui::data::timeline::layout::{Bar, BarContent, HoldGroup};
use crate::http::ui::data::timeline::model::{LockModel, SlotModel};
use crate::http::ui::data::timeline::span::Span;
use crate::http::ui::data::timeline::tracks::{Failure, FailureKind};
use crate::http::ui::html::components::zoned;
use crate::job::Tz;
use crate::operator::why::describe_reason;

/// A description of one hold or one group of holds.
#[derive(Debug)]
pub struct HoldSummary {
    pub holds: HoldGroup,
    /// Whether the lock is still held.
    pub is_open: bool,
    /// How many runs failed, timed out or were lost, if any did.
    pub failures: Option<String>,
    /// Whether every hold ended with a failure.
    pub has_failed: bool,
    /// One phrase for each takeover, abnormal end or blocked job.
    pub events: Vec<String>,
}

impl HoldSummary {
    pub fn for_bar(bar: &Bar, lock: &LockModel, slot: &SlotModel, span: Span) -> Self {
        match &bar.content {
            BarContent::Hold(index) => Self::for_hold(*index, lock, slot, span),
            BarContent::Group(group) => Self::for_group(group, lock, slot),
        }
    }

    pub fn for_hold(index: usize, lock: &LockModel, SlotModel { track, .. }: &SlotModel, span: Span) -> Self {
        let (hold, failures) = (&track.lane.holds[index], track.failures_of(index));
        let (mut events, has_failed) = (hold_events(hold), track.has_failed(index));
        events.extend(track.exclusive.contains(&index).then(|| "exclusive: took all slots".to_owned()));
        events.extend((track.orphaned == Some(index)).then(|| "host dead: held until its lease expires".to_owned()));
        let reasons = failures.iter().filter(|failure| failure.kind == FailureKind::Failed);
        events.extend(reasons.filter_map(|failure| failure.reason.as_deref()).next_back().map(describe_reason));
        events.extend(describe_blocked(hold.held_off.iter().map(|index| &lock.blocked[*index])));
        let failures = match failures {
            [only] if has_failed => Some(only.kind.as_str().to_owned()),
            _ => count_failures(failures.iter()).map(|counts| format!("{counts}, with retries")),
        };
        Self { holds: HoldGroup::single(hold, span), is_open: hold.to.is_none(), failures, has_failed, events }
    }

    fn for_group(group: &HoldGroup, lock: &LockModel, SlotModel { track, .. }: &SlotModel) -> Self {
        let many = (group.count > 1)
            .then(|| format!("{}, {} in total", counted(group.count, "short hold"), human(group.held)));
        let notable = || group.notable.iter().map(|index| &track.lane.holds[*index]);
        let events = notable().flat_map(hold_events).collect::<BTreeSet<_>>();
        let blocked = describe_blocked(notable().flat_map(|hold| &hold.held_off).map(|index| &lock.blocked[*index]));
        Self {
            holds: group.clone(),
            is_open: false,
            failures: count_failures(group.failed.iter().flat_map(|index| track.failures_of(*index))),
            has_failed: group.failed.iter().filter(|index| track.has_failed(**index)).count() == group.count,
            events: many.into_iter().chain(events).chain(blocked).collect(),
        }
    }

    pub fn tooltip_lines(&self, zone: Tz) -> Vec<String> {
        let HoldGroup { count, host, what, from, to, held, .. } = &self.holds;
        let who = match (what, host) {
            (None, None) if *count > 1 => "several jobs on several hosts".to_owned(),
            (what, host) => format_holder(what.as_deref(), host.as_deref()),
        };
        let when = if self.is_open {
            format!("since {}, {} so far", zoned(*from, zone), human(*held))
        } else {
            format!("{}, {}", format_range(*from, *to, zone), human((*to - *from).to_std().unwrap_or_default()))
        };
        [who, when].into_iter().chain(self.failures.clone()).chain(self.events.iter().cloned()).collect()
    }
}

/// Formats a time range and omits the second date if it equals the first.
pub fn format_range(from: DateTime<Utc>, to: DateTime<Utc>, zone: Tz) -> String {
    let (from, to) = (zoned(from, zone), zoned(to, zone));
    let until = to.split_once(' ').filter(|(date, _)| from.starts_with(date)).map_or(to.as_str(), |(_, time)| time);
    format!("{from} to {until}")
}

pub fn percentage(part: Duration, total: Duration) -> String {
    let percent = 100.0 * part.as_secs_f64() / total.as_secs_f64().max(0.001);
    match percent {
        _ if part.is_zero() => "0%".to_owned(),
        ..1.0 => "under 1%".to_owned(),
        _ => format!("{percent:.0}%"),
    }
}

/// Returns a text such as `3 failed, 1 lost`, or `None` if there are no failures.
pub fn count_failures<'a>(failures: impl Iterator<Item = &'a Failure>) -> Option<String> {
    let mut counts: BTreeMap<FailureKind, usize> = BTreeMap::new();
    failures.for_each(|failure| *counts.entry(failure.kind).or_default() += 1);
    let counts: Vec<_> = counts.into_iter().map(|(kind, count)| format!("{count} {}", kind.as_str())).collect();
    (!counts.is_empty()).then(|| counts.join(", "))
}

/// Describes a takeover at the start of a hold and an abnormal end.
pub fn hold_events(hold: &LaneHold) -> Vec<String> {
    let taken = hold.taken_from.as_ref().map(|from| match &from.host {
        Some(host) => format!("taken over from {host} after its lease expired"),
        None => "taken over after the previous owner's lease expired".to_owned(),
    });
    let ended = match &hold.ended {
        HoldOutcome::Well => None,
        HoldOutcome::Expired => Some("expired: not renewed in time".to_owned()),
        HoldOutcome::Lost { reason } => Some(format!("run lost: {}", describe_reason(reason))),
        HoldOutcome::TakenAway { why } if why.is_empty() => Some("force-released".to_owned()),
        HoldOutcome::TakenAway { why } => Some(why.clone()),
    };
    taken.into_iter().chain(ended).collect()
}

/// Describes for each job how often it was blocked and with what outcome.
pub fn describe_blocked<'a>(triggers: impl Iterator<Item = &'a BlockedTrigger>) -> Vec<String> {
    let mut jobs: BTreeMap<&str, Vec<&BlockedTrigger>> = BTreeMap::new();
    triggers.for_each(|trigger| jobs.entry(&trigger.job).or_default().push(trigger));
    let line = |(job, triggers): (&str, Vec<&BlockedTrigger>)| {
        let longest = triggers.iter().map(|trigger| trigger.waited).max().filter(|waited| !waited.is_zero());
        let waited = longest.map_or_default(|longest| format!(", longest wait {}", human(longest)));
        format!("blocked {job} {}: {}{waited}", times(triggers.len()), summarize_outcomes(triggers))
    };
    jobs.into_iter().map(line).collect()
}

/// Describes the triggers whose blocker is not among the lock's holds because it was short or ended earlier.
pub fn describe_blocked_by_others(lock: &LockModel) -> Vec<String> {
    let holds = lock.slots.iter().flat_map(|slot| &slot.track.lane.holds);
    let covered: BTreeSet<usize> = holds.flat_map(|hold| hold.held_off.iter().copied()).collect();
    let others =
        || lock.blocked.iter().enumerate().filter(|(index, _)| !covered.contains(index)).map(|(_, trigger)| trigger);
    let holders: BTreeSet<String> = others().map(|trigger| trigger.by.describe()).collect();
    let by = |holder: String| {
        let lines = describe_blocked(others().filter(|trigger| trigger.by.describe() == holder));
        lines.into_iter().map(move |line| format!("{holder} {line}"))
    };
    holders.into_iter().flat_map(by).collect()
}
