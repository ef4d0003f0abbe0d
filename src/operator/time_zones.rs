//! The tzdata versions of the hosts and of the cluster.

use std::sync::Arc;

use crate::fleet::InstanceId;
use crate::job::Job;
use crate::job::tzdata::{self, History, Version};
use crate::store::{HostTzdata, Store, StoreError, zone_histories};

#[derive(Clone, Debug, Default)]
pub(crate) struct TzdataReport {
    /// The live daemons.
    pub hosts: Vec<HostTzdata>,
    /// The zones of this host's jobs for which the cluster has rules.
    pub zones: Vec<Arc<History>>,
}

/// Loads the cluster's rules into this process, for commands that compute past or future triggers.
pub(crate) async fn load_shared_rules(store: &Store) -> Result<(), StoreError> {
    tzdata::set_cluster_histories(zone_histories(store).await?);
    Ok(())
}

/// The tzdata versions of the live daemons.
pub(crate) async fn host_versions(store: &Store) -> Result<TzdataReport, StoreError> {
    Ok(TzdataReport { hosts: store.host_tzdata().await?, ..TzdataReport::default() })
}

impl TzdataReport {
    pub(crate) async fn read(store: &Store, jobs: &[Arc<Job>]) -> Result<Self, StoreError> {
        load_shared_rules(store).await?;
        Self::read_with_loaded_rules(store, jobs).await
    }

    /// Leaves the rules of this process as they are, because a daemon maintains them itself.
    pub(crate) async fn read_with_loaded_rules(store: &Store, jobs: &[Arc<Job>]) -> Result<Self, StoreError> {
        let hosts = host_versions(store).await?.hosts;
        let mut zones = tzdata::cluster_histories();
        zones.retain(|history| jobs.iter().any(|job| job.schedule.rules_zone() == Some(history.zone())));
        Ok(Self { hosts, zones })
    }

    /// The version of a daemon; `None` if it is not alive.
    pub(crate) fn version_of(&self, instance: InstanceId) -> Option<String> {
        self.hosts.iter().find(|host| host.instance == instance).map(|host| host.version.to_string())
    }

    /// The hosts whose tzdata is older than that of another host or of the cluster, as `web-1 (2026f)`.
    pub(crate) fn outdated_hosts(&self) -> Vec<String> {
        let newest = self.newest_version();
        let outdated = self.hosts.iter().filter(|host| Some(host.version.clone()) < newest);
        outdated.map(|host| format!("{} ({})", host.name, host.version)).collect()
    }

    pub(crate) fn newest_version(&self) -> Option<Version> {
        let zone_versions = self.zones.iter().map(|history| history.latest().rules.version.clone());
        self.hosts.iter().map(|host| host.version.clone()).chain(zone_versions).max()
    }
}
