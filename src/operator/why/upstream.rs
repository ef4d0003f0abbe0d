//! Explains why a downstream job has no run, from the runs of its upstream jobs.

use std::collections::BTreeMap;
use std::ops::Range;

use chrono::{DateTime, Utc};

use super::unclaimed::for_target;
use crate::job::{Job, JobName};
use crate::store::{Attempt, RunRow, SharedStore, StoreError};
use crate::trigger::RunState;

/// Reads the attempts of the job's upstream jobs that are scheduled within a time range. Cancel safe.
pub(crate) async fn upstream_attempts(
    store: &SharedStore,
    job: Option<&Job>,
    within: &Range<DateTime<Utc>>,
) -> Result<Vec<Attempt>, StoreError> {
    let mut attempts = Vec::new();
    for upstream in job.iter().flat_map(|job| &job.after) {
        attempts.extend(store.attempts(upstream, within).await?);
    }
    Ok(attempts)
}

/// Names the upstream runs that did not succeed. If `runs` has none, states the rule without claiming a cause.
pub(super) fn explain<'a>(after: &[JobName], runs: impl Iterator<Item = &'a RunRow>) -> String {
    let mut triggers: BTreeMap<_, Vec<&RunRow>> = BTreeMap::new();
    for run in runs {
        triggers.entry((run.job.as_str(), run.target.as_str())).or_default().push(run);
    }
    let blocking: Vec<&RunRow> = triggers
        .into_values()
        .filter(|attempts| attempts.iter().all(|run| run.state != RunState::Succeeded))
        .filter_map(|attempts| attempts.into_iter().max_by_key(|run| run.attempt))
        .collect();
    if blocking.is_empty() {
        let names = after.iter().map(JobName::as_str).collect::<Vec<_>>().join(" and ");
        let succeed = if after.len() == 1 { "succeeds" } else { "succeed" };
        return format!("No run is recorded for this time. The job runs only after {names} {succeed}.");
    }
    let outcome = if blocking.iter().any(|run| run.state.is_final()) { "Did not run" } else { "Has not run yet" };
    let causes: Vec<_> = blocking.into_iter().map(cause).collect();
    format!("{outcome} because {}.", causes.join(" and "))
}

fn cause(run: &RunRow) -> String {
    let state = match run.state {
        RunState::Waiting | RunState::Claimed | RunState::Running => "has not finished".to_owned(),
        RunState::Succeeded | RunState::Failed => run.state.to_string(),
        RunState::Cancelled | RunState::Lost | RunState::Skipped | RunState::Missed => format!("was {}", run.state),
    };
    format!("upstream job {}{} {state} (run {})", run.job, for_target(run.target.as_str()), run.run)
}
