use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use axum::error_handling::HandleErrorLayer;
use axum::extract::Request;
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{BoxError, Router};
use chrono_tz::Tz;
use tokio_util::task::TaskTracker;
use tower::ServiceBuilder;
use tower::limit::GlobalConcurrencyLimitLayer;
use tower_http::catch_panic::CatchPanicLayer;
use tower_http::request_id::{MakeRequestId, PropagateRequestIdLayer, RequestId, SetRequestIdLayer};
use uuid::Uuid;

use super::access::{self, Access};
use super::health::Readiness;
use super::metrics::{self, Tables};
use super::page::Pages;
use super::problem::{INTERNAL_ERROR, OUTCOME_UNKNOWN, Problem, no_such_method, no_such_path};
use super::{REQUEST_TIMEOUT, answering, health, locks, openapi, page};
use crate::clock::DatabaseClock;
use crate::daemon::Vitals;
use crate::fleet::HostName;
use crate::store::SharedStore;

/// How many requests are worked at at once; the database has connections for a few of them.
const AT_ONCE: usize = 64;

/// By which a request is found again in the log.
pub(super) const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// What requests are served from.
#[derive(Debug)]
pub struct App {
    /// This host.
    pub host: HostName,
    /// Of instants that somebody types without one.
    pub timezone: Tz,
    /// With connections of its own.
    pub store: SharedStore,
    /// The database's, as the daemon knows it.
    pub clock: Arc<DatabaseClock>,
    /// Of the daemon.
    pub vitals: Vitals,
    /// How long one call to the database may take.
    pub call_timeout: Duration,
    /// What is known of the database for those that ask without a token.
    pub readiness: Readiness,
    /// What pages are made of.
    pub pages: Pages,
    /// What is known of the tables for those that read metrics.
    pub tables: Tables,
}

impl App {
    /// All paths, behind the layers that each request passes. `tasks` has those that are worked at.
    pub(super) fn router(self: Arc<Self>, access: Arc<Access>, tasks: TaskTracker) -> Router {
        let limits = ServiceBuilder::new()
            .layer(HandleErrorLayer::new(refused))
            .load_shed()
            .layer(GlobalConcurrencyLimitLayer::new(AT_ONCE))
            .timeout(REQUEST_TIMEOUT);
        let checked = Router::new()
            .route("/locks/{resource}", post(locks::acquire).get(locks::get).delete(locks::release))
            .route("/locks/{resource}/renew", post(locks::renew))
            .route("/openapi.json", get(openapi::document(access.needs_token())))
            .route_layer(middleware::from_fn_with_state(access.clone(), access::check));
        let measured = Router::new()
            .route("/metrics", get(metrics::metrics))
            .route_layer(middleware::from_fn_with_state(access.clone(), access::check));
        let limited =
            checked.merge(page::routes(access, self.host.clone())).route("/readyz", get(health::readyz)).layer(limits);
        let finished = limited.layer(middleware::from_fn_with_state(tasks, answering::to_the_end));
        finished
            // Answered also while all others wait.
            .merge(measured)
            .route("/healthz", get(health::healthz))
            .fallback(no_such_path)
            .method_not_allowed_fallback(no_such_method)
            .layer(middleware::from_fn(harden))
            .layer(CatchPanicLayer::custom(panicked))
            .layer(middleware::from_fn(answering::tell_refusals))
            .layer(middleware::from_fn_with_state(self.host.clone(), page::explain))
            .layer(PropagateRequestIdLayer::new(REQUEST_ID))
            .layer(SetRequestIdLayer::new(REQUEST_ID, NewId))
            .layer(middleware::from_fn(drop_odd_id))
            .with_state(self)
    }
}

/// What browsers must not make of an answer.
async fn harden(request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;
    let nosniff = HeaderValue::from_static("nosniff");
    response.headers_mut().insert(axum::http::header::X_CONTENT_TYPE_OPTIONS, nosniff);
    response
}

async fn refused(error: BoxError) -> Problem {
    if error.is::<tower::timeout::error::Elapsed>() {
        return Problem::unavailable(format!("The request timed out. {OUTCOME_UNKNOWN}"));
    }
    Problem::unavailable("Too many requests are in progress. Try again in a second.")
}

fn panicked(_: Box<dyn Any + Send + 'static>) -> Response {
    Problem::new(StatusCode::INTERNAL_SERVER_ERROR, INTERNAL_ERROR).into_response()
}

#[derive(Clone, Copy, Debug)]
struct NewId;

impl MakeRequestId for NewId {
    fn make_request_id<B>(&mut self, _: &axum::http::Request<B>) -> Option<RequestId> {
        HeaderValue::from_str(&Uuid::now_v7().to_string()).ok().map(RequestId::new)
    }
}

/// A caller's own request id comes back if it is short and plain; any other is replaced.
async fn drop_odd_id(mut request: Request, next: Next) -> Response {
    const LONGEST: usize = 128;
    let is_plain = |id: &HeaderValue| id.len() <= LONGEST && id.as_bytes().iter().all(u8::is_ascii_graphic);
    if !request.headers().get(REQUEST_ID).is_some_and(is_plain) {
        request.headers_mut().remove(REQUEST_ID);
    }
    next.run(request).await
}
