//! Looks up runs by job name or abbreviated ID, and lists the history of runs and trigger ranges.

mod blocked;
pub(crate) mod chain;
pub(crate) mod declined;
pub(crate) mod json;
pub(crate) mod latest;
pub(crate) mod line;
pub(crate) mod page;

use chrono::{DateTime, TimeDelta, Utc};
use uuid::Uuid;

pub(crate) use self::blocked::{UPSTREAM_FAILED, blocked_triggers, failed_upstream, latest_blocked};
use super::timestamp;
use crate::job::JobName;
use crate::store::{MissedRow, RunFilter, RunRow, Store, StoreError};
use crate::trigger::{RangeKind, RunId, RunIdSuffix, RunState};

/// The maximum number of open runs listed for each state.
const MAX_OPEN_RUNS: u32 = 1_000;

/// The maximum number of runs read for an ambiguous ID prefix or suffix.
pub(crate) const MAX_MATCHES: u32 = 10;

const ID_DIGITS: usize = 32;

/// Shorter abbreviations are rejected, because they could soon match a different run.
const MIN_ID_DIGITS: usize = 6;

/// Returns a filter for the newest `limit` runs.
pub fn newest(limit: u32) -> RunFilter {
    RunFilter { job: None, state: None, since: None, before: None, id_end: None, limit }
}

/// Reads the run with this ID. Cancel safe.
pub(crate) async fn run_by_id(store: &Store, run: RunId) -> Result<Option<RunRow>, StoreError> {
    let rows = store.history(&RunFilter::of_run(run)).await?;
    Ok(rows.into_iter().find(|row| row.run == run))
}

/// Reads the newest run of a job. Cancel safe.
pub async fn newest_run(store: &Store, job: &JobName) -> Result<Option<RunRow>, StoreError> {
    Ok(store.history(&RunFilter { job: Some(job.clone()), ..newest(1) }).await?.pop())
}

/// Lists the running, then claimed, then waiting runs of one job or all jobs, each group oldest first. Cancel safe.
pub async fn open_runs(store: &Store, job: Option<&JobName>) -> Result<Vec<RunRow>, StoreError> {
    let mut open = store.open_runs(job, MAX_OPEN_RUNS).await?;
    open.sort_by_key(|row| (row.state != RunState::Running, row.state != RunState::Claimed, row.run));
    Ok(open)
}

/// The result of looking up a run.
#[derive(Debug)]
pub enum Found {
    /// No run matches.
    None,
    /// Exactly one run matches.
    One(Box<RunRow>),
    /// These runs match, and possibly more.
    Many(Vec<RunRow>),
}

impl From<Vec<RunRow>> for Found {
    fn from(mut rows: Vec<RunRow>) -> Self {
        match rows.len() {
            0 => Self::None,
            1 => Self::One(Box::new(rows.remove(0))),
            _ => Self::Many(rows),
        }
    }
}

/// Finds the active run of the job named `text` or that of its latest scheduled time, or else a run by ID as in [`find`]. A job name takes
/// precedence, since it may look like part of an ID. Cancel safe.
pub(crate) async fn find_by_job_or_id(store: &Store, text: &str) -> Result<Found, StoreError> {
    if let Ok(job) = JobName::new(text) {
        // A claimed run can start between two reads.
        for state in [RunState::Running, RunState::Claimed, RunState::Running] {
            let filter = RunFilter { job: Some(job.clone()), state: Some(state), ..newest(1) };
            if let Some(row) = store.history(&filter).await?.pop() {
                return Ok(Found::One(Box::new(row)));
            }
        }
        let latest = latest::read_latest_runs(store, std::slice::from_ref(&job), None).await?.remove(job.as_str());
        let row = match latest.and_then(|latest| latest.run?.entry.id()) {
            Some(run) => run_by_id(store, run).await?,
            None => newest_run(store, &job).await?,
        };
        if let Some(row) = row {
            return Ok(Found::One(Box::new(row)));
        }
    }
    find(store, text).await
}

