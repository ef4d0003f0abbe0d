//! Browsers show a token once and have a cookie from then on.

use std::sync::Arc;

use axum::Extension;
use axum::extract::Request;
use axum::http::header::{LOCATION, ORIGIN, SET_COOKIE};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};

use super::admission::{Admission, check_origin, comes_from_elsewhere};
use super::frame::{bare, standing_alone};
use super::viewer::Viewer;
use crate::http::body;
use crate::http::problem::Problem;

/// More is no name.
const LONGEST_NAME: usize = 40;

/// Asks for a token in the place of a page.
pub fn ask(admission: &Admission, request: &Request) -> Response {
    let (headers, uri) = (request.headers(), request.uri());
    if !request.method().is_safe() {
        return form(admission, "/", StatusCode::FORBIDDEN, Some("Your session has ended. Nothing was changed."));
    }
    let path = path_of(uri);
    if comes_from_elsewhere(headers) {
        // Our own page asks again, and with our cookie.
        let again = html! { p { "If the page does not load, " a href=(path) { "continue here" } "." } };
        return standing_alone(&admission.host, "Redirecting", StatusCode::OK, again, Some(&path));
    }
    form(admission, &path, StatusCode::OK, None)
}

fn form(admission: &Admission, back: &str, status: StatusCode, wrong: Option<&str>) -> Response {
    let content = html! {
        @if let Some(wrong) = wrong { p.note.refused role="alert" { (wrong) } }
        form #sign-in .stack method="post" action="/sign-in" {
            input type="hidden" name="back" value=(back);
            label {
                span { "Your name" small { " optional, recorded with your actions" } }
                input type="text" name="name" maxlength=(LONGEST_NAME) autocomplete="username";
            }
            label {
                span { "Token" small { " from " code { "[http] token_file" } } }
                input type="password" name="token" required autofocus autocomplete="current-password";
            }
            button.main { "Sign in" }
        }
    };
    standing_alone(&admission.host, "Sign in", status, content, None)
}

/// Whoever reads the page again behind a wrong token: any page asks for one.
pub async fn begin() -> Response {
    go("/", None)
}

/// Takes a token, and gives a cookie for it.
pub async fn sign_in(Extension(admission): Extension<Arc<Admission>>, request: Request) -> Result<Response, Problem> {
    admission.access.check_host(request.headers())?;
    check_origin(request.headers())?;
    let is_over_tls = is_over_tls(request.headers());
    let fields = body::form(request).await?;
    let back = own_path(fields.get("back"));
    let token = fields.get("token").unwrap_or_default();
    if admission.access.of_token(token).is_none() {
        let wrong = "This token is not valid.";
        return Ok(form(&admission, &back, StatusCode::FORBIDDEN, Some(wrong)));
    }
    let name = fields.get("name").and_then(name);
    let value = admission.sessions.begin(token.to_owned(), name);
    Ok(go(&back, Some(cookie(&admission.cookie_name(), &value, is_over_tls))))
}

/// Forgets a browser.
pub async fn sign_out(
    Extension(admission): Extension<Arc<Admission>>,
    Extension(viewer): Extension<Viewer>,
    request: Request,
) -> Result<Response, Problem> {
    let headers = request.headers().clone();
    let fields = body::form(request).await?;
    admission.check_form(&viewer, &headers, &fields)?;
    admission.cookie(&headers).iter().for_each(|cookie| admission.sessions.end(cookie));
    Ok(go("/", Some(format!("{}; Max-Age=0", cookie(&admission.cookie_name(), "", is_over_tls(&headers))))))
}

/// The button for it.
pub fn way_out(viewer: &Viewer) -> Markup {
    html! {
        @if let (true, Some(form)) = (viewer.is_signed_in, viewer.form) {
            form #sign-out method="post" action="/sign-out" {
                input type="hidden" name="form" value=(form);
                button.quiet { "Sign out" }
            }
        }
    }
}

/// To another page, once something is done.
pub fn go(path: &str, cookie: Option<String>) -> Response {
    let mut response = (StatusCode::SEE_OTHER, bare(), ()).into_response();
    // A path of ours is plain text; so is a cookie.
    let mut set = |name, value: &str| value.parse().map(|value| response.headers_mut().insert(name, value)).is_ok();
    let is_set = set(LOCATION, path) && cookie.is_none_or(|cookie| set(SET_COOKIE, &cookie));
    debug_assert!(is_set, "{path:?} is not a valid path");
    response
}

/// No script reads it, and no foreign page has it sent. Without an end it is gone with the browser.
fn cookie(name: &str, value: &str, is_over_tls: bool) -> String {
    let secure = if is_over_tls { "; Secure" } else { "" };
    format!("{name}={value}; Path=/; HttpOnly; SameSite=Strict{secure}")
}

/// TLS ends before this daemon, but the browser says how its page came.
fn is_over_tls(headers: &HeaderMap) -> bool {
    headers.get(ORIGIN).is_some_and(|origin| origin.as_bytes().starts_with(b"https://"))
}

/// A path that leads to no other site, whatever a form says.
pub fn own_path(typed: Option<&str>) -> String {
    let is_own = |path: &&str| {
        let second = path.as_bytes().get(1);
        path.starts_with('/')
            && !matches!(second, Some(b'/' | b'\\'))
            && path.bytes().all(|byte| byte.is_ascii_graphic())
    };
    typed.filter(is_own).unwrap_or("/").to_owned()
}

fn path_of(uri: &Uri) -> String {
    own_path(uri.path_and_query().map(|path| path.as_str()))
}

/// For a line of the history: `anna`.
fn name(typed: &str) -> Option<String> {
    let name: String = typed.chars().filter(|c| !c.is_control() && *c != '@').take(LONGEST_NAME).collect();
    Some(name.trim().to_owned()).filter(|name| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_form_leads_to_no_other_site() {
        for path in ["/", "/jobs/a%2Fb?page=2", "/runs/1"] {
            assert_eq!(own_path(Some(path)), path);
        }
        for foreign in
            ["", "//evil.example", "/\\evil.example", "https://evil.example", "evil", "/a b", "/\r\nset-cookie:a"]
        {
            assert_eq!(own_path(Some(foreign)), "/", "{foreign:?}");
        }
    }
}
