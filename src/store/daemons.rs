//! The records of when daemons ran.
//!
//! A database trigger copies each row that is deleted from `hosts` to `former_daemons`, so daemons of every version
//! leave a record and heartbeats cost nothing more. A daemon runs only until its row is deleted. The newest rows of
//! that table therefore cover all daemons that ran since the earliest deletion among them, however many older rows are
//! pruned or left unread.

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::StoreError;
use super::backend::{Backend, Sql};
use super::fleet::labels;
use super::rows::{Row, column};
use crate::fleet::{HostName, InstanceId, Label, NO_JOBS_DIGEST};
use crate::store::Store;

/// A current or deleted row of `hosts`. A daemon has several if it returned after its row was deleted.
#[derive(Clone, Debug)]
pub struct DaemonRecord {
    pub(crate) instance: InstanceId,
    pub(crate) host: HostName,
    pub(crate) labels: BTreeSet<Label>,
    pub(crate) is_lock_service: bool,
    /// The first heartbeat, or the start of an earlier outage that the daemon reported.
    pub(crate) started_at: DateTime<Utc>,
    pub(crate) seen_at: DateTime<Utc>,
    pub(crate) stale_after: Duration,
    pub(crate) removed_at: Option<DateTime<Utc>>,
}

#[derive(Clone, Debug, Default)]
pub struct DaemonRecords {
    pub(crate) daemons: Vec<DaemonRecord>,
    /// The time from which no daemon is missing, if there is one. A restore may have lost any earlier record.
    pub(crate) complete_since: Option<DateTime<Utc>>,
    /// The database's time.
    pub(crate) now: DateTime<Utc>,
}

impl Store {
    /// Returns when current and former daemons ran.
    pub(crate) async fn daemon_records(&self) -> Result<DaemonRecords, StoreError> {
        let mut records = DaemonRecords::default();
        let mut restored_at: Option<DateTime<Utc>> = None;
        let mut removals: Vec<DateTime<Utc>> = Vec::new();
        for row in &self.read("read when daemons ran", DAEMONS).rows().await? {
            (records.now, restored_at) = (column(row, "now")?, column(row, "restored_at")?);
            removals.extend(column::<Option<DateTime<Utc>>>(row, "removed_at")?);
            if !row.text("name")?.is_empty() {
                records.daemons.push(daemon(row)?);
            }
        }
        records.complete_since = removals.into_iter().min().map(|first| restored_at.map_or(first, |at| at.max(first)));
        Ok(records)
    }
}

pub(super) async fn prune(store: &Store, keep_ms: i64) -> Result<(), StoreError> {
    store.write("prune the history", PRUNE).bind(-keep_ms).execute().await
}

fn daemon(row: &impl Row) -> Result<DaemonRecord, StoreError> {
    let first_heartbeat: DateTime<Utc> = column(row, "started_at")?;
    let first_outage: Option<DateTime<Utc>> = column(row, "outage_from")?;
    Ok(DaemonRecord {
        instance: column(row, "instance")?,
        host: column(row, "name")?,
        labels: labels(row.text("labels")?),
        is_lock_service: column::<Option<String>>(row, "schedule_digest")?.is_some_and(|it| it == NO_JOBS_DIGEST),
        started_at: first_outage.map_or(first_heartbeat, |at| at.min(first_heartbeat)),
        seen_at: column(row, "seen_at")?,
        stale_after: column(row, "stale_after_ms")?,
        removed_at: column(row, "removed_at")?,
    })
}

/// One statement, so that a daemon that stops meanwhile is in one of the two tables. The limit bounds the cost of a
/// daemon that restarts in a loop.
const DAEMONS: Sql = Sql::Composed(|dialect| {
    let (clock, columns) =
        (dialect.clock(), "instance, name, labels, stale_after_ms, started_at, seen_at, schedule_digest");
    format!(
        "SELECT d.*, c.now, (SELECT min(outage_from) FROM outages o WHERE o.instance = d.instance) AS outage_from,
       (SELECT max(coalesce(restored_at, cronlatch_now())) FROM restores) AS restored_at
FROM {clock} CROSS JOIN (
    SELECT * FROM (SELECT {columns}, removed_at FROM former_daemons ORDER BY removed_at DESC LIMIT 10000) newest
    UNION ALL SELECT {columns}, NULL FROM hosts
) d"
    )
});

/// Keeps the newest expired row, so that the records stay complete for the whole history.
const PRUNE: Sql = Sql::Composed(|dialect| {
    let expired_before = dialect.plus_millis("cronlatch_now()", "$1");
    format!(
        "DELETE FROM former_daemons WHERE removed_at IN (
    SELECT removed_at FROM former_daemons
    WHERE removed_at < (SELECT max(removed_at) FROM former_daemons WHERE removed_at < {expired_before})
    ORDER BY removed_at LIMIT 1000)"
    )
});
