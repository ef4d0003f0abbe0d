//! Finds the attempt whose output explains a trigger that ended after a decline.

use chrono::TimeDelta;

use super::run_by_id;
use crate::job::JobName;
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::ReasonCode;

/// If `last` follows a declined attempt and found no host, returns the trigger's latest attempt that did any work, or else
/// the one that was declined last. The row has the end of its output. Cancel safe.
pub(crate) async fn attempt_with_output(store: &Store, last: &RunRow) -> Result<Option<RunRow>, StoreError> {
    let found_no_host = matches!(last.reason_code(), Some(ReasonCode::AllDeclined | ReasonCode::NoHost));
    let (true, Ok(job)) = (found_no_host, JobName::new(&last.job)) else { return Ok(None) };
    let attempts = store.attempts(&job, &(last.scheduled_at..last.scheduled_at + TimeDelta::milliseconds(1))).await?;
    let has_run = |row: &RunRow| (&row.target, &row.origin) == (&last.target, &last.origin) && row.started_at.is_some();
    let earlier = attempts.into_iter().map(|attempt| attempt.row).filter(has_run);
    match earlier.max_by_key(|row| (!row.is_declined(), row.attempt)) {
        Some(row) => run_by_id(store, row.run).await,
        None => Ok(None),
    }
}

/// Introduces the output of the row that [`attempt_with_output`] has returned.
pub(crate) fn describe_earlier_attempt(row: &RunRow) -> String {
    format!(
        "showing attempt {} (run {}, {}); no host has accepted a later one",
        row.attempt,
        row.run.short(),
        row.state
    )
}
