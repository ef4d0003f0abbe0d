//! Finds the host on which a job with `same_host = true` has to be rerun.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};

use crate::fleet::HostName;
use crate::job::JobName;
use crate::store::{Extensions, SharedStore, StoreError};
use crate::trigger::RunState;

/// Returns, for each of these scheduled times, the host of the latest success of an upstream job. The result is empty
/// unless the job has `same_host`. Cancel safe.
pub(crate) async fn upstream_hosts(
    store: &SharedStore,
    job: &JobName,
    times: &[DateTime<Utc>],
) -> Result<BTreeMap<DateTime<Utc>, HostName>, StoreError> {
    let upstream = Extensions::of(store).policies().same_host_upstream(job).await?;
    let triggers = Vec::from_iter(upstream.iter().flat_map(|job| times.iter().map(move |at| (job.as_str(), *at))));
    if triggers.is_empty() {
        return Ok(BTreeMap::new());
    }
    let mut runs = Extensions::of(store).chains().runs_for(&triggers).await?;
    runs.retain(|(_, run)| run.state == RunState::Succeeded);
    runs.sort_by_key(|(_, run)| run.finished_at);
    Ok(runs.into_iter().filter_map(|(at, run)| Some((at, HostName::new(run.host?).ok()?))).collect())
}
