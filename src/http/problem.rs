use axum::http::header::{CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::{HeaderName, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use utoipa::ToSchema;

use crate::store::StoreError;

/// The detail of a response to a request whose handler panicked.
pub(super) const INTERNAL_ERROR: &str = "An internal error occurred. This is a bug; see the daemon's log.";

/// Advice for a request that failed after it may have been committed.
pub(super) const OUTCOME_UNKNOWN: &str = "It may have taken effect, so retry with the same owner.";

/// Why a request was not served, as RFC 9457 has it.
#[derive(Debug)]
pub struct Problem {
    status: StatusCode,
    detail: String,
    header: Option<(HeaderName, HeaderValue)>,
}

/// An error response in the format of RFC 9457.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Problem)]
pub struct ProblemBody {
    /// Always `about:blank`. The status code identifies the kind of error.
    #[serde(rename = "type")]
    kind: &'static str,
    /// The reason phrase of the HTTP status code.
    title: &'static str,
    /// The HTTP status code.
    #[schema(minimum = 400, maximum = 599)]
    status: u16,
    /// A description of the error and how to fix it. The wording can change between versions.
    detail: String,
}

/// Its `detail`, in the extensions of the answer: for whoever makes a page of it.
#[derive(Clone, Debug)]
pub struct Detail(pub String);

impl Problem {
    /// One of this status.
    pub fn new(status: StatusCode, detail: impl Into<String>) -> Self {
        Self { status, detail: detail.into(), header: None }
    }

    /// What was sent can be read, and means nothing that can be done.
    pub fn unprocessable(detail: impl Into<String>) -> Self {
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, detail)
    }

    /// Not allowed, with or without a token.
    pub fn forbidden(detail: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, detail)
    }

    /// A token is missing or wrong.
    pub fn unauthorized(detail: impl Into<String>) -> Self {
        let header = (WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"cronlatch\""));
        Self { header: Some(header), ..Self::new(StatusCode::UNAUTHORIZED, detail) }
    }

    /// Not now; worth another try in a second.
    pub fn unavailable(detail: impl Into<String>) -> Self {
        let header = (RETRY_AFTER, HeaderValue::from_static("1"));
        Self { header: Some(header), ..Self::new(StatusCode::SERVICE_UNAVAILABLE, detail) }
    }
}

impl From<StoreError> for Problem {
    fn from(error: StoreError) -> Self {
        if error.is_unknown() {
            return Self::unavailable(format!("The request was interrupted. {OUTCOME_UNKNOWN} Cause: {error}"));
        }
        Self::unavailable(format!("The request failed: {error}"))
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let body = ProblemBody {
            kind: "about:blank",
            title: self.status.canonical_reason().unwrap_or("Error"),
            status: self.status.as_u16(),
            detail: self.detail.clone(),
        };
        // Texts and a number: it can't fail.
        let body = serde_json::to_vec(&body).unwrap_or_default();
        let mut response = (self.status, [(CONTENT_TYPE, "application/problem+json")], body).into_response();
        response.extensions_mut().insert(Detail(self.detail));
        if let Some((name, value)) = self.header {
            response.headers_mut().insert(name, value);
        }
        response
    }
}

/// A path that is not there.
pub async fn no_such_path() -> Problem {
    Problem::new(StatusCode::NOT_FOUND, "This path does not exist. See `/openapi.json` for the API paths.")
}

/// A method that this path doesn't have; which it has is said in `Allow`, and that is all that `OPTIONS` asks for.
pub async fn no_such_method(method: Method) -> Response {
    if method == Method::OPTIONS {
        return StatusCode::NO_CONTENT.into_response();
    }
    let said = "This method is not allowed for this path. The Allow header lists the supported methods.";
    Problem::new(StatusCode::METHOD_NOT_ALLOWED, said).into_response()
}
