//! Checks and migrates the schema.

use std::time::Duration;

use sqlx::{AssertSqlSafe, Executor, PgConnection};
use tokio::time::Instant;

use super::checkup::PRIVILEGES;
use super::sql::HistoryIndex;
use super::table_locks::lock_for_migrations_after;
use super::{PostgresStore, sql};
use crate::store::pool::Call;
use crate::store::rows::{self, column};
use crate::store::schema::older_daemons::{self, LAST_HEARTBEATS, LastHeartbeat};
use crate::store::schema::{
    MIGRATION_WORK_TIMEOUT, MIN_READER, Migrations, SchemaRow, check_compatible, local_times, migrations,
    migrations_after,
};
use crate::store::{Migrated, SCHEMA_VERSION, SchemaError, StoreError};

/// Long enough to wait for another host's migration and for other sessions' table locks.
pub(super) const MIGRATION_TIMEOUT: Duration = Duration::from_secs(60);

/// The mean delay between attempts to lock the tables. A waiting attempt blocks all later queries, and the delay lets
/// that backlog clear.
const RETRY_DELAY: Duration = Duration::from_secs(3);

/// These operation names include the fix, because the usual cause of failure is a role that does not own the tables.
const NAMING: &str = "set the cluster name (run `cronlatch migrate` as the role that owns the tables)";
const MIGRATING: &str = "migrate the schema (run `cronlatch migrate` as the role that owns the tables)";

const CREATING: &str = "migrate the schema (run `cronlatch migrate` as the role that owns the tables; for a new \
                        `database.schema`, first run `CREATE SCHEMA NAME AUTHORIZATION ROLE` as an administrator)";
const SPLITTING: &str = "create a second set of tables (set `schema` in [database] to the existing schema, or to \"public\" \
                         for a separate cluster)";
const COLLIDING: &str = "create the tables, because another application uses the same names (set \
                         `schema = \"cronlatch\"` in [database] on all hosts, or use a separate database)";

/// The operation name for a migration that never obtained its table locks.
const TABLES_IN_USE: &str = "migrate the schema while another session, such as a dump or a long transaction, is using \
                             the tables (find it in pg_stat_activity, end it and run `cronlatch migrate` again)";

const MIGRATIONS: Migrations = migrations!("postgres");

/// Every migration ends by installing these. A body may name a function that comes later.
const FUNCTIONS: &str = concat!(
    "SET LOCAL check_function_bodies = off;\n",
    include_str!("functions/backfills.sql"),
    include_str!("functions/batches.sql"),
    include_str!("functions/claims.sql"),
    include_str!("functions/grant_log.sql"),
    include_str!("functions/jobs.sql"),
    include_str!("functions/locks.sql"),
    include_str!("functions/notifications.sql"),
    include_str!("functions/output.sql"),
    include_str!("functions/pause_windows.sql"),
    include_str!("functions/policy.sql"),
    include_str!("functions/pruning.sql"),
    include_str!("functions/queues.sql"),
    include_str!("functions/recovery.sql"),
    include_str!("functions/runs.sql"),
    include_str!("functions/views.sql"),
    include_str!("functions/waiting.sql"),
    include_str!("functions/waits.sql"),
);

impl PostgresStore {
    pub async fn migrate(&self, dead: &[LastHeartbeat]) -> Result<Migrated, StoreError> {
        let deadline = Instant::now() + MIGRATION_TIMEOUT;
        loop {
            let pause = RETRY_DELAY.mul_f64(0.75 + fastrand::f64() / 2.0);
            match self.migrate_once(deadline, dead).await {
                Err(StoreError::Busy { .. }) if Instant::now() + pause < deadline => tokio::time::sleep(pause).await,
                Err(StoreError::Busy { source, .. }) => {
                    return Err(StoreError::Busy { operation: TABLES_IN_USE, source });
                }
                Err(StoreError::Refused { operation, source }) => {
                    let operation = self.explain_refusal(&source).unwrap_or(operation);
                    return Err(StoreError::Refused { operation, source });
                }
                outcome => return outcome,
            }
        }
    }

    pub async fn index_history(&self) -> Result<bool, StoreError> {
        let indexes = self.history_indexes().await?;
        if indexes.iter().all(|(_, state)| *state == Some(true)) {
            return Ok(true);
        }
        // Two concurrent index builds would wait for each other.
        if column(&self.fetch_one("check the history indexes", self.query(sql::IS_INDEXING)).await?, "is_indexing")? {
            return Ok(false);
        }
        let mut call = self.direct.call_within("index the history", MIGRATION_WORK_TIMEOUT).await?;
        for (index, _) in indexes.iter().filter(|(_, state)| *state == Some(false)) {
            call.run(|connection| connection.execute(index.remove)).await?;
        }
        // A concurrent build waits for all open transactions, even a dump, but blocks no other session.
        call.run(|connection| connection.execute(sql::DISABLE_LOCK_TIMEOUT)).await?;
        for (index, _) in indexes.iter().filter(|(_, state)| *state != Some(true)) {
            call.run(|connection| connection.execute(index.build_concurrently)).await?;
        }
        // Close the connection, so that no other call inherits its unlimited lock timeout.
        drop(call);
        Ok(true)
    }

    pub async fn check_schema(&self) -> Result<(), StoreError> {
        check_compatible(self.schema_version().await?.as_ref(), self.cluster.as_ref())?;
        Ok(())
    }

