//! Places an outcome among the other outcomes of its job, in the order of their scheduled times. Pure.
//!
//! Failures are counted from the history, so it does not matter how often an outcome is handled, or by which release.
//! The stored series supplies the failures that pruning has deleted.

use chrono::{DateTime, Utc};

use super::FailureSeries;
use crate::store::NotifiedState;
use crate::trigger::Origin;
use crate::trigger::outcome::{Record, Verdict, latest_outcome};

/// A run, or a range of missed triggers.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub counts_for: DateTime<Utc>,
    pub scheduled_at: DateTime<Utc>,
    pub origin: Option<Origin>,
    pub attempt: u32,
    pub verdict: Verdict,
    /// The Unix epoch while a run is open.
    pub ended_at: DateTime<Utc>,
    /// The number of triggers.
    pub count: u64,
}

impl Entry {
    pub(super) fn record(&self) -> Record<'_> {
        let Self { counts_for, scheduled_at, attempt, verdict, .. } = *self;
        Record { counts_for, scheduled_at, origin: self.origin.as_ref(), attempt, verdict }
    }

    pub(super) fn has_failed(&self) -> bool {
        self.verdict == Verdict::Problem
    }
}

/// The outcome of each scheduled time, oldest first.
pub(super) struct Outcomes(Vec<Entry>);

/// See [`Standing`](super::Standing) and [`TriggerOutcome`](crate::store::TriggerOutcome).
#[derive(Debug, Default)]
pub(super) struct Place {
    pub series: Option<FailureSeries>,
    pub last_success: Option<DateTime<Utc>>,
    pub is_outdated: bool,
}

impl Outcomes {
    pub(super) fn of(mut entries: Vec<Entry>) -> Self {
        entries.sort_by_key(|entry| entry.counts_for);
        let outcome = |time: &[Entry]| latest_outcome(&time.iter().collect::<Vec<_>>(), Entry::record).cloned();
        Self(entries.chunk_by(|a, b| a.counts_for == b.counts_for).filter_map(outcome).collect())
    }

    /// Returns the last success, and the failures after it.
    pub(super) fn split_at_last_success(&self) -> (Option<&Entry>, &[Entry]) {
        let start = self.0.iter().rposition(|it| !it.has_failed()).map_or(0, |success| success + 1);
        (self.0[..start].last(), &self.0[start..])
    }

    pub(super) fn was_failing(&self, at: DateTime<Utc>) -> bool {
        self.0.iter().rfind(|it| !it.has_failed() || it.ended_at <= at).is_some_and(Entry::has_failed)
    }

    /// Outcomes are handled in the order in which they were recorded, possibly much later. Failures that ended after
    /// `own` are left for their own turn.
    pub(super) fn place(&self, own: &Entry, stored: Option<FailureSeries>, told: NotifiedState) -> Place {
        let successes = || self.0.iter().filter(|it| !it.has_failed());
        let failures = || self.0.iter().filter(|it| it.has_failed() && it.counts_for != own.counts_for);
        // A recovery that could not be sent is repeated at the next success, with the same count.
        let is_start = |it: &&Entry| own.has_failed() || Some(it.ended_at) < told.through;
        let start = successes().filter(is_start).rfind(|it| it.counts_for < own.counts_for);
        let end = successes().find(|it| it.counts_for > own.counts_for);
        let is_inside = |at| start.is_none_or(|it| at > it.counts_for) && end.is_none_or(|it| at < it.counts_for);
        let is_earlier = |it: &Entry| (it.ended_at, it.counts_for) < (own.ended_at, own.counts_for);
        let counted = failures().filter(|it| is_inside(it.counts_for) && is_earlier(it));
        let counted: Vec<_> = counted.chain(own.has_failed().then_some(own)).collect();
        let is_outdated = if own.has_failed() {
            successes().any(|it| (it.counts_for, it.scheduled_at) > (own.counts_for, own.scheduled_at))
        } else {
            let known_by = told.through.map_or(own.ended_at, |through| through.max(own.ended_at));
            stored.is_some_and(|it| it.through > own.counts_for)
                || failures().any(|it| it.counts_for > own.counts_for && it.ended_at <= known_by)
        };
        Place {
            series: extend(stored.filter(|it| is_inside(it.from) && is_inside(it.through)), &counted),
            last_success: start.map(|it| it.ended_at).filter(|at| *at <= own.ended_at),
            is_outdated,
        }
    }
}

/// Combines a stored series with those of its failures that the history has.
fn extend(stored: Option<FailureSeries>, counted: &[&Entry]) -> Option<FailureSeries> {
    let times = counted.iter().map(|it| it.counts_for).chain(stored.into_iter().flat_map(|it| [it.from, it.through]));
    let count_after = |after| counted.iter().filter(|it| Some(it.counts_for) > after).map(|it| it.count).sum::<u64>();
    let carried = stored.map_or(0, |it| it.failures + count_after(Some(it.through)));
    Some(FailureSeries { from: times.clone().min()?, through: times.max()?, failures: carried.max(count_after(None)) })
}
