//! Lists the hosts, and gives them the JSON form that the CLI and the API share.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};
use serde::Serialize;
use utoipa::ToSchema;

use super::time_zones::host_versions;
use super::timestamp;
use crate::fleet::{HostName, HostRow, InstanceId};
use crate::store::members::AbsentHost;
use crate::store::{HostDrain, Store, StoreError};

/// The state of one host name. `newest` is its most recently seen daemon.
pub(crate) struct HostState {
    pub name: HostName,
    pub newest: Option<HostRow>,
    pub is_alive: bool,
    pub tzdata: Option<String>,
    pub running: u64,
    pub drain: Option<HostDrain>,
    pub absent: Option<AbsentHost>,
}

impl HostState {
    pub(crate) fn is_stopped(&self) -> bool {
        self.absent.as_ref().is_some_and(|host| !host.has_died)
    }

    pub(crate) fn seen_at(&self) -> Option<DateTime<Utc>> {
        self.newest.as_ref().map(|host| host.seen_at).or(self.absent.as_ref().map(|host| host.since))
    }
}

/// Returns the JSON list. Unless `all` is set, it has only the hosts that have a registered daemon or are drained,
/// because its readers take any other that is not alive for a problem.
pub(crate) fn hosts_json(hosts: &[HostState], all: bool) -> Vec<HostJson> {
    hosts.iter().filter(|host| all || host.newest.is_some() || host.drain.is_some()).map(HostJson::from).collect()
}

/// Returns every host that belongs to the cluster or is drained. Cancel safe.
pub(crate) async fn read_hosts(store: &Store) -> Result<Vec<HostState>, StoreError> {
    let alive: BTreeSet<InstanceId> = store.hosts().await?.into_iter().map(|host| host.instance).collect();
    let daemons = store.known_hosts().await?;
    let mut active = store.active_runs().await?;
    let mut drains: BTreeMap<HostName, HostDrain> =
        store.drains().await?.into_iter().map(|drain| (drain.host.clone(), drain)).collect();
    let mut newest: BTreeMap<HostName, HostRow> = BTreeMap::new();
    for daemon in daemons {
        if newest.get(&daemon.name).is_none_or(|known| known.seen_at < daemon.seen_at) {
            newest.insert(daemon.name.clone(), daemon);
        }
    }
    let absent = store.absent_hosts().await?;
    let mut absent = BTreeMap::from_iter(absent.into_iter().map(|host| (host.name.clone(), host)));
    let names: BTreeSet<HostName> = newest.keys().chain(drains.keys()).chain(absent.keys()).cloned().collect();
    let versions = host_versions(store).await?;
    let known = |name: HostName| HostState {
        tzdata: newest.get(&name).and_then(|host| versions.version_of(host.instance)),
        is_alive: newest.get(&name).is_some_and(|host| alive.contains(&host.instance)),
        newest: newest.remove(&name),
        running: active.remove(name.as_str()).unwrap_or_default(),
        drain: drains.remove(&name),
        absent: absent.remove(&name),
        name,
    };
    Ok(names.into_iter().map(known).collect())
}

/// A host of the cluster.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Host)]
pub(crate) struct HostJson {
    host: String,
    alive: bool,
    stopping: bool,
    /// When its daemon was stopped, if it has none.
    stopped_at: Option<String>,
    seen_at: Option<String>,
    /// The number of runs in progress.
    running: u64,
    version: Option<String>,
    tzdata: Option<String>,
    drained: bool,
    drained_since: Option<String>,
    drained_by: Option<String>,
    drained_reason: Option<String>,
}

impl From<&HostState> for HostJson {
    fn from(state: &HostState) -> Self {
        let (newest, drain) = (state.newest.as_ref(), state.drain.as_ref());
        Self {
            host: state.name.to_string(),
            alive: state.is_alive,
            stopping: newest.is_some_and(|host| state.is_alive && host.draining),
            stopped_at: state.seen_at().filter(|_| state.is_stopped()).map(timestamp::json),
            seen_at: newest.map(|host| timestamp::json(host.seen_at)),
            running: state.running,
            version: newest.map(|host| host.version.clone()),
            tzdata: state.tzdata.clone(),
            drained: drain.is_some(),
            drained_since: drain.map(|drain| timestamp::json(drain.from)),
            drained_by: drain.map(|drain| drain.by.clone()),
            drained_reason: drain.and_then(|drain| drain.reason.clone()),
        }
    }
}
