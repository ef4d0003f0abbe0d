//! Cancels runs and pending manual triggers.

use super::history::open_runs;
use super::{Refusal, timestamp};
use crate::job::{Job, JobName};
use crate::store::{Cancel, CancelOutcome, CancelledStart, OpenStart, RunRow, Store, StoreError};
use crate::trigger::{RunId, Target};

/// Cancels a run for an operator, so that its job does not become late for it. Retrying is safe.
pub(crate) async fn cancel_run(store: &Store, run: RunId, cancel: &Cancel) -> Result<CancelOutcome, StoreError> {
    let outcome = store.request_cancel(run, cancel).await?;
    if outcome == CancelOutcome::Cancelled {
        store.excuse_runs(&[run], cancel).await?;
    }
    Ok(outcome)
}

/// What [`cancel_all`] has stopped.
#[derive(Debug, Default)]
pub(crate) struct CancelledRuns {
    /// The waiting runs and the requests that were due, which have ended.
    pub waiting: usize,
    /// The active runs, whose hosts still have to stop them.
    pub active: Vec<RunRow>,
}

/// Cancels every active and waiting run of a job, and its requests that are due. `job` is its local definition. Retrying
/// is safe.
pub(crate) async fn cancel_all(
    store: &Store,
    (name, job): (&JobName, Option<&Job>),
    cancel: &Cancel,
) -> Result<CancelledRuns, StoreError> {
    /// A run can start, or queue its retry, between the steps of a pass. The limit is for a job that keeps getting new runs.
    const MAX_PASSES: usize = 5;
    let mut cancelled = CancelledRuns::default();
    let now = store.now().await?;
    for open in store.open_starts().await?.iter().filter(|open| open.job == name.as_str() && open.at <= now) {
        cancelled.waiting += usize::from(cancel_pending(store, open, name, job, cancel.clone()).await?.is_none());
    }
    for _ in 0..MAX_PASSES {
        let waiting = store.cancel_waiting(name, cancel).await?;
        store.excuse_runs(&waiting, cancel).await?;
        cancelled.waiting += waiting.len();
        let mut open = open_runs(store, Some(name)).await?;
        open.retain(|run| cancelled.active.iter().all(|asked| asked.run != run.run));
        if open.is_empty() {
            break;
        }
        for run in open {
            match cancel_run(store, run.run, cancel).await? {
                CancelOutcome::Asked => cancelled.active.push(run),
                CancelOutcome::Cancelled => cancelled.waiting += 1,
                CancelOutcome::Over(_) | CancelOutcome::Unknown => {}
            }
        }
    }
    Ok(cancelled)
}

/// Describes the outcome of a request to cancel a run.
///
/// # Errors
/// Returns a [`Refusal`] if there was nothing to cancel.
pub fn describe_outcome(run: &RunRow, outcome: CancelOutcome) -> Result<String, Refusal> {
    let name = format!("{} ({} at {})", run.run, run.job, timestamp::display(run.scheduled_at));
    match outcome {
        CancelOutcome::Cancelled => Ok(format!("Cancelled waiting run {name}.")),
        CancelOutcome::Asked => {
            let host = run.host.as_deref().unwrap_or("its host");
            Ok(format!(
                "Requested cancellation of run {name}. The daemon on {host} will see the request within two seconds."
            ))
        }
        CancelOutcome::Over(state) => {
            Err(Refusal::not_applicable(format!("cannot cancel run {name}: it has already ended ({state})")))
        }
        CancelOutcome::Unknown => {
            Err(Refusal::not_applicable(format!("cannot cancel run {name}: it is no longer in the history")))
        }
    }
}

/// Cancels a manual trigger that no host has claimed. `job` is its local definition, if there is one.
///
/// Returns `None` if the trigger was cancelled, or the run if a host claimed it first. After an error, or if the future
/// is dropped, the trigger may have been cancelled. Retrying is safe.
pub(crate) async fn cancel_pending(
    store: &Store,
    open: &OpenStart,
    name: &JobName,
    job: Option<&Job>,
    cancel: Cancel,
) -> Result<Option<RunId>, StoreError> {
    // Use the same target as a claiming host, so that only one of the two rows can be inserted.
    let target = match (job, &open.host) {
        (None, Some(host)) if runs_on_every_host(store, name).await? => Target::of_host(host),
        _ => open.target(job),
    };
    let cancelled = CancelledStart {
        request: open.request,
        target,
        run: RunId::generate(),
        resource: open.resource(name, job),
        cancel,
    };
    if store.cancel_start(&cancelled).await? {
        store.excuse_runs(&[cancelled.run], &cancelled.cancel).await?;
        return Ok(None);
    }
    store.run_of_start(name, open.at, open.request).await
}

/// Returns whether any host has registered the job with per-host triggers.
pub(super) async fn runs_on_every_host(store: &Store, name: &JobName) -> Result<bool, StoreError> {
    let row = store.job(name).await?;
    Ok(row.is_some_and(|row| row.hosts.iter().any(|host| host.own_triggers)))
}
