//! Combines the API and web UI routes with the shared middleware.

use std::sync::Arc;
use std::time::Duration;

use axum::error_handling::HandleErrorLayer;
use axum::extract::Request;
use axum::middleware::{Next, from_fn, from_fn_with_state, map_response};
use axum::response::{IntoResponse, Response};
use axum::{BoxError, Router};
use tokio_util::task::TaskTracker;
use tower::ServiceBuilder;
use tower::limit::GlobalConcurrencyLimitLayer;
use tower_http::catch_panic::CatchPanicLayer;
use tower_http::request_id::{PropagateRequestIdLayer, SetRequestIdLayer};

use super::api::routes::{limited_routes, unlimited_routes};
use super::api::state::ApiState;
use super::middleware::{
    NewRequestId, REQUEST_ID, add_nosniff, check_host_and_log_errors, drop_invalid_request_id, run_to_completion,
};
use super::problem::{OUTCOME_UNKNOWN, Problem, ProblemDetail, method_not_allowed};
use super::ui::pages::error::render_error_page;
use super::ui::routes::ui_routes;
use super::ui::state::UiState;

/// How long a request can take before it receives a 503 response.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The limit on concurrent requests. The database pool serves only a few of them at a time.
const MAX_CONCURRENT_REQUESTS: usize = 64;

/// Builds the router. Requests that are subject to the limits run on `tasks`.
pub fn build_router(api: &Arc<ApiState>, ui: &Arc<UiState>, tasks: TaskTracker) -> Router {
    let limits = ServiceBuilder::new()
        .layer(HandleErrorLayer::new(limit_exceeded))
        .load_shed()
        .layer(GlobalConcurrencyLimitLayer::new(MAX_CONCURRENT_REQUESTS))
        .timeout(REQUEST_TIMEOUT);
    // Each layer wraps only the routes and layers that precede it.
    limited_routes(api)
        .merge(ui_routes(ui))
        .layer(limits)
        .layer(from_fn_with_state(tasks, run_to_completion))
        .merge(unlimited_routes(api))
        .fallback(|| async { Problem::unknown_path() })
        .method_not_allowed_fallback(method_not_allowed)
        .layer(map_response(add_nosniff))
        .layer(CatchPanicLayer::custom(|_| Problem::internal().into_response()))
        .layer(from_fn(check_host_and_log_errors))
        .layer(from_fn(keep_api_errors_as_json))
        .layer(from_fn_with_state(ui.host.clone(), render_error_page))
        .layer(PropagateRequestIdLayer::new(REQUEST_ID))
        .layer(SetRequestIdLayer::new(REQUEST_ID, NewRequestId))
        .layer(from_fn(drop_invalid_request_id))
}

/// Keeps an error under `/api/` from being rendered as a page. Some HTTP libraries accept `text/html` by default.
async fn keep_api_errors_as_json(request: Request, next: Next) -> Response {
    let is_api = request.uri().path().starts_with("/api/");
    let mut response = next.run(request).await;
    if is_api {
        response.extensions_mut().remove::<ProblemDetail>();
    }
    response
}

async fn limit_exceeded(error: BoxError) -> Problem {
    if error.is::<tower::timeout::error::Elapsed>() {
        return Problem::unavailable(format!("The request timed out. {OUTCOME_UNKNOWN}"));
    }
    Problem::unavailable("Too many requests are in progress. Try again in a second.")
}
