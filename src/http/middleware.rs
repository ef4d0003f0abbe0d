//! Middleware that applies to both the API and the web UI.

use std::panic::resume_unwind;

use axum::extract::{Request, State};
use axum::http::header::{ALLOW, HOST, X_CONTENT_TYPE_OPTIONS};
use axum::http::{HeaderName, HeaderValue, StatusCode, Version};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use tokio_util::task::TaskTracker;
use tower_http::request_id::{MakeRequestId, RequestId};
use uuid::Uuid;

use super::prefix;
use super::problem::Problem;
use crate::events;

/// Identifies a request in the log.
pub const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// Runs the request in its own task, so that it completes even if the client disconnects. A release must take effect
/// without the client waiting for it, and cancelling a database call closes its connection.
pub async fn run_to_completion(State(tasks): State<TaskTracker>, request: Request, next: Next) -> Response {
    match tasks.spawn(prefix::scope(prefix::current(), next.run(request))).await {
        Ok(response) => response,
        Err(error) => match error.try_into_panic() {
            // `CatchPanicLayer` turns this into a response.
            Ok(panic) => resume_unwind(panic),
            Err(_) => Problem::unavailable("The daemon is shutting down.").into_response(),
        },
    }
}

/// Rejects requests without exactly one `Host` header (RFC 9112, section 3.2), and logs every error response with its
/// request ID.
pub async fn check_host_and_log_errors(request: Request, next: Next) -> Response {
    let (method, path) = (request.method().clone(), request.uri().clone());
    let id = request.headers().get(REQUEST_ID).cloned();
    let hosts = request.headers().get_all(HOST).iter().count();
    let response = if hosts > 1 || hosts == 0 && request.version() == Version::HTTP_11 {
        Problem::new(StatusCode::BAD_REQUEST, "The request must have exactly one Host header.").into_response()
    } else {
        next.run(request).await
    };
    let status = response.status();
    if status.is_client_error() || status.is_server_error() {
        let id = id.as_ref().and_then(|id| id.to_str().ok()).unwrap_or_default();
        events::http_refused(id, method.as_str(), path.path(), status.as_u16());
    }
    response
}

/// Adds `OPTIONS` to the `Allow` header, if there is one.
pub fn allow_options(mut response: Response) -> Response {
    if let Some(allow) = response.headers_mut().get_mut(ALLOW) {
        let all = [allow.as_bytes(), b",OPTIONS"].concat();
        *allow = HeaderValue::from_bytes(&all).unwrap_or_else(|_| allow.clone());
    }
    response
}

/// Forbids browsers to guess the content type.
pub fn add_nosniff(mut response: Response) -> Response {
    response.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

#[derive(Clone, Copy, Debug)]
pub struct NewRequestId;

impl MakeRequestId for NewRequestId {
    fn make_request_id<B>(&mut self, _: &axum::http::Request<B>) -> Option<RequestId> {
        HeaderValue::from_str(&Uuid::now_v7().to_string()).ok().map(RequestId::new)
    }
}

/// Removes a client's request ID unless it is short and printable, so that a new one is generated.
pub fn drop_invalid_request_id(mut request: Request) -> Request {
    const MAX_BYTES: usize = 128;
    let is_valid = |id: &HeaderValue| id.len() <= MAX_BYTES && id.as_bytes().iter().all(u8::is_ascii_graphic);
    if !request.headers().get(REQUEST_ID).is_some_and(is_valid) {
        request.headers_mut().remove(REQUEST_ID);
    }
    request
}