/// Finds the runs whose ID equals, starts with or ends with `text`, ignoring dashes. Cancel safe.
pub async fn find(store: &Store, text: &str) -> Result<Found, StoreError> {
    let Some(part) = IdPart::new(text) else { return Ok(Found::None) };
    let (first, last) = part.range();
    let before = last.checked_add(1).map(|next| RunId::from_uuid(Uuid::from_u128(next)));
    let mut rows = store.history(&RunFilter { before, ..newest(MAX_MATCHES) }).await?;
    rows.retain(|row| row.run.as_uuid().as_u128() >= first);
    if part.0.len() < ID_DIGITS {
        let by_suffix = store.history(&RunFilter { id_end: RunIdSuffix::new(&part.0), ..newest(MAX_MATCHES) }).await?;
        let known: Vec<_> = rows.iter().map(|row| row.run).collect();
        rows.extend(by_suffix.into_iter().filter(|row| !known.contains(&row.run)));
    }
    Ok(rows.into())
}

/// Returns whether `id` equals, starts with or ends with `text`, ignoring dashes.
pub(crate) fn matches_id(text: &str, id: Uuid) -> bool {
    let whole = id.simple().to_string();
    IdPart::new(text).is_some_and(|part| {
        let digits = part.0.to_ascii_lowercase();
        whole.starts_with(&digits) || whole.ends_with(&digits)
    })
}

/// The hexadecimal digits of an ID prefix or suffix.
struct IdPart(String);

impl IdPart {
    fn new(text: &str) -> Option<Self> {
        let digits: String = text.chars().filter(|c| *c != '-').collect();
        let is_part =
            (MIN_ID_DIGITS..=ID_DIGITS).contains(&digits.len()) && digits.chars().all(|c| c.is_ascii_hexdigit());
        is_part.then_some(Self(digits))
    }

    /// Returns the lowest and highest ID with this prefix.
    fn range(&self) -> (u128, u128) {
        let digits = &self.0;
        let bound = |fill: &str| {
            let whole = format!("{digits}{}", fill.repeat(ID_DIGITS - digits.len()));
            u128::from_str_radix(&whole, 16).expect("32 hexadecimal digits fit in a u128")
        };
        (bound("0"), bound("f"))
    }
}

/// A value of the history's state column to filter by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StateFilter {
    /// Runs in this state.
    Run(RunState),
    /// Ranges of triggers that were paused or blacked out.
    Range(RangeKind),
}

/// A line of the history.
#[derive(Clone, Debug)]
pub enum Entry {
    /// A run.
    Run(Box<RunRow>),
    /// A range of triggers that ended without a run: missed, paused or blacked out. A trigger that an upstream
    /// failure blocks is a missed range with the reason `upstream_failed; JOB`.
    Range(MissedRow),
}

/// How many ranges are scanned to find those of one kind.
const MAX_SCANNED_RANGES: u32 = 10_000;

/// Lists the newest runs and trigger ranges, restricted to `states` unless that is empty. Cancel safe.
pub async fn entries(store: &Store, filter: &RunFilter, states: &[StateFilter]) -> Result<Vec<Entry>, StoreError> {
    let limit = usize::try_from(filter.limit).unwrap_or(usize::MAX);
    let (mut runs, mut ranges) = (Vec::new(), Vec::new());
    if states.is_empty() {
        (runs, ranges) = (store.history(filter).await?, store.missed(filter).await?);
    }
    for state in states {
        match *state {
            StateFilter::Run(state) => {
                let filter = RunFilter { state: Some(state), ..filter.clone() };
                runs.append(&mut store.history(&filter).await?);
                ranges.append(&mut store.missed(&filter).await?);
            }
            StateFilter::Range(kind) => {
                let all = store.missed(&RunFilter { limit: MAX_SCANNED_RANGES, ..filter.clone() }).await?;
                ranges.extend(all.into_iter().filter(|range| range.kind == kind));
            }
        }
    }
    // Rows of a single state keep their index order. Rows of several states are sorted in the same way, newest first.
    if states.len() > 1 {
        runs.sort_by_key(|run| std::cmp::Reverse((filter.job.as_ref().map(|_| run.scheduled_at), *run.run.as_uuid())));
        runs.dedup_by_key(|run| run.run);
        runs.truncate(limit);
    }
    let lists_skipped = match states {
        [] => filter.state.is_none_or(|state| state == RunState::Skipped),
        _ => states.contains(&StateFilter::Run(RunState::Skipped)),
    };
    if lists_skipped {
        let within = page_times(store, filter, &runs).await?;
        let accepts_job = |name: &str| filter.job.as_ref().is_none_or(|job| job.as_str() == name);
        ranges.extend(blocked::blocked_triggers(store, accepts_job, |_| true, &within, filter.limit).await?);
    }
    Ok(interleave(runs, ranges, limit))
}

