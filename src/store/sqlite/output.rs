//! Stores job output.

use super::SqliteStore;
use super::sql::output as sql;
use crate::store::StoreError;
use crate::store::output::{OutputWrite, bigint};

impl SqliteStore {
    pub(super) async fn write_chunks(&self, writes: &[OutputWrite]) -> Result<(), StoreError> {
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
}
