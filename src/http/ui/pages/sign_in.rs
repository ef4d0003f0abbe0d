//! Signing in and out. A browser presents a token once and then uses a session cookie.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{Request, State};
use axum::http::header::ORIGIN;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::Response;
use chrono::Utc;
use maud::html;

use crate::config::PublicUrl;
use crate::fleet::HostName;
use crate::http::auth::{missing_token, request_peer};
use crate::http::problem::Problem;
use crate::http::ui::auth::{AuthError, accepts_html, check_origin, header_text, is_cross_site};
use crate::http::ui::fields::Fields;
use crate::http::ui::html::layout::{redirect, standalone_page};
use crate::http::ui::paths::{link, local_path};
use crate::http::ui::sessions::key::Key;
use crate::http::ui::sessions::{Session, cookie_name};
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;

const MAX_NAME_CHARS: usize = 40;

/// Middleware that adds the [`Viewer`] to the request, or asks the client to authenticate.
pub async fn require_viewer(
    State(ui): State<Arc<UiState>>,
    mut request: Request,
    next: Next,
) -> Result<Response, Problem> {
    let peer = request_peer(&request)?;
    ui.auth.prepare(request.headers(), peer).await;
    let viewer = match ui.auth.authenticate(request.headers(), peer) {
        Ok(viewer) => viewer,
        Err(AuthError::Rejected(problem)) => return Err(problem),
        Err(AuthError::SignInRequired) if accepts_html(request.headers()) => return Ok(prompt(&ui, &request)),
        Err(AuthError::SignInRequired) => return Err(missing_token()),
    };
    let open = |sealed: &str| {
        [&viewer.key, &ui.auth.local_key].into_iter().find_map(|key| ui.flashes.open(sealed, key, ui.clock.now()))
    };
    let flash = Fields::from_query(request.uri()).get("said").and_then(open);
    request.extensions_mut().insert(Viewer { flash, ..viewer });
    Ok(next.run(request).await)
}

/// Responds with the sign-in form instead of the requested page.
fn prompt(ui: &UiState, request: &Request) -> Response {
    let (host, headers, uri) = (&ui.host, request.headers(), request.uri());
    if !request.method().is_safe() {
        return sign_in_form(
            host,
            &link("/"),
            StatusCode::FORBIDDEN,
            Some("Your session has ended. Nothing was changed."),
        );
    }
    let path = local_path(uri.path_and_query().map(|path| path.as_str()));
    if is_cross_site(headers, ui.auth.access.public_url().as_ref()) {
        // The browser withheld the `SameSite=Strict` cookie. It sends it when this page redirects.
        let content = html! { p { "If the page does not load, " a href=(path) { "continue here" } "." } };
        return standalone_page(host, "Redirecting", StatusCode::OK, content, Some(&path));
    }
    sign_in_form(host, &path, StatusCode::OK, None)
}

fn sign_in_form(host: &HostName, back: &str, status: StatusCode, error: Option<&str>) -> Response {
    let content = html! {
        @if let Some(error) = error { p.note.refused role="alert" { (error) } }
        form #sign-in .stack method="post" action=(link("/sign-in")) {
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
    let public_url = ui.auth.access.public_url();
    check_origin(request.headers(), public_url.as_ref())?;
    let attributes = cookie_attributes(request.headers(), public_url.as_ref());
    let peer = request_peer(&request)?;
    let fields = Fields::from_form(request).await?;
    let back = local_path(fields.get("back"));
    let token = fields.get("token").unwrap_or_default();
    if ui.auth.check_token(token, peer).is_err() {
        let error = "This token is not valid. Use a `read` or `write` token.";
        return Ok(sign_in_form(&ui.host, &back, StatusCode::FORBIDDEN, Some(error)));
    }
    let name = fields.get("name").and_then(sanitize_name);
    let key = Key::new(token);
    let value = Session::new(name, Utc::now()).to_cookie(&key);
    Ok(redirect(&back, Some(format!("{}={value}; {attributes}", cookie_name(&key)))))
}

pub async fn sign_out(
    State(ui): State<Arc<UiState>>,
    Extension(viewer): Extension<Viewer>,
    request: Request,
) -> Result<Response, Problem> {
    let headers = request.headers().clone();
    let fields = Fields::from_form(request).await?;
    ui.auth.check_form(&viewer, &headers, &fields)?;
    ui.auth.sessions(&headers).iter().for_each(|(session, ..)| ui.auth.sign_outs.add(session));
    ui.auth.sign_outs.refresh().await;
    let attributes = cookie_attributes(&headers, ui.auth.access.public_url().as_ref());
    Ok(redirect(&link("/"), Some(format!("{}=; {attributes}; Max-Age=0", cookie_name(&viewer.key)))))
}

/// Scripts cannot read the cookie, other sites cannot have it sent, and it expires when the browser closes. Through the
/// proxy it is limited to the sub-path, so that the site's other applications do not receive it.
fn cookie_attributes(headers: &HeaderMap, public_url: Option<&PublicUrl>) -> String {
    // TLS terminates at a proxy, but `Origin` shows the address that the browser used.
    let origin = header_text(headers, &ORIGIN);
    let public_url = public_url.filter(|url| origin.is_empty() || origin.eq_ignore_ascii_case(&url.origin));
    let (origin, prefix) = public_url.map_or((origin, ""), |url| (url.origin.as_str(), url.prefix.as_str()));
    let path = if prefix.is_empty() { "/" } else { prefix };
    let secure = if origin.starts_with("https://") { "; Secure" } else { "" };
    format!("Path={path}; HttpOnly; SameSite=Strict{secure}")
}

/// Sanitizes a user name for the `name@address` form in the history.
fn sanitize_name(input: &str) -> Option<String> {
    let name: String = input.chars().filter(|c| !c.is_control() && *c != '@').take(MAX_NAME_CHARS).collect();
    Some(name.trim().to_owned()).filter(|name| !name.is_empty())
}
