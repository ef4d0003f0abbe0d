//! The time zone rules that the hosts of a cluster share.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::backend::{Backend, Sql};
use super::rows::{self, column};
use super::{Store, StoreError};
use crate::fleet::{HostName, InstanceId};
use crate::job::Tz;
use crate::job::tzdata::{History, Offsets, Revision, Rules, Version};

/// A row of `time_zone_rules`, without the times that the database sets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RulesRow {
    pub zone: String,
    /// The position in the zone's history, from 0.
    pub revision: i64,
    pub version: String,
    pub offsets: String,
    pub schedules: String,
}

#[derive(Clone, Debug)]
pub struct StoredRules {
    pub row: RulesRow,
    pub effective_from: DateTime<Utc>,
    pub switch_from: DateTime<Utc>,
}

/// A value that changes whenever `time_zone_rules` does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RulesStamp {
    pub rows: i64,
    pub latest: Option<DateTime<Utc>>,
}

/// The tzdata version of a live daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostTzdata {
    pub instance: InstanceId,
    pub name: HostName,
    pub(crate) version: Version,
    pub stale_after: Duration,
}

/// Access to the shared time zone rules.
impl Store {
    /// The live daemons, by name.
    pub async fn host_tzdata(&self) -> Result<Vec<HostTzdata>, StoreError> {
        self.read("list the hosts' tzdata versions", HOST_TZDATA).map(rows::host_tzdata).await
    }

    /// Returns the stamp and the database's time. Never runs concurrently with [`Self::add_zone_rules`], so a row
    /// that the stamp does not cover takes effect no earlier than that time plus the row's `delay`.
    pub(crate) async fn rules_stamp(&self) -> Result<(RulesStamp, DateTime<Utc>), StoreError> {
        // Sent as a write, so that on SQLite it waits for any transaction that is adding rules.
        self.write("check the time zone rules", RULES_STAMP).one(rows::rules_stamp).await
    }

    /// All rows, by zone and revision.
    pub(crate) async fn zone_rules(&self) -> Result<Vec<StoredRules>, StoreError> {
        self.read("read the time zone rules", RULES).map(rows::stored_rules).await
    }

    /// Adds a row with `effective_from` after `delay`, and `switch_from` another `notice` later.
    ///
    /// Does nothing if another host has added this revision.
    pub(crate) async fn add_zone_rules(
        &self,
        row: &RulesRow,
        delay: Duration,
        notice: Duration,
    ) -> Result<(), StoreError> {
        let query = self.write("add time zone rules", ADD_RULES).bind(&row.zone).bind(row.revision).bind(&row.version);
        query.bind(&row.offsets).bind(&row.schedules).bind(delay).bind(delay + notice).execute().await
    }

    /// The distinct stored schedules of all registered jobs.
    pub(crate) async fn registered_schedules(&self) -> Result<Vec<String>, StoreError> {
        self.read("list the registered schedules", REGISTERED_SCHEDULES).map(|row| column(row, "schedule")).await
    }
}

const HOST_TZDATA: Sql = Sql::Composed(|dialect| {
    let (is_live, name) = (host_is_live!(dialect, "h"), dialect.pick("name COLLATE \"C\"", "name"));
    format!(
        "SELECT instance, name, stale_after_ms, tzdata_version FROM hosts h
WHERE {is_live} AND tzdata_version IS NOT NULL ORDER BY {name}, instance"
    )
});

const RULES_STAMP: Sql = Sql::Separate {
    postgres: "SELECT total, latest, now FROM cronlatch_zone_rules_stamp()",
    sqlite: "SELECT count(*) AS total, max(effective_from) AS latest, cronlatch_now() AS now FROM time_zone_rules",
};

const RULES: Sql = Sql::Same(
    "SELECT zone, revision, version, offsets, schedules, effective_from, switch_from FROM time_zone_rules
ORDER BY zone, revision",
);

const ADD_RULES: Sql = Sql::Separate {
    postgres: "SELECT cronlatch_add_zone_rules($1, $2, $3, $4, $5, $6, $7)",
    sqlite: "
INSERT INTO time_zone_rules (zone, revision, version, offsets, schedules, effective_from, switch_from)
SELECT $1, $2, $3, $4, $5, strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+' || ($6 / 1000.0) || ' seconds'),
       strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+' || ($7 / 1000.0) || ' seconds')
FROM cronlatch_now c WHERE true
ON CONFLICT DO NOTHING",
};

const REGISTERED_SCHEDULES: Sql = Sql::Same(concat!(
    "SELECT DISTINCT schedule FROM job_progress p WHERE schedule IS NOT NULL AND ",
    watermark_is_active!("p")
));

/// Reads the history of every zone. Zones that this version does not know are left out, since no job here can use them.
pub(crate) async fn zone_histories(store: &Store) -> Result<Vec<History>, StoreError> {
    let rows = store.zone_rules().await?;
    let mut histories = Vec::new();
    for rows in rows.chunk_by(|one, next| one.row.zone == next.row.zone) {
        let Ok(zone) = rows[0].row.zone.parse() else { continue };
        let revisions = rows.iter().map(revision).collect::<Option<_>>().ok_or_else(|| malformed(zone))?;
        histories.extend(History::new(zone, revisions));
    }
    Ok(histories)
}

fn revision(stored: &StoredRules) -> Option<Revision> {
    let StoredRules { ref row, effective_from, switch_from } = *stored;
    let rules = Rules { version: Version::parse(&row.version)?, offsets: Arc::new(Offsets::from_json(&row.offsets)?) };
    Some(Revision { rules, effective_from, switch_from, schedules: serde_json::from_str(&row.schedules).ok()? })
}

fn malformed(zone: Tz) -> StoreError {
    StoreError::Malformed {
        operation: "read the time zone rules",
        what: format!("table time_zone_rules has an unreadable row for {zone}"),
    }
}
