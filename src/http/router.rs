//! Combines the API and web UI routes with the shared middleware.

use std::sync::Arc;
use std::time::Duration;

use axum::error_handling::HandleErrorLayer;
use axum::extract::Request;
use axum::middleware::{Next, from_fn, from_fn_with_state};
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
use super::problem::{Interrupted, Problem, ProblemDetail, method_not_allowed};
use super::ui::pages::error::render_error_page;
use super::ui::routes::ui_routes;
use super::ui::state::UiState;

/// How long a request can take before it receives a 503 response.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The limit on concurrent requests. The database pool serves only a few of them at a time.
const MAX_CONCURRENT_REQUESTS: usize = 64;

/// Builds the router. Requests that are subject to the limits run on `tasks`.
pub fn build_router(api: &Arc<ApiState>, ui: &Arc<UiState>, tasks: TaskTracker) -> Router {
    // The first layer of a builder is the outermost. Each `Router::layer` would box the route again, and each `from_fn`
    // clones all the boxes below it for every request.
    let limits = ServiceBuilder::new()
        .layer(from_fn_with_state(tasks, run_to_completion))
        .layer(from_fn(explain_interruption))
        .layer(HandleErrorLayer::new(limit_exceeded))
        .load_shed()
        .layer(GlobalConcurrencyLimitLayer::new(MAX_CONCURRENT_REQUESTS))
        .timeout(REQUEST_TIMEOUT);
    let shared = ServiceBuilder::new()
        .map_request(drop_invalid_request_id)
        .layer(SetRequestIdLayer::new(REQUEST_ID, NewRequestId))
        .layer(PropagateRequestIdLayer::new(REQUEST_ID))
        .layer(from_fn_with_state(ui.host.clone(), render_error_page))
        .layer(from_fn(check_host_and_log_errors))
        .layer(CatchPanicLayer::custom(|_| Problem::internal().into_response()))
        .map_response(add_nosniff);
    // Each layer wraps only the routes that precede it.
    limited_routes(api)
        .merge(ui_routes(ui))
        .layer(limits)
        .merge(unlimited_routes(api))
        .fallback(|| async { Problem::unknown_path() })
        .method_not_allowed_fallback(method_not_allowed)
        .layer(shared)
}

/// Tells the client of an [`Interrupted`] request how to find out whether it took effect.
async fn explain_interruption(request: Request, next: Next) -> Response {
    let advice = retry_advice(&request);
    let response = next.run(request).await;
    match (advice, response.extensions().get::<Interrupted>(), response.extensions().get::<ProblemDetail>()) {
        (Some(advice), Some(_), Some(ProblemDetail(detail))) => {
            Problem::unavailable(format!("{}. {advice}", detail.trim_end_matches('.'))).into_response()
        }
        _ => response,
    }
}

/// Returns `None` for a request that changes nothing.
fn retry_advice(request: &Request) -> Option<&'static str> {
    let path = request.uri().path();
    let starts_run = path.starts_with("/api/") && (path.ends_with("/trigger") || path.ends_with("/rerun"));
    let advice = if path.starts_with("/locks/") {
        "It may have taken effect, so retry with the same owner."
    } else if starts_run && request.headers().contains_key("idempotency-key") {
        "It may have taken effect, so retry with the same `Idempotency-Key`."
    } else if starts_run {
        "It may have taken effect, so check the job's runs before you retry. An `Idempotency-Key` makes retries safe."
    } else {
        "It may have taken effect."
    };
    (!request.method().is_safe()).then_some(advice)
}

async fn limit_exceeded(error: BoxError) -> Problem {
    if error.is::<tower::timeout::error::Elapsed>() {
        return Problem::unavailable("The request timed out.").interrupted(true);
    }
    Problem::unavailable("Too many requests are in progress. Try again in a second.")
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use tower::ServiceExt;

    use super::*;
    use crate::store::StoreError;

    #[tokio::test]
    async fn only_an_interrupted_change_may_have_taken_effect() {
        let timed_out = || async { Problem::from(StoreError::TimedOut { operation: "act", after: Duration::ZERO }) };
        let router = Router::new().fallback(timed_out).layer(from_fn(explain_interruption));
        for (method, path, header, end) in [
            ("GET", "/api/v1/jobs", "accept", "within 0 ms"),
            ("POST", "/locks/trigger", "accept", "the same owner."),
            ("POST", "/api/v1/jobs/a/trigger", "idempotency-key", "the same `Idempotency-Key`."),
            ("POST", "/api/v1/jobs/a/trigger", "accept", "makes retries safe."),
            ("POST", "/api/v1/jobs/a/pause", "accept", "0 ms. It may have taken effect."),
        ] {
            let request = Request::builder().method(method).uri(path).header(header, "a").body(Body::empty());
            let response = router.clone().oneshot(request.unwrap()).await.unwrap();
            let ProblemDetail(detail) = response.extensions().get().unwrap();
            assert!(detail.ends_with(end), "{method} {path}: {detail}");
        }
    }
}
