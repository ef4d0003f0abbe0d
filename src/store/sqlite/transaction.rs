//! Write transactions, which pass the gate and take the write lock before they read anything.

use chrono::{DateTime, Utc};
use sqlx::sqlite::{SqliteConnection, SqliteRow};

use super::backend::bound;
use super::gate::WritePermit;
use super::{SqliteStore, Statement, execute, sql};
use crate::clock::BootInstant;
use crate::store::StoreError;
use crate::store::activity::NewEntry;
use crate::store::backend::Dialect;
use crate::store::pool::Call;
use crate::store::rows::Row;

/// A transaction that holds the write lock from its start. Dropping it before [`Transaction::commit`] closes the
/// connection and rolls back.
pub(super) struct Transaction {
    call: Call<SqliteConnection>,
    /// Precedes every reading of the database clock in this transaction, except those in its first statement.
    pub(super) sent: BootInstant,
    /// Precedes the first statement.
    pub(super) begun_at: BootInstant,
    _permit: WritePermit,
}

impl SqliteStore {
    pub(super) async fn begin(&self, operation: &'static str) -> Result<Transaction, StoreError> {
        let call = self.work.call(operation).await?;
        Ok(self.begin_with(operation, call, sqlx::query(sql::BEGIN)).await?.0)
    }

    /// Runs one statement in its own transaction. Returns whether it produced a row.
    pub(super) async fn write_one(&self, operation: &'static str, query: Statement<'_>) -> Result<bool, StoreError> {
        let mut transaction = self.begin(operation).await?;
        let has_row = !transaction.all(query).await?.is_empty();
        transaction.commit_and_return(has_row).await
    }

    /// Begins a transaction with `first` and returns its rows. `first` must start with `BEGIN IMMEDIATE` or be a
    /// complete transaction. Combining statements saves a round trip to the driver's thread, during which all other
    /// writers wait.
    pub(super) async fn begin_with(
        &self,
        operation: &'static str,
        call: Call<SqliteConnection>,
        first: Statement<'_>,
    ) -> Result<(Transaction, Vec<SqliteRow>), StoreError> {
        let (call, permit) = self.pass_gate(operation, call).await?;
        Transaction::begin(call, permit, first).await
    }

    /// Waits for permission to write, until the call's deadline. Cancel safe.
    pub(super) async fn pass_gate(
        &self,
        operation: &'static str,
        call: Call<SqliteConnection>,
    ) -> Result<(Call<SqliteConnection>, WritePermit), StoreError> {
        let permit = self.gate.acquire(operation, call.deadline()).await?;
        Ok((call, permit))
    }
}

impl Transaction {
    /// See [`SqliteStore::begin_with`].
    pub(super) async fn begin(
        mut call: Call<SqliteConnection>,
        permit: WritePermit,
        first: Statement<'_>,
    ) -> Result<(Self, Vec<SqliteRow>), StoreError> {
        let begun_at = BootInstant::now();
        match call.run(|connection| first.fetch_all(connection)).await {
            // `sent` is read after the write lock is obtained, and before any later statement reads the clock.
            Ok(rows) => Ok((Self { call, sent: BootInstant::now(), begun_at, _permit: permit }, rows)),
            // The transaction may have begun before the failure. Dropping the call closes the connection and rolls it
            // back.
            Err(error @ StoreError::Busy { .. }) => Err(error),
            Err(error) => Err(call.failed(error)),
        }
    }

    pub(super) async fn all(&mut self, query: Statement<'_>) -> Result<Vec<SqliteRow>, StoreError> {
        self.call.run(|connection| query.fetch_all(connection)).await
    }

    pub(super) async fn optional(&mut self, query: Statement<'_>) -> Result<Option<SqliteRow>, StoreError> {
        self.call.run(|connection| query.fetch_optional(connection)).await
    }

    pub(super) async fn one(&mut self, query: Statement<'_>) -> Result<SqliteRow, StoreError> {
        self.call.run(|connection| query.fetch_one(connection)).await
    }

    /// Adds an entry to the activity log.
    pub(super) async fn record(&mut self, entry: &NewEntry) -> Result<(), StoreError> {
        let insert = entry.insert();
        self.all(bound(insert.sql.text(Dialect::Sqlite), insert.parameters)).await.map(drop)
    }

    /// Ends a transaction that its first statement has already committed.
    pub(super) fn committed(self) {
        self.call.done();
    }

    pub(super) async fn commit(mut self) -> Result<(), StoreError> {
        execute(&mut self.call, sql::COMMIT).await?;
        self.call.done();
        Ok(())
    }

    pub(super) async fn commit_and_return<T>(self, value: T) -> Result<T, StoreError> {
        self.commit().await.map(|()| value)
    }

    /// Runs a statement that ends with `COMMIT` and returns its rows.
    pub(super) async fn commit_with(mut self, query: Statement<'_>) -> Result<Vec<SqliteRow>, StoreError> {
        let rows = self.all(query).await?;
        self.call.done();
        Ok(rows)
    }

    pub(super) async fn now(&mut self) -> Result<DateTime<Utc>, StoreError> {
        self.one(sqlx::query(sql::NOW)).await?.time("now")
    }
}
