//! The state of the API handlers.

use std::sync::Arc;
use std::time::{Duration, Instant};

use chrono_tz::Tz;
use tokio::sync::Mutex;

use super::metrics_cache::MetricsCache;
use super::refusals::RefusalRecorder;
use super::v1::Workers;
use crate::clock::DatabaseClock;
use crate::daemon::Vitals;
use crate::fleet::HostName;
use crate::http::auth::Access;
use crate::store::SharedStore;

/// See [`App`](crate::http::App) for the fields.
#[derive(Debug)]
pub struct ApiState {
    pub access: Arc<Access>,
    pub host: HostName,
    pub timezone: Tz,
    pub store: SharedStore,
    pub clock: Arc<DatabaseClock>,
    pub vitals: Vitals,
    pub call_timeout: Duration,
    pub readiness: Readiness,
    pub metrics: Arc<MetricsCache>,
    pub workers: Workers,
    pub refusals: RefusalRecorder,
}

/// Caching keeps unauthenticated clients from putting load on the database.
const READINESS_TTL: Duration = Duration::from_secs(1);

/// A cached check of whether the database is usable. Concurrent requests share one query.
#[derive(Debug, Default)]
pub struct Readiness(Mutex<Option<(Instant, DatabaseStatus)>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DatabaseStatus {
    Ready,
    Unreachable,
    Unusable,
}

impl Readiness {
    pub(in crate::http) async fn check(&self, store: &SharedStore) -> DatabaseStatus {
        let mut cached = self.0.lock().await;
        if let Some((at, status)) = *cached
            && at.elapsed() < READINESS_TTL
        {
            return status;
        }
        let status = match store.check_schema().await {
            Ok(()) => DatabaseStatus::Ready,
            Err(error) if error.is_transient() => DatabaseStatus::Unreachable,
            Err(_) => DatabaseStatus::Unusable,
        };
        *cached = Some((Instant::now(), status));
        status
    }
}
