//! Inspects the database for `cronlatch doctor`.

use sqlx::postgres::PgRow;
use sqlx::{AssertSqlSafe, Executor, PgConnection};

use super::schema::MIGRATION_TIMEOUT;
use super::{PostgresStore, sequences, sql};
use crate::store::pool::Call;
use crate::store::rows::column;
use crate::store::{ActivityFacts, DatabaseFacts, PostgresFacts, SchemaFacts, SnapshotHolder, StoreError};

/// The privileges that the daemon and the CLI need on each table and view. `config/postgresql-roles.sql` grants them.
pub(super) const PRIVILEGES: [(&str, &str); 48] = [
    ("activity", "SELECT INSERT DELETE"),
    ("cleanups", "SELECT INSERT UPDATE DELETE"),
    ("cronlatch_hold_ends", "SELECT"),
    ("cronlatch_job_pauses", "SELECT"),
    ("cronlatch_owed_cleanups", "SELECT"),
    ("cronlatch_queue", "SELECT"),
    ("cronlatch_schema", "SELECT"),
    ("cronlatch_silences", "SELECT"),
    ("database_identity", "SELECT"),
    ("definition_hashes", "SELECT INSERT UPDATE DELETE"),
    ("distributed_locks", "SELECT INSERT UPDATE DELETE"),
    ("forced_releases", "SELECT INSERT DELETE"),
    ("former_daemons", "SELECT DELETE"),
    ("grant_log", "SELECT"),
    ("former_schedules", "SELECT INSERT DELETE"),
    ("holds", "SELECT INSERT UPDATE DELETE"),
    ("host_drains", "SELECT INSERT UPDATE DELETE"),
    ("host_jobs", "SELECT INSERT UPDATE DELETE"),
    ("hosts", "SELECT INSERT UPDATE DELETE"),
    ("job_definitions", "SELECT"),
    ("incidents", "SELECT INSERT UPDATE DELETE"),
    ("job_policies", "SELECT INSERT UPDATE DELETE"),
    ("job_progress", "SELECT INSERT UPDATE DELETE"),
    ("job_upstreams", "SELECT INSERT DELETE"),
    ("jobs", "SELECT INSERT UPDATE"),
    ("lock_limits", "SELECT INSERT UPDATE DELETE"),
    ("lock_refusals", "SELECT INSERT UPDATE DELETE"),
    ("lock_slots", "SELECT INSERT UPDATE DELETE"),
    ("lock_waiters", "SELECT INSERT UPDATE DELETE"),
    ("notices", "SELECT INSERT UPDATE DELETE"),
    ("notifications", "SELECT INSERT UPDATE DELETE"),
    ("outages", "SELECT INSERT DELETE"),
    ("pause_windows", "SELECT INSERT UPDATE DELETE"),
    ("pauses", "SELECT INSERT UPDATE DELETE"),
    ("problem_timers", "SELECT INSERT DELETE"),
    ("requests", "SELECT INSERT UPDATE DELETE"),
    ("restores", "SELECT INSERT"),
    ("run_output_chunks", "SELECT INSERT UPDATE DELETE"),
    ("run_outputs", "SELECT INSERT UPDATE DELETE"),
    ("runs", "SELECT INSERT UPDATE DELETE"),
    ("scheduled_jobs", "SELECT INSERT DELETE"),
    ("schedules_read", "SELECT INSERT UPDATE DELETE"),
    ("sign_outs", "SELECT INSERT DELETE"),
    ("silences", "SELECT INSERT UPDATE DELETE"),
    ("start_watches", "SELECT INSERT UPDATE DELETE"),
    ("subscriptions", "SELECT INSERT DELETE"),
    ("time_zone_rules", "SELECT INSERT"),
    ("trigger_ranges", "SELECT INSERT DELETE"),
];

