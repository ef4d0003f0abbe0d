//! The error page.

use axum::extract::{Request, State};
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::middleware::Next;
use axum::response::Response;
use maud::html;

use crate::fleet::HostName;
use crate::http::problem::ProblemDetail;
use crate::http::ui::auth::accepts_html;
use crate::http::ui::html::layout::standalone_page;
use crate::http::ui::paths::link;

/// Middleware that renders a problem response as a page if the client accepts HTML. Errors under `/api/` stay
/// JSON, because some HTTP libraries accept `text/html` by default.
pub async fn render_error_page(State(host): State<HostName>, request: Request, next: Next) -> Response {
    let wants_html = accepts_html(request.headers()) && !request.uri().path().starts_with("/api/");
    let mut response = next.run(request).await;
    let Some(ProblemDetail(detail)) = response.extensions_mut().remove().filter(|_| wants_html) else {
        return response;
    };
    let status = response.status();
    let content = html! {
        p { (detail) }
        p { a href=(link("/")) { "Go to the overview" } }
    };
    let mut page = standalone_page(&host, status.canonical_reason().unwrap_or("Error"), status, content, None);
    for (name, value) in response.headers() {
        if ![CONTENT_TYPE, CONTENT_LENGTH].contains(name) {
            page.headers_mut().insert(name, value.clone());
        }
    }
    page
}
