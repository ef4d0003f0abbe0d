//! Lists locks with their holders, and gives them the JSON form that the CLI and the API share.

use serde::Serialize;

use super::held_locks::HeldLock;
use super::timestamp;
use crate::lock::Resource;
use crate::store::{LockRow, SharedStore, StoreError};

pub(crate) struct LockListing {
    pub held: Vec<HeldLock>,
}

impl LockListing {
    /// Reads all held locks, or one lock even if it has expired. Cancel safe.
    pub(crate) async fn read(store: &SharedStore, lock: Option<&Resource>) -> Result<Self, StoreError> {
        let rows = match lock {
            Some(lock) => find_lock(store, lock).await?,
            // An expired lock has no holder, even though it was never released.
            None => store.locks().await?.into_iter().filter(LockRow::is_live).collect(),
        };
        Ok(Self { held: HeldLock::read(store, rows).await? })
    }

    pub(crate) fn to_json(&self) -> Vec<LockJson<'_>> {
        self.held.iter().map(to_json).collect()
    }
}

/// Finds a lock that is held, or that has expired and has not been taken over.
async fn find_lock(store: &SharedStore, resource: &Resource) -> Result<Vec<LockRow>, StoreError> {
    let held = store.lock(resource).await?;
    if held.is_some() {
        return Ok(held.into_iter().collect());
    }
    Ok(store.locks().await?.into_iter().filter(|row| row.holder.resource == *resource).collect())
}

/// The JSON form of a lock. The field names are a stable interface.
#[derive(Serialize, utoipa::ToSchema)]
#[schema(as = ListedLock)]
pub(crate) struct LockJson<'a> {
    resource: &'a str,
    /// Null after a force-release.
    owner: Option<&'a str>,
    host: Option<&'a str>,
    token: i64,
    state: &'static str,
    acquired_at: String,
    renewed_at: String,
    expires_at: String,
    held_ms: u128,
    remaining_ms: u128,
    run: Option<String>,
    job: Option<&'a str>,
    /// The user who force-released the lock.
    forced_by: Option<&'a str>,
    user: Option<&'a str>,
    command: Option<&'a str>,
    pid: Option<i32>,
}

fn to_json(HeldLock { row, job, holding }: &HeldLock) -> LockJson<'_> {
    let command = holding.as_ref();
    let holder = &row.holder;
    LockJson {
        resource: holder.resource.as_str(),
        owner: holder.owner.forced_by().is_none().then(|| holder.owner.as_str()),
        host: holder.owner.host(),
        token: holder.token.get(),
        state: match row.is_live() {
            true if holder.owner.forced_by().is_some() => "forced",
            true => "held",
            false => "expired",
        },
        forced_by: holder.owner.forced_by(),
        acquired_at: timestamp::json(holder.acquired_at),
        renewed_at: timestamp::json(row.renewed_at),
        expires_at: timestamp::json(holder.expires_at),
        held_ms: holder.held.as_millis(),
        remaining_ms: holder.remaining.as_millis(),
        run: holder.run.map(|run| run.to_string()),
        job: job.as_deref(),
        user: command.map(|holding| holding.user.as_str()),
        command: command.map(|holding| holding.command.as_str()),
        pid: command.and_then(|holding| holding.pid),
    }
}
