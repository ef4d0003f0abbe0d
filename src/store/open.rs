//! Opens a store for a database location.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::postgres::PostgresStore;
use super::sqlite::SqliteStore;
use super::{Database, Store, StoreError};
use crate::config::SchemaName;
use crate::fleet::ClusterName;

/// The location of the database.
#[derive(Clone)]
pub enum Location {
    /// A PostgreSQL database, version 13 or later.
    Postgres {
        /// The connection URL. It may contain a password and must not be displayed.
        url: String,
        /// The password, if it is not in the URL, `PGPASSWORD` or `~/.pgpass`.
        password: Option<String>,
        /// Whether `url` points to a transaction-mode pooler. If so, named prepared statements and the startup options
        /// that poolers reject are not used.
        pooler: bool,
        /// A URL that bypasses the pooler, used for migrations.
        direct_url: Option<String>,
    },
    /// An SQLite database on a local file system.
    Sqlite {
        /// The path of the database file.
        path: PathBuf,
    },
}

impl fmt::Debug for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Postgres { pooler, .. } => f.debug_struct("Postgres").field("pooler", pooler).finish_non_exhaustive(),
            Self::Sqlite { path } => f.debug_struct("Sqlite").field("path", path).finish(),
        }
    }
}

/// The settings for [`open`].
#[derive(Clone, Debug)]
pub struct OpenOptions {
    /// The location of the database.
    pub location: Location,
    /// Whether to create a missing SQLite file.
    pub create: bool,
    /// The maximum number of connections, including the one reserved for renewals. At least 2.
    pub max_connections: u32,
    /// Whether to reserve a connection for `LISTEN`. Takes effect only if `max_connections` is at least 4.
    pub listens: bool,
    /// The timeout of a call, including the wait for a connection.
    pub call_timeout: Duration,
    /// The default timeout on the renewal connection. At most a third of the shortest heartbeat interval.
    pub heartbeat_timeout: Duration,
    /// The cluster that the database must belong to. `None` accepts any.
    pub cluster: Option<ClusterName>,
    /// The client name that PostgreSQL shows as `application_name`.
    pub application: String,
}

/// Further settings for PostgreSQL.
#[derive(Clone, Debug, Default)]
pub(crate) struct PostgresOptions {
    /// The file that the location's password was read from. It is read again for each connection.
    pub(crate) password_file: Option<PathBuf>,
    /// The schema that holds the tables. Behind a pooler, this requires a direct URL.
    pub(crate) schema: Option<SchemaName>,
    /// Whether the first call waits longer than others for its connection, because the caller does not try again.
    pub(crate) waits_to_connect: bool,
}

/// Creates a store. It connects on first use, so that a process can start while the database is unreachable.
///
/// # Errors
/// Returns [`StoreError::Unusable`] if the location can never work, such as an invalid URL or a file on a network file
/// system.
pub fn open(options: &OpenOptions) -> Result<Store, StoreError> {
    open_with(options, &PostgresOptions::default())
}

pub(crate) fn open_with(options: &OpenOptions, postgres: &PostgresOptions) -> Result<Store, StoreError> {
    Ok(match &options.location {
        Location::Postgres { .. } => PostgresStore::new(options, postgres)?.into(),
        Location::Sqlite { path } => SqliteStore::new(path, options)?.into(),
    })
}

/// Creates two stores for `first.location` with separate connections, so that load on the second cannot starve the
/// first. On SQLite their writes share one first-come, first-served queue. Fails like [`open`].
pub(crate) fn open_pair(
    first: &OpenOptions,
    second: &OpenOptions,
    postgres: &PostgresOptions,
) -> Result<(Store, Store), StoreError> {
    Ok(match &first.location {
        Location::Postgres { .. } => {
            let second = OpenOptions { location: first.location.clone(), ..second.clone() };
            (PostgresStore::new(first, postgres)?.into(), PostgresStore::new(&second, postgres)?.into())
        }
        Location::Sqlite { path } => {
            let store = SqliteStore::new(path, first)?;
            let second = store.sharing_write_queue(path, second);
            (store.into(), second.into())
        }
    })
}

impl From<PostgresStore> for Store {
    fn from(store: PostgresStore) -> Self {
        Self(Database::Postgres(Arc::new(store)))
    }
}

impl From<SqliteStore> for Store {
    fn from(store: SqliteStore) -> Self {
        Self(Database::Sqlite(Arc::new(store)))
    }
}
