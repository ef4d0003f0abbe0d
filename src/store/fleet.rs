//! Host heartbeats and the list of live daemons.

use std::collections::BTreeSet;
use std::time::Duration;

use async_trait::async_trait;

use super::backend::{Backend, Sql};
use super::rows::{self, HOST_COLUMNS};
use super::sessions::UiSessions;
use super::{StoreError, TimeZones, TokenCounter};
use crate::clock::Sample;
use crate::fleet::{HostName, HostRow, InstanceId, Label};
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

/// The result of [`Hosts::beat`].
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
#[async_trait]
pub trait Hosts: Send + Sync {
    /// Records a heartbeat of this daemon and returns the live daemons. Idempotent.
    async fn beat(&self, beat: &HostHeartbeat) -> Result<Fleet, StoreError>;

    /// Records that this daemon is stopping, and deletes the dead daemons that it replaced on its host. Drop its
    /// [`Listener`](super::Listener) first, because this call waits for that connection to close.
    async fn leave(&self, instance: InstanceId) -> Result<(), StoreError>;

    /// Returns the live daemons without recording a heartbeat.
    async fn hosts(&self) -> Result<Vec<HostRow>, StoreError>;

    /// The time zone rules that the hosts share. Without them, a daemon keeps the rules that its jobs were read with.
    #[doc(hidden)]
    fn time_zones(&self) -> Option<&dyn TimeZones> {
        None
    }

    /// The sign-outs that the hosts share. Without them, signing out ends a session only on one daemon.
    #[doc(hidden)]
    fn ui_sessions(&self) -> Option<&dyn UiSessions> {
        None
    }
}

#[doc(hidden)]
#[async_trait]
impl<B: Backend> Hosts for B {
    async fn beat(&self, beat: &HostHeartbeat) -> Result<Fleet, StoreError> {
        self.record_heartbeat(beat, None).await
    }

    async fn leave(&self, instance: InstanceId) -> Result<(), StoreError> {
        // This host may have requeued runs that other hosts should pick up.
        self.write_and_notify("record this host's shutdown", LEAVE).bind(instance).execute().await?;
        self.close_listener().await;
        Ok(())
    }

    async fn hosts(&self) -> Result<Vec<HostRow>, StoreError> {
        self.read("list hosts", LIVE_HOSTS).map(rows::host).await
    }

    fn time_zones(&self) -> Option<&dyn TimeZones> {
        Some(self)
    }

    fn ui_sessions(&self) -> Option<&dyn UiSessions> {
        Some(self)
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
