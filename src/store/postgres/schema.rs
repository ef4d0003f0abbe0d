//! Implements [`Schema`]: checks and migrates the schema.

use std::time::Duration;

use async_trait::async_trait;
use sqlx::{AssertSqlSafe, Executor};
use tokio::time::Instant;

use super::checkup::PRIVILEGES;
use super::sql::HistoryIndex;
use super::table_locks::lock_for_migrations_after;
use super::{PostgresStore, sql};
use crate::store::rows::{self, column};
use crate::store::schema::{MIGRATION_WORK_TIMEOUT, Migration, SchemaRow, check_compatible};
use crate::store::{Migrated, Schema, SchemaError, StoreError};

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

const MIGRATIONS: &[Migration] = &[
    Migration { version: 1, min_reader: 1, sql: include_str!("../../../migrations/postgres/0001_initial.sql") },
    Migration { version: 2, min_reader: 2, sql: include_str!("../../../migrations/postgres/0002_schedules.sql") },
    Migration { version: 3, min_reader: 2, sql: include_str!("../../../migrations/postgres/0003_outcomes.sql") },
    Migration { version: 4, min_reader: 2, sql: include_str!("../../../migrations/postgres/0004_operators.sql") },
    Migration {
        version: 5,
        min_reader: 2,
        sql: include_str!("../../../migrations/postgres/0005_releases_and_restarts.sql"),
    },
    Migration { version: 6, min_reader: 2, sql: include_str!("../../../migrations/postgres/0006_lost_commits.sql") },
    Migration { version: 7, min_reader: 2, sql: include_str!("../../../migrations/postgres/0007_time_zones.sql") },
    Migration { version: 8, min_reader: 2, sql: include_str!("../../../migrations/postgres/0008_lock_order.sql") },
    Migration {
        version: 9,
        min_reader: 2,
        sql: include_str!("../../../migrations/postgres/0009_notification_outbox.sql"),
    },
    Migration { version: 10, min_reader: 2, sql: include_str!("../../../migrations/postgres/0010_stored_output.sql") },
    Migration { version: 11, min_reader: 2, sql: include_str!("../../../migrations/postgres/0011_chain_repair.sql") },
    Migration { version: 12, min_reader: 2, sql: include_str!("../../../migrations/postgres/0012_health.sql") },
    Migration { version: 13, min_reader: 2, sql: include_str!("../../../migrations/postgres/0013_lock_queues.sql") },
    Migration { version: 14, min_reader: 2, sql: include_str!("../../../migrations/postgres/0014_job_api.sql") },
    Migration { version: 15, min_reader: 2, sql: include_str!("../../../migrations/postgres/0015_sign_outs.sql") },
    Migration { version: 16, min_reader: 2, sql: include_str!("../../../migrations/postgres/0016_batches.sql") },
    Migration { version: 17, min_reader: 2, sql: include_str!("../../../migrations/postgres/0017_waiting_policy.sql") },
    Migration {
        version: 18,
        min_reader: 2,
        sql: include_str!("../../../migrations/postgres/0018_trigger_outcomes.sql"),
    },
    Migration { version: 19, min_reader: 2, sql: include_str!("../../../migrations/postgres/0019_alert_state.sql") },
    Migration {
        version: 20,
        min_reader: 2,
        sql: include_str!("../../../migrations/postgres/0020_exclusive_holders.sql"),
    },
    Migration { version: 21, min_reader: 2, sql: include_str!("../../../migrations/postgres/0021_cluster_alerts.sql") },
    Migration { version: 22, min_reader: 2, sql: include_str!("../../../migrations/postgres/0022_cleanups.sql") },
    Migration { version: 23, min_reader: 2, sql: include_str!("../../../migrations/postgres/0023_pause_windows.sql") },
    Migration { version: 24, min_reader: 2, sql: include_str!("../../../migrations/postgres/0024_daemon_uptime.sql") },
    Migration { version: 25, min_reader: 2, sql: include_str!("../../../migrations/postgres/0025_backfills.sql") },
    Migration { version: 26, min_reader: 2, sql: include_str!("../../../migrations/postgres/0026_cheaper_calls.sql") },
    Migration {
        version: 27,
        min_reader: 2,
        sql: include_str!("../../../migrations/postgres/0027_backlog_targets.sql"),
    },
    Migration { version: 28, min_reader: 2, sql: include_str!("../../../migrations/postgres/0028_stopped_hosts.sql") },
    Migration { version: 29, min_reader: 2, sql: include_str!("../../../migrations/postgres/0029_job_incidents.sql") },
    Migration { version: 30, min_reader: 2, sql: include_str!("../../../migrations/postgres/0030_start_watches.sql") },
    Migration {
        version: 31,
        min_reader: 2,
        sql: include_str!("../../../migrations/postgres/0031_waiting_decisions.sql"),
    },
    Migration { version: 32, min_reader: 2, sql: include_str!("../../../migrations/postgres/0032_waiting_facts.sql") },
    Migration {
        version: 33,
        min_reader: 2,
        sql: include_str!("../../../migrations/postgres/0033_blockers_by_host.sql"),
    },
    Migration { version: 34, min_reader: 2, sql: include_str!("../../../migrations/postgres/0034_aged_history.sql") },
    Migration { version: 35, min_reader: 2, sql: include_str!("../../../migrations/postgres/0035_activity.sql") },
    Migration { version: 36, min_reader: 2, sql: include_str!("../../../migrations/postgres/0036_lock_clients.sql") },
    Migration { version: 37, min_reader: 2, sql: include_str!("../../../migrations/postgres/0037_declines.sql") },
    Migration { version: 38, min_reader: 2, sql: include_str!("../../../migrations/postgres/0038_repeated_calls.sql") },
    Migration {
        version: 39,
        min_reader: 2,
        sql: include_str!("../../../migrations/postgres/0039_ephemeral_hosts.sql"),
    },
    Migration { version: 40, min_reader: 2, sql: include_str!("../../../migrations/postgres/0040_report_facts.sql") },
    Migration { version: 41, min_reader: 2, sql: include_str!("../../../migrations/postgres/0041_run_on_return.sql") },
    Migration { version: 42, min_reader: 2, sql: include_str!("../../../migrations/postgres/0042_lost_runs.sql") },
    Migration {
        version: 43,
        min_reader: 2,
        sql: include_str!("../../../migrations/postgres/0043_restarted_hosts.sql"),
    },
    Migration { version: 44, min_reader: 2, sql: include_str!("../../../migrations/postgres/0044_crash_loops.sql") },
    Migration {
        version: 45,
        min_reader: 2,
        sql: include_str!("../../../migrations/postgres/0045_calls_in_progress.sql"),
    },
    Migration { version: 46, min_reader: 2, sql: include_str!("../../../migrations/postgres/0046_former_copies.sql") },
    Migration { version: 47, min_reader: 2, sql: include_str!("../../../migrations/postgres/0047_daemon_trouble.sql") },
];

