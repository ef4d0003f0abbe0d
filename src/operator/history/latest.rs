//! Finds the newest run of each job, and how its last trigger ended.

use std::collections::HashMap;

use chrono::{DateTime, Utc};

use super::Entry;
use super::blocked::latest_blocked;
use super::chain::Graph;
use super::line::Line;
use crate::fleet::HostName;
use crate::job::JobName;
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::Target;
use crate::trigger::outcome::{Verdict, last_ended};

/// How many runs of a job are read. The next size is tried only for jobs whose last trigger is not certain yet.
const SEARCH_SIZES: [u32; 4] = [2, 16, 256, 4_096];

/// A manual rerun counts for the time that it repeats, and a withdrawn request does not count. Runs have no output.
#[derive(Clone, Debug, Default)]
pub(crate) struct Latest {
    /// The last run for the latest scheduled time.
    pub run: Option<Line>,
    /// The outcome of the latest trigger that has ended: a run, a missed range or a blocked trigger. Pauses and blackouts
    /// do not count.
    pub trigger: Option<Line>,
}

fn is_for(target: &Target, host: Option<&HostName>) -> bool {
    host.is_none_or(|host| ["", host.as_str()].contains(&target.as_str()))
}

impl Latest {
    /// `lines` are the newest of one job.
    fn of(lines: &[Line], host: Option<&HostName>) -> Self {
        let lines = lines.iter().filter(|line| is_for(line.target(), host));
        let is_void = |run: &RunRow| run.is_withdrawn() || run.is_needless_rerun();
        let triggers = || lines.clone().filter(|line| !line.run().is_some_and(is_void));
        let order = |line: &&Line| (line.counts_for(), line.run().map(|run| (run.scheduled_at, run.attempt, run.run)));
        let mut latest = Self { run: triggers().max_by_key(order).cloned(), trigger: None };
        let of_targets = Line::group(triggers()).into_values().filter_map(|lines| last_ended(&lines, Line::record));
        of_targets.for_each(|line| latest.add(line.clone()));
        latest
    }

    /// Among the hosts of a job that runs on every host, one with a problem speaks for the scheduled time.
    fn add(&mut self, line: Line) {
        let order = |line: &Line| {
            let record = line.record();
            (record.counts_for, line.run().is_some(), record.verdict == Verdict::Problem, line.ended_at())
        };
        if self.trigger.as_ref().map(order) < Some(order(&line)) {
            self.trigger = Some(line);
        }
    }
}

/// Returns an entry for each of `names`. Cancel safe.
pub(crate) async fn read_latest(
    store: &Store,
    names: &[JobName],
    now: DateTime<Utc>,
) -> Result<HashMap<String, Latest>, StoreError> {
    read_latest_for(store, names, None, now).await
}

/// Like [`read_latest`]. With a `host`, it leaves out the other hosts' own triggers.
pub(crate) async fn read_latest_for(
    store: &Store,
    names: &[JobName],
    host: Option<&HostName>,
    now: DateTime<Utc>,
) -> Result<HashMap<String, Latest>, StoreError> {
    let mut latest = read_latest_runs(store, names, host).await?;
    // A trigger without a run matters only if it is later than the job's last one with a run.
    let since = |job: &str| Some(latest.get(job)?.trigger.as_ref().map_or(DateTime::UNIX_EPOCH, Line::counts_for));
    let mut ranges = store.latest_missed_ranges().await?;
    ranges.extend(latest_blocked(store, &Graph::read(store).await?, since, |_, _| true, now).await?);
    ranges.retain(|range| is_for(&range.target, host) && since(&range.job).is_some_and(|since| since < range.to));
    for line in Line::read(store, ranges.into_iter().map(Entry::Range)).await? {
        latest.entry(line.job().to_owned()).or_default().add(line);
    }
    Ok(latest)
}

/// Like [`read_latest_for`], without the triggers that have no run.
pub(super) async fn read_latest_runs(
    store: &Store,
    names: &[JobName],
    host: Option<&HostName>,
) -> Result<HashMap<String, Latest>, StoreError> {
    let mut latest: HashMap<_, _> = names.iter().map(|name| (name.to_string(), Latest::default())).collect();
    let mut pending = names.to_vec();
    for size in SEARCH_SIZES {
        let lines = Line::read(store, store.newest_of_each(&pending, size).await?).await?;
        pending.clear();
        for lines in lines.chunk_by(|a, b| a.job() == b.job()) {
            let (found, job) = (Latest::of(lines, host), lines[0].job());
            // A run that was not read counts for no later time than the oldest row that was.
            let oldest = lines.iter().map(|line| line.record().scheduled_at).min();
            if lines.len() == size as usize && found.trigger.as_ref().map(Line::counts_for) <= oldest {
                pending.extend(JobName::new(job));
            }
            latest.insert(job.to_owned(), found);
        }
        if pending.is_empty() {
            break;
        }
    }
    Ok(latest)
}
