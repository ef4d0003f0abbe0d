//! Handlers that request runs and show what became of a request.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Extension;
use axum::extract::{Request, State};
use axum::http::header::LOCATION;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::caller::Caller;
use super::input::{Input, sentence};
use super::lookup::{self, Segment};
use crate::fleet::HostName;
use crate::http::api::state::ApiState;
use crate::http::problem::Problem;
use crate::job::instant::TimeDirection;
use crate::job::{JobName, validate_parameters};
use crate::operator::Interface;
use crate::operator::history::json::RunJson;
use crate::operator::history::run_by_id;
use crate::operator::manual_run::idempotency::{Accepted, Submission, stored_request};
use crate::operator::manual_run::{LocalJob, Repetition, RunRequest};
use crate::operator::{Refusal, RefusalKind, timestamp};
use crate::store::{JobRow, RunRow, StoredStart};
use crate::trigger::ManualDetails;

const MAX_KEY_BYTES: usize = 255;

/// How to run the job.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "only used in the OpenAPI document")]
struct TriggerBody {
    /// Values for the parameters that the job declares.
    parameters: Option<BTreeMap<String, String>>,
    /// The default is any eligible host, or all of them for a job that runs on every host.
    host: Option<String>,
    /// A future time, such as `2026-12-02T08:00:00Z` or `in 2h`. The default is now.
    at: Option<String>,
    /// One line of text for the history.
    reason: Option<String>,
    even_if_paused: Option<bool>,
}

/// How to repeat the run.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "only used in the OpenAPI document")]
struct RerunBody {
    /// The default is any eligible host or, with `same_host`, that of the upstream run.
    host: Option<String>,
    /// One line of text for the history.
    reason: Option<String>,
    even_if_paused: Option<bool>,
}

/// The requests that a call made.
#[derive(Serialize, ToSchema)]
struct Triggered {
    /// The ID of the first request, which is the only one unless the job runs on every host.
    request: String,
    job: String,
    start_at: String,
    requests: Vec<RequestedRun>,
    /// The downstream jobs that a rerun will not start, or that do not inherit a parameter of a trigger.
    warnings: Vec<String>,
}

/// One request, and the host that it is restricted to.
#[derive(Serialize, ToSchema)]
struct RequestedRun {
    request: String,
    host: Option<String>,
}

/// A request to run a job, and its result so far.
#[derive(Serialize, ToSchema)]
struct RequestState {
    request: String,
    job: String,
    start_at: String,
    host: Option<String>,
    asked_by: String,
    asked_reason: Option<String>,
    /// Whether the run has ended and no retry follows.
    finished: bool,
    /// The latest attempt. Null until a host claims the request, and after the run has been pruned.
    run: Option<RunJson>,
}

/// Request a run of a job.
#[utoipa::path(post, path = "/api/v1/jobs/{name}/trigger", tag = "jobs", request_body = Option<TriggerBody>,
    params(
        ("name" = String, Path, description = "The job name, percent-encoded."),
        ("Idempotency-Key" = Option<String>, Header, nullable = false, pattern = "^[!-~]([ -~]{0,253}[!-~])?$",
            description = "A unique value, such as a UUID. A repeated call returns the same requests and starts nothing."),
    ),
    responses(
    (status = 202, description = "The run was requested, now or by an earlier call with the same key.", body = Triggered,
        headers(("location" = String, description = "A relative reference to the first request."))),
    (status = 404, description = "The job does not exist."),
    (status = 409, description = "The job is paused or disabled, or no host can run it at present."),
))]
pub async fn trigger_job(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    name: Segment,
    request: Request,
) -> Result<Response, Problem> {
    let key = idempotency_key(request.headers())?;
    let input = Input::body(request, &["parameters", "host", "at", "reason", "even_if_paused"]).await?;
    if input.flag("even_if_paused")? {
        caller.restrict(|_| false)?;
    }
    let name = lookup::job_name(name)?;
    let submission = Submission::new(key.as_deref(), &format!("trigger\n{name}\n{}", input.canonical()));
    let plan = plan_trigger(&api, &caller, name, &input).await;
    submit(&api, &caller, submission, plan).await
}

/// A validated call. Nothing has been stored yet.
struct Plan {
    request: RunRequest,
    targets: Vec<Option<HostName>>,
    warnings: Vec<String>,
}

