use chrono::{DateTime, NaiveDateTime, TimeDelta, Utc};

use super::reading::{FoldRule, GapRule};
use super::stretch::instant;
use crate::job::tzdata::{Occurrence, Zone};

const SECOND: TimeDelta = TimeDelta::seconds(1);

/// What becomes of a job's local times when the clocks change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ClockChange {
    pub gap: GapRule,
    pub fold: FoldRule,
}

impl ClockChange {
    /// Debian's cron for jobs whose minute and hour don't start with `*`: each local time once a day.
    pub(super) const FIXED_TIME: Self = Self { gap: GapRule::Run, fold: FoldRule::First };
    /// Debian's cron for all others: each local time as often as the clock shows it.
    pub(super) const WILDCARD: Self = Self { gap: GapRule::Skip, fold: FoldRule::Both };
}

/// The first instant later than `after` that shows one of the local times of `ticks`.
///
/// `ticks` answers the first local time strictly later than the one given. It is asked once, and
/// once more for each gap that is left out or fold that is passed.
pub(super) fn next_instant(
    zone: &Zone,
    rule: ClockChange,
    after: DateTime<Utc>,
    ticks: impl Fn(NaiveDateTime) -> Option<NaiveDateTime>,
) -> Option<DateTime<Utc>> {
    let mut from = local_of(zone, after);
    if let Some(fold) = Fold::around(zone, after) {
        match (rule.fold, after < fold.turn) {
            // The local clock stands still, so to speak, until it shows a time for the first time again.
            (FoldRule::First, false) => from = fold.local_end() - SECOND,
            // What it shows now counts when it is shown again.
            (FoldRule::Second, true) => from = fold.local_start() - SECOND,
            (FoldRule::Both, true) => {
                if let Some(instant) = fold.next_in_both_passes(from, &ticks) {
                    return Some(instant);
                }
            }
            (FoldRule::First, true) | (FoldRule::Second | FoldRule::Both, false) => {}
        }
    }
    loop {
        from = ticks(from)?;
        let instant = match (zone.offsets.find(from), rule.gap) {
            (Occurrence::Once(at), _) | (Occurrence::Skipped(at), GapRule::Run) => at,
            (Occurrence::Twice(first, second), _) => {
                if first > after && rule.fold != FoldRule::Second {
                    first
                } else {
                    second
                }
            }
            (Occurrence::Skipped(gap_end), GapRule::Skip) => {
                from = local_of(zone, gap_end) - SECOND;
                continue;
            }
        };
        // Nothing known to the tz database comes here with less; a daemon must not spin if it once does.
        if instant > after {
            return Some(instant);
        }
    }
}

fn offset_at(zone: &Zone, at: DateTime<Utc>) -> TimeDelta {
    TimeDelta::seconds(zone.offsets.at(at.timestamp()))
}

fn local_of(zone: &Zone, at: DateTime<Utc>) -> NaiveDateTime {
    at.naive_utc() + offset_at(zone, at)
}

/// Local times that a zone has twice: once before its `turn`, once since.
#[derive(Clone, Copy, Debug)]
struct Fold {
    turn: DateTime<Utc>,
    before: TimeDelta,
    since: TimeDelta,
}

impl Fold {
    /// The fold that `at` lies in, in its first or its second pass.
    fn around(zone: &Zone, at: DateTime<Utc>) -> Option<Self> {
        let Occurrence::Twice(first, second) = zone.offsets.find(local_of(zone, at)) else { return None };
        let turn = zone.offsets.changes(first.timestamp() + 1, second.timestamp() + 1).next()?;
        Some(Self { turn: instant(turn), before: offset_at(zone, first), since: offset_at(zone, second) })
    }

    /// The first tick after `from`, a local time of the first pass, that lies in the fold: in the
    /// rest of this pass, or anywhere in the second.
    fn next_in_both_passes(
        &self,
        from: NaiveDateTime,
        ticks: impl Fn(NaiveDateTime) -> Option<NaiveDateTime>,
    ) -> Option<DateTime<Utc>> {
        let inside = |after| ticks(after).filter(|local| *local < self.local_end());
        let first_pass = inside(from).map(|local| local - self.before);
        let second_pass = || inside(self.local_start() - SECOND).map(|local| local - self.since);
        first_pass.or_else(second_pass).map(|instant| instant.and_utc())
    }

    /// The first local time that is shown twice.
    fn local_start(&self) -> NaiveDateTime {
        self.turn.naive_utc() + self.since
    }

    /// The first local time after the fold.
    fn local_end(&self) -> NaiveDateTime {
        self.turn.naive_utc() + self.before
    }
}
