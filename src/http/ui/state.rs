//! The state of the web UI handlers.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::auth::Authenticator;
use super::data::cache::QueryCache;
use super::data::runs::{RunListQuery, RunLookup};
use super::data::snapshot::SnapshotPoller;
use super::data::timeline::model::TimelineModel;
use super::data::timeline::query::TimelineParams;
use super::flash::FlashStore;
use crate::clock::DatabaseClock;
use crate::daemon::{ConfigValidity, Daemon, JobSet};
use crate::fleet::HostName;
use crate::job::{JobName, Tz};
use crate::operator::history::line::Line;
use crate::run::LiveOutputs;
use crate::store::activity::{ActivityEntry, ActivityFilter};
use crate::store::alerts::FailureStreak;
use crate::store::{RunRow, Store};

/// Further pages are served without live updates.
const MAX_STREAMS: usize = 64;

/// See [`App`](crate::http::App) for the fields.
#[derive(Debug)]
pub struct UiState {
    pub auth: Authenticator,
    pub flashes: FlashStore,
    pub host: HostName,
    pub timezone: Tz,
    pub store: Store,
    pub clock: Arc<DatabaseClock>,
    pub data: PageData,
}

/// The data behind the web UI: handles to the daemon and caches of database queries.
#[derive(Debug)]
pub struct PageData {
    schedule: watch::Receiver<Arc<JobSet>>,
    /// The output of the runs that are active on this host.
    pub(super) outputs: LiveOutputs,
    pub(super) config_is_valid: ConfigValidity,
    pub(in crate::http) poller: Arc<SnapshotPoller>,
    /// The newest runs of each job on one page of the job list.
    pub(super) recent_runs: QueryCache<Vec<JobName>, Vec<RunRow>>,
    pub(super) first_use: QueryCache<(), Option<DateTime<Utc>>>,
    pub(super) last_triggers: QueryCache<Vec<JobName>, Vec<Line>>,
    pub(super) failure_streaks: QueryCache<JobName, Vec<FailureStreak>>,
    pub(super) run_lists: QueryCache<RunListQuery, Vec<Line>>,
    pub(super) activity: QueryCache<ActivityFilter, Vec<ActivityEntry>>,
    /// Keyed by the run ID or ID suffix in the URL.
    pub(super) runs: QueryCache<String, RunLookup>,
    pub(super) timelines: QueryCache<TimelineParams, TimelineModel>,
    /// Has one permit, because a forecast takes much memory while it is computed.
    pub(super) forecast_turn: Arc<Semaphore>,
    /// One permit per open live-update stream.
    pub(super) stream_permits: Arc<Semaphore>,
    pub(super) stream_tasks: TaskTracker,
    pub(in crate::http) close_streams: CancellationToken,
}

impl PageData {
    /// Connects to `daemon` and starts with empty caches.
    pub fn new(daemon: &Daemon) -> Self {
        Self {
            schedule: daemon.schedule(),
            outputs: daemon.outputs(),
            config_is_valid: daemon.config_validity(),
            poller: Arc::default(),
            recent_runs: QueryCache::cheap(),
            first_use: QueryCache::cheap(),
            last_triggers: QueryCache::cheap(),
            failure_streaks: QueryCache::cheap(),
            run_lists: QueryCache::cheap(),
            activity: QueryCache::cheap(),
            runs: QueryCache::cheap(),
            timelines: QueryCache::expensive(TimelineModel::weight),
            forecast_turn: Arc::new(Semaphore::new(1)),
            stream_permits: Arc::new(Semaphore::new(MAX_STREAMS)),
            stream_tasks: TaskTracker::new(),
            close_streams: CancellationToken::new(),
        }
    }

    /// Returns a receiver for the result of each reload.
    pub(in crate::http) fn job_sets(&self) -> watch::Receiver<Arc<JobSet>> {
        self.schedule.clone()
    }

    /// Returns the jobs that this host currently has loaded.
    pub(in crate::http) fn plan(&self) -> Arc<JobSet> {
        self.schedule.borrow().clone()
    }
}
