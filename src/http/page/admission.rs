//! Who is let in to the pages, and that a form was sent from one of them.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::header::{ACCEPT, COOKIE, HOST, ORIGIN, REFERER};
use axum::http::{HeaderMap, HeaderName};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use subtle::ConstantTimeEq;
use uuid::Uuid;

use super::fields::Fields;
use super::notes::Notes;
use super::sessions::Sessions;
use super::sign_in;
use super::viewer::{Viewer, Who};
use crate::config::HttpScope;
use crate::fleet::HostName;
use crate::http::access::{Access, Peer, bearer, is_of_this_machine, missing_token, peer, unknown_token};
use crate::http::problem::Problem;

/// From where a browser says that a request comes; it says so only to addresses that it trusts: HTTPS, and this machine.
const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// What is known of those who look at pages.
#[derive(Debug)]
pub struct Admission {
    pub(super) access: Arc<Access>,
    pub(super) host: HostName,
    pub(super) sessions: Sessions,
    pub(super) notes: Notes,
    /// What forms have in them of those who are known by their peer.
    form: Uuid,
}

/// Why somebody is not let in.
#[derive(Debug)]
pub enum Unadmitted {
    /// They have no token, or the one from before is not good any more.
    Unknown,
    /// Whoever they are.
    Refused(Problem),
}

impl Admission {
    /// Nobody is known yet.
    pub fn new(access: Arc<Access>, host: HostName) -> Self {
        let (sessions, notes) = (Sessions::default(), Notes::default());
        Self { access, host, sessions, notes, form: Uuid::new_v4() }
    }

    /// Who has sent a request.
    ///
    /// # Errors
    /// [`Unadmitted`].
    pub fn viewer(&self, headers: &HeaderMap, peer: Peer) -> Result<Viewer, Unadmitted> {
        self.access.check_host(headers).map_err(Unadmitted::Refused)?;
        let viewer =
            |scope, sees_output, who, form| Viewer { scope, sees_output, who, form, is_signed_in: false, note: None };
        if let (Some(token), true) = (bearer(headers), self.access.asks_for_a_token()) {
            let scope = self.access.of_token(token).ok_or_else(|| Unadmitted::Refused(unknown_token()))?;
            return Ok(viewer(scope, true, whose(None, peer), None));
        }
        let found = self.cookie(headers).and_then(|cookie| self.sessions.find(cookie, &self.access));
        if let Some((session, scope)) = found {
            let viewer = viewer(scope, true, whose(session.name, peer), Some(session.form));
            return Ok(Viewer { is_signed_in: true, ..viewer });
        }
        // A browser reaches a socket through a tunnel, under the name of its own machine. Any other name is one that a foreign
        // site may have given to that.
        let is_tunnel = || is_of_this_machine(text(headers, &HOST));
        if let (Some(scope), Peer::Unix(uid), true) = (self.access.of_peer(peer), peer, is_tunnel()) {
            return Ok(viewer(scope, true, Who::User(uid), Some(self.form)));
        }
        if self.access.asks_for_a_token() {
            return Err(Unadmitted::Unknown);
        }
        Ok(viewer(HttpScope::Read, false, Who::Anybody, None))
    }

    /// Whether a form was sent from a page of ours, by somebody who was shown it.
    ///
    /// # Errors
    /// [`Problem`]: it was not.
    pub fn check_form(&self, viewer: &Viewer, headers: &HeaderMap, fields: &Fields) -> Result<(), Problem> {
        let Some(form) = viewer.form else { return Ok(()) };
        check_origin(headers)?;
        let sent = fields.parsed::<Uuid>("form").unwrap_or_default();
        if bool::from(sent.as_bytes().ct_eq(form.as_bytes())) {
            return Ok(());
        }
        Err(Problem::forbidden("This form has expired. Go back, reload the page and submit it again."))
    }

