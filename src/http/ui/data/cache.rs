//! A cache for the queries that individual pages need in addition to the shared snapshot.

use std::collections::HashMap;
use std::fmt;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::snapshot::SnapshotState;
use crate::operator::redaction::Visibility;
use crate::store::StoreError;

/// When the weights of the entries would exceed this, the whole cache is cleared.
const MAX_WEIGHT: usize = 64;

/// Runs each distinct query at most once per snapshot, however many viewers request it. Viewers with different
/// [`Visibility`] never share a result.
pub struct QueryCache<K, V> {
    entries: Mutex<HashMap<(Visibility, K), Cached<V>>>,
    /// How long a page waits for its query before it uses the previous result.
    query_timeout: Duration,
    /// A result stays valid for this multiple of its query's duration, even if there is a newer snapshot.
    reuse_factor: u32,
    /// Returns 1 for an ordinary result, and more for a large one.
    weigh: fn(&V) -> usize,
}

struct Cached<V> {
    version: u64,
    valid_until: Instant,
    value: Arc<V>,
}

impl<K, V> QueryCache<K, V> {
    pub fn cheap() -> Self {
        Self { entries: Mutex::default(), query_timeout: Duration::from_secs(1), reuse_factor: 0, weigh: |_| 1 }
    }

    /// For queries that can load the database. The slower a query is, the less often it runs.
    pub fn expensive(weigh: fn(&V) -> usize) -> Self {
        Self { entries: Mutex::default(), query_timeout: Duration::from_secs(4), reuse_factor: 20, weigh }
    }
}

impl<K, V> fmt::Debug for QueryCache<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("QueryCache").finish_non_exhaustive()
    }
}

impl<K: Eq + Hash, V> QueryCache<K, V> {
    /// Returns the result for the `latest` snapshot, running `query` if necessary, which must apply the snapshot's
    /// visibility. Falls back to an older result if the query fails or during an outage. Returns `None` if there is no
    /// result at all.
    pub async fn get_or_load(
        &self,
        latest: &SnapshotState,
        key: K,
        query: impl Future<Output = Result<V, StoreError>>,
    ) -> Option<Arc<V>> {
        let (version, key) = (latest.version(), (latest.visibility, key));
        let lookup = async {
            // The lock is held during the query because the HTTP server has few database connections.
            let mut entries = self.entries.lock().await;
            let started = Instant::now();
            let cached = entries.get(&key);
            let is_valid = cached.is_some_and(|cached| version == Some(cached.version) || started < cached.valid_until);
            let previous = cached.map(|cached| cached.value.clone());
            let Some(version) = version.filter(|_| !is_valid) else { return previous };
            match timeout(self.query_timeout, query).await {
                Ok(Ok(value)) => {
                    let value = Arc::new(value);
                    entries.remove(&key);
                    let weight: usize = entries.values().map(|cached| (self.weigh)(&cached.value)).sum();
                    if weight + (self.weigh)(&value) > MAX_WEIGHT {
                        entries.clear();
                    }
                    let valid_until = Instant::now() + started.elapsed() * self.reuse_factor;
                    entries.insert(key, Cached { version, valid_until, value: value.clone() });
                    Some(value)
                }
                // The snapshot poller detects outages and the page reports them.
                Ok(Err(_)) | Err(_) => previous,
            }
        };
        timeout(2 * self.query_timeout, lookup).await.ok().flatten()
    }
}
