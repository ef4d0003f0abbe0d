use std::time::Duration;

use crate::fleet::ClusterName;

/// Why the store gave no answer. An expected answer is never an error: see the outcome enums.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The database broke off. What was asked may have been done.
    #[error("cannot {operation}: lost the database connection: {}", said(source))]
    Unavailable {
        /// What was asked.
        operation: &'static str,
        /// What the driver said.
        source: Box<sqlx::Error>,
    },
    /// No connection could be made: what was asked never left this host.
    #[error("cannot {operation}: the database is unreachable: {}", said(source))]
    NotSent {
        /// What was asked.
        operation: &'static str,
        /// What the driver said.
        source: Box<sqlx::Error>,
    },
    /// No answer in time, the wait for a connection included. What was asked may have been done.
    #[error("cannot {operation}: the database did not respond within {} ms", after.as_millis())]
    TimedOut {
        /// What was asked.
        operation: &'static str,
        /// How long was waited.
        after: Duration,
    },
    /// Somebody else holds a row or the file locked, or all connections are in use. Nothing was done.
    #[error("cannot {operation}: the database is busy: {}", said(source))]
    Busy {
        /// What was asked.
        operation: &'static str,
        /// What the driver said.
        source: Box<sqlx::Error>,
    },
    /// The database answers, but takes no writes: a replica, a full or read-only disk.
    #[error("cannot {operation}: the database is not accepting writes: {}", said(source))]
    ReadOnly {
        /// What was asked.
        operation: &'static str,
        /// What the driver said.
        source: Box<sqlx::Error>,
    },
    /// The database refused the statement: a missing right, a wrong password, a foreign schema.
    #[error("cannot {operation}: the database refused the request: {}", said(source))]
    Refused {
        /// What was asked.
        operation: &'static str,
        /// What the driver said.
        source: Box<sqlx::Error>,
    },
    /// The tables are not there, or not those of this version.
    #[error(transparent)]
    Schema(#[from] SchemaError),
    /// A row holds what no version of cronlatch writes.
    #[error("cannot {operation}: invalid data in the database: {what}")]
    Malformed {
        /// What was asked.
        operation: &'static str,
        /// What is wrong.
        what: String,
    },
    /// The place of the database can't serve.
    #[error("{0}")]
    Unusable(String),
}

/// Why the schema can't be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SchemaError {
    /// No tables at all.
    #[error("the database has no cronlatch schema; run `cronlatch migrate`")]
    Missing,
    /// Tables of an earlier version.
    #[error(
        "the database has schema version {found}, but this binary requires version {needed}; run `cronlatch migrate`"
    )]
    Older {
        /// What is there.
        found: i64,
        /// What this binary needs.
        needed: i64,
    },
    /// Tables that only later versions can read.
    #[error(
        "the database has schema version {found}, which requires a binary that supports version {min_reader} or later, \
         but this binary supports version {known}; upgrade cronlatch on this host"
    )]
    Newer {
        /// What is there.
        found: i64,
        /// The oldest binary's version that may use it.
        min_reader: i64,
        /// What this binary knows.
        known: i64,
    },
    /// Tables of other hosts than those that this one is to be with.
    #[error(
        "the database belongs to cluster {found:?}, but `database.cluster` is \"{wanted}\"; point `database.url` at \
         the database of \"{wanted}\", or set `cluster = {found:?}` in [database] if this host belongs to that cluster"
    )]
    OtherCluster {
        /// Whose they are.
        found: String,
        /// Whose they have to be.
        wanted: ClusterName,
    },
}

/// What a driver's error says, without the line of PostgreSQL's source that said it.
fn said(error: &sqlx::Error) -> String {
    match error {
        // untranslatable_character
        sqlx::Error::Database(database) if database.code().as_deref() == Some("22P05") => {
            format!("{}; remove the character from the name or text, or use a UTF8 database", database.message())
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
    /// Whether trying again may help without anybody changing anything. Everything that a
    /// database does by itself is weather, a missing right included: rights come back, too.
    pub fn is_transient(&self) -> bool {
        let is_final = matches!(
            self,
            Self::Schema(SchemaError::Newer { .. } | SchemaError::OtherCluster { .. })
                | Self::Malformed { .. }
                | Self::Unusable(_)
        );
        !is_final
    }

    /// Whether what was asked may have been done all the same.
    pub fn is_unknown(&self) -> bool {
        matches!(self, Self::Unavailable { .. } | Self::TimedOut { .. })
    }
}
