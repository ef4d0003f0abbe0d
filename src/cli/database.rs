//! Opens the configured database and gives commands blocking access to it.

use std::path::Path;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use super::failure::invalid_config;
use super::process::{block_on, current_thread_runtime};
use super::{Failure, internal_error, print_notice, timestamp};
use crate::config::{self, DatabaseUrl, Loaded, Settings};
use crate::job::Tz;
use crate::store::{self, Holder, Location, OpenOptions, PostgresOptions, Store, StoreError, sqlite_checkpoint};

/// The timeout of one database call.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// A store, the configuration that names it, and a runtime for blocking calls.
pub(super) struct Database {
    loaded: Loaded,
    store: Store,
    runtime: tokio::runtime::Runtime,
}

impl Database {
    /// Loads the configuration at `path` and opens its database. Fails if a SQLite file does not exist.
    pub(super) fn open(path: &Path) -> Result<Self, Failure> {
        Self::with_config(config::load(path))
    }

    /// Like [`Self::open`], for a configuration that is already loaded.
    pub(super) fn with_config(loaded: Loaded) -> Result<Self, Failure> {
        Self::open_with(loaded, IfMissing::Fail)
    }

    /// Like [`Self::open`], but creates a missing SQLite file.
    pub(super) fn open_or_create(path: &Path) -> Result<Self, Failure> {
        Self::open_with(config::load(path), IfMissing::Create)
    }

    fn open_with(loaded: Loaded, if_missing: IfMissing) -> Result<Self, Failure> {
        let store = open_store(require_settings(&loaded)?, CALL_TIMEOUT, if_missing)?;
        let runtime = current_thread_runtime().map_err(internal_error("cannot start the async runtime"))?;
        Ok(Self { loaded, store, runtime })
    }

    pub(super) fn config(&self) -> &Loaded {
        &self.loaded
    }

    /// Returns the time zone for time arguments that have no offset.
    pub(super) fn timezone(&self) -> Tz {
        self.loaded.settings.as_ref().map_or(Tz::UTC, |settings| settings.daemon.timezone)
    }

    /// Runs `query` to completion without checking the schema version.
    pub(super) fn query<T>(&self, query: impl AsyncFnOnce(&Store) -> Result<T, StoreError>) -> Result<T, Failure> {
        Ok(block_on(&self.runtime, query(&self.store))?)
    }

    /// Like [`Self::query`], for an operation that returns its own failures.
    pub(super) fn block_on<T>(&self, operation: impl AsyncFnOnce(&Store) -> Result<T, Failure>) -> Result<T, Failure> {
        block_on(&self.runtime, operation(&self.store))
    }

    /// Drops the runtime without waiting for blocking calls that are still running.
    pub(super) fn abandon(self) {
        self.runtime.shutdown_background();
    }

    /// Sleeps while the runtime keeps driving background tasks.
    pub(super) fn sleep(&self, duration: Duration) {
        block_on(&self.runtime, async { tokio::time::sleep(duration).await });
    }

    /// Checks that this binary supports the database's schema, then runs `query`.
    pub(super) fn query_checked<T>(
        &self,
        query: impl AsyncFnOnce(&Store) -> Result<T, StoreError>,
    ) -> Result<T, Failure> {
        self.query(async |store| {
            store.check_schema().await?;
            query(store).await
        })
    }
}

/// Opens the store with the default call timeout.
pub(super) fn open_store(
    settings: &Settings,
    heartbeat_timeout: Duration,
    if_missing: IfMissing,
) -> Result<Store, Failure> {
    let options = open_options(settings, CALL_TIMEOUT, heartbeat_timeout.min(CALL_TIMEOUT), if_missing)?;
    // Only a command that waits for a lock opens the connection for this.
    let options = OpenOptions { listens: true, ..options };
    if let (Location::Sqlite { path }, false) = (&options.location, options.create) {
        require_exists(path)?;
    }
    Ok(store::open_with(&options, &postgres_options(settings))?)
}

/// Leaves complete SQLite files behind. Call it just before the process exits.
pub(super) fn checkpoint_before_exit() {
    for path in sqlite_checkpoint::take_databases() {
        let result = match current_thread_runtime() {
            Ok(runtime) => block_on(&runtime, sqlite_checkpoint::run(&path)).map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        if let Err(error) = result {
            print_notice(&format!("{error}; nothing is lost, but copy {} only with its -wal file", path.display()));
        }
    }
}

/// Returns the settings even if some jobs are invalid, so that the database can still be inspected. From here on, times
/// are printed in their zone.
pub(super) fn require_settings(loaded: &Loaded) -> Result<&Settings, Failure> {
    display_in_configured_zone(loaded);
    loaded.settings.as_ref().ok_or_else(|| invalid_config(loaded))
}

/// Prints times in `[daemon] timezone`, unless `--utc` or `--json` has already chosen UTC.
pub(super) fn display_in_configured_zone(loaded: &Loaded) {
    if let Some(settings) = &loaded.settings {
        timestamp::set_display_zone(settings.daemon.timezone);
    }
}

/// What to do if the SQLite file does not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum IfMissing {
    Create,
    Fail,
}

fn require_exists(file: &Path) -> Result<(), Failure> {
    match std::fs::metadata(file) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Err(Failure::unavailable(format!(
            "the database {} does not exist; start the daemon, run `cronlatch migrate`, or correct `database.url`",
            file.display()
        ))),
        // The store reports any other error.
        _ => Ok(()),
    }
}

/// Converts the settings to store options, reading the password file if there is one.
pub(super) fn open_options(
    settings: &Settings,
    call_timeout: Duration,
    heartbeat_timeout: Duration,
    if_missing: IfMissing,
) -> Result<OpenOptions, Failure> {
    let database = &settings.database;
    let location = match &database.url {
        DatabaseUrl::Sqlite(path) => Location::Sqlite { path: path.clone() },
        DatabaseUrl::Postgres(url) => Location::Postgres {
            url: url.reveal().to_owned(),
            password: database.password_file.as_deref().map(read_password).transpose()?,
            pooler: database.pooler,
            direct_url: database.direct_url.as_ref().and_then(|url| match url {
                DatabaseUrl::Postgres(url) => Some(url.reveal().to_owned()),
                DatabaseUrl::Sqlite(_) => None,
            }),
        },
    };
    Ok(OpenOptions {
        location,
        create: if_missing == IfMissing::Create,
        max_connections: database.max_connections,
        listens: false,
        call_timeout,
        heartbeat_timeout,
        cluster: database.cluster.clone(),
        application: format!("cronlatch {}", settings.daemon.host),
    })
}

pub(super) fn postgres_options(settings: &Settings) -> PostgresOptions {
    let database = &settings.database;
    PostgresOptions {
        password_file: database.password_file.clone(),
        schema: database.url.schema().cloned(),
        waits_to_connect: true,
    }
}

/// Returns the database time at which `holder` was read.
pub(super) fn database_time(holder: &Holder) -> DateTime<Utc> {
    holder.acquired_at + TimeDelta::from_std(holder.held).unwrap_or_default()
}

fn read_password(path: &Path) -> Result<String, Failure> {
    config::read_password(path).map_err(|error| {
        let remedy = error.remedy(path);
        Failure::config(format!(
            "cannot use `database.password_file` {:?}: {error} {remedy}",
            path.display().to_string()
        ))
    })
}
