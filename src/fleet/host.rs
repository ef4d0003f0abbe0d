//! Host names, daemon instance IDs and rows of the `hosts` table.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::Label;

/// A host name: 1 to 64 characters, without `/`, `@`, whitespace or control characters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct HostName(String);

/// The reason a string is not a valid host name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidHostName {
    /// It is empty.
    #[error("A host name cannot be empty.")]
    Empty,
    /// It is longer than [`HostName::MAX_CHARS`].
    #[error("A host name can have at most 64 characters, but this one has {0}.")]
    TooLong(usize),
    /// It contains an unprintable character, or one that is a separator in lock owners and targets.
    #[error("A host name cannot contain {0:?}. Do not use '/', '@', whitespace or control characters.")]
    Forbidden(char),
}

impl HostName {
    /// The maximum length in characters.
    pub(crate) const MAX_CHARS: usize = 64;

    /// Validates a host name.
    pub fn new(name: impl Into<String>) -> Result<Self, InvalidHostName> {
        let name = name.into();
        if name.is_empty() {
            return Err(InvalidHostName::Empty);
        }
        let chars = name.chars().count();
        if chars > Self::MAX_CHARS {
            return Err(InvalidHostName::TooLong(chars));
        }
        if let Some(c) = name.chars().find(|c| matches!(c, '/' | '@') || c.is_whitespace() || c.is_control()) {
            return Err(InvalidHostName::Forbidden(c));
        }
        Ok(Self(name))
    }

    /// Returns the name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for HostName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Identifies one start of the daemon on one host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct InstanceId(Uuid);

impl InstanceId {
    /// Generates a unique ID. It is a version 7 UUID (RFC 9562), so later IDs sort higher as far as clocks agree.
    pub fn generate() -> Self {
        Self(Uuid::now_v7())
    }

    /// Wraps an ID read from the database.
    pub fn from_uuid(id: Uuid) -> Self {
        Self(id)
    }

    /// Returns the UUID.
    pub fn as_uuid(&self) -> &Uuid {
        &self.0
    }
}

impl fmt::Display for InstanceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The schedule digest of a configuration without jobs.
pub(crate) const NO_JOBS_DIGEST: &str = "608fcbe24fdb8dc6";

/// A daemon as recorded in the `hosts` table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostRow {
    /// The daemon instance.
    pub instance: InstanceId,
    /// The name of its host.
    pub name: HostName,
    /// Its cronlatch version.
    pub version: String,
    /// Its labels, omitting any that are not valid in this version.
    pub labels: BTreeSet<Label>,
    /// The digest of its jobs. Hosts with different digests have different job definitions.
    pub schedule_digest: String,
    /// Its system time minus the database time, in milliseconds. `None` before its first clock sample.
    pub clock_offset_ms: Option<i64>,
    /// Whether it has stopped accepting new runs.
    pub draining: bool,
    /// Its start time, by the database clock.
    pub started_at: DateTime<Utc>,
    /// The time of its last heartbeat, by the database clock.
    pub seen_at: DateTime<Utc>,
    /// How long after a heartbeat it is considered alive.
    pub stale_after: Duration,
}

impl HostRow {
    /// Whether the daemon has no jobs and only serves HTTP. It is not expected to have the other hosts' jobs.
    pub(crate) fn is_lock_service(&self) -> bool {
        self.schedule_digest == NO_JOBS_DIGEST
    }
}

impl HostRow {
    /// Returns whether the daemon was alive at `at`, based on its start time and last heartbeat.
    pub(crate) fn was_alive_at(&self, at: DateTime<Utc>) -> bool {
        // If the last heartbeat is later than `at`, the negative difference becomes zero.
        let since_heartbeat = (at - self.seen_at).to_std().unwrap_or_default();
        self.started_at <= at && since_heartbeat < self.stale_after
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instance_ids_increase() {
        let instances: Vec<_> = (0..100).map(|_| InstanceId::generate()).collect();
        assert!(instances.is_sorted_by(|a, b| a < b));
    }

    #[test]
    fn rejects_separators_and_long_names() {
        assert_eq!(HostName::new("a/b"), Err(InvalidHostName::Forbidden('/')));
        assert_eq!(HostName::new("a@b"), Err(InvalidHostName::Forbidden('@')));
        assert_eq!(HostName::new("ä".repeat(65)), Err(InvalidHostName::TooLong(65)));
        assert!(HostName::new("ä".repeat(64)).is_ok());
    }
}
