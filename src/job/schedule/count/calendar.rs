//! Counts the triggers of cron expressions without enumerating them.

use std::collections::HashMap;

use super::TimeSummary;
use super::day::{DayBitmap, local_times};
use crate::job::schedule::dst::Transition;
use crate::job::schedule::expression::Expression;
use crate::job::schedule::interval::{Interval, from_unix};
use crate::job::schedule::{FoldRule, GapRule};
use crate::job::tzdata::Zone;

/// Counts the triggers of cron expressions one day at a time.
///
/// An expression matches the same seconds on every day that it matches at all, so the result for a whole day is cached.
/// Only partial days and days near a transition, where each expression has its own rules, need a new bitmap.
#[derive(Debug)]
pub struct Calendar<'a> {
    zone: &'a Zone,
    expressions: &'a [Expression],
    /// The transitions in the counted interval, extended by [`MARGIN`].
    transitions: Vec<Transition>,
    /// The key records which expressions match the date.
    whole_days: HashMap<Vec<bool>, Option<TimeSummary>>,
}

/// Much longer than any fold.
const MARGIN: i64 = 2 * DayBitmap::LENGTH;

impl<'a> Calendar<'a> {
    pub fn new(zone: &'a Zone, expressions: &'a [Expression], interval: Interval) -> Self {
        let extended = Interval { from: interval.from - MARGIN, to: interval.to + MARGIN };
        Self { zone, expressions, transitions: Transition::all_in(zone, extended), whole_days: HashMap::new() }
    }

    /// Counts the triggers in part of the interval passed to `new`. A time that several expressions match counts once.
    pub fn count(&mut self, interval: Interval) -> Option<TimeSummary> {
        let (mut summary, mut from) = (None, interval.from);
        while from < interval.to {
            let offset = self.zone.offsets.at(from);
            let day_end = ((from + offset).div_euclid(DayBitmap::LENGTH) + 1) * DayBitmap::LENGTH - offset;
            let next = self.transitions.get(self.transitions.partition_point(|transition| transition.at <= from));
            let to = next.map_or(day_end, |transition| transition.at.min(day_end)).min(interval.to);
            summary = TimeSummary::join(summary, self.count_in_day(Interval { from, to }, offset));
            from = to;
        }
        summary
    }

    /// Counts the triggers in `part`, which lies within one local day and has one UTC offset.
    fn count_in_day(&mut self, part: Interval, offset: i64) -> Option<TimeSummary> {
        let midnight = (part.from + offset).div_euclid(DayBitmap::LENGTH) * DayBitmap::LENGTH;
        let date = from_unix(midnight).date_naive();
        let matches: Vec<_> = self.expressions.iter().map(|expression| expression.fields.matches_date(date)).collect();
        let near = self.transitions.iter().find(|transition| affects(**transition, part)).copied();
        let in_day = match near {
            None if part.to - part.from == DayBitmap::LENGTH => {
                let whole = Interval { from: 0, to: DayBitmap::LENGTH };
                let cached = self.whole_days.entry(matches);
                *cached.or_insert_with_key(|matches| day_bitmap(self.expressions, matches, whole, None, 0).summary())
            }
            _ => day_bitmap(self.expressions, &matches, part, near, midnight - offset).summary(),
        };
        in_day.map(|in_day| in_day.shifted_by(midnight - offset))
    }
}

/// Builds the bitmap for `part` of the day that starts at Unix time `midnight`. `near` is a transition that affects it.
fn day_bitmap(
    expressions: &[Expression],
    matches: &[bool],
    part: Interval,
    near: Option<Transition>,
    midnight: i64,
) -> DayBitmap {
    let in_day = |interval: Interval| Interval { from: interval.from - midnight, to: interval.to - midnight };
    let mut day = DayBitmap::new(in_day(part));
    for (expression, _) in expressions.iter().zip(matches).filter(|(_, matches)| **matches) {
        let skipped_pass = near.and_then(|transition| skipped_pass(transition, expression.dst_policy.fold));
        let skipped_pass = skipped_pass.unwrap_or(Interval { from: part.to, to: part.to });
        for rest in [Interval { to: skipped_pass.from, ..part }, Interval { from: skipped_pass.to, ..part }] {
            day.add(&expression.fields, in_day(rest.intersect(part)));
        }
    }
    if let Some(transition) = near.filter(|transition| transition.at == part.from)
        && let Some(gap) = transition.gap()
        && expressions.iter().any(|expression| runs_at_gap_end(expression, gap))
    {
        day.add_second(part.from - midnight);
    }
    day
}

/// Whether `transition` can affect the triggers in `part`.
fn affects(transition: Transition, part: Interval) -> bool {
    let length = transition.before - transition.after;
    let both_passes = Interval { from: transition.at - length, to: transition.at + length };
    part.contains(transition.at) || !part.intersect(both_passes).is_empty()
}

/// Returns the pass of a fold, in Unix time, in which an expression with `rule` does not run.
fn skipped_pass(transition: Transition, rule: FoldRule) -> Option<Interval> {
    let length = transition.fold().map(|fold| fold.to - fold.from)?;
    match rule {
        FoldRule::First => Some(Interval { from: transition.at, to: transition.at + length }),
        FoldRule::Second => Some(Interval { from: transition.at - length, to: transition.at }),
        FoldRule::Both => None,
    }
}

/// Whether `expression` matches a local time in `gap` and runs at the end of the gap instead.
fn runs_at_gap_end(expression: &Expression, gap: Interval) -> bool {
    expression.dst_policy.gap == GapRule::Run && local_times(&expression.fields, gap).is_some()
}
