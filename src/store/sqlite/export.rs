//! Reads a whole database as CSV. The source of a [copy](crate::store::copy).

use std::path::Path;

use sqlx::{AssertSqlSafe, Executor, Row, SqliteConnection};
use tokio_stream::StreamExt;

use super::schema::apply_migrations;
use super::{SqliteStore, execute, sql};
use crate::lock::FencingToken;
use crate::store::copy::{LoadedJobs, Table};
use crate::store::pool::Call;
use crate::store::rows::{self, column};
use crate::store::schema::MIGRATION_WORK_TIMEOUT;
use crate::store::{OpenOptions, SCHEMA_VERSION, StoreError};

/// A batch ends with the row that reaches this size.
const BATCH_BYTES: usize = 1 << 20;

/// In WAL mode, this lock is granted only if no other connection has the file open, however idle it is. It also keeps
/// a daemon from starting on the file during the copy.
const LOCK_FILE: &str = "PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE";

const TABLES: &str = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*' ORDER BY rowid";

const COLUMNS: &str = r#"SELECT format('"%w"', name) FROM pragma_table_info($1)"#;

const LOADED_JOBS: &str = "SELECT instance, job, digest FROM job_definitions ORDER BY instance, job";

/// A transaction that has the database to itself, and is never committed.
pub(in crate::store) struct Export {
    call: Call<SqliteConnection>,
    cluster: Option<String>,
}

/// Consecutive rows of a table.
pub(in crate::store) struct Batch {
    pub csv: String,
    pub last_rowid: i64,
}

impl Export {
    /// Locks the file. An older schema is migrated within the transaction, so the file keeps its version.
    pub async fn begin(path: &Path, options: &OpenOptions) -> Result<Self, StoreError> {
        let refusal = |reason: &str| StoreError::Unusable(format!("cannot copy {}: {reason}", path.display()));
        let mut call = SqliteStore::new(path, options)?.work.call("read the SQLite database").await?;
        execute(&mut call, LOCK_FILE).await.map_err(|error| match error {
            StoreError::Busy { .. } => refusal("a daemon or another process has it open; stop that process first"),
            StoreError::Refused { source, .. } => {
                refusal(&format!("{source}; give `--from` the previous `database.url`"))
            }
            other => other,
        })?;
        if !column::<bool>(&call.run(|connection| connection.fetch_one(sql::SCHEMA_EXISTS)).await?, "found")? {
            return Err(refusal("it is not a cronlatch database; give `--from` the previous `database.url`"));
        }
        let schema = rows::schema_row(&call.run(|connection| connection.fetch_one(sql::SCHEMA_READ)).await?)?;
        schema.require_cluster(options.cluster.as_ref()).map_err(|_| {
            let found = schema.cluster.as_deref().unwrap_or_default();
            refusal(&format!("it belongs to cluster {found:?}; correct `--from` or `database.cluster`"))
        })?;
        if schema.version > SCHEMA_VERSION {
            return Err(refusal("a newer version of cronlatch has migrated it; run this command with that version"));
        }
        call.extend(MIGRATION_WORK_TIMEOUT);
        if schema.version < SCHEMA_VERSION {
            apply_migrations(&mut call, schema.version).await?;
        }
        Ok(Self { call, cluster: schema.cluster })
    }

    /// Lists the tables in the order of their creation.
    pub async fn tables(&mut self, left_out: &[&str]) -> Result<Vec<Table>, StoreError> {
        let names: Vec<String> = self.call.run(|connection| sqlx::query_scalar(TABLES).fetch_all(connection)).await?;
        let mut tables = Vec::new();
        for name in names.into_iter().filter(|name| !left_out.contains(&name.as_str())) {
            let columns = sqlx::query_scalar(COLUMNS).bind(name.clone());
            let columns = self.call.run(|connection| columns.fetch_all(connection)).await?;
            let count = sqlx::query_scalar(AssertSqlSafe(format!("SELECT count(*) FROM {name}")));
            tables.push(Table { name, columns, rows: self.call.run(|connection| count.fetch_one(connection)).await? });
        }
        Ok(tables)
    }

    /// Reads the rows that follow the row ID `after`. Returns `None` at the end of the table.
    pub async fn read(&mut self, table: &Table, after: i64) -> Result<Option<Batch>, StoreError> {
        let line = table.columns.iter().map(|column| csv_field(column)).collect::<Vec<_>>().join(" || ',' || ");
        let select = format!("SELECT rowid, {line} FROM {} WHERE rowid > $1 ORDER BY rowid", table.name);
        self.call.extend(MIGRATION_WORK_TIMEOUT);
        let reading = self.call.run(|connection| async move {
            let mut rows = sqlx::query(AssertSqlSafe(select)).bind(after).fetch(connection);
            let mut batch = Batch { csv: String::new(), last_rowid: after };
            while batch.csv.len() < BATCH_BYTES
                && let Some(row) = rows.try_next().await?
            {
                batch.last_rowid = row.try_get(0)?;
                // PostgreSQL's text cannot contain NUL.
                batch.csv += &row.try_get::<&str, _>(1)?.replace('\0', r"\u{0}");
                batch.csv.push('\n');
            }
            Ok(batch)
        });
        Ok(Some(reading.await?).filter(|batch| !batch.csv.is_empty()))
    }

    pub async fn loaded_jobs(&mut self) -> Result<Vec<LoadedJobs>, StoreError> {
        let rows: Vec<(String, String, String)> =
            self.call.run(|connection| sqlx::query_as(LOADED_JOBS).fetch_all(connection)).await?;
        let of_daemon = |rows: &[(String, String, String)]| {
            let (names, digests) = rows.iter().map(|(_, name, digest)| (name.clone(), digest.clone())).unzip();
            Some(LoadedJobs { instance: rows.first()?.0.clone(), names, digests })
        };
        Ok(rows.chunk_by(|a, b| a.0 == b.0).filter_map(of_daemon).collect())
    }

    pub async fn last_token(&mut self) -> Result<FencingToken, StoreError> {
        Ok(rows::counter(&self.call.run(|connection| connection.fetch_one(sql::COUNTER)).await?)?.last)
    }

    pub fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }

    /// Discards the migrations, and frees the space that they took in the write-ahead log.
    pub async fn close(mut self) {
        // If this fails, the next connection to the file does the same.
        execute(&mut self.call, "ROLLBACK; PRAGMA wal_checkpoint(TRUNCATE)").await.ok();
    }
}

/// Returns an expression that formats a column for `COPY`, which reads only an unquoted empty field as NULL.
fn csv_field(column: &str) -> String {
    format!(
        r#"CASE typeof({column}) WHEN 'null' THEN '' WHEN 'blob' THEN '\x' || hex({column})
           ELSE '"' || replace({column}, '"', '""') || '"' END"#
    )
}
