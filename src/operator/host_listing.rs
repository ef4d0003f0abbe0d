//! Lists the hosts, and gives them the JSON form that the CLI and the API share.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use utoipa::ToSchema;

use super::time_zones::host_versions;
use super::timestamp;
use crate::fleet::{HostName, HostRow, InstanceId};
use crate::store::{HostDrain, SharedStore, StoreError};

/// The state of one host name. `newest` is its most recently seen daemon.
pub(crate) struct HostState {
    pub name: HostName,
    pub newest: Option<HostRow>,
    pub is_alive: bool,
    pub tzdata: Option<String>,
    pub running: u64,
    pub drain: Option<HostDrain>,
}

/// Returns every host that has a registered daemon or is drained. Cancel safe.
pub(crate) async fn read_hosts(store: &SharedStore) -> Result<Vec<HostState>, StoreError> {
    let alive: BTreeSet<InstanceId> = store.hosts().await?.into_iter().map(|host| host.instance).collect();
    let daemons = store.known_hosts().await?;
    let mut active = store.under_way().await?;
    let mut drains: BTreeMap<HostName, HostDrain> =
        store.drains().await?.into_iter().map(|drain| (drain.host.clone(), drain)).collect();
    let mut newest: BTreeMap<HostName, HostRow> = BTreeMap::new();
    for daemon in daemons {
        if newest.get(&daemon.name).is_none_or(|known| known.seen_at < daemon.seen_at) {
            newest.insert(daemon.name.clone(), daemon);
        }
    }
    let names: BTreeSet<HostName> = newest.keys().chain(drains.keys()).cloned().collect();
    let versions = host_versions(store).await?;
    let known = |name: HostName| HostState {
        tzdata: newest.get(&name).and_then(|host| versions.version_of(host.instance)),
        is_alive: newest.get(&name).is_some_and(|host| alive.contains(&host.instance)),
        newest: newest.remove(&name),
        running: active.remove(name.as_str()).unwrap_or_default(),
        drain: drains.remove(&name),
        name,
    };
    Ok(names.into_iter().map(known).collect())
}

/// A host that has a registered daemon or is drained.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Host)]
pub(crate) struct HostJson {
    host: String,
    alive: bool,
    stopping: bool,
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
