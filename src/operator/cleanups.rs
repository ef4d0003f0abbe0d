//! Describes owed cleanups, for `status`, `why`, `locks` and alerts, and gives up those of a forgotten host.

use super::health::cleanup_problem;
use crate::fleet::HostName;
use crate::store::activity::Attribution;
use crate::store::cleanups::OwedCleanup;
use crate::store::{Extensions, SharedStore, StoreError};

/// States what is owed, what that blocks and what to do about it.
pub(crate) fn describe_cleanup(owed: &OwedCleanup) -> String {
    cleanup_problem(owed).message()
}

/// Forgets a host for an operator, who thereby gives up the cleanups that only it can run. Returns `false` if it has a
/// live daemon. Safe to repeat.
pub(crate) async fn forget_host(store: &SharedStore, host: &HostName, by: &Attribution) -> Result<bool, StoreError> {
    let (health, cleanups) = (Extensions::of(store).health(), Extensions::of(store).cleanups());
    if !health.forget_host(host, Some(by)).await? {
        return Ok(false);
    }
    for OwedCleanup { cleanup, .. } in cleanups.owed().await? {
        if cleanup.host == *host && cleanup.details.is_local {
            cleanups.settle(cleanup.run, cleanup.token).await?;
        }
    }
    Ok(true)
}
