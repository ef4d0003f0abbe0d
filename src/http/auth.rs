//! Authentication and authorization by bearer token, Unix peer credentials and the `Host` header.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, OnceLock};

use axum::extract::Request;
use axum::http::header::{AUTHORIZATION, HOST};
use axum::http::{HeaderMap, StatusCode};
use rustix::process::{Uid, geteuid};
use tokio::sync::watch;

use super::problem::Problem;
use super::token_file::TokenFile;
use crate::config::tokens::{Token, TokenScope};
use crate::config::{HttpScope, HttpSettings, Listen, PublicUrl};
use crate::daemon::JobSet;
use crate::events;
use crate::fleet::HostName;
pub(super) use crate::lock::HTTP_USER;
use crate::store::Store;

/// The client end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peer {
    Tcp(SocketAddr),
    /// A local process, with the user ID that the kernel reports (`SO_PEERCRED`, unix(7)).
    Unix(Uid),
}

impl Peer {
    fn describe(self) -> String {
        match self {
            Self::Tcp(address) => address.ip().to_string(),
            Self::Unix(uid) => format!("user {} on the Unix socket", uid.as_raw()),
        }
    }
}

/// The access policy: which tokens and Unix users can read or write.
#[derive(Debug)]
pub struct Access {
    listen: Listen,
    /// Users who can write over the Unix socket.
    writers: BTreeSet<u32>,
    tokens: Option<TokenFile>,
    /// The source of `public_url`, which a reload can change. It is only read here.
    job_sets: AssertUnwindSafe<OnceLock<watch::Receiver<Arc<JobSet>>>>,
}

/// What gives a client its access.
#[derive(Debug)]
pub(super) enum Credential {
    Token(Token),
    /// Its user on the Unix socket, or the absence of a token file.
    Peer(HttpScope),
}

impl Access {
    /// Reads the token file and resolves the users in `http.writers`. An error names the setting and the fix.
    pub fn new(settings: &HttpSettings) -> Result<Self, String> {
        let uid = |user: &String| match nix::unistd::User::from_name(user) {
            Ok(Some(found)) => Ok(found.uid.as_raw()),
            Ok(None) => {
                Err(format!("http.writers: user {user:?} does not exist; create it or remove it from the list"))
            }
            Err(error) => Err(format!("http.writers: cannot look up user {user:?}: {error}")),
        };
        let mut writers = settings.writers.iter().map(uid).collect::<Result<BTreeSet<_>, _>>()?;
        writers.extend([0, geteuid().as_raw()]);
        let tokens = settings.token_file.clone().map(TokenFile::open).transpose()?;
        Ok(Self { listen: settings.listen.clone(), writers, tokens, job_sets: AssertUnwindSafe(OnceLock::new()) })
    }

    pub(super) fn follow_reloads(&self, job_sets: watch::Receiver<Arc<JobSet>>) {
        self.job_sets.get_or_init(|| job_sets);
    }

    pub(super) fn public_url(&self) -> Option<PublicUrl> {
        self.job_sets.get()?.borrow().settings.public_url.clone()
    }

    /// Returns the tokens that are valid now.
    pub(super) fn tokens(&self) -> Option<Arc<[Token]>> {
        self.tokens.as_ref().map(TokenFile::tokens)
    }

    /// Returns the line of the token file that has `secret`. Logs the attempt if there is none.
    pub(super) fn check_token(&self, secret: &str, peer: Peer) -> Result<Token, Problem> {
        self.tokens.as_ref().and_then(|file| file.find(secret)).ok_or_else(|| {
            events::http_token_refused(peer.describe(), "it is not in the token file".to_owned());
            Problem::unauthorized("This token is not listed in `[http] token_file`.")
        })
    }

    /// See [`TokenFile::report_refusals`].
    pub(super) async fn report_token_file(&self, store: &Store, host: &HostName) -> ! {
        match &self.tokens {
            Some(file) => file.report_refusals(store, host).await,
            None => std::future::pending().await,
        }
    }

    /// Returns whether every client needs a token, which is the case with a token file on TCP or behind a proxy.
    pub fn needs_token(&self) -> bool {
        self.tokens.is_some() && matches!(self.listen, Listen::Tcp(_)) || self.ignores_peer_credentials()
    }

    /// On a Unix socket, nothing distinguishes a request that a proxy forwards from one that the proxy's user makes.
    pub(super) fn ignores_peer_credentials(&self) -> bool {
        self.tokens.is_some() && matches!(self.listen, Listen::Unix(_)) && self.public_url().is_some()
    }

    /// Returns the peer that handlers see. Without its credentials, a local process is like a client on loopback.
    pub(super) fn effective_peer(&self, peer: Peer) -> Peer {
        if self.ignores_peer_credentials() { Peer::Tcp((Ipv4Addr::LOCALHOST, 0).into()) } else { peer }
    }

    /// Like [`missing_token`], but also explains why a user's own access does not count.
    pub(super) fn token_required(&self) -> Problem {
        if !self.ignores_peer_credentials() {
            return missing_token();
        }
        Problem::unauthorized(
            "This request requires a token. With both `public_url` and `token_file` in `[http]`, that applies to every \
             user of the Unix socket, because a proxy may be forwarding the request. Send the header \
             `Authorization: Bearer TOKEN`.",
        )
    }

