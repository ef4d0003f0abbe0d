//! Opens the daemon's stores, and tests whether a new daemon could use the database.

use std::time::Duration;

use crate::cli::Failure;
use crate::cli::database::{CALL_TIMEOUT, IfMissing, open_options, postgres_options};
use crate::config::{Migrate, Settings};
use crate::daemon::JobSet;
use crate::store::{self, OpenOptions, PostgresOptions, Store, StoreError};

/// The daemon's store and, if HTTP is enabled, a second one so that requests cannot use up the connections that renewals
/// need.
pub(super) type Stores = (Store, Option<Store>);

/// The stores connect on first use.
pub(super) fn open_stores(settings: &Settings, job_set: &JobSet) -> Result<Stores, Failure> {
    // A renewal has to finish within the time that the job with the shortest heartbeat allows.
    let job_timeouts = job_set.jobs().map(|job| job.timing.call_timeout());
    let heartbeat_timeout = job_timeouts.fold(settings.lock.call_timeout(), Duration::min);
    let options = open_options(settings, CALL_TIMEOUT, heartbeat_timeout, IfMissing::Create)?;
    let options = OpenOptions { listens: true, ..options };
    let postgres = PostgresOptions { waits_to_connect: false, ..postgres_options(settings) };
    let Some(http) = &settings.http else { return Ok((store::open_with(&options, &postgres)?, None)) };
    let http_options = OpenOptions {
        max_connections: http.max_connections,
        listens: false,
        heartbeat_timeout: CALL_TIMEOUT,
        ..options.clone()
    };
    let (store, http_store) = store::open_pair(&options, &http_options, &postgres)?;
    Ok((store, Some(http_store)))
}

/// Does what a daemon does first. After a handover, a lasting failure of that would stop the running jobs.
pub(in crate::cli) async fn check_database(store: &Store, settings: &Settings) -> Result<(), StoreError> {
    if settings.database.migrate == Migrate::Auto {
        store.migrate().await?;
    }
    store.check_schema().await
}
