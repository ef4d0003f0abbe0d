//! Reads SQLite's column types, which store times and UUIDs as text, and rows packed as JSON.

use chrono::{DateTime, Utc};
use serde::Deserialize;
use sqlx::ValueRef;
use sqlx::sqlite::SqliteRow;
use uuid::Uuid;

use crate::lock::FencingToken;
use crate::store::reports::held_by;
use crate::store::rows::{self, Row, column, malformed, try_get};
use crate::store::{HeldBy, LockUse, StoreError};
use crate::trigger::{RunId, RunState};

impl Row for SqliteRow {
    fn is_null(&self, name: &'static str) -> Result<bool, StoreError> {
        sqlx::Row::try_get_raw(self, name).map(|value| value.is_null()).map_err(|error| rows::invalid(name, error))
    }

    fn text(&self, name: &'static str) -> Result<&str, StoreError> {
        try_get(self, name)
    }

    fn integer(&self, name: &'static str) -> Result<i64, StoreError> {
        try_get(self, name)
    }

    fn bigint(&self, name: &'static str) -> Result<i64, StoreError> {
        try_get(self, name)
    }

    fn boolean(&self, name: &'static str) -> Result<bool, StoreError> {
        try_get(self, name)
    }

    fn time(&self, name: &'static str) -> Result<DateTime<Utc>, StoreError> {
        parse_time(self.text(name)?)
    }

    fn uuid(&self, name: &'static str) -> Result<Uuid, StoreError> {
        parse_uuid(self.text(name)?)
    }

    fn bytes(&self, name: &'static str) -> Result<Vec<u8>, StoreError> {
        try_get(self, name)
    }
}

pub(super) fn parse_time(text: &str) -> Result<DateTime<Utc>, StoreError> {
    DateTime::parse_from_rfc3339(text)
        .map(|at| at.to_utc())
        .map_err(|error| malformed(format!("{text:?} is not a valid timestamp: {error}")))
}

fn parse_uuid(text: &str) -> Result<Uuid, StoreError> {
    Uuid::try_parse(text).map_err(|error| malformed(format!("{text:?} is not a valid UUID: {error}")))
}

/// Packs the rows of a statement that selects lock uses into one JSON array. Passing each value from the driver's thread
/// takes three times as long as the query.
pub(super) fn pack_lock_uses(select: &str) -> String {
    format!(
        "SELECT json_group_array(json_array(
    u.id, u.job, u.scheduled_at, u.resource, u.token, u.host, u.state, u.created_at, u.claimed_at, u.finished_at,
    u.expired_at, u.reason, u.taken_from, u.blocked_by, u.held_job, u.held_host, u.held_lock, u.held_by, u.held_since,
    u.held_left_ms)) AS uses
FROM ({select}) u"
    )
}

/// Decodes the result of [`pack_lock_uses`].
pub(super) fn lock_uses(rows: &[SqliteRow]) -> Result<Vec<LockUse>, StoreError> {
    let row = rows::first(rows)?;
    let uses: Vec<PackedUse> =
        serde_json::from_str(column(row, "uses")?).map_err(|error| rows::invalid("uses", error))?;
    uses.into_iter().map(PackedUse::lock_use).collect()
}

/// One element of that array. The fields must be in column order.
#[derive(Deserialize)]
struct PackedUse {
    id: String,
    job: String,
    scheduled_at: String,
    resource: String,
    token: Option<i64>,
    host: Option<String>,
    state: String,
    created_at: String,
    claimed_at: Option<String>,
    finished_at: Option<String>,
    expired_at: Option<String>,
    reason: Option<String>,
    taken_from: Option<i64>,
    blocked_by: Option<String>,
    held_job: Option<String>,
    held_host: Option<String>,
    held_lock: Option<String>,
    held_by: Option<String>,
    held_since: Option<String>,
    held_left_ms: Option<i64>,
}

impl PackedUse {
    fn lock_use(self) -> Result<LockUse, StoreError> {
        let at = |text: Option<String>| text.as_deref().map(parse_time).transpose();
        let run = |text: &str| parse_uuid(text).map(RunId::from_uuid);
        let held = HeldBy {
            run: self.blocked_by.as_deref().map(run).transpose()?,
            job: self.held_job,
            host: self.held_host,
            resource: self.held_lock,
            since: at(self.held_since)?,
            left: None,
            holding: None,
            forced_by: None,
        };
        Ok(LockUse {
            run: run(&self.id)?,
            job: self.job,
            scheduled_at: parse_time(&self.scheduled_at)?,
            resource: self.resource,
            token: self.token.map(FencingToken::new),
            host: self.host,
            state: rows::variant("state", &self.state, RunState::from_column)?,
            created_at: parse_time(&self.created_at)?,
            claimed_at: at(self.claimed_at)?,
            finished_at: at(self.finished_at)?,
            expired_at: at(self.expired_at)?,
            reason: self.reason,
            taken_from: self.taken_from.map(FencingToken::new),
            held: held_by(held, self.held_by.as_deref(), self.held_left_ms),
        })
    }
}
