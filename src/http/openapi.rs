use std::future::{Ready, ready};

use axum::body::Bytes;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use utoipa::openapi::header::Header;
use utoipa::openapi::path::{Operation, PathItem};
use utoipa::openapi::schema::{Object, Type};
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{ContentBuilder, Ref, RefOr, Response as Described};
use utoipa::{Modify, OpenApi};

use super::problem::ProblemBody;

/// All paths for programs. One that is missing here, or isn't there, fails `tests/http/description.rs`.
#[derive(OpenApi)]
#[openapi(
    info(title = "cronlatch", description = "Distributed locks, Prometheus metrics and health checks."),
    paths(
        super::locks::acquire,
        super::locks::get,
        super::locks::release,
        super::locks::renew,
        super::health::healthz,
        super::health::readyz,
        super::metrics::metrics,
        document,
    ),
    components(schemas(ProblemBody)),
    security(("token" = [])),
    modifiers(&Common),
)]
struct Document;

/// What is the same for many paths, so that each says only what is its own.
struct Common;

/// The answers of all paths that ask who is there: those that don't say `security(())`.
const TO_ANYBODY: [(&str, &str); 3] = [
    ("401", "The bearer token is missing or unknown."),
    ("421", "The daemon listens on a loopback address and the `Host` header names another host."),
    ("503", "The daemon is overloaded or the database is unreachable. The request may have taken effect; retry it."),
];

/// The answers of all paths that take a body.
const TO_A_BODY: [(&str, &str); 6] = [
    ("400", "The body is not valid JSON."),
    ("403", "The caller has read-only access, or the lock name is reserved."),
    ("408", "The body did not arrive in time."),
    ("413", "The body exceeds 64 KiB."),
    ("415", "The content type is not `application/json`."),
    ("422", "A value in the body or the path is invalid."),
];

impl Modify for Common {
    fn modify(&self, document: &mut utoipa::openapi::OpenApi) {
        let bearer = HttpBuilder::new().scheme(HttpAuthScheme::Bearer).build();
        document.components.get_or_insert_default().add_security_scheme("token", SecurityScheme::Http(bearer));
        document.paths.paths.values_mut().flat_map(operations).for_each(complete);
    }
}

fn operations(item: &mut PathItem) -> impl Iterator<Item = &mut Operation> {
    let PathItem { get, put, post, delete, patch, .. } = item;
    [get, put, post, delete, patch].into_iter().flatten()
}

fn complete(operation: &mut Operation) {
    let responses = &mut operation.responses.responses;
    let of_all = TO_ANYBODY.iter().filter(|_| operation.security.is_none());
    let of_bodies = TO_A_BODY.iter().filter(|_| operation.request_body.is_some());
    for (status, description) in of_all.chain(of_bodies) {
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
pub fn document(token_is_needed: bool) -> impl Fn() -> Ready<Response> + Clone + Send + Sync + 'static {
    let mut document = Document::openapi();
    if !token_is_needed {
        document.security.get_or_insert_default().push(SecurityRequirement::default());
    }
    // Texts, numbers and lists of them: it can't fail.
    let text = Bytes::from(serde_json::to_vec(&document).unwrap_or_default());
    move || ready(([(CONTENT_TYPE, "application/json")], text.clone()).into_response())
}