#[async_trait]
impl Schema for PostgresStore {
    async fn migrate(&self) -> Result<Migrated, StoreError> {
        let deadline = Instant::now() + MIGRATION_TIMEOUT;
        loop {
            let pause = RETRY_DELAY.mul_f64(0.75 + fastrand::f64() / 2.0);
            match self.migrate_once(deadline).await {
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

    async fn index_history(&self) -> Result<bool, StoreError> {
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

    async fn check_schema(&self) -> Result<(), StoreError> {
        check_compatible(self.schema_version().await?.as_ref(), self.cluster.as_ref())?;
        Ok(())
    }

    async fn name_cluster(&self) -> Result<(), StoreError> {
        let Some(wanted) = &self.cluster else { return Ok(()) };
        if self.schema_version().await?.is_some_and(|row| row.cluster.is_none()) {
            self.fetch_all(NAMING, self.query(sql::SCHEMA_NAME).bind(wanted.as_str())).await?;
        }
        // Another host may have set a different name first.
        self.check_schema().await
    }

    async fn cluster(&self) -> Result<Option<String>, StoreError> {
        Ok(self.schema_version().await?.ok_or(SchemaError::Missing)?.cluster)
    }
}

impl PostgresStore {
    /// Applies all pending migrations in one transaction, holding the lock on the schema version row.
    async fn migrate_once(&self, deadline: Instant) -> Result<Migrated, StoreError> {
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
        let (found, mut to) = (row.version, row.version);
        if found > 0 {
            call.run(|connection| connection.execute(AssertSqlSafe(lock_for_migrations_after(found)))).await?;
        }
        for migration in MIGRATIONS.iter().filter(|migration| migration.version > found) {
            call.run(|connection| connection.execute(sqlx::raw_sql(migration.sql))).await?;
            let query =
                sqlx::query(sql::SCHEMA_WRITE).persistent(false).bind(migration.version).bind(migration.min_reader);
            call.run(|connection| query.execute(connection)).await?;
            to = migration.version;
        }
        if found == 0 {
            for index in sql::HISTORY_INDEXES {
                call.run(|connection| connection.execute(index.build)).await?;
            }
        }
        call.run(|connection| connection.execute(sql::COMMIT)).await?;
        // Close the connection, because keeping it would exceed this process's connection limit.
        drop(call);
        Ok(Migrated { from: found, to })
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
