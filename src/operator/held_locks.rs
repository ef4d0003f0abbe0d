//! Describes held locks and force-releases them.

use std::collections::HashMap;
use std::time::Duration;

use uuid::Uuid;

use super::run_details::describe_command;
use super::timestamp;
use crate::lock::{Owner, Resource};
use crate::store::{CommandHolder, Evicted, Forced, ForcedRelease, ForcedReleaseMode, LockRow, Store, StoreError};
use crate::trigger::RunId;

/// A lock and the job or command that holds it.
#[derive(Clone, Debug)]
pub struct HeldLock {
    /// The lock.
    pub row: LockRow,
    /// The job, if a run holds the lock.
    pub job: Option<String>,
    /// The command, if an ad hoc command holds the lock.
    pub holding: Option<CommandHolder>,
}

impl HeldLock {
    /// Looks up the job or command that holds each lock. Cancel safe.
    pub async fn read(store: &Store, rows: Vec<LockRow>) -> Result<Vec<Self>, StoreError> {
        let mut commands = store.holdings().await?;
        let runs: Vec<RunId> = rows.iter().filter_map(|row| row.holder.run).collect();
        let runs = if runs.is_empty() { Vec::new() } else { store.rows_of(&runs).await? };
        let jobs: HashMap<RunId, String> = runs.into_iter().map(|run| (run.run, run.job)).collect();
        let held = |row: LockRow| Self {
            job: row.holder.run.and_then(|run| jobs.get(&run).cloned()),
            holding: commands.remove(&row.holder.token),
            row,
        };
        Ok(rows.into_iter().map(held).collect())
    }

    /// Returns the holder's host, or the owner's name if the owner is neither a host nor a forced release. An HTTP
    /// client with a label has none, because [`Self::describe`] names it.
    pub fn location(&self) -> Option<&str> {
        let owner = &self.row.holder.owner;
        let has_label = self.holding.as_ref().is_some_and(|holding| holding.label(owner).is_some());
        owner.host().or_else(|| (owner.forced_by().is_none() && !has_label).then(|| owner.as_str()))
    }

    /// Names the job or command, and the user who force-released the lock, if any.
    pub fn describe(&self) -> String {
        let holder = self.job.clone().or_else(|| self.holding.as_ref().map(describe_command));
        let forced = self.row.holder.owner.forced_by().map(|by| format!("force-released by {by}"));
        [holder, forced].into_iter().flatten().collect::<Vec<_>>().join(", ")
    }
}

/// Builds a forced release request with a new request ID.
pub fn release_request(resource: Resource, by: String, reason: String, mode: ForcedReleaseMode) -> ForcedRelease {
    ForcedRelease { request: Uuid::now_v7(), resource, tombstone: Owner::forced(&by), by, reason, when: mode }
}

/// Force-releases a lock. Retries while the row of the lock or of its run is busy, since row locks are brief.
///
/// After an error, or if the future is dropped, the lock may have been released. Retrying is safe.
pub async fn force_release(store: &Store, release: &ForcedRelease) -> Result<Forced, StoreError> {
    const TRIES: u32 = 5;
    const RETRY_DELAY: Duration = Duration::from_millis(250);
    for _ in 1..TRIES {
        match store.force_release(release).await {
            Err(StoreError::Busy { .. }) => tokio::time::sleep(RETRY_DELAY).await,
            result => return result,
        }
    }
    store.force_release(release).await
}

/// Describes a forced release in three lines: the evicted holder, how it is stopped, and when the lock will be free.
pub fn describe_eviction(release: &ForcedRelease, evicted: &Evicted) -> String {
    let Evicted { owner, run, acquired_at, free_at, now } = evicted;
    let (name, holder) = (&release.resource, owner.describe());
    let since = format!("{} ({})", timestamp::display(*acquired_at), timestamp::relative(*acquired_at, *now));
    let effect = match run {
        Some((run, job)) => format!(
            "Run {run} of job {job} will be stopped. The daemon on {holder} will see the request within two seconds.\n"
        ),
        None => "The holder will find out when it next tries to renew its lease.\n".to_owned(),
    };
    let (at, until) = (timestamp::display(*free_at), timestamp::relative(*free_at, *now));
    let free = match (release.when, run) {
        (ForcedReleaseMode::Now, _) => {
            "The lock is free now, even though its previous holder may still be running.\n".to_owned()
        }
        (ForcedReleaseMode::AfterItsHolder, Some(_)) => {
            format!("The lock will be free when the run has ended, at {at} ({until}) at the latest.\n")
        }
        (ForcedReleaseMode::AfterItsHolder, None) => format!("The lock will be free at {at} ({until}).\n"),
    };
    format!("Force-released lock {name}, held by {holder} since {since}.\n{effect}{free}")
}
