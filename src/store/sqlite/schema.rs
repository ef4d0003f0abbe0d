//! Checks and migrates the schema.

use std::time::Duration;

use sqlx::{Executor, SqliteConnection};
use tokio::time::Instant;

use super::{SqliteStore, execute, run_last, sql};
use crate::store::pool::Call;
use crate::store::rows::{self, column};
use crate::store::schema::older_daemons::{self, LAST_HEARTBEATS, LastHeartbeat};
use crate::store::schema::{
    MIGRATION_WORK_TIMEOUT, MIN_READER, Migrations, SchemaRow, check_compatible, local_times, migrations,
    migrations_after,
};
use crate::store::{Migrated, SCHEMA_VERSION, SchemaError, StoreError};

pub(super) const MIGRATIONS: Migrations = migrations!("sqlite");

impl SqliteStore {
    pub async fn migrate(&self, dead: &[LastHeartbeat]) -> Result<Migrated, StoreError> {
        let deadline = Instant::now() + self.work.timeout();
        loop {
            match self.migrate_once(deadline, dead).await {
                // Processes that create the file concurrently conflict when they switch it to WAL, where SQLite ignores
                // the busy timeout.
                Err(StoreError::Busy { .. }) if Instant::now() < deadline => {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
                outcome => return outcome,
            }
        }
    }

    pub async fn index_history(&self) -> Result<bool, StoreError> {
        Ok(true)
    }

    pub async fn check_schema(&self) -> Result<(), StoreError> {
        self.create_file();
        check_compatible(self.schema_version().await?.as_ref(), self.cluster.as_ref())?;
        Ok(())
    }

    pub async fn name_cluster(&self) -> Result<(), StoreError> {
        let Some(wanted) = &self.cluster else { return Ok(()) };
        if self.schema_version().await?.is_some_and(|row| row.cluster.is_none()) {
            self.write_one("set the cluster name", sqlx::query(sql::SCHEMA_NAME).bind(wanted.as_str())).await?;
        }
        // Another host may have set a different name first.
        self.check_schema().await
    }

    pub async fn cluster(&self) -> Result<Option<String>, StoreError> {
        Ok(self.schema_version().await?.ok_or(SchemaError::Missing)?.cluster)
    }
}

impl SqliteStore {
    /// Reads the schema version row. Returns `None` before the first migration.
    async fn schema_version(&self) -> Result<Option<SchemaRow>, StoreError> {
        let mut call = self.first_call("check the schema").await?;
        let row = call.run(|connection| connection.fetch_one(sql::SCHEMA_EXISTS)).await?;
        if !column::<bool>(&row, "found")? {
            call.done();
            return Ok(None);
        }
        let rows = run_last(call, sqlx::query(sql::SCHEMA_READ)).await?;
        let found = rows.first().map(rows::schema_row).transpose()?;
        Ok(found.filter(|row| row.version > 0))
    }

    /// Applies all pending migrations in one write transaction.
    async fn migrate_once(&self, deadline: Instant, dead: &[LastHeartbeat]) -> Result<Migrated, StoreError> {
        let _permit = self.gate.acquire("migrate the schema", deadline).await?;
        self.create_file();
        let mut call = self.first_call("migrate the schema").await?;
        execute(&mut call, sql::BEGIN).await?;
        execute(&mut call, sql::SCHEMA_TABLE).await?;
        let row = call.run(|connection| connection.fetch_one(sql::SCHEMA_READ)).await?;
        let row = rows::schema_row(&row)?;
        row.require_cluster(self.cluster.as_ref())?;
        row.require_known()?;
        call.extend(MIGRATION_WORK_TIMEOUT);
        let found = row.version;
        if (1..MIN_READER).contains(&found) {
            let rows = call.run(|connection| connection.fetch_all(LAST_HEARTBEATS)).await?;
            let daemons = rows.iter().map(LastHeartbeat::decode).collect::<Result<Vec<_>, _>>()?;
            older_daemons::require_none(found, &daemons, dead)?;
        }
        if !row.is_current() {
            apply_migrations(&mut call, found).await?;
        }
        execute(&mut call, sql::COMMIT).await?;
        call.done();
        Ok(Migrated { from: found, to: found.max(SCHEMA_VERSION) })
    }
}

/// Takes an older schema to the current version, in the transaction of `call`.
pub(super) async fn apply_migrations(call: &mut Call<SqliteConnection>, found: i64) -> Result<(), StoreError> {
    for migration in migrations_after(&MIGRATIONS, found) {
        call.run(|connection| connection.execute(sqlx::raw_sql(*migration))).await?;
    }
    if found < local_times::VERSION {
        let rows = call.run(|connection| connection.fetch_all(local_times::SCHEDULES)).await?;
        for (statement, old, new) in local_times::replacements(&rows)? {
            call.run(|connection| sqlx::query(statement).bind(old).bind(new).execute(connection)).await?;
        }
    }
    let query = sqlx::query(sql::SCHEMA_WRITE).bind(SCHEMA_VERSION).bind(MIN_READER);
    call.run(|connection| query.execute(connection)).await.map(drop)
}
