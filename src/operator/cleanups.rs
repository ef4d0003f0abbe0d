//! Describes owed cleanups, for `status`, `why`, `locks` and alerts.

use super::health::argument;
use crate::clock::counted;
use crate::store::cleanups::{Cleanup, OwedCleanup};

/// States what is owed, what that blocks and what to do about it.
pub(crate) fn describe_cleanup(OwedCleanup { cleanup, tries, error, .. }: &OwedCleanup) -> String {
    let Cleanup { run, job, host, resource, .. } = cleanup;
    let state = match error {
        Some(error) => format!("has failed {} ({})", counted(*tries as usize, "time"), error.trim_end_matches('.')),
        None => "has not completed".to_owned(),
    };
    format!(
        "The `on_stop` of job {job} for run {} on {host} {state}, so the run's work may continue. The job does not start \
         and lock {resource} stays blocked until a repeat succeeds; `cronlatch logs {}` shows each try. If the work has ended, run `cronlatch locks clear {}`.",
        run.short(),
        run.short(),
        argument(job.as_str())
    )
}
