//! Counts the triggers in a time range without enumerating them.
//!
//! Cron expressions are counted by day ([`Calendar`]) and fixed intervals by division, from one blackout window to the
//! next. If there are too many windows, the triggers are enumerated instead. If there are also too many triggers, the
//! middle of the range is skipped: the first and last times are still correct, but the count is a lower bound.

mod calendar;
mod day;

use chrono::{DateTime, Utc};

use super::blackout::Blackouts;
use super::interval::{Interval, from_unix, to_unix_ceil};
use super::source::{Every, Source};
use crate::job::tzdata::Zone;
use calendar::Calendar;

pub(super) use day::local_times;

/// The triggers of a schedule in a time range.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TriggerCounts {
    /// The triggers outside blackouts, if any.
    pub live: Option<TriggerSpan>,
    /// The triggers that a blackout suppressed, if any.
    pub blacked_out: Option<TriggerSpan>,
}

impl TriggerCounts {
    /// Appends the triggers of a later period.
    pub(super) fn followed_by(self, later: Self) -> Self {
        let join = |one: Option<TriggerSpan>, later: Option<TriggerSpan>| {
            let (Some(a), Some(b)) = (one, later) else { return one.or(later) };
            Some(TriggerSpan { first: a.first, last: b.last, count: a.count + b.count, exact: a.exact && b.exact })
        };
        Self { live: join(self.live, later.live), blacked_out: join(self.blacked_out, later.blacked_out) }
    }
}

/// A summary of one or more triggers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TriggerSpan {
    /// The earliest scheduled time.
    pub first: DateTime<Utc>,
    /// The latest scheduled time that was found.
    pub last: DateTime<Utc>,
    /// The number of triggers, including the first and the last.
    pub count: u64,
    /// Whether all triggers were counted. If not, `count` is a lower bound.
    pub exact: bool,
}

/// The maximum number of blackout windows to visit, and of triggers to enumerate as the fallback.
const MAX_STEPS: u32 = 20_000;

pub(super) fn count_triggers(source: &Source, zone: &Zone, blackouts: &Blackouts, interval: Interval) -> TriggerCounts {
    let inside = interval.intersect(Interval::supported());
    let counter = match source {
        Source::At(at) if interval.contains(at.timestamp()) => return count_single(*at, blackouts),
        Source::At(_) | Source::Manual => return TriggerCounts::default(),
        _ if inside.is_empty() => return TriggerCounts::default(),
        Source::Cron(cron_set) => Counter::Calendar(Calendar::new(zone, &cron_set.expressions, inside)),
        Source::Every(every) => Counter::Every(*every),
    };
    let mut scan = BlackoutScan { counter, blackouts };
    let progress = scan.count(inside);
    if progress.reached >= inside.to {
        return progress.finish(true);
    }
    if scan.counter.count(inside).is_none_or(|all| all.count <= u64::from(MAX_STEPS)) {
        return enumerate(source, zone, blackouts, inside).finish(true);
    }
    scan.with_tail(progress, inside).finish(false)
}

/// Counts by enumerating every trigger.
fn enumerate(source: &Source, zone: &Zone, blackouts: &Blackouts, interval: Interval) -> Progress {
    let mut progress = Progress { live: None, blacked_out: None, reached: interval.from };
    while let Some(next) = source.next_after(zone, from_unix(progress.reached - 1)) {
        let second = next.timestamp();
        if second >= interval.to {
            break;
        }
        let one = Some(TimeSummary { first: second, last: second, count: 1 });
        match blackouts.end_at(next) {
            None => progress.live = TimeSummary::join(progress.live, one),
            Some(_) => progress.blacked_out = TimeSummary::join(progress.blacked_out, one),
        }
        progress.reached = second + 1;
    }
    progress
}

fn count_single(at: DateTime<Utc>, blackouts: &Blackouts) -> TriggerCounts {
    let span = Some(TriggerSpan { first: at, last: at, count: 1, exact: true });
    match blackouts.end_at(at) {
        Some(_) => TriggerCounts { live: None, blacked_out: span },
        None => TriggerCounts { live: span, blacked_out: None },
    }
}

enum Counter<'a> {
    Calendar(Calendar<'a>),
    Every(Every),
}

impl Counter<'_> {
    fn count(&mut self, interval: Interval) -> Option<TimeSummary> {
        match self {
            Self::Calendar(calendar) => calendar.count(interval),
            Self::Every(every) => TimeSummary::multiples(every.period, every.offset, interval),
        }
    }
}

