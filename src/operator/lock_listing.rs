//! Lists locks with their holders and queues, and gives them the JSON form that the CLI and the API share.

use std::collections::{BTreeMap, HashMap};

use serde::Serialize;

use super::held_locks::HeldLock;
use super::run_details::describe_command;
use super::timestamp;
use crate::lock::{Resource, split_slot};
use crate::store::queues::{Limits, Waiter, Waiting};
use crate::store::{LockRow, Store, StoreError};
use crate::trigger::RunId;

pub(crate) struct LockListing {
    /// Ordered by lock and slot.
    pub held: Vec<HeldLock>,
    /// Ordered by lock and place.
    pub waiters: Vec<Waiter>,
    /// The host of each waiting run whose job runs on every host.
    pub targets: HashMap<RunId, String>,
    pub limits: BTreeMap<String, Limits>,
}

impl LockListing {
    /// Reads all held locks, or one lock with all its slots, even if they have expired. Cancel safe.
    pub(crate) async fn read(store: &Store, lock: Option<&Resource>) -> Result<Self, StoreError> {
        let mut rows = store.locks().await?;
        let is_selected = |name: &str| lock.is_none_or(|lock| [name, split_slot(name).0].contains(&lock.as_str()));
        // An expired lock has no holder, even though it was never released.
        rows.retain(|row| is_selected(row.holder.resource.as_str()) && (lock.is_some() || row.is_live()));
        let key = |row: &LockRow| {
            let (lock, slot) = split_slot(row.holder.resource.as_str());
            (lock.to_owned(), slot)
        };
        rows.sort_by_cached_key(key);
        let (mut waiters, limits) = (store.waiters().await?, store.lock_limits().await?);
        waiters.retain(|waiter| is_selected(&waiter.lock));
        let runs = waiters.iter().filter_map(|it| if let Waiting::Run { run, .. } = it.who { Some(run) } else { None });
        let runs = if waiters.is_empty() { Vec::new() } else { store.rows_of(&Vec::from_iter(runs)).await? };
        let targets = runs.into_iter().map(|row| (row.run, row.target.as_str().to_owned()));
        let targets = targets.filter(|(_, host)| !host.is_empty()).collect();
        Ok(Self { held: HeldLock::read(store, rows).await?, waiters, targets, limits })
    }

    /// Returns one object for each holder. A lock's queue is listed with its first holder.
    pub(crate) fn to_json(&self) -> Vec<LockJson<'_>> {
        let mut queues: BTreeMap<&str, Vec<WaiterJson<'_>>> = BTreeMap::new();
        self.waiters.iter().for_each(|waiter| queues.entry(&waiter.lock).or_default().push(waiter_json(waiter)));
        let complete = |held| {
            let json = to_json(held);
            LockJson {
                slots: self.limits.get(json.lock).map_or(1, |limits| limits.in_force),
                queue: queues.remove(json.lock).unwrap_or_default(),
                ..json
            }
        };
        self.held.iter().map(complete).collect()
    }
}

/// Names the job or command that waits.
pub(crate) fn describe_waiter(waiter: &Waiter) -> String {
    match &waiter.who {
        Waiting::Run { job, .. } => job.clone(),
        Waiting::Command(command) => describe_command(command),
    }
}

/// A run or command in the queue of a lock.
#[derive(Default, Serialize, utoipa::ToSchema)]
#[schema(as = LockWaiter)]
pub(crate) struct WaiterJson<'a> {
    /// Counted from 1. Null for a run that no host can start at the moment, which later waiters may pass.
    position: Option<usize>,
    since: String,
    run: Option<String>,
    job: Option<&'a str>,
    scheduled_at: Option<String>,
    host: Option<&'a str>,
    user: Option<&'a str>,
    command: Option<&'a str>,
    pid: Option<i32>,
}

fn waiter_json(waiter: &Waiter) -> WaiterJson<'_> {
    let json = WaiterJson { position: waiter.position, since: timestamp::json(waiter.since), ..WaiterJson::default() };
    match &waiter.who {
        Waiting::Run { run, job, scheduled_at } => {
            let scheduled_at = Some(timestamp::json(*scheduled_at));
            WaiterJson { run: Some(run.to_string()), job: Some(job), scheduled_at, ..json }
        }
        Waiting::Command(it) => WaiterJson {
            host: Some(it.host.as_str()),
            user: Some(&it.user),
            command: Some(&it.command),
            pid: it.pid,
            ..json
        },
    }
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
    /// The lock of which `resource` is a slot. The same as `resource` for slot 1.
    lock: &'a str,
    slot: u32,
    /// How many holders the lock admits at the moment.
    slots: u32,
    /// Empty except in the lock's first object.
    queue: Vec<WaiterJson<'a>>,
}

fn to_json(HeldLock { row, job, holding }: &HeldLock) -> LockJson<'_> {
    let command = holding.as_ref();
    let holder = &row.holder;
    let (lock, slot) = split_slot(holder.resource.as_str());
    LockJson {
        lock,
        slot,
        slots: 1,
        queue: Vec::new(),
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
