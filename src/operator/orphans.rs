//! Finds the runs that are recorded as claimed or running although their daemon is dead.
//!
//! Such a run keeps its state until its lock has expired and another host records it as lost. Its processes may be gone,
//! or may still run on a host that cannot reach the database.

use std::collections::HashMap;

use chrono::{DateTime, Utc};

use super::timestamp;
use crate::fleet::HostRow;
use crate::lock::PublicOwner;
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::{RunId, RunState};

/// What people see in place of the state of such a run.
pub(crate) const HOST_DEAD: &str = "host dead";

/// The last heartbeat of each such run's daemon.
#[derive(Clone, Debug, Default)]
pub(crate) struct Orphans(HashMap<RunId, DateTime<Utc>>);

impl Orphans {
    /// Sends no query if none of the runs is active. Cancel safe.
    pub(crate) async fn read(store: &Store, runs: &[&RunRow]) -> Result<Self, StoreError> {
        let mut runs = Vec::from_iter(runs.iter().copied().filter(|run| is_active(run)));
        if runs.is_empty() {
            return Ok(Self::default());
        }
        // Read in this order, so that a daemon that starts in between counts as live.
        let mut dead = store.known_hosts().await?;
        let live = store.hosts().await?;
        dead.retain(|daemon| live.iter().all(|other| other.instance != daemon.instance));
        runs.retain(|run| dead.iter().any(|daemon| run.host.as_deref() == Some(daemon.name.as_str())));
        if runs.is_empty() {
            return Ok(Self::default());
        }
        let locks = store.locks().await?;
        let holders = locks.iter().filter(|lock| lock.is_live()).map(|lock| &lock.holder);
        let owners: HashMap<RunId, &PublicOwner> = holders.filter_map(|it| Some((it.run?, &it.owner))).collect();
        let belongs_to = |run: &RunRow, daemon: &HostRow| {
            let is_on_host = run.host.as_deref() == Some(daemon.name.as_str());
            // The owner tells the daemon from its successor on the same host, and from `cronlatch run`.
            is_on_host && owners.get(&run.run).is_none_or(|it| it.as_str().ends_with(&daemon.instance.to_string()))
        };
        runs.retain(|run| !live.iter().any(|daemon| belongs_to(run, daemon)));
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

    /// Returns the state of any run, for people.
    pub(crate) fn state_of(&self, run: &RunRow) -> &'static str {
        if self.includes(run) { HOST_DEAD } else { run.state.as_str() }
    }

    /// Explains the state of a run whose daemon is dead. Returns `None` for any other run.
    pub(crate) fn reason(&self, run: &RunRow) -> Option<String> {
        self.reason_with(run, timestamp::display)
    }

    pub(crate) fn reason_with(&self, run: &RunRow, format_time: impl Fn(DateTime<Utc>) -> String) -> Option<String> {
        let seen_at = format_time(self.last_seen(run)?);
        Some(format!(
            "its daemon was last seen at {seen_at}; unless it returns, the run is recorded as lost when its lock expires"
        ))
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = RunId> {
        self.0.keys().copied()
    }
}

fn is_active(run: &RunRow) -> bool {
    matches!(run.state, RunState::Claimed | RunState::Running)
}