/// The counts for the first part of an interval.
#[derive(Clone, Copy)]
struct Progress {
    live: Option<TimeSummary>,
    blacked_out: Option<TimeSummary>,
    /// All triggers before this time have been counted.
    reached: i64,
}

impl Progress {
    fn finish(self, exact: bool) -> TriggerCounts {
        let span = |TimeSummary { first, last, count }| TriggerSpan {
            first: from_unix(first),
            last: from_unix(last),
            count,
            exact,
        };
        TriggerCounts { live: self.live.map(span), blacked_out: self.blacked_out.map(span) }
    }
}

/// Counts the triggers inside and between blackout windows, one window at a time.
struct BlackoutScan<'a> {
    counter: Counter<'a>,
    blackouts: &'a Blackouts,
}

impl BlackoutScan<'_> {
    /// Counts from the start of `interval` until its end or the step limit.
    fn count(&mut self, interval: Interval) -> Progress {
        let mut progress = Progress { live: None, blacked_out: None, reached: interval.from };
        let mut steps = MAX_STEPS;
        while progress.reached < interval.to && steps > 0 {
            let window = self.next_window(Interval { from: progress.reached, ..interval }, &mut steps);
            let before = Interval { from: progress.reached, to: window.from };
            progress.live = TimeSummary::join(progress.live, self.counter.count(before));
            progress.blacked_out = TimeSummary::join(progress.blacked_out, self.counter.count(window));
            progress.reached = window.to;
        }
        progress
    }

    /// Returns the first window in `interval`, merged with those that it runs into. Without one, returns an empty
    /// window at the end.
    fn next_window(&self, interval: Interval, steps: &mut u32) -> Interval {
        let mut step = || {
            *steps = steps.saturating_sub(1);
            *steps > 0
        };
        let none = Interval { from: interval.to, to: interval.to };
        let end_at = |second: i64| self.blackouts.end_at(from_unix(second)).map(to_unix_ceil);
        let (from, mut to) = match end_at(interval.from) {
            Some(end) => (interval.from, end),
            None => {
                let start = self.blackouts.next_start(from_unix(interval.from)).map(to_unix_ceil);
                let Some(start) = start.filter(|start| *start < interval.to) else { return none };
                (start, end_at(start).unwrap_or(start))
            }
        };
        while to < interval.to && step() {
            let Some(end) = end_at(to) else { break };
            to = end;
        }
        Interval { from, to: to.min(interval.to) }
    }

    /// Adds a suffix of the uncounted rest to `head`, because the last trigger matters more than the count of the
    /// middle part. The suffix is doubled until it exceeds the step limit.
    fn with_tail(&mut self, head: Progress, interval: Interval) -> Progress {
        let (mut total, mut length) = (head, 60);
        loop {
            let part = Interval { from: head.reached.max(interval.to - length), ..interval };
            let tail = self.count(part);
            if tail.reached < part.to {
                return total;
            }
            total.live = TimeSummary::join(head.live, tail.live);
            total.blacked_out = TimeSummary::join(head.blacked_out, tail.blacked_out);
            if part.from == head.reached {
                return total;
            }
            length *= 2;
        }
    }
}

/// The first, the last and the number of a non-empty set of times in seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeSummary {
    pub first: i64,
    pub last: i64,
    pub count: u64,
}

impl TimeSummary {
    /// Summarizes the times `offset + n * period` in `interval`.
    pub fn multiples(period: i64, offset: i64, interval: Interval) -> Option<Self> {
        if interval.is_empty() {
            return None;
        }
        let periods_at = |second: i64| (second - offset).div_euclid(period);
        let (before, last) = (periods_at(interval.from - 1), periods_at(interval.to - 1));
        let count = u64::try_from(last - before).ok().filter(|count| *count > 0)?;
        let time = |periods: i64| offset + periods * period;
        Some(Self { first: time(before + 1), last: time(last), count })
    }

    pub fn shifted_by(self, seconds: i64) -> Self {
        Self { first: self.first + seconds, last: self.last + seconds, ..self }
    }

    /// Combines the summaries of two disjoint sets.
    pub fn join(one: Option<Self>, other: Option<Self>) -> Option<Self> {
        let (Some(a), Some(b)) = (one, other) else { return one.or(other) };
        Some(Self { first: a.first.min(b.first), last: a.last.max(b.last), count: a.count + b.count })
    }
}
