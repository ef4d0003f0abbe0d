//! What each request passes besides its own path.

use std::panic::resume_unwind;

use axum::extract::{Request, State};
use axum::http::header::{ALLOW, HOST};
use axum::http::{HeaderValue, StatusCode, Version};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use tokio_util::task::TaskTracker;

use super::app::REQUEST_ID;
use super::problem::Problem;
use crate::events;

/// Works at a request to its end, also when whoever sent it has gone: a lock that is given back must not stay because its
/// holder didn't wait for the answer, and a call to the database that is broken off costs its connection.
pub async fn to_the_end(State(tasks): State<TaskTracker>, request: Request, next: Next) -> Response {
    match tasks.spawn(next.run(request)).await {
        Ok(response) => response,
        Err(error) => match error.try_into_panic() {
            // It is answered where all panics are.
            Ok(panic) => resume_unwind(panic),
            Err(_) => Problem::unavailable("The daemon is shutting down.").into_response(),
        },
    }
}

/// Refuses what names no host, or several (RFC 9112, section 3.2), and says in the log what was refused, by the id that
/// its caller has, too.
pub async fn tell_refusals(request: Request, next: Next) -> Response {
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

/// Whoever says which methods there are has `OPTIONS`, too.
pub fn allow_options(mut response: Response) -> Response {
    if let Some(allow) = response.headers_mut().get_mut(ALLOW) {
        let all = [allow.as_bytes(), b",OPTIONS"].concat();
        *allow = HeaderValue::from_bytes(&all).unwrap_or_else(|_| allow.clone());
    }
    response
}
