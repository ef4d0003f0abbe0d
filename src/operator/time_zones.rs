//! The tzdata versions of the hosts and of the cluster, and the jobs that a difference affects.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use chrono_tz::Tz;

use crate::fleet::InstanceId;
use crate::job::TypedJob;
use crate::job::tzdata::{self, History, Version, Zone, released};
use crate::store::{Extensions, HostTzdata, SharedStore, StoreError, zone_histories};

/// A job is affected if one of its triggers moves within this time.
const LOOKAHEAD: TimeDelta = TimeDelta::days(366);

/// Messages name this many jobs. JSON and log fields have all of them.
const MAX_NAMED: usize = 20;

/// Jobs whose triggers differ on daemons of release 0.1.0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Mismatch {
    pub zone: Tz,
    pub hosts: Vec<String>,
    pub jobs: Vec<String>,
    /// Whether the other daemons have already switched. If not, all daemons use the outdated rules.
    pub may_run_twice: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct TzdataReport {
    /// The live daemons.
    pub hosts: Vec<HostTzdata>,
    /// The zones of this host's jobs for which the cluster has rules.
    pub zones: Vec<Arc<History>>,
    pub mismatches: Vec<Mismatch>,
}

/// Loads the cluster's rules into this process, for commands that compute past or future triggers.
pub(crate) async fn load_shared_rules(store: &SharedStore) -> Result<(), StoreError> {
    tzdata::set_cluster_histories(zone_histories(Extensions::of(store).time_zones()).await?);
    Ok(())
}

/// The tzdata versions of the live daemons.
pub(crate) async fn host_versions(store: &SharedStore) -> Result<TzdataReport, StoreError> {
    Ok(TzdataReport { hosts: Extensions::of(store).time_zones().host_tzdata().await?, ..TzdataReport::default() })
}

impl TzdataReport {
    pub(crate) async fn read(store: &SharedStore, jobs: &[Arc<TypedJob>]) -> Result<Self, StoreError> {
        load_shared_rules(store).await?;
        Self::read_with_loaded_rules(store, jobs).await
    }

    /// Leaves the rules of this process as they are, because a daemon maintains them itself.
    pub(crate) async fn read_with_loaded_rules(
        store: &SharedStore,
        jobs: &[Arc<TypedJob>],
    ) -> Result<Self, StoreError> {
        let hosts = host_versions(store).await?.hosts;
        let mut zones = tzdata::cluster_histories();
        zones.retain(|history| jobs.iter().any(|job| job.schedule.rules_zone() == Some(history.zone())));
        Ok(Self { mismatches: mismatches(jobs.iter().map(|job| &**job), &hosts, Utc::now()), hosts, zones })
    }

    /// The version of a daemon; `None` if it is not alive.
    pub(crate) fn version_of(&self, instance: InstanceId) -> Option<String> {
        self.hosts.iter().find(|host| host.instance == instance).map(|host| version(host).to_string())
    }

    /// The hosts whose tzdata is older than that of another host or of the cluster, as `web-1 (2026f)`.
    pub(crate) fn outdated_hosts(&self) -> Vec<String> {
        let newest = self.newest_version();
        let outdated = self.hosts.iter().filter(|host| Some(version(host)) < newest);
        outdated.map(|host| format!("{} ({})", host.name, version(host))).collect()
    }

    pub(crate) fn newest_version(&self) -> Option<Version> {
        let zone_versions = self.zones.iter().map(|history| history.latest().rules.version.clone());
        self.hosts.iter().map(version).chain(zone_versions).max()
    }
}

fn version(host: &HostTzdata) -> Version {
    host.version.as_deref().and_then(Version::parse).unwrap_or_else(released::version)
}

/// Returns one entry for each zone in which daemons without a tzdata version schedule some of `jobs` differently.
pub(crate) fn mismatches<'a>(
    jobs: impl Iterator<Item = &'a TypedJob>,
    hosts: &[HostTzdata],
    now: DateTime<Utc>,
) -> Vec<Mismatch> {
    let old = hosts.iter().filter(|host| host.version.is_none());
    let hosts: Vec<_> = old.map(|host| host.name.to_string()).collect();
    let (mut found, mut differs_by_schedule) = (BTreeMap::new(), HashMap::new());
    for job in jobs.filter(|job| job.enabled && !hosts.is_empty()) {
        let Some(zone) = job.schedule.rules_zone() else { continue };
        let outdated = Zone { name: zone, offsets: released::rules(zone).offsets };
        let differs = || job.schedule.differs_between([&outdated, &Zone::current(zone)], now, now + LOOKAHEAD);
        if *differs_by_schedule.entry(job.schedule.to_stored()).or_insert_with(differs) {
            let may_run_twice =
                tzdata::cluster_history(zone).is_some_and(|it| it.latest().rules.version != released::version());
            let new = || Mismatch { zone, hosts: hosts.clone(), jobs: Vec::new(), may_run_twice };
            found.entry(zone.name()).or_insert_with(new).jobs.push(job.name.to_string());
        }
    }
    found.into_values().collect()
}

impl Mismatch {
    pub(super) fn cause(&self) -> String {
        let hosts = self.hosts.join(", ");
        format!(
            "The cronlatch version on {hosts} has only the outdated tzdata {} rules for {}",
            released::version(),
            self.zone
        )
    }

    pub(super) fn effect(&self) -> String {
        let effect = if self.may_run_twice { "may run twice" } else { "follow the outdated rules on all hosts" };
        let (named, others) = self.jobs.split_at(self.jobs.len().min(MAX_NAMED));
        let others = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
        format!("Until it is upgraded or stopped, these jobs {effect}: {}{others}.", named.join(", "))
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}. {}", self.cause(), self.effect())
    }
}
