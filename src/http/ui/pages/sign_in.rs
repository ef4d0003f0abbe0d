//! Signing in and out. A browser presents a token once and then uses a session cookie.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{Request, State};
use axum::http::header::ORIGIN;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::Response;
use maud::html;

use crate::fleet::HostName;
use crate::http::auth::{missing_token, request_peer};
use crate::http::problem::Problem;
use crate::http::ui::auth::{AuthError, accepts_html, check_origin, is_cross_site};
use crate::http::ui::fields::Fields;
use crate::http::ui::html::layout::{redirect, standalone_page};
use crate::http::ui::paths::local_path;
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;

const MAX_NAME_CHARS: usize = 40;

/// Middleware that adds the [`Viewer`] to the request, or asks the client to authenticate.
pub async fn require_viewer(
    State(ui): State<Arc<UiState>>,
    mut request: Request,
    next: Next,
) -> Result<Response, Problem> {
    let viewer = match ui.auth.authenticate(request.headers(), request_peer(&request)?) {
        Ok(viewer) => viewer,
        Err(AuthError::Rejected(problem)) => return Err(problem),
        Err(AuthError::SignInRequired) if accepts_html(request.headers()) => return Ok(prompt(&ui.host, &request)),
        Err(AuthError::SignInRequired) => return Err(missing_token()),
    };
    let flash = Fields::from_query(request.uri()).parsed("said").and_then(|id| ui.flashes.get(id));
    request.extensions_mut().insert(Viewer { flash, ..viewer });
    Ok(next.run(request).await)
}

/// Responds with the sign-in form instead of the requested page.
fn prompt(host: &HostName, request: &Request) -> Response {
    let (headers, uri) = (request.headers(), request.uri());
    if !request.method().is_safe() {
        return sign_in_form(host, "/", StatusCode::FORBIDDEN, Some("Your session has ended. Nothing was changed."));
    }
    let path = local_path(uri.path_and_query().map(|path| path.as_str()));
    if is_cross_site(headers) {
        // The browser withheld the `SameSite=Strict` cookie. It sends it when this page redirects.
        let content = html! { p { "If the page does not load, " a href=(path) { "continue here" } "." } };
        return standalone_page(host, "Redirecting", StatusCode::OK, content, Some(&path));
    }
    sign_in_form(host, &path, StatusCode::OK, None)
}

fn sign_in_form(host: &HostName, back: &str, status: StatusCode, error: Option<&str>) -> Response {
    let content = html! {
        @if let Some(error) = error { p.note.refused role="alert" { (error) } }
        form #sign-in .stack method="post" action="/sign-in" {
            input type="hidden" name="back" value=(back);
            label {
                span { "Your name" small { " optional, recorded with your actions" } }
                input type="text" name="name" maxlength=(MAX_NAME_CHARS) autocomplete="username";
            }
            label {
                span { "Token" small { " from " code { "[http] token_file" } } }
                input type="password" name="token" required autofocus autocomplete="current-password";
            }
            button.main { "Sign in" }
        }
    };
    standalone_page(host, "Sign in", status, content, None)
}

/// Exchanges a valid token for a session cookie.
pub async fn sign_in(State(ui): State<Arc<UiState>>, request: Request) -> Result<Response, Problem> {
    ui.auth.access.check_host(request.headers())?;
    check_origin(request.headers())?;
    let is_over_tls = is_over_tls(request.headers());
    let fields = Fields::from_form(request).await?;
    let back = local_path(fields.get("back"));
    let token = fields.get("token").unwrap_or_default();
    if ui.auth.access.token_scope(token).is_none() {
        let error = "This token is not valid.";
        return Ok(sign_in_form(&ui.host, &back, StatusCode::FORBIDDEN, Some(error)));
    }
    let name = fields.get("name").and_then(sanitize_name);
    let value = ui.auth.sessions.create(token.to_owned(), name);
    Ok(redirect(&back, Some(cookie_header(&ui.auth.cookie_name, &value, is_over_tls))))
}

pub async fn sign_out(
    State(ui): State<Arc<UiState>>,
    Extension(viewer): Extension<Viewer>,
    request: Request,
) -> Result<Response, Problem> {
    let headers = request.headers().clone();
    let fields = Fields::from_form(request).await?;
    ui.auth.check_form(&viewer, &headers, &fields)?;
    ui.auth.session_cookie(&headers).iter().for_each(|cookie| ui.auth.sessions.remove(cookie));
    Ok(redirect("/", Some(format!("{}; Max-Age=0", cookie_header(&ui.auth.cookie_name, "", is_over_tls(&headers))))))
}

/// Scripts cannot read the cookie, other sites cannot have it sent, and it expires when the browser closes.
fn cookie_header(name: &str, value: &str, is_over_tls: bool) -> String {
    let secure = if is_over_tls { "; Secure" } else { "" };
    format!("{name}={value}; Path=/; HttpOnly; SameSite=Strict{secure}")
}

/// TLS terminates at a proxy, but `Origin` shows the scheme that the browser used.
fn is_over_tls(headers: &HeaderMap) -> bool {
    headers.get(ORIGIN).is_some_and(|origin| origin.as_bytes().starts_with(b"https://"))
}

/// Sanitizes a user name for the `name@address` form in the history.
fn sanitize_name(input: &str) -> Option<String> {
    let name: String = input.chars().filter(|c| !c.is_control() && *c != '@').take(MAX_NAME_CHARS).collect();
    Some(name.trim().to_owned()).filter(|name| !name.is_empty())
}
