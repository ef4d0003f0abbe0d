use axum::extract::{Request, State};
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::middleware::Next;
use axum::response::Response;
use maud::html;

use super::admission::is_for_people;
use super::frame::standing_alone;
use crate::fleet::HostName;
use crate::http::problem::Detail;

/// Makes a page of what can't be served, if somebody wants to read it: programs have it as it is.
pub async fn explain(State(host): State<HostName>, request: Request, next: Next) -> Response {
    let is_for_people = is_for_people(request.headers());
    let mut response = next.run(request).await;
    let Some(Detail(detail)) = response.extensions_mut().remove().filter(|_| is_for_people) else { return response };
    let status = response.status();
    let content = html! {
        p { (detail) }
        p { a href="/" { "Go to the overview" } }
    };
    let mut page = standing_alone(&host, status.canonical_reason().unwrap_or("Error"), status, content, None);
    for (name, value) in response.headers() {
        if ![CONTENT_TYPE, CONTENT_LENGTH].contains(name) {
            page.headers_mut().insert(name, value.clone());
        }
    }
    page
}
