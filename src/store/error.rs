//! The errors of store operations.

use std::io::ErrorKind;
use std::time::Duration;

use sqlx::error::DatabaseError;

use crate::fleet::ClusterName;

/// The kind of the I/O error for a server whose commits have stalled.
pub(super) const STALLED: ErrorKind = ErrorKind::ResourceBusy;

/// The kind of the I/O error for SQLite files that were deleted or replaced while they were open.
pub(super) const REPLACED: ErrorKind = ErrorKind::StaleNetworkFileHandle;

/// The failure of a store operation. Expected outcomes, such as a held lock, are enum results instead.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The connection failed during the call. The operation may have committed.
    #[error("cannot {operation}: lost the database connection: {}", driver_message(source))]
    Unavailable {
        /// The attempted operation.
        operation: &'static str,
        /// The driver's error.
        source: Box<sqlx::Error>,
    },
    /// No connection could be opened, so nothing was sent.
    #[error("cannot {operation}: the database is unreachable: {}", driver_message(source))]
    NotSent {
        /// The attempted operation.
        operation: &'static str,
        /// The driver's error.
        source: Box<sqlx::Error>,
    },
    /// The database did not respond in time. The operation may have committed.
    #[error("cannot {operation}: the database did not respond within {} ms", after.as_millis())]
    TimedOut {
        /// The attempted operation.
        operation: &'static str,
        /// The timeout, which includes the wait for a connection.
        after: Duration,
    },
    /// Another transaction has locked a row or the file, or all connections are in use. Nothing was written.
    #[error("cannot {operation}: the database is busy: {}", driver_message(source))]
    Busy {
        /// The attempted operation.
        operation: &'static str,
        /// The driver's error.
        source: Box<sqlx::Error>,
    },
    /// The database does not accept writes: it is a replica, or its disk is full or read-only.
    #[error("cannot {operation}: the database is not accepting writes: {}", driver_message(source))]
    ReadOnly {
        /// The attempted operation.
        operation: &'static str,
        /// The driver's error.
        source: Box<sqlx::Error>,
    },
    /// The database rejected the request, for example because of a missing privilege or a wrong password.
    #[error("cannot {operation}: the database refused the request: {}", driver_message(source))]
    Refused {
        /// The attempted operation.
        operation: &'static str,
        /// The driver's error.
        source: Box<sqlx::Error>,
    },
    /// The schema is missing or incompatible.
    #[error(transparent)]
    Schema(#[from] SchemaError),
    /// A row contains data that no version of cronlatch writes.
    #[error("cannot {operation}: invalid data in the database: {what}")]
    Malformed {
        /// The attempted operation.
        operation: &'static str,
        /// A description of the invalid data.
        what: String,
    },
    /// The configured database location can never work.
    #[error("{0}")]
    Unusable(String),
}

impl StoreError {
    /// Whether the database is read-only, its disk is full, its commits have stalled, or its files were replaced.
    pub(crate) fn is_write_refusal(&self) -> bool {
        let (Self::Unavailable { source, .. } | Self::NotSent { source, .. }) = self else {
            return matches!(self, Self::ReadOnly { .. });
        };
        matches!(&**source, sqlx::Error::Io(error) if [ErrorKind::StorageFull, STALLED, REPLACED].contains(&error.kind()))
    }

    /// Whether the request contained a character that the database's encoding lacks.
    pub(crate) fn is_untranslatable(&self) -> bool {
        let Self::Refused { source, .. } = self else { return false };
        source.as_database_error().is_some_and(|error| error.code().as_deref() == Some("22P05"))
    }
}

