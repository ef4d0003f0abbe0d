//! Handlers that show the hosts, locks, status, lock contention and forecast.

use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use chrono::{SubsecRound, TimeDelta};

use super::caller::Caller;
use super::input::Input;
use super::{forecast_body, lookup};
use crate::clock::parse_duration;
use crate::contention::forecast::{Pace, Question, forecast};
use crate::http::api::state::ApiState;
use crate::http::problem::Problem;
use crate::job::JobName;
use crate::job::instant::TimeDirection;
use crate::lock::Resource;
use crate::operator::forecast::{DEFAULT_PERIOD, read_situation};
use crate::operator::health::HealthInputs;
use crate::operator::host_listing::{HostJson, hosts_json, read_hosts};
use crate::operator::lock_listing::{LockJson, LockListing};
use crate::operator::status::json;
use crate::operator::status::report::{Report, Viewpoint};
use crate::operator::{ClusterStatus, contention, did_you_mean};

/// List the hosts.
#[utoipa::path(get, path = "/api/v1/hosts", tag = "cluster",
    params(("all" = Option<bool>, Query, description = "Include the hosts that are stopped or long dead.")),
    responses((status = 200, description = "The hosts, as in `cronlatch hosts --json`.", body = Vec<HostJson>)),
)]
pub async fn list_hosts(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    uri: Uri,
) -> Result<Response, Problem> {
    let all = Input::query(&uri, &["all"])?.text("all", str::parse::<bool>)?.unwrap_or_default();
    let hosts = read_hosts(&api.store).await?;
    caller.json(&hosts_json(&hosts, all))
}

/// List the locks that are held.
#[utoipa::path(get, path = "/api/v1/locks", tag = "cluster",
    params(("lock" = Option<String>, Query, description = "Only this lock, even if it has expired.")),
    responses(
    (status = 200, description = "The locks, as in `cronlatch locks --json`.", body = Vec<LockJson<'_>>),
    (status = 404, description = "The lock has never been held, and no job uses it."),
))]
pub async fn list_locks(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    uri: Uri,
) -> Result<Response, Problem> {
    let lock = Input::query(&uri, &["lock"])?.text("lock", |name| Resource::new(name))?;
    let listing = LockListing::read(&api.store, lock.as_ref()).await?;
    let is_empty = listing.to_json().is_empty();
    if let (Some(lock), true) = (&lock, is_empty) {
        lookup::require_lock(&api, lock).await?;
    }
    caller.json(&listing.to_json())
}

/// Show the state of the cluster.
#[utoipa::path(get, path = "/api/v1/status", tag = "cluster",
    params(("check" = Option<bool>, Query, description = "List only the problems. A healthy cluster has none.")),
    responses(
    (status = 200, description = "Objects with a `kind`, as in `cronlatch status --json`.", body = Vec<Object>),
))]
pub async fn show_status(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    uri: Uri,
) -> Result<Response, Problem> {
    let is_check = Input::query(&uri, &["check"])?.text("check", parse_flag)?.unwrap_or_default();
    let (store, local_jobs, files) = (api.store.clone(), api.metrics.local_jobs(), api.metrics.local_files());
    let work = async move {
        let viewpoint =
            Viewpoint { local_jobs: &local_jobs, files, selected_jobs: &[], sees_commands: caller.sees_output };
        let status = ClusterStatus::read(&store).await?;
        let report = Report::read(&store, status, HealthInputs::read(&store).await?, viewpoint).await?;
        caller.json(&if is_check { json::problems(&report.problems) } else { json::render(&report) })
    };
    api.workers.listings.run(work).await
}

/// Report lock holders, blocked runs, wait times and expired locks.
///
/// A daemon computes one report at a time. For a long period, the request may time out.
#[utoipa::path(get, path = "/api/v1/contention", tag = "cluster",
    params(
        ("lock" = Option<String>, Query, description = "Only this lock."),
        ("since" = Option<String>, Query, description = "A time or a duration ago. The default is `24h`."),
    ),
    responses(
    (status = 200, description = "One object for each lock, as in `cronlatch contention --json`.", body = Vec<Object>),
    (status = 404, description = "The lock has never been held, and no job uses it."),
))]
pub async fn show_contention(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    uri: Uri,
) -> Result<Response, Problem> {
    let input = Input::query(&uri, &["lock", "since"])?;
    let lock = input.text("lock", |name| Resource::new(name))?;
    let since = input.time("since", &api, TimeDirection::Past)?.unwrap_or_else(|| api.clock.now() - TimeDelta::days(1));
    let state = api.clone();
    let work = async move {
        let (tally, window) = contention::read(&state.store, since, lock.as_ref()).await?;
        let reports = contention::reports(&tally, window, lock.as_ref());
        if let (Some(lock), true) = (&lock, reports.is_empty()) {
            lookup::require_lock(&state, lock).await?;
        }
        caller.json(&contention::to_json(&reports, window))
    };
    api.workers.reports.run(work).await
}

/// Predict what will run, wait and be skipped.
///
/// The forecast uses this daemon's jobs.
#[utoipa::path(get, path = "/api/v1/forecast", tag = "cluster",
    params(
        ("for" = Option<String>, Query, description = "How far to look ahead. The default is `24h`."),
        ("job" = Option<String>, Query, description = "Only these jobs, separated by commas."),
        ("slow" = Option<bool>, Query, description = "Use slow durations instead of typical ones."),
    ),
    responses(
    (status = 200, description = "Objects with a `kind`, as in `cronlatch forecast --json`.", body = Vec<Object>),
    (status = 404, description = "This daemon has no such enabled job."),
))]
pub async fn show_forecast(State(api): State<Arc<ApiState>>, uri: Uri) -> Result<Response, Problem> {
    let input = Input::query(&uri, &["for", "job", "slow"])?;
    let period = input
        .text("for", |text| parse_duration(text).map_err(|error| error.explain("expected a duration such as 24h")))?
        .unwrap_or(DEFAULT_PERIOD);
    let jobs = api.metrics.local_jobs();
    let names = input.text("job", |text| {
        let most = if jobs.iter().any(|job| job.name.as_str() == text) { 1 } else { usize::MAX };
        text.splitn(most, ',').map(JobName::new).collect::<Result<Vec<_>, _>>()
    })?;
    let pace = if input.text("slow", parse_flag)?.unwrap_or_default() { Pace::Slow } else { Pace::Typical };
    let (names, state) = (names.unwrap_or_default(), api.clone());
    if let Some(name) = names.iter().find(|name| jobs.iter().all(|job| job.name != **name)) {
        let suggestion = did_you_mean(name.as_str(), jobs.iter().map(|job| job.name.as_str()));
        return Err(Problem::not_found(format!(
            "This daemon has no enabled job named {:?}{suggestion}",
            name.as_str()
        )));
    }
    let work = async move {
        let jobs: Vec<_> = jobs.iter().map(AsRef::as_ref).collect();
        let situation = read_situation(&state.store, &jobs, &state.host, state.clock.now().trunc_subsecs(3)).await?;
        forecast(&jobs, &situation, Question { period, jobs: &names, pace, with_advice: true })
            .map_err(|error| Problem::unprocessable(format!("The query parameter `for` is refused: {error}.")))
    };
    forecast_body::respond(api, work).await
}

fn parse_flag(text: &str) -> Result<bool, &'static str> {
    text.parse().map_err(|_| "expected true or false")
}
