//! Fills an empty database from CSV. The target of a [copy](crate::store::copy).

use sqlx::{AssertSqlSafe, Executor, PgConnection};

use super::{PostgresStore, sequences, sql};
use crate::lock::FencingToken;
use crate::store::StoreError;
use crate::store::copy::{LoadedJobs, Table};
use crate::store::pool::Call;
use crate::store::schema::MIGRATION_WORK_TIMEOUT;

const OPERATION: &str = "copy into PostgreSQL";

/// Removes what `migrate` and `doctor` leave in a database that is otherwise unused.
const CLEAR: &str = "
SET LOCAL statement_timeout = 0;
DELETE FROM database_identity;
DELETE FROM former_daemons WHERE name = '';
DELETE FROM grant_log;
DELETE FROM distributed_locks WHERE resource LIKE 'doctor@%'";

/// The highest committed token is read from the grant log, which SQLite does not keep. No daemon has a receipt for
/// this grant, so any hash will do.
const LOG_LAST_TOKEN: &str = "INSERT INTO grant_log (token, owner_hash) SELECT $1, 0 WHERE $1 > 0";

const READ_SCHEDULE: &str = "SELECT cronlatch_read_schedule($1::uuid, $2, $3, cronlatch_now())";

/// The transaction that writes the copy. Dropping it closes the connection, which rolls it back.
pub(in crate::store) struct Import(Call<PgConnection>);

impl PostgresStore {
    /// Locks the tables against writes and checks that they are empty. Disables their triggers, which would queue
    /// alerts for the copied history.
    pub(in crate::store) async fn begin_import(&self, tables: &[Table]) -> Result<Import, StoreError> {
        let mut import = Import(self.direct.call(OPERATION).await?);
        import.execute(sql::BEGIN_MIGRATION).await?;
        for Table { name, .. } in tables {
            import.execute(&format!("ALTER TABLE {name} DISABLE TRIGGER USER")).await?;
        }
        import.execute(CLEAR).await?;
        for Table { name, .. } in tables {
            if import.execute(&format!("SELECT FROM {name} LIMIT 1")).await? > 0 {
                return Err(StoreError::Unusable(format!(
                    "cannot {OPERATION}: the database is not empty (table `{name}` has rows); unless it is already \
                     the copy, stop its daemons, point `database.url` at a new database and run this command again"
                )));
            }
        }
        Ok(import)
    }
}

impl Import {
    /// Appends rows to a table and returns their number.
    pub async fn write(&mut self, table: &Table, csv: &str) -> Result<u64, StoreError> {
        let copy = format!("COPY {} ({}) FROM STDIN (FORMAT csv)", table.name, table.columns.join(", "));
        self.0.extend(MIGRATION_WORK_TIMEOUT);
        let writing = self.0.run(|connection| async move {
            let mut sink = connection.copy_in_raw(&copy).await?;
            sink.send(csv.as_bytes()).await?;
            sink.finish().await
        });
        writing.await
    }

    pub async fn write_loaded_jobs(&mut self, jobs: LoadedJobs) -> Result<(), StoreError> {
        let query =
            sqlx::query(READ_SCHEDULE).persistent(false).bind(jobs.instance).bind(jobs.names).bind(jobs.digests);
        self.0.run(|connection| query.execute(connection)).await.map(drop)
    }

    /// Makes the sequences continue after the copied rows, enables the triggers and commits.
    pub async fn commit(
        mut self,
        tables: &[Table],
        last: FencingToken,
        cluster: Option<&str>,
    ) -> Result<(), StoreError> {
        let log_token = sqlx::query(LOG_LAST_TOKEN).persistent(false).bind(last.get());
        let name_cluster = sqlx::query(sql::SCHEMA_NAME).persistent(false).bind(cluster);
        for query in [log_token, name_cluster] {
            self.0.run(|connection| query.execute(connection)).await?;
        }
        sequences::repair(&mut self.0).await?;
        for Table { name, .. } in tables {
            self.execute(&format!("ALTER TABLE {name} ENABLE TRIGGER USER; ANALYZE {name}")).await?;
        }
        self.execute(sql::COMMIT).await.map(drop)
    }

    /// Returns the number of rows that the statements changed or selected.
    async fn execute(&mut self, statements: &str) -> Result<u64, StoreError> {
        Ok(self.0.run(|connection| connection.execute(AssertSqlSafe(statements))).await?.rows_affected())
    }
}
