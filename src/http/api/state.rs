//! The state of the API handlers.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Mutex;

use super::metrics_cache::MetricsCache;
use super::refusals::RefusalRecorder;
use super::v1::Workers;
use crate::clock::DatabaseClock;
use crate::daemon::Vitals;
use crate::fleet::HostName;
use crate::http::auth::Access;
use crate::job::Tz;
use crate::store::{SchemaError, Store, StoreError};

/// See [`App`](crate::http::App) for the fields.
#[derive(Debug)]
pub struct ApiState {
    pub access: Arc<Access>,
    pub host: HostName,
    pub timezone: Tz,
    pub store: Store,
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

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DatabaseStatus {
    NeedsMigration(SchemaError),
    Ready,
    Unreachable,
    Unusable,
}

impl Readiness {
    pub(in crate::http) async fn check(&self, store: &Store) -> DatabaseStatus {
        let mut cached = self.0.lock().await;
        if let Some((at, status)) = &*cached
            && at.elapsed() < READINESS_TTL
        {
            return status.clone();
        }
        let status = match store.check_schema().await {
            Ok(()) => DatabaseStatus::Ready,
            Err(StoreError::Schema(error @ (SchemaError::Older { .. } | SchemaError::OlderDaemons { .. }))) => {
                DatabaseStatus::NeedsMigration(error)
            }
            Err(error) if error.is_transient() => DatabaseStatus::Unreachable,
            Err(_) => DatabaseStatus::Unusable,
        };
        *cached = Some((Instant::now(), status.clone()));
        status
    }
}
