//! Runs and triggers by hand that somebody ends.

use super::{Refusal, when};
use crate::job::{Job, JobName};
use crate::store::{Cancel, CancelAsked, CancelledStart, OpenStart, RunRow, SharedStore, StoreError};
use crate::trigger::{RunId, Target};

/// What came of the wish that a run stop.
///
/// # Errors
/// [`Refusal`]: there was nothing to stop.
pub fn cancel_in_words(run: &RunRow, asked: CancelAsked) -> Result<String, Refusal> {
    let name = format!("{} ({} at {})", run.run, run.job, when::people(run.scheduled_at));
    match asked {
        CancelAsked::Cancelled => Ok(format!("Cancelled waiting run {name}.")),
        CancelAsked::Asked => {
            let host = run.host.as_deref().unwrap_or("its host");
            Ok(format!(
                "Requested cancellation of run {name}. The daemon on {host} will see the request within two seconds."
            ))
        }
        CancelAsked::Over(state) => {
            Err(Refusal::needless(format!("cannot cancel run {name}: it has already ended ({state})")))
        }
        CancelAsked::Unknown => {
            Err(Refusal::needless(format!("cannot cancel run {name}: it is no longer in the history")))
        }
    }
}

/// Takes a trigger by hand back that no host has taken. `job` is as a schedule has it that is at hand. `None`: it is taken
/// back, and no host runs it; else the run that a host has made of it meanwhile.
///
/// # Errors
/// [`StoreError`]; asking again does no harm.
///
/// # Cancel safety
/// Dropped, it may have been taken back.
pub async fn take_back(
    store: &SharedStore,
    open: &OpenStart,
    name: &JobName,
    job: Option<&Job>,
    cancel: Cancel,
) -> Result<Option<RunId>, StoreError> {
    // The row must be the one that a host would make, so that there is only one of the two.
    let target = match (job, &open.host) {
        (None, Some(host)) if runs_on_every(store, name).await? => Target::of_host(host),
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
        return Ok(None);
    }
    store.run_of_start(name, open.at, open.request).await
}

/// Whether hosts have triggers of a job each, by what they say of it.
async fn runs_on_every(store: &SharedStore, name: &JobName) -> Result<bool, StoreError> {
    let row = store.job(name).await?;
    Ok(row.is_some_and(|row| row.hosts.iter().any(|host| host.own_triggers)))
}
