//! Implements [`StoredOutput`].

use async_trait::async_trait;
use uuid::Uuid;

use super::PostgresStore;
use super::sql::output as sql;
use crate::store::StoreError;
use crate::store::output::{
    Chunk, OutputState, OutputUsage, OutputWrite, StoredOutput, bigint, decode_oldest, decode_output, decode_usage,
};
use crate::store::rows::try_get;
use crate::trigger::RunId;

#[async_trait]
impl StoredOutput for PostgresStore {
    async fn write_output(&self, writes: &[OutputWrite]) -> Result<(), StoreError> {
        let chunks: Vec<(Uuid, &Chunk)> =
            writes.iter().flat_map(|write| write.chunks.iter().map(|chunk| (*write.run.as_uuid(), chunk))).collect();
        let query = self
            .query(sql::WRITE_OUTPUT)
            .bind(array(writes, |write| *write.run.as_uuid()))
            .bind(array(writes, |write| bigint(write.state.written)))
            .bind(array(writes, |write| write.state.is_complete))
            .bind(array(writes, |write| write.state.lacks_start))
            .bind(array(writes, |write| bigint(write.omit.start)))
            .bind(array(writes, |write| bigint(write.omit.end)))
            .bind(array(&chunks, |(run, _)| *run))
            .bind(array(&chunks, |(_, chunk)| chunk.first_byte_column()))
            .bind(array(&chunks, |(_, chunk)| bigint(chunk.end_byte)))
            .bind(array(&chunks, |(_, chunk)| chunk.data.clone()));
        self.fetch_all("store job output", query).await.map(drop)
    }

    async fn read_output(&self, run: RunId, from: u64) -> Result<Option<(OutputState, Vec<Chunk>)>, StoreError> {
        let query = self.unprepared_query(sql::READ_OUTPUT).bind(*run.as_uuid()).bind(bigint(from));
        decode_output(&self.fetch_all("read job output", query).await?, |row| try_get(row, "data"))
    }

    async fn oldest_outputs(&self) -> Result<(u64, Vec<OutputUsage>), StoreError> {
        decode_oldest(&self.fetch_all("prune job output", self.unprepared_query(sql::OLDEST_OUTPUTS)).await?)
    }

    async fn outputs_after(&self, after: Option<RunId>) -> Result<Vec<OutputUsage>, StoreError> {
        let query = self.unprepared_query(sql::OUTPUTS_AFTER).bind(after.map_or(Uuid::nil(), |run| *run.as_uuid()));
        self.fetch_map("prune job output", query, decode_usage).await
    }

    async fn delete_output(&self, runs: &[RunId]) -> Result<(), StoreError> {
        let query = self.query(sql::DELETE_OUTPUT).bind(array(runs, |run| *run.as_uuid()));
        self.fetch_all("prune job output", query).await.map(drop)
    }
}

/// Collects one field of each item into an array parameter.
fn array<T, F>(items: &[T], field: impl Fn(&T) -> F) -> Vec<F> {
    items.iter().map(field).collect()
}
