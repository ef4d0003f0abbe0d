use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use axum::extract::{Request, State};
use axum::http::header::{AUTHORIZATION, HOST};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::Response;
use rustix::process::{Uid, geteuid};
use subtle::ConstantTimeEq;

use super::problem::Problem;
use crate::config::{HttpScope, HttpSettings, HttpTokens, Listen, UnfitTokenFile};
use crate::events;

/// How long what was read of the token file is good.
const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// Who has connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peer {
    /// Somebody over TCP.
    Tcp(SocketAddr),
    /// A process of this machine, as the kernel names its user (`SO_PEERCRED`, unix(7)).
    Unix(Uid),
}

/// Who may do what.
#[derive(Debug)]
pub struct Access {
    listen: Listen,
    /// User ids that may write over the unix socket.
    writers: BTreeSet<u32>,
    tokens: Option<TokenFile>,
}

/// The tokens, read again when their file has changed.
#[derive(Debug)]
struct TokenFile {
    path: PathBuf,
    read: Mutex<Read>,
}

#[derive(Debug)]
struct Read {
    /// Those of the file as it was when it was fit the last time.
    tokens: Arc<HttpTokens>,
    changed: Option<SystemTime>,
    looked: Instant,
}

impl Access {
    /// Reads the token file, and looks the writers up.
    ///
    /// # Errors
    /// A message that names the place and the remedy.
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
        Ok(Self { listen: settings.listen.clone(), writers, tokens })
    }

    /// Whether nobody is let in without a token.
    pub fn needs_token(&self) -> bool {
        self.tokens.is_some() && matches!(self.listen, Listen::Tcp(_))
    }

    /// What this request may do, by its token or its peer.
    fn scope(&self, headers: &HeaderMap, peer: Peer) -> Result<HttpScope, Problem> {
        self.check_host(headers)?;
        let by_peer = self.of_peer(peer);
        match (&self.tokens, bearer(headers)) {
            (Some(file), Some(token)) => file.scope_of(token).or(by_peer).ok_or_else(unknown_token),
            (Some(_), None) => by_peer.ok_or_else(missing_token),
            (None, _) => Ok(by_peer.unwrap_or(HttpScope::Read)),
        }
    }

    /// Whether somebody has to have a token who is none of the writers.
    pub fn asks_for_a_token(&self) -> bool {
        self.tokens.is_some()
    }

    /// What a token is good for; `None` if it is none of the file.
    pub fn of_token(&self, token: &str) -> Option<HttpScope> {
        self.tokens.as_ref()?.scope_of(token)
    }

    /// What somebody may do by who they are.
    pub fn of_peer(&self, peer: Peer) -> Option<HttpScope> {
        match peer {
            Peer::Unix(uid) if self.writers.contains(&uid.as_raw()) => Some(HttpScope::Write),
            _ => None,
        }
    }

    /// A page of a foreign site that resolves its own name to this address (DNS rebinding) sends that name.
    pub fn check_host(&self, headers: &HeaderMap) -> Result<(), Problem> {
        let Listen::Tcp(address) = &self.listen else { return Ok(()) };
        if !address.ip().is_loopback() {
            return Ok(());
        }
        let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
        if is_of_this_machine(host) {
            return Ok(());
        }
        let said = format!("This Host header is not allowed. Configure your proxy to send `Host: {address}`.");
        Err(Problem::new(StatusCode::MISDIRECTED_REQUEST, said))
    }
}

/// Whether a `Host` header names the loopback, with any port.
pub fn is_of_this_machine(host: &str) -> bool {
    let name = match host.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((address, port)) if port.is_empty() || port.starts_with(':') => address,
        Some(_) => return false,
        None => host.split(':').next().unwrap_or_default(),
    };
    let name = name.strip_suffix('.').unwrap_or(name);
    name.eq_ignore_ascii_case("localhost")
        || name.parse::<std::net::IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// The token that a program sends.
pub fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

impl TokenFile {
    fn open(path: PathBuf) -> Result<Self, String> {
        let changed = changed(&path);
        let tokens = HttpTokens::read(&path).map_err(|unfit| said(&path, &unfit))?;
        let read = Read { tokens: Arc::new(tokens), changed, looked: Instant::now() };
        Ok(Self { path, read: Mutex::new(read) })
    }

    /// What a token is good for. Compared with each of the file, in a time that doesn't tell how much of it was right.
    fn scope_of(&self, token: &str) -> Option<HttpScope> {
        let known = self.tokens();
        let is_same = |secret: &str| bool::from(secret.as_bytes().ct_eq(token.as_bytes()));
        known.iter().filter(|known| is_same(&known.secret)).map(|known| known.scope).max()
    }

    fn tokens(&self) -> Arc<HttpTokens> {
        let mut read = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        if read.looked.elapsed() >= LOOK_AGAIN {
            read.looked = Instant::now();
            let changed = changed(&self.path);
            if changed != read.changed {
                read.changed = changed;
                match HttpTokens::read(&self.path) {
                    Ok(tokens) => read.tokens = Arc::new(tokens),
                    // Those from before stay: a file that is half written locks nobody out.
                    Err(unfit) => events::http_tokens_refused(&said(&self.path, &unfit)),
                }
            }
        }
        read.tokens.clone()
    }
}

fn changed(path: &std::path::Path) -> Option<SystemTime> {
    std::fs::metadata(path).and_then(|file| file.modified()).ok()
}

fn said(path: &std::path::Path, unfit: &UnfitTokenFile) -> String {
    format!("http.token_file = {:?}: {unfit} {}", path.display().to_string(), unfit.remedy(path))
}

/// The response to a request that needs a token and has none.
pub(super) fn missing_token() -> Problem {
    Problem::unauthorized("This request requires a token. Send the header `Authorization: Bearer TOKEN`.")
}

/// Why a token is refused.
pub fn unknown_token() -> Problem {
    Problem::unauthorized("This token is not listed in `[http] token_file`.")
}

/// Who has sent a request.
pub fn peer(request: &Request) -> Result<Peer, Problem> {
    let lost = || Problem::new(StatusCode::INTERNAL_SERVER_ERROR, "Cannot identify the client. This is a bug.");
    request.extensions().get::<Peer>().copied().ok_or_else(lost)
}

/// Lets a request through that may do what its method asks for.
pub async fn check(State(access): State<Arc<Access>>, request: Request, next: Next) -> Result<Response, Problem> {
    let peer = peer(&request)?;
    let scope = access.scope(request.headers(), peer)?;
    if scope < HttpScope::Write && !request.method().is_safe() {
        return Err(Problem::forbidden(match (&access.tokens, peer) {
            (Some(_), _) => "This token is read-only. Use a token from a `write TOKEN` line in `[http] token_file`.",
            (None, Peer::Tcp(_)) => {
                "TCP access is read-only without `[http] token_file`. Set it, or use a Unix socket."
            }
            (None, Peer::Unix(_)) => {
                "This user has read-only access. Add the user to `[http] writers`, or set `[http] token_file`."
            }
        }));
    }
    Ok(next.run(request).await)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_and_addresses_of_the_loopback_are_this_machine() {
        for host in ["localhost", "LOCALHOST:8470", "localhost.", "127.0.0.1:1", "127.1.2.3", "[::1]:8470", "[::1]"] {
            assert!(is_of_this_machine(host), "{host}");
        }
        for host in ["", "evil.example", "localhost.evil.example:8470", "127.0.0.1.evil.example", "[::1]x", "10.0.0.1"]
        {
            assert!(!is_of_this_machine(host), "{host}");
        }
    }
}