    pub async fn name_cluster(&self) -> Result<(), StoreError> {
        let Some(wanted) = &self.cluster else { return Ok(()) };
        if self.schema_version().await?.is_some_and(|row| row.cluster.is_none()) {
            self.fetch_all(NAMING, self.query(sql::SCHEMA_NAME).bind(wanted.as_str())).await?;
        }
        // Another host may have set a different name first.
        self.check_schema().await
    }

    pub async fn cluster(&self) -> Result<Option<String>, StoreError> {
        Ok(self.schema_version().await?.ok_or(SchemaError::Missing)?.cluster)
    }
}

impl PostgresStore {
    /// Applies all pending migrations in one transaction, holding the lock on the schema version row.
    async fn migrate_once(&self, deadline: Instant, dead: &[LastHeartbeat]) -> Result<Migrated, StoreError> {
        // Check first, so that a role without DDL privileges succeeds when the schema is current.
        if let Some(row) = self.schema_version().await? {
            row.require_cluster(self.cluster.as_ref())?;
            if row.is_current() {
                return Ok(Migrated { from: row.version, to: row.version });
            }
        }
        let within = deadline.saturating_duration_since(Instant::now());
        let mut call = self.direct.call_within("migrate the schema", within).await?;
        let create = sql::create_version_table(self.schema.as_ref(), &PRIVILEGES.map(|(table, _)| table));
        call.run(|connection| connection.execute(AssertSqlSafe(create))).await?;
        call.run(|connection| connection.execute(sql::BEGIN_MIGRATION)).await?;
        let row = call.run(|connection| connection.fetch_one(sql::SCHEMA_LOCK)).await?;
        call.extend(MIGRATION_WORK_TIMEOUT);
        let row = rows::schema_row(&row)?;
        row.require_cluster(self.cluster.as_ref())?;
        row.require_known()?;
        let found = row.version;
        if row.is_current() {
            return Ok(Migrated { from: found, to: found });
        }
        if found > 0 {
            call.run(|connection| connection.execute(AssertSqlSafe(lock_for_migrations_after(found)))).await?;
        }
        if (1..MIN_READER).contains(&found) {
            let rows = call.run(|connection| connection.fetch_all(LAST_HEARTBEATS)).await?;
            let daemons = rows.iter().map(LastHeartbeat::decode).collect::<Result<Vec<_>, _>>()?;
            older_daemons::require_none(found, &daemons, dead)?;
        }
        apply_migrations(&mut call, found).await?;
        if found == 0 {
            for index in sql::HISTORY_INDEXES {
                call.run(|connection| connection.execute(index.build)).await?;
            }
        }
        call.run(|connection| connection.execute(sql::COMMIT)).await?;
        // Close the connection, because keeping it would exceed this process's connection limit.
        drop(call);
        Ok(Migrated { from: found, to: SCHEMA_VERSION })
    }

    /// Returns an operation name that includes the fix for a refused migration.
    fn explain_refusal(&self, error: &sqlx::Error) -> Option<&'static str> {
        match &*error.as_database_error()?.code()? {
            // insufficient_privilege; invalid_schema_name, which results from a missing USAGE privilege
            "42501" | "3F000" => Some(if self.schema.is_some() { CREATING } else { MIGRATING }),
            // duplicate_table, duplicate_object
            "42P07" | "42710" => Some(COLLIDING),
            // duplicate_schema
            "42P06" => Some(SPLITTING),
            _ => None,
        }
    }

    /// Returns each history index and whether it is valid, or `None` if it does not exist.
    async fn history_indexes(&self) -> Result<Vec<(&'static HistoryIndex, Option<bool>)>, StoreError> {
        let names: Vec<_> = sql::HISTORY_INDEXES.iter().map(|index| index.name).collect();
        let rows = self.fetch_all("check the history indexes", self.query(sql::INDEX_STATES).bind(names)).await?;
        let states = rows.iter().map(|row| column(row, "is_whole")).collect::<Result<Vec<_>, _>>()?;
        Ok(sql::HISTORY_INDEXES.iter().zip(states).collect())
    }

    /// Reads the schema version row. Returns `None` before the first migration.
    async fn schema_version(&self) -> Result<Option<SchemaRow>, StoreError> {
        let mut call = self.work.call("check the schema").await?;
        let rows = self.run(&mut call, self.query(sql::SCHEMA_EXISTS)).await?;
        let row = rows::first(&rows)?;
        if !column::<bool>(row, "found")? {
            call.done();
            return Ok(None);
        }
        let rows = self.run_last(call, self.query(sql::SCHEMA_READ)).await?;
        let found = rows.first().map(rows::schema_row).transpose()?;
        Ok(found.filter(|row| row.version > 0))
    }
}

/// Takes an older schema to the current version, in the transaction of `call`.
async fn apply_migrations(call: &mut Call<PgConnection>, found: i64) -> Result<(), StoreError> {
    for migration in migrations_after(&MIGRATIONS, found) {
        call.run(|connection| connection.execute(sqlx::raw_sql(*migration))).await?;
    }
    call.run(|connection| connection.execute(sqlx::raw_sql(FUNCTIONS))).await?;
    if found < local_times::VERSION {
        let rows = call.run(|connection| connection.fetch_all(local_times::SCHEDULES)).await?;
        for (statement, old, new) in local_times::replacements(&rows)? {
            call.run(|connection| sqlx::query(statement).persistent(false).bind(old).bind(new).execute(connection))
                .await?;
        }
    }
    let query = sqlx::query(sql::SCHEMA_WRITE).persistent(false).bind(SCHEMA_VERSION).bind(MIN_READER);
    call.run(|connection| query.execute(connection)).await.map(drop)
}
