//! Handlers that make up for a period of a job, and cancel the rest of that.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{Request, State};
use axum::response::Response;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::caller::Caller;
use super::input::{Input, sentence};
use super::lookup::{self, Segment};
use super::triggers::conflict;
use crate::http::api::state::ApiState;
use crate::http::problem::Problem;
use crate::job::instant::{self, TimeDirection};
use crate::operator::Interface;
use crate::operator::backfill::{self, Backfill, BackfillTime};
use crate::operator::manual_run::LocalJob;
use crate::store::Cancel;

const FIELDS: [&str; 8] =
    ["since", "until", "host", "dry_run", "include_unrecorded", "include_succeeded", "reason", "even_if_paused"];

/// Which scheduled times to run.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "only used in the OpenAPI document")]
struct BackfillBody {
    /// The first time or day to include. Without an offset, the job's time zone applies.
    since: String,
    /// The last time or day to include. The default is now.
    until: Option<String>,
    /// The host for all runs. Of a job that runs on every host, only its times are selected.
    host: Option<String>,
    /// Only list the times.
    dry_run: Option<bool>,
    /// Also run the times that have no record, such as those before the job existed.
    include_unrecorded: Option<bool>,
    /// Also repeat the times that have succeeded.
    include_succeeded: Option<bool>,
    /// One line of text for the history.
    reason: Option<String>,
    even_if_paused: Option<bool>,
}

/// The scheduled times of the period, oldest first.
#[derive(Serialize, ToSchema)]
struct Backfilled {
    job: String,
    times: Vec<BackfillTime>,
    /// Why times are left out, and which downstream jobs will not start.
    warnings: Vec<String>,
}

/// Why to cancel.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "only used in the OpenAPI document")]
struct CancelBackfillBody {
    /// One line of text for the history.
    reason: Option<String>,
}

/// The result of cancelling a backfill.
#[derive(Serialize, ToSchema)]
struct BackfillCancelled {
    job: String,
    /// The number of runs that had not started.
    cancelled: usize,
}

/// Queue the scheduled times of a period that have no success.
///
/// A repeated call leaves out the times that are queued, running or have succeeded. Use `dry_run` to follow the progress.
#[utoipa::path(post, path = "/api/v1/jobs/{name}/backfill", tag = "jobs", request_body = BackfillBody,
    params(("name" = String, Path, description = "The job name, percent-encoded.")),
    responses(
        (status = 200, description = "The times, each with whether it was queued.", body = Backfilled),
        (status = 404, description = "The job does not exist."),
        (status = 409, description = "The job is paused or disabled, or no host can run it at present."),
    ))]
pub async fn backfill_job(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    name: Segment,
    request: Request,
) -> Result<Response, Problem> {
    let input = Input::body(request, &FIELDS).await?;
    let job = lookup::job_name(name)?;
    let row = lookup::registered_job(&api, &job).await?;
    let definition = api.metrics.local_job(&job);
    let (zone, now) = (definition.as_ref().map_or(api.timezone, |job| job.schedule.zone()), row.now);
    let since = input.text("since", |text| instant::parse(text)?.at(zone, now, TimeDirection::Past))?;
    let since = since.ok_or_else(|| input.invalid("since", "it is required; send the first time or day to include"))?;
    let until = input.text("until", |text| instant::parse(text)?.span_toward(zone, now, TimeDirection::Past))?;
    let is_dry_run = input.flag("dry_run")?;
    let backfill = Backfill {
        interface: Interface::Api,
        job: job.clone(),
        period: since..until.map_or(now, |until| until.end),
        host: input.host()?,
        includes_unrecorded: input.flag("include_unrecorded")?,
        includes_succeeded: input.flag("include_succeeded")?,
        even_if_paused: input.flag("even_if_paused")?,
        reason: input.reason()?,
        by: caller.name(&api.host).await,
    };

    let plan = backfill.plan(&api.store, &row).await?;
    let mut plan = plan.map_err(|refusal| Problem::unprocessable(sentence(&refusal.text)))?;
    let file = format!("the configuration of {}", api.host);
    let local = definition.as_deref().map(|job| LocalJob { job, file: &file });
    if is_dry_run {
        backfill.preview(&api.store, &row, local, &mut plan).await?;
    } else {
        backfill.queue(&api.store, &row, local, &mut plan).await?.map_err(conflict)?;
    }
    caller.json(&Backfilled { job: job.to_string(), times: plan.json(), warnings: plan.warnings.clone() })
}

/// Cancel the queued runs of a job's backfills.
///
/// A run that has started continues.
#[utoipa::path(post, path = "/api/v1/jobs/{name}/backfill/cancel", tag = "jobs", request_body = Option<CancelBackfillBody>,
    params(("name" = String, Path, description = "The job name, percent-encoded.")),
    responses(
        (status = 200, description = "The number of cancelled runs, which can be 0.", body = BackfillCancelled),
        (status = 404, description = "The job does not exist."),
    ))]
pub async fn cancel_backfill(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    name: Segment,
    request: Request,
) -> Result<Response, Problem> {
    let input = Input::body(request, &["reason"]).await?;
    let job = lookup::job_name(name)?;
    lookup::registered_job(&api, &job).await?;
    let cancel = Cancel { reason: input.reason()?, by: caller.name(&api.host).await };
    let cancelled = backfill::cancel(&api.store, &job, &cancel).await?;
    caller.json(&BackfillCancelled { job: job.to_string(), cancelled })
}
