//! Binds and sends the queries that are written once for both databases.

use sqlx::AssertSqlSafe;
use tokio_stream::StreamExt;

use super::{PostgresStore, Statement};
use crate::store::StoreError;
use crate::store::backend::{self, Access, Backend, Decoder, Dialect, List, Parameter};
use crate::store::rows::AnyRow;

impl Backend for PostgresStore {
    async fn fetch(&self, mut statement: backend::Statement<'_>) -> Result<Vec<AnyRow>, StoreError> {
        let (operation, access, entry) = (statement.operation, statement.access, statement.entry.take());
        let query = bound(statement, self.pooler);
        let rows = match access {
            _ if entry.is_some() => {
                self.fetch_and_record(operation, access, query, |rows| Ok(entry.filter(|_| !rows.is_empty()))).await
            }
            Access::Read | Access::Write => self.fetch_all(operation, query).await,
            Access::WriteAndNotify => self.fetch_and_notify(operation, query).await,
        };
        Ok(rows?.into_iter().map(AnyRow::Postgres).collect())
    }

    async fn stream<T: Send>(
        &self,
        statement: backend::Statement<'_>,
        decode: Decoder<T>,
    ) -> Result<Vec<T>, StoreError> {
        if self.pooler {
            return self.fetch(statement).await?.iter().map(decode).collect();
        }
        let operation = statement.operation;
        let query = bound(statement, self.pooler);
        let mut call = self.work.call(operation).await?;
        let decoded = call.run(|connection| async move {
            let (mut rows, mut decoded) = (query.fetch(connection), Vec::new());
            while let Some(row) = rows.next().await {
                decoded.push(decode(&AnyRow::Postgres(row?)));
            }
            Ok(decoded)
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

pub(super) fn bound(statement: backend::Statement<'_>, is_behind_pooler: bool) -> Statement<'static> {
    let query = sqlx::query(AssertSqlSafe(statement.sql.text(Dialect::Postgres)));
    statement.parameters.into_iter().fold(query.persistent(statement.is_prepared && !is_behind_pooler), bind)
}

fn bind(query: Statement<'static>, parameter: Parameter<'_>) -> Statement<'static> {
    match parameter {
        Parameter::Text(text) => query.bind(text.as_deref()),
        Parameter::Bigint(number) => query.bind(number),
        Parameter::Boolean(flag) => query.bind(flag),
        Parameter::Time(time) => query.bind(time),
        Parameter::Uuid(uuid) => query.bind(uuid),
        Parameter::List(list) => bind_array(query, list),
        Parameter::Table(columns) => columns.into_iter().map(|(_, list)| list).fold(query, bind_array),
    }
}

fn bind_array(query: Statement<'static>, list: List<'_>) -> Statement<'static> {
    match list {
        List::Texts(texts) => query.bind(texts),
        List::Bigints(numbers) => query.bind(numbers),
        List::Booleans(flags) => query.bind(flags),
        List::Times(times) => query.bind(times),
        List::Uuids(uuids) => query.bind(uuids),
    }
}
