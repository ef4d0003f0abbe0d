//! Implements [`Schema`]: checks and migrates the schema.

use std::time::Duration;

use async_trait::async_trait;
use sqlx::Executor;
use tokio::time::Instant;

use super::{SqliteStore, execute, run_last, sql};
use crate::store::rows::{self, column};
use crate::store::schema::{MIGRATION_WORK_TIMEOUT, Migration, SchemaRow, check_compatible};
use crate::store::{Migrated, Schema, SchemaError, StoreError};

pub(super) const MIGRATIONS: &[Migration] = &[
    Migration { version: 1, min_reader: 1, sql: include_str!("../../../migrations/sqlite/0001_initial.sql") },
    Migration { version: 2, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0002_schedules.sql") },
    Migration { version: 3, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0003_outcomes.sql") },
    Migration { version: 4, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0004_operators.sql") },
    Migration {
        version: 5,
        min_reader: 2,
        sql: include_str!("../../../migrations/sqlite/0005_releases_and_restarts.sql"),
    },
    Migration { version: 6, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0006_lost_commits.sql") },
    Migration { version: 7, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0007_time_zones.sql") },
    Migration { version: 8, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0008_lock_order.sql") },
    Migration {
        version: 9,
        min_reader: 2,
        sql: include_str!("../../../migrations/sqlite/0009_notification_outbox.sql"),
    },
    Migration { version: 10, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0010_stored_output.sql") },
    Migration { version: 11, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0011_chain_repair.sql") },
    Migration { version: 12, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0012_health.sql") },
    Migration { version: 13, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0013_lock_queues.sql") },
    Migration { version: 14, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0014_job_api.sql") },
    Migration { version: 15, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0015_sign_outs.sql") },
    Migration { version: 16, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0016_batches.sql") },
    Migration { version: 17, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0017_waiting_policy.sql") },
    Migration { version: 18, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0018_trigger_outcomes.sql") },
    Migration { version: 19, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0019_alert_state.sql") },
    Migration {
        version: 20,
        min_reader: 2,
        sql: include_str!("../../../migrations/sqlite/0020_exclusive_holders.sql"),
    },
    Migration { version: 21, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0021_cluster_alerts.sql") },
    Migration { version: 22, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0022_cleanups.sql") },
    Migration { version: 23, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0023_pause_windows.sql") },
    Migration { version: 24, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0024_daemon_uptime.sql") },
    Migration { version: 25, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0025_backfills.sql") },
    Migration { version: 26, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0026_cheaper_calls.sql") },
    Migration { version: 27, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0027_backlog_targets.sql") },
    Migration { version: 28, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0028_stopped_hosts.sql") },
    Migration { version: 29, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0029_job_incidents.sql") },
    Migration { version: 30, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0030_start_watches.sql") },
    Migration {
        version: 31,
        min_reader: 2,
        sql: include_str!("../../../migrations/sqlite/0031_waiting_decisions.sql"),
    },
    Migration { version: 32, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0032_waiting_facts.sql") },
    Migration { version: 33, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0033_blockers_by_host.sql") },
    Migration { version: 34, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0034_aged_history.sql") },
    Migration { version: 35, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0035_activity.sql") },
    Migration { version: 36, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0036_lock_clients.sql") },
    Migration { version: 37, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0037_declines.sql") },
    Migration { version: 38, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0038_repeated_calls.sql") },
    Migration { version: 39, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0039_ephemeral_hosts.sql") },
    Migration { version: 40, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0040_report_facts.sql") },
    Migration { version: 41, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0041_run_on_return.sql") },
    Migration { version: 42, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0042_lost_runs.sql") },
    Migration { version: 43, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0043_restarted_hosts.sql") },
    Migration { version: 44, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0044_crash_loops.sql") },
    Migration {
        version: 45,
        min_reader: 2,
        sql: include_str!("../../../migrations/sqlite/0045_calls_in_progress.sql"),
    },
    Migration { version: 46, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0046_former_copies.sql") },
    Migration { version: 47, min_reader: 2, sql: include_str!("../../../migrations/sqlite/0047_daemon_trouble.sql") },
];

#[async_trait]
impl Schema for SqliteStore {
    async fn migrate(&self) -> Result<Migrated, StoreError> {
        let deadline = Instant::now() + self.work.timeout();
        loop {
            match self.migrate_once(deadline).await {
                // Processes that create the file concurrently conflict when they switch it to WAL, where SQLite ignores
                // the busy timeout.
                Err(StoreError::Busy { .. }) if Instant::now() < deadline => {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
                outcome => return outcome,
            }
        }
    }

    async fn index_history(&self) -> Result<bool, StoreError> {
        Ok(true)
    }

    async fn check_schema(&self) -> Result<(), StoreError> {
        self.create_file();
        check_compatible(self.schema_version().await?.as_ref(), self.cluster.as_ref())?;
        Ok(())
    }

    async fn name_cluster(&self) -> Result<(), StoreError> {
        let Some(wanted) = &self.cluster else { return Ok(()) };
        if self.schema_version().await?.is_some_and(|row| row.cluster.is_none()) {
            self.write_one("set the cluster name", sqlx::query(sql::SCHEMA_NAME).bind(wanted.as_str())).await?;
        }
        // Another host may have set a different name first.
        self.check_schema().await
    }

    async fn cluster(&self) -> Result<Option<String>, StoreError> {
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
    async fn migrate_once(&self, deadline: Instant) -> Result<Migrated, StoreError> {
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
        let (found, mut to) = (row.version, row.version);
        for migration in MIGRATIONS.iter().filter(|migration| migration.version > found) {
            call.run(|connection| connection.execute(sqlx::raw_sql(migration.sql))).await?;
            let query = sqlx::query(sql::SCHEMA_WRITE).bind(migration.version).bind(migration.min_reader);
            call.run(|connection| query.execute(connection)).await?;
            to = migration.version;
        }
        execute(&mut call, sql::COMMIT).await?;
        call.done();
        Ok(Migrated { from: found, to })
    }
}
