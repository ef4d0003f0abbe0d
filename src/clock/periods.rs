//! Sets of points in time, such as the time in which a job was not expected to run.

use std::ops::Range;
use std::time::Duration;

use chrono::{DateTime, Utc};

pub(crate) type Period = Range<DateTime<Utc>>;

/// The periods are sorted and do not touch, so time that was added twice counts once.
///
/// It is `pub` only because a store trait names it. Other crates cannot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Periods(Vec<Period>);

impl FromIterator<Period> for Periods {
    fn from_iter<I: IntoIterator<Item = Period>>(periods: I) -> Self {
        let mut periods = Vec::from_iter(periods.into_iter().filter(|period| !period.is_empty()));
        periods.sort_by_key(|period| period.start);
        let mut merged: Vec<Period> = Vec::new();
        for period in periods {
            match merged.last_mut() {
                Some(last) if period.start <= last.end => last.end = last.end.max(period.end),
                _ => merged.push(period),
            }
        }
        Self(merged)
    }
}

impl Periods {
    pub(crate) fn iter(&self) -> impl Iterator<Item = Period> {
        self.0.iter().cloned()
    }

    pub(crate) fn union(&self, other: &Self) -> Self {
        self.0.iter().chain(&other.0).cloned().collect()
    }

    pub(crate) fn intersection(&self, other: &Self) -> Self {
        other.0.iter().flat_map(|bounds| self.clipped(bounds)).collect()
    }

    /// Returns the time from `start` on that is in none of the periods.
    pub(crate) fn gaps_from(&self, start: DateTime<Utc>) -> Self {
        let starts = [start].into_iter().chain(self.0.iter().map(|period| period.end.max(start)));
        let ends = self.0.iter().map(|period| period.start).chain([DateTime::<Utc>::MAX_UTC]);
        starts.zip(ends).map(|(start, end)| start..end).collect()
    }

    pub(crate) fn containing(&self, at: DateTime<Utc>) -> Option<&Period> {
        self.0[..self.begun_by(at)].last().filter(|period| period.contains(&at))
    }

    /// Returns the start of the first period that begins after `at`.
    pub(crate) fn next_start(&self, at: DateTime<Utc>) -> Option<DateTime<Utc>> {
        self.0.get(self.begun_by(at)).map(|period| period.start)
    }

    /// Returns `at` if it is in a period, and otherwise the end of the one before.
    pub(crate) fn last_up_to(&self, at: DateTime<Utc>) -> Option<DateTime<Utc>> {
        self.0[..self.begun_by(at)].last().map(|period| period.end.min(at))
    }

    fn begun_by(&self, at: DateTime<Utc>) -> usize {
        self.0.partition_point(|period| period.start <= at)
    }

    /// Returns how much of `bounds` is in none of the periods.
    pub(crate) fn time_outside(&self, bounds: &Period) -> Duration {
        let length = |period: Period| (period.end - period.start).to_std().unwrap_or_default();
        length(bounds.clone()).saturating_sub(self.clipped(bounds).map(length).sum())
    }

    fn clipped(&self, bounds: &Period) -> impl Iterator<Item = Period> {
        self.0.iter().map(|period| period.start.max(bounds.start)..period.end.min(bounds.end))
    }
}