    /// Our cookie's value. Its name is this host's own: browsers keep one set of cookies for all ports of a machine, and
    /// tunnels to several daemons end at one.
    pub(super) fn cookie<'a>(&self, headers: &'a HeaderMap) -> Option<&'a str> {
        let name = self.cookie_name();
        let all = headers.get_all(COOKIE).iter().filter_map(|header| header.to_str().ok());
        let mut pairs = all.flat_map(|header| header.split(';')).filter_map(|pair| pair.trim().split_once('='));
        pairs.find(|(known, _)| *known == name).map(|(_, value)| value)
    }

    pub(super) fn cookie_name(&self) -> String {
        format!("cronlatch-{}", super::assets::hash(self.host.as_str()))
    }
}

fn whose(name: Option<String>, peer: Peer) -> Who {
    match peer {
        Peer::Unix(uid) if name.is_none() => Who::User(uid),
        Peer::Unix(_) => Who::Bearer { name, at: std::net::Ipv4Addr::LOCALHOST.into() },
        Peer::Tcp(from) => Who::Bearer { name, at: from.ip() },
    }
}

/// Whether a browser says that a request comes from a page of ours.
///
/// # Errors
/// [`Problem`]: it says that it doesn't, or nothing.
pub fn check_origin(headers: &HeaderMap) -> Result<(), Problem> {
    let is_ours = match text(headers, &SEC_FETCH_SITE) {
        "" => authority(text(headers, &ORIGIN)).is_some_and(|origin| is_same(origin, text(headers, &HOST))),
        site => site == "same-origin",
    };
    if is_ours {
        return Ok(());
    }
    Err(Problem::forbidden("This form was not submitted from this daemon's web UI."))
}

/// Whether somebody has followed a link of a foreign page: a browser keeps our cookie to itself then.
pub fn comes_from_elsewhere(headers: &HeaderMap) -> bool {
    match text(headers, &SEC_FETCH_SITE) {
        "" => authority(text(headers, &REFERER)).is_some_and(|from| !is_same(from, text(headers, &HOST))),
        site => ["cross-site", "same-site"].contains(&site),
    }
}

/// Whether somebody wants to read an answer, and not a program.
pub fn is_for_people(headers: &HeaderMap) -> bool {
    text(headers, &ACCEPT).contains("text/html")
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// Host and port of an address, as a `Host` header has them.
fn authority(address: &str) -> Option<&str> {
    let (_, rest) = address.split_once("://")?;
    rest.split('/').next()
}

fn is_same(one: &str, other: &str) -> bool {
    !one.is_empty() && one.eq_ignore_ascii_case(other)
}

/// Lets somebody through to the pages who may look at them; a browser is asked for a token.
pub async fn admit(State(admission): State<Arc<Admission>>, mut request: Request, next: Next) -> Response {
    let peer = match peer(&request) {
        Ok(peer) => peer,
        Err(problem) => return problem.into_response(),
    };
    let viewer = match admission.viewer(request.headers(), peer) {
        Ok(viewer) => viewer,
        Err(Unadmitted::Refused(problem)) => return problem.into_response(),
        Err(Unadmitted::Unknown) if is_for_people(request.headers()) => return sign_in::ask(&admission, &request),
        Err(Unadmitted::Unknown) => return missing_token().into_response(),
    };
    let said = Fields::of(request.uri()).parsed("said");
    let note = said.and_then(|name| admission.notes.find(name));
    request.extensions_mut().insert(Viewer { note, ..viewer });
    next.run(request).await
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
    fn a_form_is_ours_only_if_the_browser_says_so() {
        let ours = |pairs: &[(&'static str, &str)]| check_origin(&headers(pairs)).is_ok();
        assert!(ours(&[("sec-fetch-site", "same-origin")]));
        // Behind a proxy that has a name of its own.
        assert!(ours(&[("sec-fetch-site", "same-origin"), ("origin", "https://a.example"), ("host", "b")]));
        assert!(ours(&[("origin", "http://10.0.0.7:8470"), ("host", "10.0.0.7:8470")]));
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
            assert!(!ours(foreign), "{foreign:?}");
        }
    }
}
