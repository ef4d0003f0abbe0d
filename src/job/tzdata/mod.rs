//! Time zone rules: where they come from, and the conversion between UTC and local time.
//!
//! [`Tz`] only names a zone. Its offsets come from one of these sources:
//!
//! - [`installed`]: the host's tzdata or the bundled copy, whichever is newer.
//! - [`cluster_history`]: the [`History`] of the rules that the cluster has agreed on. Daemons schedule by it.
//!
//! The rules are cached for the whole process, because most functions receive nothing but a `Tz`. The cache changes
//! only in [`refresh`] and [`set_cluster_histories`].

mod history;
mod host;
mod name;
mod offsets;
mod system;
mod version;

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, LazyLock};

use chrono::{DateTime, FixedOffset, Utc};
use parking_lot::{Mutex, MutexGuard};

pub(crate) use history::{History, Revision};
pub(crate) use host::HostData;
pub use name::Tz;
pub(crate) use offsets::{Occurrence, Offsets};
pub(crate) use system::ZoneMismatch;
pub(crate) use version::Version;

/// The rules of one zone in one tzdata version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Rules {
    pub version: Version,
    pub offsets: Arc<Offsets>,
}

/// A zone with one set of rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Zone {
    pub name: Tz,
    pub offsets: Arc<Offsets>,
}

impl Zone {
    /// The zone with the newest rules that this process knows.
    pub(crate) fn current(name: Tz) -> Self {
        Self { name, offsets: newest(name).offsets }
    }
}

struct Cache {
    host: HostData,
    installed: HashMap<Tz, Rules>,
    shared: BTreeMap<&'static str, Arc<History>>,
}

fn cache() -> MutexGuard<'static, Cache> {
    static CACHE: LazyLock<Mutex<Cache>> = LazyLock::new(|| {
        Mutex::new(Cache { host: HostData::find(), installed: HashMap::new(), shared: BTreeMap::new() })
    });
    CACHE.lock()
}

/// Whether the offset of a zone is fixed by definition, so that no tzdata release can change it.
pub(crate) fn is_fixed(zone: Tz) -> bool {
    zone == Tz::UTC || zone.name().starts_with("Etc/")
}

/// The host's tzdata as of the last [`refresh`].
pub(crate) fn host_data() -> HostData {
    cache().host.clone()
}

/// The newer of the host's and the bundled rules.
pub(crate) fn installed(zone: Tz) -> Rules {
    let Cache { host, installed, .. } = &mut *cache();
    installed.entry(zone).or_insert_with(|| host.rules_or_bundled(zone)).clone()
}

/// Reads the host's tzdata again. Blocks on the file system.
pub(crate) fn refresh() {
    let host = HostData::find();
    let zones: Vec<Tz> = cache().installed.keys().copied().collect();
    let installed = zones.into_iter().map(|zone| (zone, host.rules_or_bundled(zone))).collect();
    let mut cache = cache();
    (cache.host, cache.installed) = (host, installed);
}

/// The cluster's history of a zone, if it has one and this process has read it.
pub(crate) fn cluster_history(zone: Tz) -> Option<Arc<History>> {
    cache().shared.get(zone.name()).cloned()
}

/// All histories that this process has read, ordered by zone name.
pub(crate) fn cluster_histories() -> Vec<Arc<History>> {
    cache().shared.values().cloned().collect()
}

/// Replaces the cluster's histories with those just read from the database.
pub(crate) fn set_cluster_histories(histories: Vec<History>) {
    let mut cache = cache();
    let known = std::mem::take(&mut cache.shared);
    for history in histories {
        // Schedules recognise an unchanged history by its address.
        let unchanged = known.get(history.zone().name()).filter(|known| ***known == history).cloned();
        cache.shared.insert(history.zone().name(), unchanged.unwrap_or_else(|| Arc::new(history)));
    }
}

/// The newer of the installed and the cluster's rules.
pub(crate) fn newest(zone: Tz) -> Rules {
    let installed = installed(zone);
    let shared = cluster_history(zone).map(|history| history.latest().rules.clone());
    shared.filter(|shared| shared.version >= installed.version).unwrap_or(installed)
}

/// Converts to local time using the newest rules.
pub(crate) fn local_time(at: DateTime<Utc>, zone: Tz) -> DateTime<FixedOffset> {
    newest(zone).offsets.local_time(at)
}