    pub(super) fn identify(&self, headers: &HeaderMap, peer: Peer) -> Result<Credential, Problem> {
        self.check_host(headers)?;
        let as_peer = self.peer_scope(peer).map(Credential::Peer);
        match (&self.tokens, bearer_token(headers)) {
            (Some(_), Some(secret)) => {
                self.check_token(secret, peer).map(Credential::Token).or_else(|unknown| as_peer.ok_or(unknown))
            }
            (Some(_), None) => as_peer.ok_or_else(|| self.token_required()),
            (None, _) => Ok(as_peer.unwrap_or(Credential::Peer(HttpScope::Read))),
        }
    }

    /// Returns whether a token file is configured. If so, all clients except Unix socket writers need a token.
    pub fn has_token_file(&self) -> bool {
        self.tokens.is_some()
    }

    /// Returns the scope that `peer` has without a token, if any.
    pub fn peer_scope(&self, peer: Peer) -> Option<HttpScope> {
        // A reload can set `public_url` while an event stream is open.
        match self.effective_peer(peer) {
            Peer::Unix(uid) if self.writers.contains(&uid.as_raw()) => Some(HttpScope::Write),
            _ => None,
        }
    }

    /// Returns whether `host` is what the proxy for `public_url` sends: the public name or, by default in nginx, the name
    /// of its `upstream` block. A browser that connects directly sends a port unless that is 80, so a name without a
    /// port or a domain cannot come from DNS rebinding.
    pub(super) fn is_proxy_host(&self, host: &str) -> bool {
        let is_port_80 = matches!(self.listen, Listen::Tcp(address) if address.port() == 80);
        let is_upstream = !is_port_80 && !host.is_empty() && !host.contains(['.', ':']);
        self.public_url().is_some_and(|url| is_upstream || is_public_host(host, &url))
    }

    /// If the server listens on a loopback address, rejects a `Host` header that names neither such an address nor the
    /// proxy for `public_url`. This prevents DNS rebinding, where another site resolves its own name to this address.
    pub fn check_host(&self, headers: &HeaderMap) -> Result<(), Problem> {
        let Listen::Tcp(address) = &self.listen else { return Ok(()) };
        if !address.ip().is_loopback() {
            return Ok(());
        }
        let host = host_header(headers);
        if is_loopback_host(host) || self.is_proxy_host(host) {
            return Ok(());
        }
        let detail = format!(
            "This Host header is not allowed. Behind a proxy, set `[http] public_url` to the address that browsers use, \
             and have the proxy send that host name or `Host: {address}`."
        );
        Err(Problem::new(StatusCode::MISDIRECTED_REQUEST, detail))
    }
}

pub fn host_header(headers: &HeaderMap) -> &str {
    headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default()
}

/// Ignores the port, which nginx's `$host` omits.
pub fn is_public_host(host: &str, url: &PublicUrl) -> bool {
    let is_port = |port: &str| port.parse::<u16>().is_ok();
    let name = host.rsplit_once(':').filter(|(_, port)| is_port(port)).map_or(host, |(name, _)| name);
    name.eq_ignore_ascii_case(&url.host)
}

pub fn is_loopback_host(host: &str) -> bool {
    let name = match host.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((address, port)) if port.is_empty() || port.starts_with(':') => address,
        Some(_) => return false,
        None => host.split(':').next().unwrap_or_default(),
    };
    let name = name.trim_suffix('.');
    name.eq_ignore_ascii_case("localhost")
        || name.parse::<std::net::IpAddr>().is_ok_and(|address| address.is_loopback())
}

pub fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

pub fn missing_token() -> Problem {
    Problem::unauthorized("This request requires a token. Send the header `Authorization: Bearer TOKEN`.")
}

/// Logs and explains the refusal of a valid token that does not allow a request.
pub(super) fn out_of_scope(token: &Token, peer: Peer) -> Problem {
    let name = token.name.as_ref().map_or_default(|name| format!(" {name}"));
    let reason = format!("the `{}` token{name} does not allow the request", token.scope.as_str());
    events::http_token_refused(peer.describe(), reason);
    Problem::forbidden(match token.scope {
        TokenScope::General(_) => {
            "This token is read-only. Use a token from a `write TOKEN` line in `[http] token_file`."
        }
        TokenScope::Metrics => "This token has the scope `metrics`, which allows only `/metrics`.",
        TokenScope::Locks => {
            "This token has the scope `locks`, which allows only `/locks/NAME`, for the names in its `only` option."
        }
        TokenScope::Trigger => {
            "This token has the scope `trigger`, which allows only triggering the jobs in its `only` option, without \
             `even_if_paused`, and following those requests."
        }
    })
}

pub fn request_peer(request: &Request) -> Result<Peer, Problem> {
    let missing = || Problem::new(StatusCode::INTERNAL_SERVER_ERROR, "Cannot identify the client. This is a bug.");
    request.extensions().get::<Peer>().copied().ok_or_else(missing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_names_and_addresses_are_accepted() {
        for host in ["localhost", "LOCALHOST:8470", "localhost.", "127.0.0.1:1", "127.1.2.3", "[::1]:8470", "[::1]"] {
            assert!(is_loopback_host(host), "{host}");
        }
        for host in ["", "evil.example", "localhost.evil.example:8470", "127.0.0.1.evil.example", "[::1]x", "10.0.0.1"]
        {
            assert!(!is_loopback_host(host), "{host}");
        }
    }
}
