//! Loads the recent runs of some jobs, and how the last trigger of each ended.

use std::collections::HashMap;
use std::sync::Arc;

use super::jobs::group_by_job;
use super::runs::RunListQuery;
use super::snapshot::SnapshotState;
use crate::http::ui::state::UiState;
use crate::job::JobName;
use crate::operator::activity;
use crate::operator::failure_streaks;
use crate::operator::history::Entry;
use crate::operator::history::latest::read_latest;
use crate::operator::history::line::Line;
use crate::store::RunRow;
use crate::store::activity::{ActivityEntry, ActivityFilter};
use crate::store::alerts::FailureStreak;

const RECENT_RUNS: u32 = 16;

/// A field is `None` if the database did not answer.
#[derive(Debug, Default)]
pub struct RecentRuns {
    runs: Option<Arc<Vec<RunRow>>>,
    last: Option<Arc<Vec<Line>>>,
}

impl RecentRuns {
    pub async fn load(ui: &UiState, latest: &SnapshotState, names: &[JobName]) -> Self {
        let Some(snapshot) = latest.snapshot.as_deref().filter(|_| !names.is_empty()) else { return Self::default() };
        let query = async { Ok(latest.visibility.apply(ui.store.newest_of_each(names, RECENT_RUNS).await?)) };
        let Some(runs) = ui.data.recent_runs.get_or_load(latest, names.to_vec(), query).await else {
            return Self::default();
        };
        let query = async {
            let jobs = read_latest(&ui.store, names, snapshot.at).await?.into_values();
            Ok(latest.visibility.apply(Vec::from_iter(jobs.filter_map(|job| job.trigger))))
        };
        Self { runs: Some(runs), last: ui.data.last_triggers.get_or_load(latest, names.to_vec(), query).await }
    }

    /// Returns whether a job without a [`Self::last_trigger`] is known to have none.
    pub fn is_loaded(&self) -> bool {
        self.last.is_some()
    }

    /// Returns the runs of each job, newest first.
    pub fn by_job(&self) -> HashMap<&str, Vec<&RunRow>> {
        group_by_job(self.runs.iter().flat_map(|runs| runs.iter()))
    }

    /// Returns the job's latest trigger that has ended. Triggers in a pause or blackout have no run and do not count.
    pub fn last_trigger(&self, job: &JobName) -> Option<&Entry> {
        self.last.as_ref()?.iter().find(|line| line.job() == job.as_str()).map(|line| &line.entry)
    }
}

/// Returns `None` if the database is unreachable and nothing is cached.
pub async fn load_runs(ui: &UiState, latest: &SnapshotState, query: &RunListQuery) -> Option<Arc<Vec<Line>>> {
    let load = async { Ok(latest.visibility.apply(query.load(&ui.store).await?)) };
    ui.data.run_lists.get_or_load(latest, query.clone(), load).await
}

/// Returns the streaks of a job for which the snapshot has none, because too many other jobs are failing.
pub async fn load_omitted_streaks(
    ui: &UiState,
    latest: &SnapshotState,
    job: &JobName,
) -> Option<Arc<Vec<FailureStreak>>> {
    let snapshot = latest.snapshot.as_deref().filter(|it| !it.jobs.failure_streaks.contains_key(job.as_str()))?;
    let load = failure_streaks::of_job(&ui.store, job, snapshot.at);
    ui.data.failure_streaks.get_or_load(latest, job.clone(), load).await
}

/// Returns `None` if the database is unreachable and nothing is cached.
pub async fn load_activity(
    ui: &UiState,
    latest: &SnapshotState,
    filter: &ActivityFilter,
) -> Option<Arc<Vec<ActivityEntry>>> {
    ui.data.activity.get_or_load(latest, filter.clone(), activity::read(&ui.store, filter)).await
}
