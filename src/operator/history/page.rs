//! Pages through the history in order of scheduled time.
//!
//! A page merges three sources: runs, stored ranges and derived blocked triggers. Each line has a [`Position`] that never
//! changes, and the next page starts below the last one. No line is therefore skipped or repeated, even if the line that
//! a cursor came from has been pruned. A line that is added above the cursor is not shown.

use std::fmt;
use std::str::FromStr;

use chrono::{DateTime, TimeDelta, Utc};
use ring::digest::{SHA256, digest};
use uuid::Uuid;

use super::blocked::blocked_triggers;
use super::{END_OF_TIME, Entry, StateFilter};
use crate::fleet::HostName;
use crate::job::{JobName, RunOn};
use crate::store::{MissedRow, PageQuery, RunRow, Store, StoreError};
use crate::trigger::{RangeKind, RunState};

/// Selects one page of the history.
#[derive(Clone, Debug)]
pub(crate) struct PageFilter {
    pub job: Option<JobName>,
    /// The host that claimed a run, or the host whose own triggers did not run.
    pub host: Option<HostName>,
    /// Empty for all states.
    pub states: Vec<StateFilter>,
    /// The earliest and latest scheduled time, inclusive. A range is listed if it overlaps them.
    pub since: Option<DateTime<Utc>>,
    pub until: Option<DateTime<Utc>>,
    /// The position of the last line of the previous page.
    pub cursor: Option<Position>,
    pub limit: u32,
}

#[derive(Debug)]
pub(crate) struct Page {
    pub entries: Vec<Entry>,
    /// `None` on the last page.
    pub next: Option<Position>,
}

/// The sort key of a line. Lines are listed in descending order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    at: DateTime<Utc>,
    source: Source,
    /// The ID of a run or range, or a hash of a blocked trigger's job and target.
    key: u128,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Blocked,
    Range,
    Run,
}

impl Position {
    const TOP: Self = Self { at: END_OF_TIME, source: Source::Run, key: u128::MAX };

    pub(crate) fn of_run(run: &RunRow) -> Self {
        Self { at: run.scheduled_at, source: Source::Run, key: run.run.as_uuid().as_u128() }
    }

    fn of_blocked(line: &MissedRow) -> Self {
        let hash = digest(&SHA256, format!("{}\n{}", line.job, line.target.as_str()).as_bytes());
        let key = hash.as_ref().iter().take(16).fold(0, |key, byte| key << 8 | u128::from(*byte));
        Self { at: line.to, source: Source::Blocked, key }
    }

    /// Returns the exclusive upper bound for the keys of `source` at this position's time.
    fn key_bound(self, source: Source) -> u128 {
        match self.source.cmp(&source) {
            std::cmp::Ordering::Greater => u128::MAX,
            std::cmp::Ordering::Equal => self.key,
            std::cmp::Ordering::Less => 0,
        }
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}-{}-{:x}", self.at.timestamp_micros(), self.source as u8, self.key)
    }
}

impl FromStr for Position {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse = || {
            let (at, rest) = text.split_once('-')?;
            let (source, key) = rest.split_once('-')?;
            let at =
                DateTime::from_timestamp_micros(i64::from_str_radix(at, 16).ok()?).filter(|at| *at <= END_OF_TIME)?;
            let source = *[Source::Blocked, Source::Range, Source::Run].get(source.parse::<usize>().ok()?)?;
            Some(Self { at, source, key: u128::from_str_radix(key, 16).ok()? })
        };
        parse().ok_or_else(|| "expected the `next_cursor` of the previous page".to_owned())
    }
}

impl PageFilter {
    /// Reads the page. Cancel safe.
    pub(crate) async fn read(&self, store: &Store) -> Result<Page, StoreError> {
        self.read_jobs(store, &[self.job.as_ref()]).await
    }

