//! Finds the host on which a job with `same_host = true` has to be rerun.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};

use crate::fleet::HostName;
use crate::job::JobName;
use crate::operator::history::open_runs;
use crate::store::waits::Scope;
use crate::store::{Store, StoreError};
use crate::trigger::RunState;

/// Returns, for each of these scheduled times, the host of the latest success of an upstream job. The result is empty
/// unless the job has `same_host`. Cancel safe.
pub(crate) async fn upstream_hosts(
    store: &Store,
    job: &JobName,
    times: &[DateTime<Utc>],
) -> Result<BTreeMap<DateTime<Utc>, HostName>, StoreError> {
    let upstream = store.same_host_upstream(job).await?;
    let triggers = Vec::from_iter(upstream.iter().flat_map(|job| times.iter().map(move |at| (job.as_str(), *at))));
    if triggers.is_empty() {
        return Ok(BTreeMap::new());
    }
    let mut runs = store.runs_for(&triggers).await?;
    runs.retain(|(_, run)| run.state == RunState::Succeeded);
    runs.sort_by_key(|(_, run)| run.finished_at);
    Ok(runs.into_iter().filter_map(|(at, run)| Some((at, HostName::new(run.host?).ok()?))).collect())
}

/// Counts, for each job, the waiting runs that `same_host` or `--host` ties to this host. Cancel safe.
pub(crate) async fn runs_requiring(store: &Store, host: &HostName) -> Result<BTreeMap<JobName, usize>, StoreError> {
    let open = open_runs(store, None).await?;
    let jobs = Vec::from_iter(BTreeSet::from_iter(open.iter().map(|run| run.job.as_str())));
    let mut counts = BTreeMap::new();
    for run in store.wait_facts(Scope::Jobs(&jobs)).await? {
        if run.required_host.as_deref() == Some(host.as_str()) && run.trigger.target.as_str().is_empty() {
            *counts.entry(run.trigger.job).or_default() += 1;
        }
    }
    Ok(counts)
}