/// The start of the year 9999, which both databases can store.
const END_OF_TIME: DateTime<Utc> = DateTime::from_timestamp(253_370_764_800, 0).expect("the time is in range");

/// Returns the scheduled times for which a line can appear on the page that has `runs`.
async fn page_times(
    store: &Store,
    filter: &RunFilter,
    runs: &[RunRow],
) -> Result<std::ops::Range<DateTime<Utc>>, StoreError> {
    let is_full = runs.len() >= filter.limit as usize;
    let oldest = runs.iter().map(|run| run.scheduled_at).min().filter(|_| is_full);
    let previous = match filter.before {
        Some(run) => run_by_id(store, run).await?,
        None => None,
    };
    let end = previous.map_or(END_OF_TIME, |run| run.scheduled_at + TimeDelta::milliseconds(1));
    Ok(oldest.max(filter.since).unwrap_or(DateTime::UNIX_EPOCH)..end)
}

/// Inserts each range before the first run that was scheduled earlier. The runs keep their order, because the last one
/// is the cursor for the next page.
fn interleave(runs: Vec<RunRow>, mut ranges: Vec<MissedRow>, limit: usize) -> Vec<Entry> {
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
    /// Returns the run ID, or `None` for a range.
    pub fn id(&self) -> Option<RunId> {
        match self {
            Self::Run(run) => Some(run.run),
            Self::Range(_) => None,
        }
    }
}

/// Returns the state that a range is listed with.
pub(crate) fn range_state(range: &MissedRow) -> &'static str {
    if failed_upstream(range).is_some() { RunState::Skipped.as_str() } else { range.kind.as_str() }
}

/// Returns the reason of a range, with the number of triggers if there is more than one.
pub(crate) fn describe_range(missed: &MissedRow) -> String {
    if let Some(upstream) = failed_upstream(missed) {
        return format!("{UPSTREAM_FAILED} ({upstream})");
    }
    if missed.count == 1 {
        return missed.reason.clone();
    }
    format!("{} (last of {} triggers since {})", missed.reason, missed.count, timestamp::display(missed.from))
}

/// Parses a state filter. The error lists the valid values.
pub(crate) fn parse_state_filter(text: &str) -> Result<StateFilter, String> {
    if let Some(state) = RunState::from_column(text) {
        return Ok(StateFilter::Run(state));
    }
    match RangeKind::from_column(text) {
        Some(kind @ (RangeKind::Paused | RangeKind::Blackout)) => Ok(StateFilter::Range(kind)),
        _ => {
            let names: Vec<_> = RunState::ALL.iter().map(|state| state.as_str()).collect();
            Err(format!("expected one of {}, paused, blackout", names.join(", ")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_prefix_maps_to_a_range() {
        let whole = "019a2b3c-4d5e-7f80-8123-456789abcdef";
        let id = Uuid::parse_str(whole).expect("an id").as_u128();
        let range = |text| IdPart::new(text).map(|part| part.range());
        assert_eq!(range(whole), Some((id, id)));
        let (first, last) = range("019a2b3c-4D").expect("hexadecimal digits");
        assert!(first <= id && id <= last && last - first == u128::MAX >> 40);
        assert_eq!(range("ffffff"), Some((0xff_ffff << 104, u128::MAX)));
        for invalid in ["", "-", "019a2", "0-1-9-a-2", "backup", "019a2b3c-4d5e-7f80-8123-456789abcdef0"] {
            assert_eq!(range(invalid), None, "{invalid:?}");
        }
    }
}