async fn plan_trigger(api: &ApiState, caller: &Caller, job: JobName, input: &Input) -> Result<Plan, Problem> {
    // An unknown job is reported before an invalid host.
    let host = input.host();
    let row = lookup::job_to_run(api, &job, host.as_ref().ok().and_then(Option::as_ref)).await?;
    let (parameters, at) = (input.strings("parameters")?, input.time("at", api, TimeDirection::Future)?);
    if let Some(at) = at.filter(|at| *at <= row.now) {
        return Err(input.invalid("at", &format!("{} is in the past; omit it to run now", timestamp::utc(at))));
    }
    let definition = api.metrics.local_job(&job);
    if let Some(definition) = &definition {
        validate_parameters(&definition.parameters, &parameters)
            .map_err(|error| input.invalid("parameters", &error))?;
    }
    let request = RunRequest {
        job,
        host: host?,
        reason: input.reason()?,
        even_if_paused: input.flag("even_if_paused")?,
        at,
        manual: ManualDetails { parameters, rerun_of: None },
        by: caller.name(&api.host).await,
    };
    // The parameters are valid, so only the host or the job's state can make the request invalid.
    let can_run = !row.hosts.is_empty() && definition.is_none_or(|job| job.enabled);
    let targets = find_targets(api, &request, &row).await?.map_err(|refusal| match refusal.because {
        RefusalKind::Senseless if request.host.is_some() && can_run => input.invalid("host", &refusal.text),
        _ => conflict(refusal),
    })?;
    let warnings = request.uninherited(&api.metrics.local_jobs());
    Ok(Plan { warnings, request, targets })
}

/// Rerun a finished run with the same scheduled time and parameters.
#[utoipa::path(post, path = "/api/v1/runs/{id}/rerun", tag = "runs", request_body = Option<RerunBody>,
    params(
        ("id" = String, Path, description = "The run ID, or at least six digits from either end of it."),
        ("Idempotency-Key" = Option<String>, Header, nullable = false, pattern = "^[!-~]([ -~]{0,253}[!-~])?$",
            description = "A unique value, such as a UUID. A repeated call returns the same requests and starts nothing."),
    ),
    responses(
    (status = 202, description = "The run was requested, now or by an earlier call with the same key.", body = Triggered,
        headers(("location" = String, description = "A relative reference to the first request."))),
    (status = 404, description = "The run does not exist or has been pruned."),
    (status = 409, description = "The run has not finished, or its job cannot run at present."),
))]
pub async fn rerun_run(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    id: Segment,
    request: Request,
) -> Result<Response, Problem> {
    let key = idempotency_key(request.headers())?;
    let input = Input::body(request, &["host", "reason", "even_if_paused"]).await?;
    let id = lookup::decode(id)?;
    let submission = Submission::new(key.as_deref(), &format!("rerun\n{id}\n{}", input.canonical()));
    let plan = plan_rerun(&api, &caller, &id, &input).await;
    submit(&api, &caller, submission, plan).await
}

async fn plan_rerun(api: &ApiState, caller: &Caller, id: &str, input: &Input) -> Result<Plan, Problem> {
    let (reason, even_if_paused) = (input.reason()?, input.flag("even_if_paused")?);
    let original = lookup::run(api, id).await?;
    let mut repetition = Repetition::of_run(&api.store, &original).await?.map_err(conflict)?;
    if let Some(host) = input.host()? {
        repetition = repetition.on_host(host).map_err(conflict)?;
    }
    let warnings = repetition.warnings(&api.store).await?;
    let Repetition { job, host, manual, .. } = repetition;
    let row = lookup::job_to_run(api, &job, host.as_ref()).await?;
    let request = RunRequest { job, host, reason, even_if_paused, at: None, manual, by: caller.name(&api.host).await };
    let targets = find_targets(api, &request, &row).await?.map_err(conflict)?;
    Ok(Plan { request, targets, warnings })
}

async fn find_targets(
    api: &ApiState,
    request: &RunRequest,
    row: &JobRow,
) -> Result<Result<Vec<Option<HostName>>, Refusal>, Problem> {
    let (definition, file) = (api.metrics.local_job(&request.job), format!("the configuration of {}", api.host));
    let local = definition.as_deref().map(|job| LocalJob { job, file: &file });
    Ok(request.targets(&api.store, row, local, Interface::Api).await?)
}

pub(super) fn conflict(refusal: Refusal) -> Problem {
    Problem::conflict(sentence(&refusal.text))
}

/// Stores the plan and answers from it, or from what an earlier call with the same key has stored.
async fn submit(
    api: &ApiState,
    caller: &Caller,
    submission: Submission,
    plan: Result<Plan, Problem>,
) -> Result<Response, Problem> {
    // A failure before the insert changes nothing, even if it interrupts a query.
    let failure = match plan {
        Ok(plan) => match submission.store(&api.store, &plan.request, plan.targets, plan.warnings).await {
            Ok(Some(accepted)) => return respond(caller, accepted, false),
            Ok(None) => Problem::unavailable("The request with this `Idempotency-Key` was just pruned. Try again."),
            Err(error) if error.may_have_committed() => match submission.find(&api.store).await {
                Ok(Some(accepted)) if submission.matches(&accepted.receipt) => return respond(caller, accepted, false),
                _ => return Err(error.into()),
            },
            Err(error) => return Err(error.into()),
        },
        Err(problem) if problem.is_unavailable() || !submission.has_key() => return Err(problem.interrupted(false)),
        // A repetition is not refused: since the first call, the job may have been paused or the time may have passed.
        Err(problem) => problem,
    };
    let earlier = submission.find(&api.store).await.map_err(|error| Problem::from(error).interrupted(false))?;
    let earlier = earlier.ok_or(failure)?;
    if !submission.matches(&earlier.receipt) {
        return Err(Problem::unprocessable(
            "This `Idempotency-Key` was already used with another path or body. Repeat that call exactly, or use a new key.",
        ));
    }
    respond(caller, earlier, true)
}

