//! Handlers that list, pause and resume jobs.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{Request, State};
use axum::http::Uri;
use axum::response::Response;
use serde::Deserialize;
use utoipa::ToSchema;

use super::caller::Caller;
use super::input::Input;
use super::lookup::{self, Segment};
use crate::http::api::state::ApiState;
use crate::http::problem::Problem;
use crate::job::JobName;
use crate::operator::job_listing::{JobJson, current_names, read_jobs};
use crate::operator::pause::{self, Outcome, PauseTimes};
use crate::operator::timestamp;
use crate::store::PauseRequest;

/// List the jobs of all hosts, sorted by name.
#[utoipa::path(get, path = "/api/v1/jobs", tag = "jobs", responses(
    (status = 200, description = "The jobs, as in `cronlatch jobs --json`.", body = Vec<JobJson>),
))]
pub async fn list_jobs(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    uri: Uri,
) -> Result<Response, Problem> {
    Input::query(&uri, &[])?;
    let (store, local, now) = (api.store.clone(), api.metrics.local_jobs(), api.clock.now());
    let work = async move {
        let names = current_names(&store, &local).await?;
        let jobs = read_jobs(&store, &names, &local, now).await?;
        caller.json(&jobs.iter().map(|job| job.to_json(now)).collect::<Vec<_>>())
    };
    api.workers.listings.run(work).await
}

/// Show a job.
#[utoipa::path(get, path = "/api/v1/jobs/{name}", tag = "jobs",
    params(("name" = String, Path, description = "The job name, percent-encoded.")),
    responses(
    (status = 200, description = "The job.", body = JobJson),
    (status = 404, description = "The job does not exist."),
))]
pub async fn show_job(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    name: Segment,
    uri: Uri,
) -> Result<Response, Problem> {
    Input::query(&uri, &[])?;
    let name = lookup::job_name(name)?;
    lookup::require_job(&api, &name).await?;
    job_response(&api, &caller, name, &[]).await
}

/// Why a job is paused, and for how long. By default it stays paused until it is resumed.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "only used in the OpenAPI document")]
struct PauseBody {
    /// One line of text for the history.
    reason: Option<String>,
    /// When the pause starts. By default, or if that has passed, it starts now.
    from: Option<String>,
    /// When to resume, such as `2026-12-02T08:00:00Z` or `tomorrow 08:00`.
    until: Option<String>,
    /// How long to pause, such as `2h`. It cannot be combined with `until`.
    #[serde(rename = "for")]
    duration: Option<String>,
}

/// Pause a job.
///
/// Runs in progress continue. Pausing a paused job replaces the reason and the end of its own pause. A pause
/// with `from` is planned, and does not change the one in effect.
#[utoipa::path(post, path = "/api/v1/jobs/{name}/pause", tag = "jobs", request_body = Option<PauseBody>,
    params(("name" = String, Path, description = "The job name, percent-encoded.")),
    responses(
    (status = 200, description = "The job, which is now paused unless the pause is planned.", body = JobJson),
    (status = 404, description = "The job does not exist."),
))]
pub async fn pause_job(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    name: Segment,
    request: Request,
) -> Result<Response, Problem> {
    let input = Input::body(request, &["reason", "from", "until", "for"]).await?;
    let name = lookup::job_name(name)?;
    let now = lookup::registered_job(&api, &name).await?.now;
    let text = |field| input.text(field, str::parse::<String>);
    let (from, until, duration) = (text("from")?, text("until")?, text("for")?);
    let times = PauseTimes { from: from.as_deref(), until: until.as_deref(), duration: duration.as_deref() };
    let (from, until) = times.resolve(api.timezone, now).map_err(|it| input.invalid(it.field, &it.error))?;
    let request = PauseRequest { reason: input.reason()?, until, by: caller.name(&api.host).await };
    match pause::pause_job(&api.store, &name, pause::Chosen::ByName, from, &request, now, "it is resumed").await? {
        Outcome::Done(_) => job_response(&api, &caller, name, &times.warnings(api.timezone, now)).await,
        Outcome::Over => {
            let error = format!("the pause would end in the past; the database time is {}", timestamp::utc(now));
            Err(input.invalid(if duration.is_some() { "for" } else { "until" }, &error))
        }
        Outcome::Unknown => Err(lookup::unknown_job(&api, &name).await),
    }
}

/// Why a job is resumed.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "only used in the OpenAPI document")]
struct ResumeBody {
    /// One line of text for the activity log.
    reason: Option<String>,
}

/// Resume a job.
///
/// Runs that were due during the pause are not made up. The job also leaves the maintenance window, but planned pauses
/// stay. Also succeeds if the job is not paused.
#[utoipa::path(post, path = "/api/v1/jobs/{name}/resume", tag = "jobs", request_body = Option<ResumeBody>,
    params(("name" = String, Path, description = "The job name, percent-encoded.")),
    responses(
    (status = 200, description = "The job, which is not paused.", body = JobJson),
    (status = 404, description = "The job does not exist."),
))]
pub async fn resume_job(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    name: Segment,
    request: Request,
) -> Result<Response, Problem> {
    let by = caller.attribution(&api.host, Input::body(request, &["reason"]).await?.reason()?).await;
    let name = lookup::job_name(name)?;
    match pause::resume_job(&api.store, &name, &by).await? {
        Some(_) => job_response(&api, &caller, name, &[]).await,
        None => Err(lookup::unknown_job(&api, &name).await),
    }
}

pub(super) async fn job_response(
    api: &ApiState,
    caller: &Caller,
    name: JobName,
    warnings: &[String],
) -> Result<Response, Problem> {
    let local = api.metrics.local_job(&name);
    let job =
        read_jobs(&api.store, &[name], local.as_slice(), api.clock.now()).await?.pop().ok_or_else(Problem::internal)?;
    caller.json_with_warnings(&job.to_json(api.clock.now()), warnings)
}
