//! The health checks for service managers and load balancers, and the Prometheus endpoint.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};

use super::state::{ApiState, DatabaseStatus};
use crate::http::problem::Problem;

/// Check that the daemon is alive.
///
/// Reports whether the scheduler and heartbeat loops are running. Does not query the database or require a token.
#[utoipa::path(get, path = "/healthz", tag = "health", security(()), responses(
    (status = 200, description = "The daemon is alive.", content_type = "text/plain", body = String),
    (status = 503, description = "The scheduler loop or a heartbeat loop has stalled."),
))]
pub async fn healthz(State(api): State<Arc<ApiState>>) -> Response {
    match api.vitals.stopped() {
        None => ok(),
        Some(stalled) => {
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, format!("The daemon is unhealthy: {stalled} has stalled."))
                .into_response()
        }
    }
}

/// Check that the database is ready.
///
/// Reports whether the database is reachable and has a schema that this version supports. Does not require a token.
#[utoipa::path(get, path = "/readyz", tag = "health", security(()), responses(
    (status = 200, description = "The database is ready.", content_type = "text/plain", body = String),
    (status = 503, description = "The database is unreachable, refuses writes or has an incompatible schema."),
))]
pub async fn readyz(State(api): State<Arc<ApiState>>) -> Response {
    match api.readiness.check(&api.store).await {
        DatabaseStatus::Ready if api.vitals.database_refuses_writes() => {
            Problem::unavailable("The database is not accepting writes. See the daemon's log.").into_response()
        }
        DatabaseStatus::Ready => ok(),
        DatabaseStatus::NeedsMigration(error) => {
            Problem::unavailable(format!("The daemon is waiting, because {error}.")).into_response()
        }
        // The store's error can name the database, so it is withheld from this unauthenticated endpoint.
        DatabaseStatus::Unreachable => Problem::unavailable("The database is unreachable.").into_response(),
        DatabaseStatus::Unusable => {
            Problem::unavailable("The database is not usable. See the daemon's log.").into_response()
        }
    }
}

/// Get Prometheus metrics for this daemon and the cluster's jobs.
#[utoipa::path(get, path = "/metrics", tag = "metrics", responses(
    (status = 200, description = "Prometheus text format 0.0.4.", content_type = "text/plain", body = String),
))]
pub async fn metrics(State(api): State<Arc<ApiState>>) -> Result<Response, Problem> {
    let cached = api.metrics.get(&api.store, &api.host).await;
    let host = api.vitals.state();
    // Encoding many jobs takes milliseconds, so do it one scrape at a time and off the thread that runs heartbeats.
    let guard = api.metrics.encoding.lock().await;
    let encode = move || {
        let health = cached.health(host.as_ref().is_none_or(|host| host.is_database_up));
        crate::metrics::text(host.as_ref(), cached.cluster(), Some(&health))
    };
    let text = tokio::task::spawn_blocking(encode).await;
    drop(guard);
    let text = text.map_err(|_| Problem::internal())?;
    Ok(([(CONTENT_TYPE, crate::metrics::CONTENT_TYPE), (CACHE_CONTROL, "no-store")], text).into_response())
}

fn ok() -> Response {
    ([(CONTENT_TYPE, "text/plain; charset=utf-8"), (CACHE_CONTROL, "no-store")], "ok\n").into_response()
}
