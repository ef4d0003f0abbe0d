//! The public state type, which is split into separate states for the API and the web UI.

use std::sync::Arc;
use std::time::Duration;

use super::api::metrics_cache::MetricsCache;
use super::api::refusals::RefusalRecorder;
use super::api::state::{ApiState, Readiness};
use super::api::v1::Workers;
use super::auth::Access;
use super::ui::auth::Authenticator;
use super::ui::flash::FlashStore;
use super::ui::state::{PageData, UiState};
use crate::clock::DatabaseClock;
use crate::daemon::Vitals;
use crate::fleet::HostName;
use crate::job::Tz;
use crate::store::Store;

/// The dependencies of the request handlers.
#[derive(Debug)]
pub struct App {
    /// The name of this host.
    pub host: HostName,
    /// The time zone for times that are entered without one.
    pub timezone: Tz,
    /// A store with its own connection pool.
    pub store: Store,
    /// The daemon's estimate of the database clock.
    pub clock: Arc<DatabaseClock>,
    /// The daemon's liveness and metrics.
    pub vitals: Vitals,
    /// The timeout for one database call.
    pub call_timeout: Duration,
    /// The cached result of the readiness check.
    pub readiness: Readiness,
    /// The data behind the web UI.
    pub pages: PageData,
    /// The cached cluster metrics.
    pub tables: MetricsCache,
}

impl App {
    pub(super) fn into_states(self, access: Arc<Access>) -> (Arc<ApiState>, Arc<UiState>) {
        let Self { host, timezone, store, clock, vitals, call_timeout, readiness, pages, tables } = self;
        let ui = UiState {
            auth: Authenticator::new(access.clone(), &host),
            flashes: FlashStore::default(),
            host: host.clone(),
            timezone,
            store: store.clone(),
            clock: clock.clone(),
            data: pages,
        };
        let (metrics, workers, refusals) = (Arc::new(tables), Workers::default(), RefusalRecorder::default());
        let api = ApiState {
            access,
            host,
            timezone,
            store,
            clock,
            vitals,
            call_timeout,
            readiness,
            metrics,
            workers,
            refusals,
        };
        (Arc::new(api), Arc::new(ui))
    }
}
