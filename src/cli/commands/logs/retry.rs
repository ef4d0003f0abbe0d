//! Finds the attempt that failed, for a job whose retry has no output yet.

use chrono::TimeDelta;

use crate::job::JobName;
use crate::operator::history::{open_runs, run_by_id};
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::RunState;

pub(super) struct PendingRetry {
    pub failed: RunRow,
    pub retry: RunRow,
}

/// `latest` is the run that the job's name selects. During a delay, that is the retry or a trigger that it blocks.
pub(super) async fn pending_retry(store: &Store, latest: &RunRow) -> Result<Option<PendingRetry>, StoreError> {
    let has_no_process = matches!(latest.state, RunState::Waiting | RunState::Claimed | RunState::Skipped);
    let (true, Ok(job)) = (has_no_process, JobName::new(&latest.job)) else { return Ok(None) };
    let open = open_runs(store, Some(&job)).await?;
    let Some(retry) = open.into_iter().rfind(|run| run.attempt > 1) else { return Ok(None) };
    let at = retry.scheduled_at;
    let attempts = store.attempts(&job, &(at..at + TimeDelta::milliseconds(1))).await?;
    let precedes = |run: &RunRow| {
        run.target == retry.target
            && run.origin == retry.origin
            && run.attempt < retry.attempt
            && !run.is_needless_rerun()
    };
    let earlier = attempts.iter().filter(|attempt| precedes(&attempt.row));
    let Some(previous) = earlier.max_by_key(|attempt| attempt.row.attempt) else { return Ok(None) };
    // This reads the row with the end of its output.
    Ok(run_by_id(store, previous.row.run).await?.map(|failed| PendingRetry { failed, retry }))
}