impl PostgresStore {
    pub async fn examine(&self) -> Result<DatabaseFacts, StoreError> {
        const OPERATION: &str = "inspect the database server";
        let keeps_sessions = self.pooler || self.keeps_sessions().await?;
        // Unnamed statements: behind an undeclared pooler, the next statement may run in another session.
        let row = self.fetch_one(OPERATION, self.query(sql::EXAMINE).persistent(false)).await?;
        let privileges =
            self.query(sql::MISSING_PRIVILEGES).persistent(false).bind(PRIVILEGES.map(|(table, _)| table).to_vec());
        let privileges = privileges.bind(PRIVILEGES.map(|(_, verbs)| verbs).to_vec());
        let privileges = self.fetch_all(OPERATION, privileges).await?;
        Ok(DatabaseFacts::Postgres(PostgresFacts {
            version: column(&row, "version")?,
            version_number: column(&row, "version_number")?,
            is_standby: column(&row, "is_standby")?,
            is_read_only: column(&row, "is_read_only")?,
            isolation: column(&row, "isolation")?,
            statement_timeout_ms: column(&row, "statement_timeout_ms")?,
            synchronous_commit: column(&row, "synchronous_commit")?,
            max_connections: column(&row, "max_connections")?,
            missing_rights: privileges.iter().map(|row| column(row, "missing")).collect::<Result<_, _>>()?,
            keeps_sessions,
        }))
    }
}

impl PostgresStore {
    pub(in crate::store) async fn examine_schema(&self) -> Result<SchemaFacts, StoreError> {
        let mut call = self.work.call_within("inspect the sequences and privileges", MIGRATION_TIMEOUT).await?;
        // The transaction keeps a pooler on one session. Dropping the call ends it.
        call.run(|connection| connection.execute(AssertSqlSafe(sql::begin(self.schema.as_ref())))).await?;
        let behind = sequences::behind(&mut call).await?;
        let query =
            sqlx::query_as(sql::EXAMINE_SCHEMA).persistent(false).bind(PRIVILEGES.map(|(table, _)| table).to_vec());
        let (token_cache, other_readers) = call.run(|connection| query.fetch_one(connection)).await?;
        let activity = match call.run(|connection| connection.fetch_one(sql::EXAMINE_ACTIVITY)).await {
            Err(StoreError::Refused { .. }) => None,
            row => Some(activity_facts(&row?)?),
        };
        Ok(SchemaFacts {
            sequences_behind: behind.into_iter().map(|(name, _)| name).collect(),
            token_cache,
            other_readers,
            activity,
        })
    }

    /// Checks that a connection keeps its server session. A transaction-mode pooler gives the first connection's
    /// session to the second, which pins it in a transaction, so the first connection gets a different one.
    async fn keeps_sessions(&self) -> Result<bool, StoreError> {
        const OPERATION: &str = "check for a connection pooler";
        let mut first = self.work.call("connect").await?;
        let before = session(&mut first).await?;
        let mut second = self.work.call(OPERATION).await?;
        second.run(|connection| connection.execute("BEGIN")).await?;
        session(&mut second).await?;
        let after = session(&mut first).await?;
        first.done();
        // Dropping `second` closes its connection and ends its transaction.
        Ok(before == after)
    }
}

fn activity_facts(row: &PgRow) -> Result<ActivityFacts, StoreError> {
    let text = |name| column::<Option<String>>(row, name).map(Option::unwrap_or_default);
    let (name, role, application) = (text("name")?, text("role")?, text("application")?);
    let old_snapshot = match text("kind")?.as_str() {
        "session" => Some(SnapshotHolder::Session { pid: name, role, application }),
        "prepared" => Some(SnapshotHolder::PreparedTransaction(name)),
        "slot" => Some(SnapshotHolder::ReplicationSlot(name)),
        _ => None,
    };
    let (waits_for_standby, lacks_statistics) = (column(row, "waits_for_standby")?, column(row, "lacks_statistics")?);
    Ok(ActivityFacts { waits_for_standby, lacks_statistics, old_snapshot })
}

async fn session(call: &mut Call<PgConnection>) -> Result<i32, StoreError> {
    let row = call.run(|connection| connection.fetch_one(sql::SESSION)).await?;
    column(&row, "session")
}
