//! Implements [`Backend`]: binds and sends the queries that are written once for both databases.

use sqlx::AssertSqlSafe;
use sqlx::postgres::PgRow;
use tokio_stream::StreamExt;

use super::jobs::closed;
use super::{PostgresStore, Statement, sql};
use crate::clock::Expected;
use crate::fleet::HostName;
use crate::store::LostRun;
use crate::store::backend::{self, Access, Backend, Decoder, Dialect, List, Parameter};
use crate::store::output::OutputWrite;
use crate::store::waits::Blocked;
use crate::store::{Fleet, HostHeartbeat, StoreError};
use crate::trigger::waiting::WaitFacts;

impl Backend for PostgresStore {
    type Row = PgRow;

    async fn fetch(&self, mut statement: backend::Statement<'_>) -> Result<Vec<PgRow>, StoreError> {
        let (operation, access, entry) = (statement.operation, statement.access, statement.entry.take());
        let query = bound(statement, self.pooler);
        match access {
            _ if entry.is_some() => {
                self.fetch_and_record(operation, access, query, |rows| Ok(entry.filter(|_| !rows.is_empty()))).await
            }
            Access::Read | Access::Write => self.fetch_all(operation, query).await,
            Access::WriteAndNotify => self.fetch_and_notify(operation, query).await,
        }
    }

    async fn stream<T: Send>(
        &self,
        statement: backend::Statement<'_>,
        decode: Decoder<PgRow, T>,
    ) -> Result<Vec<T>, StoreError> {
        let (operation, query) = (statement.operation, bound(statement, self.pooler));
        if self.pooler {
            return self.fetch_map(operation, query, decode).await;
        }
        let mut call = self.work.call(operation).await?;
        let decoded = call.run(|connection| async move {
            let (mut rows, mut decoded) = (query.fetch(connection), Vec::new());
            while let Some(row) = rows.next().await {
                decoded.push(decode(&row?));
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

    async fn record_heartbeat(&self, beat: &HostHeartbeat, tzdata_version: Option<&str>) -> Result<Fleet, StoreError> {
        self.send_heartbeat(beat, tzdata_version).await
    }

    async fn store_output(&self, writes: &[OutputWrite]) -> Result<(), StoreError> {
        self.send_output(writes).await
    }

    async fn mark_lost_runs(&self, expected_now: Option<Expected>) -> Result<Vec<LostRun>, StoreError> {
        self.lose_runs(expected_now).await
    }

    async fn find_blocker(&self, run: &WaitFacts, host: Option<&HostName>) -> Result<Option<Blocked>, StoreError> {
        self.ask_for_turn(run, host.map_or("", HostName::as_str)).await
    }

    async fn apply_pause_window(&self, job: &str) -> Result<u64, StoreError> {
        closed(&self.fetch_one("apply a pause", self.query(sql::APPLY_PAUSE_WINDOW).bind(job)).await?)
    }

    async fn close_listener(&self) {
        self.close_listener_pool().await;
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
