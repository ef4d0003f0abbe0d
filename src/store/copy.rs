//! Copies a SQLite database into an empty PostgreSQL database, for `cronlatch migrate --from`.
//!
//! Both databases have the same tables and columns, so the source's catalog drives the copy and later migrations need no
//! change here. Rows travel as CSV in batches of bounded size, and PostgreSQL converts each value to its column's type.
//! The target is written in one transaction, so an interrupted copy leaves it empty.
//!
//! The copy keeps the source's identity and continues its fencing tokens. A daemon therefore treats it as the same
//! database at a new location, and detects a return to the source as a restore.

use std::path::Path;

use super::postgres::PostgresStore;
use super::sqlite::export::Export;
use super::{OpenOptions, PostgresOptions, StoreError};
use crate::lock::FencingToken;

/// The tables that are not copied row by row.
const LEFT_OUT: [&str; 3] = [
    // The target has its own version. Only the cluster name is copied.
    "cronlatch_schema",
    // A sequence on PostgreSQL.
    "fencing_tokens",
    // A view on PostgreSQL. It is copied as one schedule for each daemon.
    "job_definitions",
];

/// A table of the source.
pub(super) struct Table {
    pub name: String,
    /// The quoted column names.
    pub columns: Vec<String>,
    pub rows: u64,
}

/// The jobs that one daemon has loaded.
pub(super) struct LoadedJobs {
    pub instance: String,
    pub names: Vec<String>,
    pub digests: Vec<String>,
}

/// How far the copy of a table has come.
pub(crate) struct CopyProgress<'a> {
    pub table: &'a str,
    pub copied: u64,
    pub total: u64,
}

/// The result of [`copy_from_sqlite`].
pub(crate) struct Copied {
    pub rows: u64,
    /// The last token that the source issued.
    pub last_token: FencingToken,
}

/// Creates the schema in `target` and copies the file `source` into it. `report` is called after each batch.
///
/// # Errors
/// Fails with [`StoreError::Unusable`] if another process has the source open, or if the target has been used.
pub(crate) async fn copy_from_sqlite(
    source: &Path,
    target: &OpenOptions,
    postgres: &PostgresOptions,
    mut report: impl FnMut(CopyProgress<'_>),
) -> Result<Copied, StoreError> {
    let mut export = Export::begin(source, target).await?;
    let tables = export.tables(&LEFT_OUT).await?;
    let store = PostgresStore::new(target, postgres)?;
    store.migrate(&[]).await?;
    let mut import = store.begin_import(&tables).await?;
    for table in &tables {
        let (mut after, mut copied) = (i64::MIN, 0);
        while let Some(batch) = export.read(table, after).await? {
            copied += import.write(table, &batch.csv).await?;
            after = batch.last_rowid;
            report(CopyProgress { table: &table.name, copied, total: table.rows });
        }
    }
    for jobs in export.loaded_jobs().await? {
        import.write_loaded_jobs(jobs).await?;
    }
    let last_token = export.last_token().await?;
    import.commit(&tables, last_token, export.cluster()).await?;
    export.close().await;
    Ok(Copied { rows: tables.iter().map(|table| table.rows).sum(), last_token })
}
