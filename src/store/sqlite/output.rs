//! Implements [`StoredOutput`].

use async_trait::async_trait;

use super::SqliteStore;
use super::encoding::json;
use super::sql::output as sql;
use crate::store::StoreError;
use crate::store::output::{
    Chunk, OutputState, OutputUsage, OutputWrite, StoredOutput, bigint, decode_oldest, decode_output, decode_usage,
};
use crate::store::rows::try_get;
use crate::trigger::RunId;

#[async_trait]
impl StoredOutput for SqliteStore {
    async fn write_output(&self, writes: &[OutputWrite]) -> Result<(), StoreError> {
        let mut transaction = self.begin("store job output").await?;
        for OutputWrite { run, state, omit, chunks } in writes {
            let of_run = |sql: &'static str| sqlx::query(sql).bind(run.to_string());
            let update = of_run(sql::WRITE_OUTPUT).bind(bigint(state.written));
            // A write that timed out can arrive after its successor.
            if transaction.all(update.bind(state.is_complete).bind(state.lacks_start)).await?.is_empty() {
                continue;
            }
            if !omit.is_empty() {
                transaction.all(of_run(sql::OMIT_CHUNKS).bind(bigint(omit.start)).bind(bigint(omit.end))).await?;
            }
            for chunk in chunks {
                let insert = of_run(sql::WRITE_CHUNK).bind(chunk.first_byte_column()).bind(bigint(chunk.end_byte));
                transaction.all(insert.bind(chunk.data.clone())).await?;
            }
            transaction.all(of_run(sql::SET_OUTPUT_SIZE)).await?;
        }
        transaction.commit().await
    }

    async fn read_output(&self, run: RunId, from: u64) -> Result<Option<(OutputState, Vec<Chunk>)>, StoreError> {
        let query = sqlx::query(sql::READ_OUTPUT).bind(run.to_string()).bind(bigint(from));
        decode_output(&self.fetch_all("read job output", query).await?, |row| try_get(row, "data"))
    }

    async fn oldest_outputs(&self) -> Result<(u64, Vec<OutputUsage>), StoreError> {
        decode_oldest(&self.fetch_all("prune job output", sqlx::query(sql::OLDEST_OUTPUTS)).await?)
    }

    async fn outputs_after(&self, after: Option<RunId>) -> Result<Vec<OutputUsage>, StoreError> {
        let query = sqlx::query(sql::OUTPUTS_AFTER).bind(after.map(|run| run.to_string()).unwrap_or_default());
        self.fetch_map("prune job output", query, decode_usage).await
    }

    async fn delete_output(&self, runs: &[RunId]) -> Result<(), StoreError> {
        let runs = json(&runs.iter().map(ToString::to_string).collect::<Vec<_>>());
        let mut transaction = self.begin("prune job output").await?;
        for statement in sql::DELETE_OUTPUT {
            transaction.all(sqlx::query(statement).bind(runs.clone())).await?;
        }
        transaction.commit().await
    }
}
