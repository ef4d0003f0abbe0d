//! The interface through which a plain query is written once for both databases.
//!
//! A *plain* query is one whose Rust code differs between the databases only in how it is bound and sent. A trait that
//! consists of such queries is implemented for every [`Backend`], next to its definition. [`Sql`] holds a statement for
//! both dialects, [`Parameter`] encodes its parameters, and [`rows`](super::rows) decodes its result:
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
use super::output::OutputWrite;
use super::rows::{self, Row};
use super::waits::Blocked;
use super::{Fleet, HostHeartbeat, LockUse, LostRun, StoreError};
use crate::clock::Expected;
use crate::fleet::HostName;
use crate::trigger::waiting::WaitFacts;

pub(super) type Decoder<R, T> = fn(&R) -> Result<T, StoreError>;

/// A database that can run plain queries. It also supplies the few steps of the shared traits that are not plain.
pub(super) trait Backend: Sized + Send + Sync {
    type Row: Row + Send;

    /// Runs a statement as one call and one transaction.
    fn fetch(&self, statement: Statement<'_>) -> impl Future<Output = Result<Vec<Self::Row>, StoreError>> + Send;

    /// Like [`Self::fetch`], for a read with a large result. A backend may decode each row as it arrives.
    fn stream<T: Send>(
        &self,
        statement: Statement<'_>,
        decode: Decoder<Self::Row, T>,
    ) -> impl Future<Output = Result<Vec<T>, StoreError>> + Send {
        async move { self.fetch(statement).await?.iter().map(decode).collect() }
    }

    /// Runs a read that selects the columns of [`LockUse`], of which there can be hundreds of thousands of rows.
    fn stream_lock_uses(
        &self,
        statement: Statement<'_>,
    ) -> impl Future<Output = Result<Vec<LockUse>, StoreError>> + Send {
        self.stream(statement, rows::lock_use)
    }

    /// Implements [`TimeZones::beat_with_tzdata`](super::TimeZones::beat_with_tzdata), which times its round trip.
    fn record_heartbeat(
        &self,
        beat: &HostHeartbeat,
        tzdata_version: Option<&str>,
    ) -> impl Future<Output = Result<Fleet, StoreError>> + Send;

    /// Implements [`StoredOutput::write_output`](super::output::StoredOutput::write_output).
    fn store_output(&self, writes: &[OutputWrite]) -> impl Future<Output = Result<(), StoreError>> + Send;

    /// Applies a job's earliest due [window](super::pause_windows), and returns the number of requests that it closed.
    fn apply_pause_window(&self, _job: &str) -> impl Future<Output = Result<u64, StoreError>> + Send {
        async { Ok(0) }
    }

    /// Marks the runs without a live lock as lost. See [`Runs::recover`](super::Runs::recover).
    fn mark_lost_runs(&self, _: Option<Expected>) -> impl Future<Output = Result<Vec<LostRun>, StoreError>> + Send {
        async { Ok(Vec::new()) }
    }

    /// Implements [`Waits::blocked`](super::waits::Waits::blocked), with the code that decides on claims.
    fn find_blocker(
        &self,
        _: &WaitFacts,
        _: Option<&HostName>,
    ) -> impl Future<Output = Result<Option<Blocked>, StoreError>> + Send {
        async { Ok(None) }
    }

    /// Implements [`HealthRecords::full_disk`](super::health::HealthRecords::full_disk).
    fn describe_full_disk(&self) -> Option<String> {
        None
    }

    /// Waits until the connection of a dropped [`Listener`](super::Listener) has closed.
    fn close_listener(&self) -> impl Future<Output = ()> + Send {
        async {}
    }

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

    pub async fn rows(self) -> Result<Vec<B::Row>, StoreError> {
        self.backend.fetch(self.statement).await
    }

    pub async fn execute(self) -> Result<(), StoreError> {
        self.rows().await.map(drop)
    }

    pub async fn has_row(self) -> Result<bool, StoreError> {
        Ok(!self.rows().await?.is_empty())
    }

    /// Decodes every row.
    pub async fn map<T>(self, decode: Decoder<B::Row, T>) -> Result<Vec<T>, StoreError> {
        self.rows().await?.iter().map(decode).collect()
    }

    /// Decodes the first row, if there is one.
    pub async fn optional<T>(self, decode: Decoder<B::Row, T>) -> Result<Option<T>, StoreError> {
        self.rows().await?.first().map(decode).transpose()
    }

    /// Decodes the first row, which must exist.
    pub async fn one<T>(self, decode: Decoder<B::Row, T>) -> Result<T, StoreError> {
        self.optional(decode).await?.ok_or_else(rows::missing)
    }

    /// See [`Backend::stream`].
    pub async fn stream<T: Send>(self, decode: Decoder<B::Row, T>) -> Result<Vec<T>, StoreError> {
        self.backend.stream(self.statement, decode).await
    }

    /// See [`Backend::stream_lock_uses`].
    pub async fn stream_lock_uses(self) -> Result<Vec<LockUse>, StoreError> {
        self.backend.stream_lock_uses(self.statement).await
    }
}
