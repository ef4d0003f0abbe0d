//! Generates the OpenAPI document from the annotations on the handlers.

use std::sync::{Arc, LazyLock};

use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use utoipa::openapi::header::Header;
use utoipa::openapi::path::{Operation, PathItem};
use utoipa::openapi::schema::{Object, Type};
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{ContentBuilder, Ref, RefOr, Response as Described, Server};
use utoipa::{Modify, OpenApi};

use super::state::ApiState;
use crate::http::problem::ProblemBody;

/// `tests/http/openapi.rs` checks that this list matches the routes.
#[derive(OpenApi)]
#[openapi(
    info(title = "cronlatch", description = "Jobs and their runs, distributed locks, Prometheus metrics and health checks."),
    paths(
        super::v1::jobs::list_jobs,
        super::v1::jobs::show_job,
        super::v1::jobs::pause_job,
        super::v1::jobs::resume_job,
        super::v1::mutes::mute_job,
        super::v1::mutes::unmute_job,
        super::v1::triggers::trigger_job,
        super::v1::triggers::rerun_run,
        super::v1::backfills::backfill_job,
        super::v1::backfills::cancel_backfill,
        super::v1::triggers::show_request,
        super::v1::runs::list_runs,
        super::v1::runs::show_run,
        super::v1::runs::show_output,
        super::v1::runs::cancel_run,
        super::v1::cluster::list_hosts,
        super::v1::cluster::list_locks,
        super::v1::cluster::show_status,
        super::v1::cluster::show_contention,
        super::v1::cluster::show_forecast,
        super::v1::activity::list_activity,
        super::locks::acquire,
        super::locks::get,
        super::locks::release,
        super::locks::renew,
        super::monitoring::healthz,
        super::monitoring::readyz,
        super::monitoring::metrics,
        document,
    ),
    components(schemas(ProblemBody)),
    security(("token" = [])),
    modifiers(&CommonResponses),
)]
struct Document;

/// Adds the responses and headers that many operations share.
struct CommonResponses;

/// Responses of every operation that requires authentication, that is, does not declare `security(())`.
const AUTHENTICATED_RESPONSES: [(&str, &str); 4] = [
    ("401", "The bearer token is missing or unknown."),
    ("403", "The token's scope does not allow this, the caller cannot write, or the lock name is reserved."),
    (
        "421",
        "The daemon listens on a loopback address and the `Host` header names neither that nor `[http] public_url`.",
    ),
    ("503", "The daemon is overloaded or the database is unreachable. The request may have taken effect; retry it."),
];

/// Responses of every operation that has a request body.
const BODY_RESPONSES: [(&str, &str); 5] = [
    ("400", "The body is not valid JSON."),
    ("408", "The body did not arrive in time."),
    ("413", "The body exceeds 64 KiB."),
    ("415", "The content type is not `application/json`."),
    ("422", "A value in the body or the path is invalid."),
];

/// Responses of every operation under `/api/`.
const JOB_API_RESPONSES: [(&str, &str); 2] = [
    ("403", "The caller may not do this."),
    ("422", "A query parameter, header or body field is unknown or has an invalid value."),
];

impl Modify for CommonResponses {
    fn modify(&self, document: &mut utoipa::openapi::OpenApi) {
        let bearer = HttpBuilder::new().scheme(HttpAuthScheme::Bearer).build();
        document.components.get_or_insert_default().add_security_scheme("token", SecurityScheme::Http(bearer));
        for (path, item) in &mut document.paths.paths {
            operations(item).for_each(|operation| add_common_responses(operation, path.starts_with("/api/")));
        }
    }
}

fn operations(item: &mut PathItem) -> impl Iterator<Item = &mut Operation> {
    let PathItem { get, put, post, delete, patch, .. } = item;
    [get, put, post, delete, patch].into_iter().flatten()
}

fn add_common_responses(operation: &mut Operation, is_job_api: bool) {
    let responses = &mut operation.responses.responses;
    let authenticated = AUTHENTICATED_RESPONSES.iter().filter(|_| operation.security.is_none());
    let with_body = BODY_RESPONSES.iter().filter(|_| operation.request_body.is_some());
    let of_job_api = JOB_API_RESPONSES.iter().filter(|_| is_job_api);
    for (status, description) in of_job_api.chain(authenticated).chain(with_body) {
        responses.entry((*status).to_owned()).or_insert_with(|| RefOr::T(Described::new(*description)));
    }
    for (status, response) in responses {
        let RefOr::T(response) = response else { continue };
        let mut header = |name: &str| {
            let text = Header::new(Object::with_type(Type::String));
            response.headers.insert(name.to_owned(), RefOr::T(text));
        };
        header("x-request-id");
        match status.as_str() {
            "401" => header("www-authenticate"),
            "503" => header("retry-after"),
            _ => {}
        }
        if status.starts_with(['4', '5']) && response.content.is_empty() {
            let problem = ContentBuilder::new().schema(Some(Ref::from_schema_name("Problem"))).build();
            response.content.insert("application/problem+json".to_owned(), RefOr::T(problem));
        }
    }
}

/// Get the OpenAPI description of this API.
#[utoipa::path(get, path = "/openapi.json", operation_id = "describe", tag = "health", responses(
    (status = 200, description = "This document.", body = serde_json::Value),
))]
pub async fn document(State(api): State<Arc<ApiState>>) -> Response {
    static DOCUMENT: LazyLock<utoipa::openapi::OpenApi> = LazyLock::new(Document::openapi);
    let mut document = DOCUMENT.clone();
    if !api.access.needs_token() {
        document.security.get_or_insert_default().push(SecurityRequirement::default());
    }
    // A client that is generated from a saved file needs the absolute URL. The relative one also works without the proxy.
    document.servers = api.access.public_url().map(|url| {
        let relative = if url.prefix.is_empty() { "/" } else { &url.prefix };
        vec![Server::new(url.to_string()), Server::new(relative)]
    });
    // Serializing strings, numbers and collections cannot fail.
    ([(CONTENT_TYPE, "application/json")], serde_json::to_vec(&document).unwrap_or_default()).into_response()
}
