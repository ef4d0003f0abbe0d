//! Handlers that mute and unmute jobs.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{Request, State};
use axum::response::Response;
use serde::Deserialize;
use utoipa::ToSchema;

use super::caller::Caller;
use super::input::Input;
use super::jobs::job_response;
use super::lookup::{self, Segment};
use crate::http::api::state::ApiState;
use crate::http::problem::Problem;
use crate::operator::job_listing::JobJson;
use crate::operator::mute;
use crate::operator::pause::end_after;
use crate::store::outbox::Mute;

/// Why a job is muted, and for how long.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "only used in the OpenAPI document")]
struct MuteBody {
    /// How long to mute, such as `2h`.
    #[serde(rename = "for")]
    #[schema(example = "2h")]
    duration: String,
    /// One line of text, shown with the mute.
    reason: Option<String>,
}

/// Mute a job.
///
/// The job keeps running, but its problems are not alerted and do not affect the cluster's health. This replaces an
/// earlier mute.
#[utoipa::path(post, path = "/api/v1/jobs/{name}/mute", tag = "jobs", request_body = MuteBody,
    params(("name" = String, Path, description = "The job name, percent-encoded.")),
    responses(
    (status = 200, description = "The job, which is now muted.", body = JobJson),
    (status = 404, description = "The job does not exist."),
))]
pub async fn mute_job(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    name: Segment,
    request: Request,
) -> Result<Response, Problem> {
    let input = Input::body(request, &["for", "reason"]).await?;
    let name = lookup::job_name(name)?;
    let now = lookup::registered_job(&api, &name).await?.now;
    let until = input.text("for", |text| end_after(text, now))?;
    let until = until.ok_or_else(|| input.invalid("for", "it is required; send a duration such as 2h"))?;
    let mute = Mute { job: name.to_string(), until, reason: input.reason()?, by: caller.name(&api.host).await };
    mute::mute_job(&api.store, &mute).await?;
    job_response(&api, &caller, name, &[]).await
}

/// Why a job is unmuted.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "only used in the OpenAPI document")]
struct UnmuteBody {
    /// One line of text for the activity log.
    reason: Option<String>,
}

/// Unmute a job.
///
/// Any problem that remains is alerted. Also succeeds if the job is not muted.
#[utoipa::path(post, path = "/api/v1/jobs/{name}/unmute", tag = "jobs", request_body = Option<UnmuteBody>,
    params(("name" = String, Path, description = "The job name, percent-encoded.")),
    responses(
    (status = 200, description = "The job, which is not muted.", body = JobJson),
    (status = 404, description = "The job does not exist."),
))]
pub async fn unmute_job(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    name: Segment,
    request: Request,
) -> Result<Response, Problem> {
    let by = caller.attribution(&api.host, Input::body(request, &["reason"]).await?.reason()?).await;
    let name = lookup::job_name(name)?;
    lookup::registered_job(&api, &name).await?;
    mute::unmute_job(&api.store, &name, &by).await?;
    job_response(&api, &caller, name, &[]).await
}
