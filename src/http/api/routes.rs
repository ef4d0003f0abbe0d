//! Maps API paths to handlers. Only the routes that are added outside [`guarded`] require no authentication.

use std::sync::Arc;

use axum::Router;
use axum::middleware::from_fn_with_state;
use axum::routing::{get, post};

use super::guard::{Purpose, require_access};
use super::state::ApiState;
use super::{locks, monitoring, openapi, v1};

/// Routes that are subject to the request timeout and the concurrency limit.
pub fn limited_routes(api: &Arc<ApiState>) -> Router {
    let locks = Router::new()
        .route("/locks/{resource}", post(locks::acquire).get(locks::get).delete(locks::release))
        .route("/locks/{resource}/renew", post(locks::renew));
    let document = Router::new().route("/openapi.json", get(openapi::document));
    let groups = [(Purpose::Lock, locks), (Purpose::General, document)].into_iter().chain(v1::routes(api));
    groups
        .fold(Router::new(), |all, (purpose, routes)| all.merge(guarded(api, purpose, routes)))
        .route("/readyz", get(monitoring::readyz))
        .with_state(api.clone())
}

/// Routes that must respond even when the server is overloaded.
pub fn unlimited_routes(api: &Arc<ApiState>) -> Router {
    guarded(api, Purpose::Metrics, Router::new().route("/metrics", get(monitoring::metrics)))
        .route("/healthz", get(monitoring::healthz))
        .with_state(api.clone())
}

fn guarded(api: &ApiState, purpose: Purpose, routes: Router<Arc<ApiState>>) -> Router<Arc<ApiState>> {
    routes.route_layer(from_fn_with_state((api.access.clone(), purpose), require_access))
}
