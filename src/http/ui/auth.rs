//! Authenticates web UI requests and protects forms against cross-site request forgery (CSRF).

use std::sync::Arc;

use axum::http::header::{ACCEPT, COOKIE, HOST, ORIGIN, REFERER};
use axum::http::{HeaderMap, HeaderName};
use subtle::ConstantTimeEq;
use uuid::Uuid;

use super::assets::content_hash;
use super::fields::Fields;
use super::sessions::Sessions;
use super::viewer::{Identity, Viewer};
use crate::config::HttpScope;
use crate::fleet::HostName;
use crate::http::auth::{Access, Peer, bearer_token, is_loopback_host, unknown_token};
use crate::http::problem::Problem;

/// Browsers send this header only to HTTPS and loopback origins.
const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

#[derive(Debug)]
pub struct Authenticator {
    pub access: Arc<Access>,
    /// Derived from the host name, because browsers share cookies between all ports of a machine and tunnels to several
    /// daemons can end on the same machine.
    pub cookie_name: String,
    pub sessions: Sessions,
    /// The CSRF token for viewers who are authenticated by Unix peer credentials.
    csrf_token: Uuid,
}

#[derive(Debug)]
pub enum AuthError {
    /// The client has no token, or its session is no longer valid.
    SignInRequired,
    /// The request is rejected, and signing in would not help.
    Rejected(Problem),
}

impl Authenticator {
    pub fn new(access: Arc<Access>, host: &HostName) -> Self {
        let cookie_name = format!("cronlatch-{}", content_hash(host.as_str()));
        Self { access, cookie_name, sessions: Sessions::default(), csrf_token: Uuid::new_v4() }
    }

    /// Identifies the client by bearer token, session cookie or peer credentials, in that order.
    pub fn authenticate(&self, headers: &HeaderMap, peer: Peer) -> Result<Viewer, AuthError> {
        self.access.check_host(headers).map_err(AuthError::Rejected)?;
        let viewer = |scope, sees_output, identity, csrf_token| Viewer {
            scope,
            sees_output,
            identity,
            csrf_token,
            is_signed_in: false,
            flash: None,
        };
        if let (Some(token), true) = (bearer_token(headers), self.access.has_token_file()) {
            let scope = self.access.token_scope(token).ok_or_else(|| AuthError::Rejected(unknown_token()))?;
            return Ok(viewer(scope, true, token_identity(None, peer), None));
        }
        let found = self.session_cookie(headers).and_then(|cookie| self.sessions.find(cookie, &self.access));
        if let Some((session, scope)) = found {
            let viewer = viewer(scope, true, token_identity(session.name, peer), Some(session.csrf_token));
            return Ok(Viewer { is_signed_in: true, ..viewer });
        }
        // A browser reaches a Unix socket through a tunnel, so it sends a loopback host name. Any other name could
        // belong to a site that uses DNS rebinding.
        let is_tunnel = || is_loopback_host(header_text(headers, &HOST));
        if let (Some(scope), Peer::Unix(uid), true) = (self.access.peer_scope(peer), peer, is_tunnel()) {
            return Ok(viewer(scope, true, Identity::User(uid), Some(self.csrf_token)));
        }
        if self.access.has_token_file() {
            return Err(AuthError::SignInRequired);
        }
        Ok(viewer(HttpScope::Read, false, Identity::Anonymous, None))
    }

    /// Checks that a form comes from one of this daemon's pages and carries the viewer's CSRF token.
    pub fn check_form(&self, viewer: &Viewer, headers: &HeaderMap, fields: &Fields) -> Result<(), Problem> {
        let Some(csrf_token) = viewer.csrf_token else { return Ok(()) };
        check_origin(headers)?;
        let sent = fields.parsed::<Uuid>("form").unwrap_or_default();
        if bool::from(sent.as_bytes().ct_eq(csrf_token.as_bytes())) {
            return Ok(());
        }
        Err(Problem::forbidden("This form has expired. Go back, reload the page and submit it again."))
    }

    pub fn session_cookie<'a>(&self, headers: &'a HeaderMap) -> Option<&'a str> {
        let all = headers.get_all(COOKIE).iter().filter_map(|header| header.to_str().ok());
        let mut pairs = all.flat_map(|header| header.split(';')).filter_map(|pair| pair.trim().split_once('='));
        pairs.find(|(name, _)| *name == self.cookie_name).map(|(_, value)| value)
    }
}

fn token_identity(name: Option<String>, peer: Peer) -> Identity {
    match peer {
        Peer::Unix(uid) if name.is_none() => Identity::User(uid),
        Peer::Unix(_) => Identity::Bearer { name, at: std::net::Ipv4Addr::LOCALHOST.into() },
        Peer::Tcp(from) => Identity::Bearer { name, at: from.ip() },
    }
}

/// Requires `Sec-Fetch-Site` or, in its absence, `Origin` to show that the request is same-origin.
pub fn check_origin(headers: &HeaderMap) -> Result<(), Problem> {
    let is_same_origin = match header_text(headers, &SEC_FETCH_SITE) {
        "" => authority(header_text(headers, &ORIGIN))
            .is_some_and(|origin| is_same_host(origin, header_text(headers, &HOST))),
        site => site == "same-origin",
    };
    if is_same_origin {
        return Ok(());
    }
    Err(Problem::forbidden("This form was not submitted from this daemon's web UI."))
}

/// Returns whether the user followed a link from another site, in which case the browser withholds the cookie.
pub fn is_cross_site(headers: &HeaderMap) -> bool {
    match header_text(headers, &SEC_FETCH_SITE) {
        "" => authority(header_text(headers, &REFERER))
            .is_some_and(|from| !is_same_host(from, header_text(headers, &HOST))),
        site => ["cross-site", "same-site"].contains(&site),
    }
}

pub fn accepts_html(headers: &HeaderMap) -> bool {
    header_text(headers, &ACCEPT).contains("text/html")
}

fn header_text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// Returns the host and port of a URL in the form of a `Host` header.
fn authority(address: &str) -> Option<&str> {
    let (_, rest) = address.split_once("://")?;
    rest.split('/').next()
}

fn is_same_host(one: &str, other: &str) -> bool {
    !one.is_empty() && one.eq_ignore_ascii_case(other)
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        let pairs = pairs
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_str(value).expect("plain text")));
        pairs.collect()
    }

    #[test]
    fn a_form_is_accepted_only_from_the_same_origin() {
        let is_accepted = |pairs: &[(&'static str, &str)]| check_origin(&headers(pairs)).is_ok();
        assert!(is_accepted(&[("sec-fetch-site", "same-origin")]));
        // Behind a proxy that rewrites the Host header.
        assert!(is_accepted(&[("sec-fetch-site", "same-origin"), ("origin", "https://a.example"), ("host", "b")]));
        assert!(is_accepted(&[("origin", "http://10.0.0.7:8470"), ("host", "10.0.0.7:8470")]));
        for foreign in [
            &[("sec-fetch-site", "cross-site"), ("origin", "http://a"), ("host", "a")][..],
            &[("sec-fetch-site", "same-site")],
            &[("sec-fetch-site", "none")],
            &[("origin", "http://a:1"), ("host", "a:2")],
            &[("origin", "null"), ("host", "null")],
            &[("origin", "http://"), ("host", "")],
            &[("host", "a")],
            &[],
        ] {
            assert!(!is_accepted(foreign), "{foreign:?}");
        }
    }
}
