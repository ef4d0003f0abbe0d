//! Converts matching local times to UTC across daylight saving transitions.

use chrono::{DateTime, NaiveDateTime, TimeDelta, Utc};

use super::interval::{Interval, from_unix};
use super::{FoldRule, GapRule};
use crate::job::tzdata::{Occurrence, Zone};

const SECOND: TimeDelta = TimeDelta::seconds(1);

/// The effective gap and fold rules of an expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DstPolicy {
    pub gap: GapRule,
    pub fold: FoldRule,
}

impl DstPolicy {
    /// Debian cron's behavior if neither the minute nor the hour starts with `*`: each local time runs once a day.
    pub(super) const FIXED_TIME: Self = Self { gap: GapRule::Run, fold: FoldRule::First };
    /// Debian cron's behavior otherwise: each local time runs as often as it occurs.
    pub(super) const WILDCARD: Self = Self { gap: GapRule::Skip, fold: FoldRule::Both };
}

/// Returns the first UTC time after `after` that corresponds to a matching local time.
///
/// `next_local` returns the first match strictly after its argument. It is called once, and again for each gap that is
/// skipped or fold that is crossed.
pub(super) fn next_trigger(
    zone: &Zone,
    rule: DstPolicy,
    after: DateTime<Utc>,
    next_local: impl Fn(NaiveDateTime) -> Option<NaiveDateTime>,
) -> Option<DateTime<Utc>> {
    let mut from = to_local(zone, after);
    if let Some(fold) = Fold::containing(zone, after) {
        match (rule.fold, after < fold.transition) {
            // These local times already ran in the first pass, so continue after the fold.
            (FoldRule::First, false) => from = fold.end - SECOND,
            // The whole second pass is still ahead, so search from the start of the fold.
            (FoldRule::Second, true) => from = fold.start - SECOND,
            (FoldRule::Both, true) => {
                // Search the rest of the first pass, and then all of the second.
                let in_fold = |after| next_local(after).filter(|local| *local < fold.end);
                if let Some(local) = in_fold(from) {
                    return Some(fold.transition - (fold.end - local));
                }
                if let Some(local) = in_fold(fold.start - SECOND) {
                    return Some(fold.transition + (local - fold.start));
                }
            }
            (FoldRule::First, true) | (FoldRule::Second | FoldRule::Both, false) => {}
        }
    }
    loop {
        from = next_local(from)?;
        let trigger = match (zone.offsets.find(from), rule.gap) {
            (Occurrence::Once(at), _) | (Occurrence::Skipped(at), GapRule::Run) => at,
            (Occurrence::Twice(first, _), _) if first > after && rule.fold != FoldRule::Second => first,
            (Occurrence::Twice(_, second), _) => second,
            (Occurrence::Skipped(gap_end), GapRule::Skip) => {
                from = to_local(zone, gap_end) - SECOND;
                continue;
            }
        };
        // True for every zone in the tz database, but an earlier time would make the daemon spin.
        if trigger > after {
            return Some(trigger);
        }
    }
}

fn offset_at(zone: &Zone, at: DateTime<Utc>) -> TimeDelta {
    TimeDelta::seconds(zone.offsets.at(at.timestamp()))
}

fn to_local(zone: &Zone, at: DateTime<Utc>) -> NaiveDateTime {
    at.naive_utc() + offset_at(zone, at)
}

/// A range of local times that occurs twice: once before `transition` and once after it.
#[derive(Clone, Copy, Debug)]
struct Fold {
    transition: DateTime<Utc>,
    /// The first repeated local time. The clock shows it again at `transition`.
    start: NaiveDateTime,
    /// The local time that the clock would have reached at `transition`.
    end: NaiveDateTime,
}

impl Fold {
    /// Returns the fold that contains `at` in either pass.
    fn containing(zone: &Zone, at: DateTime<Utc>) -> Option<Self> {
        let Occurrence::Twice(first, second) = zone.offsets.find(to_local(zone, at)) else { return None };
        let transition = from_unix(zone.offsets.changes(first.timestamp() + 1, second.timestamp() + 1).next()?);
        let [start, end] = [second, first].map(|pass| transition.naive_utc() + offset_at(zone, pass));
        Some(Self { transition, start, end })
    }
}

/// A change of a zone's UTC offset. Offsets are in seconds east of UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Transition {
    /// The first Unix time with the new offset.
    pub at: i64,
    pub before: i64,
    pub after: i64,
}

impl Transition {
    /// Returns the transitions in `interval`, in order.
    pub(super) fn all_in(zone: &Zone, interval: Interval) -> Vec<Self> {
        let change = |at| Self { at, before: zone.offsets.at(at - 1), after: zone.offsets.at(at) };
        zone.offsets.changes(interval.from, interval.to).map(change).collect()
    }

    /// Returns the skipped local times, as seconds since the local epoch.
    pub(super) fn gap(self) -> Option<Interval> {
        (self.after > self.before).then(|| Interval { from: self.at + self.before, to: self.at + self.after })
    }

    /// Returns the repeated local times, as seconds since the local epoch.
    pub(super) fn fold(self) -> Option<Interval> {
        (self.after < self.before).then(|| Interval { from: self.at + self.after, to: self.at + self.before })
    }
}
