//! Decides what an API client may see, and under which name its actions are recorded.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{Request, State};
use axum::http::HeaderMap;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, HOST, ORIGIN};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde::Serialize;

use crate::config::tokens::Token;
use crate::fleet::HostName;
use crate::http::api::guard::AdmittedToken;
use crate::http::auth::{Access, HTTP_USER, Peer, is_loopback_host, out_of_scope, request_peer};
use crate::http::problem::Problem;
use crate::operator::redaction::redact_json;
use crate::store::activity::Attribution;

/// Handlers receive this as an `Extension`.
#[derive(Clone, Debug)]
pub struct Caller {
    /// Whether the client may see job output, commands and parameters.
    pub sees_output: bool,
    peer: Peer,
    token: Option<Token>,
}

/// Middleware that identifies a client that `require_access` has admitted, and restricts it further.
///
/// A browser can reach a Unix socket through a tunnel and then has the credentials of the tunnel's user. It sends a POST
/// without a body to any site without asking, so those credentials count only if no web page can have caused the
/// request. A page cannot make a browser send a bearer token, and session cookies are ignored.
pub(super) async fn identify(
    State(access): State<Arc<Access>>,
    Extension(AdmittedToken(token)): Extension<AdmittedToken>,
    mut request: Request,
    next: Next,
) -> Result<Response, Problem> {
    let (peer, headers) = (request_peer(&request)?, request.headers());
    let is_trusted = token.is_some() || access.peer_scope(peer).is_some() && !may_come_from_a_page(headers);
    if !is_trusted && (access.has_token_file() || !request.method().is_safe()) {
        return Err(Problem::forbidden(
            "Without a token, a request on the Unix socket must have `Host: localhost` and must not come from a web \
             page. Use the URL http://localhost/, or send a token from `[http] token_file`.",
        ));
    }
    let sees_output = token.as_ref().map_or(is_trusted, |token| token.scope.general().is_some());
    request.extensions_mut().insert(Caller { sees_output, peer, token });
    Ok(next.run(request).await)
}

/// Browsers send `Origin` with every POST. A host name other than a loopback one may come from DNS rebinding.
fn may_come_from_a_page(headers: &HeaderMap) -> bool {
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let is_other_site = headers.get("sec-fetch-site").is_some_and(|site| site != "none" && site != "same-origin");
    headers.contains_key(ORIGIN) || is_other_site || !is_loopback_host(host)
}

impl Caller {
    /// Builds a 200 response without the fields that the client may not see.
    pub fn json(&self, body: &impl Serialize) -> Result<Response, Problem> {
        let redacted = |mut value| {
            redact_json(&mut value);
            serde_json::to_vec(&value)
        };
        let bytes =
            if self.sees_output { serde_json::to_vec(body) } else { serde_json::to_value(body).and_then(redacted) };
        let bytes = bytes.map_err(|_| Problem::internal())?;
        Ok(([(CONTENT_TYPE, "application/json"), (CACHE_CONTROL, "no-store")], bytes).into_response())
    }

    /// Like [`Self::json`], with a `Cronlatch-Warning` header for each warning. An object also lists them in `warnings`.
    pub fn json_with_warnings(&self, body: &impl Serialize, warnings: &[String]) -> Result<Response, Problem> {
        if warnings.is_empty() {
            return self.json(body);
        }
        let mut body = serde_json::to_value(body).map_err(|_| Problem::internal())?;
        if let Some(fields) = body.as_object_mut() {
            fields.insert("warnings".to_owned(), warnings.into());
        }
        let mut response = self.json(&body)?;
        for value in warnings.iter().filter_map(|warning| warning.parse().ok()) {
            response.headers_mut().append("cronlatch-warning", value);
        }
        Ok(response)
    }

    /// Refuses a token with a narrow scope unless `is_allowed` says otherwise.
    pub(super) fn restrict(&self, is_allowed: impl FnOnce(&Token) -> bool) -> Result<(), Problem> {
        match &self.token {
            Some(token) if token.scope.general().is_none() && !is_allowed(token) => Err(out_of_scope(token, self.peer)),
            _ => Ok(()),
        }
    }

    pub(super) async fn attribution(&self, host: &HostName, reason: Option<String>) -> Attribution {
        Attribution { by: self.name(host).await, reason }
    }

    /// Returns the name for the history: that of the token, `anna@web-1` for a local user, or `http@10.0.0.7` for a client
    /// on TCP.
    pub async fn name(&self, host: &HostName) -> String {
        if let Some(name) = self.token.as_ref().and_then(|token| token.name.clone()) {
            return name;
        }
        let uid = match self.peer {
            Peer::Tcp(address) => return format!("{HTTP_USER}@{}", address.ip()),
            Peer::Unix(uid) => uid.as_raw(),
        };
        // The name service can be slow.
        let user = tokio::task::spawn_blocking(move || nix::unistd::User::from_uid(uid.into())).await;
        let user = user.ok().and_then(|found| found.ok().flatten());
        format!("{}@{host}", user.map_or_else(|| uid.to_string(), |user| user.name))
    }
}
