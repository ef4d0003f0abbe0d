//! Stores job output.

use std::io;

use super::SqliteStore;
use super::access::directory_of;
use super::disk::Space;
use super::sql::output as sql;
use crate::store::StoreError;
use crate::store::output::{OutputWrite, bigint};
use crate::store::rows::{column, first};

const OPERATION: &str = "store job output";

/// More than one write needs.
const REUSABLE_BYTES: u64 = 1 << 20;

impl SqliteStore {
    /// Keeps output from filling the disk, which would stop all jobs. The pages that pruning has freed can still be used.
    async fn require_room_for_output(&self) -> Result<(), StoreError> {
        let database = self.work.options().get_filename();
        let Some(Space { free, reserve }) = Space::of(database).filter(|it| it.free < it.reserve) else {
            return Ok(());
        };
        let rows = self.fetch_all(OPERATION, sqlx::query(sql::UNUSED_BYTES)).await?;
        if free >= reserve / 2 && column::<u64>(first(&rows)?, "unused")? >= REUSABLE_BYTES {
            return Ok(());
        }
        let (directory, reserve) = (directory_of(database).display(), reserve >> 20);
        let cause = format!(
            "the disk that holds {directory} has less than {reserve} MiB free; free some space, or lower \
             `output.max_total`"
        );
        let source = Box::new(io::Error::new(io::ErrorKind::StorageFull, cause).into());
        Err(StoreError::Refused { operation: OPERATION, source })
    }

    pub async fn write_output(&self, writes: &[OutputWrite]) -> Result<(), StoreError> {
        self.require_room_for_output().await?;
        let mut transaction = self.begin(OPERATION).await?;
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
