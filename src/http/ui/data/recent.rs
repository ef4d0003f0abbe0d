//! Loads the recent runs of some jobs, and finds out how the last trigger of each ended.
//!
//! That can be a run, a range of missed triggers, or a trigger that an upstream job blocked. The last kind is derived
//! with several queries, so it is looked up only if the upstream jobs' own triggers suggest it.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tokio::time::Instant;

use super::jobs::group_by_job;
use super::runs::RunListQuery;
use super::snapshot::{Snapshot, SnapshotState};
use crate::http::ui::state::UiState;
use crate::job::JobName;
use crate::operator::history::{Entry, failed_upstream};
use crate::store::RunRow;
use crate::trigger::RunState;

const RECENT_RUNS: u32 = 16;

/// After this time, a page starts no further lookup of blocked triggers.
const LOOKUP_TIME: Duration = Duration::from_secs(1);

/// A trigger can be recorded just before its scheduled time. Later ones are requests that were cancelled in advance.
const EARLY: TimeDelta = TimeDelta::minutes(1);

#[derive(Debug, Default)]
pub struct RecentRuns {
    /// `None` if the database did not answer.
    runs: Option<Arc<Vec<RunRow>>>,
    last: HashMap<String, Entry>,
}

impl RecentRuns {
    pub async fn load(ui: &UiState, latest: &SnapshotState, names: &[JobName]) -> Self {
        let Some(snapshot) = latest.snapshot.as_deref().filter(|_| !names.is_empty()) else { return Self::default() };
        let mut upstream: HashMap<&str, Vec<&str>> = HashMap::new();
        snapshot.jobs.dependencies.iter().for_each(|(job, after)| upstream.entry(job).or_default().push(after));
        let wanted = ancestors(&upstream, names.iter().map(JobName::as_str).collect());
        let wanted: Vec<_> = wanted.into_iter().filter_map(|name| JobName::new(name).ok()).collect();
        let query = async { Ok(latest.visibility.apply(ui.store.newest_of_each(&wanted, RECENT_RUNS).await?)) };
        let runs = ui.data.recent_runs.get_or_load(latest, wanted.clone(), query).await;
        let mut last = last_recorded(snapshot, runs.as_deref().map_or(&[][..], Vec::as_slice), &wanted);
        let until = Instant::now() + LOOKUP_TIME;
        for name in names {
            let own = last.get(name.as_str()).map(scheduled_at);
            let sources = ancestors(&upstream, upstream.get(name.as_str()).cloned().unwrap_or_default());
            let may_block = |entry: &Entry| !has_succeeded(entry) && Some(scheduled_at(entry)) > own;
            let is_suspect = sources.iter().filter_map(|source| last.get(*source)).any(may_block);
            // Without any trigger of its own, the job may have been blocked before the upstream job's latest one.
            if (is_suspect || (own.is_none() && !sources.is_empty())) && Instant::now() < until {
                let query = RunListQuery { job: Some(name.clone()), state: None, before: None, limit: 1 };
                let found = load_runs(ui, latest, &query).await;
                if let Some(entry @ Entry::Range(range)) = found.as_ref().and_then(|found| found.first())
                    && failed_upstream(range).is_some()
                {
                    last.insert(name.as_str().to_owned(), entry.clone());
                }
            }
        }
        Self { runs, last }
    }

    /// Returns whether a job without a [`Self::last_trigger`] is known to have none.
    pub fn is_loaded(&self) -> bool {
        self.runs.is_some()
    }

    /// Returns the runs of each job, newest first.
    pub fn by_job(&self) -> HashMap<&str, Vec<&RunRow>> {
        group_by_job(self.runs.iter().flat_map(|runs| runs.iter()))
    }

    /// Returns the job's latest trigger that has ended. Triggers in a pause or blackout have no run and do not count.
    pub fn last_trigger(&self, job: &JobName) -> Option<&Entry> {
        self.last.get(job.as_str())
    }
}

/// Returns `None` if the database is unreachable and nothing is cached.
pub async fn load_runs(ui: &UiState, latest: &SnapshotState, query: &RunListQuery) -> Option<Arc<Vec<Entry>>> {
    let load = async { Ok(latest.visibility.apply(query.load(&ui.store).await?)) };
    ui.data.run_lists.get_or_load(latest, query.clone(), load).await
}

/// Returns `jobs` and all jobs that they depend on.
fn ancestors<'a>(upstream: &HashMap<&'a str, Vec<&'a str>>, mut jobs: Vec<&'a str>) -> BTreeSet<&'a str> {
    let mut found = BTreeSet::new();
    while let Some(job) = jobs.pop() {
        if found.insert(job) {
            jobs.extend(upstream.get(job).into_iter().flatten().copied());
        }
    }
    found
}

/// Returns the latest finished run or missed range of each of the sorted `jobs`.
fn last_recorded(snapshot: &Snapshot, recent: &[RunRow], jobs: &[JobName]) -> HashMap<String, Entry> {
    let is_wanted = |job: &str| jobs.binary_search_by(|name| name.as_str().cmp(job)).is_ok();
    let inputs = &snapshot.jobs;
    let runs = recent.iter().chain(&inputs.outcomes).chain(inputs.displaced.iter().map(|attempt| &attempt.row));
    let runs = runs.filter(|run| run.state.is_final() && is_wanted(&run.job));
    let mut runs: Vec<_> = runs.collect();
    runs.sort_by_key(|run| (run.scheduled_at <= snapshot.at + EARLY, run.scheduled_at, run.attempt, run.run));
    let newest: HashMap<_, _> = runs.into_iter().map(|run| (&run.job, run)).collect();
    let mut last: HashMap<_, _> =
        newest.into_iter().map(|(job, run)| (job.clone(), Entry::Run(Box::new(run.clone())))).collect();
    for range in inputs.missed.iter().filter(|range| is_wanted(&range.job)) {
        if last.get(&range.job).is_none_or(|entry| scheduled_at(entry) < range.to) {
            last.insert(range.job.clone(), Entry::Range(range.clone()));
        }
    }
    last
}

fn scheduled_at(entry: &Entry) -> DateTime<Utc> {
    match entry {
        Entry::Run(run) => run.scheduled_at,
        Entry::Range(range) => range.to,
    }
}

fn has_succeeded(entry: &Entry) -> bool {
    matches!(entry, Entry::Run(run) if run.state == RunState::Succeeded)
}
