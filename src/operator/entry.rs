//! The lines of the history: runs, and triggers that are over without one.

use super::when;
use crate::store::{MissedRow, RunFilter, RunRow, SharedStore, StoreError};
use crate::trigger::{RangeKind, RunId, RunState};

/// What the column of states can show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShownState {
    /// Runs in a state.
    Run(RunState),
    /// Triggers without a row each that nobody missed.
    Range(RangeKind),
}

/// A line of the history: a run, or triggers that are over without one: missed, paused, blacked out.
#[derive(Clone, Debug)]
pub enum Entry {
    /// A run.
    Run(Box<RunRow>),
    /// Triggers without one.
    Range(MissedRow),
}

/// How many ranges are looked through for those of one kind.
const MOST_RANGES: u32 = 10_000;

/// The newest runs and missed triggers, by their instants; of some states only what is in those.
///
/// # Errors
/// [`StoreError`].
///
/// # Cancel safety
/// Safe: it only reads.
pub async fn entries(store: &SharedStore, filter: &RunFilter, states: &[ShownState]) -> Result<Vec<Entry>, StoreError> {
    let most = usize::try_from(filter.limit).unwrap_or(usize::MAX);
    if states.is_empty() {
        return Ok(merged(store.history(filter).await?, store.missed(filter).await?, most));
    }
    let (mut runs, mut ranges) = (Vec::new(), Vec::new());
    for state in states {
        match *state {
            ShownState::Run(state) => {
                let filter = RunFilter { state: Some(state), ..filter.clone() };
                runs.append(&mut store.history(&filter).await?);
                ranges.append(&mut store.missed(&filter).await?);
            }
            ShownState::Range(kind) => {
                let all = store.missed(&RunFilter { limit: MOST_RANGES, ..filter.clone() }).await?;
                ranges.extend(all.into_iter().filter(|range| range.kind == kind));
            }
        }
    }
    // One state has the order of its index; of several the newest come first, whatever they are.
    if states.len() > 1 {
        runs.sort_by(|a, b| b.run.as_uuid().cmp(a.run.as_uuid()));
        runs.dedup_by_key(|run| run.run);
        runs.truncate(most);
    }
    Ok(merged(runs, ranges, most))
}

/// Runs in their own order, so that the last one begins the next page, and ranges before those that came earlier.
fn merged(runs: Vec<RunRow>, mut ranges: Vec<MissedRow>, limit: usize) -> Vec<Entry> {
    ranges.sort_by_key(|range| std::cmp::Reverse(range.to));
    let mut ranges = ranges.into_iter().peekable();
    let mut entries = Vec::new();
    for run in runs {
        while let Some(range) = ranges.next_if(|range| range.to > run.scheduled_at) {
            entries.push(Entry::Range(range));
        }
        entries.push(Entry::Run(Box::new(run)));
    }
    entries.extend(ranges.map(Entry::Range));
    entries.truncate(limit);
    entries
}

impl Entry {
    /// The run, if it is one.
    pub fn id(&self) -> Option<RunId> {
        match self {
            Self::Run(run) => Some(run.run),
            Self::Range(_) => None,
        }
    }
}

/// Why triggers have no run; how many, if there are more than one.
pub fn missed_why(missed: &MissedRow) -> String {
    if missed.count == 1 {
        return missed.reason.clone();
    }
    format!("{} (last of {} triggers since {})", missed.reason, missed.count, when::people(missed.from))
}

/// Reads a state.
///
/// # Errors
/// The states that there are.
pub fn shown_state(word: &str) -> Result<ShownState, String> {
    if let Some(state) = RunState::from_column(word) {
        return Ok(ShownState::Run(state));
    }
    match RangeKind::from_column(word) {
        Some(kind @ (RangeKind::Paused | RangeKind::Blackout)) => Ok(ShownState::Range(kind)),
        _ => {
            let words: Vec<_> = RunState::ALL.iter().map(|state| state.as_str()).collect();
            Err(format!("expected one of {}, paused, blackout", words.join(", ")))
        }
    }
}
