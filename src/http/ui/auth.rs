//! Authenticates web UI requests and protects forms against cross-site request forgery (CSRF).

use std::sync::Arc;

use axum::http::header::{ACCEPT, COOKIE, ORIGIN, REFERER};
use axum::http::{HeaderMap, HeaderName};
use chrono::Utc;
use subtle::ConstantTimeEq;
use uuid::Uuid;

use super::fields::Fields;
use super::sessions::key::Key;
use super::sessions::sign_outs::SignOuts;
use super::sessions::{Session, cookie_name};
use super::viewer::{Identity, Viewer};
use crate::config::tokens::Token;
use crate::config::{HttpScope, PublicUrl};
use crate::fleet::HostName;
use crate::http::auth::{Access, Peer, bearer_token, host_header, is_loopback_host, is_public_host, out_of_scope};
use crate::http::problem::Problem;

/// Browsers send this header only to HTTPS and loopback origins.
const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

#[derive(Debug)]
pub struct Authenticator {
    pub access: Arc<Access>,
    pub sign_outs: SignOuts,
    /// The key of viewers without a token until the cluster's key has been read. Other daemons do not accept it.
    pub local_key: Key,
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
        Self { access, sign_outs: SignOuts::default(), local_key: Key::new(&format!("{host} {}", Uuid::new_v4())) }
    }

    /// Reads what [`Self::authenticate`] needs from the database for this request, waiting only briefly.
    pub async fn prepare(&self, headers: &HeaderMap, peer: Peer) {
        let lacks_key = self.access.peer_scope(peer).is_some() && self.sign_outs.cluster_key().is_none();
        if lacks_key || !self.sessions(headers).is_empty() {
            self.sign_outs.refresh().await;
        }
    }

    /// Identifies the client by bearer token, session cookie or peer credentials, in that order.
    pub fn authenticate(&self, headers: &HeaderMap, peer: Peer) -> Result<Viewer, AuthError> {
        self.access.check_host(headers).map_err(AuthError::Rejected)?;
        let viewer = |scope, identity, key, csrf_token| Viewer {
            scope,
            sees_output: true,
            identity,
            key,
            csrf_token,
            is_signed_in: false,
            flash: None,
        };
        if let (Some(token), true) = (bearer_token(headers), self.access.has_token_file()) {
            let (token, scope) = self.check_token(token, peer).map_err(AuthError::Rejected)?;
            return Ok(viewer(scope, token_identity(&token, None, peer), Key::new(&token.secret), None));
        }
        let newest = self.sessions(headers).into_iter().max_by_key(|(session, scope, _)| (session.expires_at, *scope));
        if let Some((session, scope, token)) = newest {
            let key = Key::new(&token.secret);
            let csrf_token = key.csrf_token(session.id);
            let viewer = viewer(scope, token_identity(&token, session.name, peer), key, Some(csrf_token));
            return Ok(Viewer { is_signed_in: true, ..viewer });
        }
        // A browser reaches a Unix socket through a tunnel or the proxy. Any other host name could belong to a site that
        // uses DNS rebinding.
        let host = host_header(headers);
        let is_known_host = is_loopback_host(host) || self.access.is_proxy_host(host);
        let scope = self.access.peer_scope(peer).filter(|_| is_known_host);
        if let (Some(scope), Peer::Unix(uid)) = (scope, peer) {
            let key = self.sign_outs.cluster_key().unwrap_or_else(|| self.local_key.clone());
            let csrf_token = key.csrf_token(Uuid::nil());
            return Ok(viewer(scope, Identity::User(uid), key, Some(csrf_token)));
        }
        if self.access.ignores_peer_credentials() && !accepts_html(headers) {
            return Err(AuthError::Rejected(self.access.token_required()));
        }
        if self.access.has_token_file() {
            return Err(AuthError::SignInRequired);
        }
        Ok(Viewer { sees_output: false, ..viewer(HttpScope::Read, Identity::Anonymous, self.local_key.clone(), None) })
    }

    /// Accepts only a `read` or `write` token, because the pages show everything.
    pub(super) fn check_token(&self, secret: &str, peer: Peer) -> Result<(Token, HttpScope), Problem> {
        let token = self.access.check_token(secret, peer)?;
        let scope = token.scope.general().ok_or_else(|| out_of_scope(&token, peer))?;
        Ok((token, scope))
    }

    /// Returns the request's valid sessions, each with its token and that token's scope. A browser can have several.
    pub(super) fn sessions(&self, headers: &HeaderMap) -> Vec<(Session, HttpScope, Token)> {
        let all = headers.get_all(COOKIE).iter().filter_map(|header| str::from_utf8(header.as_bytes()).ok());
        let cookies: Vec<_> =
            all.flat_map(|all| all.split(';')).filter_map(|pair| pair.trim().split_once('=')).collect();
        let Some(tokens) = self.access.tokens().filter(|_| !cookies.is_empty()) else { return Vec::new() };
        let mut found = Vec::new();
        for token in tokens.iter() {
            // The holder of a narrow token could sign a cookie without signing in.
            let Some(scope) = token.scope.general() else { continue };
            let key = Key::new(&token.secret);
            let own_name = cookie_name(&key);
            let values = cookies.iter().filter(|(name, _)| *name == own_name);
            let sessions = values.filter_map(|(_, value)| Session::from_cookie(value, &key, Utc::now()));
            found.extend(sessions.map(|session| (session, scope, token.clone())));
        }
        found.retain(|(session, ..)| !self.sign_outs.contains(session.id));
        found
    }

    /// Checks that a form comes from the web UI and carries the viewer's CSRF token.
    pub fn check_form(&self, viewer: &Viewer, headers: &HeaderMap, fields: &Fields) -> Result<(), Problem> {
        let Some(csrf_token) = viewer.csrf_token else { return Ok(()) };
        check_origin(headers, self.access.public_url().as_ref())?;
        let sent = fields.parsed::<Uuid>("form").unwrap_or_default();
        let is_sent = |token: Uuid| bool::from(sent.as_bytes().ct_eq(token.as_bytes()));
        if is_sent(csrf_token) || (!viewer.is_signed_in && is_sent(self.local_key.csrf_token(Uuid::nil()))) {
            return Ok(());
        }
        Err(Problem::forbidden("This form has expired. Go back, reload the page and submit it again."))
    }
}

