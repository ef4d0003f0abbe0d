//! Maps web UI paths to handlers.

use std::sync::Arc;

use axum::Router;
use axum::middleware::from_fn_with_state;
use axum::routing::{get, post};

use super::actions::perform_action;
use super::assets::serve_asset;
use super::html::layout::redirect;
use super::live::event_stream;
use super::pages::activity::activity_page;
use super::pages::download::download_output;
use super::pages::job::job_page;
use super::pages::overview::page::overview_page;
use super::pages::run::run_page;
use super::pages::runs::runs_page;
use super::pages::sign_in::{require_viewer, sign_in, sign_out};
use super::pages::timeline::page::timeline_page;
use super::paths::link;
use super::state::UiState;

pub fn ui_routes(ui: &Arc<UiState>) -> Router {
    Router::new()
        .route("/", get(overview_page))
        .route("/jobs/{name}", get(job_page))
        .route("/runs", get(runs_page))
        .route("/runs/{id}", get(run_page))
        .route("/runs/{id}/output", get(download_output))
        .route("/activity", get(activity_page))
        .route("/timeline", get(timeline_page))
        .route("/live", get(event_stream))
        .route("/actions/{action}", post(perform_action))
        .route("/sign-out", post(sign_out))
        .route_layer(from_fn_with_state(ui.clone(), require_viewer))
        // The remaining routes need no authentication, because the sign-in form uses them. A reload after a failed
        // sign-in sends a GET, which can go to any page, because each one shows the form.
        .route("/sign-in", get(|| async { redirect(&link("/"), None) }).post(sign_in))
        .route("/assets/{name}", get(serve_asset))
        .with_state(ui.clone())
}