fn respond(caller: &Caller, accepted: Accepted, is_replayed: bool) -> Result<Response, Problem> {
    let Accepted { request, job, at, receipt } = accepted;
    let requested = |(id, host): (uuid::Uuid, _)| RequestedRun { request: id.to_string(), host };
    let body = Triggered {
        request: request.to_string(),
        job,
        start_at: timestamp::json(at),
        requests: receipt.requests.into_iter().map(requested).collect(),
        warnings: receipt.warnings,
    };
    let replayed = is_replayed.then_some([("idempotent-replayed", "true")]);
    let location = [(LOCATION, format!("../../requests/{}", body.request))];
    Ok((StatusCode::ACCEPTED, location, replayed, caller.json(&body)?).into_response())
}

/// Reads the header. The IETF draft puts the key in double quotes, which most clients omit, so both forms are the same key.
fn idempotency_key(headers: &HeaderMap) -> Result<Option<String>, Problem> {
    let values: Vec<_> = headers.get_all("idempotency-key").iter().collect();
    let text = match values.as_slice() {
        [] => return Ok(None),
        [only] => only.to_str().unwrap_or_default(),
        _ => "",
    };
    let key = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(text);
    if key.is_empty() || key.len() > MAX_KEY_BYTES || key.contains('\t') {
        return Err(Problem::unprocessable(format!(
            "The header `Idempotency-Key` is invalid. Send it once, with 1 to {MAX_KEY_BYTES} printable ASCII characters."
        )));
    }
    Ok(Some(key.to_owned()))
}

/// Show a request and its run.
///
/// Poll this until `finished` is true. It follows retries, each of which is a new run.
#[utoipa::path(get, path = "/api/v1/requests/{id}", tag = "runs",
    params(("id" = String, Path, description = "The `request` in the response to a trigger or rerun.")),
    responses(
    (status = 200, description = "The request.", body = RequestState),
    (status = 404, description = "The request does not exist or has been pruned."),
))]
pub async fn show_request(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    id: Segment,
    uri: Uri,
) -> Result<Response, Problem> {
    Input::query(&uri, &[])?;
    let id = lookup::decode(id)?;
    let unknown =
        || Problem::not_found(format!("Request {id:?} does not exist. Check the ID; old requests are pruned."));
    let (job, stored) = find_request(&api, &id).await?.ok_or_else(unknown)?;
    caller.restrict(|token| token.covers(job.as_str()))?;
    // A request is closed no earlier than its run is inserted, and a failed attempt ends together with queuing its retry.
    let run = run_of_request(&api, &job, &stored).await?;
    let finished = run.as_ref().map_or(stored.is_closed, |run| run.state.is_final());
    let start = stored.start;
    caller.json(&RequestState {
        request: start.request.to_string(),
        job: start.job,
        start_at: timestamp::json(start.at),
        host: start.host.map(|host| host.to_string()),
        asked_by: start.by,
        asked_reason: start.reason,
        finished,
        run: run.as_ref().map(RunJson::from),
    })
}

pub(super) async fn find_request(api: &ApiState, id: &str) -> Result<Option<(JobName, StoredStart)>, Problem> {
    let Ok(id) = id.parse() else { return Ok(None) };
    let stored = stored_request(&api.store, id).await?;
    Ok(stored.and_then(|stored| Some((JobName::new(stored.start.job.as_str()).ok()?, stored))))
}

/// Reads the latest attempt at a request.
pub(super) async fn run_of_request(
    api: &ApiState,
    job: &JobName,
    stored: &StoredStart,
) -> Result<Option<RunRow>, Problem> {
    let mut latest: Option<RunRow> = None;
    // An attempt can end and get a retry between the two reads, so an ended one is checked again.
    while let Some(id) = api.store.run_of_start(job, stored.start.at, stored.start.request).await? {
        if latest.as_ref().is_some_and(|run| run.run == id) {
            break;
        }
        latest = run_by_id(&api.store, id).await?;
        if latest.as_ref().is_none_or(|run| !run.state.is_final()) {
            break;
        }
    }
    Ok(latest)
}
