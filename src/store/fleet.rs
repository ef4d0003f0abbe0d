//! Host heartbeats and the list of live daemons.

use std::collections::BTreeSet;
use std::time::Duration;

use super::backend::{Backend, Sql};
use super::rows::{self, HOST_COLUMNS};
use super::{Database, SchemaError, Store, StoreError, TokenCounter};
use crate::clock::Sample;
use crate::fleet::{HostName, HostRow, InstanceId, Label};
use crate::job::tzdata;
use crate::lock::FencingToken;

/// What a daemon reports about itself in each host heartbeat.
#[derive(Clone, Debug)]
pub struct HostHeartbeat {
    /// The daemon instance.
    pub instance: InstanceId,
    /// The host's name.
    pub name: HostName,
    /// The daemon's cronlatch version.
    pub version: String,
    /// The host's labels.
    pub labels: Vec<String>,
    /// The hash of the daemon's job definitions.
    pub schedule_digest: String,
    /// The host's wall clock minus the database's, in milliseconds.
    pub clock_offset_ms: Option<i64>,
    /// Whether the daemon has stopped accepting new runs.
    pub draining: bool,
    /// The time without a heartbeat after which ranking treats the daemon as dead.
    pub stale_after: Duration,
    /// The highest fencing token that the daemon has seen; 0 for none.
    pub highest_token: FencingToken,
}

/// The result of [`Store::beat`].
#[derive(Clone, Debug)]
pub struct Fleet {
    /// All live daemons, including the caller, ordered by instance.
    pub live: Vec<HostRow>,
    /// The state of the fencing token sequence.
    pub counter: TokenCounter,
    /// A reading of the database's clock.
    pub sample: Sample,
}

/// Fleet membership. It is used for ranking and display; no safety guarantee depends on it.
impl Store {
    /// Records a heartbeat of this daemon and returns the live daemons. Idempotent.
    ///
    /// Fails with [`SchemaError::Newer`] if a later release has migrated the database beyond what this one can use.
    pub async fn beat(&self, beat: &HostHeartbeat) -> Result<Fleet, StoreError> {
        let tzdata_version = tzdata::host_data().version_in_use().to_string();
        let result = on_database!(self.write_heartbeat(beat, &tzdata_version));
        // Such a migration may also have renamed what the heartbeat uses.
        if matches!(result, Err(StoreError::Refused { .. }))
            && let Err(newer @ StoreError::Schema(SchemaError::Newer { .. })) = self.check_schema().await
        {
            return Err(newer);
        }
        result
    }

    /// Records that this daemon is stopping, and deletes the dead daemons that it replaced on its host. Drop its
    /// [`Listener`](super::Listener) first, because this call waits for that connection to close.
    pub async fn leave(&self, instance: InstanceId) -> Result<(), StoreError> {
        // This host may have requeued runs that other hosts should pick up.
        self.write_and_notify("record this host's shutdown", LEAVE).bind(instance).execute().await?;
        if let Database::Postgres(db) = &self.0 {
            db.close_listener_pool().await;
        }
        Ok(())
    }

    /// Returns the live daemons without recording a heartbeat.
    pub async fn hosts(&self) -> Result<Vec<HostRow>, StoreError> {
        self.read("list hosts", LIVE_HOSTS).map(rows::host).await
    }
}

/// Also deletes the crashed daemons that this one replaced, which would otherwise count as dead again.
const LEAVE: Sql = Sql::Composed(|dialect| {
    let stop = format!(
        "UPDATE host_jobs
SET stopped_at = c.now, seen_at = c.now, has_died = false, labels = h.labels
FROM {} CROSS JOIN hosts h WHERE h.instance = $1 AND h.name = host_jobs.host",
        dialect.clock()
    );
    let delete = "DELETE FROM hosts
WHERE instance = $1 OR seen_at < (SELECT own.started_at FROM hosts own WHERE own.instance = $1 AND own.name = hosts.name)";
    dialect.pick(format!("WITH stopped AS ({stop}) {delete}"), format!("{stop}; {delete}"))
});

pub(super) const LIVE_HOSTS: Sql = Sql::Composed(|dialect| {
    format!("SELECT {HOST_COLUMNS} FROM hosts WHERE {} ORDER BY instance", host_is_live!(dialect, "hosts"))
});

/// Decodes a JSON array of labels. Labels that this version considers invalid are omitted, since no job here can
/// require them.
pub(super) fn labels(json: &str) -> BTreeSet<Label> {
    let names: Vec<String> = serde_json::from_str(json).unwrap_or_default();
    names.into_iter().filter_map(|name| Label::new(name).ok()).collect()
}
