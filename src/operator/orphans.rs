//! Finds the runs that are recorded as claimed or running although their daemon is dead.
//!
//! Such a run keeps its state until its lock has expired and another host records it as lost. Its processes may be gone,
//! or may still run on a host that cannot reach the database.

use std::collections::HashMap;

use chrono::{DateTime, Utc};

use super::held_locks::HeldLock;
use crate::fleet::HostRow;
use crate::lock::PublicOwner;
use crate::store::{RunRow, SharedStore, StoreError};
use crate::trigger::{RunId, RunState};

/// The last heartbeat of each such run's daemon.
#[derive(Clone, Debug, Default)]
pub(crate) struct Orphans(HashMap<RunId, DateTime<Utc>>);

impl Orphans {
    /// `locks` are the held locks. There is no query if `live` daemons hold those of all active runs. Cancel safe.
    pub(crate) async fn read(
        store: &SharedStore,
        open: &[RunRow],
        locks: &[HeldLock],
        live: &[HostRow],
    ) -> Result<Self, StoreError> {
        let holders = locks.iter().map(|lock| &lock.row.holder);
        let owners: HashMap<RunId, &PublicOwner> = holders.filter_map(|it| Some((it.run?, &it.owner))).collect();
        let belongs_to = |run: &RunRow, daemon: &HostRow| {
            let is_on_host = run.host.as_deref() == Some(daemon.name.as_str());
            // The owner tells the daemon from its successor on the same host, and from `cronlatch run`.
            is_on_host && owners.get(&run.run).is_none_or(|it| it.as_str().ends_with(&daemon.instance.to_string()))
        };
        let mut runs = Vec::from_iter(open.iter().filter(|run| is_active(run)));
        runs.retain(|run| !live.iter().any(|daemon| belongs_to(run, daemon)));
        if runs.is_empty() {
            return Ok(Self::default());
        }
        // Read in this order, so that a daemon that starts in between counts as live.
        let (mut dead, live) = (store.known_hosts().await?, store.hosts().await?);
        dead.retain(|daemon| live.iter().all(|other| other.instance != daemon.instance));
        let last_seen = |run: &RunRow| dead.iter().filter(|it| belongs_to(run, it)).map(|it| it.seen_at).max();
        Ok(Self(runs.into_iter().filter_map(|run| Some((run.run, last_seen(run)?))).collect()))
    }

    /// Returns the last heartbeat of the run's daemon if that is dead. The row may be newer than this set.
    pub(crate) fn last_seen(&self, run: &RunRow) -> Option<DateTime<Utc>> {
        self.0.get(&run.run).copied().filter(|_| is_active(run))
    }

    pub(crate) fn includes(&self, run: &RunRow) -> bool {
        self.last_seen(run).is_some()
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = RunId> {
        self.0.keys().copied()
    }
}

fn is_active(run: &RunRow) -> bool {
    matches!(run.state, RunState::Claimed | RunState::Running)
}
