//! Looks up the names of lock holders for the log. Only a run that was blocked or took over a lock causes a lookup.

use std::time::Duration;

use super::database::Database;
use crate::events::HolderName;
use crate::lock::{FencingToken, HTTP_USER, Resource, split_slot};
use crate::store::{Attempt, CommandHolder, HeldBy, Holder, LockRow, StoreError};
use crate::trigger::{EnclosingRun, RunId};

/// A granted run waits for the lookup, so a slow database costs the name rather than the lease.
const TIMEOUT: Duration = Duration::from_millis(500);

impl Database {
    /// Returns the runs with their blockers, or nothing if the database does not answer in time. Cancel safe.
    pub(crate) async fn with_blockers(&self, runs: &[RunId]) -> Vec<Attempt> {
        best_effort(self.store.with_blockers(runs)).await
    }

    /// Names the holder of a grant that has not been closed. Cancel safe.
    pub(crate) async fn holder_of(&self, lock: &Resource, token: FencingToken) -> HolderName {
        holder_name(best_effort(self.store.holder_of(lock, token)).await.as_ref())
    }

    /// Names the first waiter for all slots of a lock that comes before a run, if there is one. Cancel safe.
    pub(crate) async fn exclusive_waiter(&self, lock: &Resource, run: RunId) -> Option<HolderName> {
        let waiter = best_effort(self.store.exclusive_waiter(lock, run)).await;
        waiter.map(|waiter| holder_name(Some(&waiter)))
    }

    /// Returns the oldest holder of the slots of a lock, with its name. Cancel safe.
    pub(crate) async fn oldest_holder(&self, lock: &Resource) -> Option<(Holder, HolderName)> {
        let live = best_effort(self.store.locks()).await.into_iter().filter(LockRow::is_live).map(|row| row.holder);
        let holders = live.filter(|holder| split_slot(holder.resource.as_str()).0 == lock.as_str());
        let oldest = holders.min_by_key(|holder| holder.acquired_at)?;
        let name = self.holder_of(&oldest.resource, oldest.token).await;
        Some((oldest, name))
    }
}

async fn best_effort<T: Default>(lookup: impl Future<Output = Result<T, StoreError>>) -> T {
    tokio::time::timeout(TIMEOUT, lookup).await.ok().and_then(Result::ok).unwrap_or_default()
}

pub(crate) fn holder_name(held: Option<&HeldBy>) -> HolderName {
    let Some(held) = held else { return HolderName::default() };
    let (job, host) = match &held.holding {
        // The recorded host only served the request.
        Some(CommandHolder { user, command, pid: None, .. }) if user == HTTP_USER => {
            (Some(format!("HTTP client {command}")), None)
        }
        Some(CommandHolder { user, command, host, .. }) => {
            if let Some(EnclosingRun { job, run }) = EnclosingRun::of_command(command) {
                return HolderName { job: Some(job.to_string()), host: Some(host.to_string()), run: Some(run) };
            }
            // `cronlatch run` records its arguments, a daemon its cleanup, and `cronlatch lock` its program.
            let subcommand =
                if command.starts_with("run ") || command.starts_with("on_stop of ") { "" } else { "lock -- " };
            (Some(format!("{user}: cronlatch {subcommand}{command}")), Some(host.to_string()))
        }
        None => (held.job.clone(), held.host.clone()),
    };
    HolderName { job, host, run: held.run }
}
