//! Describes owed cleanups, for `status`, `why`, `locks` and alerts, and gives up those of a forgotten host.

use super::health::cleanup_problem;
use crate::fleet::HostName;
use crate::store::activity::Attribution;
use crate::store::cleanups::OwedCleanup;
use crate::store::{Store, StoreError};

/// States what is owed, what that blocks and what to do about it.
pub(crate) fn describe_cleanup(owed: &OwedCleanup) -> String {
    cleanup_problem(owed).message()
}

/// Forgets a host for an operator, who thereby gives up the cleanups that only it can run. Returns `false` if it has a
/// live daemon. Safe to repeat.
pub(crate) async fn forget_host(store: &Store, host: &HostName, by: &Attribution) -> Result<bool, StoreError> {
    if !store.forget_host(host, Some(by)).await? {
        return Ok(false);
    }
    for OwedCleanup { cleanup, .. } in store.owed_cleanups().await? {
        if cleanup.host == *host && cleanup.details.is_local {
            store.settle_cleanup(cleanup.run, cleanup.token).await?;
        }
    }
    Ok(true)
}
