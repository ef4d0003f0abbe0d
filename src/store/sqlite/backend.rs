//! Binds and sends the queries that are written once for both databases.

use std::time::Duration;

use futures_util::{FutureExt, StreamExt};
use serde_json::Value;
use sqlx::AssertSqlSafe;

use super::encoding::{json, timestamp};
use super::{SqliteStore, Statement, decode};
use crate::store::backend::{self, Access, Backend, Column, Decoder, Dialect, List, Parameter};
use crate::store::rows::AnyRow;
use crate::store::{LockUse, StoreError, json_table};

/// Waking the caller for a row takes longer than reading it, so beyond this number it collects rows at intervals. The
/// simulator's clock stands still during a statement, so it cannot.
const FEW_ROWS: usize = if cfg!(test) { usize::MAX } else { 64 };

impl Backend for SqliteStore {
    async fn fetch(&self, statement: backend::Statement<'_>) -> Result<Vec<AnyRow>, StoreError> {
        let query = bound(statement.sql.text(Dialect::Sqlite), statement.parameters);
        if statement.access == Access::Read {
            return Ok(self.fetch_all(statement.operation, query).await?.into_iter().map(AnyRow::Sqlite).collect());
        }
        let mut transaction = self.begin(statement.operation).await?;
        let rows = transaction.all(query).await?;
        if let Some(entry) = statement.entry.filter(|_| !rows.is_empty()) {
            transaction.record(&entry).await?;
        }
        transaction.commit().await?;
        if statement.access == Access::WriteAndNotify {
            self.new_request.send();
        }
        Ok(rows.into_iter().map(AnyRow::Sqlite).collect())
    }

    async fn stream<T: Send>(
        &self,
        statement: backend::Statement<'_>,
        decode: Decoder<T>,
    ) -> Result<Vec<T>, StoreError> {
        let query = bound(statement.sql.text(Dialect::Sqlite), statement.parameters);
        let mut call = self.work.call(statement.operation).await?;
        let decoded = call.run(|connection| async move {
            let (mut rows, mut decoded) = (query.fetch(connection), Vec::new());
            loop {
                let next = if decoded.len() < FEW_ROWS { Some(rows.next().await) } else { rows.next().now_or_never() };
                match next {
                    Some(Some(row)) => decoded.push(decode(&AnyRow::Sqlite(row?))),
                    Some(None) => return Ok(decoded),
                    None => tokio::time::sleep(Duration::from_millis(1)).await,
                }
            }
        });
        match decoded.await {
            Ok(decoded) => {
                call.done();
                decoded.into_iter().collect()
            }
            Err(error) => Err(call.failed(error)),
        }
    }
}

impl SqliteStore {
    pub async fn stream_lock_uses(&self, statement: backend::Statement<'_>) -> Result<Vec<LockUse>, StoreError> {
        let query = bound(decode::pack_lock_uses(&statement.sql.text(Dialect::Sqlite)), statement.parameters);
        decode::lock_uses(&self.fetch_all(statement.operation, query).await?)
    }

    pub fn describe_full_disk(&self) -> Option<String> {
        super::disk::describe_if_full(self.work.options().get_filename())
    }
}

pub(super) fn bound(text: String, parameters: Vec<Parameter<'_>>) -> Statement<'static> {
    parameters.into_iter().fold(sqlx::query(AssertSqlSafe(text)), bind)
}

fn bind(query: Statement<'static>, parameter: Parameter<'_>) -> Statement<'static> {
    match parameter {
        Parameter::Text(text) => query.bind(text.map(String::from)),
        Parameter::Bigint(number) => query.bind(number),
        Parameter::Boolean(flag) => query.bind(flag),
        Parameter::Time(time) => query.bind(time.map(timestamp)),
        Parameter::Uuid(uuid) => query.bind(uuid.map(String::from)),
        Parameter::List(list) => query.bind(json(&values(list))),
        Parameter::Table(columns) => query.bind(json_table::encode(rows(columns))),
    }
}

fn values(list: List<'_>) -> Vec<Value> {
    match list {
        List::Texts(texts) => texts.into_iter().map(Value::from).collect(),
        List::Bigints(numbers) => numbers.into_iter().map(Value::from).collect(),
        List::Booleans(flags) => flags.into_iter().map(Value::from).collect(),
        List::Times(times) => times.into_iter().map(|time| timestamp(time).into()).collect(),
        List::Uuids(uuids) => uuids.into_iter().map(|uuid| uuid.to_string().into()).collect(),
    }
}

/// Turns columns into one object for each row.
fn rows(columns: Vec<Column<'_>>) -> impl Iterator<Item = Value> {
    let mut columns: Vec<_> = columns.into_iter().map(|(name, list)| (name, values(list))).collect();
    let count = columns.first().map_or(0, |(_, values)| values.len());
    (0..count).map(move |row| columns.iter_mut().map(|(name, values)| (*name, values[row].take())).collect())
}
