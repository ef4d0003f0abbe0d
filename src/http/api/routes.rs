//! Maps API paths to handlers. Routes added after a `route_layer` do not require authentication.

use std::sync::Arc;

use axum::Router;
use axum::middleware::from_fn_with_state;
use axum::routing::{get, post};

use super::state::ApiState;
use super::{locks, monitoring, openapi, v1};
use crate::http::auth::require_access;

/// Routes that are subject to the request timeout and the concurrency limit.
pub fn limited_routes(api: &Arc<ApiState>) -> Router {
    Router::new()
        .route("/locks/{resource}", post(locks::acquire).get(locks::get).delete(locks::release))
        .route("/locks/{resource}/renew", post(locks::renew))
        .merge(v1::routes(api))
        .route("/openapi.json", get(openapi::document))
        .route_layer(from_fn_with_state(api.access.clone(), require_access))
        .route("/readyz", get(monitoring::readyz))
        .with_state(api.clone())
}

/// Routes that must respond even when the server is overloaded.
pub fn unlimited_routes(api: &Arc<ApiState>) -> Router {
    Router::new()
        .route("/metrics", get(monitoring::metrics))
        .route_layer(from_fn_with_state(api.access.clone(), require_access))
        .route("/healthz", get(monitoring::healthz))
        .with_state(api.clone())
}
