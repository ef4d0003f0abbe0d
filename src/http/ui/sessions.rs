//! In-memory sessions of signed-in browsers.

use std::collections::HashMap;

use parking_lot::Mutex;
use subtle::ConstantTimeEq;
use uuid::Uuid;

use crate::config::HttpScope;
use crate::http::auth::Access;

/// When this is reached, the oldest session is evicted.
const MAX_SESSIONS: usize = 256;

/// A session lasts until the user signs out, its token is removed from the token file, or the daemon exits.
#[derive(Debug, Default)]
pub struct Sessions {
    /// The cookie is `ID.SECRET`. The ID is the key, and the secret is compared in constant time.
    sessions: Mutex<HashMap<Uuid, Session>>,
}

#[derive(Clone)]
pub struct Session {
    secret: Uuid,
    /// The token that the user signed in with.
    token: String,
    /// Orders the sessions by age.
    sequence: u64,
    /// The unverified name that the user entered.
    pub name: Option<String>,
    pub csrf_token: Uuid,
}

impl std::fmt::Debug for Session {
    /// Omits the secrets.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Session").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Sessions {
    /// Creates a session and returns its cookie value.
    pub fn create(&self, token: String, name: Option<String>) -> String {
        let (id, secret) = (Uuid::new_v4(), Uuid::new_v4());
        let mut sessions = self.sessions.lock();
        let sequence = sessions.values().map(|session| session.sequence + 1).max().unwrap_or_default();
        if sessions.len() >= MAX_SESSIONS {
            let oldest = sessions.iter().min_by_key(|(_, session)| session.sequence).map(|(id, _)| *id);
            oldest.and_then(|oldest| sessions.remove(&oldest));
        }
        sessions.insert(id, Session { secret, token, sequence, name, csrf_token: Uuid::new_v4() });
        format!("{}.{}", id.simple(), secret.simple())
    }

    /// Returns the session for `cookie` and the current scope of its token.
    pub fn find(&self, cookie: &str, access: &Access) -> Option<(Session, HttpScope)> {
        let (id, secret) = parse_cookie(cookie)?;
        let session = self.sessions.lock().get(&id).cloned()?;
        let is_match = bool::from(session.secret.as_bytes().ct_eq(secret.as_bytes()));
        let scope = is_match.then(|| access.token_scope(&session.token)).flatten()?;
        Some((session, scope))
    }

    /// Removes a session without checking its secret, so the request must already be authenticated.
    pub fn remove(&self, cookie: &str) {
        if let Some((id, _)) = parse_cookie(cookie) {
            self.sessions.lock().remove(&id);
        }
    }
}

fn parse_cookie(cookie: &str) -> Option<(Uuid, Uuid)> {
    let (id, secret) = cookie.split_once('.')?;
    Some((Uuid::try_parse(id).ok()?, Uuid::try_parse(secret).ok()?))
}