/// `name` is the one that the user entered at sign-in.
fn token_identity(token: &Token, name: Option<String>, peer: Peer) -> Identity {
    if let Some(token) = token.name.clone() {
        return Identity::NamedToken { token, user: name };
    }
    match peer {
        Peer::Unix(uid) if name.is_none() => Identity::User(uid),
        Peer::Unix(_) => Identity::Bearer { name, at: std::net::Ipv4Addr::LOCALHOST.into() },
        Peer::Tcp(from) => Identity::Bearer { name, at: from.ip() },
    }
}

/// Requires `Sec-Fetch-Site` or `Origin` to show that the request is same-origin.
pub fn check_origin(headers: &HeaderMap, public_url: Option<&PublicUrl>) -> Result<(), Problem> {
    let origin = header_text(headers, &ORIGIN);
    let is_same_origin = match header_text(headers, &SEC_FETCH_SITE) {
        "" => is_own_url(origin, headers, public_url),
        // Without `public_url`, the origin is unknown behind a proxy that replaces the Host header.
        "same-origin" => public_url.is_none() || origin.is_empty() || is_own_url(origin, headers, public_url),
        _ => false,
    };
    if is_same_origin {
        return Ok(());
    }
    Err(Problem::forbidden(
        "This form was not submitted from this daemon's web UI. Behind a proxy, `[http] public_url` must have the \
         scheme, host and port that the browser uses.",
    ))
}

/// Returns whether the user followed a link from another site, in which case the browser withholds the cookie.
pub fn is_cross_site(headers: &HeaderMap, public_url: Option<&PublicUrl>) -> bool {
    match header_text(headers, &SEC_FETCH_SITE) {
        "" => {
            let referrer = header_text(headers, &REFERER);
            split_origin(referrer).is_some() && !is_own_url(referrer, headers, public_url)
        }
        site => ["cross-site", "same-site"].contains(&site),
    }
}

/// Returns whether `url` is at the public origin, or at the address that the client used to connect directly.
fn is_own_url(url: &str, headers: &HeaderMap, public_url: Option<&PublicUrl>) -> bool {
    let (Some((origin, authority)), host) = (split_origin(url), host_header(headers)) else { return false };
    // The public name can lead to the daemon itself, but only on another port.
    let is_proxied = |url: &PublicUrl| {
        host.eq_ignore_ascii_case(&url.host) || (is_public_host(host, url) && host.ends_with(&format!(":{}", url.port)))
    };
    public_url.is_some_and(|url| origin.eq_ignore_ascii_case(&url.origin))
        || (!authority.is_empty() && authority.eq_ignore_ascii_case(host) && !public_url.is_some_and(is_proxied))
}

pub fn accepts_html(headers: &HeaderMap) -> bool {
    header_text(headers, &ACCEPT).contains("text/html")
}

pub fn header_text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// Returns the origin of a URL, and its host and port in the form of a `Host` header.
fn split_origin(url: &str) -> Option<(&str, &str)> {
    let (scheme, rest) = url.split_once("://")?;
    let authority = rest.split('/').next()?;
    Some((&url[..scheme.len() + "://".len() + authority.len()], authority))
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
        let is_accepted = |pairs: &[(&'static str, &str)]| check_origin(&headers(pairs), None).is_ok();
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

    #[test]
    fn behind_a_proxy_only_the_public_origin_and_the_direct_address_are_accepted() {
        let url = PublicUrl::parse("https://a.example:8443/cron/").expect("valid");
        for (origin, host, is_own) in [
            ("https://a.example:8443", "a.example", true),
            ("https://a.example:8443", "127.0.0.1:8470", true),
            ("http://127.0.0.1:8470", "127.0.0.1:8470", true),
            ("http://a.example:8470", "a.example:8470", true),
            ("https://a.example", "a.example", false),
            ("http://a.example:8443", "a.example:8443", false),
            ("https://a.example:8443.b.example", "a.example", false),
            ("https://b.example:8443", "127.0.0.1:8470", false),
        ] {
            for site in ["", "same-origin"] {
                let sent = headers(&[("origin", origin), ("host", host), ("sec-fetch-site", site)]);
                assert_eq!(check_origin(&sent, Some(&url)).is_ok(), is_own, "{sent:?}");
            }
            let link = headers(&[("referer", &format!("{origin}/cron/runs")), ("host", host)]);
            assert_eq!(is_cross_site(&link, Some(&url)), !is_own, "{link:?}");
        }
    }
}
