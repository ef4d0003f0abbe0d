//! Locks that are taken away from their holders.

use std::time::Duration;

use uuid::Uuid;

use super::when;
use crate::lock::{Owner, Resource};
use crate::store::{Evicted, Forced, ForcedRelease, Freed, SharedStore, StoreError};

/// The time between two tries.
const TRY_AGAIN: Duration = Duration::from_millis(250);

/// A wish of somebody, under a name of its own.
pub fn release(resource: Resource, by: String, reason: String, when: Freed) -> ForcedRelease {
    ForcedRelease { request: Uuid::now_v7(), resource, tombstone: Owner::forced(&by), by, reason, when }
}

/// Takes the lock away. Whoever has its row, or its run's, is done with it soon.
///
/// # Errors
/// [`StoreError`]; asking again does no harm.
///
/// # Cancel safety
/// Dropped, it may have been done.
pub async fn take_away(store: &SharedStore, release: &ForcedRelease) -> Result<Forced, StoreError> {
    const TRIES: u32 = 5;
    for _ in 1..TRIES {
        match store.force_release(release).await {
            Err(StoreError::Busy { .. }) => tokio::time::sleep(TRY_AGAIN).await,
            answer => return answer,
        }
    }
    store.force_release(release).await
}

/// From whom it was taken, who stops, and when it is free: a line each.
pub fn evicted(release: &ForcedRelease, evicted: &Evicted) -> String {
    let Evicted { owner, run, acquired_at, free_at, now } = evicted;
    let (name, holder) = (&release.resource, owner.in_words());
    let since = format!("{} ({})", when::people(*acquired_at), when::relative(*acquired_at, *now));
    let told = match run {
        Some((run, job)) => format!(
            "Run {run} of job {job} will be stopped. The daemon on {holder} will see the request within two seconds.\n"
        ),
        None => "The holder will find out when it next tries to renew its lease.\n".to_owned(),
    };
    let (at, until) = (when::people(*free_at), when::relative(*free_at, *now));
    let free = match (release.when, run) {
        (Freed::Now, _) => "The lock is free now, even though its previous holder may still be running.\n".to_owned(),
        (Freed::AfterItsHolder, Some(_)) => {
            format!("The lock will be free when the run has ended, at {at} ({until}) at the latest.\n")
        }
        (Freed::AfterItsHolder, None) => format!("The lock will be free at {at} ({until}).\n"),
    };
    format!("Force-released lock {name}, held by {holder} since {since}.\n{told}{free}")
}
