//! The queries on stored output, for both databases.

use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::{CHUNKS_PER_READ, Chunk, OutputState, OutputUsage, OutputWrite, RUNS_PER_LISTING, bigint};
use crate::store::backend::{Backend, Dialect, Sql};
use crate::store::rows::{Row, between, column};
use crate::store::{Store, StoreError};
use crate::trigger::RunId;

impl Store {
    /// Applies the writes, which must be sorted by run, in one transaction. A write is ignored if the output is already
    /// complete or longer, so a call can be repeated, and one that arrives late does no harm.
    pub async fn write_output(&self, writes: &[OutputWrite]) -> Result<(), StoreError> {
        on_database!(self.write_output(writes))
    }

    /// Returns a run's state and the first 64 chunks that end after offset `from`, as one snapshot. The chunk of
    /// standard error comes first. Returns `None` if nothing was ever stored for the run.
    pub async fn read_output(&self, run: RunId, from: u64) -> Result<Option<(OutputState, Vec<Chunk>)>, StoreError> {
        output(&self.read("read job output", READ).unprepared().bind(run).bind(bigint(from)).rows().await?)
    }

    /// Returns the size of all stored output, and the 1,000 runs with chunks that were written longest ago.
    pub async fn oldest_outputs(&self) -> Result<(u64, Vec<OutputUsage>), StoreError> {
        let rows = self.read("prune job output", OLDEST).unprepared().rows().await?;
        let total = rows.first().map_or(Ok(0), |row| column(row, "total"))?;
        Ok((total, rows.iter().map(usage).collect::<Result<_, _>>()?))
    }

    /// Returns the next 1,000 runs with stored or pruned output, in the order of their IDs.
    pub async fn outputs_after(&self, after: Option<RunId>) -> Result<Vec<OutputUsage>, StoreError> {
        let after = after.unwrap_or(RunId::from_uuid(Uuid::nil()));
        self.read("prune job output", AFTER).unprepared().bind(after).map(usage).await
    }

    /// Deletes the chunks of `runs`, and marks their output as pruned if the run still exists. Safe to repeat.
    pub async fn delete_output(&self, runs: &[RunId]) -> Result<(), StoreError> {
        self.write("prune job output", DELETE).bind(runs).execute().await
    }
}

fn output(rows: &[impl Row]) -> Result<Option<(OutputState, Vec<Chunk>)>, StoreError> {
    let Some(first) = rows.first() else { return Ok(None) };
    let state = OutputState {
        written: column(first, "written")?,
        is_complete: column(first, "is_complete")?,
        lacks_start: column(first, "lacks_start")?,
        is_pruned: column(first, "is_pruned")?,
    };
    let mut chunks = Vec::new();
    for row in rows {
        if let Some(first_byte) = column::<Option<i64>>(row, "first_byte")? {
            let first_byte = u64::try_from(first_byte).ok();
            chunks.push(Chunk { first_byte, end_byte: column(row, "end_byte")?, data: row.bytes("data")? });
        }
    }
    Ok(Some((state, chunks)))
}

fn usage(row: &impl Row) -> Result<OutputUsage, StoreError> {
    let (now, updated_at): (DateTime<Utc>, DateTime<Utc>) = (column(row, "now")?, column(row, "updated_at")?);
    let state: Option<&str> = column(row, "state")?;
    Ok(OutputUsage {
        run: column(row, "run")?,
        size: column(row, "size")?,
        age: between(updated_at, now),
        has_run: state.is_some(),
        is_active: matches!(state, Some("claimed" | "running")),
    })
}

const READ: Sql = Sql::Composed(|dialect| {
    let chunks = match dialect {
        Dialect::Postgres => format!(
            "LATERAL (SELECT first_byte, end_byte, data FROM run_output_chunks WHERE run = o.run AND end_byte > $2
         ORDER BY first_byte LIMIT {CHUNKS_PER_READ}) c ON true"
        ),
        Dialect::Sqlite => "run_output_chunks c ON c.run = o.run AND c.end_byte > $2".to_owned(),
    };
    format!(
        "SELECT o.written, o.is_complete, o.lacks_start, o.is_pruned, c.first_byte, c.end_byte, c.data
FROM run_outputs o LEFT JOIN {chunks} WHERE o.run = $1 ORDER BY c.first_byte LIMIT {CHUNKS_PER_READ}"
    )
});

const USAGE_COLUMNS: &str =
    "o.run, o.size, o.updated_at, (SELECT state FROM runs WHERE id = o.run) AS state, (SELECT cronlatch_now()) AS now";

const OLDEST: Sql = Sql::Composed(|_| {
    format!(
        "SELECT {USAGE_COLUMNS}, (SELECT CAST(sum(size) AS bigint) FROM run_outputs WHERE size > 0) AS total
FROM run_outputs o WHERE o.size > 0 ORDER BY o.updated_at LIMIT {RUNS_PER_LISTING}"
    )
});

const AFTER: Sql = Sql::Composed(|_| {
    format!("SELECT {USAGE_COLUMNS} FROM run_outputs o WHERE o.run > $1 ORDER BY o.run LIMIT {RUNS_PER_LISTING}")
});

const DELETE: Sql = Sql::Separate {
    postgres: "SELECT cronlatch_prune_output($1)",
    sqlite: "
DELETE FROM run_output_chunks WHERE run IN (SELECT value FROM json_each($1));
DELETE FROM run_outputs
WHERE run IN (SELECT value FROM json_each($1)) AND NOT EXISTS (SELECT 1 FROM runs WHERE id = run_outputs.run);
UPDATE run_outputs SET size = 0, is_pruned = 1 WHERE run IN (SELECT value FROM json_each($1))",
};
