//! Describes owed cleanups, for `status`, `why`, `locks` and alerts, and gives up those of a forgotten host.

use super::health::argument;
use crate::clock::counted;
use crate::fleet::HostName;
use crate::store::activity::Attribution;
use crate::store::cleanups::{Cleanup, OwedCleanup};
use crate::store::{Extensions, SharedStore, StoreError};

/// States what is owed, what that blocks and what to do about it.
pub(crate) fn describe_cleanup(OwedCleanup { cleanup, tries, error, has_daemon, .. }: &OwedCleanup) -> String {
    let Cleanup { run, job, host, resource, .. } = cleanup;
    let state = match error {
        Some(error) => format!("has failed {} ({})", counted(*tries as usize, "time"), error.trim_end_matches('.')),
        None => "has not completed".to_owned(),
    };
    let repeat = match cleanup.details.is_local && !has_daemon {
        true => format!("a daemon on {host} repeats it successfully"),
        false => "a repeat succeeds".to_owned(),
    };
    format!(
        "The `on_stop` of job {job} for run {} on {host} {state}, so the run's work may continue. The job does not start \
         and lock {resource} stays blocked until {repeat}; `cronlatch logs {}` shows each try. If the work has ended, run `cronlatch locks clear {}`.",
        run.short(),
        run.short(),
        argument(job.as_str())
    )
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
