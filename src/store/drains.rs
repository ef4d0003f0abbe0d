//! Host drains. A drained host finishes its runs but claims no new ones.

use std::collections::BTreeMap;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::StoreError;
use crate::fleet::HostName;

/// A request to drain a host.
#[derive(Clone, Debug)]
pub struct DrainRequest {
    /// The host to drain.
    pub host: HostName,
    /// The requesting user.
    pub by: String,
    /// The reason that the user gave.
    pub reason: Option<String>,
}

/// A current or past drain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostDrain {
    /// The drained host.
    pub host: HostName,
    /// The requesting user.
    pub by: String,
    /// The reason that the user gave.
    pub reason: Option<String>,
    /// When the drain began.
    pub from: DateTime<Utc>,
    /// When the drain ended, if it has.
    pub to: Option<DateTime<Utc>>,
}

impl HostDrain {
    /// Describes the drain for a message: `drained by anna@web-1 because "new disks"`.
    pub fn describe(&self) -> String {
        let because = self.reason.as_deref().map(|reason| format!(" because {reason:?}")).unwrap_or_default();
        format!("drained by {}{because}", self.by)
    }
}

/// The result of [`Drains::drain`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Drained {
    /// When the drain began.
    pub from: DateTime<Utc>,
    /// Whether the host was already drained. The stored user and reason are those of the latest request.
    pub before: bool,
}

/// Draining and undraining hosts.
#[async_trait]
pub trait Drains: Send + Sync {
    /// Drains a host, so that the database refuses claims from all of its daemons. Claims in flight have completed when
    /// this returns. Idempotent.
    async fn drain(&self, request: &DrainRequest) -> Result<Drained, StoreError>;

    /// Ends a drain and returns it, or `None` if the host was not drained.
    async fn undrain(&self, host: &HostName) -> Result<Option<HostDrain>, StoreError>;

    /// Returns the current drains, ordered by host.
    async fn drains(&self) -> Result<Vec<HostDrain>, StoreError>;

    /// Returns the drains that were in effect at `at`, ordered by host. Ended drains are kept for 90 days.
    async fn drains_at(&self, at: DateTime<Utc>) -> Result<Vec<HostDrain>, StoreError>;

    /// Returns the number of active runs per host. Hosts without any are omitted.
    async fn under_way(&self) -> Result<BTreeMap<String, u64>, StoreError>;
}
