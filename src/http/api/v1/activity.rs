//! The handler that lists the activity log.

use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;

use super::caller::Caller;
use super::input::Input;
use super::lookup;
use crate::http::api::state::ApiState;
use crate::http::problem::Problem;
use crate::job::JobName;
use crate::job::instant::TimeDirection;
use crate::operator::activity::{self, ActivityJson, DEFAULT_LIMIT};
use crate::store::activity::ActivityFilter;

/// List operators' actions and changes of definition, latest first.
#[utoipa::path(get, path = "/api/v1/activity", tag = "jobs",
    params(
        ("job" = Option<String>, Query, description = "Only this job, and the maintenance windows."),
        ("since" = Option<String>, Query, description = "The earliest time, or a duration ago such as `24h`."),
        ("limit" = Option<u32>, Query, minimum = 1, maximum = 1000, description = "The page size. The default is 50."),
        ("before" = Option<String>, Query, description = "The `id` of the last entry of the previous page."),
    ),
    responses(
    (status = 200, description = "The entries, as in `cronlatch activity --json`.", body = Vec<ActivityJson>),
    (status = 404, description = "The job does not exist."),
))]
pub async fn list_activity(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    uri: Uri,
) -> Result<Response, Problem> {
    let input = Input::query(&uri, &["job", "since", "limit", "before"])?;
    let filter = ActivityFilter {
        job: input.text("job", |name| JobName::new(name))?,
        since: input.time("since", &api, TimeDirection::Past)?,
        before: input.text("before", |id| id.parse().map_err(|_| "expected the `id` of an entry"))?,
        limit: input.limit()?.unwrap_or(DEFAULT_LIMIT),
    };
    let entries = activity::read(&api.store, &filter).await?;
    if let Some(job) = filter.job.as_ref().filter(|_| entries.iter().all(|entry| entry.job.is_none())) {
        lookup::require_job(&api, job).await?;
    }
    let entries = Vec::from_iter(entries.into_iter().map(ActivityJson::from));
    caller.json(&entries)
}
