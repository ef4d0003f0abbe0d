//! Adds to an entry of the history what manual reruns have to do with it.

use std::collections::{BTreeMap, HashMap};

use chrono::{DateTime, Utc};

use super::{Entry, describe_range, failed_upstream};
use crate::operator::orphans::Orphans;
use crate::operator::timestamp;
use crate::store::{HeldBy, RunRow, Store, StoreError};
use crate::trigger::outcome::Record;
use crate::trigger::{RunId, Target};

#[derive(Clone, Debug)]
pub(crate) struct Line {
    pub entry: Entry,
    /// For a manual rerun, the scheduled time that it repeats.
    pub repeats: Option<DateTime<Utc>>,
    /// For a range, how many of its times a rerun has made up.
    pub made_up: u64,
    /// The holder that blocked the run, after [`Line::name_blockers`].
    pub blocker: Option<HeldBy>,
}

/// For an entry that is known to have no reruns, or is shown without them.
impl From<Entry> for Line {
    fn from(entry: Entry) -> Self {
        Self { entry, repeats: None, made_up: 0, blocker: None }
    }
}

impl From<RunRow> for Line {
    fn from(run: RunRow) -> Self {
        Entry::Run(Box::new(run)).into()
    }
}

impl Line {
    /// Completes the entries, in order, with at most two queries. Cancel safe.
    pub(crate) async fn read(
        store: &Store,
        entries: impl IntoIterator<Item = impl Into<Self>>,
    ) -> Result<Vec<Self>, StoreError> {
        let mut lines: Vec<Self> = entries.into_iter().map(Into::into).collect();
        let repeated = store.repeated_times(&Vec::from_iter(lines.iter().filter_map(Self::run))).await?;
        let ranges = lines.iter().filter_map(|line| match &line.entry {
            Entry::Range(range) if failed_upstream(range).is_none() => Some(range),
            _ => None,
        });
        let made_up = store.made_up_times(&Vec::from_iter(ranges)).await?;
        for line in &mut lines {
            match &line.entry {
                Entry::Run(run) => line.repeats = repeated.get(run.origin.as_str()).copied(),
                Entry::Range(range) => {
                    let of_job = made_up.iter().filter(|(job, target, _)| *job == range.job && *target == range.target);
                    let within = of_job.filter(|(.., at)| (range.from..=range.to).contains(at));
                    line.made_up = range.count.min(within.count() as u64);
                }
            }
        }
        Ok(lines)
    }

    /// Adds the holders that blocked the runs. Cancel safe.
    pub(crate) async fn name_blockers(store: &Store, mut lines: Vec<Self>) -> Result<Vec<Self>, StoreError> {
        let mut blockers = read_blockers(store, lines.iter().filter_map(Self::run)).await?;
        lines.iter_mut().for_each(|line| line.blocker = line.run().and_then(|run| blockers.remove(&run.run)));
        Ok(lines)
    }

    /// Finds the runs whose daemon is dead. Cancel safe.
    pub(crate) async fn orphans(store: &Store, lines: &[Self]) -> Result<Orphans, StoreError> {
        Orphans::read(store, &Vec::from_iter(lines.iter().filter_map(Self::run))).await
    }

    /// Groups lines by job and target, which is what an outcome belongs to.
    pub(crate) fn group<'a>(lines: impl IntoIterator<Item = &'a Self>) -> BTreeMap<(&'a str, &'a str), Vec<&'a Self>> {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        lines.into_iter().for_each(|line| groups.entry((line.job(), line.target().as_str())).or_default().push(line));
        groups
    }

    pub(crate) fn run(&self) -> Option<&RunRow> {
        match &self.entry {
            Entry::Run(run) => Some(run),
            Entry::Range(_) => None,
        }
    }

    pub(crate) fn job(&self) -> &str {
        match &self.entry {
            Entry::Run(run) => &run.job,
            Entry::Range(range) => &range.job,
        }
    }

    pub(crate) fn target(&self) -> &Target {
        match &self.entry {
            Entry::Run(run) => &run.target,
            Entry::Range(range) => &range.target,
        }
    }

    pub(crate) fn record(&self) -> Record<'_> {
        match &self.entry {
            Entry::Run(run) => run.record(self.repeats),
            Entry::Range(range) => range.record(),
        }
    }

    pub(crate) fn counts_for(&self) -> DateTime<Utc> {
        self.record().counts_for
    }

    /// Returns when the run ended or the range was recorded.
    pub(crate) fn ended_at(&self) -> Option<DateTime<Utc>> {
        match &self.entry {
            Entry::Run(run) => run.finished_at,
            Entry::Range(range) => Some(range.recorded_at),
        }
    }

    /// Says which time a rerun repeats, or gives the reason of a range and how much of it was made up.
    pub(crate) fn remark(&self) -> Option<String> {
        match (&self.entry, self.made_up) {
            (Entry::Run(_), _) => self.repeats.map(|at| format!("rerun for {}", timestamp::display(at))),
            (Entry::Range(range), 0) => Some(describe_range(range)),
            (Entry::Range(range), made_up) => Some(format!("{}; {made_up} made up", describe_range(range))),
        }
    }
}

/// Returns the recorded blocker of each of the runs. Sends no query if none can have been blocked. Cancel safe.
pub(crate) async fn read_blockers(
    store: &Store,
    runs: impl Iterator<Item = &RunRow>,
) -> Result<HashMap<RunId, HeldBy>, StoreError> {
    let ids: Vec<_> =
        runs.filter(|run| run.blocked_by.is_some() || run.claimed_at.is_none()).map(|run| run.run).collect();
    let attempts = store.with_blockers(&ids).await?;
    Ok(attempts.into_iter().filter_map(|attempt| Some((attempt.row.run, attempt.held?))).collect())
}
