//! Decides who may use a route of the API.
//!
//! Every route needs read access, and write access unless its method is safe. A token with a narrow scope is refused
//! unless the route's [`Purpose`] admits it.

use std::sync::Arc;

use axum::extract::{FromRequestParts, Path, Request, State};
use axum::middleware::Next;
use axum::response::Response;

use crate::config::HttpScope;
use crate::config::tokens::{Token, TokenScope};
use crate::http::auth::{Access, Credential, Peer, out_of_scope, request_peer};
use crate::http::problem::Problem;

/// What a route is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    General,
    Metrics,
    /// The path names a lock.
    Lock,
    /// The path names a job to trigger.
    Trigger,
    /// The path names a request. The handler must check that the token covers its job.
    FollowRequest,
}

/// The token with which a request was admitted, if any. Later layers receive this as an `Extension`.
#[derive(Clone, Debug)]
pub struct AdmittedToken(pub Option<Token>);

pub async fn require_access(
    State((access, purpose)): State<(Arc<Access>, Purpose)>,
    request: Request,
    next: Next,
) -> Result<Response, Problem> {
    let peer = request_peer(&request)?;
    let (mut parts, body) = request.into_parts();
    let needed = if parts.method.is_safe() { HttpScope::Read } else { HttpScope::Write };
    let token = match access.identify(&parts.headers, peer)? {
        Credential::Peer(scope) if scope < needed => return Err(read_only_peer(peer)),
        Credential::Peer(_) => None,
        Credential::Token(token) => {
            let name = Path::<String>::from_request_parts(&mut parts, &()).await.ok();
            let is_covered = name.is_some_and(|Path(name)| token.covers(&name));
            let is_admitted = match (token.scope, purpose) {
                (TokenScope::General(scope), _) => scope >= needed,
                (TokenScope::Metrics, Purpose::Metrics) | (TokenScope::Trigger, Purpose::FollowRequest) => true,
                (TokenScope::Locks, Purpose::Lock) | (TokenScope::Trigger, Purpose::Trigger) => is_covered,
                _ => false,
            };
            if !is_admitted {
                return Err(out_of_scope(&token, peer));
            }
            Some(token)
        }
    };
    parts.extensions.insert(AdmittedToken(token));
    Ok(next.run(Request::from_parts(parts, body)).await)
}

fn read_only_peer(peer: Peer) -> Problem {
    Problem::forbidden(match peer {
        Peer::Tcp(_) => "TCP access is read-only without `[http] token_file`. Set it, or use a Unix socket.",
        Peer::Unix(_) => {
            "This user has read-only access. Add the user to `[http] writers`, or set `[http] token_file`."
        }
    })
}
