//! Resolves the jobs, runs and locks that a request names. An unknown one is a 404 error.

use axum::extract::Path;
use axum::extract::rejection::PathRejection;

use super::input::sentence;
use crate::fleet::HostName;
use crate::http::api::state::ApiState;
use crate::http::problem::Problem;
use crate::job::JobName;
use crate::lock::Resource;
use crate::operator::did_you_mean;
use crate::operator::history::{Found, find, newest_run};
use crate::operator::job_lookup::JobLookup;
use crate::store::{JobRow, RunRow};

pub(super) type Segment = Result<Path<String>, PathRejection>;

pub(super) fn decode(segment: Segment) -> Result<String, Problem> {
    segment.map(|Path(text)| text).map_err(|_| Problem::unprocessable("The path must be percent-encoded UTF-8."))
}

pub(super) fn job_name(segment: Segment) -> Result<JobName, Problem> {
    JobName::new(decode(segment)?).map_err(|error| Problem::not_found(format!("This job does not exist. {error}")))
}

/// Reads a job that a daemon has registered.
pub(super) async fn registered_job(api: &ApiState, name: &JobName) -> Result<JobRow, Problem> {
    let local = api.metrics.local_job(name);
    let row = JobLookup { store: &api.store, name, local: local.as_deref() }.registered().await?;
    require_row(api, name, row).await
}

/// Reads a job that is to run on `host`, or on any host.
pub(super) async fn job_to_run(api: &ApiState, name: &JobName, host: Option<&HostName>) -> Result<JobRow, Problem> {
    let local = api.metrics.local_job(name);
    let row = JobLookup { store: &api.store, name, local: local.as_deref() }.loaded_on(host).await?;
    require_row(api, name, row).await
}

async fn require_row(api: &ApiState, name: &JobName, row: Option<JobRow>) -> Result<JobRow, Problem> {
    match row {
        Some(row) => Ok(row),
        None => Err(unknown_job(api, name).await),
    }
}

/// Fails unless the job is configured here, registered or in the history.
pub(super) async fn require_job(api: &ApiState, name: &JobName) -> Result<(), Problem> {
    if api.metrics.local_job(name).is_some()
        || api.store.job(name).await?.is_some()
        || newest_run(&api.store, name).await?.is_some()
    {
        return Ok(());
    }
    Err(unknown_job(api, name).await)
}

pub(super) async fn unknown_job(api: &ApiState, name: &JobName) -> Problem {
    let known = api.store.job_names().await.unwrap_or_default();
    let suggestion = did_you_mean(name.as_str(), known.iter().map(JobName::as_str));
    Problem::not_found(sentence(&format!("No daemon has registered a job named {:?}{suggestion}", name.as_str())))
}

/// Finds a run by its ID, or by at least six digits from either end of it.
pub(super) async fn run(api: &ApiState, id: &str) -> Result<RunRow, Problem> {
    match find(&api.store, id).await? {
        Found::One(row) => Ok(*row),
        Found::None => Err(Problem::not_found(format!(
            "Run {id:?} is not in the history. Check the ID; old runs are pruned. To find the run of a request, use \
             `requests/ID`."
        ))),
        Found::Many(_) => {
            Err(Problem::unprocessable(format!("The `id` {id:?} matches several runs. Send the whole ID.")))
        }
    }
}

/// Fails if the lock has never been held and no job on this host uses it.
pub(super) async fn require_lock(api: &ApiState, lock: &Resource) -> Result<(), Problem> {
    let mut known = api.store.lock_names(lock).await?;
    known.extend(api.metrics.local_jobs().iter().map(|job| job.resource.to_string()));
    if known.iter().any(|name| name == lock.as_str()) {
        return Ok(());
    }
    let (name, suggestion) = (lock.as_str(), did_you_mean(lock.as_str(), known.iter().map(String::as_str)));
    Err(Problem::not_found(sentence(&format!("Lock {name:?} has never been held, and no job uses it{suggestion}"))))
}
