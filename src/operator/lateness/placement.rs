//! What a watch's own target does not show: runs from the other side of a change of `run_on`, and the one host that
//! `same_host` allows. Both take queries for each job, so they are read only for one that is about to become late.

use chrono::{DateTime, Utc};

use super::verdict::Circumstances;
use crate::job::JobName;
use crate::operator::history::newest;
use crate::operator::same_host::upstream_hosts;
use crate::store::watches::{Availability, Subject, Watch};
use crate::store::{RunFilter, RunRow, Store, StoreError};
use crate::trigger::Target;

/// This many of a job's newest runs are searched for those of another target.
const RECENT_RUNS: u32 = 200;

/// Adds the excuses to `circumstances`. Returns the latest start for another target since the job was due. Cancel safe.
pub(super) async fn consider(
    store: &Store,
    hosts: &Availability,
    watch: &Watch,
    circumstances: &mut Circumstances,
) -> Result<Option<DateTime<Utc>>, StoreError> {
    let (Some(due), Ok(job)) = (watch.due, JobName::new(&watch.subject.job)) else { return Ok(None) };
    let target = watch.subject.target.as_str();
    if target.is_empty()
        && !watch.rule.after.is_empty()
        && let Some(host) = upstream_hosts(store, &job, &[due.scheduled_at]).await?.remove(&due.scheduled_at)
    {
        let on_that_host = Subject::new(job.as_str(), &Target::from_column(host.as_str()));
        circumstances.excused = circumstances.excused.union(&hosts.expected_drains(&on_that_host));
    }

    let does_its_work =
        |run: &RunRow| run.target.as_str() != target && (target.is_empty() || run.host.as_deref() == Some(target));
    let mut runs = store.history(&RunFilter { job: Some(job), ..newest(RECENT_RUNS) }).await?;
    runs.retain(|run| run.started_at.is_some() && !run.is_declined() && does_its_work(run));
    let holds = runs.iter().filter_map(|run| Some(run.claimed_at?..run.finished_at?));
    circumstances.lock_held = circumstances.lock_held.union(&holds.collect());
    // A host only estimates the database's clock, so a start can seem to precede its scheduled time.
    let starts = runs.iter().filter_map(|run| Some(run.started_at?.max(run.scheduled_at)));
    Ok(starts.filter(|at| *at >= due.at).max())
}
