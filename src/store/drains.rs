//! Host drains. A drained host finishes its runs but claims no new ones.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};

use super::backend::{Backend, Sql};
use super::rows::{self, column};
use super::{Store, StoreError};
use crate::fleet::HostName;
use crate::store::activity::{Action, Attribution, NewEntry, Object};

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
        let because = self.reason.as_deref().map_or_default(|reason| format!(" because {reason:?}"));
        format!("drained by {}{because}", self.by)
    }
}

/// The result of [`Store::drain`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Drained {
    /// When the drain began.
    pub from: DateTime<Utc>,
    /// Whether the host was already drained. The stored user and reason are those of the latest request.
    pub before: bool,
}

/// Draining and undraining hosts.
impl Store {
    /// Drains a host, so that the database refuses claims from all of its daemons. Claims in flight have completed when
    /// this returns. Idempotent.
    pub async fn drain(&self, request: &DrainRequest) -> Result<Drained, StoreError> {
        let by = Attribution::new(&request.by, request.reason.as_deref());
        let entry = NewEntry::new(Action::Drain, Object::Host(&request.host), by);
        let query = self.write_and_notify("drain a host", DRAIN).recorded_as(entry);
        let query = query.bind(&request.host).bind(&request.by).bind(request.reason.as_ref());
        query.one(|row| Ok(Drained { from: column(row, "since")?, before: column(row, "was_drained")? })).await
    }

    /// Ends a drain and returns it, or `None` if the host was not drained.
    pub async fn undrain(&self, host: &HostName, by: &Attribution) -> Result<Option<HostDrain>, StoreError> {
        let entry = NewEntry::new(Action::Undrain, Object::Host(host), by.clone());
        self.write_and_notify("undrain a host", UNDRAIN).bind(host).recorded_as(entry).optional(rows::host_drain).await
    }

    /// Returns the current drains, ordered by host.
    pub async fn drains(&self) -> Result<Vec<HostDrain>, StoreError> {
        self.read("list drained hosts", Sql::Same(current_drains!())).map(rows::host_drain).await
    }

    /// Returns the drains that were in effect at `at`, ordered by host. Ended drains are kept for 90 days.
    pub async fn drains_at(&self, at: DateTime<Utc>) -> Result<Vec<HostDrain>, StoreError> {
        self.read("list drained hosts", DRAINS_AT).bind(at).map(rows::host_drain).await
    }

    /// Returns the number of active runs per host. Hosts without any are omitted.
    pub async fn active_runs(&self) -> Result<BTreeMap<String, u64>, StoreError> {
        let rows = self.read("count active runs", ACTIVE_RUNS).rows().await?;
        rows.iter().map(|row| Ok((column(row, "name")?, column(row, "running")?))).collect()
    }
}

/// An existing drain keeps its start time.
const DRAIN: Sql = Sql::Separate {
    postgres: "SELECT * FROM cronlatch_drain($1, $2, $3)",
    sqlite: "
UPDATE host_drains SET made_by = $2, reason = coalesce($3, reason) WHERE host = $1 AND drained_to IS NULL
RETURNING drained_from AS since, true AS was_drained;
INSERT INTO host_drains (host, made_by, reason, drained_from)
SELECT $1, $2, $3, cronlatch_now() WHERE NOT EXISTS (SELECT 1 FROM host_drains WHERE host = $1 AND drained_to IS NULL)
RETURNING drained_from AS since, false AS was_drained;
DELETE FROM host_drains WHERE drained_to < strftime('%Y-%m-%dT%H:%M:%fZ', cronlatch_now(), '-90 days')",
};

const UNDRAIN: Sql = Sql::Composed(|dialect| {
    let greatest = dialect.greatest();
    format!(
        "UPDATE host_drains SET drained_to = {greatest}(drained_from, cronlatch_now())
WHERE host = $1 AND drained_to IS NULL
RETURNING host AS name, made_by, reason, drained_from, drained_to"
    )
});

/// A macro, because each backend's `PENDING_REQUESTS` contains it.
macro_rules! current_drains {
    () => {
        "SELECT host AS name, made_by, reason, drained_from, drained_to FROM host_drains WHERE drained_to IS NULL ORDER BY host"
    };
}
pub(super) use current_drains;

const DRAINS_AT: Sql = Sql::Same(
    "SELECT host AS name, made_by, reason, drained_from, drained_to FROM host_drains
WHERE drained_from <= $1 AND (drained_to IS NULL OR drained_to > $1) ORDER BY host, drained_from",
);

/// Uses the index of open runs, whose condition SQLite needs verbatim.
pub(super) const ACTIVE_RUNS: Sql = Sql::Same(
    "SELECT host AS name, count(*) AS running FROM runs
WHERE state IN ('waiting', 'claimed', 'running') AND state <> 'waiting' AND host IS NOT NULL GROUP BY host",
);
