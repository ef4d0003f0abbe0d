use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use tokio::sync::Mutex;

use super::app::App;
use super::problem::Problem;
use crate::store::SharedStore;

/// Check that the daemon is alive.
///
/// Reports whether the scheduler and heartbeat loops are running. Does not query the database or require a token.
#[utoipa::path(get, path = "/healthz", tag = "health", security(()), responses(
    (status = 200, description = "The daemon is alive.", content_type = "text/plain", body = String),
    (status = 503, description = "The scheduler loop or a heartbeat loop has stalled."),
))]
pub async fn healthz(State(app): State<Arc<App>>) -> Response {
    match app.vitals.stopped() {
        None => ok(),
        Some(what) => {
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, format!("The daemon is unhealthy: {what} has stalled."))
                .into_response()
        }
    }
}

/// Check that the database is ready.
///
/// Reports whether the database is reachable and has a schema that this version supports. Does not require a token.
#[utoipa::path(get, path = "/readyz", tag = "health", security(()), responses(
    (status = 200, description = "The database is ready.", content_type = "text/plain", body = String),
    (status = 503, description = "The database is unreachable or its schema is incompatible."),
))]
pub async fn readyz(State(app): State<Arc<App>>) -> Response {
    match app.readiness.judge(&app.store).await {
        Ready::Yes => ok(),
        // What it says may name the database: who may know that asks with a token.
        Ready::NotNow => Problem::unavailable("The database is unreachable.").into_response(),
        Ready::Never => Problem::unavailable("The database is not usable. See the daemon's log.").into_response(),
    }
}

/// How long an answer about the database is good: whoever asks without a token must not keep it busy.
const GOOD_FOR: Duration = Duration::from_secs(1);

/// Whether the database can be used, asked by one for all that ask.
#[derive(Debug, Default)]
pub struct Readiness(Mutex<Option<(Instant, Ready)>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ready {
    Yes,
    NotNow,
    Never,
}

impl Readiness {
    async fn judge(&self, store: &SharedStore) -> Ready {
        let mut known = self.0.lock().await;
        if let Some((at, ready)) = *known
            && at.elapsed() < GOOD_FOR
        {
            return ready;
        }
        let ready = match store.check_schema().await {
            Ok(()) => Ready::Yes,
            Err(error) if error.is_transient() => Ready::NotNow,
            Err(_) => Ready::Never,
        };
        *known = Some((Instant::now(), ready));
        ready
    }
}

fn ok() -> Response {
    ([(CONTENT_TYPE, "text/plain; charset=utf-8"), (CACHE_CONTROL, "no-store")], "ok\n").into_response()
}
