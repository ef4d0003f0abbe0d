//! Reads the database's version and settings for diagnostics.

use super::postgres::PostgresStore;
use super::{OpenOptions, PostgresOptions, Store, StoreError};

/// The result of [`Store::examine`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DatabaseFacts {
    /// The database is PostgreSQL.
    Postgres(PostgresFacts),
    /// The database is SQLite.
    Sqlite(SqliteFacts),
}

/// The settings of a PostgreSQL server, as a daemon's session sees them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PostgresFacts {
    /// The version string, such as `15.6 (Debian 15.6-0+deb12u1)`.
    pub version: String,
    /// The numeric version, such as 150006.
    pub version_number: i32,
    /// Whether the server is a standby.
    pub is_standby: bool,
    /// Whether transactions are read-only by default.
    pub is_read_only: bool,
    /// The isolation level of the store's transactions.
    pub isolation: String,
    /// The value of `statement_timeout` in milliseconds; 0 if disabled.
    pub statement_timeout_ms: i64,
    /// The value of `synchronous_commit`.
    pub synchronous_commit: String,
    /// The connection limit, excluding connections reserved for superusers.
    pub max_connections: i64,
    /// The required privileges that the role lacks, such as `UPDATE on runs`. Missing tables are not listed.
    pub missing_rights: Vec<String>,
    /// Whether a connection keeps its session between transactions. `false` reveals a transaction-mode pooler. If a
    /// pooler is configured, the check is skipped and this is `true`.
    pub keeps_sessions: bool,
}

/// The settings of an SQLite database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqliteFacts {
    /// The library version, such as `3.46.0`.
    pub version: String,
    /// The value of `journal_mode`.
    pub journal_mode: String,
}

/// The state of cronlatch's objects in a PostgreSQL database. Unlike [`PostgresFacts`], it needs the schema.
#[derive(Debug)]
pub(crate) struct SchemaFacts {
    /// The sequences that would issue a value that is in use, among those that the role can read.
    pub sequences_behind: Vec<String>,
    /// How many fencing tokens a session reserves at a time.
    pub token_cache: i64,
    /// The roles that can read a table, other than its owner, this role and those of `config/postgresql-roles.sql`.
    pub other_readers: Vec<String>,
    /// `None` if the role may not read the server's statistics.
    pub activity: Option<ActivityFacts>,
}

/// What the server's statistics and other sessions show.
#[derive(Debug)]
pub(crate) struct ActivityFacts {
    /// Whether a commit has been waiting for a synchronous standby for some seconds.
    pub waits_for_standby: bool,
    /// Whether a history that is long enough to need statistics has none.
    pub lacks_statistics: bool,
    /// The oldest snapshot, if many runs have been recorded since it was taken.
    pub old_snapshot: Option<SnapshotHolder>,
}

/// What keeps vacuum from removing old row versions.
#[derive(Debug)]
pub(crate) enum SnapshotHolder {
    Session { pid: String, role: String, application: String },
    PreparedTransaction(String),
    ReplicationSlot(String),
}

/// Inspects a PostgreSQL database that has the current schema.
pub(crate) async fn examine_schema(
    options: &OpenOptions,
    postgres: &PostgresOptions,
) -> Result<SchemaFacts, StoreError> {
    PostgresStore::new(options, postgres)?.examine_schema().await
}

/// Database diagnostics.
impl Store {
    /// Reads the database's version and settings. Does not require the schema.
    pub async fn examine(&self) -> Result<DatabaseFacts, StoreError> {
        on_database!(self.examine())
    }
}
