//! Stores job output.

use uuid::Uuid;

use super::PostgresStore;
use super::sql::output as sql;
use crate::store::StoreError;
use crate::store::output::{Chunk, OutputWrite, bigint};

impl PostgresStore {
    pub async fn write_output(&self, writes: &[OutputWrite]) -> Result<(), StoreError> {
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
}

/// Collects one field of each item into an array parameter.
fn array<T, F>(items: &[T], field: impl Fn(&T) -> F) -> Vec<F> {
    items.iter().map(field).collect()
}
