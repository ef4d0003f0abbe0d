//! Caches the job and health metrics that come from the database.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use chrono::{DateTime, Utc};
use tokio::sync::{Mutex, watch};
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use crate::daemon::{ConfigValidity, Daemon, JobSet};
use crate::fleet::HostName;
use crate::job::{Job, JobName};
use crate::lock::Resource;
use crate::metrics::{ClusterState, HealthState, JobState};
use crate::operator::ClusterStatus;
use crate::operator::health::{self, HealthInputs, Kind, LocalFiles, Problem, Severity};
use crate::store::{Store, StoreError};

/// How long a result is reused, regardless of the number of scrapes.
const TTL: Duration = Duration::from_secs(10);

/// How long a scrape waits for a refresh before it uses the previous result.
const REFRESH_WAIT: Duration = Duration::from_secs(1);

/// A cache of the cluster-wide job metrics. Concurrent scrapes share one database query.
#[derive(Debug, Default)]
pub struct MetricsCache {
    /// This host's jobs and the state of its files.
    local: Option<(watch::Receiver<Arc<JobSet>>, ConfigValidity)>,
    cached: watch::Sender<Cached>,
    /// Held by the refresh task.
    refreshing: Arc<Mutex<()>>,
    tasks: TaskTracker,
    /// Held while a scrape encodes its response.
    pub(in crate::http) encoding: Mutex<()>,
}

#[derive(Clone, Debug, Default)]
pub(in crate::http) struct Cached {
    /// `None` until the first successful refresh.
    state: Option<Arc<(ClusterState, HealthState)>>,
    /// When the last refresh started.
    refreshed_at: Option<Instant>,
    refresh_failed: bool,
}

impl Cached {
    pub(in crate::http) fn cluster(&self) -> Option<&ClusterState> {
        self.state.as_deref().map(|(cluster, _)| cluster)
    }

    /// A database that cannot be read is critical, whatever it showed before.
    pub(in crate::http) fn health(&self, is_database_up: bool) -> HealthState {
        let unknown = || HealthState { status: Severity::Unknown.code(), ..HealthState::default() };
        let mut health = self.state.as_deref().map_or_else(unknown, |(_, health)| health.clone());
        if self.refresh_failed || !is_database_up {
            health.status = Severity::Critical.code();
        }
        health
    }
}

impl MetricsCache {
    pub(crate) fn new(daemon: &Daemon) -> Self {
        Self { local: Some((daemon.schedule(), daemon.config_validity())), ..Self::default() }
    }

    /// Returns the jobs that this host has loaded.
    pub(in crate::http) fn local_jobs(&self) -> Vec<Arc<Job>> {
        self.local.as_ref().map_or_else(Vec::new, |(jobs, _)| jobs.borrow().jobs().cloned().collect())
    }

    /// Explains why a client that takes `lock` would not exclude the jobs of this host that it seems to.
    pub(in crate::http) fn lock_objection(&self, lock: &Resource) -> Option<String> {
        self.local.as_ref()?.0.borrow().settings.lock_names.objection(lock)
    }

    pub(in crate::http) fn local_job(&self, name: &JobName) -> Option<Arc<Job>> {
        self.local.as_ref()?.0.borrow().find(name).cloned()
    }

    pub(in crate::http) fn local_files(&self) -> LocalFiles {
        LocalFiles::Loaded { is_valid: self.local.as_ref().is_none_or(|(_, validity)| validity.get()) }
    }

    /// Returns the cached values and refreshes them if they are stale. Waits briefly for the refresh unless the last one
    /// failed.
    pub(in crate::http) async fn get(self: &Arc<Self>, store: &Store, host: &HostName) -> Cached {
        let mut updates = self.cached.subscribe();
        let cached = updates.borrow_and_update().clone();
        if cached.refreshed_at.is_some_and(|refreshed_at| refreshed_at.elapsed() < TTL) {
            return cached;
        }
        if let Ok(guard) = self.refreshing.clone().try_lock_owned() {
            let (cache, store, host) = (self.clone(), store.clone(), host.clone());
            self.tasks.spawn(async move {
                cache.refresh(&store, &host).await;
                drop(guard);
            });
        }
        if !cached.refresh_failed {
            // `self` owns the sender, so the only possible error is the timeout.
            tokio::time::timeout(REFRESH_WAIT, updates.changed()).await.ok();
        }
        self.cached.borrow().clone()
    }

    async fn refresh(&self, store: &Store, host: &HostName) {
        let refreshed_at = Some(Instant::now());
        let result = self.read(store, host).await;
        self.cached.send_modify(|cached| match result {
            Ok(state) => *cached = Cached { state: Some(Arc::new(state)), refreshed_at, refresh_failed: false },
            Err(error) => {
                tracing::debug!("Cannot refresh the cluster metrics: {error}");
                (cached.refreshed_at, cached.refresh_failed) = (refreshed_at, true);
            }
        });
    }

    async fn read(&self, store: &Store, host: &HostName) -> Result<(ClusterState, HealthState), StoreError> {
        let read_at = SystemTime::now();
        let (status, inputs) = (ClusterStatus::read(store).await?, HealthInputs::read(store).await?);
        let jobs = job_states(store, host, &status, &inputs).await?;
        let local = health::local_problems(self.local_files());
        let problems = health::with(health::problems(&status, &inputs, inputs.read_at), local);
        let losses = store.latest_losses().await?;
        Ok((ClusterState { read_at, jobs }, health_state(&problems, &inputs, losses)))
    }
}

fn health_state(problems: &[Problem], inputs: &HealthInputs, losses: Vec<(String, DateTime<Utc>)>) -> HealthState {
    let count = |kind: &Kind| (kind.as_str(), problems.iter().filter(|problem| problem.kind == *kind).count());
    let of_job = |problem: &Problem| Some((problem.job.clone()?, problem.kind.as_str()));
    HealthState {
        status: Severity::of(problems).code(),
        problems: Kind::ALL.iter().map(count).collect(),
        job_problems: problems.iter().filter_map(of_job).collect(),
        undelivered: inputs.undelivered.iter().map(|queue| queue.count).sum(),
        losses: losses.into_iter().map(|(job, at)| (job, since_epoch(at))).collect(),
    }
}

async fn job_states(
    store: &Store,
    host: &HostName,
    status: &ClusterStatus,
    inputs: &HealthInputs,
) -> Result<Vec<JobState>, StoreError> {
    let mut jobs: BTreeMap<String, JobState> = BTreeMap::new();
    let mut merge = |name: String, last_success: Option<DateTime<Utc>>, is_overdue: Option<bool>| {
        let unknown = || JobState { name: name.clone(), last_success: None, is_overdue: None };
        let job = jobs.entry(name.clone()).or_insert_with(unknown);
        job.last_success = job.last_success.max(last_success.map(since_epoch));
        job.is_overdue = job.is_overdue.max(is_overdue);
    };
    for success in store.last_successes(host).await? {
        // Skip jobs that no host has any more: their time since the last success would grow forever.
        if inputs.has_job(&success.job) {
            merge(success.job, Some(success.at), None);
        }
    }
    for silence in &status.silences {
        // Other hosts report their own per-host jobs.
        if ["", host.as_str()].contains(&silence.target.as_str()) {
            let is_overdue = Some(silence.is_overdue());
            merge(silence.job.clone(), silence.last_success, is_overdue);
        }
    }
    Ok(jobs.into_values().collect())
}

fn since_epoch(at: DateTime<Utc>) -> Duration {
    (at - DateTime::UNIX_EPOCH).to_std().unwrap_or_default()
}
