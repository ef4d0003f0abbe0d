//! Events about changes to time zone rules.

use chrono::{DateTime, Utc};

use super::{at, event};

/// The cluster has new rules for a zone, which move future local times.
pub(crate) fn tzdata_changed(zone: &str, previous: &str, version: &str, switch_from: DateTime<Utc>) {
    let switch_from = at(switch_from);
    event!(info, "tzdata.changed", {
        zone, previous, version, switch_from,
    }, "The rules of time zone {zone} changed from tzdata {previous} to {version}. Jobs use the new rules from \
        {switch_from}.");
}
