//! Finds the newest run of each job, and how its last trigger ended.

use std::collections::HashMap;

use chrono::{DateTime, TimeDelta, Utc};

use super::Entry;
use super::blocked::blocked_triggers;
use crate::job::JobName;
use crate::store::{Extensions, MissedRow, RunRow, SharedStore, StoreError};
use crate::trigger::RunState;

/// How many runs of a job are read. The next size is tried only for jobs that have no ended run among them.
const SEARCH_SIZES: [u32; 4] = [1, 16, 256, 4_096];

/// A trigger can be recorded just before its scheduled time.
const EARLY: TimeDelta = TimeDelta::minutes(1);

/// Neither field has a request that was cancelled before a time that is still in the future. Runs have no output.
#[derive(Debug, Default)]
pub(crate) struct Latest {
    /// The run with the latest scheduled time.
    pub run: Option<RunRow>,
    /// The latest trigger that has ended: a run, a missed range or a blocked trigger. Pauses and blackouts do not count.
    pub trigger: Option<Entry>,
}

impl Latest {
    fn scheduled_at(&self) -> Option<DateTime<Utc>> {
        self.trigger.as_ref().map(|entry| match entry {
            Entry::Run(run) => run.scheduled_at,
            Entry::Range(range) => range.to,
        })
    }

    fn add_range(&mut self, range: MissedRow) {
        if self.scheduled_at() < Some(range.to) {
            self.trigger = Some(Entry::Range(range));
        }
    }
}

/// Returns an entry for each of `names`. Cancel safe.
pub(crate) async fn read_latest(
    store: &SharedStore,
    names: &[JobName],
    now: DateTime<Utc>,
) -> Result<HashMap<String, Latest>, StoreError> {
    let mut latest: HashMap<_, _> = names.iter().map(|name| (name.to_string(), Latest::default())).collect();
    let mut pending = names.to_vec();
    for size in SEARCH_SIZES {
        let mut counts: HashMap<String, u32> = HashMap::new();
        for run in store.newest_of_each(&pending, size).await? {
            *counts.entry(run.job.clone()).or_default() += 1;
            let is_withdrawn = run.state == RunState::Cancelled && run.claimed_at.is_none() && run.scheduled_at > now;
            let Some(job) = latest.get_mut(&run.job).filter(|job| job.trigger.is_none() && !is_withdrawn) else {
                continue;
            };
            job.run.get_or_insert_with(|| run.clone());
            job.trigger = run.state.is_final().then(|| Entry::Run(Box::new(run)));
        }
        pending.retain(|name| counts.get(name.as_str()) == Some(&size) && latest[name.as_str()].trigger.is_none());
        if pending.is_empty() {
            break;
        }
    }
    for range in Extensions::of(store).health().latest_missed_ranges().await? {
        if let Some(job) = latest.get_mut(&range.job) {
            job.add_range(range);
        }
    }
    add_blocked(store, &mut latest, now).await?;
    Ok(latest)
}

/// Searches for all downstream jobs at once. If some of them fill the result, the search is repeated for the others.
async fn add_blocked(
    store: &SharedStore,
    latest: &mut HashMap<String, Latest>,
    now: DateTime<Utc>,
) -> Result<(), StoreError> {
    // A trigger matters only if it is later than the job's own last one.
    let mut pending: HashMap<String, DateTime<Utc>> = HashMap::new();
    for dependency in Extensions::of(store).chains().dependencies().await? {
        if let Some(job) = latest.get(&dependency.job) {
            pending.insert(dependency.job, job.scheduled_at().unwrap_or(DateTime::UNIX_EPOCH));
        }
    }
    while let Some(since) = pending.values().min().copied() {
        let (within, limit) = (since..now + EARLY, u32::try_from(pending.len()).unwrap_or(u32::MAX));
        let is_later = |line: &MissedRow| pending.get(&line.job).is_some_and(|own| *own < line.to);
        let lines = blocked_triggers(store, |job| pending.contains_key(job), is_later, &within, limit).await?;
        let is_complete = lines.len() < pending.len();
        for line in lines {
            pending.remove(&line.job);
            latest.entry(line.job.clone()).or_default().add_range(line);
        }
        if is_complete {
            break;
        }
    }
    Ok(())
}
