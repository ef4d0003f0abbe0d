//! The JSON API for jobs and runs, under `/api/v1`.
//!
//! The objects are those of the CLI's `--json`, and come from the operator layer. Every JSON response except a
//! forecast, which has nothing to hide, is built by [`Caller::json`](caller::Caller::json), which removes what the
//! client may not see. No response has an absolute URL, because a proxy may serve the API at a sub-path.

pub(super) mod activity;
pub(super) mod backfills;
mod caller;
pub(super) mod cluster;
mod forecast_body;
mod input;
pub(super) mod jobs;
mod lookup;
pub(super) mod mutes;
pub(super) mod runs;
pub(super) mod triggers;
mod workers;

use std::sync::Arc;

use axum::Router;
use axum::middleware::from_fn_with_state;
use axum::routing::{get, post};

pub use self::workers::Workers;
use super::guard::Purpose;
use super::state::ApiState;

/// The caller must wrap each group in [`require_access`](super::guard::require_access).
pub(super) fn routes(api: &Arc<ApiState>) -> [(Purpose, Router<Arc<ApiState>>); 3] {
    let trigger = Router::new().route("/api/v1/jobs/{name}/trigger", post(triggers::trigger_job));
    let follow = Router::new().route("/api/v1/requests/{id}", get(triggers::show_request));
    let groups = [(Purpose::General, general_routes()), (Purpose::Trigger, trigger), (Purpose::FollowRequest, follow)];
    groups.map(|(purpose, routes)| {
        (purpose, routes.route_layer(from_fn_with_state(api.access.clone(), caller::identify)))
    })
}

fn general_routes() -> Router<Arc<ApiState>> {
    Router::new()
        .route("/api/v1/jobs", get(jobs::list_jobs))
        .route("/api/v1/jobs/{name}", get(jobs::show_job))
        .route("/api/v1/jobs/{name}/pause", post(jobs::pause_job))
        .route("/api/v1/jobs/{name}/resume", post(jobs::resume_job))
        .route("/api/v1/jobs/{name}/mute", post(mutes::mute_job))
        .route("/api/v1/jobs/{name}/unmute", post(mutes::unmute_job))
        .route("/api/v1/jobs/{name}/backfill", post(backfills::backfill_job))
        .route("/api/v1/jobs/{name}/backfill/cancel", post(backfills::cancel_backfill))
        .route("/api/v1/runs", get(runs::list_runs))
        .route("/api/v1/runs/{id}", get(runs::show_run))
        .route("/api/v1/runs/{id}/output", get(runs::show_output))
        .route("/api/v1/runs/{id}/cancel", post(runs::cancel_run))
        .route("/api/v1/runs/{id}/rerun", post(triggers::rerun_run))
        .route("/api/v1/hosts", get(cluster::list_hosts))
        .route("/api/v1/locks", get(cluster::list_locks))
        .route("/api/v1/status", get(cluster::show_status))
        .route("/api/v1/contention", get(cluster::show_contention))
        .route("/api/v1/forecast", get(cluster::show_forecast))
        .route("/api/v1/activity", get(activity::list_activity))
}
