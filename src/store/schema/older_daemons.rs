//! Keeps a migration from changing the schema under daemons that could not use the result.
//!
//! A daemon that stops deletes its row in `hosts`. The age of any other row proves nothing, because all daemons look dead
//! after a database outage. One counts as dead only once it has been watched missing three heartbeats.

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::MIN_READER;
use crate::store::backend::{Backend, Sql};
use crate::store::rows::{Row, column};
use crate::store::{SchemaError, Store, StoreError};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Every schema version has these columns.
pub(in crate::store) const LAST_HEARTBEATS: &str = "SELECT instance, name, seen_at, stale_after_ms FROM hosts";

#[derive(Debug, PartialEq, Eq)]
pub(in crate::store) struct LastHeartbeat {
    instance: Uuid,
    host: String,
    at: DateTime<Utc>,
    /// Three heartbeat intervals.
    stale_after: Duration,
}

impl LastHeartbeat {
    pub(in crate::store) fn decode(row: &impl Row) -> Result<Self, StoreError> {
        Ok(Self {
            instance: column(row, "instance")?,
            host: column(row, "name")?,
            at: column(row, "seen_at")?,
            stale_after: column(row, "stale_after_ms")?,
        })
    }
}

impl Store {
    /// Returns none once another process has migrated, because the daemons from then on are current.
    pub(super) async fn older_daemons(&self) -> Result<Vec<LastHeartbeat>, StoreError> {
        const SQL: Sql =
            Sql::Composed(|_| format!("{LAST_HEARTBEATS} WHERE (SELECT version FROM cronlatch_schema) < {MIN_READER}"));
        self.read("look for daemons of an earlier release", SQL).map(LastHeartbeat::decode).await
    }

    /// Returns the daemons once all of them are dead. Fails as soon as one sends a heartbeat, or the database does not
    /// answer.
    pub(super) async fn watch_older_daemons(&self, version: i64) -> Result<Vec<LastHeartbeat>, StoreError> {
        let first = self.older_daemons().await?;
        let began = Instant::now();
        loop {
            let watched = began.elapsed();
            let mut daemons = self.older_daemons().await?;
            if daemons.iter().any(|daemon| !first.contains(daemon)) {
                daemons.retain(|daemon| daemon.stale_after > watched || !first.contains(daemon));
                require_none(version, &daemons, &[])?;
            }
            if daemons.iter().all(|daemon| daemon.stale_after <= watched) {
                return Ok(daemons);
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// Fails with the hosts of those `daemons` that are not known to be `dead`. A migration repeats this under its locks.
pub(in crate::store) fn require_none(
    version: i64,
    daemons: &[LastHeartbeat],
    dead: &[LastHeartbeat],
) -> Result<(), SchemaError> {
    let hosts: BTreeSet<_> = daemons.iter().filter(|it| !dead.contains(it)).map(|it| it.host.clone()).collect();
    if hosts.is_empty() {
        Ok(())
    } else {
        Err(SchemaError::OlderDaemons { found: version, hosts: Vec::from_iter(hosts) })
    }
}