/// The reason why this binary cannot use the database's schema.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SchemaError {
    /// The database has no cronlatch schema.
    #[error("the database has no cronlatch schema; run `cronlatch migrate`")]
    Missing,
    /// The schema needs to be migrated.
    #[error(
        "the database has schema version {found}, but this binary requires version {needed}; back up the database and \
         run `cronlatch migrate`"
    )]
    Older {
        /// The database's schema version.
        found: i64,
        /// The version that this binary requires.
        needed: i64,
    },
    /// The schema needs a migration that the daemons which may still use it could not follow.
    #[error(
        "the database has schema version {found}, and an earlier release may still be running on {}. It cannot share \
         the database with this one: {UPGRADE_STEPS}",
        hosts.join(", ")
    )]
    OlderDaemons {
        /// The database's schema version.
        found: i64,
        /// The hosts of those daemons.
        hosts: Vec<String>,
    },
    /// The schema requires a newer binary.
    #[error(
        "the database has schema version {found}, which requires a binary that supports version {min_reader} or later, \
         but this binary supports version {known}; upgrade cronlatch on this host"
    )]
    Newer {
        /// The database's schema version.
        found: i64,
        /// The lowest schema version that a binary must support to use the database.
        min_reader: i64,
        /// The version that this binary supports.
        known: i64,
    },
    /// The database belongs to a different cluster.
    #[error(
        "the database belongs to cluster {found:?}, but `database.cluster` is \"{wanted}\"; point `database.url` at \
         the database of \"{wanted}\", or set `cluster = {found:?}` in [database] if this host belongs to that cluster"
    )]
    OtherCluster {
        /// The cluster name in the database.
        found: String,
        /// The configured cluster name.
        wanted: ClusterName,
    },
}

/// How to get to a release that cannot share a database with the previous one.
pub(crate) const UPGRADE_STEPS: &str = "drain all hosts with the old program, stop their daemons, back up the database, \
    install the new release everywhere, run `cronlatch migrate`, and then start and undrain all hosts";

pub(super) const POOLER_ADVICE: &str = "behind a connection pooler, even in session mode, set `pooler = true` in [database], and \
                             set `direct_url` to a URL that bypasses it";

/// Recognizes PgBouncer's refusal of the session settings, and a prepared statement that is missing or duplicated
/// because the session changed.
fn reveals_pooler(error: &dyn DatabaseError) -> bool {
    error.message().contains("unsupported startup parameter")
        || matches!(error.code().as_deref(), Some("26000" | "42P05"))
}

/// Formats a driver error for users, without the line number in PostgreSQL's source that sqlx appends.
pub(super) fn driver_message(error: &sqlx::Error) -> String {
    match error {
        // untranslatable_character
        sqlx::Error::Database(database) if database.code().as_deref() == Some("22P05") => {
            format!("{}; remove the character from the name or text, or use a UTF8 database", database.message())
        }
        // insufficient_privilege
        sqlx::Error::Database(database)
            if database.code().as_deref() == Some("42501") && database.message().contains("fencing_tokens") =>
        {
            format!("{}; a daemon's role needs `GRANT USAGE ON SEQUENCE fencing_tokens`", database.message())
        }
        // An error that combines those of several servers already has the advice.
        sqlx::Error::Database(database)
            if reveals_pooler(&**database) && !database.message().contains(POOLER_ADVICE) =>
        {
            format!("{}; {POOLER_ADVICE}", database.message())
        }
        sqlx::Error::Database(database) => database.message().to_owned(),
        sqlx::Error::Tls(cause) => format!("TLS: {cause}"),
        // The driver's own texts for these two repeat the variant's, or mention a pool that users do not configure.
        sqlx::Error::Io(cause) => cause.to_string(),
        sqlx::Error::PoolTimedOut => "timed out waiting for a connection".to_owned(),
        _ => error.to_string(),
    }
}

impl StoreError {
    /// Whether the message advises setting `pooler = true`.
    pub(crate) fn suggests_pooler(&self) -> bool {
        let source = std::error::Error::source(self).and_then(|source| source.downcast_ref::<Box<sqlx::Error>>());
        source.and_then(|source| source.as_database_error()).is_some_and(reveals_pooler)
    }

    pub(crate) fn is_tls_failure(&self) -> bool {
        matches!(self, Self::NotSent { source, .. } if matches!(**source, sqlx::Error::Tls(_)))
    }

    /// Returns whether a retry can succeed without a change on this host. This includes refusals, because an
    /// administrator can restore a missing privilege.
    pub fn is_transient(&self) -> bool {
        let is_final = matches!(
            self,
            Self::Schema(SchemaError::Newer { .. } | SchemaError::OtherCluster { .. })
                | Self::Malformed { .. }
                | Self::Unusable(_)
        );
        !is_final
    }

    /// Returns whether the operation may have committed despite the error.
    pub fn may_have_committed(&self) -> bool {
        matches!(self, Self::Unavailable { .. } | Self::TimedOut { .. })
    }

    /// Returns a [`Self::Busy`] for the tests of other layers, which do not know the driver's errors.
    #[cfg(test)]
    pub(crate) fn busy() -> Self {
        Self::Busy { operation: "test", source: Box::new(sqlx::Error::PoolTimedOut) }
    }
}
