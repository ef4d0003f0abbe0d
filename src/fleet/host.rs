use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::Label;

/// The name of a host: 1 to 64 characters, no `/`, `@`, white space or control characters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct HostName(String);

/// Why a text can't name a host.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidHostName {
    /// Nothing there.
    #[error("A host name cannot be empty.")]
    Empty,
    /// More than [`HostName::MAX_CHARS`].
    #[error("A host name can have at most 64 characters, but this one has {0}.")]
    TooLong(usize),
    /// A character that owners and targets use as a separator, or that can't be shown.
    #[error("A host name cannot contain {0:?}. Do not use '/', '@', whitespace or control characters.")]
    Forbidden(char),
}

impl HostName {
    /// The longest name, in characters.
    pub const MAX_CHARS: usize = 64;

    /// Checks a name.
    ///
    /// # Errors
    /// [`InvalidHostName`] says what is wrong with it.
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

    /// The name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for HostName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// One start of the daemon on one host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct InstanceId(Uuid);

impl InstanceId {
    /// A new one, different from all others, and greater than those that were there before, as far as clocks agree
    /// (RFC 9562, version 7).
    pub fn generate() -> Self {
        Self(Uuid::now_v7())
    }

    /// Wraps what a table holds.
    pub fn from_uuid(id: Uuid) -> Self {
        Self(id)
    }

    /// The UUID.
    pub fn as_uuid(&self) -> &Uuid {
        &self.0
    }
}

impl fmt::Display for InstanceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A live daemon as the table `hosts` shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostRow {
    /// Which start of the daemon.
    pub instance: InstanceId,
    /// Its host's name.
    pub name: HostName,
    /// Its version of cronlatch.
    pub version: String,
    /// What it can do, as far as this version takes the words.
    pub labels: BTreeSet<Label>,
    /// What its schedule hashes to: hosts that differ here read different files.
    pub schedule_digest: String,
    /// Its wall clock less the database's, in milliseconds; `None` before its first sample.
    pub clock_offset_ms: Option<i64>,
    /// Whether it takes no new runs.
    pub draining: bool,
    /// When it started, by the database's clock.
    pub started_at: DateTime<Utc>,
    /// Its last beat, by the database's clock.
    pub seen_at: DateTime<Utc>,
    /// How long after a beat it counts as living.
    pub stale_after: Duration,
}

impl HostRow {
    /// Whether it counted as living at an instant, as far as its last beat tells.
    pub fn lived_at(&self, at: DateTime<Utc>) -> bool {
        // Negative, and so no length, if it was seen later.
        let unseen = (at - self.seen_at).to_std().unwrap_or_default();
        self.started_at <= at && unseen < self.stale_after
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_two_instances_the_later_one_is_greater() {
        let instances: Vec<_> = (0..100).map(|_| InstanceId::generate()).collect();
        assert!(instances.is_sorted_by(|a, b| a < b));
    }

    #[test]
    fn separators_are_refused() {
        assert_eq!(HostName::new("a/b"), Err(InvalidHostName::Forbidden('/')));
        assert_eq!(HostName::new("a@b"), Err(InvalidHostName::Forbidden('@')));
        assert_eq!(HostName::new("ä".repeat(65)), Err(InvalidHostName::TooLong(65)));
        assert!(HostName::new("ä".repeat(64)).is_ok());
    }
}