    /// Reads the page for `jobs` instead of [`Self::job`]. `None` stands for all jobs. Cancel safe.
    pub(crate) async fn read_jobs(&self, store: &Store, jobs: &[Option<&JobName>]) -> Result<Page, StoreError> {
        let storable = |at: DateTime<Utc>| at.clamp(DateTime::UNIX_EPOCH, END_OF_TIME);
        let (cursor, until) = (self.cursor.unwrap_or(Position::TOP), self.until.map_or(END_OF_TIME, storable));
        let top = cursor.min(Position { at: until, ..Position::TOP });
        // The extra line shows whether another page follows.
        let mut query = PageQuery {
            job: None,
            host: self.host.as_ref(),
            since: self.since.map_or(DateTime::UNIX_EPOCH, storable),
            limit: self.limit.saturating_add(1),
        };
        let runs_before = (top.at, Uuid::from_u128(top.key_bound(Source::Run)));
        let ranges_before = (cursor.at, i64::try_from(cursor.key_bound(Source::Range)).unwrap_or(i64::MAX));
        let (states, kinds, mut lines) = (self.run_states(), self.range_kinds(), Vec::new());
        for job in jobs {
            query.job = *job;
            for run in store.run_page(query, &states, runs_before).await? {
                lines.push((Position::of_run(&run), Entry::Run(Box::new(run))));
            }
            narrow(&mut lines, &mut query);
            if !kinds.is_empty() {
                for (id, range) in store.range_page(query, &kinds, until, ranges_before).await? {
                    lines.push((Position { at: range.to, source: Source::Range, key: id.into() }, Entry::Range(range)));
                }
                narrow(&mut lines, &mut query);
            }
        }
        if self.selects(StateFilter::Run(RunState::Skipped)) && query.since <= top.at {
            let blocked = read_blocked(store, jobs, query, top).await?;
            lines.extend(blocked.into_iter().map(|line| (Position::of_blocked(&line), Entry::Range(line))));
            narrow(&mut lines, &mut query);
        }

        let has_more = lines.len() > self.limit as usize;
        lines.truncate(self.limit as usize);
        let next = lines.last().filter(|_| has_more).map(|(position, _)| *position);
        Ok(Page { entries: lines.into_iter().map(|(_, entry)| entry).collect(), next })
    }

    fn selects(&self, state: StateFilter) -> bool {
        self.states.is_empty() || self.states.contains(&state)
    }

    fn run_states(&self) -> Vec<&'static str> {
        let selected = RunState::ALL.iter().filter(|state| self.selects(StateFilter::Run(**state)));
        selected.map(|state| state.as_str()).collect()
    }

    fn range_kinds(&self) -> Vec<&'static str> {
        let kinds = [
            (RangeKind::Missed, StateFilter::Run(RunState::Missed)),
            (RangeKind::Paused, StateFilter::Range(RangeKind::Paused)),
            (RangeKind::Blackout, StateFilter::Range(RangeKind::Blackout)),
        ];
        kinds.into_iter().filter(|(_, state)| self.selects(*state)).map(|(kind, _)| kind.as_str()).collect()
    }
}

/// Sorts the lines. If they fill the page, the remaining sources need not be searched for older ones.
fn narrow(lines: &mut Vec<(Position, Entry)>, query: &mut PageQuery<'_>) {
    lines.sort_by_key(|(position, _)| std::cmp::Reverse(*position));
    lines.truncate(query.limit as usize);
    if let Some((last, _)) = lines.get(query.limit as usize - 1) {
        query.since = last.at;
    }
}

/// Returns the blocked triggers below `top`.
async fn read_blocked(
    store: &Store,
    jobs: &[Option<&JobName>],
    query: PageQuery<'_>,
    top: Position,
) -> Result<Vec<MissedRow>, StoreError> {
    // Only a job that runs on every host has triggers that belong to one host.
    let outlines = match query.host {
        Some(host) => store.host_jobs().await?.0.into_iter().find(|jobs| jobs.host == *host),
        None => None,
    };
    let runs_on_every_host = |job: &str| {
        outlines.as_ref().and_then(|host| host.jobs.get(job)).is_some_and(|job| job.placement.run_on == RunOn::Every)
    };
    let accepts_job = |name: &str| {
        jobs.iter().any(|job| job.is_none_or(|job| job.as_str() == name))
            && (query.host.is_none() || runs_on_every_host(name))
    };
    let accepts_line = |line: &MissedRow| {
        Position::of_blocked(line) < top && query.host.is_none_or(|host| host.as_str() == line.target.as_str())
    };
    let within = query.since..top.at + TimeDelta::milliseconds(1);
    blocked_triggers(store, accepts_job, accepts_line, &within, query.limit).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_is_parsed_back_and_other_text_is_rejected() {
        let at = DateTime::from_timestamp_micros(1_800_000_000_123_456).expect("in range");
        for source in [Source::Blocked, Source::Range, Source::Run] {
            let position = Position { at, source, key: u128::MAX - 1 };
            assert_eq!(position.to_string().parse(), Ok(position));
        }
        for invalid in ["", "1", "1-3-1", "-1-2-1", "1-2-g", "7fffffffffffffff-2-1", "400000000000000-2-1"] {
            assert!(invalid.parse::<Position>().is_err(), "{invalid:?}");
        }
    }
}
