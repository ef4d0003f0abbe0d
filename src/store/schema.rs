//! Schema versions and migrations.
//!
//! Migrations are numbered, have the same file names for both databases, and are never edited after release. They run
//! in one transaction that locks the version row, so hosts that start together apply them once. `min_reader` allows
//! rolling upgrades: an older binary can use a newer schema as long as its own version is not below that value. A
//! migration that raises it first requires the [older daemons](older_daemons) to be gone.

pub(super) mod local_times;
pub(super) mod older_daemons;

use std::time::Duration;

use super::{SchemaError, Store, StoreError};
use crate::fleet::ClusterName;

/// The schema version that this binary requires: the number of its newest migration.
pub const SCHEMA_VERSION: i64 = 47;

/// The timeout of a migration once it holds its locks. It is long because indexing takes about 6 s per million runs
/// (measured), and an interrupted migration has to start again.
pub(super) const MIGRATION_WORK_TIMEOUT: Duration = Duration::from_secs(1_800);

/// The lowest schema version that a binary must support to use this one.
pub(super) const MIN_READER: i64 = 47;

/// The text of each migration of a database, from version 1 on.
macro_rules! migrations {
    ($database:literal) => {
        migrations!($database:
            "0001_initial" "0002_schedules" "0003_outcomes" "0004_operators" "0005_releases_and_restarts"
            "0006_lost_commits" "0007_time_zones" "0008_lock_order" "0009_notification_outbox" "0010_stored_output"
            "0011_chain_repair" "0012_health" "0013_lock_queues" "0014_job_api" "0015_sign_outs" "0016_batches"
            "0017_waiting_policy" "0018_trigger_outcomes" "0019_alert_state" "0020_exclusive_holders"
            "0021_cluster_alerts" "0022_cleanups" "0023_pause_windows" "0024_daemon_uptime" "0025_backfills"
            "0026_cheaper_calls" "0027_backlog_targets" "0028_stopped_hosts" "0029_job_incidents" "0030_start_watches"
            "0031_waiting_decisions" "0032_waiting_facts" "0033_blockers_by_host" "0034_aged_history" "0035_activity"
            "0036_lock_clients" "0037_declines" "0038_repeated_calls" "0039_ephemeral_hosts" "0040_report_facts"
            "0041_run_on_return" "0042_lost_runs" "0043_restarted_hosts" "0044_crash_loops" "0045_calls_in_progress"
            "0046_former_copies" "0047_one_release"
        )
    };
    ($database:literal: $($name:literal)+) => {
        [$(include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/migrations/", $database, "/", $name, ".sql"))),+]
    };
}
pub(super) use migrations;

pub(super) type Migrations = [&'static str; SCHEMA_VERSION as usize];

pub(super) fn migrations_after(all: &Migrations, version: i64) -> &[&'static str] {
    usize::try_from(version).ok().and_then(|applied| all.get(applied..)).unwrap_or_default()
}

/// The result of [`Store::migrate`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Migrated {
    /// The previous version; 0 if there was no schema.
    pub from: i64,
    /// The current version.
    pub to: i64,
}

/// Schema management.
impl Store {
    /// Atomically migrates the schema to [`SCHEMA_VERSION`]. Several hosts can call this at once. It waits up to a minute
    /// for other transactions, in short attempts that block other clients for at most two seconds each.
    ///
    /// If daemons that could not use the result have not signed off, it first watches them for three of their heartbeats.
    ///
    /// # Errors
    /// Returns [`SchemaError::OlderDaemons`] if one of them is alive, [`StoreError::Busy`] if the wait times out, and
    /// [`SchemaError::OtherCluster`] if the database belongs to a different cluster.
    pub async fn migrate(&self) -> Result<Migrated, StoreError> {
        let dead = match self.check_schema().await {
            Err(StoreError::Schema(SchemaError::OlderDaemons { found, .. })) => self.watch_older_daemons(found).await?,
            // The migration reports these with its own advice, or tries again.
            Ok(()) | Err(StoreError::Schema(_) | StoreError::Busy { .. } | StoreError::Refused { .. }) => Vec::new(),
            Err(error) => return Err(error),
        };
        on_database!(self.migrate(&dead))
    }

    /// Builds any missing indexes for history listings, which affect only speed. This can take minutes, but does not
    /// block other clients, and may continue in the database if the call is cancelled. On SQLite, migrations build
    /// these indexes.
    ///
    /// Returns `false` if another process is building them, in which case the caller should retry later. Idempotent.
    pub async fn index_history(&self) -> Result<bool, StoreError> {
        on_database!(self.index_history())
    }

    /// Checks that this binary can use the database. Fails with [`StoreError::Schema`] if the schema version or the
    /// [cluster name](super::OpenOptions::cluster) does not match.
    pub async fn check_schema(&self) -> Result<(), StoreError> {
        let result = on_database!(self.check_schema());
        if let Err(StoreError::Schema(SchemaError::Older { found, .. })) = result
            && found < MIN_READER
        {
            older_daemons::require_none(found, &self.older_daemons().await?, &[])?;
        }
        result
    }

    /// Stores the [configured cluster name](super::OpenOptions::cluster), if any, in a database that has none. The
    /// first name stored is permanent. No write privilege is needed if the name is already stored.
    ///
    /// Fails with [`SchemaError::OtherCluster`] if the database has a different name.
    pub async fn name_cluster(&self) -> Result<(), StoreError> {
        on_database!(self.name_cluster())
    }

    /// Returns the stored cluster name, if any. Fails with [`SchemaError::Missing`] if there is no schema.
    pub async fn cluster(&self) -> Result<Option<String>, StoreError> {
        on_database!(self.cluster())
    }
}

/// The row of `cronlatch_schema`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SchemaRow {
    /// 0 before the first migration.
    pub version: i64,
    pub min_reader: i64,
    /// Not validated, because another version may accept other names.
    pub cluster: Option<String>,
}

impl SchemaRow {
    /// Returns whether this binary can use the schema without migrating it.
    pub fn is_current(&self) -> bool {
        self.version >= SCHEMA_VERSION && self.min_reader <= SCHEMA_VERSION
    }

    /// Fails if the database belongs to another cluster. An unnamed database is accepted.
    pub fn require_cluster(&self, wanted: Option<&ClusterName>) -> Result<(), SchemaError> {
        match (&self.cluster, wanted) {
            (Some(found), Some(wanted)) if found != wanted.as_str() => {
                Err(SchemaError::OtherCluster { found: found.clone(), wanted: wanted.clone() })
            }
            _ => Ok(()),
        }
    }

    /// Fails if the schema is too new for this binary.
    pub fn require_known(&self) -> Result<(), SchemaError> {
        let Self { version: found, min_reader, .. } = *self;
        match min_reader > SCHEMA_VERSION {
            true => Err(SchemaError::Newer { found, min_reader, known: SCHEMA_VERSION }),
            false => Ok(()),
        }
    }
}

/// Checks that this binary can use the schema. The cluster is checked before the version, so that a user is never
/// advised to migrate another cluster's database.
pub(super) fn check_compatible(found: Option<&SchemaRow>, wanted: Option<&ClusterName>) -> Result<(), SchemaError> {
    let row = found.filter(|row| row.version > 0).ok_or(SchemaError::Missing)?;
    row.require_cluster(wanted)?;
    row.require_known()?;
    match row.version < SCHEMA_VERSION {
        true => Err(SchemaError::Older { found: row.version, needed: SCHEMA_VERSION }),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_newer_schema_is_refused_only_below_its_oldest_reader() {
        let check =
            |version, min_reader| check_compatible(Some(&SchemaRow { version, min_reader, cluster: None }), None);
        assert_eq!(check(99, SCHEMA_VERSION), Ok(()));
        assert_eq!(
            check(99, SCHEMA_VERSION + 1),
            Err(SchemaError::Newer { found: 99, min_reader: SCHEMA_VERSION + 1, known: SCHEMA_VERSION })
        );
        assert_eq!(check(1, 1), Err(SchemaError::Older { found: 1, needed: SCHEMA_VERSION }));
        assert_eq!(check(0, 0), Err(SchemaError::Missing));
        assert_eq!(check_compatible(None, None), Err(SchemaError::Missing));
    }

    #[test]
    fn another_clusters_database_is_refused_at_any_version() {
        let wanted = ClusterName::new("staging").expect("a name");
        let check = |version, cluster: Option<&str>| {
            let row = SchemaRow { version, min_reader: 1, cluster: cluster.map(str::to_owned) };
            check_compatible(Some(&row), Some(&wanted))
        };
        let refusal = Err(SchemaError::OtherCluster { found: "production".to_owned(), wanted: wanted.clone() });
        assert_eq!(check(SCHEMA_VERSION, Some("production")), refusal);
        assert_eq!(check(1, Some("production")), refusal);
        assert_eq!(check(SCHEMA_VERSION, Some("staging")), Ok(()));
        assert_eq!(check(SCHEMA_VERSION, None), Ok(()), "it has no name yet");
    }
}
