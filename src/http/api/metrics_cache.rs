//! Caches the job metrics that come from the database.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use chrono::{DateTime, Utc};
use tokio::sync::{Mutex, watch};
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use crate::fleet::HostName;
use crate::metrics::{ClusterState, JobState};
use crate::store::{SharedStore, StoreError};

/// How long a result is reused, regardless of the number of scrapes.
const TTL: Duration = Duration::from_secs(10);

/// How long a scrape waits for a refresh before it uses the previous result.
const REFRESH_WAIT: Duration = Duration::from_secs(1);

/// A cache of the cluster-wide job metrics. Concurrent scrapes share one database query.
#[derive(Debug, Default)]
pub struct MetricsCache {
    cached: watch::Sender<Cached>,
    /// Held by the refresh task.
    refreshing: Arc<Mutex<()>>,
    tasks: TaskTracker,
    /// Held while a scrape encodes its response.
    pub(in crate::http) encoding: Mutex<()>,
}

#[derive(Clone, Debug, Default)]
struct Cached {
    /// `None` until the first successful refresh.
    state: Option<Arc<ClusterState>>,
    /// When the last refresh started.
    refreshed_at: Option<Instant>,
    refresh_failed: bool,
}

impl MetricsCache {
    /// Returns the cluster state and refreshes it if it is stale. Waits briefly for the refresh unless the last one
    /// failed.
    pub(in crate::http) async fn cluster_state(
        self: &Arc<Self>,
        store: &SharedStore,
        host: &HostName,
    ) -> Option<Arc<ClusterState>> {
        let mut updates = self.cached.subscribe();
        let cached = updates.borrow_and_update().clone();
        if cached.refreshed_at.is_some_and(|refreshed_at| refreshed_at.elapsed() < TTL) {
            return cached.state;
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
        self.cached.borrow().state.clone()
    }

    async fn refresh(&self, store: &SharedStore, host: &HostName) {
        let refreshed_at = Some(Instant::now());
        let result = read_cluster_state(store, host).await;
        self.cached.send_modify(|cached| match result {
            Ok(state) => *cached = Cached { state: Some(Arc::new(state)), refreshed_at, refresh_failed: false },
            Err(error) => {
                tracing::debug!("Cannot refresh the cluster metrics: {error}");
                (cached.refreshed_at, cached.refresh_failed) = (refreshed_at, true);
            }
        });
    }
}

async fn read_cluster_state(store: &SharedStore, host: &HostName) -> Result<ClusterState, StoreError> {
    let read_at = SystemTime::now();
    let mut jobs: BTreeMap<String, JobState> = BTreeMap::new();
    let mut merge = |name: String, last_success: Option<DateTime<Utc>>, is_overdue: Option<bool>| {
        let unknown = || JobState { name: name.clone(), last_success: None, is_overdue: None };
        let job = jobs.entry(name.clone()).or_insert_with(unknown);
        job.last_success = job.last_success.max(last_success.map(since_epoch));
        job.is_overdue = job.is_overdue.max(is_overdue);
    };
    let former = store.former_jobs().await?;
    for success in store.last_successes(host).await? {
        // Skip jobs that no host has any more: their time since the last success would grow forever.
        if former.iter().all(|name| name.as_str() != success.job) {
            merge(success.job, Some(success.at), None);
        }
    }
    for silence in store.silences().await? {
        // Other hosts report their own per-host jobs.
        if ["", host.as_str()].contains(&silence.target.as_str()) {
            let is_overdue = Some(silence.is_overdue());
            merge(silence.job, silence.last_success, is_overdue);
        }
    }
    Ok(ClusterState { read_at, jobs: jobs.into_values().collect() })
}

fn since_epoch(at: DateTime<Utc>) -> Duration {
    (at - DateTime::UNIX_EPOCH).to_std().unwrap_or_default()
}
