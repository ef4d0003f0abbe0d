//! The interface through which a plain query is written once for both databases.
//!
//! A *plain* query is one whose Rust code differs between the databases only in how it is bound and sent. Such a query
//! is a method of [`Store`] in the file of its subject. [`Sql`] holds a statement for
//! both dialects, [`Parameter`] encodes its parameters, and [`rows`] decodes its result:
//!
//! ```text
//! const DRAINS_AT: Sql = Sql::Same("SELECT ... FROM host_drains WHERE drained_from <= $1");
//!
//! self.read("list drained hosts", DRAINS_AT).bind(at).map(rows::host_drain).await
//! ```
//!
//! Claims, locks, queues, recovery and restores do not use this interface. They are stored functions on PostgreSQL and
//! transactions with decisions between their statements on SQLite.

mod parameter;
mod sql;

pub(super) use self::parameter::{Column, List, Parameter};
pub(super) use self::sql::{Dialect, Sql};
use super::activity::NewEntry;
use super::rows::{self, AnyRow};
use super::{Database, LockUse, Store, StoreError};

pub(super) type Decoder<T> = fn(&AnyRow) -> Result<T, StoreError>;

/// Runs plain queries: a [`Store`], or one of the two databases in a step that both have in common.
pub(super) trait Backend: Sized + Send + Sync {
    /// Runs a statement as one call and one transaction.
    fn fetch(&self, statement: Statement<'_>) -> impl Future<Output = Result<Vec<AnyRow>, StoreError>> + Send;

    /// Like [`Self::fetch`], for a read with a large result. Each row is decoded as it arrives.
    fn stream<T: Send>(
        &self,
        statement: Statement<'_>,
        decode: Decoder<T>,
    ) -> impl Future<Output = Result<Vec<T>, StoreError>> + Send;

    /// Starts a query that only reads. `operation` names it in errors.
    fn read(&self, operation: &'static str, sql: Sql) -> Query<'_, Self> {
        Query::new(self, operation, sql, Access::Read)
    }

    /// Starts a query that writes. On SQLite, it passes the write gate and may consist of several statements.
    fn write(&self, operation: &'static str, sql: Sql) -> Query<'_, Self> {
        Query::new(self, operation, sql, Access::Write)
    }

    /// Like [`Self::write`], for a change that daemons should see before their next poll.
    fn write_and_notify(&self, operation: &'static str, sql: Sql) -> Query<'_, Self> {
        Query::new(self, operation, sql, Access::WriteAndNotify)
    }
}

impl Backend for Store {
    async fn fetch(&self, statement: Statement<'_>) -> Result<Vec<AnyRow>, StoreError> {
        on_database!(self.fetch(statement))
    }

    async fn stream<T: Send>(&self, statement: Statement<'_>, decode: Decoder<T>) -> Result<Vec<T>, StoreError> {
        on_database!(self.stream(statement, decode))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Read,
    Write,
    WriteAndNotify,
}

/// What a backend needs to run a query.
pub(super) struct Statement<'a> {
    pub operation: &'static str,
    pub sql: Sql,
    pub parameters: Vec<Parameter<'a>>,
    pub access: Access,
    /// See [`Query::unprepared`].
    pub is_prepared: bool,
    /// See [`Query::recorded_as`].
    pub entry: Option<NewEntry>,
}

/// A query that is being built. Every asynchronous method sends it.
#[must_use]
pub(super) struct Query<'a, B> {
    backend: &'a B,
    statement: Statement<'a>,
}

impl<'a, B: Backend> Query<'a, B> {
    fn new(backend: &'a B, operation: &'static str, sql: Sql, access: Access) -> Self {
        let statement = Statement { operation, sql, parameters: Vec::new(), access, is_prepared: true, entry: None };
        Self { backend, statement }
    }

    /// Sets the next parameter, starting with `$1`.
    pub fn bind(mut self, parameter: impl Into<Parameter<'a>>) -> Self {
        self.statement.parameters.push(parameter.into());
        self
    }

    /// Makes PostgreSQL plan the statement for its parameters on every execution. A prepared statement soon gets a
    /// generic plan, which underestimates a job's history and reads all of it in order to sort it.
    pub fn unprepared(mut self) -> Self {
        self.statement.is_prepared = false;
        self
    }

    /// Adds `entry` to the activity log in the same transaction, if the statement returns a row.
    pub fn recorded_as(mut self, entry: impl Into<Option<NewEntry>>) -> Self {
        self.statement.entry = entry.into();
        self
    }

    pub async fn rows(self) -> Result<Vec<AnyRow>, StoreError> {
        self.backend.fetch(self.statement).await
    }

    pub async fn execute(self) -> Result<(), StoreError> {
        self.rows().await.map(drop)
    }

    pub async fn has_row(self) -> Result<bool, StoreError> {
        Ok(!self.rows().await?.is_empty())
    }

    /// Decodes every row.
    pub async fn map<T>(self, decode: Decoder<T>) -> Result<Vec<T>, StoreError> {
        self.rows().await?.iter().map(decode).collect()
    }

    /// Decodes the first row, if there is one.
    pub async fn optional<T>(self, decode: Decoder<T>) -> Result<Option<T>, StoreError> {
        self.rows().await?.first().map(decode).transpose()
    }

    /// Decodes the first row, which must exist.
    pub async fn one<T>(self, decode: Decoder<T>) -> Result<T, StoreError> {
        self.optional(decode).await?.ok_or_else(rows::missing)
    }

    /// See [`Backend::stream`].
    pub async fn stream<T: Send>(self, decode: Decoder<T>) -> Result<Vec<T>, StoreError> {
        self.backend.stream(self.statement, decode).await
    }
}

impl Query<'_, Store> {
    /// Runs a read that selects the columns of [`LockUse`], of which there can be hundreds of thousands of rows.
    pub async fn stream_lock_uses(self) -> Result<Vec<LockUse>, StoreError> {
        match &self.backend.0 {
            Database::Postgres(_) => self.stream(rows::lock_use).await,
            Database::Sqlite(db) => db.stream_lock_uses(self.statement).await,
        }
    }
}
